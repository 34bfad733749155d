// When ledgers move to the store and leave the bookies: Kafka's configs, and bookies that fill up.
// And what does without the store once they have left.
#include <stdlib.h>

#include "bookie/client/registry.h"
#include "broker/http/metrics/offload_metrics.h"
#include "broker/features/offload/pressure.h"
#include "broker/service/backlogs/backlog.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/mirror.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/records/batch.h"
#include "runtime/file.h"
#include "runtime/machine.h"
#include "tests/sim/kafka/reading.h"

#define SPACE_PATH "/admin/v2/namespaces/public/default"
#define BASE SIM_KAFKA_FLAGS, KEEPS_ALL, "--loadBalancerEnabled=false"
#define STORE BASE, "--managedLedgerOffloadDriver=filesystem", "--fileSystemURI=file:///tier"
#define AT_ONCE "--managedLedgerOffloadAutoTriggerSizeThresholdBytes=0"
#define NO_LAG "--managedLedgerOffloadDeletionLagMs=0"
#define ENABLE "remote.storage.enable"

enum { RESOURCE_TOPIC = 2, EARLIEST_LOCAL = -4, LATEST_TIERED = -5, SECOND = 1000, MIB = 1 << 20 };

static const struct sim_kafka_partition partition = {.topic = "t"};

static struct broker_topic *the_topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static void folder_create(void *loop) {
    cr_assert(!rt_dir_create_now(rt_loop_machine(loop), "/tier", NULL));
}

// The folder lies on the disk of one broker, so the other one is stopped.
static void store_open(void) {
    cluster_stop(!cluster_owner(TOPIC));
    cluster_run(the_topic()->loop, folder_create, the_topic()->loop);
    reading.broker = cluster_owner(TOPIC);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
}

// Takes names and values in turn, up to NULL. Returns the error code.
#define ALTER(...) alter((const char *const[]){__VA_ARGS__, NULL})
static int alter(const char *const *pairs) {
    struct proto_kafka_incremental_alter_configs_request_config configs[4];
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        RESOURCE_TOPIC, rt_bytes_of(partition.topic), configs, 0};
    for (; *pairs; pairs += 2)
        configs[resource.configs_count++] =
            (struct proto_kafka_incremental_alter_configs_request_config){
                .name = rt_bytes_of(pairs[0]), .value = rt_bytes_of(pairs[1])};
    const struct proto_kafka_incremental_alter_configs_request request = {&resource, 1, false};
    reading_find_leader();
    return SIM_KAFKA_CALL(&reading, incremental_alter_configs, 1, &request)->responses->error_code;
}

static bool is_described_as_enabled(void) {
    struct rt_bytes key = rt_bytes_of(ENABLE);
    struct proto_kafka_describe_configs_request_resource resource = {
        RESOURCE_TOPIC, rt_bytes_of(partition.topic), &key, 1};
    const struct proto_kafka_describe_configs_request request = {.resources = &resource,
                                                                 .resources_count = 1};
    reading_find_leader();
    return rt_bytes_equal(
        SIM_KAFKA_CALL(&reading, describe_configs, 4, &request)->results->configs->value,
        RT_BYTES_LITERAL("true"));
}

static int64_t offset_at(int64_t timestamp) {
    reading_find_leader();
    const struct proto_kafka_list_offsets_response_partition *result =
        SIM_KAFKA_CALL(&reading, list_offsets, 9,
                       sim_kafka_list_offsets(&reading.arena, partition, timestamp))
            ->topics->partitions;
    cr_assert_eq(result->error_code, 0);
    return result->offset;
}

// Each entry has one record, and a ledger ten entries.
static void tiers_expect(uint64_t seconds, int64_t last_tiered, int64_t first_local) {
    cluster_pass_ms(seconds * SECOND);
    int64_t tiered = offset_at(LATEST_TIERED), local = offset_at(EARLIEST_LOCAL);
    cr_expect(tiered == last_tiered && local == first_local, "%d and %d, not %d and %d",
              (int)tiered, (int)local, (int)last_tiered, (int)first_local);
}

static uint64_t store_bytes_read(void) {
    struct offload_counts counts = {0};
    for (unsigned loop = 0; loop < CLUSTER_LOOPS; loop++)
        admin_offload_count(cluster_service(cluster_owner(TOPIC), loop)->topics, &counts);
    return counts.read_bytes;
}

static void topic_reload(void) {
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    (void)reading_offset_at(SIM_KAFKA_LATEST);
    cluster_pass_ms(3 * SECOND);
}

// KAFKA'S CONFIGS

Test(sim_kafka_tiers, remote_storage_is_refused_until_the_namespace_has_a_store) {
    BEGIN(BASE);
    cr_expect_eq(ALTER(ENABLE, "true"), PROTO_KAFKA_INVALID_CONFIG);
    cr_assert_eq(owner_admin("POST", SPACE_PATH "/offloadPolicies",
                             "{\"managedLedgerOffloadDriver\":\"filesystem\","
                             "\"fileSystemURI\":\"file:///tier\"}"),
                 204);
    cluster_pass_ms(SECOND);
    cr_expect(broker_pressure_of(the_topic()->topics)->is_watching);
    cr_expect_not(is_described_as_enabled());
    cr_expect_eq(ALTER(ENABLE, "true"), 0);
    cr_expect(is_described_as_enabled());
    reading_close();
}

Test(sim_kafka_tiers, configs_that_contradict_each_other_are_refused) {
    const int invalid = PROTO_KAFKA_INVALID_CONFIG;
    BEGIN(STORE);
    cr_expect_eq(ALTER(ENABLE, "true", "cleanup.policy", "compact"), invalid);
    cr_assert_eq(ALTER(ENABLE, "true", "retention.ms", "9000", "retention.bytes", "9000"), 0);
    cr_expect_eq(ALTER("local.retention.ms", "9001"), invalid);
    cr_expect_eq(ALTER("local.retention.bytes", "-1"), invalid);
    cr_assert_eq(ALTER("local.retention.ms", "8000", "local.retention.bytes", "9000"), 0);
    cr_expect_eq(ALTER("retention.ms", "7000"), invalid);
    cr_expect_eq(ALTER("remote.log.copy.disable", "true"), invalid);
    cr_expect_eq(ALTER("remote.log.copy.disable", "true", "local.retention.ms", "-2"), 0);
    cr_expect_eq(ALTER(ENABLE, "false", "remote.log.delete.on.disable", "true"), invalid);
    cr_expect_eq(ALTER(ENABLE, "false"), 0);
    reading_close();
}

Test(sim_kafka_tiers, closed_ledgers_are_copied_and_leave_by_the_local_retention) {
    BEGIN(STORE, NO_LAG);
    store_open();
    publish_numbers(0, 35);
    tiers_expect(5, -1, 0);
    cr_assert_eq(ALTER(ENABLE, "true", "local.retention.ms", "-1"), 0);
    tiers_expect(5, 29, 0);
    const int64_t bytes = managed_ledger_info(the_topic()->log)->ledgers[2].size;
    cr_assert_eq(
        ALTER("local.retention.bytes", rt_arena_print(&reading.arena, "%d", (int)(2 * bytes))), 0);
    tiers_expect(5, 29, 10);
    cr_assert_eq(ALTER("local.retention.ms", "30000"), 0);
    tiers_expect(5, 29, 10);
    tiers_expect(15, 34, 30);  // the last ledger is closed by then, and stays
    cr_expect_eq(offset_at(SIM_KAFKA_EARLIEST), 0);
    topic_reload();
    cr_expect(strstr(reading_from(0), "0:0 1:1 2:2 "));
    cr_assert_eq(reading_delete_below(35), 35);
    tiers_expect(0, -1, 35);
    reading_close();
}

Test(sim_kafka_tiers, the_copy_lag_delays_uploads) {
    BEGIN(STORE, AT_ONCE);
    store_open();
    cr_expect(is_described_as_enabled());
    cr_assert_eq(ALTER(ENABLE, "true", "remote.copy.lag.ms", "20000"), 0);
    publish_numbers(0, 15);
    tiers_expect(15, -1, 0);
    tiers_expect(10, 9, 0);
    cr_assert_eq(ALTER("remote.copy.lag.bytes", "1"), 0);
    publish_numbers(15, 10);
    tiers_expect(5, 19, 0);
    reading_close();
}

Test(sim_kafka_tiers, a_topic_that_forbids_copies_is_never_uploaded) {
    BEGIN(STORE, AT_ONCE, NO_LAG);
    store_open();
    cr_assert_eq(ALTER(ENABLE, "false"), 0);
    publish_numbers(0, 15);
    topic_reload();
    tiers_expect(5, -1, 0);
    const char *until =
        rt_arena_print(&reading.arena, "{\"ledgerId\":%d,\"entryId\":0}",
                       (int)broker_ledger_list_end(managed_ledger_spans(the_topic()->log)).ledger);
    cr_expect_eq(owner_admin("PUT", TOPIC_PATH "/offload", until), 412);
    cr_assert_eq(ALTER(ENABLE, "true"), 0);
    tiers_expect(5, 14, 10);
    cr_assert_eq(ALTER("remote.log.copy.disable", "true"), 0);
    publish_numbers(15, 15);
    tiers_expect(5, 14, 10);
    cr_expect(strstr(reading_from(0), "0:0 1:1 2:2 "));
    reading_close();
}

// BOOKIES THAT FILL UP

enum { DISK_BYTES = 24 * MIB, ENTRY_BYTES = 128 << 10 };

static void disks_limit(uint64_t bytes) {
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) {
        struct rt_sim_disk disk = rt_sim_disk_get(cluster.world.sim_nodes[i]);
        disk.capacity_bytes = bytes;
        rt_sim_disk_set(cluster.world.sim_nodes[i], &disk);
    }
}

static bool is_any_read_only(void) {
    const struct bookie_registry *registry = the_topic()->topics->storage->context.registry;
    for (size_t i = 0; i < bookie_registry_count(registry); i++) {
        if (bookie_registry_at(registry, i)->read_only) return true;
    }
    return false;
}

// Publishes until the brokers see the pressure, and returns the number of entries.
static unsigned disks_fill(void) {
    unsigned count = 0;
    disks_limit(DISK_BYTES);
    for (; !broker_pressure_is_high(the_topic()->topics); count++) {
        cr_assert(!is_any_read_only() && count < 2 * DISK_BYTES / ENTRY_BYTES);
        publish_noise(ENTRY_BYTES);
        cluster_pass_ms(count * ENTRY_BYTES < DISK_BYTES / 2 ? 10 : 5 * SECOND);
    }
    return count;
}

#define LONG_LEDGERS                                                                              \
    "--managedLedgerMaxEntriesPerLedger=50000", "--managedLedgerMinLedgerRolloverTimeMinutes=10", \
        "--retentionCheckIntervalInSeconds=120"

// No threshold is set, and without the pressure all entries would lie in one open ledger.
Test(sim_kafka_tiers, bookies_stay_writable_while_they_get_more_than_their_disks_hold) {
    BEGIN(STORE, LONG_LEDGERS);
    store_open();
    unsigned count = disks_fill(), calm = 0;
    for (; count < 2 * DISK_BYTES / ENTRY_BYTES; count++) {
        publish_noise(ENTRY_BYTES);
        cluster_pass_ms(6 * SECOND);
        cr_assert_not(is_any_read_only(), "after %u entries", count);
        calm += !broker_pressure_is_high(the_topic()->topics);
    }
    cr_expect_gt(calm, 0);
    cr_expect_gt(offset_at(EARLIEST_LOCAL), count / 3);
    for (unsigned offset = 0; offset < count; offset += 16) {
        reading_find_leader();
        struct proto_kafka_fetch_request *request = reading_request(offset);
        request->max_bytes = 1;
        cr_assert_gt(reading_partition(reading_call(request))->records.bytes.size, ENTRY_BYTES);
    }
    reading_close();
}

Test(sim_kafka_tiers, pressure_moves_nothing_while_the_topic_forbids_it_or_the_store_fails) {
    BEGIN(STORE, "--geminga.offloadDiskUsagePercent=50");
    cluster_stop(!cluster_owner(TOPIC));
    reading.broker = cluster_owner(TOPIC);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    (void)disks_fill();
    tiers_expect(600, -1, 0);  // the folder is missing
    cr_assert_eq(ALTER("local.retention.ms", "-1"), 0);
    cluster_pass_ms(SECOND);
    cluster_run(the_topic()->loop, folder_create, the_topic()->loop);
    tiers_expect(70, -1, 0);
    cr_assert_eq(ALTER("local.retention.ms", "-2", ENABLE, "false"), 0);
    tiers_expect(10, -1, 0);
    cr_assert_eq(ALTER(ENABLE, "true"), 0);
    cluster_pass_ms(15 * SECOND);  // not for the pause of 8 minutes that the failures have caused
    cr_expect_gt(offset_at(EARLIEST_LOCAL), 0);
    reading_close();
}

// WITHOUT THE STORE

Test(sim_kafka_tiers, by_default_the_bookies_serve_what_they_still_have) {
    BEGIN(STORE, AT_ONCE);
    store_open();
    publish_numbers(0, 15);
    tiers_expect(5, 9, 0);
    topic_reload();
    uint64_t before = store_bytes_read();
    cr_expect(strstr(reading_from(0), "0:0 1:1 2:2 "));
    cr_expect_eq(store_bytes_read(), before);
    reading_close();
}

static void change(const char *method, const char *path, const char *body) {
    cr_assert_eq(owner_admin(method, path, body), 204, "%s", path);
}

// Four ledgers, of which the bookies have the last one. Returns the bytes that were read so far.
static uint64_t released_publish(void) {
    store_open();
    change("PUT", TOPIC_PATH "/subscription/s", NULL);
    publish_numbers(0, 35);
    topic_reload();
    tiers_expect(5, 34, 30);
    return store_bytes_read();
}

// Sends a batch of an idempotent producer for up to a minute. Returns its offset, or -1.
static int64_t sequenced_produce(int32_t sequence) {
    struct rt_buf bytes = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&bytes, 0);
    builder.batch.producer_id = 7;
    builder.batch.producer_epoch = 0;
    builder.batch.base_sequence = sequence;
    proto_kafka_builder_add(&builder, PROTO_KAFKA_ABSENT,
                            (struct proto_kafka_record){.value = RT_BYTES_LITERAL("value")});
    proto_kafka_builder_end(&builder);
    const struct rt_bytes batch = rt_arena_copy(&reading.arena, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    for (unsigned i = 0; i < 60; i++) {
        reading_find_leader();
        const struct proto_kafka_produce_response *response = SIM_KAFKA_CALL(
            &reading, produce, 11, sim_kafka_produce(&reading.arena, partition, batch));
        if (response && !response->responses->partition_responses->error_code)
            return response->responses->partition_responses->base_offset;
        cluster_pass_ms(SECOND);
    }
    return -1;
}

static void folder_unmount(void *loop) {
    cr_assert(!rt_path_rename_now(rt_loop_machine(loop), "/tier", "/away"));
}

// Full bookies lose ledgers before a check of the retention has caused a snapshot. Then the broker
// dies, and restarts without the store.
static void producer_outlasts_the_store(void) {
    const unsigned owner = cluster_owner(TOPIC);
    store_open();
    for (int32_t i = 0; i < 15; i++) cr_assert_eq(sequenced_produce(i), i);
    const int64_t end = 15 + disks_fill();
    for (unsigned i = 0; offset_at(EARLIEST_LOCAL) < 20; i++) {
        cr_assert_lt(i, 600);
        cluster_pass_ms(100);
    }
    cluster_run(the_topic()->loop, folder_unmount, the_topic()->loop);
    cluster_kill(owner);
    cluster_start(owner);
    cr_assert_eq(sequenced_produce(14), 14);
    cr_expect_eq(sequenced_produce(15), end);
    cr_expect_eq(sequenced_produce(11), 11);
    cr_expect_eq(reading_offset_at(SIM_KAFKA_LATEST), end + 1);
    reading_close();
}

#define ONLY_PRESSURE \
    "--geminga.offloadDiskUsagePercent=50", "--retentionCheckIntervalInSeconds=86400"

Test(sim_kafka_tiers, an_idempotent_producer_goes_on_after_a_crash_without_the_store) {
    BEGIN(STORE, ONLY_PRESSURE);
    producer_outlasts_the_store();
}

Test(sim_kafka_tiers, a_topic_that_deduplicates_loads_after_a_crash_without_the_store) {
    BEGIN(STORE, ONLY_PRESSURE, "--brokerDeduplicationEnabled=true");
    producer_outlasts_the_store();
}

// Counts the files of ledgers in the folder whose names have this part.
static struct {
    const char *part;
    unsigned count;
} files;

static void files_count(void *loop) {
    struct rt_dir_listing listing;
    cr_assert(!rt_dir_list_now(rt_loop_machine(loop), "/tier", &listing, NULL));
    files.count = 0;
    for (size_t i = 0; i < listing.count; i++) {
        const char *name = listing.entries[i].name;
        files.count += strstr(name, "-ledger-") && strstr(name, files.part);
    }
    rt_dir_listing_fini(&listing);
}

static unsigned files_with(const char *part) {
    files.part = part;
    cluster_run(the_topic()->loop, files_count, the_topic()->loop);
    return files.count;
}

// No threshold is set, so no further attempt follows.
static void upload_crash(void) {
    const unsigned owner = cluster_owner(TOPIC);
    store_open();
    for (unsigned i = 0; i < 11; i++) publish_noise(MIB);
    const char *until =
        rt_arena_print(&reading.arena, "{\"ledgerId\":%d,\"entryId\":0}",
                       (int)broker_ledger_list_end(managed_ledger_spans(the_topic()->log)).ledger);
    change("PUT", TOPIC_PATH "/offload", until);
    for (unsigned i = 0; !files_with(".unfinished"); i++) {
        cr_assert_lt(i, 10000);
        cluster_pass_ms(1);
    }
    cluster_kill(owner);
    cluster_start(owner);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 11);
    cr_assert_gt(files_with(""), 0);
}

Test(sim_kafka_tiers, the_files_of_an_upload_that_a_crash_has_ended_are_deleted) {
    BEGIN(STORE);
    upload_crash();
    cluster_pass_ms(300 * SECOND);  // nothing is deleted soon after a start
    cr_expect_eq(files_with(""), 0);
    tiers_expect(0, -1, 0);
    reading_close();
}

static void folder_mount(void *loop) {
    cr_assert(!rt_path_rename_now(rt_loop_machine(loop), "/away", "/tier"));
}

// Each try writes the topic's record, and takes the turn of an upload for seconds.
Test(sim_kafka_tiers, tries_to_delete_an_upload_become_rare_while_the_store_is_away) {
    BEGIN(STORE);
    upload_crash();
    cluster_run(the_topic()->loop, folder_unmount, the_topic()->loop);
    cluster_pass_ms(150 * SECOND);
    const uint64_t errors = the_topic()->topics->storage->context.offload->counts.delete_errors;
    cr_expect(errors > 0 && errors <= 2, "%d tries", (int)errors);
    cluster_run(the_topic()->loop, folder_mount, the_topic()->loop);
    cluster_pass_ms(300 * SECOND);
    cr_expect_eq(files_with(""), 0);
    reading_close();
}

static uint64_t mirrored_after(int64_t offset) {
    sim_kafka_find_coordinator(&reading, SIM_KAFKA_OF_GROUP, "g");
    cr_assert_eq(SIM_KAFKA_CALL(&reading, offset_commit, 8,
                                sim_kafka_offset_commit(&reading.arena, "g", partition, offset))
                     ->topics->partitions->error_code,
                 0);
    cluster_pass_ms(10 * SECOND);
    const struct broker_subscription *mirror =
        broker_topic_subscription(the_topic(), RT_BYTES_LITERAL("kafka.g"));
    cr_assert(mirror && broker_mirror_state(mirror).offset == offset);
    return broker_subscription_acks(mirror)->done -
           broker_ledger_list_first(managed_ledger_spans(the_topic()->log));
}

Test(sim_kafka_tiers, commits_do_not_read_the_store) {
    BEGIN(STORE, AT_ONCE, NO_LAG);
    uint64_t before = released_publish();
    cr_expect_eq(mirrored_after(14), 10);
    cr_expect_eq(mirrored_after(27), 20);
    cr_expect_eq(mirrored_after(33), 33);
    cr_expect_eq(mirrored_after(3), 0);
    cr_expect(offset_at(SIM_KAFKA_EARLIEST) == 0 && offset_at(SIM_KAFKA_LATEST) == 35);
    cr_expect_eq(store_bytes_read(), before);
    reading_close();
}

Test(sim_kafka_tiers, ledgers_in_pages_need_the_store_no_more_than_others) {
    BEGIN(STORE, AT_ONCE, NO_LAG, "--managedLedgerPageLedgers=3");
    store_open();
    change("PUT", TOPIC_PATH "/subscription/s", NULL);
    publish_numbers(0, 95);
    cluster_pass_ms(5 * SECOND);
    const uint64_t published_ms = the_topic()->published_ms;
    topic_reload();
    tiers_expect(5, 94, 90);
    const struct managed_ledger *log = the_topic()->log;
    const uint64_t before = store_bytes_read(),
                   first = broker_ledger_list_first(managed_ledger_spans(log));
    cr_assert_geq(managed_ledger_directory(log)->count, 2);
    cr_expect_eq(managed_ledger_next_local(log, first + 1), first + 91);
    cr_expect_lt(llabs((int64_t)(managed_ledger_time_estimate(log, first + 45) - published_ms)),
                 SECOND);
    cr_expect_eq(mirrored_after(57), 50);
    cr_expect_eq(owner_admin("GET", TOPIC_PATH "/stats?getEarliestTimeInBacklog=true", NULL), 200);
    cr_expect_eq(store_bytes_read(), before);
    reading_close();
}

Test(sim_kafka_tiers, statistics_read_the_store_only_for_a_precise_age) {
    static const char *const paths[] = {TOPIC_PATH "/stats?getEarliestTimeInBacklog=true",
                                        TOPIC_PATH "/internalStats?metadata=true",
                                        TOPIC_PATH "/stats?getPreciseBacklog=true",
                                        TOPIC_PATH "/lastMessageId",
                                        "/metrics",
                                        "/admin/v2/broker-stats/topics"};
    BEGIN(STORE, AT_ONCE, NO_LAG);
    uint64_t before = released_publish();
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        cr_expect_eq(owner_admin("GET", paths[i], NULL), 200, "%s", paths[i]);
        cr_expect_eq(store_bytes_read(), before, "%s", paths[i]);
    }
    const struct managed_ledger *log = the_topic()->log;
    const struct proto_ml_ledger *ledgers = managed_ledger_info(log)->ledgers;
    int64_t estimate_ms = (int64_t)managed_ledger_time_estimate(
        log, broker_ledger_list_first(managed_ledger_spans(log)) + 15);
    cr_expect(llabs(estimate_ms - ledgers[1].closed_ms) < SECOND);
    cr_expect_eq(
        owner_admin("GET", TOPIC_PATH "/stats?getEarliestTimeInBacklog=true&getPreciseBacklog=true",
                    NULL),
        200);
    cr_expect_gt(store_bytes_read(), before);
    reading_close();
}

Test(sim_kafka_tiers, quotas_and_the_time_to_live_act_without_the_store) {
    BEGIN(STORE, AT_ONCE, NO_LAG, "--backlogQuotaCheckIntervalInSeconds=1");
    uint64_t before = released_publish();
    const struct broker_subscription *subscription =
        broker_topic_subscription(the_topic(), RT_BYTES_LITERAL("s"));
    change("POST", SPACE_PATH "/messageTTL", "40");
    change("POST", SPACE_PATH "/backlogQuota?backlogQuotaType=message_age",
           "{\"limitTime\":60,\"policy\":\"consumer_backlog_eviction\"}");
    cluster_pass_ms(10 * SECOND);
    cr_expect_eq(broker_subscription_backlog(subscription), 35);
    cluster_pass_ms(30 * SECOND);
    cr_expect_eq(broker_subscription_backlog(subscription), 0);
    cr_expect_eq(store_bytes_read(), before);
    reading_close();
}

Test(sim_kafka_tiers, the_status_of_a_region_does_not_read_the_store) {
    BEGIN(STORE, AT_ONCE, NO_LAG);
    change("PUT", "/admin/v2/clusters/far", "{\"brokerServiceUrl\":\"pulsar://user:6650\"}");
    change("POST", "/admin/v2/tenants/public", "{\"allowedClusters\":[\"c\",\"far\"]}");
    change("POST", SPACE_PATH "/replication", "[\"c\",\"far\"]");
    cluster_pass_ms(SECOND);
    uint64_t before = released_publish();
    struct cluster_http http = {
        .broker = cluster_owner(TOPIC),
        .request = "GET /admin/v2/region/status HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"};
    cr_assert_eq(cluster_http_send(&http), 200);
    cluster_await(&http.is_closed);
    cr_expect(strstr(http.received, "\"messages\":35,"), "%s", http.received);
    cr_expect_eq(store_bytes_read(), before);
    reading_close();
}

// AMQP's queues count their messages with a backlog.
static struct {
    struct broker_backlog *backlog;
    struct broker_backlog_cache cache;
    struct broker_backlog_counts counts;
    bool is_open, is_closed;
} queue;

static void on_queue_opened(void *context, int64_t note, bool is_exact) {
    (void)context, (void)note, (void)is_exact;
    queue.is_open = true;
}

static void on_queue_changed(void *context) {
    (void)context;
}

static void on_queue_closed(void *context) {
    (void)context;
    queue.is_closed = true;
}

static void queue_open(void *service) {
    static const struct broker_backlog_events events = {
        .opened = on_queue_opened, .changed = on_queue_changed, .closed = on_queue_closed};
    broker_backlog_cache_init(&queue.cache, rt_loop_current());
    queue.backlog = broker_backlog_open(
        service,
        &(struct broker_backlog_options){
            .topic = rt_bytes_of(TOPIC), .queue_id = 1, .cache = &queue.cache, .events = &events});
}

static void queue_count(void *needs_count) {
    broker_backlog_set_needs(queue.backlog, false, needs_count != NULL);
    queue.counts = broker_backlog_counts(queue.backlog);
}

static void queue_close(void *unused) {
    (void)unused;
    broker_backlog_close(queue.backlog);
}

static void queue_do(void (*body)(void *argument), void *argument, const bool *is_done) {
    cluster_run(the_topic()->loop, body, argument);
    if (is_done) cluster_await(is_done);
}

static struct broker_service *topic_service(void) {
    return cluster_service(cluster_owner(TOPIC), rt_loop_index(the_topic()->loop));
}

Test(sim_kafka_tiers, a_queue_counts_in_the_store_only_for_a_length_limit) {
    BEGIN(STORE, AT_ONCE, NO_LAG);
    store_open();
    queue_do(queue_open, topic_service(), &queue.is_open);
    queue_do(queue_close, NULL, &queue.is_closed);
    publish_numbers(0, 70);
    topic_reload();
    cluster_pass_ms(5 * SECOND);
    uint64_t before = store_bytes_read();
    queue.is_open = queue.is_closed = false;
    queue_do(queue_open, topic_service(), &queue.is_open);
    queue_do(queue_count, NULL, NULL);
    cr_expect(queue.counts.ready == 70 && queue.counts.unsure == 70, "%d, %d unsure",
              (int)queue.counts.ready, (int)queue.counts.unsure);
    cr_expect_eq(store_bytes_read(), before);
    queue_do(queue_count, &queue, NULL);
    cluster_pass_ms(SECOND);
    queue_do(queue_count, &queue, NULL);
    cr_expect(queue.counts.ready == 70 && !queue.counts.unsure);
    queue_do(queue_close, NULL, &queue.is_closed);
    reading_close();
}
