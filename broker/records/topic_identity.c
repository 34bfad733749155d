#include "broker/records/topic_identity.h"

#include <inttypes.h>
#include <string.h>

enum { IDS_MAX = 16, CLOCK_MARGIN_MS = 5 * 60 * 1000 };

json_t *broker_topic_identity(const json_t *properties, int64_t made_ms, const char *cluster) {
    json_t *id = json_object_get(properties, BROKER_TOPIC_COPY_OF);
    if (!json_string_length(id)) id = json_object_get(properties, "geminga.kafkaNonce");
    id = json_string_length(id) ? json_copy(id) : json_sprintf("made-%" PRId64, made_ms);
    return json_pack("{so ss sI}", "id", id, "cluster", cluster, "madeMs", (json_int_t)made_ms);
}

bool broker_deletion_covers(const json_t *deletion, const json_t *identity) {
    const char *id = json_string_value(json_object_get(identity, "id"));
    int64_t made_ms = json_integer_value(json_object_get(identity, "madeMs"));
    int64_t deleted_ms = json_integer_value(json_object_get(deletion, "ms"));
    const char *cluster = json_string_value(json_object_get(identity, "cluster"));
    if (!id || !cluster || !rt_json_has_text(json_object_get(deletion, "clusters"), cluster))
        return false;
    return rt_json_has_text(json_object_get(deletion, "ids"), id) ||
           (made_ms > 0 && deleted_ms > made_ms && deleted_ms - made_ms > CLOCK_MARGIN_MS);
}

json_t *broker_deletion_extend(const json_t *former, const json_t *identity, json_t *others,
                               int64_t now_ms) {
    json_t *ids = json_array(), *id = json_object_get(identity, "id");
    json_array_extend(ids, json_object_get(former, "ids"));
    if (!rt_json_has_text(ids, json_string_value(id))) json_array_append(ids, id);
    while (json_array_size(ids) > IDS_MAX) json_array_remove(ids, 0);
    json_t *clusters = json_pack("[O]", json_object_get(identity, "cluster"));
    json_array_extend(clusters, others);
    return json_pack("{so sI so}", "ids", ids, "ms", (json_int_t)now_ms, "clusters", clusters);
}

json_t *broker_deletion_of_record(struct rt_bytes record) {
    json_t *json = NULL;
    if (rt_json_parse(record, &json, NULL)) return NULL;
    json_t *deletion = json_incref(json_object_get(json, "value"));
    json_decref(json);
    return deletion;
}

// Two properties stay local: the number of replicas depends on a cluster's bookies, and the
// source's retention is set only on a copy.
static bool is_shared_property(const char *key) {
    if (strcmp(key, "kafka.replication.factor") == 0) return false;
    if (strcmp(key, "kafka.source.retention.ms") == 0) return false;
    return strncmp(key, "kafka.", 6) == 0 || strncmp(key, "queue.", 6) == 0 ||
           strncmp(key, "rocketmq.", 9) == 0;
}

json_t *broker_topic_shared_properties(json_t *properties) {
    json_t *shared = json_object(), *value;
    const char *key;
    json_object_foreach(properties, key, value) {
        if (is_shared_property(key) && json_is_string(value))
            json_object_set_new(shared, key, json_copy(value));
    }
    return shared;
}
