// A transaction coordinator whose log, metadata service and participants fail at any step, and that
// other brokers take over. No transaction has two outcomes, none is stuck, and no number is given
// out twice.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/coordinators/transactions/coordinator.h"
#include "runtime/random.h"
#include "tests/lib/hand_machine.h"
#include "tests/lib/seeds.h"
#include "tests/sim/managed/storage.h"

enum {
    SEEDS = 500,
    STEPS = 150,
    STEP_MS = 50,
    TOPICS = 5,
    TXNS = STEPS,
    TIMEOUT_MS = 8000,
    WAIT_TIMEOUT_MS = 120000
};

enum outcome { UNKNOWN, COMMITTED, ABORTED };

static const char *const topics[TOPICS] = {"t0", "t1", "t2", "t3", "t4"};

// What clients and participants know about a transaction.
struct known {
    bool exists;
    enum outcome asked, told;  // by the client; to any participant
    enum outcome done;         // answer to the client
    bool has_joined[TOPICS], is_told[TOPICS];
};

struct broker {
    struct txn_coordinator coordinator;
    struct rt_task closed;
    bool is_closing, is_over, has_failed;
};

static struct {
    struct hand_machine hand;
    struct storage storage;
    struct managed_context context;
    struct managed_options options;
    struct rt_random random;
    struct txn_transport transport;
    struct txn_participants *participants;
    struct broker *brokers[STEPS * 4];  // the last one is the owner; others may not know it yet
    unsigned broker_count, away;        // away: bits of topics that do not answer
    struct known txns[TXNS * 2];
    unsigned requests, committed, aborted;
    bool batches, skips_lost;
    struct broker_recovery recovery;
    const char *broken;
} world;

// PARTICIPANTS

struct sending {
    struct txn_sending base;
    struct rt_timer timer;
    bool fails;
};

static unsigned topic_of(const struct txn_notice *notice) {
    return (unsigned)(notice->topic[1] - '0');
}

static void notice_take(const struct txn_notice *notice) {
    struct known *txn = &world.txns[notice->sequence];
    enum outcome outcome = notice->commits ? COMMITTED : ABORTED;
    if (txn->told && txn->told != outcome) world.broken = "a transaction has two outcomes";
    if (txn->asked != COMMITTED && outcome == COMMITTED)
        world.broken = "a transaction committed that no client has committed";
    if (notice->low_watermark >= (int64_t)notice->sequence)
        world.broken = "the low watermark is above the transaction that ends";
    txn->told = outcome;
    txn->is_told[topic_of(notice)] = true;
}

static void on_answer(struct rt_timer *timer) {
    struct sending *sending = rt_container_of(timer, struct sending, timer);
    struct txn_notice *notice = sending->base.notice;
    bool fails = sending->fails;
    rt_free(sending);
    txn_sending_done(notice, fails ? "no answer" : NULL);
}

// A participant may do what it is told, although its answer is lost.
static struct txn_sending *send(struct txn_transport *transport, struct txn_notice *notice) {
    struct sending *sending = RT_NEW(struct sending);
    bool is_away = world.away >> topic_of(notice) & 1;
    (void)transport;
    sending->base.notice = notice;
    sending->fails = is_away || !rt_random_below(&world.random, 10);
    if (!sending->fails || (!is_away && rt_random_below(&world.random, 2))) notice_take(notice);
    rt_timer_init(&sending->timer, world.context.loop, on_answer, "participant");
    rt_timer_after(&sending->timer, rt_random_below(&world.random, 200) * RT_NS_PER_MS);
    return &sending->base;
}

static void cancel(struct txn_transport *transport, struct txn_sending *base) {
    struct sending *sending = rt_container_of(base, struct sending, base);
    (void)transport;
    rt_timer_cancel(&sending->timer);
    rt_free(sending);
}

// BROKERS

static void on_closed(struct rt_task *task) {
    rt_container_of(task, struct broker, closed)->is_over = true;
}

static void broker_close(struct broker *broker) {
    if (broker->is_closing) return;
    broker->is_closing = true;
    rt_task_init(&broker->closed, on_closed, "closed");
    txn_coordinator_close(&broker->coordinator, &broker->closed);
}

static void on_failed(struct txn_coordinator *coordinator, rt_err err, const char *why) {
    struct broker *broker = rt_container_of(coordinator, struct broker, coordinator);
    (void)err;
    (void)why;
    broker->has_failed = true;
    broker_close(broker);
}

static void on_ready(struct txn_coordinator *coordinator) {
    (void)coordinator;
}

static const struct txn_coordinator_events events = {.ready = on_ready, .failed = on_failed};

static struct broker *owner(void) {
    return world.brokers[world.broker_count - 1];
}

// Some brokers write several records of the log as one entry, and take over from others.
static struct managed_batching batching_draw(void) {
    struct rt_random *random = &world.random;
    return (struct managed_batching){.is_on = world.batches && rt_random_below(random, 2),
                                     .records_max = (int64_t)rt_random_between(random, 1, 6),
                                     .bytes_max = 4 << 20,
                                     .delay_ms = rt_random_below(random, 2 * STEP_MS)};
}

static void broker_open(void) {
    const struct txn_coordinator_options options = {.context = &world.context,
                                                    .ledger = &world.options,
                                                    .batching = batching_draw(),
                                                    .participants = world.participants,
                                                    .active_max = 20,
                                                    .recovery = world.recovery,
                                                    .creates = true,
                                                    .skips_lost = world.skips_lost};
    struct broker *broker = RT_NEW(struct broker);
    cr_assert_lt(world.broker_count, STEPS * 4);
    world.brokers[world.broker_count++] = broker;
    txn_coordinator_open(&broker->coordinator, &options, &events);
}

// CLIENTS. Each request is one attempt; its answer may come at any time later.

struct asking {
    struct txn_request request;
    struct rt_bytes topic;
    unsigned number;
};

static void answered(struct txn_request *request, enum txn_result result) {
    struct asking *asking = rt_container_of(request, struct asking, request);
    struct known *txn = &world.txns[request->sequence];
    world.requests--;
    if (result == TXN_DONE && request->kind == TXN_BEGIN) {
        cr_assert_lt(request->sequence, TXNS * 2);
        if (txn->exists) world.broken = "a number was given out twice";
        txn->exists = true;
    } else if (result == TXN_DONE && request->kind == TXN_JOIN) {
        txn->has_joined[asking->number] = true;
    } else if (result == TXN_DONE && request->kind == TXN_END) {
        txn->done = request->commits ? COMMITTED : ABORTED;
        for (unsigned i = 0; i < TOPICS; i++)
            if (txn->has_joined[i] && !txn->is_told[i])
                world.broken = "END_TXN was answered before all participants had confirmed";
    }
    rt_free(asking);
}

static void ask(enum txn_request_kind kind) {
    struct asking *asking = RT_NEW(struct asking);
    struct txn_request *request = &asking->request;
    uint64_t next = owner()->coordinator.table.next;
    request->kind = kind;
    request->done = answered;
    request->timeout_ms = TIMEOUT_MS;
    request->sequence = next ? next - 1 - rt_random_below(&world.random, next < 6 ? next : 6) : 0;
    asking->number = (unsigned)rt_random_below(&world.random, TOPICS);
    asking->topic = rt_bytes_of(topics[asking->number]);
    request->partitions = &asking->topic;
    request->partition_count = 1;
    request->commits = rt_random_below(&world.random, 3) > 0;
    struct known *txn = &world.txns[request->sequence];
    if (kind == TXN_END && request->commits) txn->asked = COMMITTED;
    world.requests++;
    txn_coordinator_ask(&owner()->coordinator, request);
}

// STEPS

static void (*body)(void);

static void run(struct rt_task *task) {
    (void)task;
    body();
}

static void turn(void (*next)(void)) {
    struct rt_task task;
    body = next;
    hand_in_turn(&world.hand, run, &task);
    hand_settle(&world.hand);
}

static void pass_ms(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += STEP_MS) {
        world.hand.now_ns += STEP_MS * RT_NS_PER_MS;
        hand_settle(&world.hand);
    }
}

static void fault_plan(void) {
    static const struct storage_fault faults[] = {{RT_ETIMEDOUT, false},    {RT_ETIMEDOUT, true},
                                                  {RT_EIO, false},          {RT_EIO, true},
                                                  {RT_EUNREACHABLE, false}, {RT_ECANCELED, true}};
    world.storage.fault_at = world.storage.calls + 1 + rt_random_below(&world.random, 8);
    world.storage.fault = faults[rt_random_below(&world.random, 6)];
}

static void step(void) {
    uint64_t choice = rt_random_below(&world.random, 40);
    if (owner()->is_closing || choice == 0)
        return broker_open();  // 0: takes the log from its owner
    if (choice == 1) return broker_close(owner());
    if (choice == 2) return fault_plan();
    if (choice == 3) world.away = (unsigned)rt_random_below(&world.random, 1 << TOPICS);
    if (choice == 4) world.storage.is_away = true;
    if (choice < 9 && world.storage.is_away) {
        world.storage.is_away = false;
        return storage_resume(&world.storage, (struct storage_fault){0});
    }
    if (choice == 9 && owner()->coordinator.state == TXN_COORDINATOR_READY)
        return txn_log_trim(&owner()->coordinator.log, owner()->coordinator.table.next);
    ask(choice < 17 ? TXN_BEGIN : choice < 30 ? TXN_JOIN : TXN_END);
}

static void heal(void) {
    world.away = 0;
    world.storage.fault_at = 0;
    world.storage.is_away = false;
    storage_resume(&world.storage, (struct storage_fault){0});
}

static void reopen(void) {
    if (owner()->is_closing) broker_open();
}

static void world_open(void) {
    world.transport = (struct txn_transport){.send = send, .cancel = cancel};
    world.participants = txn_participants_new(world.context.loop, &world.transport, 5);
    broker_open();
}

static void world_close(void) {
    for (unsigned i = 0; i < world.broker_count; i++) broker_close(world.brokers[i]);
}

static void participants_free(void) {
    cr_expect_eq(txn_participants_counts(world.participants).pending, 0);
    txn_participants_free(world.participants);
}

// EXPECTATIONS after all faults have ended and all time-outs have passed

static void txn_check(const struct known *txn) {
    world.committed += txn->done == COMMITTED;
    world.aborted += txn->told == ABORTED;
    if (txn->done && txn->told && txn->done != txn->told)
        world.broken = "the client knows another outcome than the participants";
    for (unsigned i = 0; i < TOPICS; i++)
        if (txn->has_joined[i] && !txn->is_told[i]) world.broken = "a transaction did not end";
}

static void stage_open(uint64_t seed) {
    memset(&world, 0, sizeof(world));
    rt_random_seed(&world.random, seed);
    hand_machine_init(&world.hand, 1);
    world.hand.now_ns = 1000 * RT_NS_PER_S;
    storage_init(&world.storage, hand_loop(&world.hand, 0));
    world.context = storage_context(&world.storage);
    managed_options_init(&world.options);
    world.options.entries_max = 20;
    world.options.age_min_ms = 0;
    turn(world_open);
}

static void stage_close(uint64_t seed) {
    turn(world_close);
    pass_ms(5000);
    turn(participants_free);
    for (unsigned i = 0; i < world.broker_count; i++) {
        cr_assert(world.brokers[i]->is_over, "seed %llu: coordinator %u does not close",
                  (unsigned long long)seed, i);
        rt_free(world.brokers[i]);
    }
    hand_machine_fini(&world.hand);
    storage_fini(&world.storage);
}

static void life_run(uint64_t seed) {
    stage_open(seed);
    world.batches = true;
    for (unsigned i = 0; i < STEPS && !world.broken; i++) {
        turn(step);
        if (rt_random_below(&world.random, 2))
            pass_ms(rt_random_below(&world.random, 10) * STEP_MS);
    }
    turn(heal);
    for (unsigned ms = 0; ms < WAIT_TIMEOUT_MS; ms += 10 * STEP_MS) {
        turn(reopen);
        pass_ms(10 * STEP_MS);
        const struct txn_coordinator *last = &owner()->coordinator;
        if (last->state == TXN_COORDINATOR_READY && !last->table.items && !world.requests) break;
    }
    const struct txn_coordinator *last = &owner()->coordinator;
    if (last->state != TXN_COORDINATOR_READY || last->table.items || world.requests)
        world.broken = "transactions or requests are stuck";
    for (unsigned i = 0; i < TXNS * 2 && !world.broken; i++) txn_check(&world.txns[i]);
    stage_close(seed);
}

Test(coordinator, no_transaction_has_two_outcomes_or_is_stuck, .timeout = 600,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    unsigned committed = 0, aborted = 0;
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        life_run(seed);
        cr_assert_null(world.broken, "seed %llu: %s", (unsigned long long)seed, world.broken);
        committed += world.committed;
        aborted += world.aborted;
    }
    if (getenv("GEMINGA_TEST_LOG"))
        fprintf(stderr, "%u committed, %u aborted, %llu seeds\n", committed, aborted,
                (unsigned long long)seeds.count);
    cr_expect(committed > seeds.count && aborted > seeds.count, "%u committed, %u aborted",
              committed, aborted);
}

// SINGLE CASES

enum { ACTIVE_MAX = 20 };

struct plain {
    struct txn_request request;
    enum txn_result result;
    bool is_done;
};
static struct plain plain[ACTIVE_MAX + 1], ending;

static void on_plain(struct txn_request *request, enum txn_result result) {
    struct plain *asked = rt_container_of(request, struct plain, request);
    asked->result = result;
    asked->is_done = true;
}

static void plain_ask(struct plain *asked, enum txn_request_kind kind) {
    *asked = (struct plain){
        .request = {.kind = kind, .done = on_plain, .timeout_ms = 24 * 3600 * UINT64_C(1000)}};
    txn_coordinator_ask(&owner()->coordinator, &asked->request);
}

static void begin_all(void) {
    for (unsigned i = 0; i < ACTIVE_MAX; i++) plain_ask(&plain[i], TXN_BEGIN);
}

static void begin_one_more(void) {
    plain_ask(&plain[ACTIVE_MAX], TXN_BEGIN);
}

static void end_first(void) {
    plain_ask(&ending, TXN_END);
}

Test(coordinator, clients_that_gave_up_waiting_get_no_transaction) {
    stage_open(1);
    turn(begin_all);
    turn(begin_one_more);
    pass_ms(31000);
    cr_expect(plain[0].is_done && !plain[ACTIVE_MAX].is_done);
    turn(end_first);
    pass_ms(1000);
    cr_expect(ending.is_done && ending.result == TXN_DONE);
    cr_expect(plain[ACTIVE_MAX].is_done && plain[ACTIVE_MAX].result == TXN_TOO_LATE);
    cr_expect_eq(HASH_COUNT(owner()->coordinator.table.items), ACTIVE_MAX - 1);
    turn(begin_one_more);
    pass_ms(1000);
    cr_expect(plain[ACTIVE_MAX].is_done && plain[ACTIVE_MAX].result == TXN_DONE);
    stage_close(1);
}

static void former_ask(void) {
    ending = (struct plain){.request = {.kind = TXN_JOIN, .done = on_plain}};
    txn_coordinator_ask(&world.brokers[0]->coordinator, &ending.request);
}

Test(coordinator, a_former_owner_does_not_deny_a_transaction_of_its_successor) {
    stage_open(1);
    turn(broker_open);
    pass_ms(100);
    turn(begin_all);
    pass_ms(100);
    cr_assert(plain[0].is_done && plain[0].result == TXN_DONE && plain[0].request.sequence == 0);
    cr_assert_eq(world.brokers[0]->coordinator.state, TXN_COORDINATOR_READY);
    turn(former_ask);
    pass_ms(1000);
    cr_expect(ending.is_done && ending.result == TXN_NO_COORDINATOR);
    stage_close(1);
}

static void end_unknown_and_begin(void) {
    end_first();
    plain_ask(&plain[0], TXN_BEGIN);
}

Test(coordinator, a_question_before_the_first_transaction_takes_no_number) {
    stage_open(1);
    turn(end_unknown_and_begin);
    pass_ms(1000);
    cr_expect(ending.is_done && ending.result == TXN_UNKNOWN);
    turn(broker_open);
    pass_ms(1000);
    turn(begin_one_more);
    pass_ms(1000);
    cr_expect_eq(plain[ACTIVE_MAX].request.sequence, 1);
    stage_close(1);
}

Test(coordinator, a_damaged_record_is_skipped_only_if_the_operator_permits_it) {
    stage_open(1);
    turn(begin_all);
    pass_ms(100);
    world.storage.ledgers[0].is_damaged = true;
    turn(broker_open);
    pass_ms(1000);
    cr_expect(owner()->has_failed);
    world.skips_lost = true;
    turn(broker_open);
    pass_ms(1000);
    cr_assert_eq(owner()->coordinator.state, TXN_COORDINATOR_READY);
    cr_expect_eq(HASH_COUNT(owner()->coordinator.table.items), ACTIVE_MAX - 1);
    stage_close(1);
}

// Pulsar's brokers read only the last ledger, and take the number from the property if it is empty.
Test(coordinator, the_highest_number_is_known_while_the_last_ledger_is_empty) {
    stage_open(1);
    turn(begin_all);
    pass_ms(1000);
    const struct proto_ml_info *info = managed_ledger_info(owner()->coordinator.log.ledger);
    cr_assert_eq(info->ledger_count, 2);
    cr_expect_eq(info->ledgers[0].entries, ACTIVE_MAX);
    cr_assert_eq(info->property_count, 1);
    cr_expect(rt_bytes_equal(info->properties[0].key, rt_bytes_of("max_local_txn_id")));
    cr_expect(rt_bytes_equal(info->properties[0].value, rt_bytes_of("19")));
    stage_close(1);
}

static void join_huge(void) {
    enum { SIZE = 5 << 20 };
    uint8_t *name = rt_alloc(SIZE);
    memset(name, 'x', SIZE);
    const struct rt_bytes topic = RT_BYTES(name, SIZE);
    ending = (struct plain){
        .request = {
            .kind = TXN_JOIN, .done = on_plain, .partitions = &topic, .partition_count = 1}};
    txn_coordinator_ask(&owner()->coordinator, &ending.request);
    rt_free(name);
}

Test(coordinator, a_record_that_bookies_refuse_does_not_close_the_log) {
    stage_open(1);
    turn(begin_all);
    turn(join_huge);
    pass_ms(1000);
    cr_expect(ending.is_done && ending.result == TXN_NO_COORDINATOR);
    cr_expect_not(owner()->has_failed);
    stage_close(1);
}

static void open_and_lose(void) {
    broker_open();
    struct txn_log *log = &owner()->coordinator.log;
    log->ledger_events.lost(&log->ledger_events, RT_ELOCKED);
}

Test(coordinator, a_log_that_is_lost_while_it_is_read_is_not_used) {
    stage_open(1);
    turn(open_and_lose);
    pass_ms(1000);
    cr_expect(owner()->has_failed);
    stage_close(1);
}

// A CLOSE DURING THE REPLAY

enum { UNKNOWN_SEQUENCE = 7, MORE_THAN_ONE_READ = 150 };

static void ask_about(enum txn_request_kind kind, uint64_t sequence) {
    struct asking *asking = RT_NEW(struct asking);
    asking->topic = rt_bytes_of(topics[0]);
    asking->request = (struct txn_request){.kind = kind,
                                           .done = answered,
                                           .timeout_ms = TIMEOUT_MS,
                                           .sequence = sequence,
                                           .partitions = &asking->topic,
                                           .partition_count = 1,
                                           .commits = true};
    world.requests++;
    txn_coordinator_ask(&owner()->coordinator, &asking->request);
}

static void first_begin(void) {
    ask_about(TXN_BEGIN, 0);
}

// Each request about an unknown transaction adds a record to the log.
static void first_commit_late(void) {
    ask_about(TXN_JOIN, 0);
    for (unsigned i = 0; i < MORE_THAN_ONE_READ; i++) ask_about(TXN_JOIN, UNKNOWN_SEQUENCE);
    world.txns[0].asked = COMMITTED;
    ask_about(TXN_END, 0);
}

static void close_after_first_read(struct rt_task *task) {
    if (!owner()->coordinator.table.items) return rt_defer(world.context.loop, task);
    cr_assert_neq(owner()->coordinator.state, TXN_COORDINATOR_READY);
    broker_close(owner());
}

static void replay_interrupt(void) {
    static struct rt_task watch;
    broker_open();
    rt_task_init(&watch, close_after_first_read, "watch");
    rt_defer(world.context.loop, &watch);
}

Test(coordinator, a_close_during_the_replay_keeps_a_decided_commit) {
    void (*const steps[])(void) = {
        first_begin, first_commit_late, world_close, replay_interrupt, heal, reopen};
    stage_open(1);
    world.away = 1;
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        turn(steps[i]);
        pass_ms(STEP_MS);
    }
    pass_ms(WAIT_TIMEOUT_MS);
    cr_assert_eq(world.txns[0].told, COMMITTED, "the outcome is %d", world.txns[0].told);
    stage_close(1);
}

// AFTER A RECOVERY

enum { FIRST_NEW_SEQUENCE = 100 };

static void first_decide_second_keep(void) {
    ask_about(TXN_JOIN, 0);
    ask_about(TXN_JOIN, 1);
    world.txns[0].asked = COMMITTED;
    ask_about(TXN_END, 0);
}

static void recover(void) {
    const struct broker_ledger_list *spans = managed_ledger_spans(owner()->coordinator.log.ledger);
    world.recovery =
        (struct broker_recovery){1, broker_ledger_list_end(spans).ledger + 1, FIRST_NEW_SEQUENCE};
    world_close();
}

// The commit arrives in the turn in which the coordinator becomes ready, before any timer.
static void second_commit(struct txn_coordinator *coordinator) {
    ending = (struct plain){
        .request = {.kind = TXN_END, .sequence = 1, .commits = true, .done = on_plain}};
    txn_coordinator_ask(coordinator, &ending.request);
}

static void reopen_and_commit(void) {
    static const struct txn_coordinator_events eager = {.ready = second_commit,
                                                        .failed = on_failed};
    broker_open();
    owner()->coordinator.events = &eager;
}

static void new_join(void) {
    ask_about(TXN_JOIN, FIRST_NEW_SEQUENCE);
}

static void new_commit(void) {
    world.txns[FIRST_NEW_SEQUENCE].asked = COMMITTED;
    ask_about(TXN_END, FIRST_NEW_SEQUENCE);
}

Test(coordinator, a_recovery_aborts_only_the_transactions_that_were_open_at_its_cut) {
    void (*const steps[])(void) = {first_begin, first_begin,       first_decide_second_keep,
                                   recover,     reopen_and_commit, first_begin,
                                   new_join,    world_close,       heal,
                                   reopen,      new_commit};
    stage_open(1);
    world.away = 1;
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        turn(steps[i]);
        pass_ms(STEP_MS);
    }
    pass_ms(TIMEOUT_MS / 2);
    cr_expect(ending.is_done && ending.result == TXN_WRONG_STATUS);
    cr_expect_eq(world.txns[0].told, COMMITTED);
    cr_expect_eq(world.txns[1].told, ABORTED);
    cr_expect_eq(world.txns[FIRST_NEW_SEQUENCE].told, COMMITTED);
    stage_close(1);
}
