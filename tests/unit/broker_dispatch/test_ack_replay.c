// When the log of acknowledgements within transactions is read, and which of its records count. The
// log itself is replaced: the linker redirects its functions here.
#include "broker/features/features.h"
#include "broker/features/transactions/ack_log.h"
#include "broker/features/transactions/pending_acks.h"
#include "tests/unit/broker_dispatch/stage.h"

static struct broker_storage storage;
static struct broker_subscription *subscription;
static struct broker_ack_log *opening;
static uint64_t trimmed;
static bool is_log_stuck, is_cursor_deleted;
static struct rt_loop *loop;

void __wrap_broker_ack_log_open(struct broker_ack_log *self, bool creates);
void __wrap_broker_ack_log_trim(struct broker_ack_log *self, uint64_t upto);
void __wrap_broker_ack_log_close(struct broker_ack_log *self, bool deletes);
void __wrap_managed_cursor_delete(struct managed_cursor *cursor, rt_err *err, struct rt_task *done);

void __wrap_broker_ack_log_open(struct broker_ack_log *self, bool creates) {
    self->creates |= creates;
    self->state = BROKER_ACK_LOG_OPENING;
    opening = self;
}

void __wrap_broker_ack_log_trim(struct broker_ack_log *self, uint64_t upto) {
    (void)self;
    trimmed = upto;
}

void __wrap_broker_ack_log_close(struct broker_ack_log *self, bool deletes) {
    (void)deletes;
    self->state = BROKER_ACK_LOG_CLOSED;
    if (is_log_stuck) return;
    rt_buf_fini(&self->name);
    rt_buf_fini(&self->subscription);
    self->events->closed(self);
}

void __wrap_managed_cursor_delete(struct managed_cursor *cursor, rt_err *err,
                                  struct rt_task *done) {
    (void)cursor;
    *err = RT_OK;
    is_cursor_deleted = true;
    rt_defer(loop, done);
}

// A subscription with a log, which is found while its topic is loaded.
static void load(struct stage *stage) {
    storage.context.records = (struct meta_records *)stage->topic.loop;
    stage->topics.storage = &storage;
    stage->topic.settings.transacts = true;
    stage->topic.state = BROKER_TOPIC_LOADING;
    broker_topic_hold(&stage->topic);  // other parts of it are being loaded
    stage_answer_records(RT_OK, "");
    subscription = stage_cursor(stage, "c");
    subscription->cursor->ledger = &stage->log;
    broker_feature_pending_acks.on_subscription_open(subscription);
}

static void begin(struct stage *stage) {
    opening = NULL;
    trimmed = 0;
    stage_open(stage);
    stage_append(stage, 2, (struct stage_message){0});
    stage_turn(stage, load);
    cr_assert(opening);
    stage->topic.state = BROKER_TOPIC_READY;
}

static bool waits(const struct stage *stage) {
    return broker_feature_pending_acks.is_dispatch_paused(
        broker_feature_of(&stage->topic, &broker_feature_pending_acks), subscription);
}

static void open_log(struct stage *stage) {
    opening->log = opening->writer.ledger = &stage->log;  // has two entries, too
    opening->cursor = &stage->cursors[STAGE_CURSORS - 1];
    opening->cursor->ledger = &stage->log;
    opening->state = BROKER_ACK_LOG_READY;
    opening->events->opened(opening);
}

// The log says that a transaction has acknowledged the first message and was committed.
static void replay(struct stage *stage) {
    const struct broker_acked_entry entry = {.position = {STAGE_LEDGER, 0}};
    struct broker_ack_record record = {.op = BROKER_ACK_OP_ACK, .entries = &entry, .count = 1};
    opening->events->record(opening, &record);
    record = (struct broker_ack_record){.op = BROKER_ACK_OP_COMMIT};
    opening->events->record(opening, &record);
    open_log(stage);
}

static void close_log(struct stage *stage) {
    broker_feature_pending_acks.before_subscription_close(subscription, false);
    stage->topic.holds = 0;
}

static void end(struct stage *stage) {
    stage_turn(stage, close_log);
    stage_close(stage);
}

static rt_err answer;
static void on_acked(struct broker_txn_ack *ack, rt_err err) {
    (void)ack;
    answer = err;
}

static void ack_again(struct stage *stage) {
    static const struct broker_entry_id id = {.position = {STAGE_LEDGER, 0}};
    static struct broker_txn_ack ack;
    (void)stage;
    ack = (struct broker_txn_ack){.id = {0, 2}, .ids = &id, .count = 1, .done = on_acked};
    broker_txn_ack(subscription, &ack);
}

// A client that was connected before the restart acknowledges what it has.
Test(broker_ack_replay, nothing_is_delivered_until_the_log_was_read) {
    struct stage stage;
    begin(&stage);
    cr_expect(waits(&stage));
    stage_turn(&stage, ack_again);
    cr_expect(waits(&stage), "the message would be delivered again");
    stage_turn(&stage, replay);
    cr_expect_not(waits(&stage));
    cr_expect(broker_acks_has(&subscription->cursor->acks, 1));
    cr_expect_eq(answer, RT_EREFUSED);
    cr_expect_eq(trimmed, 0);
    end(&stage);
}

static void seek(struct stage *stage) {
    (void)stage;
    broker_subscription_reset(subscription, 0);
}

Test(broker_ack_replay, commits_from_before_a_seek_do_not_acknowledge_again) {
    struct stage stage;
    begin(&stage);
    stage_turn(&stage, seek);
    stage_turn(&stage, replay);
    cr_expect_not(broker_acks_has(&subscription->cursor->acks, 1), "the message is lost");
    cr_expect_eq(trimmed, 2);
    end(&stage);
    begin(&stage);
    stage_turn(&stage, replay);
    stage_turn(&stage, seek);
    cr_expect_not(broker_acks_has(&subscription->cursor->acks, 1));
    cr_expect_eq(trimmed, 2, "the next owner of the topic would acknowledge it");
    end(&stage);
}

static uint64_t trimmed_at_answer;
static void on_flushed(struct managed_op *op, rt_err err) {
    (void)op;
    cr_expect_eq(err, RT_OK);
    trimmed_at_answer = trimmed;
}

static void seek_and_flush(struct stage *stage) {
    static struct managed_op op;
    seek(stage);
    broker_txn_cursor_flush(subscription, &op, on_flushed);
}

Test(broker_ack_replay, a_seek_is_confirmed_only_after_the_records_were_discarded) {
    struct stage stage;
    begin(&stage);
    trimmed_at_answer = UINT64_MAX;
    stage_turn(&stage, seek_and_flush);
    cr_expect_eq(trimmed_at_answer, UINT64_MAX, "the log is not open yet");
    stage_turn(&stage, replay);
    cr_expect_eq(trimmed_at_answer, 2);
    end(&stage);
}

// Earlier releases and Apache's brokers let subscriptions of two topics share a log.
static void replay_foreign(struct stage *stage) {
    const struct broker_acked_entry entry = {.position = {STAGE_LEDGER + 1, 0}};
    struct broker_ack_record record = {
        .op = BROKER_ACK_OP_ACK, .is_cumulative = true, .entries = &entry, .count = 1};
    opening->events->record(opening, &record);
    record = (struct broker_ack_record){.op = BROKER_ACK_OP_COMMIT, .is_cumulative = true};
    opening->events->record(opening, &record);
    open_log(stage);
}

Test(broker_ack_replay, a_position_of_another_topic_acknowledges_nothing) {
    struct stage stage;
    begin(&stage);
    stage_turn(&stage, replay_foreign);
    cr_expect_eq(subscription->cursor->acks.done, 0);
    end(&stage);
}

static struct broker_txn_end ending;
static void on_ended(struct broker_txn_end *end, rt_err err) {
    (void)end;
    answer = err;
}

static void ack_and_abort(struct stage *stage) {
    static const uint64_t left[] = {6, 5};  // of three messages
    static struct broker_txn_ack acks[2];
    open_log(stage);
    for (unsigned i = 0; i < 2; i++) {
        const struct broker_entry_id id = {.position = {STAGE_LEDGER, 0},
                                           .batch_size = 3,
                                           .unacked = &left[i],
                                           .unacked_words = 1};
        acks[i] = (struct broker_txn_ack){.id = {0, 2}, .ids = &id, .count = 1, .done = on_acked};
        broker_txn_ack(subscription, &acks[i]);
    }
    ending = (struct broker_txn_end){.id = {0, 2}, .low_watermark = -1, .done = on_ended};
    broker_txn_end_on_subscription(&stage->topic, RT_BYTES_LITERAL("c"), &ending);
}

// Consumers move messages to a dead letter topic after a number of redeliveries.
Test(broker_ack_replay, abort_counts_as_one_redelivery_of_a_batch) {
    struct stage stage;
    begin(&stage);
    answer = RT_EAGAIN;
    stage_turn(&stage, ack_and_abort);
    cr_expect_eq(answer, RT_OK);
    cr_assert(subscription->redeliveries);
    cr_expect_eq(subscription->redeliveries->count, 1);
    end(&stage);
}

static void ack_second_and_abort(struct stage *stage) {
    static const struct broker_entry_id id = {.position = {STAGE_LEDGER, 1}};
    static struct broker_txn_ack ack;
    static uint64_t txn = 2;
    ack = (struct broker_txn_ack){.id = {0, ++txn}, .ids = &id, .count = 1, .done = on_acked};
    broker_txn_ack(subscription, &ack);
    ending = (struct broker_txn_end){.id = {0, txn}, .low_watermark = -1, .done = on_ended};
    broker_txn_end_on_subscription(&stage->topic, RT_BYTES_LITERAL("c"), &ending);
}

Test(broker_ack_replay, redeliveries_are_counted_over_several_transactions) {
    struct stage stage;
    begin(&stage);
    stage_turn(&stage, open_log);
    for (unsigned i = 1; i <= 3; i++) {
        stage_turn(&stage, ack_second_and_abort);
        cr_assert(subscription->redeliveries);
        cr_expect_eq(subscription->redeliveries->count, i);
    }
    end(&stage);
}

static void ack_both_cumulatively(struct stage *stage) {
    static const struct broker_entry_id id = {.position = {STAGE_LEDGER, 1}};
    static struct broker_txn_ack ack;
    stage->subscription = subscription;
    open_log(stage);
    ack = (struct broker_txn_ack){
        .id = {0, 2}, .is_cumulative = true, .ids = &id, .count = 1, .done = on_acked};
    broker_txn_ack(subscription, &ack);
}

static void commit(struct stage *stage) {
    ending = (struct broker_txn_end){
        .id = {0, 2}, .commits = true, .low_watermark = -1, .done = on_ended};
    broker_txn_end_on_subscription(&stage->topic, RT_BYTES_LITERAL("c"), &ending);
}

// The third entry may be the last chunk of a message whose first one the transaction holds.
Test(broker_ack_replay, dispatch_waits_for_a_cumulative_ack_only_on_a_topic_with_chunks) {
    for (unsigned has_chunks = 0; has_chunks < 2; has_chunks++) {
        struct proto_ml_property mark = {RT_BYTES_LITERAL("geminga.chunks"), RT_BYTES_LITERAL("1")};
        struct stage stage;
        begin(&stage);
        stage.info.info.properties = &mark;
        stage.info.info.property_count = has_chunks;
        stage_append(&stage, 1, (struct stage_message){0});
        stage_turn(&stage, ack_both_cumulatively);
        stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 10);
        cr_expect_eq(stage.consumers[0].count, !has_chunks);
        stage_turn(&stage, commit);
        cr_expect_eq(subscription->cursor->acks.done, 2);
        cr_expect_eq(stage.consumers[0].count, 1);
        end(&stage);
    }
}

static void return_first(struct stage *stage) {
    broker_subscription_return_withheld(stage->subscription, 1);
}

// A transaction has acknowledged some messages of the batch. The consumer still has the others.
Test(broker_ack_replay, part_of_a_batch_is_delivered_again_after_an_abort) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 1, (struct stage_message){.batch = 3});
    stage_join(&stage, 0, BROKER_SUB_SHARED, 100);
    cr_expect_eq(stage.consumers[0].count, 1);
    stage_turn(&stage, return_first);
    cr_expect_eq(stage.consumers[0].count, 2);
    stage_close(&stage);
}

static void unsubscribe(struct stage *stage) {
    loop = stage->topic.loop;
    broker_topic_unsubscribe(subscription, NULL);
}

static void delete_log(struct stage *stage) {
    (void)stage;
    is_log_stuck = false;
    __wrap_broker_ack_log_close(opening, true);
}

// If the broker dies between the two, a log without a cursor would count for the next subscription
// with this name, which would then miss the messages that the log acknowledges.
Test(broker_ack_replay, log_is_deleted_before_the_cursor) {
    struct stage stage;
    begin(&stage);
    stage_turn(&stage, open_log);
    is_log_stuck = true;
    stage_turn(&stage, unsubscribe);
    cr_expect_not(is_cursor_deleted);
    stage_turn(&stage, delete_log);
    cr_expect(is_cursor_deleted);
    stage.topic.holds = 0;
    stage_close(&stage);
}
