// Filters under kills, unloads, redeliveries and late acknowledgements. No consumer gets a message
// that a filter rejects, and every wanted message stays until a consumer has acknowledged it.
#include "runtime/random.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/filters/workers.h"

enum { NUMBERS_MAX = 1200, BATCHES = 25, WORKERS = 3, TXN_MAX = 8 };

// These overlap, and together accept every number.
static const char *const conditions[WORKERS] = {"n % 3 = 0", "n % 3 = 1 OR n % 4 = 0", "n % 3 > 0"};
static bool is_accepted(unsigned condition, unsigned n) {
    return condition == 0 ? n % 3 == 0 : condition == 1 ? n % 3 == 1 || n % 4 == 0 : n % 3 > 0;
}

static struct {
    struct rt_random random;
    struct worker workers[WORKERS], reader;
    unsigned worker_count, sent;
    bool filters_subscription, filters_consumers, differs, transacts;
    bool changes;  // the subscription's filter rejects the remainder 1 or 2 of 5, by turns
    bool is_answered[NUMBERS_MAX];  // acknowledged, or perhaps so by a transaction
    unsigned read_next;
} drill;

static unsigned chance(unsigned limit) {
    return (unsigned)rt_random_below(&drill.random, limit);
}

static bool is_for(unsigned worker, unsigned n) {
    if (drill.filters_subscription && !drill.changes && n % 5 == 1) return false;
    return !drill.filters_consumers || is_accepted(drill.differs ? worker : 1, n);
}

static void stage_open(uint64_t seed) {
    static const enum proto_pulsar_subscription_type types[] = {
        PROTO_PULSAR_SUB_SHARED, PROTO_PULSAR_SUB_EXCLUSIVE, PROTO_PULSAR_SUB_SHARED,
        PROTO_PULSAR_SUB_KEY_SHARED, PROTO_PULSAR_SUB_FAILOVER};
    memset(&drill, 0, sizeof(drill));
    rt_random_seed(&drill.random, seed);
    enum proto_pulsar_subscription_type type = types[seed % 5];
    drill.differs = seed % 5 == 0 || (type == PROTO_PULSAR_SUB_SHARED && chance(2));
    drill.filters_consumers = drill.differs || chance(2);
    drill.filters_subscription = !drill.filters_consumers || chance(2);
    drill.transacts = !chance(3);
    drill.worker_count = type == PROTO_PULSAR_SUB_EXCLUSIVE ? 1 : WORKERS;
    bool acks_within_batches = chance(2);
    for (unsigned i = 0; i < drill.worker_count; i++) {
        struct worker *worker = &drill.workers[i];
        if (drill.filters_consumers) worker->condition = conditions[drill.differs ? i : 1];
        worker->type = type;
        worker->drops = !drill.differs;
        worker->acks_within_batches = acks_within_batches;
        worker->queue_size = 1 + chance(60);
    }
    drill.changes = drill.filters_subscription && seed % 2;
    workers_as_own_client((drill.changes && !drill.transacts) || chance(2));
    workers_open(seed, (enum proto_pulsar_compression)chance(5));
    workers_set_filter(drill.filters_subscription ? "n % 5 <> 1" : "", true);
    drill.reader.condition = conditions[0];
    drill.reader.is_reader = true;
    drill.reader.queue_size = 5;
    worker_open(&drill.reader);
}

// After a failed transaction the worker asks for all its messages again, as applications do.
static void transact(struct worker *worker, const struct held *messages, unsigned count,
                     bool commits) {
    bool has_ended = worker_transact(worker, messages, count, commits);
    for (unsigned i = 0; i < count && commits; i++) drill.is_answered[messages[i].number] = true;
    if (has_ended && commits) return;
    worker_answer(worker, messages[0], REDELIVER_ALL);
    worker->count = 0;
}

// A transaction that acknowledges a message of a batch twice conflicts with itself. Its abort and
// the request for all messages would then each deliver a copy again.
static bool is_among(const struct held *messages, unsigned count, unsigned number) {
    for (unsigned i = 0; i < count; i++) {
        if (messages[i].number == number) return true;
    }
    return false;
}

// Answers some of the messages that the worker holds. With `is_final` it acknowledges all of them,
// otherwise none whose number is a multiple of 7.
static void work(unsigned index, bool is_final) {
    struct worker *worker = &drill.workers[index];
    struct held chosen[TXN_MAX];
    unsigned count = 0;
    worker_take(worker);
    for (unsigned i = 0; i < worker->count; i++)
        cr_assert(is_for(index, worker->held[i].number), "seed %u: worker %u got %u", SEED, index,
                  worker->held[i].number);
    for (unsigned left = is_final ? worker->count : chance(40);
         left && worker->count && count < TXN_MAX; left--) {
        const struct held message = worker_pop(worker, is_final ? 0 : chance(worker->count));
        if (!is_final && message.number % 7 == 0) {
            if (!chance(3)) worker_answer(worker, message, NACK);
        } else if (drill.transacts) {
            if (!is_among(chosen, count, message.number)) chosen[count++] = message;
        } else {
            worker_answer(worker, message, ACK);
            drill.is_answered[message.number] = true;
        }
    }
    if (count) transact(worker, chosen, count, is_final || chance(5));
}

static void reader_check(void) {
    worker_take(&drill.reader);
    for (unsigned i = 0; i < drill.reader.count; i++, drill.read_next += 3)
        cr_assert_eq(drill.reader.held[i].number, drill.read_next, "seed %u: read %u for %u", SEED,
                     drill.reader.held[i].number, drill.read_next);
    drill.reader.count = 0;
}

static void fault_make(void) {
    struct worker *worker = &drill.workers[chance(drill.worker_count)];
    unsigned broker = chance(CLUSTER_BROKERS), kind = chance(30);
    if (kind == 0) {
        cluster_kill(broker);
        cluster_pass_ms(chance(8000));
        cluster_start(broker);
    } else if (kind <= 2) {
        workers_admin("PUT", "/unload", NULL);
    } else if (kind <= 4) {
        worker_close(worker);
    } else if (kind <= 14 && !worker->consumer) {
        worker_open(worker);
    } else if (kind >= 26 && drill.changes) {
        workers_set_filter(kind % 2 ? "n % 5 <> 1" : "n % 5 <> 2", false);
    }
    cluster_pass_ms(chance(300));
}

static bool finish_step(void) {
    for (unsigned i = 0; i < drill.worker_count; i++) work(i, true);
    reader_check();
    return !workers_backlog() && drill.read_next >= drill.sent;
}

// New consumers have to get all that was not acknowledged.
static void finish(void) {
    for (unsigned i = 0; i < drill.worker_count; i++) {
        worker_close(&drill.workers[i]);
        worker_open(&drill.workers[i]);
    }
    for (uint64_t end_ms = cluster_now_ms() + 100000; !finish_step(); cluster_pass_ms(200)) {
        const struct broker_subscription *own = workers_subscription();
        if (cluster_now_ms() < end_ms) continue;
        cr_assert_fail("seed %u: stuck with backlog=%llu unacked=%llu transacts=%d within=%d", SEED,
                       (unsigned long long)workers_backlog(),
                       (unsigned long long)(own ? own->unacked : 0), drill.transacts,
                       drill.workers[0].acks_within_batches);
    }
    for (unsigned n = 0; n < drill.sent; n++) {
        bool is_wanted = is_for(0, n) || is_for(1, n) || is_for(2, n);
        if (drill.changes && (n % 5 == 1 || n % 5 == 2)) continue;
        cr_assert(drill.is_answered[n] || !is_wanted, "seed %u: %u is lost", SEED, n);
    }
    for (unsigned i = 0; i < drill.worker_count; i++) worker_close(&drill.workers[i]);
    worker_close(&drill.reader);
    workers_close();
}

Test(filters, wanted_messages_stay_until_they_are_acknowledged, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(20, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        stage_open(seed);
        for (unsigned i = 0; i < BATCHES && drill.sent + BATCH_MAX <= NUMBERS_MAX; i++) {
            unsigned count = 1 + chance(chance(12) ? 10 : BATCH_MAX);
            workers_send(drill.sent, count);
            drill.sent += count;
            for (unsigned round = 0; round < 3; round++) {
                fault_make();
                work(chance(drill.worker_count), false);
            }
            if (!chance(3)) reader_check();
        }
        finish();
    }
}
