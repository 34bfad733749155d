// The commits of a Kafka group that has no members, in two clusters.
#include <criterion/criterion.h>

#include "proto/kafka/configs.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/records/batch.h"
#include "proto/kafka/topics.h"
#include "proto/kafka/transactions.h"
#include "tests/sim/kafka/link.h"
#include "tests/sim/kafka/requests.h"
#include "tests/sim/regions/pair.h"

#define GROUP "readers"
#define PARTITION "/admin/v2/persistent/public/default/t-partition-0"
#define METADATA "of the application"

enum { TRIES = 20, SETTLE_S = 6, RETURN_S = 30, TIMEOUT_MS = 60000 };

static const struct sim_kafka_partition partition = {"t", 0};

static struct {
    struct sim_kafka_link link;
    struct rt_arena arena;
    struct rt_arena responses;  // in the memory of the caller's node, which ends with the simulator
    unsigned at;
    const struct proto_kafka_api *api;
    int version;
    int32_t sequence;  // of the transaction's next record
    const void *request, *response;
} client;

static void on_answered(struct sim_kafka_link *link, void *response) {
    sim_kafka_link_drop(link);
    client.response = response;
    caller.is_done = true;
}

static void on_lost(struct sim_kafka_link *link, rt_err why) {
    cr_assert_fail("%s: %s", link->host, rt_err_name(why));
}

static void request_send(struct rt_task *task) {
    (void)task;
    client.link = (struct sim_kafka_link){.loop = caller.loop,
                                          .arena = &client.responses,
                                          .timeout_ms = TIMEOUT_MS,
                                          .answered = on_answered,
                                          .lost = on_lost};
    sim_kafka_link_dial(&client.link, rt_sim_node_name(regions.items[client.at].broker.sim_node));
    sim_kafka_link_send(&client.link, client.api, client.version, client.request);
}

static const void *call(unsigned at, const struct proto_kafka_api *api, int version,
                        const void *request) {
    client.at = at;
    client.api = api;
    client.version = version;
    client.request = request;
    caller_run(request_send);
    return client.response;
}

// Declares `response`, and repeats the request until the member `error` of that is 0.
#define INSIST(at, name, version, request, error)                                              \
    const struct proto_kafka_##name##_response *response;                                      \
    for (unsigned tries = 0;                                                                   \
         (response = call(at, &proto_kafka_##name##_api, version, request))->error; pass_s(1)) \
    cr_assert_lt(++tries, TRIES, #name ": error %d", response->error)

static void coordinator_find(unsigned at, enum sim_kafka_coordinator type) {
    const struct proto_kafka_find_coordinator_request request = {.key = RT_BYTES_LITERAL(GROUP),
                                                                 .key_type = (int8_t)type};
    INSIST(at, find_coordinator, 2, &request, error_code);
}

static void topic_create(unsigned at) {
    INSIST(at, metadata, 8, sim_kafka_metadata(&client.arena, partition.topic, true),
           topics->error_code);
}

static void configure(const char *name, const char *value) {
    struct proto_kafka_incremental_alter_configs_request_config config = {
        .name = rt_bytes_of(name), .value = rt_bytes_of(value)};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        2, rt_bytes_of(partition.topic), &config, 1};
    const struct proto_kafka_incremental_alter_configs_request request = {&resource, 1, false};
    INSIST(WEST, incremental_alter_configs, 1, &request, responses->error_code);
}

// Sends one batch with a record for each key. Returns the offset behind it.
static int64_t produce(unsigned at, const char *keys,
                       const struct proto_kafka_init_producer_id_response *transaction) {
    struct rt_buf batch = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&batch, 0);
    int32_t count = 0;
    if (transaction) {
        builder.batch.producer_id = transaction->producer_id;
        builder.batch.producer_epoch = transaction->producer_epoch;
        builder.batch.base_sequence = client.sequence;
        builder.batch.attributes = PROTO_KAFKA_BATCH_TRANSACTIONAL;
    }
    for (; keys[count]; count++) {
        const struct rt_bytes key = RT_BYTES(&keys[count], 1);
        proto_kafka_builder_add(
            &builder, PROTO_KAFKA_ABSENT,
            (struct proto_kafka_record){.offset_delta = count, .key = key, .value = key});
    }
    proto_kafka_builder_end(&builder);
    struct proto_kafka_produce_request *request =
        sim_kafka_produce(&client.arena, partition, rt_buf_bytes(&batch));
    if (transaction) request->transactional_id = RT_BYTES_LITERAL(GROUP);
    INSIST(at, produce, 12, request, responses->partition_responses->error_code);
    rt_buf_fini(&batch);
    if (transaction) client.sequence += count;
    return response->responses->partition_responses->base_offset + count;
}

static const struct proto_kafka_init_producer_id_response *transaction_begin(unsigned at) {
    const struct proto_kafka_init_producer_id_request request = {RT_BYTES_LITERAL(GROUP),
                                                                 TIMEOUT_MS, -1, -1};
    coordinator_find(at, SIM_KAFKA_OF_TRANSACTION);
    INSIST(at, init_producer_id, 4, &request, error_code);
    return response;
}

static void transaction_abort(unsigned at,
                              const struct proto_kafka_init_producer_id_response *transaction) {
    const struct proto_kafka_end_txn_request request = {.transactional_id = RT_BYTES_LITERAL(GROUP),
                                                        .producer_id = transaction->producer_id,
                                                        .producer_epoch =
                                                            transaction->producer_epoch};
    INSIST(at, end_txn, 5, &request, error_code);
}

static void records_delete(unsigned at, int64_t below) {
    struct proto_kafka_delete_records_request_partition item = {.offset = below};
    struct proto_kafka_delete_records_request_topic topic = {
        .name = rt_bytes_of(partition.topic), .partitions = &item, .partitions_count = 1};
    const struct proto_kafka_delete_records_request request = {.topics = &topic, .topics_count = 1};
    INSIST(at, delete_records, 1, &request, topics->partitions->error_code);
}

static int64_t offset_list(unsigned at, int64_t timestamp) {
    INSIST(at, list_offsets, 5, sim_kafka_list_offsets(&client.arena, partition, timestamp),
           topics->partitions->error_code);
    return response->topics->partitions->offset;
}

static int64_t log_end(unsigned at) {
    return offset_list(at, SIM_KAFKA_LATEST);
}

static void commit(unsigned at, int64_t offset) {
    struct proto_kafka_offset_commit_request *request =
        sim_kafka_offset_commit(&client.arena, GROUP, partition, offset);
    request->topics->partitions->committed_metadata = RT_BYTES_LITERAL(METADATA);
    INSIST(at, offset_commit, 7, request, topics->partitions->error_code);
    pass_s(SETTLE_S);
}

static const struct proto_kafka_offset_fetch_response_partition *committed(unsigned at) {
    INSIST(at, offset_fetch, 7, sim_kafka_offset_fetch(&client.arena, GROUP, partition),
           error_code);
    return response->topics->partitions;
}

// THE SCENES. West's group has committed the offset behind two records.

enum { COMMITTED = 2 };
enum { ABORTED_BATCHES = 120 };  // more than one search for a record reads

static void scene_begin(const char *keys) {
    pair_build("--kafkaListeners=PLAINTEXT://0.0.0.0:9092",
               "--brokerServiceCompactionMonitorIntervalInSeconds=1");
    topic_create(WEST);
    cr_assert_eq(produce(WEST, keys, NULL), (int64_t)rt_bytes_of(keys).size);
    coordinator_find(EAST, SIM_KAFKA_OF_GROUP);
    coordinator_find(WEST, SIM_KAFKA_OF_GROUP);
    commit(WEST, COMMITTED);
    cr_assert_geq(committed(EAST)->committed_offset, COMMITTED);
}

// Adds offsets that have no record.
static void aborted_batches_add(unsigned at, unsigned count) {
    const struct proto_kafka_init_producer_id_response *transaction = transaction_begin(at);
    client.sequence = 0;
    for (unsigned i = 0; i < count; i++) produce(at, "xy", transaction);
    transaction_abort(at, transaction);
    pass_s(SETTLE_S);
}

// East's group consumes all that it has, with a record of its own. West gets that record behind one
// that east lacks, so its group cannot pass either. Returns the offset behind west's record.
static int64_t apart_consume(const char *key) {
    link_cut();
    commit(EAST, produce(EAST, "e", NULL));
    return produce(WEST, key, NULL);
}

// West's commit has to last until east's group passes a record that west's has not.
static void scene_end(void) {
    rt_sim_heal_all(regions.sim);
    pass_s(RETURN_S);
    const struct proto_kafka_offset_fetch_response_partition *kept = committed(WEST);
    cr_expect_eq(kept->committed_offset, COMMITTED, "%lld", (long long)kept->committed_offset);
    cr_expect(rt_bytes_equal(kept->metadata, RT_BYTES_LITERAL(METADATA)));
    const int64_t end = produce(WEST, "z", NULL);
    pass_s(SETTLE_S);
    commit(EAST, log_end(EAST));
    cr_expect_geq(committed(WEST)->committed_offset, end);
    rt_sim_free(regions.sim);
    rt_arena_fini(&client.arena);
}

Test(sim_replication, commit_outlasts_a_position_behind_markers) {
    scene_begin("ab");
    cr_assert_eq(apart_consume("w"), COMMITTED + 1);
    scene_end();
}

Test(sim_replication, commit_outlasts_a_position_behind_aborted_records) {
    scene_begin("ab");
    aborted_batches_add(WEST, ABORTED_BATCHES);
    apart_consume("w");
    scene_end();
}

// The offset lies within a batch, whose last record is compacted away.
Test(sim_replication, commit_outlasts_a_position_behind_compacted_records) {
    scene_begin("abc");
    apart_consume("c");
    configure("cleanup.policy", "compact");
    configure("segment.ms", "1000");
    pass_s(SETTLE_S);
    scene_end();
}

Test(sim_replication, commit_outlasts_a_position_in_front_of_deleted_records) {
    scene_begin("ab");
    records_delete(WEST, apart_consume("w"));
    scene_end();
}

Test(sim_replication, commit_outlasts_a_reset_to_the_same_record) {
    scene_begin("ab");
    aborted_batches_add(EAST, 1);
    const int64_t end = log_end(EAST);
    commit(EAST, end);
    commit(EAST, end - 1);
    scene_end();
}

Test(sim_replication, commit_follows_a_position_within_a_batch_in_both_directions) {
    scene_begin("abcd");
    const int64_t offset = committed(EAST)->committed_offset;
    commit(EAST, offset + 1);
    cr_expect_eq(committed(WEST)->committed_offset, COMMITTED + 1);
    commit(EAST, offset);
    cr_expect_eq(committed(WEST)->committed_offset, COMMITTED);
    rt_sim_free(regions.sim);
    rt_arena_fini(&client.arena);
}

// Each region's log has the markers of both between the records, also after an unload.
Test(sim_replication, end_minus_commit_is_the_number_of_unread_records) {
    scene_begin("ab");
    for (int64_t end = COMMITTED + 1; end < COMMITTED + 5; end++) {
        const unsigned at = end % 2 ? EAST : WEST;
        cr_assert_eq(produce(at, "r", NULL), end);
        pass_s(SETTLE_S);
        commit(at, end - 1);
        ask(at, "PUT", PARTITION "/unload", "");
        for (unsigned region = EAST; region <= WEST; region++) {
            cr_assert_eq(log_end(region), end);
            cr_assert_eq(committed(region)->committed_offset, end - 1);
        }
    }
    rt_sim_free(regions.sim);
    rt_arena_fini(&client.arena);
}

// Each unload closes a ledger, and each commit adds markers to the next one.
static void marker_ledgers_add(unsigned at, int64_t offset) {
    for (unsigned i = 0; i < 2; i++) {
        ask(at, "PUT", PARTITION "/unload", "");
        commit(at, offset - 1);
        commit(at, offset);
    }
}

static int64_t first_fetched(unsigned at, int64_t offset) {
    INSIST(at, fetch, 11, sim_kafka_fetch(&client.arena, partition, offset),
           responses->partitions->error_code);
    struct rt_reader reader = rt_reader_over(response->responses->partitions->records.bytes);
    const int64_t base = (int64_t)rt_read_be64(&reader);
    return rt_reader_failed(&reader) ? -1 : base;
}

Test(sim_replication, ledgers_of_markers_change_no_offset_and_hide_no_record) {
    scene_begin("ab");
    configure("message.timestamp.type", "LogAppendTime");
    marker_ledgers_add(EAST, COMMITTED);
    cr_assert_eq(log_end(EAST), COMMITTED);
    cr_assert_eq(produce(EAST, "c", NULL), COMMITTED + 1);
    marker_ledgers_add(EAST, COMMITTED);
    cr_expect_eq(first_fetched(EAST, COMMITTED), COMMITTED);
    cr_expect_eq(committed(WEST)->committed_offset, COMMITTED);
    records_delete(EAST, COMMITTED);
    ask(EAST, "PUT", PARTITION "/unload", "");
    pass_s(RETURN_S);
    for (unsigned region = EAST; region <= WEST; region++) {
        cr_expect_eq(offset_list(region, SIM_KAFKA_EARLIEST), COMMITTED);
        cr_expect_eq(offset_list(region, 1), COMMITTED);
        cr_expect_eq(first_fetched(region, COMMITTED), COMMITTED);
        cr_expect_eq(committed(region)->committed_offset, COMMITTED);
        cr_expect_eq(log_end(region), COMMITTED + 1);
    }
    rt_sim_free(regions.sim);
    rt_arena_fini(&client.arena);
}

// East's log is cut behind a record that no group has read, and begins with its snapshot.
Test(sim_replication, commit_of_the_log_start_skips_no_record_that_the_other_cluster_keeps) {
    scene_begin("ab");
    const int64_t end = produce(WEST, "c", NULL);
    for (unsigned tries = 0; log_end(EAST) < end; tries++) cr_assert_lt(tries, 100 * TRIES);
    ask(EAST, "DELETE", PARTITION "/truncate", "");
    pass_s(SETTLE_S);
    produce(WEST, "d", NULL);
    pass_s(SETTLE_S);
    const int64_t start = offset_list(EAST, SIM_KAFKA_EARLIEST);
    cr_assert_eq(start, end);
    commit(EAST, start);
    cr_expect_eq(committed(WEST)->committed_offset, COMMITTED);
    rt_sim_free(regions.sim);
    rt_arena_fini(&client.arena);
}

// A consumer whose offset is out of range skips to the end by default.
static void range_check(void) {
    pass_s(SETTLE_S);
    const int64_t start = offset_list(WEST, SIM_KAFKA_EARLIEST);
    const int64_t offset = committed(WEST)->committed_offset;
    cr_expect_gt(start, COMMITTED, "the deletion has not put the former commit out of range");
    cr_expect_geq(offset, start, "%lld < %lld", (long long)offset, (long long)start);
    rt_sim_free(regions.sim);
    rt_arena_fini(&client.arena);
}

Test(sim_replication, commit_stays_in_range_if_a_deletion_follows_the_position) {
    scene_begin("ab");
    aborted_batches_add(WEST, 1);
    aborted_batches_add(EAST, 1);
    const int64_t end = log_end(EAST);
    commit(EAST, end);
    records_delete(EAST, end);
    range_check();
}

Test(sim_replication, commit_gets_into_range_if_a_position_follows_the_deletion) {
    scene_begin("ab");
    aborted_batches_add(WEST, 1);
    const int64_t end = apart_consume("w") - 1;
    records_delete(WEST, end);
    rt_sim_heal_all(regions.sim);
    pass_s(RETURN_S);
    range_check();
}
