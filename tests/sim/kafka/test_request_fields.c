// Every field of every request that the listener offers has a row: it names what the request is
// about, or it is an option that takes effect, or no effect of it is missed.
#include "proto/kafka/apis.h"
#include "proto/kafka/assigned.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/session.h"
#include "proto/kafka/shares.h"
#include "proto/kafka/topics.h"
#include "proto/kafka/transactions.h"
#include "tests/sim/kafka/reading.h"
#include "tests/lib/kafka_apis.h"

#define T RT_BYTES_LITERAL("t")
#define G RT_BYTES_LITERAL("g")
#define CALL(name, version, ...)            \
    SIM_KAFKA_CALL(&reading, name, version, \
                   (&(const struct proto_kafka_##name##_request){__VA_ARGS__}))

enum { RESOURCE_TOPIC = 2, RESOURCE_GROUP = 32, LONG_MS = 600000, WAIT_MS = 2000 };

static const struct sim_kafka_partition only = {"t", 0};

// PROBES send a request with or without an option, and return whether they see the option's effect.
// The topic t has two entries, then one of an open transaction. The group g has an offset.

static const struct proto_kafka_fetch_response_partition *fetched(
    const struct proto_kafka_fetch_request *request) {
    reading_find_leader();
    return reading_partition(reading_call(request));
}

static bool fetch_is(const struct proto_kafka_fetch_request *request, const char *text) {
    return strcmp(reading_text(fetched(request)), text) == 0;
}

static bool fetch_waits(int32_t wait_ms, int32_t bytes) {
    struct proto_kafka_fetch_request *request = reading_request(0);
    uint64_t began_ms = cluster_now_ms();
    request->max_wait_ms = wait_ms;
    request->min_bytes = bytes;
    cr_assert_eq(fetched(request)->error_code, 0);
    return cluster_now_ms() - began_ms >= WAIT_MS;
}

static bool fetch_wait(bool is_set) {
    return fetch_waits(is_set ? WAIT_MS : 1, 10000);
}

static bool fetch_min_bytes(bool is_set) {
    return fetch_waits(WAIT_MS, is_set ? 10000 : 1);
}

static bool fetch_max_bytes(bool is_set) {
    struct proto_kafka_fetch_request *request = reading_request(0);
    if (is_set) request->max_bytes = 1;
    return fetch_is(request, "0:a");
}

static bool fetch_partition_bytes(bool is_set) {
    struct proto_kafka_fetch_request *request = reading_request(0);
    if (is_set) request->topics->partitions->partition_max_bytes = 1;
    return fetch_is(request, "0:a");
}

static bool fetch_isolation(bool is_set) {
    struct proto_kafka_fetch_request *request = reading_request(2);
    request->isolation_level = (int8_t)is_set;
    return fetch_is(request, "");
}

static bool listing_isolation(bool is_set) {
    struct proto_kafka_list_offsets_request *request =
        sim_kafka_list_offsets(&reading.arena, only, SIM_KAFKA_LATEST);
    request->isolation_level = (int8_t)is_set;
    reading_find_leader();
    return SIM_KAFKA_CALL(&reading, list_offsets, 7, request)->topics->partitions->offset == 2;
}

static bool topic_creation(bool is_set) {
    const struct proto_kafka_metadata_request *request =
        sim_kafka_metadata(&reading.arena, "new", is_set);
    return SIM_KAFKA_CALL(&reading, metadata, 12, request)->topics->error_code !=
           PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static bool metadata_operations(bool is_set) {
    return CALL(metadata, 9, .include_cluster_authorized_operations = is_set)
               ->cluster_authorized_operations > 0;
}

static bool topic_operations(bool is_set) {
    return CALL(metadata, 9, .include_topic_authorized_operations = is_set)
               ->topics->topic_authorized_operations > 0;
}

static bool cluster_operations(bool is_set) {
    return CALL(describe_cluster, 2, is_set, .endpoint_type = 1)->cluster_authorized_operations > 0;
}

static bool controller_endpoints(bool is_set) {
    return CALL(describe_cluster, 2, .endpoint_type = is_set ? 2 : 1)->error_code ==
           PROTO_KAFKA_MISMATCHED_ENDPOINT_TYPE;
}

static bool creation_validation(bool is_set) {
    struct proto_kafka_create_topics_request_topic topic = {rt_bytes_of(is_set ? "v" : "c"), 1,
                                                            .replication_factor = -1};
    cr_assert_eq(CALL(create_topics, 7, &topic, 1, .validate_only = is_set)->topics->error_code, 0);
    return !CALL(create_topics, 7, &topic, 1, .validate_only = true)->topics->error_code;
}

static bool growth_validation(bool is_set) {
    struct proto_kafka_create_partitions_request_topic topic = {rt_bytes_of("c"),
                                                                .count = is_set ? 3 : 2};
    cr_assert_eq(
        CALL(create_partitions, 3, &topic, 1, .validate_only = is_set)->results->error_code, 0);
    return !CALL(create_partitions, 3, &topic, 1, .validate_only = true)->results->error_code;
}

static bool factor_change(bool is_set) {
    struct proto_kafka_alter_partition_reassignments_request_partition replicas = {
        0, (int32_t[]){0, 1}, 2};
    struct proto_kafka_alter_partition_reassignments_request_topic topic = {rt_bytes_of("new"),
                                                                            &replicas, 1};
    return !CALL(alter_partition_reassignments, 1, 0, is_set, &topic, 1)
                ->responses->partitions->error_code;
}

static const struct proto_kafka_describe_configs_response_result *configs_of(size_t keys,
                                                                             bool has_synonyms) {
    struct rt_bytes key = rt_bytes_of("flush.ms");
    struct proto_kafka_describe_configs_request_resource resource = {
        RESOURCE_TOPIC, rt_bytes_of("c"), keys ? &key : NULL, keys};
    return CALL(describe_configs, 4, &resource, 1, has_synonyms, false)->results;
}

static bool config_keys(bool is_set) {
    return configs_of(is_set, false)->configs_count == 1;
}

static bool config_synonyms(bool is_set) {
    return configs_of(1, is_set)->configs->synonyms_count;
}

static bool replacement_validation(bool is_set) {
    struct proto_kafka_alter_configs_request_config config = {rt_bytes_of("flush.ms"),
                                                              rt_bytes_of(is_set ? "1" : "2")};
    struct proto_kafka_alter_configs_request_resource resource = {RESOURCE_TOPIC, rt_bytes_of("c"),
                                                                  &config, 1};
    cr_assert_eq(CALL(alter_configs, 2, &resource, 1, is_set)->responses->error_code, 0);
    return !rt_bytes_equal(configs_of(1, false)->configs->value, config.value);
}

static bool change_validation(bool is_set) {
    struct proto_kafka_incremental_alter_configs_request_config config = {
        rt_bytes_of("flush.ms"), .value = rt_bytes_of(is_set ? "3" : "4")};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        RESOURCE_TOPIC, rt_bytes_of("c"), &config, 1};
    cr_assert_eq(CALL(incremental_alter_configs, 1, &resource, 1, is_set)->responses->error_code,
                 0);
    return !rt_bytes_equal(configs_of(1, false)->configs->value, config.value);
}

static void coordinator_find(const char *group) {
    sim_kafka_find_coordinator(&reading, SIM_KAFKA_OF_GROUP, group);
}

static bool committed_epoch(bool is_set) {
    struct proto_kafka_offset_commit_request *request =
        sim_kafka_offset_commit(&reading.arena, "g", only, 0);
    request->topics->partitions->committed_leader_epoch = is_set ? 7 : -1;
    coordinator_find("g");
    cr_assert_eq(
        SIM_KAFKA_CALL(&reading, offset_commit, 8, request)->topics->partitions->error_code, 0);
    return SIM_KAFKA_CALL(&reading, offset_fetch, 7,
                          sim_kafka_offset_fetch(&reading.arena, "g", only))
               ->topics->partitions->committed_leader_epoch == 7;
}

static bool group_states(bool is_set) {
    struct rt_bytes state = rt_bytes_of("Stable");
    coordinator_find("g");
    return !CALL(list_groups, 5, &state, .states_filter_count = is_set)->groups_count;
}

static bool group_types(bool is_set) {
    struct rt_bytes type = rt_bytes_of("share");
    coordinator_find("g");
    return !CALL(list_groups, 5, .types_filter = &type, .types_filter_count = is_set)->groups_count;
}

static bool group_operations(bool is_set) {
    struct rt_bytes group = G;
    coordinator_find("g");
    return CALL(describe_groups, 5, &group, 1, is_set)->groups->authorized_operations > 0;
}

static struct rt_bytes group_new(void) {
    static unsigned count;
    const char *group = rt_arena_print(&reading.arena, "g%u", count++);
    coordinator_find(group);
    return rt_bytes_of(group);
}

// A member joins, and never asks for its assignment.
static bool member_is_removed(int32_t session_ms, int32_t rebalance_ms) {
    struct rt_bytes group = group_new();
    struct proto_kafka_join_group_request_protocol protocol = {G, G};
    cr_assert_eq(CALL(join_group, 2, group, session_ms, rebalance_ms, .protocol_type = G,
                      .protocols = &protocol, .protocols_count = 1)
                     ->error_code,
                 0);
    cluster_pass_ms(5 * WAIT_MS);
    return !CALL(describe_groups, 5, &group, 1, false)->groups->members_count;
}

static bool session_timeout(bool is_set) {
    return member_is_removed(is_set ? 3 * WAIT_MS : LONG_MS, LONG_MS);
}

static bool rebalance_timeout(bool is_set) {
    return member_is_removed(LONG_MS, is_set ? 3 * WAIT_MS : LONG_MS);
}

// A member joins a new group, which is then described.
static const struct proto_kafka_consumer_group_describe_response_group *consumers_of(
    struct proto_kafka_consumer_group_heartbeat_request request, bool has_operations) {
    struct rt_bytes topic = T;
    request.group_id = request.member_id = group_new();
    request.rebalance_timeout_ms = 60000;
    request.topic_partitions = &(struct proto_kafka_topic_id_partitions){.partitions = NULL};
    request.subscribed_topic_names = &topic;
    request.subscribed_topic_names_count = 1;
    cr_assert_eq(SIM_KAFKA_CALL(&reading, consumer_group_heartbeat, 1, &request)->error_code, 0);
    return CALL(consumer_group_describe, 1, &request.group_id, 1, has_operations)->groups;
}

#define CONSUMERS(has_operations, ...) \
    consumers_of((struct proto_kafka_consumer_group_heartbeat_request){__VA_ARGS__}, has_operations)

static bool consumer_operations(bool is_set) {
    return CONSUMERS(is_set, .member_epoch = 0)->authorized_operations > 0;
}

static bool consumer_assignor(bool is_set) {
    struct rt_bytes range = rt_bytes_of("range"), none = {0};
    return rt_bytes_equal(CONSUMERS(false, .server_assignor = is_set ? range : none)->assignor_name,
                          range);
}

static struct rt_bytes sharers_new(void) {
    struct rt_bytes group = group_new(), topic = T;
    cr_assert_eq(CALL(share_group_heartbeat, 1, group, group, .subscribed_topic_names = &topic,
                      .subscribed_topic_names_count = 1)
                     ->error_code,
                 0);
    return group;
}

static bool sharer_operations(bool is_set) {
    struct rt_bytes group = sharers_new();
    return CALL(share_group_describe, 1, &group, 1, is_set)->groups->authorized_operations > 0;
}

static uint64_t share_fetch_began_ms;

// Returns how many records the first fetch of a new share group acquires.
static int64_t acquired(const char *start, struct proto_kafka_share_fetch_request request) {
    request.group_id = request.member_id = sharers_new();
    struct proto_kafka_incremental_alter_configs_request_config config = {
        rt_bytes_of("share.auto.offset.reset"), .value = rt_bytes_of(start)};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        RESOURCE_GROUP, request.group_id, &config, 1};
    cr_assert_eq(CALL(incremental_alter_configs, 1, &resource, 1, false)->responses->error_code, 0);
    struct proto_kafka_share_topic *topic =
        SIM_KAFKA_ONE(&reading.arena, &request, topics, share_topic);
    SIM_KAFKA_ONE(&reading.arena, topic, partitions, share_partition);
    topic->topic_id =
        SIM_KAFKA_CALL(&reading, metadata, 12, sim_kafka_metadata(&reading.arena, "t", false))
            ->topics->topic_id;
    reading_find_leader();
    share_fetch_began_ms = cluster_now_ms();
    const struct proto_kafka_share_fetch_response *response =
        SIM_KAFKA_CALL(&reading, share_fetch, 2, &request);
    cr_assert_eq(response->error_code, 0);
    if (!response->responses_count) return 0;
    const struct proto_kafka_share_fetch_response_partition *part = response->responses->partitions;
    cr_assert_eq(part->error_code, 0, "%d", part->error_code);
    size_t count = part->acquired_records_count;
    return count ? part->acquired_records[count - 1].last_offset + 1 : 0;
}

#define ACQUIRED(start, wait_ms, bytes, records, mode)                          \
    acquired(start,                                                             \
             (struct proto_kafka_share_fetch_request){.max_wait_ms = (wait_ms), \
                                                      .max_bytes = (bytes),     \
                                                      .max_records = (records), \
                                                      .share_acquire_mode = (int8_t)(mode)})

static bool share_wait(bool is_set) {
    cr_assert_eq(ACQUIRED("latest", is_set ? WAIT_MS : 1, INT32_MAX, 10, 0), 0);
    return cluster_now_ms() - share_fetch_began_ms >= WAIT_MS;
}

static bool share_bytes(bool is_set) {
    return ACQUIRED("earliest", WAIT_MS, is_set ? 1 : INT32_MAX, 10, 0) == 1;
}

static bool share_records(bool is_set) {
    return ACQUIRED("earliest", WAIT_MS, INT32_MAX, is_set ? 1 : 10, 0) == 1;
}

static bool share_mode(bool is_set) {
    return ACQUIRED("earliest", WAIT_MS, INT32_MAX, 3, is_set) == 3;
}

// An id without a transaction is listed unless a filter excludes it.
static bool id_is_hidden(struct proto_kafka_list_transactions_request request) {
    sim_kafka_find_coordinator(&reading, SIM_KAFKA_OF_TRANSACTION, "id");
    for (unsigned tries = 0;
         CALL(init_producer_id, 4, rt_bytes_of("id"), 60000, -1, -1)->error_code; tries++) {
        cr_assert_lt(tries, 100);
        cluster_pass_ms(100);
    }
    return !SIM_KAFKA_CALL(&reading, list_transactions, 1, &request)->transaction_states_count;
}

#define ID_IS_HIDDEN(...) id_is_hidden((struct proto_kafka_list_transactions_request){__VA_ARGS__})

static bool transaction_states(bool is_set) {
    struct rt_bytes state = rt_bytes_of("Ongoing");
    return ID_IS_HIDDEN(&state, is_set, .duration_filter = -1);
}

static bool transaction_producers(bool is_set) {
    return ID_IS_HIDDEN(.producer_id_filters = (int64_t[]){INT64_MAX},
                        .producer_id_filters_count = is_set, .duration_filter = -1);
}

static bool transaction_duration(bool is_set) {
    return ID_IS_HIDDEN(.duration_filter = is_set ? INT64_MAX : -1);
}

// THE TABLE

// Without these a request has no subject or no content, so each test of their API depends on them.
static const char operands[] =
    "acknowledge_types acknowledgement_batches assignment assignments auth_bytes broker_ids "
    "committed committed_metadata committed_offset components config_operation configs "
    "coordinator_keys count creations deletions dirs entity entity_name entity_type entries path "
    "fetch_offset filters first_offset forgotten_topics_data generation_id "
    "generation_id_or_member_epoch group_id group_ids group_instance_id groups groups_names host "
    "host_filter index instance_id iterations key key_type last_offset leader_epoch match "
    "match_type mechanism member_epoch member_id members metadata name num_partitions offset "
    "operation ops partition partition_data partition_index partition_indexes partitions "
    "pattern_type_filter permission_type principal principal_filter producer_epoch producer_id "
    "protocol_name protocol_type protocols records remove replicas replication_factor "
    "resource_name resource_name_filter resource_pattern_type resource_type resource_type_filter "
    "resources salt salted_password session_epoch session_id share_session_epoch start_offset "
    "subscribed_topic_names subscribed_topic_regex timestamp topic topic_data topic_id topic_name "
    "topic_names topic_partitions topics transactional_id transactional_ids upsertions users value";

#define FOLLOWERS "only followers set it, and a partition has none"

static const struct row {
    const char *apis, *fields;  // with spaces between them
    bool (*probe)(bool is_set);
    const char *test;      // in place of a probe: the file with a test that sees the effect
    const char *harmless;  // in place of both
} rows[] = {
    {"Fetch", "max_wait_ms", .probe = fetch_wait},
    {"Fetch", "min_bytes", .probe = fetch_min_bytes},
    {"Fetch", "max_bytes", .probe = fetch_max_bytes},
    {"Fetch", "partition_max_bytes", .probe = fetch_partition_bytes},
    {"Fetch", "isolation_level", .probe = fetch_isolation},
    {"ListOffsets", "isolation_level", .probe = listing_isolation},
    {"Metadata", "allow_auto_topic_creation", .probe = topic_creation},
    {"Metadata", "include_cluster_authorized_operations", .probe = metadata_operations},
    {"Metadata", "include_topic_authorized_operations", .probe = topic_operations},
    {"DescribeCluster", "include_cluster_authorized_operations", .probe = cluster_operations},
    {"DescribeCluster", "endpoint_type", .probe = controller_endpoints},
    {"CreateTopics", "validate_only", .probe = creation_validation},
    {"CreatePartitions", "validate_only", .probe = growth_validation},
    {"AlterPartitionReassignments", "allow_replication_factor_change", .probe = factor_change},
    {"DescribeConfigs", "configuration_keys", .probe = config_keys},
    {"DescribeConfigs", "include_synonyms", .probe = config_synonyms},
    {"AlterConfigs", "validate_only", .probe = replacement_validation},
    {"IncrementalAlterConfigs", "validate_only", .probe = change_validation},
    {"OffsetCommit TxnOffsetCommit", "committed_leader_epoch", .probe = committed_epoch},
    {"ListGroups", "states_filter", .probe = group_states},
    {"ListGroups", "types_filter", .probe = group_types},
    {"DescribeGroups", "include_authorized_operations", .probe = group_operations},
    {"ConsumerGroupDescribe", "include_authorized_operations", .probe = consumer_operations},
    {"ConsumerGroupHeartbeat", "server_assignor", .probe = consumer_assignor},
    {"ShareGroupDescribe", "include_authorized_operations", .probe = sharer_operations},
    {"JoinGroup", "session_timeout_ms", .probe = session_timeout},
    {"JoinGroup", "rebalance_timeout_ms", .probe = rebalance_timeout},
    {"ShareFetch", "max_wait_ms", .probe = share_wait},
    {"ShareFetch", "max_bytes", .probe = share_bytes},
    {"ShareFetch", "max_records", .probe = share_records},
    {"ShareFetch", "share_acquire_mode", .probe = share_mode},
    {"ListTransactions", "state_filters", .probe = transaction_states},
    {"ListTransactions", "producer_id_filters", .probe = transaction_producers},
    {"ListTransactions", "duration_filter", .probe = transaction_duration},

    {"DescribeTopicPartitions", "response_partition_limit cursor", .test = "test_admin_calls.c"},
    {"ListConfigResources", "resource_types", .test = "test_admin_calls.c"},
    {"ElectLeaders", "election_type", .test = "test_admin_calls.c"},
    {"Produce", "acks", .test = "test_produce.c"},
    {"Fetch ListOffsets OffsetForLeaderEpoch", "current_leader_epoch",
     .test = "test_leader_epochs.c"},
    {"OffsetCommit", "retention_time_ms", .test = "test_groups.c"},
    {"OffsetFetch", "require_stable", .test = "test_groups.c"},
    {"ConsumerGroupHeartbeat", "rebalance_timeout_ms", .test = "test_assigned.c"},
    {"ShareFetch ShareAcknowledge", "is_renew_ack", .test = "test_assigned.c"},
    {"InitProducerId", "transaction_timeout_ms", .test = "test_transactions.c"},
    {"DescribeClientQuotas", "strict", .test = "tests/interop/kafka/test_kafka_quotas.py"},
    {"AlterClientQuotas", "validate_only", .test = "tests/interop/kafka/test_kafka_quotas.py"},

    {"Produce ListOffsets DeleteRecords CreateTopics CreatePartitions DeleteTopics "
     "AlterPartitionReassignments ListPartitionReassignments ElectLeaders",
     "timeout_ms", .harmless = "the response has the outcome; clients have their own timeout"},
    {"Fetch ListOffsets OffsetForLeaderEpoch", "replica_id", .harmless = FOLLOWERS},
    {"Fetch", "log_start_offset last_fetched_epoch", .harmless = FOLLOWERS},
    {"Fetch", "rack_id", .harmless = "only the leader serves a partition"},
    {"ConsumerGroupHeartbeat ShareGroupHeartbeat", "rack_id",
     .harmless = "it is shown, and no rack is nearer to a partition"},
    {"JoinGroup LeaveGroup", "reason", .harmless = "Kafka only logs it"},
    {"ApiVersions", "client_software_name client_software_version",
     .harmless = "they only describe the client"},
    {"DescribeCluster", "include_fenced_brokers", .harmless = "no broker is fenced"},
    {"DescribeConfigs", "include_documentation", .harmless = "the documentation may be null"},
    {"ShareFetch", "min_bytes", .harmless = "an earlier response loses nothing"},
    {"ShareFetch", "batch_size", .harmless = "it is a hint for dividing the acquired ranges"},
};
#define ROWS_END (rows + sizeof(rows) / sizeof(*rows))

static bool has_word(const char *words, const char *word) {
    size_t size = strlen(word);
    for (const char *at = words; (at = strstr(at, word)); at += size) {
        if ((at == words || at[-1] == ' ') && (at[size] == ' ' || !at[size])) return true;
    }
    return false;
}

static void fields_check(const char *api, const struct proto_kafka_table *table, int16_t version) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (!proto_kafka_field_exists(field, version)) continue;
        bool has_row = has_word(operands, field->name);
        for (const struct row *row = rows; row < ROWS_END; row++)
            has_row |= has_word(row->apis, api) && has_word(row->fields, field->name);
        cr_expect(has_row, "%s of %s %d has no row", field->name, api, version);
        if (field->table) fields_check(api, field->table, version);
    }
}

Test(sim_kafka_request_fields, each_has_a_row_and_each_option_takes_effect) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL, "--transactionCoordinatorEnabled=true",
          "--loadBalancerEnabled=false");
    const struct proto_kafka_api_versions_response *offer =
        CALL(api_versions, 2, .client_software_name = {0});
    for (size_t i = 0; i < offer->api_keys_count; i++) {
        const struct proto_kafka_api_versions_response_api_key *key = &offer->api_keys[i];
        const struct proto_kafka_api *api = test_kafka_api_find(key->api_key);
        for (int16_t version = key->min_version; version <= key->max_version; version++)
            fields_check(api->name, api->request, version);
    }
    cr_assert_str_eq(reading_from(0), "");
    publish("a b");
    txn_begin();
    publish("open,too");
    cluster_pass_ms(1000);
    for (const struct row *row = rows; row < ROWS_END; row++) {
        if (!row->probe) continue;
        cr_expect_not(row->probe(false), "%s without %s", row->apis, row->fields);
        cr_expect(row->probe(true), "%s with %s", row->apis, row->fields);
    }
    txn_end(false);
    reading_close();
}
