// Transactions on a topic of this broker: what readers get while transactions are open, after they
// have ended, and after a restart.
#include "broker/features/features.h"
#include "broker/features/transactions/marker.h"
#include "broker/features/transactions/stats.h"
#include "broker/features/transactions/transactions.h"
#include "tests/unit/broker_dispatch/stage.h"

enum { SENDS_MAX = 32 };

static struct broker_producer producers[2];
static struct sending {
    struct broker_publish publish;
    rt_err err;
    bool is_done;
} sent[SENDS_MAX];
static unsigned sent_count;
static struct broker_txn_end ends[SENDS_MAX];
static rt_err end_errs[SENDS_MAX];
static unsigned end_count, ended_count;

// What the next step publishes or ends.
static struct {
    unsigned producer;
    uint64_t txn;  // 0: none
    bool commits;
    int64_t low_watermark;
} next = {.low_watermark = -1};

static void on_published(struct broker_publish *publish, rt_err err) {
    struct sending *sending = rt_container_of(publish, struct sending, publish);
    sending->err = err;
    sending->is_done = true;
}

static void publish_now(struct stage *stage) {
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .txnid_least_bits = next.txn,
                                                   .has_txnid_least_bits = next.txn != 0,
                                                   .has_txnid_most_bits = next.txn != 0};
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    struct broker_entry_facts facts;
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(stage->topic.loop), NULL, rt_buf_bytes(&bytes));
    cr_assert_eq(broker_entry_facts(rt_slice_bytes(entry), &facts), RT_OK);
    sent[sent_count] = (struct sending){0};
    broker_producer_publish(&producers[next.producer], &sent[sent_count++].publish, &facts, entry,
                            on_published);
    rt_slice_drop(&entry);
    rt_buf_fini(&bytes);
}

static rt_err publish(struct stage *stage, uint64_t txn) {
    next.txn = txn;
    stage_turn(stage, publish_now);
    cr_assert(sent[sent_count - 1].is_done);
    return sent[sent_count - 1].err;
}

static void on_ended(struct broker_txn_end *end, rt_err err) {
    end_errs[end - ends] = err;
    ended_count++;
}

static void end_now(struct stage *stage) {
    struct broker_txn_end *end = &ends[end_count++];
    *end = (struct broker_txn_end){.id = {0, next.txn},
                                   .commits = next.commits,
                                   .low_watermark = next.low_watermark,
                                   .done = on_ended};
    broker_txn_end_on_topic(&stage->topic, end);
}

static void finish(struct stage *stage, uint64_t txn, bool commits) {
    next.txn = txn;
    next.commits = commits;
    stage_turn(stage, end_now);
    cr_assert_eq(ended_count, end_count);
    cr_expect_eq(end_errs[end_count - 1], RT_OK);
}

static void begin_now(struct stage *stage) {
    stage->topic.settings.transacts = true;
    stage->topic.name.is_persistent = true;
    for (unsigned i = 0; i < 2; i++) {
        producers[i] =
            (struct broker_producer){.topic = &stage->topic, .state = BROKER_PRODUCER_IN};
        rt_list_init(&producers[i].publishes);
    }
}

static void begin(struct stage *stage) {
    stage_open(stage);
    stage_turn(stage, begin_now);
    stage_join(stage, 0, BROKER_SUB_SHARED, 100);
}

static void producers_free(struct stage *stage) {
    (void)stage;
    for (unsigned i = 0; i < 2; i++) rt_free(producers[i].in);
}

static void close_all(struct stage *stage) {
    stage_turn(stage, producers_free);
    stage_close(stage);
}

static void expect(const struct stage *stage, unsigned consumer, const uint64_t *ordinals,
                   unsigned count) {
    const struct stage_consumer *at = &stage->consumers[consumer];
    cr_assert_eq(at->count, count, "%u instead of %u", at->count, count);
    for (unsigned i = 0; i < count; i++)
        cr_expect_eq(at->received[i], ordinals[i], "%u: %llu", i,
                     (unsigned long long)at->received[i]);
}

// The ordinals that the consumer has received so far.
#define EXPECT(stage, consumer, ...)                         \
    expect(stage, consumer, (const uint64_t[]){__VA_ARGS__}, \
           sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))

Test(broker_transaction_buffer, open_transaction_holds_back_all_later_messages) {
    struct stage stage;
    begin(&stage);
    cr_assert_eq(publish(&stage, 0), RT_OK);
    cr_assert_eq(publish(&stage, 7), RT_OK);
    cr_assert_eq(publish(&stage, 0), RT_OK);
    cr_assert_eq(publish(&stage, 8), RT_OK);
    EXPECT(&stage, 0, 1);
    stage_is_blocked_by(&stage, BROKER_BLOCK_TRANSACTION);
    finish(&stage, 8, true);
    EXPECT(&stage, 0, 1);
    finish(&stage, 7, true);
    EXPECT(&stage, 0, 1, 2, 3, 4);
    close_all(&stage);
}

static void load_now(struct stage *stage) {
    static struct proto_ml_property property;
    broker_features_destroy(&stage->topic);
    stage->topic.held_from = 0;
    property = (struct proto_ml_property){RT_BYTES_LITERAL("geminga.transactions"),
                                          rt_bytes_of(stage->property)};
    stage->info.info.properties = &property;
    stage->info.info.property_count = 1;
    broker_feature_transactions.on_topic_load(&stage->topic, false);
}

Test(broker_transaction_buffer, aborted_messages_are_never_delivered) {
    struct stage stage;
    begin(&stage);
    cr_assert_eq(publish(&stage, 7), RT_OK);
    cr_assert_eq(publish(&stage, 0), RT_OK);
    cr_assert_eq(publish(&stage, 8), RT_OK);
    finish(&stage, 7, false);  // entry 4
    EXPECT(&stage, 0, 2);
    stage_nack(&stage, 0, 2);
    EXPECT(&stage, 0, 2, 2);
    stage_leave(&stage, 0);
    stage_turn(&stage, load_now);
    stage_join(&stage, 1, BROKER_SUB_EXCLUSIVE, 100);
    EXPECT(&stage, 1, 2);
    finish(&stage, 8, true);
    EXPECT(&stage, 1, 2, 3);
    close_all(&stage);
}

// The position from which the log is replayed moves on with each new ledger.
static void roll_now(struct stage *stage) {
    broker_feature_transactions.on_ledger_rollover(&stage->topic);
}

Test(broker_transaction_buffer, aborts_before_the_replayed_part_of_the_log_are_found) {
    struct stage stage;
    begin(&stage);
    stage_leave(&stage, 0);
    cr_assert_eq(publish(&stage, 7), RT_OK);
    finish(&stage, 7, false);
    cr_assert_eq(publish(&stage, 0), RT_OK);
    stage_turn(&stage, roll_now);
    cr_expect_str_eq(stage.property, "7:2");
    stage_turn(&stage, load_now);
    stage_join(&stage, 1, BROKER_SUB_SHARED, 100);
    EXPECT(&stage, 1, 3);
    close_all(&stage);
}

Test(broker_transaction_buffer, old_parts_of_the_log_are_read_beside_new_transactions) {
    struct stage stage;
    begin(&stage);
    stage_leave(&stage, 0);
    cr_assert_eq(publish(&stage, 7), RT_OK);
    finish(&stage, 7, false);
    stage_turn(&stage, roll_now);
    stage_turn(&stage, load_now);
    stage_hold_read(2);  // the first one is for the consumer
    stage_join(&stage, 1, BROKER_SUB_SHARED, 100);
    cr_expect_eq(publish(&stage, 8), RT_OK);
    finish(&stage, 8, true);
    expect(&stage, 1, NULL, 0);
    stage_turn(&stage, stage_release_read);
    EXPECT(&stage, 1, 3);
    close_all(&stage);
}

static void look_after_now(struct stage *stage) {
    broker_feature_transactions.on_periodic_check(stage->topic.features);
}

Test(broker_transaction_buffer, committed_transactions_do_not_use_up_the_memory) {
    const struct broker_txn_id id = {0, 7};
    struct proto_ml_position first;
    bool is_aborted;
    struct stage stage;
    begin(&stage);
    cr_assert_eq(publish(&stage, 7), RT_OK);
    finish(&stage, 7, true);
    cr_expect(broker_txn_is_on_topic(&stage.topic, &id, &first, &is_aborted));
    stage_leave(&stage, 0);
    stage_append(&stage, 10001, (struct stage_message){0});
    stage_turn(&stage, look_after_now);
    cr_expect_not(broker_txn_is_on_topic(&stage.topic, &id, &first, &is_aborted));
    close_all(&stage);
}

Test(broker_transaction_buffer, end_is_idempotent_and_late_messages_are_refused) {
    struct stage stage;
    begin(&stage);
    cr_assert_eq(publish(&stage, 7), RT_OK);
    finish(&stage, 7, true);
    finish(&stage, 7, true);
    finish(&stage, 9, true);  // it was registered here, and sent nothing
    cr_expect_eq(broker_ledger_list_last(&stage.log.ledger_list), 3, "one marker for each");
    cr_expect_eq(publish(&stage, 7), RT_EREFUSED);
    cr_expect_eq(publish(&stage, 9), RT_EREFUSED);
    cr_expect_eq(publish(&stage, 10), RT_OK);
    close_all(&stage);
}

// While transaction 0 of a coordinator is open, its watermark is -1, and refuses nothing.
Test(broker_transaction_buffer, transactions_that_the_coordinator_has_forgotten_are_aborted) {
    struct stage stage;
    begin(&stage);
    cr_assert_eq(publish(&stage, 3), RT_OK);
    cr_assert_eq(publish(&stage, 6), RT_OK);
    finish(&stage, 6, true);
    cr_expect_eq(publish(&stage, 2), RT_OK);
    expect(&stage, 0, NULL, 0);
    next.low_watermark = 4;
    finish(&stage, 6, true);
    next.low_watermark = -1;
    EXPECT(&stage, 0, 2);
    cr_expect_eq(publish(&stage, 4), RT_EREFUSED);
    cr_expect(strstr(stage.hand.log, "coordinator has forgotten"));
    close_all(&stage);
}

// A terminated topic takes no markers, so the outcome is in the topic's record.
static void reload_now(struct stage *stage) {
    static struct proto_ml_property properties[] = {
        {RT_BYTES_LITERAL("geminga.transactions"), RT_BYTES_LITERAL("7:-1")},
        {RT_BYTES_LITERAL("geminga.transaction.0:7"), RT_BYTES_LITERAL("abort")}};
    broker_features_destroy(&stage->topic);
    stage->topic.held_from = 0;
    stage->info.info.properties = properties;
    stage->info.info.property_count = 2;
    broker_feature_transactions.on_topic_load(&stage->topic, false);
}

Test(broker_transaction_buffer, transactions_end_on_a_terminated_topic) {
    struct stage stage;
    begin(&stage);
    cr_assert_eq(publish(&stage, 7), RT_OK);
    cr_assert_eq(publish(&stage, 0), RT_OK);
    stage.info.info.has_terminated = true;
    finish(&stage, 7, false);
    cr_expect_str_eq(stage.property, "abort");
    EXPECT(&stage, 0, 2);
    stage_leave(&stage, 0);
    stage_turn(&stage, reload_now);
    stage_join(&stage, 1, BROKER_SUB_SHARED, 100);
    EXPECT(&stage, 1, 2);
    close_all(&stage);
}

// Only the first transaction of a topic waits until the topic's record was written. Other producers
// go on.
static void first_ones_now(struct stage *stage) {
    next.txn = 7;
    publish_now(stage);
    next.txn = 0;
    publish_now(stage);
    next.producer = 1;
    publish_now(stage);
    next.producer = 0;
}

Test(broker_transaction_buffer, messages_of_a_waiting_producer_keep_their_order) {
    struct stage stage;
    begin(&stage);
    stage_turn(&stage, first_ones_now);
    cr_expect_eq(sent[2].publish.position.entry, 0);
    cr_expect_eq(sent[0].publish.position.entry, 1);
    cr_expect_eq(sent[1].publish.position.entry, 2);
    EXPECT(&stage, 0, 1);
    cr_expect_str_eq(stage.property, "7:-1");
    close_all(&stage);
}

Test(broker_transaction_buffer, markers_have_the_bytes_of_pulsar) {
    static const char *const expected[] = {
        "0e01d4f17e760000002e0a1170756c7361722e74786e2e6d61726b657210ffffffffffffffffff0118"
        "80d095ffbc31a00116b00105b80101",
        "0e016cf40b2e0000002e0a1170756c7361722e74786e2e6d61726b657210ffffffffffffffffff0118"
        "80d095ffbc31a00115b00105b80101"};
    const struct broker_txn_id id = {1, 5};
    for (int commits = 0; commits < 2; commits++) {
        struct rt_buf entry = {0}, text = {0};
        broker_txn_marker_encode(&id, commits, 1700000000000, &entry);
        for (size_t i = 0; i < entry.size; i++) rt_buf_print(&text, "%02x", entry.data[i]);
        cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(expected[commits])), "%.*s",
                  (int)text.size, (const char *)text.data);
        rt_buf_fini(&text);
        rt_buf_fini(&entry);
    }
}
