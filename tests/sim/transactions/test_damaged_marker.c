// An entry, mostly the marker of a transaction, is damaged in every replica of a loaded topic.
#include "broker/features/transactions/stats.h"
#include "broker/features/transactions/transactions.h"
#include "broker/service/backlogs/backlog.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/storage/log/origin.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/queue_topic.h"
#include "proto/pulsar/pulsar.h"
#include "runtime/account.h"
#include "tests/sim/queues/split/driver.h"

static const struct broker_txn_id txn = {.least = 7};
static uint64_t damaged;  // an ordinal in the driver's topic; 0: none
static managed_read_done_fn *damaged_done;
static bool has_ended;
static struct {
    uint64_t last;  // the entries up to this ordinal cannot be read
    rt_err err;
} absent;

__typeof__(managed_ledger_read) __real_managed_ledger_read, __wrap_managed_ledger_read;

static void on_damaged_read(struct managed_read *read, rt_err err) {
    (void)err;
    damaged_done(read, RT_ECORRUPT);
}

static void on_absent_read(struct rt_task *task) {
    struct managed_read *read = rt_container_of(task, struct managed_read, finish);
    read->done(read, read->err);
}

void __wrap_managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                                managed_read_done_fn *done) {
    bool is_ours =
        rt_bytes_starts_with(rt_bytes_of(managed_ledger_path(ledger)),
                             RT_BYTES_LITERAL("/managed-ledgers/public/default/persistent/t"));
    if (is_ours && absent.last && read->first <= absent.last) {
        *read = (struct managed_read){.first = read->first,
                                      .done = done,
                                      .err = absent.err,
                                      .gone = absent.err == RT_ENOTFOUND ? absent.last : 0};
        rt_task_init(&read->finish, on_absent_read, "test.read");
        return rt_defer(driver.topic->loop, &read->finish);
    }
    if (is_ours && damaged) {
        read->count_max = 1;
        if (read->first == damaged) {
            damaged_done = done;
            done = on_damaged_read;
        }
    }
    __real_managed_ledger_read(ledger, read, done);
}

// Number 0: outside of transactions.
static void message_publish(uint64_t number) {
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .txnid_least_bits = number,
                                                   .has_txnid_least_bits = number != 0,
                                                   .has_txnid_most_bits = number != 0};
    uint8_t memory[64];
    struct rt_writer w = rt_writer_over(memory, sizeof(memory));
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    if (!driver.is_producing) driver_produce("p");
    struct driver_send *send = driver_send(RT_BYTES(memory, w.written));
    cluster_await(&send->is_done);
    cr_assert_eq(send->err, RT_OK);
}

static void on_ended(struct broker_txn_end *end, rt_err err) {
    (void)end;
    cr_assert_eq(err, RT_OK);
    has_ended = true;
}

static void end_send(void *end) {
    broker_txn_end_on_topic(driver.topic, end);
}

static void end_await(struct broker_txn_id id, bool commits, int64_t low_watermark) {
    struct broker_txn_end end = {id, .commits = commits, .low_watermark = low_watermark,
                                 .done = on_ended};
    has_ended = false;
    cluster_run(driver.topic->loop, end_send, &end);
    cluster_await(&has_ended);
}

static void commit(struct broker_txn_id id, int64_t low_watermark) {
    end_await(id, true, low_watermark);
}

Test(sim_damaged_marker, a_low_watermark_does_not_abort_the_transaction) {
    static const char *const flags[] = {"--transactionCoordinatorEnabled=true",
                                        "--loadBalancerSheddingEnabled=false", NULL};
    struct proto_ml_position first;
    bool is_aborted;
    driver_open(1, "{}", flags);
    message_publish(txn.least);
    commit(txn, -1);
    damaged = 2;
    driver_kill();
    commit((struct broker_txn_id){.least = txn.least + 1}, (int64_t)txn.least);
    cluster_pass_ms(5000);
    cr_assert(broker_txn_is_on_topic(driver.topic, &txn, &first, &is_aborted));
    cr_assert_not(is_aborted);
    commit(txn, -1);
    driver_consume(BROKER_SUB_EXCLUSIVE);
    driver_flow(1);
    driver_await_deliveries(1);
    driver_close();
}

// MARKERS BEFORE THE PART OF THE LOG THAT A LOAD READS

static void roll(void *argument) {
    (void)argument;
    managed_ledger_roll(driver.topic->log);
}

// Only the fourth end of a transaction is followed by a snapshot.
static void topic_open(const char *flag) {
    static const char *flags[] = {"--transactionCoordinatorEnabled=true",
                                  "--loadBalancerSheddingEnabled=false",
                                  "--transactionBufferSnapshotMinTimeInMillis=3600000",
                                  "--transactionBufferSnapshotMaxTransactionCount=4",
                                  NULL,
                                  NULL};
    flags[4] = flag;
    driver_open(1, "{}", flags);
}

static void ledger_end(uint64_t damaged_ordinal) {
    cluster_run(driver.topic->loop, roll, NULL);
    cluster_pass_ms(500);
    damaged = damaged_ordinal;
}

// Entries 1 to 3 are messages of the transactions 6 to 8, and 4 to 6 their markers. Only 7 aborts.
static void backlog_open(uint64_t damaged_ordinal, const char *flag) {
    topic_open(flag);
    for (uint64_t number = 6; number <= 8; number++) message_publish(number);
    for (uint64_t number = 6; number <= 8; number++)
        end_await((struct broker_txn_id){.least = number}, number != txn.least, -1);
    message_publish(0);
    ledger_end(damaged_ordinal);
}

// Returns the entry ids that a new consumer gets, as bits.
static unsigned delivered(void) {
    unsigned entries = 0;
    driver_consume(BROKER_SUB_EXCLUSIVE);
    driver_flow(10);
    cluster_pass_ms(3000);
    for (unsigned i = 0; i < driver.delivery_count; i++)
        entries |= 1U << driver.deliveries[i].position.entry;
    return entries;
}

static unsigned delivered_after_load(void) {
    driver_kill();
    return delivered();
}

Test(sim_damaged_marker, readers_wait_until_an_operator_aborts_the_transaction) {
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    backlog_open(5, NULL);
    cr_assert_eq(delivered_after_load(), 1);
    (void)broker_subscription_blocked_reason(driver.consumer.subscription, whys);
    cr_assert_str_eq(broker_block_name(whys[0].block), "unknownOutcome");
    // A new snapshot must not make the transaction look committed.
    for (uint64_t number = 10; number < 14; number++)
        commit((struct broker_txn_id){.least = number}, 9);
    cluster_pass_ms(1000);
    cr_assert_eq(delivered_after_load(), 1);
    cr_assert_eq(
        cluster_admin(driver.owner, "POST",
                      "/admin/v3/transactions/abortTransactionOnTopic/public/default/t/0/7", NULL) /
            100,
        2);
    driver_await_deliveries(2);
    cr_assert_eq(driver.deliveries[1].position.entry, 2);
    cr_assert_eq(delivered_after_load(), 1 | 4);
    driver_close();
}

Test(sim_damaged_marker, messages_without_an_outcome_are_skipped_if_the_operator_permits_it) {
    backlog_open(5, "--autoSkipNonRecoverableData=true");
    cr_assert_eq(delivered_after_load(), 1 | 4);
    driver_close();
}

Test(sim_damaged_marker, a_damaged_message_holds_back_no_earlier_transaction) {
    backlog_open(3, NULL);
    cr_assert_eq(delivered_after_load(), 1);
    cr_assert(driver.consumer.subscription->is_unreadable);
    driver_close();
}

Test(sim_damaged_marker, a_commit_that_the_topic_has_forgotten_is_read_again) {
    const struct broker_txn_id first = {.least = 6};
    topic_open(NULL);
    message_publish(first.least);
    message_publish(txn.least);
    end_await(txn, false, -1);
    message_publish(0);
    message_publish(8);
    commit(first, -1);
    ledger_end(3);
    driver_kill();
    commit(first, (int64_t)first.least);
    cr_assert_eq(delivered(), 1);
    driver_close();
}

// The snapshot that follows a load has to come from a replay, which passes the first ledger by.
static void return_check(rt_err err, bool is_reloaded) {
    backlog_open(0, "--autoSkipNonRecoverableData=true");
    driver_kill();
    absent.last = 7;
    absent.err = err;
    for (uint64_t number = 10; number < 14; number++)
        commit((struct broker_txn_id){.least = number}, 9);
    cluster_pass_ms(3000);
    absent.last = 0;
    unsigned entries = is_reloaded ? delivered_after_load() : delivered();
    cr_assert_eq(entries, 1 | 4 | 64, "%x", entries);
    driver_close();
}

Test(sim_damaged_marker, an_archived_ledger_that_returns_shows_no_aborted_message) {
    return_check(RT_EUNSUPPORTED, false);
}

Test(sim_damaged_marker, a_snapshot_says_nothing_about_an_archived_ledger) {
    return_check(RT_EUNSUPPORTED, true);
}

Test(sim_damaged_marker, a_missing_ledger_that_returns_shows_no_aborted_message) {
    return_check(RT_ENOTFOUND, false);
}

Test(sim_damaged_marker, a_snapshot_says_nothing_about_a_missing_ledger) {
    return_check(RT_ENOTFOUND, true);
}

// A SHADOW TOPIC

// Makes a new shadow of the driver's topic the one from which the driver consumes.
static void shadow_adopt(void) {
    driver_admin("PUT", "-shadow", "{\"PULSAR.SHADOW_SOURCE\":\"" DRIVER_TOPIC "\"}");
    driver_admin("PUT", "-shadow/subscription/s", "{\"ledgerId\":-1,\"entryId\":-1}");
    driver.topic = cluster_topic(cluster_owner(DRIVER_TOPIC "-shadow"), DRIVER_TOPIC "-shadow");
}

Test(sim_damaged_marker, a_shadow_finds_the_markers_behind_a_damaged_entry) {
    backlog_open(3, NULL);
    shadow_adopt();
    cr_assert_eq(delivered(), 1);
    cr_assert(driver.consumer.subscription->is_unreadable);
    damaged = 0;
    cluster_pass_ms(120000);
    cr_assert_eq(driver.delivery_count, 3);
    cr_assert_eq(driver.deliveries[1].position.entry, 2);
    driver_close();
}

Test(sim_damaged_marker, a_shadow_waits_while_the_marker_itself_is_damaged) {
    backlog_open(5, NULL);
    shadow_adopt();
    cr_assert_eq(delivered(), 1);
    cluster_pass_ms(120000);
    cr_assert_eq(driver.delivery_count, 1);
    damaged = 0;
    driver_await_deliveries(3);
    cr_assert_eq(driver.deliveries[1].position.entry, 2);
    driver_close();
}

static void brokers_restart(const char *const *flags) {
    cluster.flags = flags;
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    driver_kill();
}

Test(sim_damaged_marker, a_shadow_passes_an_open_transaction_only_without_coordinators) {
    static const char *const off[] = {"--loadBalancerSheddingEnabled=false", NULL};
    for (unsigned is_on_again = 0; is_on_again < 2; is_on_again++) {
        topic_open(NULL);
        const char *const *on = cluster.flags;
        for (uint64_t number = 6; number <= 8; number++) message_publish(number);
        commit((struct broker_txn_id){.least = 8}, -1);
        end_await(txn, false, -1);
        message_publish(0);
        brokers_restart(off);
        if (is_on_again) brokers_restart(on);
        shadow_adopt();
        cr_assert_eq(delivered(), is_on_again ? 0 : 4 | 32);
        driver_close();
    }
}

Test(sim_damaged_marker, a_shadow_without_coordinators_hides_an_abort_whose_marker_is_damaged) {
    static const char *const off[] = {"--loadBalancerSheddingEnabled=false",
                                      "--autoSkipNonRecoverableData=true", NULL};
    backlog_open(5, NULL);
    brokers_restart(off);
    shadow_adopt();
    cr_assert_eq(delivered(), 1 | 4);
    damaged = 0;
    cluster_pass_ms(120000);
    cr_assert_eq(driver.delivery_count, 3);
    cr_assert_eq(driver.deliveries[2].position.entry, 6);
    driver_close();
}

// THE COUNT OF A QUEUE WITH A LENGTH LIMIT

enum { BATCH_SIZE = 10 };

static struct {
    struct broker_backlog *backlog;
    struct broker_backlog_cache cache;
    uint64_t ready;
    struct broker_backlog_counts counts;
    bool is_open, is_closed, has_changed, awaits_count, has_counted;
} queue;

static void on_queue_opened(void *context, int64_t note, bool is_exact) {
    (void)context, (void)note, (void)is_exact;
    queue.is_open = true;
}

static void on_queue_changed(void *context) {
    (void)context;
    queue.has_changed = true;
}

static void on_queue_closed(void *context) {
    (void)context;
    queue.is_closed = true;
}

static void queue_begin(void *service) {
    static const struct broker_backlog_events events = {
        .opened = on_queue_opened, .changed = on_queue_changed, .closed = on_queue_closed};
    const struct broker_backlog_options options = {.topic = RT_BYTES_LITERAL(DRIVER_TOPIC),
                                                   .queue_id = 1,
                                                   .needs_count = true,
                                                   .cache = &queue.cache,
                                                   .events = &events};
    broker_backlog_cache_init(&queue.cache, rt_loop_current());
    queue.backlog = broker_backlog_open(service, &options);
}

static void queue_open(void) {
    queue.is_open = queue.is_closed = false;
    cluster_run(driver.topic->loop, queue_begin,
                cluster_service(driver.owner, rt_loop_index(driver.topic->loop)));
    cluster_await(&queue.is_open);
}

static void queue_end(void *unused) {
    (void)unused;
    broker_backlog_close(queue.backlog);
}

static void queue_close(void) {
    cluster_run(driver.topic->loop, queue_end, NULL);
    cluster_await(&queue.is_closed);
}

static void queue_ask(void *unused) {
    (void)unused;
    queue.awaits_count = broker_backlog_awaits_count(queue.backlog);
    queue.ready = broker_backlog_counts(queue.backlog).ready;
    queue.has_changed = false;
}

static void count_expect(uint64_t ready, bool awaits_count) {
    cluster_run(driver.topic->loop, queue_ask, NULL);
    cr_assert_eq(queue.ready, ready, "%d are ready", (int)queue.ready);
    cr_assert_eq(queue.awaits_count, awaits_count);
}

static void answer_ask(void *unused) {
    (void)unused;
    queue.counts = broker_backlog_counts(queue.backlog);
    queue.has_counted = broker_backlog_has_counted(queue.backlog, queue.counts.end);
    queue.has_changed = false;
}

// A request is answered at once, with this count.
static void answer_expect(int64_t ready, bool is_estimate) {
    cluster_run(driver.topic->loop, answer_ask, NULL);
    cr_assert(queue.has_counted && !queue.counts.is_recounting);
    cr_assert_eq(queue.counts.is_estimate, is_estimate);
    cr_assert_eq((int64_t)queue.counts.ready + queue.counts.correction, ready, "%d and %d",
                 (int)queue.counts.ready, (int)queue.counts.correction);
}

static void queue_fill(unsigned batches) {
    static const uint8_t message[] = {0, 0, 0, 2, 3 << 3, 0};  // its metadata says: no payload
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .num_messages_in_batch = BATCH_SIZE,
                                                   .has_num_messages_in_batch = true};
    uint8_t payload[BATCH_SIZE * sizeof(message)], memory[256];
    struct rt_writer w = rt_writer_over(memory, sizeof(memory));
    for (size_t i = 0; i < sizeof(payload); i++) payload[i] = message[i % sizeof(message)];
    proto_pulsar_entry_encode(&metadata, RT_BYTES(payload, sizeof(payload)), &w);
    rt_write_bytes(&w, RT_BYTES(payload, sizeof(payload)));
    topic_open("--acknowledgmentAtBatchIndexLevelEnabled=true");
    queue_open();
    driver_admin("PUT", "/properties", "{\"queue.mode\":\"false\"}");  // keeps batches whole
    driver_produce("p");
    for (unsigned i = 0; i < batches; i++)
        cluster_await(&driver_send(RT_BYTES(memory, w.written))->is_done);
    cluster_pass_ms(1000);
    count_expect((uint64_t)batches * BATCH_SIZE, false);
}

static void four_acknowledge(void *unused) {
    const uint64_t left = (1u << BATCH_SIZE) - (1u << 4);
    (void)unused;
    broker_subscription_ack_upto(
        broker_topic_subscription(driver.topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION)), 1,
        &left, 1);
}

// The second of three batches cannot be read, and passes for one message, as does the third.
static void stalled_queue_load(void) {
    queue_fill(3);
    queue_close();
    cluster_run(driver.topic->loop, four_acknowledge, NULL);
    driver_unload();
    damaged = 2;
    queue_open();
    count_expect(8, true);
}

Test(sim_damaged_marker, a_queue_awaits_its_count_after_a_load_with_a_partly_acknowledged_batch) {
    stalled_queue_load();
    damaged = 0;
    cluster_pass_ms(3000);
    cr_assert(queue.has_changed);
    count_expect(26, false);
    queue_close();
    driver_close();
}

Test(sim_damaged_marker, a_queue_stops_awaiting_a_count_that_stalls) {
    stalled_queue_load();
    cluster_pass_ms(25000);
    count_expect(8, false);
    damaged = 0;
    cluster_pass_ms(3000);
    count_expect(26, false);
    queue_close();
    driver_close();
}

// The estimate lacks the four acknowledgements from the time when the queue was closed.
Test(sim_damaged_marker, the_last_complete_count_answers_while_a_count_stalls) {
    stalled_queue_load();
    cluster_run(driver.topic->loop, answer_ask, NULL);
    cr_assert(!queue.has_counted && queue.counts.is_recounting);
    cluster_pass_ms(10000);
    cr_assert(queue.has_changed);
    answer_expect(30, true);
    damaged = 0;
    cluster_pass_ms(15000);
    answer_expect(26, false);
    queue_close();
    driver_close();
}

static void entry_acknowledge(void *ordinal) {
    (void)broker_subscription_ack(
        broker_topic_subscription(driver.topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION)),
        *(const uint64_t *)ordinal, NULL, 0);
}

// With scarce memory the newest entries have no weights, so each acknowledgement restarts the
// count.
Test(sim_damaged_marker, no_request_waits_while_others_keep_restarting_the_count) {
    enum { BATCHES = 500, ACKS = 20 };
    queue_fill(BATCHES);
    struct rt_budget *state = rt_state_budget(driver.topic->loop, driver.topic->account);
    const size_t filler = rt_budget_room(state) / 2;
    rt_budget_charge(state, filler);
    uint64_t last = BATCHES;
    cluster_run(driver.topic->loop, entry_acknowledge, &last);
    count_expect(BATCHES - 1, true);  // the first change by others is counted while requests wait
    cluster_pass_ms(1000);
    while (--last >= BATCHES - ACKS) {
        cluster_run(driver.topic->loop, entry_acknowledge, &last);
        answer_expect((int64_t)(last - 1) * BATCH_SIZE, true);
        cluster_pass_ms(1000);
        answer_expect((int64_t)(last - 1) * BATCH_SIZE, false);
    }
    queue_close();
    rt_budget_release(state, filler);
    driver_close();
}

static size_t state_used(void) {
    return rt_budget_used(rt_state_budget(driver.topic->loop, driver.topic->account));
}

// With scarce memory most weights are read only when the acknowledgements come near.
Test(sim_damaged_marker, the_weights_of_a_queue_stay_within_the_tenants_memory) {
    enum { BATCHES = 500, SCARCE_MAX = 65 << 10 };
    for (unsigned is_scarce = 0; is_scarce < 2; is_scarce++) {
        queue_fill(BATCHES);
        struct rt_budget *state = rt_state_budget(driver.topic->loop, driver.topic->account);
        const size_t filler = is_scarce ? rt_budget_room(state) / 2 : 0;
        rt_budget_charge(state, filler);
        const size_t before = state_used();
        driver_admin("POST", "/subscription/" BROKER_QUEUE_SUBSCRIPTION "/skip/1", NULL);
        count_expect(BATCHES - 1, true);
        cluster_pass_ms(1000);
        cr_assert_gt(state_used(), before);
        cr_assert_eq(state_used() - before <= SCARCE_MAX, is_scarce, "%zu", state_used() - before);
        for (uint64_t left = BATCHES - 1; left > 10; left -= 10) {
            count_expect(left * BATCH_SIZE, false);
            driver_admin("POST", "/subscription/" BROKER_QUEUE_SUBSCRIPTION "/skip/10", NULL);
            cluster_pass_ms(100);
        }
        queue_close();
        cr_assert_leq(state_used(), before);
        rt_budget_release(state, filler);
        driver_close();
    }
}
