// A topic has more aborted transactions than one message can name. Whatever happens to the segments
// of its snapshot, a reader gets exactly the committed messages.
#include <stdio.h>
#include <string.h>

#include "broker/features/compaction/compaction.h"
#include "broker/features/transactions/buffer.h"
#include "proto/pulsar/pulsar.h"
#include "tests/sim/queues/split/driver.h"

#define SNAPSHOTS "/admin/v2/persistent/public/default/__transaction_buffer_snapshot"

// Every fifth transaction commits. A snapshot follows every hundredth.
enum { COMMITS = 5, TXNS = 500, SIZE = 4096, WRITES_MAX = 1024 };

static struct {
    unsigned first, next;  // numbers of the transactions that the topic has
    bool is_done;
    // The writes of the topic's buffer. Those after the first `writes_max` never happen.
    struct write {
        uint8_t key[128], record[SIZE];
        size_t key_size, size;
    } writes[WRITES_MAX];
    unsigned write_count, writes_max;
    bool is_cut;
    struct broker_snapshot_put put;
    struct broker_snapshot_get get;
    rt_err err;
    unsigned segments;
} test;

__typeof__(broker_snapshot_put) __real_broker_snapshot_put, __wrap_broker_snapshot_put;

void __wrap_broker_snapshot_put(struct broker_snapshots *self, const struct broker_topic *topic,
                                struct rt_bytes key, struct rt_bytes record,
                                struct broker_snapshot_put *put) {
    if (test.writes_max) {
        test.is_cut = test.write_count == test.writes_max;
        if (test.is_cut) return;
        struct write *write = &test.writes[test.write_count++];
        cr_assert(key.size <= sizeof(write->key) && record.size <= SIZE, "%zu", record.size);
        memcpy(write->key, key.data, write->key_size = key.size);
        if ((write->size = record.size)) memcpy(write->record, record.data, record.size);
    }
    __real_broker_snapshot_put(self, topic, key, record, put);
}

static void step(void (*body)(void *argument), void *argument) {
    test.is_done = false;
    cluster_run(driver.topic->loop, body, argument);
    cluster_await(&test.is_done);
}

// TRANSACTIONS

static void on_ended(struct broker_txn_end *end, rt_err err) {
    (void)end;
    cr_assert_eq(err, RT_OK);
    test.is_done = true;
}

static void end_send(void *end) {
    broker_txn_end_on_topic(driver.topic, end);
}

// Large ids fill a snapshot sooner.
static void txn_run(unsigned number) {
    const struct broker_txn_id id = {.least = (UINT64_C(1) << 60) + number};
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .txnid_least_bits = id.least,
                                                   .has_txnid_least_bits = true,
                                                   .has_txnid_most_bits = true};
    uint8_t memory[96];
    char text[16];
    struct rt_writer w = rt_writer_over(memory, sizeof(memory));
    snprintf(text, sizeof(text), "%u", number);
    proto_pulsar_entry_encode(&metadata, rt_bytes_of(text), &w);
    rt_write_bytes(&w, rt_bytes_of(text));
    if (!driver.is_producing) driver_produce("p");
    driver.send_count = 0;
    struct driver_send *send = driver_send(RT_BYTES(memory, w.written));
    cluster_await(&send->is_done);
    cr_assert_eq(send->err, RT_OK);
    step(end_send, &(struct broker_txn_end){id, .commits = number % COMMITS == 0,
                                            .low_watermark = -1, .done = on_ended});
}

static void txns_run(unsigned count) {
    while (count--) txn_run(test.next++);
    cluster_pass_ms(2000);
}

static void topic_open(unsigned txns) {
    static const char *const flags[] = {"--transactionCoordinatorEnabled=true",
                                        "--loadBalancerSheddingEnabled=false",
                                        "--maxMessageSize=4096",
                                        "--managedLedgerMaxEntriesPerLedger=100",
                                        "--transactionBufferSnapshotMinTimeInMillis=1000",
                                        "--transactionBufferSnapshotMaxTransactionCount=100",
                                        NULL};
    memset(&test, 0, sizeof(test));
    test.writes_max = WRITES_MAX;
    driver_open(1, "{}", flags);
    txns_run(txns);
}

// Loads the topic anew and reads it. Returns the number of entries from the last replay's first one
// to the end of the log.
static uint64_t read_after_kill(void) {
    unsigned count = (test.next - test.first) / COMMITS;
    driver_kill();
    test.writes_max = WRITES_MAX;
    driver_consume(BROKER_SUB_EXCLUSIVE);
    driver_flow(DRIVER_DELIVERIES_MAX);
    driver_await_deliveries(count);
    cluster_pass_ms(1000);
    cr_assert_eq(driver.delivery_count, count);
    for (unsigned i = 0; i < count; i++)
        cr_assert_eq(driver.deliveries[i].number, test.first + i * COMMITS);
    const struct broker_txn_buffer *buffer =
        rt_container_of(broker_feature_of(driver.topic, &broker_feature_transactions),
                        struct broker_txn_buffer, feature);
    return broker_ledger_list_last(managed_ledger_spans(driver.topic->log)) + 1 - buffer->from;
}

static bool replays_all(void) {
    uint64_t entries = read_after_kill();
    cr_assert(entries <= 200 || entries >= (uint64_t)2 * (test.next - test.first));
    return entries > 200;
}

// THE TOPIC WITH SNAPSHOTS

static struct broker_snapshots *snapshots(void) {
    return rt_container_of(broker_common_of(driver.topic->topics, &broker_feature_transactions),
                           struct broker_snapshots, common);
}

static void on_put(struct broker_snapshot_put *put, bool is_stored) {
    (void)put;
    cr_assert(is_stored);
    test.is_done = true;
}

static void write_run(void *argument) {
    const struct write *write = argument;
    test.put.done = on_put;
    __real_broker_snapshot_put(snapshots(), driver.topic, RT_BYTES(write->key, write->key_size),
                               RT_BYTES(write->record, write->size), &test.put);
}

static void on_got(struct broker_snapshot_get *get, rt_err err, struct rt_bytes record) {
    struct rt_buf key = {0};
    test.err = err;
    test.is_done = true;
    for (test.segments = 0;
         broker_own_segments_next(&get->segments, RT_BYTES(NULL, 0), &key, &record);
         test.segments++)
        (void)broker_own_segments_on_written(&get->segments);
    broker_own_segments_fini(&get->segments);
    rt_buf_fini(&key);
}

static void get_run(void *argument) {
    (void)argument;
    test.get.done = on_got;
    broker_snapshot_get(snapshots(), driver.topic, &test.get);
}

static unsigned segments_stored(void) {
    step(get_run, NULL);
    cr_assert(test.err == RT_OK || test.err == RT_ENOTFOUND);
    return test.segments;
}

static bool is_segment(const struct write *write) {
    return write->key[0] == 's';
}

static unsigned segments_written(void) {
    unsigned count = 0;
    for (unsigned i = 0; i < test.write_count; i++)
        count += is_segment(&test.writes[i]) && test.writes[i].size;
    return count;
}

static struct write *first_segment(void) {
    cr_assert(segments_written());
    struct write *write = test.writes;
    while (!is_segment(write)) write++;
    return write;
}

static void compact(void) {
    int status = 307;
    for (unsigned broker = 0; broker < CLUSTER_BROKERS && status == 307; broker++)
        status = cluster_admin(broker, "PUT", SNAPSHOTS "/compaction", NULL);
    cr_assert_eq(status, 204);
    cluster_pass_ms(5000);
}

// Consumes the messages of the first transactions.
static void trim(unsigned count) {
    char path[64];
    snprintf(path, sizeof(path), "/subscription/s/skip/%u", 2 * count);
    driver_admin("POST", path, NULL);
    test.first += count;
    cluster_pass_ms(5000);
}

// TESTS

Test(sim_txn_segments, a_load_replays_only_the_end_of_the_log) {
    topic_open(200);
    cr_assert_eq(segments_written(), 0);
    txns_run(600);
    cr_assert_not(replays_all());
    txns_run(200);
    compact();
    cr_assert_not(replays_all());
    cr_assert_gt(segments_stored(), 0);
    cr_assert_eq(segments_written(), test.segments, "each is written once");
    driver_close();
}

Test(sim_txn_segments, a_missing_or_overwritten_segment_causes_one_replay) {
    topic_open(TXNS);
    for (unsigned is_overwritten = 0; is_overwritten <= 1; is_overwritten++) {
        static struct write forged;
        const struct write *write = first_segment();
        forged = write[1];
        cr_assert(is_segment(&forged));
        memcpy(forged.key, write->key, write->key_size);
        if (!is_overwritten) forged.size = 0;
        step(write_run, &forged);
        cr_assert(replays_all());
        txns_run(100);
        cr_assert_not(replays_all());
    }
    driver_close();
}

Test(sim_txn_segments, a_kill_between_writes_leaves_the_former_snapshot) {
    topic_open(TXNS);
    for (unsigned writes = 0; writes < 4; writes++) {
        test.writes_max = test.write_count + writes;
        txns_run(100);
        cr_assert(test.is_cut);
        cr_assert_leq(read_after_kill(), (uint64_t)200 * (writes + 2));
    }
    txns_run(100);
    cr_assert_not(replays_all());
    driver_close();
}

Test(sim_txn_segments, segments_of_trimmed_transactions_are_deleted) {
    topic_open(800);
    unsigned before = segments_stored();
    test.write_count = 0;
    trim(200);
    cr_assert_lt(segments_stored(), before);
    cr_assert_leq(segments_written(), 3, "later segments stay");
    cr_assert_not(replays_all());
    txns_run(COMMITS);
    for (unsigned i = 0; i < TXNS / COMMITS; i++) driver_ack(&driver.deliveries[i]);
    test.first += TXNS;
    cluster_pass_ms(5000);
    cr_assert_eq(segments_stored(), 0);
    (void)read_after_kill();
    driver_close();
}

// Each of its heads is tried, with and without the segments that were deleted since.
Test(sim_txn_segments, late_writes_of_a_former_owner_show_no_aborted_message) {
    topic_open(TXNS);
    unsigned count = test.write_count;
    txns_run(300);
    trim(200);
    for (unsigned i = 0; i < count; i++) {
        if (is_segment(&test.writes[i])) continue;
        step(write_run, &test.writes[i]);
        (void)read_after_kill();
    }
    for (unsigned i = 0; i < count; i++) step(write_run, &test.writes[i]);
    (void)read_after_kill();
    driver_close();
}

static void topic_replace(void) {
    driver_admin("DELETE", "?force=true", NULL);
    cluster_pass_ms(5000);
    driver_adopt("{}");
    test.first = test.next;
}

Test(sim_txn_segments, segments_are_deleted_with_the_topic) {
    topic_open(0);
    for (unsigned is_reloaded = 0; is_reloaded <= 1; is_reloaded++) {
        txns_run(TXNS);
        if (is_reloaded) driver_kill();
        cr_assert_gt(segments_stored(), 0);
        topic_replace();
        cr_assert_eq(segments_stored(), 0);
        cr_assert_eq(test.err, RT_ENOTFOUND);
    }
    driver_close();
}

Test(sim_txn_segments, the_snapshot_of_a_deleted_topic_says_nothing_about_a_new_one) {
    topic_open(TXNS);
    unsigned count = test.write_count;
    topic_replace();
    txns_run(200);
    for (unsigned i = 0; i < count; i++) step(write_run, &test.writes[i]);
    cr_assert(replays_all());
    txns_run(100);
    cr_assert_eq(segments_stored(), 0);
    driver_close();
}

static uint64_t compacted_entries(void) {
    static const char name[] = "persistent://public/default/__transaction_buffer_snapshot";
    compact();
    return broker_compaction_stats(cluster_topic(cluster_owner(name), name)).ledger_entries;
}

Test(sim_txn_segments, a_compaction_drops_only_the_snapshots_of_deleted_topics) {
    static struct write left;
    topic_open(TXNS);
    const uint64_t entries = compacted_entries();
    cr_assert_gt(entries, 1);
    for (unsigned i = 0; i < test.write_count; i++) {
        left = test.writes[i];
        left.key[left.key_size++] = '2';
        step(write_run, &left);
    }
    cr_assert_eq(compacted_entries(), entries);
    cr_assert_not(replays_all());
    driver_close();
}
