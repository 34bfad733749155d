#include "broker/listeners/amqp/topology/limits.h"

#include <inttypes.h>

#include "proto/decimal.h"
#include "runtime/text/pattern.h"

// WHICH CLUSTER HAS WHICH POLICY: "held/CLUSTER/DIGEST/", then the key of the policy

static const char *held_policy_key(const char *cluster, const struct amqp_item *policy,
                                   struct rt_buf *key) {
    struct amqp_record record;
    struct rt_buf own = {0};
    RT_IGNORE(amqp_record_decode(policy->data, &record));  // the model has accepted it
    json_t *value = amqp_definition_value(&record);
    rt_buf_print(key, AMQP_HELD_PREFIX "%s/%" PRIx64 "/%s%c", cluster,
                 (uint64_t)broker_definition_digest(value), amqp_definition_key(&record, &own), 0);
    json_decref(value);
    rt_buf_fini(&own);
    return (const char *)key->data;
}

void amqp_held_key_visit(struct broker_definition_worker *worker, const struct amqp_item *policy,
                         amqp_definition_key_fn *visit) {
    struct rt_buf key = {0};
    visit(worker, held_policy_key(broker_service_cluster(worker->service), policy, &key));
    rt_buf_fini(&key);
}

json_t *amqp_held_read(struct broker_definition_worker *worker, const struct amqp_model *model) {
    const char *own = broker_service_cluster(worker->service);
    struct rt_bytes rest = rt_bytes_of(worker->key + strlen(AMQP_HELD_PREFIX));
    if (!rt_bytes_equal(proto_text_take(&rest, '/'), rt_bytes_of(own)))
        return broker_definition_state(worker, worker->key).exists ? json_object() : NULL;
    (void)proto_text_take(&rest, '/');
    const struct amqp_item *policy =
        rest.size ? amqp_definition_find(model, (const char *)rest.data).item : NULL;
    struct rt_buf key = {0};
    const bool is_held = policy && strcmp(held_policy_key(own, policy, &key), worker->key) == 0;
    rt_buf_fini(&key);
    return is_held ? json_object() : NULL;
}

// Whether `cluster` has the policy. A cluster that has left the list counts as having it.
static bool has_policy(struct broker_definition_worker *worker, const char *cluster,
                       const struct amqp_policy_item *policy) {
    struct rt_buf key = {0};
    if (!policy || (!rt_json_has_text(worker->clusters, cluster) &&
                    strcmp(cluster, broker_service_cluster(worker->service)) != 0))
        return true;
    const bool exists =
        broker_definition_state(worker, held_policy_key(cluster, &policy->item, &key)).exists;
    rt_buf_fini(&key);
    return exists;
}

// COMPARING TERMS

static bool terms_lose_more_messages(const struct amqp_queue_terms *terms,
                                     const struct amqp_queue_terms *former) {
    const bool loses_letters =
        former->has_dead_letter_exchange &&
        (!terms->has_dead_letter_exchange ||
         !rt_bytes_equal(terms->dead_letter_exchange, former->dead_letter_exchange));
    const bool drops_more =
        amqp_terms_drop_head(terms) &&
        (!amqp_terms_drop_head(former) || terms->length_max < former->length_max ||
         terms->bytes_max < former->bytes_max);
    if (terms->stream.age_ms < former->stream.age_ms || terms->stream.bytes < former->stream.bytes)
        return true;
    return loses_letters || drops_more || terms->message_ttl_ms < former->message_ttl_ms ||
           terms->expires_ms < former->expires_ms || terms->delivery_limit < former->delivery_limit;
}

static struct broker_definition_state queue_state(struct broker_definition_worker *worker,
                                                  struct rt_bytes name, uint64_t id) {
    const struct amqp_record record = {.kind = AMQP_RECORD_QUEUE, .name = name, .id = id};
    struct rt_buf key = {0};
    const struct broker_definition_state state =
        broker_definition_state(worker, amqp_definition_key(&record, &key));
    rt_buf_fini(&key);
    return state;
}

// ARRIVALS

static const struct amqp_queue_item *harmed_queue_find(struct broker_definition_worker *worker,
                                                       const struct amqp_model *model,
                                                       const struct amqp_policy_item *policy) {
    for (const struct amqp_queue_item *at = model->queues; at; at = at->by_name.next) {
        const struct amqp_queue_terms terms = amqp_policies_preview(model, at, policy);
        if (!terms_lose_more_messages(&terms, &at->queue.terms)) continue;
        const char *source = queue_state(worker, at->queue.address.name, at->end->id).source;
        if (!source || !has_policy(worker, source, policy)) return at;
    }
    return NULL;
}

static rt_err policy_check(struct broker_definition_worker *worker, const struct amqp_model *model,
                           const struct amqp_arrival *arrival, struct rt_why *why) {
    struct amqp_record record;
    struct amqp_policy_item policy = {.item.data = rt_buf_bytes(&arrival->memory)};
    if (!broker_definition_state(worker, worker->key).is_late ||
        amqp_record_decode(policy.item.data, &record))
        return RT_OK;
    policy.policy = amqp_policy_of(&record);
    policy.pattern = rt_search_new(record.pattern, NULL);
    if (!policy.pattern) return RT_OK;  // the change refuses it
    const struct amqp_queue_item *harmed = harmed_queue_find(worker, model, &policy);
    rt_pattern_free(policy.pattern);
    if (!harmed) return RT_OK;
    return rt_why_set(why, RT_EREFUSED,
                      "it could remove messages; set it here too, or delete it there. It would "
                      "limit the queue %.*s",
                      (int)harmed->queue.address.name.size,
                      (const char *)harmed->queue.address.name.data);
}

// Refuses a queue from another cluster if a local policy could remove its messages. The queue with
// this id is to be created locally, or merged with `item`, which has the same name and arguments.
static rt_err queue_check(struct broker_definition_worker *worker,
                          const struct amqp_queue_item *item, uint64_t id, struct rt_why *why) {
    const struct amqp_queue_terms bare =
        amqp_queue_terms_of(item->queue.arguments, (struct amqp_queue_policies){0});
    if (!terms_lose_more_messages(&item->queue.terms, &bare)) return RT_OK;
    const struct broker_definition_state state = queue_state(worker, item->queue.address.name, id);
    if (!state.source) return RT_ENOTFOUND;
    if (!has_policy(worker, state.source, item->policy) ||
        !has_policy(worker, state.source, item->operator_policy))
        return rt_why_set(why, RT_EREFUSED,
                          "a policy here could remove its messages; delete that, or set it in %s "
                          "too",
                          state.source);
    if (!item->end || !state.is_late || !amqp_terms_drop_head(&item->queue.terms)) return RT_OK;
    return rt_why_set(why, RT_EREFUSED,
                      "its name is declared here, too, and a policy's length limit could drop "
                      "messages of both; delete one, or lift the limit");
}

rt_err amqp_limits_check(struct broker_definition_worker *worker, const struct amqp_model *model,
                         const struct amqp_arrival *arrival, struct rt_why *why) {
    const struct amqp_change_request *request = &arrival->request;
    if (!arrival->value) return RT_OK;
    if (arrival->twin) return queue_check(worker, arrival->twin, arrival->twin_id, why);
    if (request->action == AMQP_PUT_POLICY) return policy_check(worker, model, arrival, why);
    if (request->action != AMQP_DECLARE_QUEUE) return RT_OK;
    struct amqp_queue_item item = {0};
    item.queue.address.name = request->name;
    item.queue.arguments = request->arguments;
    item.queue.terms = amqp_queue_terms_of(request->arguments, (struct amqp_queue_policies){0});
    amqp_policies_apply_to_queue(model, &item);
    return queue_check(worker, &item, request->copied_id, why);
}
