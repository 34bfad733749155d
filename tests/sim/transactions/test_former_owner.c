// A broker that has lost a topic without knowing it gets requests of transactions. The test plays
// the new owner, which opens the topic's records from the other broker.
#include "broker/parts/transactions/ack_record.h"
#include "broker/parts/transactions/pending_acks.h"
#include "broker/storage/log/cursor.h"
#include "broker/storage/storage.h"
#include "proto/pulsar/pulsar.h"
#include "tests/sim/queues/split/driver.h"

static const struct broker_txn_id txn = {.least = 7};

static struct {
    struct broker_topics *topics;  // of the new owner
    struct managed_open log;
    struct managed_cursor_open cursor;
    struct managed_add add;
    struct rt_task closed;
    struct proto_ml_position message;
    struct broker_txn_end end;
    struct broker_txn_ack ack;
    rt_err err;
    bool is_done;
} test;

static void step(struct rt_loop *loop, void (*start)(void *argument), const void *argument) {
    test.is_done = false;
    cluster_run(loop, start, (void *)(uintptr_t)argument);
    cluster_await(&test.is_done);
}

static void step_end(rt_err err) {
    test.err = err;
    test.is_done = true;
}

// THE NEW OWNER

static void on_log(struct managed_open *open, rt_err err) {
    (void)open;
    step_end(err);
}

static void log_open(void *name) {
    struct managed_options options = test.topics->options;
    options.creates = true;
    managed_ledger_open(&test.topics->storage->context, &test.log, name, &options, on_log);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    step_end(RT_OK);
}

static void log_close(void *argument) {
    (void)argument;
    rt_task_init(&test.closed, on_closed, "test.closed");
    managed_ledger_close(test.log.ledger, &test.closed);
}

static void on_cursor(struct managed_cursor_open *open, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_task_init(&test.closed, on_closed, "test.closed");
    managed_cursor_close(open->cursor, &test.closed);
}

static void cursor_take(void *argument) {
    struct managed_cursor_options options;
    (void)argument;
    managed_cursor_options_init(&options);
    managed_cursor_open(test.log.ledger, &test.cursor, "s", &options, on_cursor);
}

static void on_added(struct managed_add *add, rt_err err) {
    (void)add;
    cr_assert_eq(err, RT_OK);
    step_end(err);
}

static void record_append(void *record) {
    struct rt_buf bytes = {0};
    broker_ack_record_encode(record, &bytes);
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(test.topics->loop), NULL, rt_buf_bytes(&bytes));
    cr_assert(!managed_ledger_append(test.log.ledger, &test.add, entry, on_added));
    rt_slice_drop(&entry);
    rt_buf_fini(&bytes);
}

static void message_publish(void) {
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p")};
    uint8_t memory[64];
    struct rt_writer w = rt_writer_over(memory, sizeof(memory));
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    driver_produce("p");
    struct driver_send *send = driver_send(RT_BYTES(memory, w.written));
    cluster_await(&send->is_done);
    test.message = send->publish.add.position;
}

static const char *const flags[] = {"--transactionCoordinatorEnabled=true",
                                    "--loadBalancerSheddingEnabled=false", NULL};

static void topic_open(void) {
    driver_open(1, "{}", flags);
    message_publish();
}

static void topic_take_over(void) {
    test.topics = cluster_service(!driver.owner, 0)->topics;
    step(test.topics->loop, log_open, "public/default/persistent/t");
    cr_assert_eq(test.err, RT_OK);
    step(test.topics->loop, cursor_take, NULL);
    step(test.topics->loop, log_close, NULL);
}

// THE FORMER OWNER

static void on_ended(struct broker_txn_end *end, rt_err err) {
    (void)end;
    step_end(err);
}

static void commit(void *subscription) {
    test.end = (struct broker_txn_end){txn, .commits = true, .low_watermark = -1, .done = on_ended};
    broker_txn_end_on_subscription(driver.topic, rt_bytes_of(subscription), &test.end);
}

// The new owner may hold acknowledgements of the transaction, and would abort them later.
Test(sim_former_owner, does_not_confirm_a_commit_on_a_subscription) {
    static const char *const subscriptions[] = {"s", "new"};
    for (size_t i = 0; i < 2; i++) {
        topic_open();
        topic_take_over();
        step(driver.topic->loop, commit, subscriptions[i]);
        cr_assert_neq(test.err, RT_OK, "%s", subscriptions[i]);
        driver_close();
    }
}

static void terminated_open(void) {
    topic_open();
    driver_admin("POST", "/terminate", NULL);
}

static void shadow_open(void) {
    driver = (struct driver){0};
    cluster_open(1, flags);
    driver_admin("PUT", "-source", "{}");
    driver_adopt("{\"PULSAR.SHADOW_SOURCE\":\"" DRIVER_TOPIC "-source\"}");
    cr_assert(managed_ledger_is_shadow(driver.topic->log));
}

Test(sim_former_owner, does_not_confirm_a_commit_on_a_topic_that_takes_no_marker) {
    for (unsigned round = 0; round < 4; round++) {
        bool is_lost = round % 2;
        (round < 2 ? terminated_open : shadow_open)();
        if (is_lost) topic_take_over();
        step(driver.topic->loop, commit, "s");
        cr_assert_eq(test.err, is_lost ? RT_ELOCKED : RT_OK, "%s", rt_err_name(test.err));
        driver_close();
    }
}

static void on_acked(struct broker_txn_ack *ack, rt_err err) {
    (void)ack;
    step_end(err);
}

static struct broker_subscription *subscription(void) {
    return broker_topic_subscription(driver.topic, RT_BYTES_LITERAL("s"));
}

static void ack(void *argument) {
    const struct broker_entry_id id = {.position = test.message};
    (void)argument;
    test.ack = (struct broker_txn_ack){{.least = 8}, .ids = &id, .count = 1, .done = on_acked};
    broker_txn_ack(subscription(), &test.ack);
}

Test(sim_former_owner, does_not_discard_the_acknowledgements_of_the_new_owner) {
    topic_open();
    topic_take_over();
    const struct broker_acked_entry entry = {.position = test.message};
    step(test.topics->loop, log_open, "public/default/persistent/t-s__transaction_pending_ack");
    step(test.topics->loop, record_append,
         &(struct broker_ack_record){BROKER_ACK_OP_ACK, .id = txn, .entries = &entry, .count = 1});
    step(test.topics->loop, record_append,
         &(struct broker_ack_record){BROKER_ACK_OP_COMMIT, .id = txn});
    step(test.topics->loop, log_close, NULL);
    step(driver.topic->loop, ack, NULL);
    cluster_pass_ms(1000);
    driver_kill();
    cluster_pass_ms(1000);
    cr_assert_eq(broker_subscription_backlog(subscription()), 0);
    driver_close();
}
