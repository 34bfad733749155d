// A broker that has lost a topic without knowing it gets requests of transactions, or changes the
// topic's records. The test plays the new owner, which opens these records from the other broker.
#include "broker/features/transactions/ack_record.h"
#include "broker/features/transactions/pending_acks.h"
#include "broker/service/attach/transactions.h"
#include "broker/service/identity.h"
#include "broker/storage/log/cursor_internal.h"
#include "broker/storage/storage.h"
#include "proto/pulsar/pulsar.h"
#include "tests/sim/queues/split/driver.h"

static const struct broker_txn_id txn = {.least = 7};

static struct {
    struct broker_topics *topics;  // of the new owner
    struct managed_open log;
    struct managed_cursor_open cursor;
    struct managed_add add;
    struct managed_op op;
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

static void on_answered(struct service_request *request, const struct broker_refusal *refusal) {
    (void)request;
    test.err = refusal ? RT_EREFUSED : RT_OK;
}

static void on_released(struct service_request *request) {
    (void)request;
    step_end(test.err);
}

static void commit_request(void *subscription) {
    static struct service_request request = {on_answered, on_released};
    struct broker_service *service = cluster_service(driver.owner, 0);
    const struct broker_principal coordinator = {.service = service, .is_broker = true};
    const struct service_txn_outcome outcome = {txn, true, -1, rt_bytes_of(DRIVER_TOPIC),
                                                subscription};
    cr_assert_eq(service_txn_end(service, &coordinator, &outcome, &request), RT_OK);
}

// Such a broker writes no marker, so it could not notice another owner.
Test(sim_former_owner, does_not_confirm_a_commit_if_it_has_transactions_off) {
    const struct rt_bytes name = RT_BYTES_LITERAL("s");
    driver_open(1, "{}", NULL);
    for (unsigned i = 0; i < 2; i++) {
        step(cluster_service(driver.owner, 0)->topics->loop, commit_request, i ? &name : NULL);
        cr_assert_eq(test.err, RT_EREFUSED);
    }
    driver_close();
}

// A TOPIC THAT WAS DELETED AND CREATED AGAIN

static void on_changed(struct managed_op *op, rt_err err) {
    (void)op;
    step_end(err);
}

static void log_delete(void *log) {
    managed_ledger_delete(log, &test.op, on_changed);
}

static void log_change(void *log) {
    static unsigned count;
    const char *value = ++count % 2 ? "odd" : "even";
    managed_ledger_set_property(log, &test.op, RT_BYTES_LITERAL("key"), rt_bytes_of(value),
                                on_changed);
}

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    (void)open;
    step_end(err);
}

static void cursor_open(void *creates) {
    struct managed_cursor_options options;
    managed_cursor_options_init(&options);
    options.creates = creates != NULL;
    managed_cursor_open(test.log.ledger, &test.cursor, "c", &options, on_cursor_opened);
}

static void cursor_delete(void *cursor) {
    rt_task_init(&test.closed, on_closed, "test.closed");
    managed_cursor_delete(cursor, NULL, &test.closed);
}

static void cursor_close(void *cursor) {
    const struct proto_ml_property property = {RT_BYTES_LITERAL("owner"),
                                               RT_BYTES_LITERAL("former")};
    managed_cursor_set_properties(cursor, &property, 1);
    rt_task_init(&test.closed, on_closed, "test.closed");
    managed_cursor_close(cursor, &test.closed);
}

// Opens the log on this broker, or creates it.
static struct managed_ledger *log_take(unsigned broker) {
    test.topics = cluster_service(broker, 0)->topics;
    step(test.topics->loop, log_open, "public/default/persistent/again");
    cr_assert_eq(test.err, RT_OK);
    return test.log.ledger;
}

static void log_leave(struct managed_ledger *log) {
    test.log.ledger = log;
    step(log->context->loop, log_close, NULL);
}

static void entry_append(void) {
    step(test.topics->loop, record_append,
         &(struct broker_ack_record){BROKER_ACK_OP_COMMIT, .id = txn});
}

Test(sim_former_owner, leaves_the_record_of_a_new_topic_with_the_same_version_alone) {
    cluster_open(1, NULL);
    for (unsigned deletes = 0; deletes < 2; deletes++) {
        struct managed_ledger *former = log_take(0), *log;
        entry_append();
        step(cluster_service(1, 0)->topics->loop, log_delete, log = log_take(1));
        log_leave(log);
        log = log_take(1);
        entry_append();
        cr_assert_eq(log->version, former->version);
        step(former->context->loop, deletes ? log_delete : log_change, former);
        cr_expect_eq(test.err, RT_ELOCKED);
        log_leave(former);
        struct managed_ledger *next = log_take(0);
        cr_assert_eq(next->ledger_list.count, 1);
        cr_assert_eq(broker_ledger_list_at(&next->ledger_list, 0)->ledger, log->current->id);
        step(test.topics->loop, log_delete, next);
        log_leave(next);
        log_leave(log);
    }
    cluster_close();
}

Test(sim_former_owner, leaves_the_record_of_a_new_cursor_with_the_same_version_alone) {
    cluster_open(1, NULL);
    for (unsigned deletes = 0; deletes < 2; deletes++) {
        size_t count;
        struct managed_ledger *former = log_take(0);
        step(test.topics->loop, cursor_open, "creates");
        struct managed_cursor *cursor = test.cursor.cursor;
        struct managed_ledger *log = log_take(1);
        step(test.topics->loop, cursor_open, NULL);
        step(test.topics->loop, cursor_delete, test.cursor.cursor);
        step(test.topics->loop, cursor_open, "creates");
        struct managed_cursor *created = test.cursor.cursor;
        cr_assert_eq(created->version, cursor->version);
        step(former->context->loop, deletes ? cursor_delete : cursor_close, cursor);
        step(test.topics->loop, cursor_open, NULL);
        cr_assert_eq(test.err, RT_OK);
        (void)managed_cursor_properties(test.cursor.cursor, &count);
        cr_expect_eq(count, 0);
        step(test.topics->loop, cursor_delete, test.cursor.cursor);
        step(test.topics->loop, cursor_close, created);
        log_leave(former);
        log_leave(log);
    }
    cluster_close();
}

// A NEXT OWNER OF ANOTHER RELEASE

static void on_registration(struct meta_record_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    step_end(err);
}

static void registration_change(void *change) {
    static struct meta_record_op op;
    meta_record_change(broker_service_records(cluster_service(0, 0)), &op, change, on_registration);
}

static unsigned loops_without_mirrors(void) {
    unsigned count = 0;
    cluster_pass_ms(1000);
    for (unsigned i = 0; i < CLUSTER_BROKERS * CLUSTER_LOOPS; i++) {
        const struct broker_service *service =
            cluster_service(i / CLUSTER_LOOPS, i % CLUSTER_LOOPS);
        count += service->topics->storage->context.avoids_mirrors;
    }
    return count;
}

Test(sim_former_owner, begins_no_mirror_while_a_broker_of_another_release_is_registered) {
    struct meta_record_arguments change = {
        META_RECORD_CREATE, RT_BYTES_LITERAL("/loadbalance/brokers/old:8080"),
        RT_BYTES_LITERAL("{\"brokerVersionString\":\"0.3.0\"}"), .version = -1};
    cluster_open(1, NULL);
    cr_expect_eq(loops_without_mirrors(), 0);
    step(cluster_service(0, 0)->topics->loop, registration_change, &change);
    cr_expect_eq(loops_without_mirrors(), CLUSTER_BROKERS * CLUSTER_LOOPS);
    change.verb = META_RECORD_DELETE;
    step(cluster_service(0, 0)->topics->loop, registration_change, &change);
    cr_expect_eq(loops_without_mirrors(), 0);
    cluster_close();
}
