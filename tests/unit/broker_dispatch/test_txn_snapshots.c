// Snapshots of transaction buffers have the bytes that Apache's brokers write and read.
#include <stdlib.h>
#include <string.h>

#include "broker/features/features.h"
#include "broker/features/transactions/snapshots.h"
#include "broker/features/transactions/transactions.h"
#include "tests/unit/broker_dispatch/stage.h"

static const char topic[] = "persistent://a/b/t";

static struct rt_bytes from_hex(const char *hex) {
    static uint8_t bytes[128];
    for (size_t i = 0; i < strlen(hex) / 2; i++) {
        char pair[] = {hex[2 * i], hex[2 * i + 1], '\0'};
        bytes[i] = (uint8_t)strtoul(pair, NULL, 16);
    }
    return RT_BYTES(bytes, strlen(hex) / 2);
}

static const struct broker_aborted_txn aborted = {{1, 2}, {3, 4}};
static const struct golden {
    struct broker_txn_snapshot snapshot;
    const char *hex;
} goldens[] = {
    {{.last_readable = {5, 6}, .aborted = &aborted, .count = 1},
     "020208060402000c0a022470657273697374656e743a2f2f612f622f74"},
    {{.last_readable = {5, -1}}, "0200010a022470657273697374656e743a2f2f612f622f74"},
};

Test(broker_txn_snapshots, snapshot_has_the_bytes_of_pulsar) {
    for (size_t i = 0; i < sizeof(goldens) / sizeof(goldens[0]); i++) {
        struct broker_txn_snapshot snapshot = goldens[i].snapshot, read;
        struct rt_bytes expected = from_hex(goldens[i].hex);
        struct rt_buf out = {0};
        struct rt_arena arena = {0};
        snapshot.topic = rt_bytes_of(topic);
        broker_txn_snapshot_encode(&snapshot, &out);
        cr_expect(rt_bytes_equal(rt_buf_bytes(&out), expected), "%zu", i);
        cr_assert_eq(broker_txn_snapshot_decode(expected, &arena, &read), RT_OK);
        cr_expect(rt_bytes_equal(read.topic, snapshot.topic) && read.count == snapshot.count);
        cr_expect_eq(read.last_readable.entry, snapshot.last_readable.entry);
        if (read.count) cr_expect(memcmp(read.aborted, &aborted, sizeof(aborted)) == 0);
        for (size_t size = 0; size < expected.size; size++)
            cr_expect_eq(broker_txn_snapshot_decode(RT_BYTES(expected.data, size), &arena, &read),
                         RT_EPROTO);
        rt_arena_fini(&arena);
        rt_buf_fini(&out);
    }
}

Test(broker_txn_snapshots, list_of_aborted_transactions_may_be_null) {
    static const char null[] = "000000022470657273697374656e743a2f2f612f622f74";
    struct broker_txn_snapshot read;
    struct rt_arena arena = {0};
    cr_assert_eq(broker_txn_snapshot_decode(from_hex(null), &arena, &read), RT_OK);
    cr_expect(read.count == 0 && rt_bytes_equal(read.topic, rt_bytes_of(topic)));
    rt_arena_fini(&arena);
}

// SEGMENTS of Apache's brokers

static const char segment_hex[] = "0204040206020012100e022470657273697374656e743a2f2f612f622f74";
static const char index_hex[] =
    "0202121016140e000202020802000c0a022470657273697374656e743a2f2f612f622f74";

static rt_err parts_join(const char *segment_key, struct broker_snapshot_parts *parts) {
    *parts = (struct broker_snapshot_parts){0};
    rt_buf_append(&parts->name, rt_bytes_of(topic));
    broker_snapshot_parts_add_record(parts, BROKER_SNAPSHOT_INDEX, rt_bytes_of(topic),
                                     from_hex(index_hex));
    broker_snapshot_parts_add_record(parts, BROKER_SNAPSHOT_SEGMENTS, rt_bytes_of(segment_key),
                                     from_hex(segment_hex));
    return broker_snapshot_parts_join(parts);
}

Test(broker_txn_snapshots, segments_of_pulsar_are_joined) {
    static const struct broker_aborted_txn expected[] = {
        {{1, 2}, {8, 9}}, {{1, 3}, {8, 9}}, {{1, 4}, {5, 6}}};
    struct broker_snapshot_parts parts;
    struct broker_txn_snapshot read;
    struct rt_arena arena = {0};
    cr_assert_eq(parts_join("multiple-7-persistent://a/b/t", &parts), RT_OK);
    cr_assert_eq(broker_txn_snapshot_decode(rt_buf_bytes(&parts.whole), &arena, &read), RT_OK);
    cr_expect(read.last_readable.ledger == 5 && read.last_readable.entry == 6);
    cr_assert_eq(read.count, 3);
    cr_expect(memcmp(read.aborted, expected, sizeof(expected)) == 0);
    broker_snapshot_parts_fini(&parts);
    rt_arena_fini(&arena);
}

Test(broker_txn_snapshots, a_missing_segment_is_noticed) {
    static const char *const others[] = {"multiple-6-persistent://a/b/t", "persistent://a/b/t",
                                         "multiple-7-persistent://a/b/u", "multiple-7"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        struct broker_snapshot_parts parts;
        cr_expect_eq(parts_join(others[i], &parts), RT_EUNSUPPORTED, "%s", others[i]);
        broker_snapshot_parts_fini(&parts);
    }
}

Test(broker_txn_snapshots, short_records_of_segments_are_refused) {
    struct rt_arena arena = {0};
    struct broker_txn_segment segment;
    struct broker_txn_segments segments;
    for (size_t size = 0; size < strlen(segment_hex) / 2; size++)
        cr_expect_eq(
            broker_txn_segment_decode(RT_BYTES(from_hex(segment_hex).data, size), &arena, &segment),
            RT_EPROTO);
    for (size_t size = 0; size < strlen(index_hex) / 2; size++)
        cr_expect_eq(
            broker_txn_segments_decode(RT_BYTES(from_hex(index_hex).data, size), &arena, &segments),
            RT_EPROTO);
    rt_arena_fini(&arena);
}

// SEGMENTS of our own

static const char head_hex[] =
    "02000101022470657273697374656e743a2f2f612f622f74"
    "01"
    "020208060402000c0a022470657273697374656e743a2f2f612f622f74"
    "02"
    "00000000000000070000000000000009";

Test(broker_txn_snapshots, a_head_makes_other_brokers_replay_the_whole_log) {
    const struct broker_txn_digest digest = {7, 9};
    const struct rt_bytes expected = from_hex(head_hex);
    struct broker_txn_head head = {goldens[0].snapshot, &digest, 1}, read;
    struct broker_txn_snapshot plain;
    struct rt_arena arena = {0};
    struct rt_buf out = {0};
    head.rest.topic = rt_bytes_of(topic);
    broker_txn_head_encode(&head, &out);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&out), expected));
    cr_assert_eq(broker_txn_snapshot_decode(expected, &arena, &plain), RT_OK);
    cr_expect(!plain.count && plain.last_readable.ledger == -1 && plain.last_readable.entry == -1);
    cr_assert_eq(broker_txn_head_decode(expected, &arena, &read), RT_OK);
    cr_expect(read.count == 1 && read.digests[0].high == 7 && read.digests[0].low == 9);
    cr_expect(read.rest.count == 1 && read.rest.last_readable.entry == 6);
    for (size_t size = 0; size < expected.size; size++)
        cr_expect_eq(broker_txn_head_decode(RT_BYTES(expected.data, size), &arena, &read),
                     RT_EPROTO);
    rt_arena_fini(&arena);
    rt_buf_fini(&out);
}

// The small limit leaves no room for the digests.
Test(broker_txn_snapshots, a_snapshot_above_five_mebibytes_is_stored_and_read) {
    enum { COUNT = 600000, LIMIT = 5 << 20 };
    struct broker_aborted_txn *all = rt_alloc_zero(COUNT, sizeof(*all));
    const struct broker_txn_snapshot snapshot = {rt_bytes_of(topic), {5, 6}, all, COUNT};
    struct broker_own_segments segments = {0};
    struct broker_snapshot_parts parts = {0};
    struct rt_buf key = {0}, whole = {0};
    struct rt_bytes record;
    for (unsigned i = 0; i < COUNT; i++)
        all[i] = (struct broker_aborted_txn){{i % 16, i}, {100000 + i / 50000, i % 50000}};
    rt_buf_append(&parts.name, snapshot.topic);
    cr_assert_not(broker_own_segments_plan(&segments, &snapshot, 4096));
    cr_assert(broker_own_segments_plan(&segments, &snapshot, LIMIT));
    while (broker_own_segments_next(&segments, snapshot.topic, &key, &record)) {
        cr_assert_leq(record.size, 256 << 10);
        broker_snapshot_parts_add_record(&parts, BROKER_SNAPSHOT_WHOLE, rt_buf_bytes(&key), record);
        (void)broker_own_segments_on_written(&segments);
        rt_buf_clear(&key);
    }
    cr_assert_eq(broker_snapshot_parts_join(&parts), RT_OK);
    broker_txn_snapshot_encode(&snapshot, &whole);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&parts.whole), rt_buf_bytes(&whole)));
    broker_snapshot_parts_fini(&parts);
    broker_own_segments_fini(&segments);
    rt_buf_fini(&key);
    rt_buf_fini(&whole);
    rt_free(all);
}

// WITH A TOPIC. Snapshots are kept here instead of in a topic.

static struct {
    struct broker_snapshots snapshots;
    struct rt_buf record;  // the latest one; empty: none
    unsigned gets, puts, failures;
    bool is_silent;  // does not answer
    struct rt_task task;
    struct broker_snapshot_get *get;
    struct broker_snapshot_put *put;
} store;

static void answer(struct rt_task *task) {
    struct broker_snapshot_get *get = store.get;
    struct broker_snapshot_put *put = store.put;
    (void)task;
    if (store.is_silent) return;
    store.get = NULL;
    store.put = NULL;
    if (get && store.failures && store.failures--)
        get->done(get, RT_EAGAIN, RT_BYTES(NULL, 0));
    else if (get)
        get->done(get, store.record.size ? RT_OK : RT_EUNSUPPORTED, rt_buf_bytes(&store.record));
    if (put) put->done(put, true);
}

void __wrap_broker_snapshot_get(struct broker_snapshots *self, const struct broker_topic *from,
                                struct broker_snapshot_get *get);
void __wrap_broker_snapshot_get(struct broker_snapshots *self, const struct broker_topic *from,
                                struct broker_snapshot_get *get) {
    cr_assert(self == &store.snapshots && !store.put);
    store.get = get;
    store.gets++;
    rt_task_init(&store.task, answer, "test.snapshot");
    rt_defer(from->loop, &store.task);
}

void __wrap_broker_snapshot_put(struct broker_snapshots *self, const struct broker_topic *from,
                                struct rt_bytes key, struct rt_bytes record,
                                struct broker_snapshot_put *put);
void __wrap_broker_snapshot_put(struct broker_snapshots *self, const struct broker_topic *from,
                                struct rt_bytes key, struct rt_bytes record,
                                struct broker_snapshot_put *put) {
    cr_assert(self == &store.snapshots && !store.get && rt_bytes_equal(key, from->name.full));
    rt_buf_clear(&store.record);
    rt_buf_append(&store.record, record);
    store.put = put;
    store.puts++;
    rt_task_init(&store.task, answer, "test.snapshot");
    rt_defer(from->loop, &store.task);
}

static void begin_now(struct stage *stage) {
    stage->topic.settings.transacts = stage->topic.name.is_persistent = true;
    stage->topic.name.full = rt_bytes_of(topic);
    broker_common_add(&stage->topics, &store.snapshots.common, &broker_feature_transactions);
}

static void answer_now(struct stage *stage) {
    (void)stage;
    answer(NULL);
}

static rt_err ended;
static void on_ended(struct broker_txn_end *end, rt_err err) {
    (void)end;
    ended = err;
}

static struct broker_txn_end ending;
static void commit_now(struct stage *stage) {
    ended = RT_EAGAIN;
    ending = (struct broker_txn_end){
        .id = {0, 3}, .commits = true, .low_watermark = -1, .done = on_ended};
    broker_txn_end_on_topic(&stage->topic, &ending);
}

// Entries of an Apache broker: messages of the transactions 1, 2 and 3, abort markers of 1 and 2.
// The snapshot has the abort of 1, and the position of the first marker.
static void take_over(struct stage *stage, bool has_snapshot) {
    const struct broker_aborted_txn first = {{0, 1}, {STAGE_LEDGER, 3}};
    const struct broker_txn_snapshot snapshot = {.topic = rt_bytes_of(topic),
                                                 .last_readable = {STAGE_LEDGER, 1},
                                                 .aborted = &first,
                                                 .count = 1};
    stage_open(stage);
    for (unsigned i = 1; i <= 3; i++) stage_append(stage, 1, (struct stage_message){.txn = i});
    for (unsigned i = 1; i <= 2; i++)
        stage_append(stage, 1, (struct stage_message){.txn = i, .marker = 22});
    if (has_snapshot) broker_txn_snapshot_encode(&snapshot, &store.record);
    stage_turn(stage, begin_now);
}

// Without a snapshot that can be read, the log tells the same.
Test(broker_txn_snapshots, transaction_that_another_broker_left_open_is_committed) {
    for (int has_snapshot = 0; has_snapshot <= 1; has_snapshot++) {
        struct stage stage;
        store.gets = store.puts = 0;
        take_over(&stage, has_snapshot);
        stage_turn(&stage, commit_now);
        cr_expect_eq(ended, RT_OK);
        cr_expect_eq(broker_ledger_list_last(&stage.log.ledger_list), 6, "a marker is stored");
        stage_join(&stage, 0, BROKER_SUB_SHARED, 100);
        cr_assert_eq(stage.consumers[0].count, 1, "%u", stage.consumers[0].count);
        cr_expect_eq(stage.consumers[0].received[0], 3);
        cr_expect_eq(store.gets, 1);
        stage_close(&stage);
        rt_buf_clear(&store.record);
    }
    rt_buf_fini(&store.record);
}

static void load_now(struct stage *stage) {
    static struct broker_storage storage;
    storage.context.records = (struct meta_records *)stage->topic.loop;
    stage->topics.storage = &storage;
    begin_now(stage);
    broker_feature_transactions.on_topic_load(&stage->topic, false);
}

static void configure_now(struct stage *stage) {
    broker_feature_transactions.on_settings_change(&stage->topic);
}

// The subscription has acknowledged everything up to the message of the open transaction, and would
// not meet it.
Test(broker_txn_snapshots, subscription_behind_an_open_transaction_waits_for_its_end) {
    for (unsigned has_snapshots = 0; has_snapshots <= 1; has_snapshots++) {
        struct stage stage;
        store.gets = store.puts = 0;
        stage_open(&stage);
        stage_append(&stage, 1, (struct stage_message){.txn = 3});
        stage_append(&stage, 1, (struct stage_message){0});
        stage_join(&stage, 0, BROKER_SUB_SHARED, 0);
        stage_ack(&stage, 0, 1);
        stage_answer_records(has_snapshots ? RT_OK : RT_ENOTFOUND, "");
        stage_turn(&stage, load_now);
        stage_flow(&stage, 0, 100);
        cr_expect_eq(stage.consumers[0].count, 1 - has_snapshots);
        stage_turn(&stage, configure_now);
        cr_expect_eq(stage.consumers[0].count, 1 - has_snapshots);
        cr_expect_eq(store.gets, has_snapshots);
        stage_turn(&stage, commit_now);
        cr_assert_eq(stage.consumers[0].count, 1);
        cr_expect_eq(stage.consumers[0].received[0], 2);
        stage_close(&stage);
    }
}

// Transactions that end on the topic, one in each turn.
static uint64_t number;
static void end_one(struct stage *stage) {
    ending = (struct broker_txn_end){.id = {0, number}, .low_watermark = -1, .done = on_ended};
    broker_txn_end_on_topic(&stage->topic, &ending);
}

static void load_with_start(struct stage *stage) {
    static struct proto_ml_property start = {RT_BYTES_LITERAL("geminga.transactions"),
                                             RT_BYTES_LITERAL("7:-1")};
    stage->info.info.properties = &start;
    stage->info.info.property_count = 1;
    load_now(stage);
}

Test(broker_txn_snapshots, snapshots_follow_the_settings) {
    struct stage stage;
    store.gets = store.puts = 0;
    store.snapshots.changes_max = 10;
    store.snapshots.age_max_ns = 60 * RT_NS_PER_S;
    stage_open(&stage);
    for (uint64_t i = 1; i <= 30; i++) stage_append(&stage, 1, (struct stage_message){.txn = i});
    stage_turn(&stage, load_with_start);
    for (number = 1; number <= 25; number++) stage_turn(&stage, end_one);
    cr_expect_eq(store.puts, 2, "%u", store.puts);
    stage_pass_ms(&stage, 60000);
    cr_expect_eq(store.puts, 2);
    stage_turn(&stage, end_one);
    cr_expect_eq(store.puts, 3);
    rt_buf_fini(&store.record);
    stage_close(&stage);
}

// Whether transactions are open is not known while the topic with snapshots cannot be read.
Test(broker_txn_snapshots, snapshot_that_cannot_be_read_is_tried_again) {
    for (unsigned failures = 1; failures < 10; failures += 8) {  // later the log is read instead
        struct stage stage;
        store.gets = 0;
        store.failures = failures;
        take_over(&stage, true);
        stage_turn(&stage, commit_now);
        cr_expect_eq(ended, RT_EAGAIN);
        for (unsigned i = 0; i < 3; i++) stage_pass_ms(&stage, 1000);
        cr_expect_eq(ended, RT_OK);
        cr_expect_eq(broker_ledger_list_last(&stage.log.ledger_list), 6, "a marker is stored");
        cr_expect_eq(store.gets, failures == 1 ? 2 : 3);
        stage_close(&stage);
        store.failures = 0;
        rt_buf_fini(&store.record);
    }
}

// The log is replayed from the last entry on. The snapshot has the abort of transaction 1.
static void load_from_last(struct stage *stage) {
    static struct proto_ml_property start = {RT_BYTES_LITERAL("geminga.transactions"),
                                             RT_BYTES_LITERAL("7:4")};
    stage->info.info.properties = &start;
    stage->info.info.property_count = 1;
    broker_feature_transactions.on_topic_load(&stage->topic, false);
}

// The end of a transaction makes a new snapshot due, which needs the former one, too.
static void commit_and_wake(struct stage *stage) {
    commit_now(stage);
    broker_topic_wake(&stage->topic);
}

Test(broker_txn_snapshots, snapshot_is_read_before_old_messages_are_delivered) {
    struct stage stage;
    store.gets = 0;
    take_over(&stage, true);
    stage_turn(&stage, load_from_last);
    store.is_silent = true;
    stage_join(&stage, 0, BROKER_SUB_SHARED, 100);
    stage_turn(&stage, commit_and_wake);
    cr_expect_eq(store.gets, 1);
    cr_expect_eq(stage.consumers[0].count, 0);
    store.is_silent = false;
    stage_turn(&stage, answer_now);
    cr_expect_eq(stage.consumers[0].count, 1, "%u", stage.consumers[0].count);
    cr_expect_eq(stage.consumers[0].received[0], 3);
    cr_expect_eq(store.gets, 1);
    stage_close(&stage);
    rt_buf_fini(&store.record);
}

// The topic with snapshots may be one that closes, too.
static void close_now(struct stage *stage) {
    broker_feature_transactions.on_topic_close(stage->topic.features, false);
    cr_expect_eq(stage->topic.holds, 0);
}

Test(broker_txn_snapshots, topic_does_not_wait_for_snapshots_when_it_closes) {
    struct stage stage;
    take_over(&stage, true);
    store.is_silent = true;
    stage_turn(&stage, commit_now);
    cr_expect_eq(stage.topic.holds, 1);
    stage_turn(&stage, close_now);
    cr_expect_eq(ended, RT_EAGAIN);
    store.is_silent = false;
    stage_turn(&stage, answer_now);
    stage_close(&stage);
    rt_buf_fini(&store.record);
}
