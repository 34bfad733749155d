#include <criterion/criterion.h>

#include "broker/features/replication/policy.h"
#include "proto/pulsar/pulsar.h"

static struct replication_policy read_policy(const char *space, const char *topic) {
    struct replication_policy policy = {0};
    replication_policy_read(rt_bytes_of(space), rt_bytes_of(topic), "east", &policy);
    return policy;
}

Test(broker_replication_policy, list_of_the_topic_replaces_that_of_the_namespace) {
    const char *space = "{\"replication_clusters\":[\"east\",\"west\"]}";
    struct replication_policy policy = read_policy(space, "");
    cr_expect(replication_policy_has(&policy, "west"));
    cr_expect(!replication_policy_has(&policy, "north"));
    json_decref(policy.clusters);
    policy = read_policy(space, "{\"replicationClusters\":[\"east\",\"north\"]}");
    cr_expect(!replication_policy_has(&policy, "west"));
    cr_expect(replication_policy_has(&policy, "north"));
    json_decref(policy.clusters);
    policy = read_policy("", "");
    cr_expect(!policy.clusters && !replication_policy_has(&policy, "west"));
}

static bool is_known(const char *space, const char *topic) {
    struct replication_policy policy = read_policy(space, topic);
    bool is_one = replication_policy_is_known(&policy, "east");
    json_decref(policy.clusters);
    return is_one;
}

// Each of these would otherwise delete the cursor of `west` with its backlog.
Test(broker_replication_policy, list_that_is_not_known_is_no_empty_list) {
    const char *space = "{\"replication_clusters\":[\"east\",\"west\"]}";
    cr_expect(is_known(space, ""));
    cr_expect(is_known(space, "{\"replicationClusters\":[\"east\"]}"));
    cr_expect(!is_known("", ""));                                 // the record is being read
    cr_expect(!is_known("{\"replication_clusters\":[\"ea", ""));  // damaged
    cr_expect(!is_known("{}", ""));
    cr_expect(!is_known("{\"replication_clusters\":[]}", ""));
    cr_expect(!is_known(space, "{\"replicationClusters\":[\"ea"));
    cr_expect(!is_known(space, "{\"replicationClusters\":[\"west\"]}"));  // not the local one
}

Test(broker_replication_policy, rate_of_the_namespace_is_stored_for_the_local_cluster) {
    const char *space =
        "{\"replicatorDispatchRate\":{\"east\":{\"dispatchThrottlingRateInMsg\":7,"
        "\"dispatchThrottlingRateInByte\":-1,\"ratePeriodInSecond\":2},"
        "\"west\":{\"dispatchThrottlingRateInMsg\":9}}}";
    struct replication_policy policy = read_policy(space, "");
    cr_expect(policy.rate.messages == 7 && policy.rate.bytes == -1 && policy.rate.period_s == 2);
    policy =
        read_policy(space, "{\"replicatorDispatchRate\":{\"dispatchThrottlingRateInByte\":5}}");
    cr_expect(policy.rate.messages == -1 && policy.rate.bytes == 5 && policy.rate.period_s == 1);
}

static bool is_for(const struct proto_pulsar_metadata *metadata, const char *remote) {
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    proto_pb_encode(&proto_pulsar_metadata_message, metadata, &w);
    struct rt_bytes schema_version;
    bool is_wanted = replication_entry_is_for(rt_buf_bytes(&bytes), remote, &schema_version);
    rt_buf_fini(&bytes);
    return is_wanted;
}

Test(broker_replication_policy, entry_is_sent_once_and_only_where_its_producer_wants_it) {
    const struct rt_bytes list[] = {RT_BYTES_LITERAL("north"), RT_BYTES_LITERAL("west")};
    struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p")};
    cr_expect(is_for(&metadata, "west"));
    metadata.replicate_to = list;
    metadata.replicate_to_count = 2;
    cr_expect(is_for(&metadata, "west") && is_for(&metadata, "north"));
    cr_expect(!is_for(&metadata, "south"));
    metadata.replicate_to_count = 0;
    metadata.replicated_from = RT_BYTES_LITERAL("north");
    metadata.has_replicated_from = true;
    cr_expect(!is_for(&metadata, "west"));
}

Test(broker_replication_policy, a_tenant_allows_only_the_clusters_that_its_record_names) {
    const struct rt_bytes record = RT_BYTES_LITERAL("{\"allowedClusters\":[\"east\",\"west\"]}");
    cr_expect(replication_tenant_allows(record, "west"));
    cr_expect(!replication_tenant_allows(record, "north"));
    cr_expect(!replication_tenant_allows(RT_BYTES(record.data, record.size - 1), "west"));
    cr_expect(!replication_tenant_allows(RT_BYTES_LITERAL(""), "west"));
}
