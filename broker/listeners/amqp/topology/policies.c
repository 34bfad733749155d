// Chooses the policy for a queue or an exchange: the matching one with the highest priority, and on
// a tie the first by name. Operator policies are chosen separately.
#include "broker/listeners/amqp/topology/model.h"
#include "proto/amqp/tables.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/pattern.h"

struct subject {
    struct rt_bytes name;
    const char *group, *type;  // the values of apply-to that include it, beside "all"
    bool is_for_operator, is_stream;
};

static struct subject queue_subject(const struct amqp_queue_item *item, bool is_for_operator) {
    const char *type = item->queue.terms.is_quorum ? "quorum_queues" : "classic_queues";
    const bool is_stream = item->queue.terms.is_stream;
    return (struct subject){item->queue.address.name, "queues", is_stream ? "streams" : type,
                            is_for_operator, is_stream};
}

static struct subject exchange_subject(const struct amqp_exchange_item *item) {
    return (struct subject){item->exchange.name, "exchanges", "exchanges", false, false};
}

// Whether a policy may apply to streams. As in RabbitMQ, one with any of these keys is meant for
// queues, so its other limits must not truncate a stream.
static bool suits_streams(struct rt_bytes definition) {
    static const char keys[] =
        "expires,message-ttl,dead-letter-exchange,dead-letter-routing-key,dead-letter-strategy,"
        "max-length,max-in-memory-length,max-in-memory-bytes,overflow,delivery-limit,queue-mode,"
        "queue-master-locator,target-group-size,ha-mode,ha-params,ha-sync-mode,"
        "ha-promote-on-shutdown,ha-promote-on-failure";
    struct proto_amqp_value value;
    struct rt_bytes key;
    for (struct rt_reader r = rt_reader_over(definition);
         proto_amqp_table_next(&r, &key, &value);) {
        if (rt_comma_list_has(keys, key)) return false;
    }
    return true;
}

static bool policy_applies(const struct amqp_policy_item *item, struct subject subject) {
    struct rt_bytes to = item->policy.apply_to;
    if (item->policy.is_of_operator != subject.is_for_operator || !subject.name.size) return false;
    if (subject.is_stream && !suits_streams(item->policy.definition)) return false;
    return (rt_bytes_equal(to, RT_BYTES_LITERAL("all")) ||
            rt_bytes_equal(to, rt_bytes_of(subject.group)) ||
            rt_bytes_equal(to, rt_bytes_of(subject.type))) &&
           rt_pattern_matches(item->pattern, subject.name);
}

static bool policy_outranks(const struct amqp_policy_item *a, const struct amqp_policy_item *b) {
    if (!b) return true;
    if (a->policy.priority != b->policy.priority) return a->policy.priority > b->policy.priority;
    return rt_bytes_compare(a->policy.name, b->policy.name) <= 0;
}

static bool is_same_policy(const struct amqp_policy_item *a, const struct amqp_policy_item *b) {
    return a && b && a->policy.is_of_operator == b->policy.is_of_operator &&
           rt_bytes_equal(a->policy.name, b->policy.name);
}

// Returns the policy that applies to `subject`. If `put` is not NULL, it replaces the model's
// policy of the same name.
static const struct amqp_policy_item *policy_choose(const struct amqp_model *model,
                                                    struct subject subject,
                                                    const struct amqp_policy_item *put) {
    const struct amqp_policy_item *best = put && policy_applies(put, subject) ? put : NULL;
    rt_list_each (node, &model->policies) {
        const struct amqp_policy_item *item =
            rt_container_of(node, struct amqp_policy_item, item.link);
        if (!is_same_policy(item, put) && policy_outranks(item, best) &&
            policy_applies(item, subject))
            best = item;
    }
    return best;
}

static struct rt_bytes definition_of(const struct amqp_policy_item *item) {
    return item ? item->policy.definition : RT_BYTES(NULL, 0);
}

static void queue_terms_update(struct amqp_queue_item *item) {
    const struct amqp_queue_policies policies = {definition_of(item->policy),
                                                 definition_of(item->operator_policy)};
    item->queue.terms = amqp_queue_terms_of(item->queue.arguments, policies);
    item->queue.terms.pulsar_topic = rt_buf_bytes(&item->pulsar_topic);
}

static void alternate_exchange_update(struct amqp_exchange_item *item) {
    const struct rt_bytes name = RT_BYTES_LITERAL("alternate-exchange");
    struct proto_amqp_value value;
    bool is_set = proto_amqp_table_find(item->exchange.arguments, name, &value) ||
                  proto_amqp_table_find(definition_of(item->policy), name, &value);
    item->alternate = is_set && value.kind == PROTO_AMQP_STRING ? value.bytes : RT_BYTES(NULL, 0);
}

void amqp_policies_apply_to_queue(const struct amqp_model *model, struct amqp_queue_item *item) {
    item->policy = policy_choose(model, queue_subject(item, false), NULL);
    item->operator_policy = policy_choose(model, queue_subject(item, true), NULL);
    if (item->policy || item->operator_policy) queue_terms_update(item);
}

struct amqp_queue_terms amqp_policies_preview(const struct amqp_model *model,
                                              const struct amqp_queue_item *item,
                                              const struct amqp_policy_item *policy) {
    const bool is_of_operator = policy->policy.is_of_operator;
    const struct subject subject = queue_subject(item, is_of_operator);
    const struct amqp_policy_item *chosen[] = {item->policy, item->operator_policy};
    if (!is_same_policy(chosen[is_of_operator], policy) && !policy_applies(policy, subject))
        return item->queue.terms;
    chosen[is_of_operator] = policy_choose(model, subject, policy);
    return amqp_queue_terms_of(
        item->queue.arguments,
        (struct amqp_queue_policies){definition_of(chosen[0]), definition_of(chosen[1])});
}

void amqp_policies_apply_to_exchange(const struct amqp_model *model,
                                     struct amqp_exchange_item *item) {
    item->policy = policy_choose(model, exchange_subject(item), NULL);
    alternate_exchange_update(item);
}

// A callback may end any watch, so each watch is removed from `untold` before it is called.
void amqp_queue_watches_notify(struct amqp_queue_item *item, enum amqp_queue_news news) {
    struct rt_list untold, *node;
    rt_list_init(&untold);
    rt_list_splice(&untold, &item->watches);
    while ((node = rt_list_pop_front(&untold)) != NULL) {
        struct amqp_queue_watch *watch = rt_container_of(node, struct amqp_queue_watch, link);
        if (news == AMQP_NEWS_TERMS) rt_list_push_back(&item->watches, node);
        watch->told(watch, news, &item->queue);
    }
}

struct replacement {
    const struct amqp_model *model;
    const struct amqp_policy_item *former, *added;
};

// Returns whether the choice has changed. All patterns are tried only if the chosen policy is gone.
static bool chosen_policy_update(const struct replacement *change, struct subject subject,
                                 const struct amqp_policy_item **chosen) {
    if (change->added && policy_outranks(change->added, *chosen) &&
        policy_applies(change->added, subject))
        *chosen = change->added;
    else if (change->former && *chosen == change->former)
        *chosen = policy_choose(change->model, subject, NULL);
    else
        return false;
    return true;
}

void amqp_policies_replace(const struct amqp_model *model, const struct amqp_policy_item *former,
                           const struct amqp_policy_item *added) {
    const struct replacement change = {model, former, added};
    for (struct amqp_exchange_item *item = model->exchanges; item; item = item->by_name.next) {
        if (chosen_policy_update(&change, exchange_subject(item), &item->policy))
            alternate_exchange_update(item);
    }
    for (struct amqp_queue_item *item = model->queues; item; item = item->by_name.next) {
        if (!chosen_policy_update(&change, queue_subject(item, false), &item->policy) &&
            !chosen_policy_update(&change, queue_subject(item, true), &item->operator_policy))
            continue;
        queue_terms_update(item);
        amqp_queue_watches_notify(item, AMQP_NEWS_TERMS);
    }
}
