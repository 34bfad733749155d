// Retention and compaction by the configs of topics, and the directory of topics under faults.
#include <ctype.h>

#include "broker/features/compaction/compaction.h"
#include "broker/storage/log/managed_stats.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/records/batch.h"
#include "proto/kafka/topics.h"
#include "tests/lib/seeds.h"
#include "tests/sim/kafka/client.h"

#define FULL "persistent://public/default/t-partition-0"
#define PATH "/admin/v2/persistent/public/default/t"
enum { TRIES = 200, RECORDS_MAX = 512, SECOND = 1000 };

// A record is a letter: the small one has a value, and the capital is the tombstone of the same
// key. A log is a text with the record at each offset, and '.' where there is none.
static const struct sim_kafka_partition partition = {"t", 0};
static struct sim_kafka_client client;

static void begin(uint64_t seed) {
    static const char *const flags[] = {
        SIM_KAFKA_FLAGS, "--brokerServiceCompactionMonitorIntervalInSeconds=1",
        "--brokerDeleteInactiveTopicsFrequencySeconds=1", "--loadBalancerEnabled=false", NULL};
    cluster_open(seed, flags);
    client = (struct sim_kafka_client){0};
}

static void end(void) {
    sim_kafka_close(&client);
    cluster_close();
}

static void pass_unconnected(uint64_t seconds) {
    sim_kafka_close(&client);
    cluster_pass_ms(seconds * SECOND);
}

// Asks the broker that does not lead the partition.
static void configure(const char *name, const char *value) {
    struct proto_kafka_incremental_alter_configs_request_config config = {
        .name = rt_bytes_of(name), .value = rt_bytes_of(value)};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        2, RT_BYTES_LITERAL("t"), &config, 1};
    const struct proto_kafka_incremental_alter_configs_request request = {&resource, 1, false};
    sim_kafka_find_leader(&client, partition);
    client.broker = !client.broker;
    cr_assert_eq(
        SIM_KAFKA_CALL(&client, incremental_alter_configs, 1, &request)->responses[0].error_code,
        0);
}

static int64_t produce_stamped(const char *records, int64_t timestamp) {
    static const uint8_t value[200];
    struct rt_buf batch = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&batch, 0);
    int64_t offset = -1;
    for (int32_t i = 0; records[i]; i++) {
        char key = (char)tolower(records[i]);
        struct proto_kafka_record record = {.offset_delta = i, .key = RT_BYTES(&key, 1)};
        if (key == records[i]) record.value = RT_BYTES(value, sizeof(value));
        proto_kafka_builder_add(&builder, timestamp, record);
    }
    proto_kafka_builder_end(&builder);
    for (unsigned i = 0; offset < 0; i++) {
        cr_assert_lt(i, TRIES);
        if (i) cluster_pass_ms(SECOND / 2);
        sim_kafka_find_leader(&client, partition);
        const struct proto_kafka_produce_response *response = SIM_KAFKA_CALL(
            &client, produce, 8, sim_kafka_produce(&client.arena, partition, rt_buf_bytes(&batch)));
        if (response && !response->responses[0].partition_responses[0].error_code)
            offset = response->responses[0].partition_responses[0].base_offset;
    }
    rt_buf_fini(&batch);
    return offset;
}

static int64_t produce(const char *records) {
    return produce_stamped(records, PROTO_KAFKA_ABSENT);
}

// Returns the offset behind the batches.
static int64_t batches_print(struct rt_bytes rest, int64_t offset, char *log) {
    struct proto_kafka_batch batch;
    struct proto_kafka_record record;
    while (!proto_kafka_batch_decode(&rest, &batch)) {
        struct rt_reader r = rt_reader_over(batch.records);
        offset = batch.base_offset + batch.last_offset_delta + 1;
        cr_assert(proto_kafka_batch_is_intact(&batch) && offset < RECORDS_MAX);
        cr_assert_not(batch.attributes & PROTO_KAFKA_BATCH_CONTROL, "no client has sent it");
        while (proto_kafka_record_next(&r, &record))
            log[batch.base_offset + record.offset_delta] =
                (char)(record.value.data ? *record.key.data : toupper(*record.key.data));
    }
    return offset;
}

static const char *log_read(void) {
    static char log[RECORDS_MAX];
    int64_t offset = 0;
    memset(log, '.', sizeof(log));
    for (unsigned i = 0;; i++) {
        cr_assert_lt(i, TRIES);
        sim_kafka_find_leader(&client, partition);
        const struct proto_kafka_fetch_response *response =
            SIM_KAFKA_CALL(&client, fetch, 10, sim_kafka_fetch(&client.arena, partition, offset));
        const struct proto_kafka_fetch_response_partition *result =
            response ? response->responses[0].partitions : NULL;
        if (result && result->error_code == PROTO_KAFKA_OFFSET_OUT_OF_RANGE)
            offset++;
        else if (!result || result->error_code)
            cluster_pass_ms(SECOND / 2);
        else if ((offset = batches_print(result->records.bytes, offset, log)) ==
                 result->high_watermark)
            break;
    }
    log[offset] = '\0';
    return log;
}

#define expect_after(seconds, wanted)                                   \
    do {                                                                \
        pass_unconnected(seconds);                                      \
        const char *found = log_read();                                 \
        cr_assert_str_eq(found, wanted, "%s is not %s", found, wanted); \
    } while (0)

static struct broker_topic *loaded(void) {
    return cluster_topic(cluster_owner(FULL), FULL);
}

static void begin_compacted(uint64_t seed, const char *policy) {
    begin(seed);
    configure("cleanup.policy", policy);
    configure("segment.ms", "1000");
}

// RETENTION

Test(sim_kafka_cleanup, pulsars_defaults_delete_nothing_that_kafka_has_used) {
    static const char *const paths[] = {PATH, PATH "/partitions"};
    for (unsigned i = 0; i < 2; i++) {
        begin(i + 1);
        cr_assert_eq(cluster_admin(0, "PUT", paths[i], i ? "1" : NULL), 204);
        for (unsigned k = 0; k < 12; k++) produce("a");
        expect_after(15, "aaaaaaaaaaaa");
        cluster_stop(client.broker);
        expect_after(15, "aaaaaaaaaaaa");
        end();
    }
}

Test(sim_kafka_cleanup, retention_by_time_reaches_a_loaded_topic_of_another_broker) {
    begin(1);
    produce("ab");
    configure("retention.ms", "10000");
    expect_after(9, "ab");
    expect_after(15, "..");
    expect_after(15, "..");
    cr_assert_eq(produce("c"), 2);
    end();
}

Test(sim_kafka_cleanup, retention_by_size_spares_what_a_subscription_needs) {
    begin(1);
    configure("retention.bytes", "400");
    cr_assert_eq(cluster_admin(0, "PUT", PATH "/subscription/s", NULL), 204);
    for (unsigned i = 0; i < 3; i++) produce("ab");
    expect_after(5, "ababab");
    cr_assert_eq(cluster_admin(0, "DELETE", PATH "/subscription/s", NULL), 204);
    expect_after(5, "....ab");
    end();
}

static void produce_aged(const char *records, int64_t days) {
    int64_t now_ms =
        (int64_t)(rt_machine_wall_ns(rt_loop_machine(cluster.user_loop)) / RT_NS_PER_MS);
    produce_stamped(records, now_ms - days * 24 * 3600 * SECOND);
}

Test(sim_kafka_cleanup, retention_goes_by_the_latest_timestamp_of_each_ledger_from_the_front) {
    begin(1);
    produce_aged("ab", 10);
    expect_after(5, "ab");  // the default retention counts from arrival
    configure("retention.ms", "604800000");
    expect_after(5, "..");
    produce_aged("c", 5);
    produce_aged("d", 10);
    expect_after(5, "..cd");
    cluster_kill(client.broker);
    cluster_start(client.broker);
    expect_after(5, "..cd");
    produce_aged("e", 2);
    cr_assert_eq(cluster_admin(0, "PUT", PATH "/unload", NULL), 204);
    produce_aged("f", 10);
    expect_after(5, "..cdef");
    configure("retention.ms", "259200000");
    expect_after(5, "....ef");
    configure("retention.ms", "86400000");
    expect_after(5, "......");
    cr_assert_eq(produce("g"), 6);
    end();
}

Test(sim_kafka_cleanup, old_timestamps_spare_backlogs_and_topics_that_have_not_asked) {
    begin(1);
    cr_assert_eq(cluster_admin(0, "PUT", PATH "/partitions", "1"), 204);
    produce_aged("a", 10);
    cr_assert_eq(cluster_admin(0, "PUT", PATH "/unload", NULL), 204);
    cr_assert_eq(cluster_admin(0, "PUT", PATH "/subscription/s", NULL), 204);
    produce_aged("b", 10);
    expect_after(5, "ab");
    configure("retention.by.timestamps", "true");
    expect_after(5, ".b");
    cr_assert_eq(cluster_admin(0, "DELETE", PATH "/subscription/s", NULL), 204);
    expect_after(5, "..");
    end();
}

Test(sim_kafka_cleanup, old_timestamps_spare_compacted_topics_and_those_that_opt_out) {
    begin_compacted(1, "compact,delete");
    configure("retention.ms", "604800000");
    produce_aged("aab", 10);
    expect_after(5, ".ab");
    configure("cleanup.policy", "delete");
    produce_aged("a", 10);
    expect_after(5, ".aba");
    end();
    begin(2);
    configure("retention.by.timestamps", "false");
    configure("retention.ms", "604800000");
    produce_aged("a", 10);
    expect_after(5, "a");
    end();
}

Test(sim_kafka_cleanup, an_event_time_in_seconds_does_not_shorten_the_life_of_a_pulsar_message) {
    begin(1);
    configure("retention.ms", "30000");
    cr_assert_eq(cluster_admin(client.broker = !client.broker, "POST",
                               "/topics/persistent/public/default/t/partitions/0",
                               "{\"messages\": [{\"key\": \"a\", \"payload\": \"v\", "
                               "\"eventTime\": 1700000000}]}"),
                 200);
    expect_after(5, "a");
    cluster_kill(client.broker);
    cluster_start(client.broker);
    expect_after(5, "a");
    expect_after(40, ".");
    end();
}

Test(sim_kafka_cleanup, a_record_without_a_timestamp_does_not_go_with_old_ones) {
    for (int64_t none = PROTO_KAFKA_ABSENT; none <= 0; none++) {
        begin(1);
        cr_assert_eq(cluster_admin(0, "PUT", PATH "/partitions", "1"), 204);
        configure("retention.by.timestamps", "true");
        cr_assert_eq(cluster_admin(0, "PUT", PATH "/subscription/s", NULL), 204);
        produce_aged("a", 10);
        produce_stamped("b", none);
        cr_assert_eq(cluster_admin(0, "DELETE", PATH "/subscription/s", NULL), 204);
        expect_after(5, "ab");
        end();
    }
}

// COMPACTION

Test(sim_kafka_cleanup, a_tombstone_ages_from_its_first_compaction_also_on_the_next_owner) {
    begin(1);
    configure("delete.retention.ms", "20000");
    configure("cleanup.policy", "compact");
    produce("abaB");
    expect_after(25, "abaB");  // the ledger is open
    configure("segment.ms", "1000");
    expect_after(5, "..aB");
    cr_assert_eq(managed_ledger_bytes_behind(loaded()->log, 0), 0);
    cluster_stop(client.broker);
    expect_after(5, "..aB");
    expect_after(20, "..aB");  // it has the last offset
    uint64_t runs = broker_compaction_stats(loaded()).successes;
    cr_assert_eq(produce("cde"), 4);
    expect_after(5, "..a.cde");
    cr_assert_leq(runs, 1);
    end();
}

Test(sim_kafka_cleanup, lags_and_the_dirty_ratio_decide_when) {
    begin_compacted(1, "compact");
    configure("retention.ms", "1");
    configure("min.compaction.lag.ms", "10000");
    produce("aabcdef");
    expect_after(9, "aabcdef");
    expect_after(6, ".abcdef");
    produce("b");
    expect_after(15, ".abcdefb");
    configure("max.compaction.lag.ms", "20000");
    expect_after(3, ".a.cdefb");
    produce("c");
    configure("max.compaction.lag.ms", "9000000");
    configure("min.cleanable.dirty.ratio", "0.01");
    expect_after(15, ".a..defbc");
    cr_assert_eq(broker_compaction_stats(loaded()).successes, 3);
    end();
}

Test(sim_kafka_cleanup, retention_also_ends_compacted_records) {
    begin_compacted(1, "compact,delete");
    configure("retention.ms", "20000");
    produce("aab");
    expect_after(12, ".ab");
    produce("cde");
    expect_after(13, "...cde");
    configure("retention.ms", "-1");
    produce("fghi");
    expect_after(5, "...cdefghi");
    configure("retention.bytes", "500");
    expect_after(5, "......fghi");
    uint64_t runs = broker_compaction_stats(loaded()).successes;
    expect_after(5, "......fghi");
    cr_assert_eq(broker_compaction_stats(loaded()).successes, runs);
    end();
}

Test(sim_kafka_cleanup, compacted_records_outlive_the_policy_until_retention_ends) {
    begin_compacted(1, "compact");
    produce("aab");
    expect_after(5, ".ab");
    configure("cleanup.policy", "delete");
    produce("bbbb");
    cr_assert_eq(cluster_admin(0, "PUT", PATH "/unload", NULL), 204);
    expect_after(5, ".abbbbb");
    configure("retention.ms", "1000");
    expect_after(5, ".......");
    cr_assert_eq(broker_compaction_stats(loaded()).ledger, -1);
    configure("cleanup.policy", "compact");
    produce("cc");
    expect_after(5, "........c");
    end();
}

// The last value of a key is never missing. A record is there only if it was sent at that offset,
// and a tombstone goes only after all earlier records of its key. One at the last offset stays.
static void log_check(uint64_t seed, const char *sent, bool is_settled) {
    const char *log = log_read();
    bool is_replaced[UINT8_MAX] = {0}, is_erased[UINT8_MAX] = {0};
    bool is_right = strlen(log) == strlen(sent);
    for (size_t i = strlen(sent); is_right && i-- > 0;) {
        int key = tolower(sent[i]);
        bool is_needed = !is_replaced[key] && key == sent[i], is_there = log[i] != '.';
        bool may_stay = is_needed || !is_settled || !sent[i + 1];
        is_right = is_there ? log[i] == sent[i] && !is_erased[key] && may_stay : !is_needed;
        is_erased[key] |= !is_replaced[key] && !is_there;
        is_replaced[key] = true;
    }
    cr_assert(is_right, "seed %llu: sent %s, read %s", (unsigned long long)seed, sent, log);
}

static void owner_disturb_in_run(struct rt_random *random) {
    unsigned owner = cluster_owner(FULL), fault = (unsigned)rt_random_below(random, 3);
    for (unsigned ms = 0;
         ms < 3 * SECOND && broker_compaction_stats(loaded()).status != BROKER_COMPACTION_RUNNING;
         ms++)
        cluster_pass_ms(1);
    cluster_pass_ms(rt_random_below(random, UINT64_C(4) << rt_random_below(random, 7)));
    if (fault == 0) return (void)cluster_admin(owner, "PUT", PATH "-partition-0/unload", NULL);
    (fault == 1 ? cluster_kill : cluster_stop)(owner);
    cluster_start(owner);
}

Test(sim_kafka_cleanup, no_last_value_is_lost_when_the_owner_ends_in_a_run,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(6, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        static const char records[] = "abcdefghijklABCD";
        char sent[RECORDS_MAX] = {0};
        struct rt_random random;
        rt_random_seed(&random, seed);
        begin_compacted(seed, "compact");
        configure("min.cleanable.dirty.ratio", "0");
        configure("delete.retention.ms", "4000");
        for (unsigned batch = 1; batch <= 15; batch++) {
            size_t offset = strlen(sent);
            for (size_t i = rt_random_between(&random, 1, 5); i-- > 0;)
                sent[offset + i] = records[rt_random_below(&random, sizeof(records) - 1)];
            cr_assert_eq(produce(sent + offset), (int64_t)offset, "seed %llu: another offset",
                         (unsigned long long)seed);
            if (batch % 3) continue;
            owner_disturb_in_run(&random);
            log_check(seed, sent, false);
        }
        pass_unconnected(12);
        log_check(seed, sent, true);
        end();
    }
}

// THE DIRECTORY

static struct proto_kafka_metadata_response_topic described(unsigned broker, const char *name,
                                                            struct proto_kafka_uuid id) {
    struct proto_kafka_metadata_request *request = sim_kafka_metadata(&client.arena, name, false);
    request->topics[0].topic_id = id;
    client.broker = broker;
    return SIM_KAFKA_CALL(&client, metadata, 12, request)->topics[0];
}

Test(sim_kafka_directory, an_id_names_one_life_of_a_topic_on_every_broker) {
    const struct proto_kafka_uuid none = {{0}};
    begin(1);
    cr_assert_eq(cluster_admin(0, "PUT", PATH "/partitions", "2"), 204);
    struct proto_kafka_delete_topics_request_topic first = {.topic_id =
                                                                described(0, "t", none).topic_id};
    const struct proto_kafka_delete_topics_request deletion = {.topics = &first, .topics_count = 1};
    cr_assert(rt_bytes_equal(described(1, "", first.topic_id).name, RT_BYTES_LITERAL("t")));
    cr_assert_eq(cluster_admin(0, "POST", PATH "/partitions", "3"), 204);
    cr_assert_eq(described(1, "", first.topic_id).partitions_count, 3);
    cr_assert_eq(SIM_KAFKA_CALL(&client, delete_topics, 6, &deletion)->responses[0].error_code, 0);
    cr_assert_eq(described(0, "t", none).error_code, PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(cluster_admin(1, "PUT", PATH "/partitions", "1"), 204);
    cr_assert_eq(described(0, "", first.topic_id).error_code, PROTO_KAFKA_UNKNOWN_TOPIC_ID);
    cr_assert_eq(SIM_KAFKA_CALL(&client, delete_topics, 6, &deletion)->responses[0].error_code,
                 PROTO_KAFKA_UNKNOWN_TOPIC_ID);
    cr_assert_eq(described(0, "t", none).partitions_count, 1);
    end();
}

Test(sim_kafka_directory, no_topic_is_unknown_while_the_metadata_service_is_away) {
    const struct proto_kafka_metadata_request all = {0};
    begin(1);
    cr_assert_eq(cluster_admin(0, "PUT", PATH "-unread/partitions", "1"), 204);
    produce("a");
    rt_sim_crash(cluster.world.service.sim_node, RT_SIM_KILL);
    cluster_pass_ms(20 * SECOND);
    cr_assert_eq(produce("b"), 1);
    cr_assert_null(SIM_KAFKA_CALL(&client, metadata, 12,
                                  sim_kafka_metadata(&client.arena, "t-unread", false)));
    cr_assert_null(SIM_KAFKA_CALL(&client, metadata, 12, &all));
    cluster_stop(!client.broker);
    rt_sim_start(cluster.world.service.sim_node);
    expect_after(15, "ab");
    size_t count = SIM_KAFKA_CALL(&client, metadata, 12, &all)->topics_count;
    cr_assert_eq(count, 3, "%zu topics are listed, with __consumer_offsets", count);
    end();
}

Test(sim_kafka_directory, a_broker_stops_in_any_step_of_a_request, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(8, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        const struct proto_kafka_describe_log_dirs_request dirs = {0};
        struct proto_kafka_create_topics_request_topic requested = {
            .name = RT_BYTES_LITERAL("u"), .num_partitions = 3, .replication_factor = 3};
        const struct proto_kafka_create_topics_request creation = {.topics = &requested,
                                                                   .topics_count = 1};
        begin(seed);
        sim_kafka_send(&client, &proto_kafka_metadata_api, 12,
                       sim_kafka_metadata(&client.arena, "t", true));
        sim_kafka_send(&client, &proto_kafka_create_topics_api, 7, &creation);
        sim_kafka_send(&client, &proto_kafka_describe_log_dirs_api, 4, &dirs);
        cluster_pass_ms(seed * 37 % (UINT64_C(4) << seed % 8));
        cluster_stop(0);
        sim_kafka_close(&client);
        cr_assert_eq(produce("a"), 0, "seed %llu: another offset", (unsigned long long)seed);
        end();
    }
}
