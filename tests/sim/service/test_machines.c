// State machines on two brokers. The machine of the test has counters: a call reads one, or raises
// it by one, which is right only if it decides on all earlier decisions.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/features/compaction/compaction.h"
#include "broker/service/machines/machines.h"
#include "tests/lib/seeds.h"
#include "tests/sim/service/cluster.h"

#define TOPIC "persistent://pulsar/system/__counters"
#define TOPIC_PATH "/admin/v2/persistent/pulsar/system/__counters"

enum { PARTITIONS = 4, KEYS = 8, TEXT_SIZE = 128, ATTEMPTS = 200 };

// THE MACHINE

struct counters {
    struct broker_machine *machine;
    unsigned broker;
    unsigned values[KEYS];
    bool is_started;
};

static struct broker_machines *machines[CLUSTER_BROKERS][CLUSTER_LOOPS];
static bool serves[CLUSTER_BROKERS][PARTITIONS];
static unsigned applied;  // records, live and in replays

static void *counters_open(struct broker_machine *machine, void *context) {
    struct counters *self = RT_NEW(struct counters);
    self->machine = machine;
    self->broker = (unsigned)((struct cluster_broker *)context - cluster.brokers);
    return self;
}

static rt_err counters_apply(void *state, const struct broker_record *record) {
    struct counters *self = state;
    unsigned key = (unsigned)(record->key.data[0] - 'a');
    if (key >= KEYS || (record->value.size && record->value.size != sizeof(unsigned)))
        return RT_EUNSUPPORTED;
    self->values[key] = 0;
    if (record->value.size) memcpy(&self->values[key], record->value.data, sizeof(unsigned));
    applied++;
    return RT_OK;
}

static void counters_start(void *state) {
    struct counters *self = state;
    self->is_started = serves[self->broker][broker_machine_partition(self->machine)] = true;
}

static void counters_close(void *state) {
    struct counters *self = state;
    if (self->is_started) serves[self->broker][broker_machine_partition(self->machine)] = false;
    rt_free(self);
}

static const struct broker_machine_kind kind = {.topic = TOPIC,
                                                .partitions = PARTITIONS,
                                                .compaction_bytes_min = 1000,
                                                .open = counters_open,
                                                .apply = counters_apply,
                                                .start = counters_start,
                                                .close = counters_close};

// CALLS

enum action { READ, RAISE, DELETE, CONFIRM, HANG, WRITE_NONSENSE };

struct request {
    struct broker_machine_call call;
    struct broker_machine_write write;
    struct counters *counters;
    enum action action;
    char key;
    unsigned broker, loop;
    // The results.
    bool is_done, is_refused;
    unsigned value;
    char why[TEXT_SIZE], owner[TEXT_SIZE];
};

static void on_written(struct broker_machine_write *write, const struct broker_refusal *refusal) {
    struct request *self = rt_container_of(write, struct request, write);
    cr_assert(refusal || self->counters->values[self->key - 'a'] == self->value);
    broker_machine_answer(&self->call, refusal);
}

static void request_run(struct broker_machine_call *call, struct broker_machine *machine,
                        void *state) {
    struct request *self = rt_container_of(call, struct request, call);
    const struct broker_record reserved = {RT_BYTES_LITERAL("geminga.x"), call->key};
    struct broker_record record = {.key = call->key};
    cr_assert(rt_loop_is_current(broker_machine_loop(machine)));
    self->counters = state;
    self->value = self->action == DELETE ? 0 : self->counters->values[self->key - 'a'];
    if (self->action == READ) return broker_machine_answer(call, NULL);
    if (self->action == HANG) return;
    if (self->action == RAISE) {
        self->value++;
        record.value = RT_BYTES(&self->value, sizeof(self->value));
    }
    if (self->action == WRITE_NONSENSE) record.value = RT_BYTES_LITERAL("?");
    self->write.done = on_written;
    cr_assert_eq(broker_machine_append(machine, call->key, &reserved, 1, &self->write), RT_EINVAL);
    cr_assert(
        !broker_machine_append(machine, call->key, &record, self->action != CONFIRM, &self->write));
}

static void on_done(struct broker_machine_call *call, const struct broker_refusal *refusal,
                    const struct broker_location *owner) {
    struct request *self = rt_container_of(call, struct request, call);
    cr_assert(!self->is_done);
    self->is_done = true;
    self->is_refused = refusal != NULL;
    if (refusal) snprintf(self->why, sizeof(self->why), "%s", refusal->why);
    if (owner) snprintf(self->owner, sizeof(self->owner), "%s", owner->url);
}

static void request_begin(void *argument) {
    struct request *self = argument;
    self->call = (struct broker_machine_call){
        .key = RT_BYTES(&self->key, 1), .run = request_run, .done = on_done};
    broker_machine_call_start(machines[self->broker][self->loop], &self->call);
}

static void request_start(struct request *self, unsigned broker, enum action action, char key) {
    static unsigned turn;
    *self = (struct request){
        .action = action, .key = key, .broker = broker, .loop = turn++ % CLUSTER_LOOPS};
    cluster_run(cluster_service(broker, self->loop)->loop, request_begin, self);
}

static struct request request_at(unsigned broker, enum action action, char key) {
    struct request request;
    request_start(&request, broker, action, key);
    cluster_await(&request.is_done);
    return request;
}

// Asks the brokers in turn until the owner has answered.
static struct request request(enum action action, char key) {
    struct request result = {0};
    for (unsigned i = 0; i < ATTEMPTS; i++) {
        if (!cluster.brokers[i % CLUSTER_BROKERS].is_serving) continue;
        result = request_at(i % CLUSTER_BROKERS, action, key);
        if (!result.is_refused) return result;
        cluster_pass_ms(i < CLUSTER_BROKERS ? 0 : 100);
    }
    cr_assert_fail("no machine answers: %s", result.why);
    return result;
}

// THE CLUSTER

static void machines_open(void *argument) {
    struct broker_service *service = argument;
    unsigned broker = strcmp(service->host, "x1") != 0;
    machines[broker][service->index] =
        broker_machines_open(service, &kind, &cluster.brokers[broker]);
}

static void machines_open_on(unsigned broker) {
    for (unsigned loop = 0; loop < CLUSTER_LOOPS; loop++)
        cluster_run(cluster_service(broker, loop)->loop, machines_open,
                    cluster_service(broker, loop));
}

static void machines_open_everywhere(void) {
    memset(serves, 0, sizeof(serves));
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) machines_open_on(broker);
}

static void begin(uint64_t seed) {
    cluster_open(seed, NULL);
    machines_open_everywhere();
}

static void broker_kill(unsigned broker) {
    cluster_kill(broker);
    memset(serves[broker], 0, sizeof(serves[broker]));
}

static void broker_start(unsigned broker) {
    cluster_start(broker);
    machines_open_on(broker);
}

static int partition_admin(const struct request *request, const char *method, const char *rest) {
    char path[TEXT_SIZE];
    snprintf(path, sizeof(path), TOPIC_PATH "-partition-%u%s", request->call.partition, rest);
    return cluster_admin(request->broker, method, path, NULL);
}

static struct broker_topic *topic_of(const struct request *request) {
    char name[TEXT_SIZE];
    snprintf(name, sizeof(name), TOPIC "-partition-%u", request->call.partition);
    return cluster_topic(request->broker, name);
}

static void expect_one_machine_each(void) {
    for (unsigned partition = 0; partition < PARTITIONS; partition++)
        cr_assert_eq(serves[0][partition] + serves[1][partition], 1, "partition %u", partition);
}

// ONE FAILED APPEND

static struct append_fault {
    const struct managed_ledger *log;  // NULL: no append fails
    bool is_stored;
    managed_add_done_fn *done;
} append_fault;

static void on_added_in_doubt(struct managed_add *add, rt_err err) {
    cr_assert_eq(err, RT_OK);
    append_fault.done(add, RT_ETIMEDOUT);
}

__typeof__(managed_ledger_append) __real_managed_ledger_append, __wrap_managed_ledger_append;

rt_err __wrap_managed_ledger_append(struct managed_ledger *log, struct managed_add *add,
                                    struct rt_slice payload, managed_add_done_fn *done) {
    if (log != append_fault.log) return __real_managed_ledger_append(log, add, payload, done);
    append_fault.log = NULL;
    append_fault.done = done;
    if (!append_fault.is_stored) return RT_EBUSY;
    return __real_managed_ledger_append(log, add, payload, on_added_in_doubt);
}

// THE TESTS

Test(sim_machines, one_broker_has_a_key_and_the_other_names_it) {
    begin(1);
    for (char key = 'a'; key != 'a' + KEYS; key++) {
        const struct request raised = request(RAISE, key);
        const struct request other = request_at(!raised.broker, READ, key);
        cr_assert(raised.value == 1 && other.is_refused);
        cr_assert_eq(other.call.partition, raised.call.partition);
        cr_assert_str_eq(other.owner, raised.broker ? "pulsar://x2:6650" : "pulsar://x1:6650");
    }
    cluster_close();
}

Test(sim_machines, calls_of_a_key_see_all_earlier_decisions) {
    static struct request requests[40];
    bool is_given[41] = {0};
    begin(2);
    unsigned owner = request(READ, 'a').broker;
    for (unsigned i = 0; i < 40; i++) request_start(&requests[i], owner, RAISE, 'a');
    for (unsigned i = 0; i < 40; i++) {
        cluster_await(&requests[i].is_done);
        cr_assert(!requests[i].is_refused && !is_given[requests[i].value]);
        is_given[requests[i].value] = true;
    }
    cr_assert_eq(request(READ, 'a').value, 40);
    cluster_close();
}

Test(sim_machines, run_without_clients_also_after_a_kill) {
    begin(3);
    cluster_pass_ms(10000);
    expect_one_machine_each();
    unsigned victim = serves[1][0];
    broker_kill(victim);
    cluster_pass_ms(15000);
    expect_one_machine_each();
    broker_start(victim);
    cluster_stop(!victim);
    cluster_pass_ms(10000);
    expect_one_machine_each();
    cluster_close();
}

Test(sim_machines, an_unload_refuses_open_calls_and_the_replay_has_the_state) {
    struct request hanging;
    begin(4);
    request(RAISE, 'a');
    request(RAISE, 'b');
    request(DELETE, 'b');
    const struct request raised = request(RAISE, 'a');
    request_start(&hanging, raised.broker, HANG, 'a');
    cluster_pass_ms(1000);
    cr_assert(!hanging.is_done);
    cr_assert_eq(cluster_admin(0, "PUT", "/admin/v2/namespaces/pulsar/system/unload", NULL), 204);
    cluster_await(&hanging.is_done);
    cr_assert(hanging.is_refused);
    cr_assert_eq(request(READ, 'a').value, 2);
    cr_assert_eq(request(READ, 'b').value, 0);
    cluster_close();
}

Test(sim_machines, the_log_stays_short_and_a_replay_reads_the_state) {
    begin(5);
    request(RAISE, 'b');
    request(RAISE, 'c');
    request(DELETE, 'c');
    struct request last = {0};
    for (unsigned i = 0; i < 300; i++) last = request(RAISE, 'a');
    cluster_pass_ms(3000);
    const struct broker_ledger_list *spans = managed_ledger_spans(topic_of(&last)->log);
    cr_assert_leq(broker_ledger_list_last(spans) - broker_ledger_list_first(spans), 30);
    applied = 0;
    broker_kill(last.broker);
    cr_assert_eq(request(READ, 'a').value, 300);
    cr_assert_eq(request(READ, 'b').value, 1);
    cr_assert_eq(request(READ, 'c').value, 0);
    cr_assert_leq(applied, 30);
    cluster_close();
}

Test(sim_machines, a_broker_that_was_replaced_stores_and_confirms_nothing) {
    struct request stale[2];
    begin(6);
    unsigned former = request(RAISE, 'a').broker;
    request_start(&stale[0], former, RAISE, 'a');
    request_start(&stale[1], former, CONFIRM, 'a');
    rt_sim_pause(cluster.brokers[former].sim_node);
    cluster.brokers[former].is_serving = false;
    cluster_pass_ms(15000);
    unsigned value = request(RAISE, 'a').value;
    rt_sim_resume(cluster.brokers[former].sim_node);
    cluster.brokers[former].is_serving = true;
    cluster_await(&stale[0].is_done);
    cluster_await(&stale[1].is_done);
    cr_assert(stale[0].is_refused || stale[0].value < value);
    cr_assert(stale[1].is_refused);
    cr_assert_eq(request(CONFIRM, 'a').value, value);
    cluster_pass_ms(5000);
    expect_one_machine_each();
    cluster_close();
}

Test(sim_machines, after_a_failed_append_the_state_is_that_of_the_log) {
    begin(6);
    for (unsigned stored = 0; stored <= 1; stored++) {
        const struct request before = request(RAISE, 'a');
        append_fault = (struct append_fault){.log = topic_of(&before)->log, .is_stored = stored};
        cr_assert(request_at(before.broker, RAISE, 'a').is_refused);
        cr_assert_eq(request(RAISE, 'a').value, before.value + stored + 1);
    }
    cluster_close();
}

Test(sim_machines, keys_keep_their_partitions_when_the_topic_grows) {
    begin(7);
    for (char key = 'a'; key != 'a' + KEYS; key++) request(RAISE, key);
    cr_assert_eq(cluster_admin(0, "POST", TOPIC_PATH "/partitions", "7"), 204);
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) broker_kill(broker);
    broker_start(0);
    for (char key = 'a'; key != 'a' + KEYS; key++) cr_assert_eq(request(READ, key).value, 1);
    cluster_close();
}

Test(sim_machines, keys_keep_their_partitions_in_a_topic_that_an_operator_has_created) {
    cluster_open(10, NULL);
    cr_assert_eq(cluster_admin(0, "PUT", TOPIC_PATH "/partitions", "3"), 204);
    machines_open_everywhere();
    for (char key = 'a'; key != 'a' + KEYS; key++) request(RAISE, key);
    cr_assert_eq(cluster_admin(0, "POST", TOPIC_PATH "/partitions", "4"), 204);
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) broker_kill(broker);
    broker_start(0);
    for (char key = 'a'; key != 'a' + KEYS; key++) cr_assert_eq(request(READ, key).value, 1);
    cluster_close();
}

Test(sim_machines, all_brokers_agree_on_the_partitions_after_the_topic_was_deleted) {
    cluster_open(11, NULL);
    cr_assert_eq(cluster_admin(0, "PUT", TOPIC_PATH "/partitions", "3"), 204);
    machines_open_everywhere();
    for (char key = 'a'; key != 'a' + KEYS; key++) request(RAISE, key);
    cr_assert_eq(cluster_admin(0, "DELETE", TOPIC_PATH "/partitions?force=true", NULL), 204);
    broker_kill(1);
    broker_start(1);
    cluster_pass_ms(15000);
    for (char key = 'a'; key != 'a' + KEYS; key++) {
        cr_assert_eq(request(RAISE, key).value, 1);
        cr_assert_eq(request_at(0, READ, key).call.partition,
                     request_at(1, READ, key).call.partition);
    }
    cluster_close();
}

static void expect_no_answer(const struct request *last, const char *why) {
    cluster_pass_ms(5000);
    struct request refused = request_at(0, READ, last->key);
    if (refused.owner[0]) refused = request_at(1, READ, last->key);
    cr_assert(refused.is_refused && strstr(refused.why, why), "%s", refused.why);
    cr_assert(!serves[refused.broker][last->call.partition]);
}

Test(sim_machines, refuses_to_serve_a_state_that_may_be_incomplete) {
    begin(8);
    struct request last = request(RAISE, 'a'), other = last;
    for (char key = 'b'; other.call.partition == last.call.partition; key++)
        other = request(RAISE, key);
    cr_assert(request_at(last.broker, WRITE_NONSENSE, 'a').is_refused);
    expect_no_answer(&last, "not understood");
    other = request(READ, other.key);
    cr_assert_eq(partition_admin(&other, "DELETE", "/subscription/__compaction"), 204);
    cr_assert_eq(partition_admin(&other, "PUT", "/unload"), 204);
    expect_no_answer(&other, "__compaction");
    cluster_close();
}

struct deletion {
    struct ledger_op op;
    struct broker_topic *topic;
    bool is_done;
};

static void on_deleted(struct ledger_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_container_of(op, struct deletion, op)->is_done = true;
}

static void compacted_ledger_delete(void *argument) {
    struct deletion *self = argument;
    ledger_delete(self->topic->topics->storage->context.ledgers, &self->op,
                  broker_compaction_stats(self->topic).ledger, on_deleted);
}

Test(sim_machines, does_not_take_a_missing_compacted_ledger_for_an_empty_state) {
    begin(9);
    for (unsigned i = 0; i < 50; i++) request(RAISE, 'a');
    cluster_pass_ms(10000);
    const struct request last = request(READ, 'a');
    struct deletion deletion = {.topic = topic_of(&last)};
    cluster_run(deletion.topic->loop, compacted_ledger_delete, &deletion);
    cluster_await(&deletion.is_done);
    cr_assert_eq(partition_admin(&last, "PUT", "/unload"), 204);
    expect_no_answer(&last, "compacted ledger");
    // The next compaction makes a ledger from the rest of the log.
    cr_assert_eq(partition_admin(&last, "PUT", "/compaction"), 204);
    cluster_pass_ms(5000);
    cr_assert_geq(broker_compaction_stats(topic_of(&last)).ledger, 0);
    expect_no_answer(&last, "first record");
    cluster_close();
}

Test(sim_machines, does_not_take_a_log_that_has_lost_everything_for_a_new_one) {
    begin(12);
    request(RAISE, 'a');
    const struct request last = request(RAISE, 'a');
    cr_assert_eq(partition_admin(&last, "DELETE", "/truncate"), 204);
    cr_assert_eq(partition_admin(&last, "PUT", "/unload"), 204);
    expect_no_answer(&last, "first record");
    cluster_close();
}

// FAULTS at any moment of the calls

static void fault_inject(struct rt_random *random, struct request *requests) {
    unsigned victim = (unsigned)rt_random_below(random, CLUSTER_BROKERS);
    switch (rt_random_below(random, 4)) {
    case 0:
        (void)cluster_admin(victim, "PUT", "/admin/v2/namespaces/pulsar/system/unload", NULL);
        return;
    case 1: cluster_stop(victim); break;
    case 2: broker_kill(victim); break;
    default:
        for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
            rt_sim_cut(cluster.world.sim, cluster.world.sim_nodes[i],
                       cluster.brokers[victim].sim_node);
        cluster_pass_ms(rt_random_below(random, 40000));
        return rt_sim_heal_all(cluster.world.sim);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        if (requests[key].broker != victim || requests[key].is_done) continue;
        requests[key].is_done = requests[key].is_refused = true;
    }
    broker_start(victim);
}

Test(sim_machines, no_answered_change_is_lost_through_unloads_stops_and_kills,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(20, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        struct request requests[KEYS];
        unsigned values[KEYS] = {0}, owners[KEYS];
        struct rt_random random;
        rt_random_seed(&random, seed);
        begin(seed);
        for (unsigned round = 0; round < 8; round++) {
            for (unsigned key = 0; key < KEYS; key++) {
                const struct request found = request(CONFIRM, (char)('a' + key));
                bool is_unknown = round && requests[key].is_refused;
                cr_assert(found.value == values[key] ||
                              (is_unknown && found.value == values[key] + 1),
                          "seed %u: %u instead of %u", (unsigned)seed, found.value, values[key]);
                values[key] = found.value;
                owners[key] = found.broker;
            }
            for (unsigned key = 0; key < KEYS; key++)
                request_start(&requests[key], owners[key], RAISE, (char)('a' + key));
            rt_sim_run_for(cluster.world.sim, rt_random_below(&random, 3 * RT_NS_PER_MS));
            fault_inject(&random, requests);
            for (unsigned key = 0; key < KEYS; key++) {
                cluster_await(&requests[key].is_done);
                values[key] += !requests[key].is_refused;
            }
        }
        cluster_close();
    }
}
