#include "broker/listeners/amqp/topology/checks.h"

#include <inttypes.h>

#include "broker/listeners/amqp/core/streams.h"
#include "broker/listeners/amqp/topology/model.h"
#include "broker/names/internal_clients.h"
#include "broker/names/parked_topics.h"
#include "proto/amqp/tables.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/pattern.h"
#include "runtime/text/suffix.h"

#define REFUSE(resource, ...) \
    proto_amqp_error_set((resource)->error, PROTO_AMQP_PRECONDITION_FAILED, __VA_ARGS__)

// SETTINGS: the arguments of queues. Policies name them without "x-".

// The value types. Those before FLAG are numbers, and those after it are strings.
enum form {
    ANYTHING,
    INTEGER,
    COUNT,
    POSITIVE,
    DURATION,
    LIFETIME,
    PRIORITY,
    VERSION,
    FLAG,
    NAME,
    AGE,
    CHOICE
};

enum use {
    CLASSIC = 1,
    QUORUM = 2,
    QUEUES = CLASSIC | QUORUM,
    POLICY = 4,
    OPERATOR = 8,
    POLICIES = POLICY | OPERATOR,
    UNCOMPARED = 16,  // A repeated declare may have another value.
    STREAM = 32
};

static const struct setting {
    const char *name;
    enum form form;
    unsigned uses;
    const char *choices, *refusal;
} settings[] = {
    {"x-expires", LIFETIME, .uses = QUEUES | POLICIES},
    {"x-message-ttl", DURATION, .uses = QUEUES | POLICIES},
    {"x-dead-letter-exchange", NAME, .uses = QUEUES | POLICY},
    {"x-dead-letter-routing-key", NAME, .uses = QUEUES | POLICY},
    {"x-dead-letter-strategy", CHOICE, QUORUM | POLICY, "at-most-once,at-least-once",
     "invalid_dlx_strategy"},
    {"x-max-length", COUNT, .uses = QUEUES | POLICIES},
    {"x-max-length-bytes", COUNT, .uses = QUEUES | STREAM | POLICIES},
    {"x-max-in-memory-length", COUNT, .uses = QUORUM | POLICIES},
    {"x-max-in-memory-bytes", COUNT, .uses = QUORUM | POLICIES},
    {"x-max-priority", PRIORITY, .uses = CLASSIC},
    {"x-overflow", CHOICE, QUEUES | POLICIES, "drop-head,reject-publish,reject-publish-dlx",
     "invalid_overflow"},
    {"x-queue-mode", CHOICE, CLASSIC | POLICY, "default,lazy", "unsupported queue mode"},
    {"x-queue-version", VERSION, .uses = CLASSIC | POLICIES},
    {"x-single-active-consumer", FLAG, .uses = QUEUES},
    {"x-queue-type", CHOICE, QUEUES | STREAM, "classic,quorum,stream", "unsupported queue type"},
    {"x-quorum-initial-group-size", COUNT, .uses = QUORUM},
    {"x-queue-leader-locator", CHOICE, QUEUES | STREAM | POLICY,
     "client-local,balanced,random,least-leaders,min-masters", "invalid_queue_locator_arg"},
    {"x-queue-master-locator", ANYTHING, .uses = CLASSIC | POLICY},
    {"x-delivery-limit", INTEGER, .uses = QUORUM | POLICIES},
    {"x-consumer-timeout", COUNT, .uses = QUEUES | STREAM | POLICY | UNCOMPARED},
    {"x-delayed-retry-type", CHOICE, QUORUM | POLICY | UNCOMPARED, "disabled,all,failed,returned",
     "invalid_delayed_retry_type"},
    {"x-delayed-retry-min", DURATION, .uses = QUORUM | POLICY | UNCOMPARED},
    {"x-delayed-retry-max", DURATION, .uses = QUORUM | POLICY | UNCOMPARED},
    {"x-pulsar-topic", NAME, .uses = QUEUES},
    {"x-max-age", AGE, .uses = STREAM | POLICY},
    {"x-stream-max-segment-size-bytes", COUNT, .uses = STREAM | POLICY},
    {"x-initial-cluster-size", POSITIVE, .uses = STREAM | POLICY},
    {.name = NULL}};

static const struct setting alternate_setting = {"alternate-exchange", NAME, .uses = POLICY};

// Exported definitions have these keys. They are stored, and have no effect.
static const char ignored_keys[] =
    "ha-mode,ha-params,ha-sync-mode,ha-sync-batch-size,ha-promote-on-shutdown,"
    "ha-promote-on-failure,target-group-size,federation-upstream,federation-upstream-set,"
    "stream-filter-size-bytes";

static rt_err number_check(enum form form, int64_t number, struct rt_why *why) {
    const char *fault = NULL;
    if (form == VERSION && number != 1 && number != 2)
        return rt_why_set(why, RT_EINVAL, "\"unsupported queue version '%" PRId64 "'\"", number);
    if (form != INTEGER && number < 0) fault = "value_negative";
    if ((form == LIFETIME || form == POSITIVE) && number == 0) fault = "value_zero";
    if (form == PRIORITY && number > UINT8_MAX) fault = "max_value_exceeded";
    if ((form == DURATION || form == LIFETIME) && number > (int64_t)AMQP_EXPIRATION_MS_MAX)
        fault = "value_too_large";
    return fault ? rt_why_set(why, RT_EINVAL, "{%s,%" PRId64 "}", fault, number) : RT_OK;
}

static rt_err value_check(const struct setting *setting, const struct proto_amqp_value *value,
                          struct rt_why *why) {
    const char *type = proto_amqp_value_type_name(value);
    enum form form = setting->form;
    if (form == ANYTHING) return RT_OK;
    if (form < FLAG) {
        if (value->kind == PROTO_AMQP_INTEGER) return number_check(form, value->integer, why);
        return rt_why_set(why, RT_EINVAL, "\"expected integer, got %s\"", type);
    }
    if (value->kind != (form == FLAG ? PROTO_AMQP_BOOL : PROTO_AMQP_STRING))
        return rt_why_set(why, RT_EINVAL, "{unacceptable_type,%s}", type);
    uint64_t age_ms;
    if (form == AGE && !amqp_stream_age_parse(value->bytes, &age_ms))
        return rt_why_set(why, RT_EINVAL, "invalid_max_age");
    if (form != FLAG && form != CHOICE && value->bytes.size > AMQP_NAME_MAX)
        return rt_why_set(why, RT_EINVAL, "longer than %d bytes", AMQP_NAME_MAX);
    if (form != CHOICE || rt_comma_list_has(setting->choices, value->bytes)) return RT_OK;
    // RabbitMQ's error text is either one word, or a sentence with the value.
    if (!strchr(setting->refusal, ' ')) return rt_why_set(why, RT_EINVAL, "%s", setting->refusal);
    return rt_why_set(why, RT_EINVAL, "\"%s '%.*s'\"", setting->refusal, AMQP_TEXT(value->bytes));
}

// REFUSALS

enum proto_amqp_code amqp_refuse_missing(const struct amqp_resource *resource) {
    return proto_amqp_error_set(resource->error, PROTO_AMQP_NOT_FOUND, "no " AMQP_RESOURCE,
                                AMQP_RESOURCE_OF(resource));
}

enum proto_amqp_code amqp_refuse_locked(const struct amqp_resource *queue) {
    return proto_amqp_error_set(
        queue->error, PROTO_AMQP_RESOURCE_LOCKED,
        "cannot obtain exclusive access to locked " AMQP_RESOURCE
        ". It could be originally declared on another connection or the exclusive property value "
        "does not match that of the original declaration.",
        AMQP_RESOURCE_OF(queue));
}

static enum proto_amqp_code argument_refuse(const struct amqp_resource *resource, const char *name,
                                            const char *why) {
    return REFUSE(resource, "invalid arg '%s' for " AMQP_RESOURCE ": %s", name,
                  AMQP_RESOURCE_OF(resource), why);
}

static enum proto_amqp_code prefix_check(const struct amqp_resource *resource,
                                         struct rt_bytes name) {
    if (!rt_bytes_starts_with(name, RT_BYTES_LITERAL(AMQP_RESERVED_PREFIX))) return PROTO_AMQP_OK;
    return proto_amqp_error_set(resource->error, PROTO_AMQP_ACCESS_REFUSED,
                                "%s name '%.*s' contains reserved prefix 'amq.*'", resource->kind,
                                AMQP_TEXT(name));
}

// Checks an argument that has to be a text, such as the name of an exchange.
static enum proto_amqp_code reference_check(const struct amqp_resource *resource,
                                            struct rt_bytes arguments, const char *name) {
    struct proto_amqp_value value;
    if (!proto_amqp_table_find(arguments, rt_bytes_of(name), &value) ||
        value.kind == PROTO_AMQP_STRING)
        return PROTO_AMQP_OK;
    return REFUSE(resource, "invalid type '%s' for arg '%s' in " AMQP_RESOURCE,
                  proto_amqp_value_type_name(&value), name, AMQP_RESOURCE_OF(resource));
}

// EQUIVALENCE. Each function returns true if it has set the error. A missing value is NULL.

static void value_describe(struct rt_buf *out, const struct proto_amqp_value *value,
                           bool has_type) {
    if (!value) return rt_buf_print(out, "none");
    rt_buf_print(out, "%s'", has_type ? "the value " : "");
    if (!proto_amqp_value_print(out, value)) rt_buf_print(out, "...");
    rt_buf_print(out, "'");
    if (has_type) rt_buf_print(out, " of type '%s'", proto_amqp_value_type_name(value));
}

static bool values_differ(const struct amqp_resource *resource, const char *name,
                          const struct proto_amqp_value *received,
                          const struct proto_amqp_value *current) {
    struct rt_buf text = {0};
    if (received && current ? proto_amqp_value_equal(received, current) : received == current)
        return false;
    value_describe(&text, received, !current);
    rt_buf_print(&text, " but current is ");
    value_describe(&text, current, !received);
    REFUSE(resource, "inequivalent arg '%s' for " AMQP_RESOURCE ": received %.*s", name,
           AMQP_RESOURCE_OF(resource), AMQP_TEXT(text));
    rt_buf_fini(&text);
    return true;
}

static bool flags_differ(const struct amqp_resource *resource, const char *name, bool received,
                         bool current) {
    const struct proto_amqp_value a = {.kind = PROTO_AMQP_BOOL, .integer = received},
                                  b = {.kind = PROTO_AMQP_BOOL, .integer = current};
    return values_differ(resource, name, &a, &b);
}

static const struct proto_amqp_value *argument_of(struct rt_bytes arguments, const char *name,
                                                  struct proto_amqp_value *room) {
    if (proto_amqp_table_find(arguments, rt_bytes_of(name), room)) return room;
    *room =
        (struct proto_amqp_value){.kind = PROTO_AMQP_STRING, .bytes = RT_BYTES_LITERAL("classic")};
    return strcmp(name, "x-queue-type") == 0 ? room : NULL;
}

static bool arguments_differ(const struct amqp_resource *resource, const char *name,
                             struct rt_bytes received, struct rt_bytes current) {
    struct proto_amqp_value a, b;
    return values_differ(resource, name, argument_of(received, name, &a),
                         argument_of(current, name, &b));
}

// QUEUES

static enum proto_amqp_code queue_arguments_check(const struct amqp_resource *queue,
                                                  struct rt_bytes arguments,
                                                  const struct amqp_queue_terms *terms) {
    const enum use of_queue = terms->is_quorum ? QUORUM : CLASSIC;
    struct proto_amqp_value value;
    struct rt_why why;
    for (const struct setting *setting = settings; setting->name; setting++) {
        if (argument_of(arguments, setting->name, &value) && value_check(setting, &value, &why))
            return argument_refuse(queue, setting->name, why.text);
    }
    if (argument_of(arguments, "x-dead-letter-routing-key", &value) &&
        !argument_of(arguments, "x-dead-letter-exchange", &value))
        return argument_refuse(queue, "x-dead-letter-routing-key",
                               "routing_key_but_no_dlx_defined");
    for (const struct setting *setting = settings; setting->name; setting++) {
        if (setting->uses & (terms->is_stream ? STREAM : of_queue)) continue;
        if (argument_of(arguments, setting->name, &value))
            return REFUSE(queue,
                          "invalid arg '%s' for " AMQP_RESOURCE " of queue type rabbit_%s_queue",
                          setting->name, AMQP_RESOURCE_OF(queue), amqp_queue_type_name(terms));
    }
    return PROTO_AMQP_OK;
}

// Returns why a topic is invalid for x-pulsar-topic, or NULL. A vhost's permissions cover only the
// topics of its namespace.
static const char *pulsar_topic_fault(struct rt_bytes space, struct rt_bytes full) {
    struct broker_name name;
    if (broker_name_parse(full, &name) || !name.is_persistent) return "expected a persistent topic";
    if (!rt_bytes_equal(broker_name_namespace(&name), space))
        return "the topic is not in the namespace of the vhost";
    if (broker_name_is_system(&name) || rt_bytes_starts_with(name.local, RT_BYTES_LITERAL("__")) ||
        rt_bytes_starts_with(name.local, RT_BYTES_LITERAL(BROKER_QUEUE_NAME_PREFIX)))
        return "the topic belongs to the broker or to another queue";
    return NULL;
}

static enum proto_amqp_code pulsar_topic_check(const struct amqp_resource *queue,
                                               struct rt_bytes space,
                                               const struct amqp_change_request *request) {
    struct proto_amqp_value value;
    struct rt_buf full = {0};
    if (!argument_of(request->arguments, "x-pulsar-topic", &value)) return PROTO_AMQP_OK;
    amqp_pulsar_topic_complete(space, value.bytes, &full);
    const char *fault = pulsar_topic_fault(space, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    if (request->is_exclusive) fault = "the queue must not be exclusive";
    if (request->name.size && (!broker_subscription_is_valid(request->name) ||
                               rt_bytes_starts_with(request->name, RT_BYTES_LITERAL("__")) ||
                               rt_bytes_starts_with(request->name, RT_BYTES_LITERAL("pulsar.")) ||
                               rt_bytes_starts_with(request->name, RT_BYTES_LITERAL("geminga."))))
        fault = "a subscription cannot have the name of the queue";
    return fault ? argument_refuse(queue, "x-pulsar-topic", fault) : PROTO_AMQP_OK;
}

static enum proto_amqp_code stream_check(const struct amqp_resource *queue,
                                         struct rt_bytes arguments) {
    static const int64_t segment_bytes_max = 3000000000, filter_bytes_min = 16;
    struct proto_amqp_value value;
    if (argument_of(arguments, "x-stream-max-segment-size-bytes", &value) &&
        value.integer > segment_bytes_max)
        return REFUSE(queue, "Exceeded max value for x-stream-max-segment-size-bytes");
    if (argument_of(arguments, "x-stream-filter-size-bytes", &value) &&
        (value.kind != PROTO_AMQP_INTEGER || value.integer < filter_bytes_min ||
         value.integer > UINT8_MAX))
        return REFUSE(queue, "Invalid value for  x-stream-filter-size-bytes");
    return PROTO_AMQP_OK;
}

static enum proto_amqp_code replicated_type_check(const struct amqp_resource *queue,
                                                  const struct amqp_change_request *request,
                                                  const char *type) {
    const char *property = request->is_durable ? NULL : "non-durable";
    if (!request->name.size)
        return REFUSE(queue, "Cannot declare a server-named queue for type rabbit_%s_queue", type);
    if (request->is_exclusive) property = "exclusive-owner";
    if (request->is_auto_delete) property = "auto-delete";
    if (!property) return PROTO_AMQP_OK;
    return REFUSE(queue, "invalid property '%s' for " AMQP_RESOURCE, property,
                  AMQP_RESOURCE_OF(queue));
}

// Refuses a name that ends in BROKER_PARKED_SUFFIX. Such a queue would share its topic with another
// queue's parked messages, which its users may not be allowed to read.
static enum proto_amqp_code parked_suffix_check(const struct amqp_resource *queue,
                                                struct rt_bytes name) {
    if (!rt_bytes_ends_with(name, BROKER_PARKED_SUFFIX)) return PROTO_AMQP_OK;
    return proto_amqp_error_set(queue->error, PROTO_AMQP_ACCESS_REFUSED,
                                "the suffix '" BROKER_PARKED_SUFFIX
                                "' is reserved for parked messages: "
                                "choose another name than '%.*s'",
                                AMQP_TEXT(name));
}

enum proto_amqp_code amqp_check_new_queue(const struct amqp_resource *queue, struct rt_bytes space,
                                          const struct amqp_change_request *request) {
    const struct amqp_queue_terms terms =
        amqp_queue_terms_of(request->arguments, (struct amqp_queue_policies){0});
    // A replicated queue skips the name checks, since another cluster may have generated its name.
    enum proto_amqp_code code =
        request->copied_id ? PROTO_AMQP_OK : prefix_check(queue, request->name);
    if (!code && !request->copied_id) code = parked_suffix_check(queue, request->name);
    if (!code) code = reference_check(queue, request->arguments, "x-dead-letter-exchange");
    if (!code) code = queue_arguments_check(queue, request->arguments, &terms);
    if (!code && (terms.is_quorum || terms.is_stream))
        code = replicated_type_check(queue, request, amqp_queue_type_name(&terms));
    if (!code && terms.is_stream) code = stream_check(queue, request->arguments);
    return code ? code : pulsar_topic_check(queue, space, request);
}

enum proto_amqp_code amqp_check_same_queue(const struct amqp_resource *queue,
                                           const struct amqp_queue_definition *current,
                                           const struct amqp_change_request *request) {
    bool is_durable = request->is_durable && !request->is_exclusive;
    if (prefix_check(queue, request->name)) return queue->error->code;
    if (request->is_exclusive != current->is_exclusive ||
        (current->is_exclusive && current->owner != request->connection))
        return amqp_refuse_locked(queue);
    if (flags_differ(queue, "durable", is_durable, current->is_durable) ||
        flags_differ(queue, "auto_delete", request->is_auto_delete, current->is_auto_delete))
        return queue->error->code;
    if (rt_bytes_equal(request->arguments, current->arguments)) return PROTO_AMQP_OK;
    for (const struct setting *setting = settings; setting->name; setting++) {
        if (!(setting->uses & UNCOMPARED) &&
            arguments_differ(queue, setting->name, request->arguments, current->arguments))
            return queue->error->code;
    }
    return PROTO_AMQP_OK;
}

// EXCHANGES AND BINDINGS

static enum proto_amqp_code hash_arguments_check(const struct amqp_resource *exchange,
                                                 struct rt_bytes arguments) {
    struct rt_bytes header, property;
    if (reference_check(exchange, arguments, AMQP_HASH_HEADER) ||
        reference_check(exchange, arguments, AMQP_HASH_PROPERTY))
        return exchange->error->code;
    if (!proto_amqp_find_string(arguments, AMQP_HASH_PROPERTY, &property)) return PROTO_AMQP_OK;
    if (proto_amqp_find_string(arguments, AMQP_HASH_HEADER, &header))
        return REFUSE(exchange, "hash-header and hash-property are mutually exclusive");
    if (amqp_hash_property_is_known(property)) return PROTO_AMQP_OK;
    return REFUSE(exchange, "Unsupported property: %.*s", AMQP_TEXT(property));
}

enum proto_amqp_code amqp_check_new_exchange(const struct amqp_resource *exchange,
                                             const struct amqp_change_request *request) {
    if (prefix_check(exchange, request->name)) return exchange->error->code;
    const enum amqp_router_kind kind = amqp_exchange_router_kind(request->type, request->arguments);
    if (kind == AMQP_ROUTER_HASH && hash_arguments_check(exchange, request->arguments))
        return exchange->error->code;
    if (kind == AMQP_ROUTER_UNKNOWN)
        return REFUSE(exchange,
                      "Invalid argument, 'x-delayed-type' must be an existing exchange type");
    return reference_check(exchange, request->arguments, alternate_setting.name);
}

enum proto_amqp_code amqp_check_same_exchange(const struct amqp_resource *exchange,
                                              const struct amqp_exchange *current,
                                              const struct amqp_change_request *request) {
    const struct proto_amqp_value a = {.kind = PROTO_AMQP_STRING, .bytes = request->type},
                                  b = {.kind = PROTO_AMQP_STRING, .bytes = current->type};
    bool differs =
        values_differ(exchange, "type", &a, &b) ||
        flags_differ(exchange, "durable", request->is_durable, current->is_durable) ||
        flags_differ(exchange, "auto_delete", request->is_auto_delete, current->is_auto_delete) ||
        flags_differ(exchange, "internal", request->is_internal, current->is_internal) ||
        arguments_differ(exchange, alternate_setting.name, request->arguments, current->arguments);
    return differs ? exchange->error->code : PROTO_AMQP_OK;
}

static enum proto_amqp_code headers_binding_check(const struct amqp_resource *source,
                                                  struct rt_bytes arguments) {
    struct proto_amqp_value value;
    struct rt_buf text = {0};
    if (!argument_of(arguments, "x-match", &value)) return PROTO_AMQP_OK;
    if (value.kind == PROTO_AMQP_STRING) {
        if (rt_comma_list_has("all,any,all-with-x,any-with-x", value.bytes)) return PROTO_AMQP_OK;
        return REFUSE(source,
                      "Invalid x-match field value <<\"%.*s\">>; expected all, any, all-with-x, or "
                      "any-with-x",
                      AMQP_TEXT(value.bytes));
    }
    proto_amqp_value_print(&text, &value);
    REFUSE(source, "Invalid x-match field type %s (value %.*s); expected longstr",
           proto_amqp_value_type_name(&value), AMQP_TEXT(text));
    rt_buf_fini(&text);
    return source->error->code;
}

static enum proto_amqp_code hash_binding_check(const struct amqp_resource *source,
                                               struct rt_bytes key) {
    int64_t weight;
    if (!amqp_weight_read(key, &weight))
        return REFUSE(source, "The binding key must be an integer: <<\"%.*s\">>", AMQP_TEXT(key));
    return weight < 1 ? REFUSE(source, "The binding key must be greater than 0") : PROTO_AMQP_OK;
}

static enum proto_amqp_code random_binding_check(const struct amqp_resource *source,
                                                 const struct amqp_change_request *request,
                                                 struct rt_bytes queue_arguments) {
    struct rt_bytes type;
    if (request->key.size)
        return REFUSE(source, "Non empty binding '%.*s' key not permitted",
                      AMQP_TEXT(request->key));
    if (request->is_to_exchange) return REFUSE(source, "Destination not found");
    if (!proto_amqp_find_string(queue_arguments, "x-queue-type", &type) ||
        rt_bytes_equal(type, RT_BYTES_LITERAL("classic")))
        return PROTO_AMQP_OK;
    return REFUSE(source, "Queue type rabbit_%.*s_queue not valid for this exchange type",
                  AMQP_TEXT(type));
}

enum proto_amqp_code amqp_change_check_binding(const struct amqp_change_request *request,
                                               const struct amqp_exchange *source,
                                               struct rt_bytes queue_arguments,
                                               struct proto_amqp_error *error) {
    const struct amqp_resource named = {.error = error};
    switch (amqp_exchange_router_kind(source->type, source->arguments)) {
    case AMQP_ROUTER_HEADERS: return headers_binding_check(&named, request->arguments);
    case AMQP_ROUTER_HASH: return hash_binding_check(&named, request->key);
    case AMQP_ROUTER_RANDOM: return random_binding_check(&named, request, queue_arguments);
    default: return PROTO_AMQP_OK;
    }
}

// POLICIES

static const struct setting *policy_setting_find(struct rt_bytes key) {
    for (const struct setting *setting = settings; setting->name; setting++) {
        if (rt_bytes_equal(key, rt_bytes_of(setting->name + strlen("x-")))) return setting;
    }
    return rt_bytes_equal(key, rt_bytes_of(alternate_setting.name)) ? &alternate_setting : NULL;
}

static rt_err definition_check(struct rt_bytes definition, enum use use, struct rt_why *why) {
    struct proto_amqp_value value;
    struct rt_bytes key;
    if (!definition.size) return rt_why_set(why, RT_EINVAL, "no policy provided");
    for (struct rt_reader r = rt_reader_over(definition);
         proto_amqp_table_next(&r, &key, &value);) {
        const struct setting *setting = policy_setting_find(key);
        if (rt_comma_list_has(ignored_keys, key)) continue;
        if (!setting || !(setting->uses & use))
            return rt_why_set(why, RT_EINVAL, "[%.*s] are not recognised policy settings",
                              AMQP_TEXT(key));
        if (value_check(setting, &value, why))
            return rt_why_prefix(why, RT_EINVAL, "%.*s", AMQP_TEXT(key));
    }
    return RT_OK;
}

static rt_err policy_check(const struct amqp_change_request *request, struct rt_why *why) {
    static const char groups[] = "all, exchanges, queues, classic_queues, quorum_queues, streams";
    if (!request->name.size) return rt_why_set(why, RT_EINVAL, "the name is empty");
    if (!rt_comma_list_has(groups, request->apply_to))
        return rt_why_set(why, RT_EINVAL, "apply-to should be one of: %s", groups);
    struct rt_pattern *pattern = rt_search_new(request->pattern, why);
    if (!pattern) return rt_why_prefix(why, RT_EINVAL, "pattern");
    rt_pattern_free(pattern);
    return definition_check(request->arguments, request->is_of_operator ? OPERATOR : POLICY, why);
}

enum proto_amqp_code amqp_check_policy(const struct amqp_resource *policy,
                                       const struct amqp_change_request *request) {
    struct rt_why why = {{0}};
    if (!policy_check(request, &why)) return PROTO_AMQP_OK;
    return REFUSE(policy, "Validation failed for " AMQP_RESOURCE ": %s", AMQP_RESOURCE_OF(policy),
                  why.text);
}
