#include "broker/listeners/amqp/session/guard.h"

#include "broker/listeners/amqp/core/deaths.h"
#include "broker/listeners/amqp/core/names.h"
#include "proto/amqp/tables.h"

enum { BOTH_RIGHTS = AMQP_RIGHT_READ | AMQP_RIGHT_WRITE };

// Returns an access that names no topic, so it applies to the vhost's namespace.
static struct broker_access access_of(const struct amqp_guard *guard, enum broker_resource resource,
                                      enum broker_operation operation, struct rt_bytes name) {
    return (struct broker_access){
        .action = operation == BROKER_OP_READ ? BROKER_CONSUME : BROKER_PRODUCE,
        .space = amqp_vhost_space(guard->vhost),
        .query = {.resource = resource, .operation = operation, .name = name}};
}

static const char *operation_word(enum broker_operation operation) {
    if (operation == BROKER_OP_READ) return "read";
    return operation == BROKER_OP_WRITE ? "write" : "configure";
}

// Sets the guard's error and returns false. `object` names what was refused in the error text.
static bool access_refuse(struct amqp_guard *guard, const struct broker_access *access,
                          enum broker_verdict verdict, const char *kind, struct rt_bytes object) {
    if (verdict == BROKER_RULES_UNKNOWN) {
        proto_amqp_error_set(&guard->error, PROTO_AMQP_INTERNAL_ERROR,
                             "the permissions cannot be read now");
        return false;
    }
    if (guard->audits) broker_denial_audit(guard->principal, access);
    proto_amqp_error_set(&guard->error, PROTO_AMQP_ACCESS_REFUSED,
                         "%s access to %s '%.*s' in vhost '%s' refused for user '%.*s'",
                         operation_word(access->query.operation), kind, AMQP_TEXT(object),
                         amqp_vhost_name(guard->vhost), AMQP_TEXT(guard->user));
    return false;
}

static bool verdict_permits(const struct amqp_guard *guard, enum broker_verdict verdict) {
    return verdict == BROKER_RULES_ALLOW || verdict == BROKER_RULES_SILENT ||
           (verdict == BROKER_RULES_OMIT && guard->rights & AMQP_RIGHT_MANAGE);
}

// NAMES

static bool name_check(struct amqp_guard *guard, enum broker_resource resource,
                       enum broker_operation operation, struct rt_bytes name, unsigned grants) {
    struct broker_access access = access_of(guard, resource, operation, name);
    const enum broker_verdict verdict = broker_principal_ruling(guard->principal, &access).verdict;
    // Rights from a RabbitMQ permission do not count as grants, since they end with that
    // permission.
    const unsigned granted = guard->rights & AMQP_RIGHT_RULED ? 0 : guard->rights;
    const unsigned missing = verdict == BROKER_RULES_SILENT ? grants & ~granted : 0;
    if (!missing && verdict_permits(guard, verdict)) return true;
    if (missing)
        access = access_of(guard, resource,
                           missing & AMQP_RIGHT_WRITE ? BROKER_OP_WRITE : BROKER_OP_READ, name);
    if (resource == BROKER_ON_QUEUE) return access_refuse(guard, &access, verdict, "queue", name);
    return access_refuse(guard, &access, verdict, "exchange",
                         name.size ? name : RT_BYTES_LITERAL("amq.default"));
}

bool amqp_guard_queue(struct amqp_guard *guard, enum broker_operation operation,
                      struct rt_bytes name, unsigned grants) {
    return name_check(guard, BROKER_ON_QUEUE, operation, name, grants);
}

bool amqp_guard_publish(struct amqp_guard *guard, struct rt_bytes exchange) {
    return name_check(guard, BROKER_ON_EXCHANGE, BROKER_OP_WRITE, exchange, AMQP_RIGHT_WRITE);
}

// ROUTING KEYS

static bool key_check(struct amqp_guard *guard, enum broker_operation operation,
                      struct rt_bytes exchange, struct rt_bytes key) {
    struct broker_access access = access_of(guard, BROKER_ON_ROUTING_KEY, operation, exchange);
    access.query.key = key;
    access.query.client = rt_bytes_of(amqp_vhost_name(guard->vhost));
    const enum broker_verdict verdict = broker_principal_ruling(guard->principal, &access).verdict;
    return verdict_permits(guard, verdict) || access_refuse(guard, &access, verdict, "topic", key);
}

static bool has_type_topic(const struct amqp_guard *guard, struct rt_bytes name) {
    const struct amqp_exchange *exchange = amqp_exchange_find(guard->vhost, name);
    return exchange && rt_bytes_equal(exchange->type, RT_BYTES_LITERAL("topic"));
}

// Limits the total size of the keys: the cost of matching is bounded for one key, but a message may
// have thousands.
bool amqp_guard_keys(struct amqp_guard *guard, const struct amqp_message *message) {
    enum { KEY_BYTES_MAX = 4096, KEY_COST = 16 };
    struct rt_bytes key;
    size_t bytes = 0;
    if (!has_type_topic(guard, message->exchange)) return true;
    for (struct amqp_key_walk keys = amqp_message_keys(message);
         amqp_message_next_key(&keys, &key);) {
        bytes += KEY_COST + key.size;
        if (bytes > KEY_BYTES_MAX && amqp_guard_limits_keys(guard, message->exchange)) {
            proto_amqp_error_set(&guard->error, PROTO_AMQP_PRECONDITION_FAILED,
                                 "too many routing keys for a topic permission");
            return false;
        }
        if (bytes > KEY_BYTES_MAX) break;
        if (!key_check(guard, BROKER_OP_WRITE, message->exchange, key)) return false;
    }
    return true;
}

bool amqp_guard_limits_keys(const struct amqp_guard *guard, struct rt_bytes exchange) {
    const struct broker_access access =
        access_of(guard, BROKER_ON_ROUTING_KEY, BROKER_OP_WRITE, exchange);
    const struct broker_ruling ruling = broker_principal_ruling(guard->principal, &access);
    if (!ruling.rule) return !verdict_permits(guard, ruling.verdict);
    return ruling.rule->kind != BROKER_RULE_RABBITMQ || ruling.rule->permission.is_of_topics;
}

// TOPICS

static struct broker_access deny_only_access_request(const struct amqp_guard *guard,
                                                     enum broker_operation operation,
                                                     const struct broker_name *topic) {
    struct broker_access access =
        access_of(guard, BROKER_ON_TOPIC, operation, RT_BYTES_LITERAL(""));
    access.topic = topic;
    access.asks_only_denials = true;
    return access;
}

bool amqp_guard_limits_topics(const struct amqp_guard *guard, enum broker_operation operation) {
    const struct broker_access access = deny_only_access_request(guard, operation, NULL);
    return !verdict_permits(guard, broker_principal_ruling(guard->principal, &access).verdict);
}

// Checks the Deny rules of a topic. An invalid name passes here; the topology's checks refuse it.
static bool topic_check(struct amqp_guard *guard, enum broker_operation operation,
                        struct rt_bytes full) {
    struct broker_name topic;
    if (!full.size || broker_name_parse(full, &topic)) return true;
    const struct broker_access access = deny_only_access_request(guard, operation, &topic);
    const enum broker_verdict verdict = broker_principal_ruling(guard->principal, &access).verdict;
    return verdict_permits(guard, verdict) || access_refuse(guard, &access, verdict, "topic", full);
}

// Like topic_check for the topic of a queue, which need not exist.
static bool queue_topic_check(struct amqp_guard *guard, enum broker_operation operation,
                              struct rt_bytes queue) {
    struct rt_buf topic = {0};
    amqp_queue_topic(amqp_vhost_space(guard->vhost), queue, &topic);
    const bool may = topic_check(guard, operation, rt_buf_bytes(&topic));
    rt_buf_fini(&topic);
    return may;
}

static bool principal_has_rules(const struct amqp_guard *guard) {
    return amqp_principal_is_ruled(guard->principal, amqp_vhost_space(guard->vhost));
}

// Checks access to a queue's x-pulsar-topic. The grant to produce covers the whole namespace, but a
// subscription has rights of its own.
static bool pulsar_topic_check(struct amqp_guard *guard, enum broker_operation operation,
                               struct rt_bytes topic, struct rt_bytes queue) {
    const bool writes = operation == BROKER_OP_WRITE;
    if (!topic.size) return true;
    if (!topic_check(guard, writes ? BROKER_OP_WRITE : BROKER_OP_READ, topic)) return false;
    if (writes && !principal_has_rules(guard)) return true;
    if (guard->has_permit)
        return guard->has_permit(guard, writes ? BROKER_PRODUCE : BROKER_CONSUME, topic, queue);
    if (guard->rights & AMQP_RIGHT_MANAGE) return true;
    proto_amqp_error_set(&guard->error, PROTO_AMQP_ACCESS_REFUSED,
                         "over HTTP, x-pulsar-topic needs an administrator of the tenant");
    return false;
}

bool amqp_guard_storage(struct amqp_guard *guard, enum broker_operation operation,
                        const struct amqp_queue_definition *queue) {
    return broker_principal_needs_no_grants(guard->principal) ||
           (topic_check(guard, operation, queue->topic) &&
            pulsar_topic_check(guard, operation, queue->terms.pulsar_topic, queue->address.name));
}

static bool origin_check(void *context, struct rt_bytes name) {
    struct amqp_guard *guard = context;
    const struct amqp_queue_definition *queue = amqp_queue_find(guard->vhost, name);
    if (!queue) return queue_topic_check(guard, BROKER_OP_READ, name);
    return topic_check(guard, BROKER_OP_READ, queue->topic) &&
           topic_check(guard, BROKER_OP_READ, queue->terms.pulsar_topic);
}

static bool topic_origin_check(void *guard, struct rt_bytes topic) {
    return topic_check(guard, BROKER_OP_READ, topic);
}

bool amqp_guard_origins(struct amqp_guard *guard, const struct amqp_message *message) {
    return !message->deaths.size || !amqp_guard_limits_topics(guard, BROKER_OP_READ) ||
           (amqp_message_origins_pass(message, origin_check, guard) &&
            amqp_message_topics_pass(message, topic_origin_check, guard));
}

// WHERE DEAD LETTERS MAY GO

static bool all_queues_check(struct amqp_guard *guard, enum broker_operation operation) {
    const bool has_denials = amqp_guard_limits_topics(guard, operation);
    for (const struct amqp_queue_definition *at = NULL;
         (at = (has_denials ? amqp_queue_next : amqp_fed_queue_next)(guard->vhost, at));) {
        if (!amqp_guard_storage(guard, operation, at)) return false;
    }
    return true;
}

// Checks all queues that an exchange can reach, whatever the key. If it leads to another exchange,
// all of the vhost's queues are checked.
static bool destinations_check(struct amqp_guard *guard, struct rt_bytes name) {
    const struct amqp_exchange *exchange = amqp_exchange_find(guard->vhost, name);
    struct rt_bytes alternate;
    if (!exchange ||
        (!principal_has_rules(guard) && !amqp_guard_limits_topics(guard, BROKER_OP_WRITE)))
        return true;
    const struct amqp_policy *policy = amqp_exchange_policy(exchange);
    if (!name.size ||
        proto_amqp_find_string(exchange->arguments, "alternate-exchange", &alternate) ||
        (policy && proto_amqp_find_string(policy->definition, "alternate-exchange", &alternate)))
        return all_queues_check(guard, BROKER_OP_WRITE);
    for (const struct amqp_binding *at = NULL; (at = amqp_binding_next_from(exchange, at));) {
        if (at->is_to_exchange) return all_queues_check(guard, BROKER_OP_WRITE);
        const struct amqp_queue_definition *queue = amqp_queue_find(guard->vhost, at->destination);
        if (queue && !amqp_guard_storage(guard, BROKER_OP_WRITE, queue)) return false;
    }
    return true;
}

static bool queue_write_check(struct amqp_guard *guard, struct rt_bytes name) {
    const struct amqp_queue_definition *queue = amqp_queue_find(guard->vhost, name);
    return queue ? amqp_guard_storage(guard, BROKER_OP_WRITE, queue)
                 : queue_topic_check(guard, BROKER_OP_WRITE, name);
}

// CHANGES

// Whether the argument `name` is unchanged. As in RabbitMQ, redeclaring an object needs no right to
// the exchange that it names.
static bool is_argument_unchanged(struct rt_bytes former, struct rt_bytes arguments,
                                  const char *name) {
    struct rt_bytes had = {0}, has = {0};
    return proto_amqp_find_string(former, name, &had) ==
               proto_amqp_find_string(arguments, name, &has) &&
           rt_bytes_equal(had, has);
}

static bool dead_letters_check(struct amqp_guard *guard, struct rt_bytes name,
                               struct rt_bytes arguments) {
    static const char exchange_argument[] = "x-dead-letter-exchange",
                      key_argument[] = "x-dead-letter-routing-key";
    const struct amqp_queue_definition *former = amqp_queue_find(guard->vhost, name);
    struct rt_bytes exchange, key;
    // Checks the dead-letter key as a queue name, since a policy may add the default exchange.
    if (!proto_amqp_find_string(arguments, exchange_argument, &exchange))
        return !proto_amqp_find_string(arguments, key_argument, &key) ||
               queue_write_check(guard, key);
    if (!name_check(guard, BROKER_ON_QUEUE, BROKER_OP_CONFIGURE, name, BOTH_RIGHTS)) return false;
    if (former && is_argument_unchanged(former->arguments, arguments, exchange_argument) &&
        is_argument_unchanged(former->arguments, arguments, key_argument))
        return true;
    if (!name_check(guard, BROKER_ON_QUEUE, BROKER_OP_READ, name, 0) ||
        !name_check(guard, BROKER_ON_EXCHANGE, BROKER_OP_WRITE, exchange, 0) ||
        !queue_topic_check(guard, BROKER_OP_READ, name))
        return false;
    if (exchange.size || !proto_amqp_find_string(arguments, key_argument, &key))
        return destinations_check(guard, exchange);
    return queue_write_check(guard, key);
}

static bool queue_declare_check(struct amqp_guard *guard, struct rt_bytes name,
                                const struct amqp_change_request *request) {
    struct rt_bytes given;
    struct rt_buf topic = {0};
    const bool is_tied = proto_amqp_find_string(request->arguments, "x-pulsar-topic", &given);
    if (!name_check(guard, BROKER_ON_QUEUE, BROKER_OP_CONFIGURE, name, is_tied ? BOTH_RIGHTS : 0) ||
        !dead_letters_check(guard, name, request->arguments))
        return false;
    if (!request->is_exclusive && (request->is_durable || !request->is_auto_delete) &&
        !amqp_queue_find(guard->vhost, name) && !queue_topic_check(guard, BROKER_OP_CREATE, name))
        return false;
    if (!is_tied) return true;
    amqp_pulsar_topic_complete(amqp_vhost_space(guard->vhost), given, &topic);
    if (!amqp_name_strip(request->name, &(struct amqp_name){0}).size)
        name.size = 0;  // any subscription
    const bool may = pulsar_topic_check(guard, BROKER_OP_READ, rt_buf_bytes(&topic), name) &&
                     pulsar_topic_check(guard, BROKER_OP_WRITE, rt_buf_bytes(&topic), name);
    rt_buf_fini(&topic);
    return may;
}

static bool exchange_declare_check(struct amqp_guard *guard, struct rt_bytes name,
                                   struct rt_bytes arguments) {
    const struct amqp_exchange *former = amqp_exchange_find(guard->vhost, name);
    struct rt_bytes alternate;
    if (!name_check(guard, BROKER_ON_EXCHANGE, BROKER_OP_CONFIGURE, name, 0)) return false;
    if (!proto_amqp_find_string(arguments, "alternate-exchange", &alternate) ||
        (former && is_argument_unchanged(former->arguments, arguments, "alternate-exchange")))
        return true;
    return name_check(guard, BROKER_ON_EXCHANGE, BROKER_OP_READ, name, 0) &&
           name_check(guard, BROKER_ON_EXCHANGE, BROKER_OP_WRITE, alternate, 0) &&
           destinations_check(guard, alternate);
}

static bool binding_check(struct amqp_guard *guard, struct rt_bytes name,
                          const struct amqp_change_request *request) {
    struct amqp_name room;
    const struct rt_bytes source = amqp_name_strip(request->source, &room);
    if (!name_check(guard, request->is_to_exchange ? BROKER_ON_EXCHANGE : BROKER_ON_QUEUE,
                    BROKER_OP_WRITE, name, 0) ||
        !name_check(guard, BROKER_ON_EXCHANGE, BROKER_OP_READ, source, AMQP_RIGHT_READ))
        return false;
    if (has_type_topic(guard, source) && !key_check(guard, BROKER_OP_READ, source, request->key))
        return false;
    if (request->action == AMQP_UNBIND) return true;
    return request->is_to_exchange ? destinations_check(guard, name)
                                   : queue_write_check(guard, name);
}

// A policy with dead-letter or alternate routing needs rights to all queues, since it can lead the
// messages of any queue to any other.
static bool policy_check(struct amqp_guard *guard, struct rt_bytes definition) {
    struct rt_bytes text;
    if (!proto_amqp_find_string(definition, "dead-letter-exchange", &text) &&
        !proto_amqp_find_string(definition, "dead-letter-routing-key", &text) &&
        !proto_amqp_find_string(definition, "alternate-exchange", &text))
        return true;
    return all_queues_check(guard, BROKER_OP_READ) && all_queues_check(guard, BROKER_OP_WRITE);
}

bool amqp_guard_change(struct amqp_guard *guard, const struct amqp_change_request *request) {
    struct amqp_name room;
    if (request->is_passive || broker_principal_is_superuser(guard->principal)) return true;
    if (request->name.size > AMQP_NAME_MAX || request->source.size > AMQP_NAME_MAX) {
        proto_amqp_error_set(&guard->error, PROTO_AMQP_NOT_FOUND, "the name is too long");
        return false;
    }
    struct rt_bytes name = amqp_name_strip(request->name, &room);
    switch (request->action) {
    case AMQP_DECLARE_EXCHANGE: return exchange_declare_check(guard, name, request->arguments);
    case AMQP_DELETE_EXCHANGE:
        return name_check(guard, BROKER_ON_EXCHANGE, BROKER_OP_CONFIGURE, name, AMQP_RIGHT_READ);
    case AMQP_DECLARE_QUEUE:
        // Checks a generated name, of the same form as the one that the topology will generate.
        if (!name.size)
            name = amqp_name_generate(rt_loop_machine(guard->principal->service->loop), "amq.gen-",
                                      &room);
        return queue_declare_check(guard, name, request);
    case AMQP_BIND:
    case AMQP_UNBIND: return binding_check(guard, name, request);
    case AMQP_PUT_POLICY: return policy_check(guard, request->arguments);
    case AMQP_DELETE_QUEUE:
    case AMQP_DELETE_POLICY:
    case AMQP_PUT_VHOST:
    case AMQP_ACTION_COUNT: break;
    }
    return true;
}
