#include "broker/features/replication/policy.h"

#include "proto/protobuf/protobuf.h"
#include "proto/pulsar/metadata_fields.h"

// Returns an array of the record as a new reference; NULL: it has none.
static json_t *array_of(const json_t *record, const char *member) {
    json_t *value = json_object_get(record, member);
    return json_is_array(value) ? json_incref(value) : NULL;
}

static void rate_read(const json_t *rate, struct broker_rate_limit *limit) {
    const json_t *messages = json_object_get(rate, "dispatchThrottlingRateInMsg");
    const json_t *bytes = json_object_get(rate, "dispatchThrottlingRateInByte");
    const json_t *period = json_object_get(rate, "ratePeriodInSecond");
    if (!json_is_object(rate)) return;
    *limit = (struct broker_rate_limit){
        .messages = json_is_integer(messages) ? json_integer_value(messages) : -1,
        .bytes = json_is_integer(bytes) ? json_integer_value(bytes) : -1,
        .period_s = json_integer_value(period) > 0 ? (uint32_t)json_integer_value(period) : 1,
        .adds_publishes = json_is_true(json_object_get(rate, "relativeToPublishRate"))};
}

void replication_policy_read(struct rt_bytes space, struct rt_bytes topic, const char *local,
                             struct replication_policy *policy) {
    json_t *of_space = NULL, *of_topic = NULL;
    bool is_damaged = topic.size && rt_json_parse(topic, &of_topic, NULL);
    // A damaged record of the namespace has no list.
    if (space.size) RT_IGNORE(rt_json_parse(space, &of_space, NULL));
    policy->clusters = array_of(of_topic, "replicationClusters");
    if (!policy->clusters && !is_damaged)
        policy->clusters = array_of(of_space, "replication_clusters");
    rate_read(json_object_get(json_object_get(of_space, "replicatorDispatchRate"), local),
              &policy->rate);
    rate_read(json_object_get(of_topic, "replicatorDispatchRate"), &policy->rate);
    json_decref(of_space);
    json_decref(of_topic);
}

bool replication_policy_is_known(const struct replication_policy *policy, const char *local) {
    return replication_policy_has(policy, local);
}

bool replication_policy_has(const struct replication_policy *policy, const char *cluster) {
    return rt_json_has_text(policy->clusters, cluster);
}

bool replication_tenant_allows(struct rt_bytes tenant, const char *cluster) {
    json_t *record = NULL;
    if (rt_json_parse(tenant, &record, NULL)) return false;
    bool allows = rt_json_has_text(json_object_get(record, "allowedClusters"), cluster);
    json_decref(record);
    return allows;
}

bool replication_entry_is_for(struct rt_bytes metadata, const char *remote,
                              struct rt_bytes *schema_version) {
    struct proto_pb_item item;
    struct rt_reader r = rt_reader_over(metadata);
    bool has_list = false, is_listed = false, is_copy = false;
    *schema_version = RT_BYTES(NULL, 0);
    while (proto_pb_next(&r, &item)) {
        is_copy |= item.number == PROTO_METADATA_REPLICATED_FROM;
        if (item.number == PROTO_METADATA_SCHEMA_VERSION) *schema_version = item.bytes;
        if (item.number != PROTO_METADATA_REPLICATE_TO) continue;
        has_list = true;
        is_listed |= rt_bytes_equal(item.bytes, rt_bytes_of(remote));
    }
    return !is_copy && (!has_list || is_listed);
}

struct rt_bytes replication_entry_origin(struct rt_bytes metadata) {
    struct proto_pb_item item;
    struct rt_reader r = rt_reader_over(metadata);
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_REPLICATED_FROM) return item.bytes;
    }
    return RT_BYTES(NULL, 0);
}

bool replication_entry_is_from(struct rt_bytes metadata, const char *cluster) {
    const struct rt_bytes origin = replication_entry_origin(metadata);
    return origin.size && rt_bytes_equal(origin, rt_bytes_of(cluster));
}
