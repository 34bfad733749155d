#include "broker/catalog/topic_policies/event.h"

#include <string.h>

static const char global_prefix[] = "__G__";

void topic_event_key(const struct broker_name *topic, bool is_global, struct rt_buf *key) {
    struct rt_bytes local = broker_name_base_local(topic);
    rt_buf_print(key, "%s%spersistent://%.*s/%.*s/%.*s", is_global ? global_prefix : "",
                 topic->is_persistent ? "" : "non-", (int)topic->tenant.size,
                 (const char *)topic->tenant.data, (int)topic->space.size,
                 (const char *)topic->space.data, (int)local.size, (const char *)local.data);
}

// ENCODING

// Members that are never null in Pulsar's brokers. This broker's JSON omits them while they are
// empty.
static const char *const collections[] = {"backLogQuotaMap", "subscriptionPolicies",
                                          "subscriptionTypesEnabled"};
enum { MAPS = 2, COLLECTIONS = 3 };  // the first ones are maps

static json_t *text_json(struct rt_bytes text) {
    return json_stringn((const char *)text.data, text.size);
}

static json_t *with_defaults(const json_t *policies, bool is_global) {
    json_t *all = json_object(), *value;
    const char *name;
    for (unsigned i = 0; i < COLLECTIONS; i++)
        json_object_set_new(all, collections[i], i < MAPS ? json_object() : json_array());
    json_object_foreach((json_t *)policies, name, value) {
        if (!json_is_null(value)) json_object_set(all, name, value);
    }
    json_object_set_new(all, "isGlobal", json_boolean(is_global));
    return all;
}

static json_t *event_json(const struct broker_name *topic, const char *cluster, bool is_global,
                          json_t *policies) {
    json_t *event =
        json_pack("{s:s, s:s, s:{s:s, s:o, s:o, s:o, s:O}}", "actionType", "UPDATE", "eventType",
                  "TOPIC_POLICY", "topicPoliciesEvent", "domain",
                  topic->is_persistent ? "persistent" : "non-persistent", "tenant",
                  text_json(topic->tenant), "namespace", text_json(topic->space), "topic",
                  text_json(broker_name_base_local(topic)), "policies", policies);
    if (!is_global) json_object_set_new(event, "replicateTo", json_pack("[s]", cluster));
    return event;
}

static json_t *policies_of(const json_t *event) {
    return json_object_get(json_object_get(event, "topicPoliciesEvent"), "policies");
}

// Collects the policies that the Avro schema has no field for.
static void extra_fields_collect(const struct broker_avro_schema *schema, struct rt_bytes value,
                                 const json_t *policies, struct rt_buf *more) {
    json_t *event = NULL, *left = json_object(), *member;
    const char *name;
    if (!broker_avro_decode(schema, value, &event)) {
        json_object_foreach((json_t *)policies, name, member) {
            if (!json_object_get(policies_of(event), name)) json_object_set(left, name, member);
        }
    }
    if (json_object_size(left)) rt_json_print(left, more);
    json_decref(left);
    json_decref(event);
}

rt_err topic_event_encode(const struct broker_avro_schema *schema, const struct broker_name *topic,
                          const char *cluster, bool is_global, const json_t *policies,
                          struct rt_buf *value, struct rt_buf *more) {
    json_t *all = with_defaults(policies, is_global);
    json_t *event = event_json(topic, cluster, is_global, all);
    size_t before = value->size;
    rt_err err = broker_avro_encode(schema, event, value);
    if (!err) extra_fields_collect(schema, rt_bytes_skip(rt_buf_bytes(value), before), all, more);
    json_decref(event);
    json_decref(all);
    return err;
}

// DECODING

static enum topic_event_action action_of(const json_t *event) {
    const char *type = json_string_value(json_object_get(event, "eventType"));
    const char *action = json_string_value(json_object_get(event, "actionType"));
    if (!type || strcmp(type, "TOPIC_POLICY") != 0 || !action) return TOPIC_EVENT_IGNORE;
    if (strcmp(action, "UPDATE") == 0) return TOPIC_EVENT_SET;
    if (strcmp(action, "INSERT") == 0) return TOPIC_EVENT_SET_IF_ABSENT;
    return strcmp(action, "DELETE") == 0 ? TOPIC_EVENT_REMOVE : TOPIC_EVENT_IGNORE;
}

static void topic_name_print(const json_t *about, struct rt_buf *topic) {
    static const char *const parts[] = {"domain", "tenant", "namespace", "topic"};
    static const char *const behind[] = {"://", "/", "/", ""};
    for (unsigned i = 0; i < 4; i++)
        rt_buf_print(topic, "%s%s", rt_json_text_of(about, parts[i]), behind[i]);
}

static rt_err removal_event_from_key(struct rt_bytes key, struct topic_event *event) {
    struct broker_name name;
    struct rt_bytes prefix = rt_bytes_of(global_prefix);
    event->action = TOPIC_EVENT_REMOVE;
    event->is_global = rt_bytes_starts_with(key, prefix);
    if (event->is_global) key = rt_bytes_skip(key, prefix.size);
    if (broker_name_parse(key, &name)) return RT_ECORRUPT;
    topic_event_key(&name, false, &event->topic);  // without the number of a partition
    return RT_OK;
}

rt_err topic_event_decode(const struct broker_avro_schema *schema, struct rt_bytes key,
                          struct rt_bytes value, struct rt_bytes more, struct topic_event *event) {
    json_t *root = NULL, *rest = NULL;
    *event = (struct topic_event){0};
    if (!value.size) return removal_event_from_key(key, event);
    rt_err err = broker_avro_decode(schema, value, &root);
    if (err) return err;
    event->action = action_of(root);
    event->policies = json_incref(policies_of(root));
    topic_name_print(json_object_get(root, "topicPoliciesEvent"), &event->topic);
    event->is_global = json_is_true(json_object_get(event->policies, "isGlobal"));
    json_object_del(event->policies, "isGlobal");
    for (unsigned i = 0; i < COLLECTIONS; i++) {
        const json_t *items = json_object_get(event->policies, collections[i]);
        if (!json_object_size(items) && !json_array_size(items))
            json_object_del(event->policies, collections[i]);
    }
    if (!event->policies && event->action != TOPIC_EVENT_IGNORE) event->action = TOPIC_EVENT_REMOVE;
    if (more.size && !rt_json_parse(more, &rest, NULL))
        json_object_update_missing(event->policies, rest);
    json_decref(rest);
    json_decref(root);
    return RT_OK;
}

void topic_event_fini(struct topic_event *event) {
    rt_buf_fini(&event->topic);
    json_decref(event->policies);
}

// BOTH LEVELS

static bool is_positive(const json_t *object, const char *name) {
    return json_integer_value(json_object_get(object, name)) > 0;
}

// Returns whether Pulsar treats the value as unset and uses the next level's: null, negative
// numbers, empty lists, and rates without a limit.
static bool is_unset(const char *name, const json_t *value) {
    if (!value || json_is_null(value)) return true;
    if (json_is_integer(value)) return json_integer_value(value) < 0;
    if (json_is_array(value)) return json_array_size(value) == 0;
    if (strcmp(name, "publishRate") == 0)
        return !is_positive(value, "publishThrottlingRateInMsg") &&
               !is_positive(value, "publishThrottlingRateInByte");
    size_t size = strlen(name);
    if (size >= 12 && strcasecmp(name + size - 12, "dispatchRate") == 0)
        return !is_positive(value, "dispatchThrottlingRateInMsg") &&
               !is_positive(value, "dispatchThrottlingRateInByte");
    return false;
}

bool topic_policies_is_map(const char *name) {
    for (unsigned i = 0; i < MAPS; i++) {
        if (strcmp(name, collections[i]) == 0) return true;
    }
    return false;
}

json_t *topic_policies_merge(const json_t *local, const json_t *global) {
    json_t *all = global ? json_copy((json_t *)global) : json_object(), *value;
    const char *name;
    json_object_foreach((json_t *)local, name, value) {
        if (!is_unset(name, value)) json_object_set(all, name, value);
    }
    // These are merged item by item.
    for (unsigned i = 0; i < MAPS; i++) {
        json_t *items = json_object_get(global, collections[i]);
        if (!json_object_size(items)) continue;
        json_t *merged = json_copy(items);
        json_object_update(merged, json_object_get(local, collections[i]));
        json_object_set_new(all, collections[i], merged);
    }
    return all;
}
