// The log of an MQTT shard under kills, and against Pulsar's means of deleting messages.
#include <stdio.h>

#include "broker/features/compaction/compaction.h"
#include "broker/storage/log/managed_stats.h"
#include "tests/lib/seeds.h"
#include "tests/sim/service/shard_model.h"

#define PARTITION MQTT_SHARDS_TOPIC "-partition-0"
#define PARTITION_PATH "/admin/v2/persistent/pulsar/system/__mqtt_sessions-partition-0"

static struct mqtt_log_stats stats(void) {
    return mqtt_shard_stats(&shard_model.log->shard);
}

static void restart_and_check(void) {
    shard_model_restart(shard_model.broker);
    shard_model_run(0);
}

// FAULTS

enum moment { COPYING, IMAGES, STORING, TRIMMING, WITHIN_BATCH, REPLAYING, MOMENTS };

static bool has_come(enum moment moment) {
    const struct mqtt_log *log = shard_model.log;
    if (!log) return false;
    const struct mqtt_batches *batches = &log->batches;
    switch (moment) {
    case COPYING: return log->passes.load.loading != NULL;
    case IMAGES: return log->passes.phase == MQTT_PASS_IMAGES && log->passes.part;
    case STORING: return log->passes.phase == MQTT_PASS_STORING;
    case TRIMMING: return log->passes.count && log->passes.ended_ns == rt_loop_now(log->shard.loop);
    case WITHIN_BATCH: return batches->pending_bytes / MQTT_PIECE_BYTES >= 2;
    default: return !log->shard.is_serving;
    }
}

static void shard_restart(void *argument) {
    (void)argument;
    if (shard_model.log && rt_loop_is_current(shard_model.log->shard.loop))
        broker_own_log_fail(shard_model.log->machine, "The test wants a replay");
}

static void moment_await(enum moment moment) {
    uint64_t deadline_ms = cluster_now_ms() + 300000;
    if (moment == REPLAYING && shard_model.log)
        cluster_run(shard_model.log->shard.loop, shard_restart, NULL);
    while (!has_come(moment) && cluster_now_ms() < deadline_ms) rt_sim_step(cluster.world.sim);
    cr_assert(has_come(moment), "seed %u: moment %d does not come", shard_model.seed, moment);
}

static void broker_pause(void) {
    struct rt_sim_node *node = cluster.brokers[shard_model.broker].sim_node;
    shard_model.wanted_rounds = shard_model.stored_rounds + 50;
    rt_sim_pause(node);
    cluster_pass_ms(15000);
    rt_sim_resume(node);
}

static void bookies_cut_off(void) {
    shard_model.wanted_rounds = shard_model.stored_rounds + 50;
    rt_sim_partition(cluster.world.sim, cluster.world.sim_nodes, CLUSTER_BOOKIES);
    cluster_pass_ms(40000);
    rt_sim_heal_all(cluster.world.sim);
}

static void fault_inject(uint64_t kind) {
    if (kind == 0) return broker_pause();
    if (kind == 1) return bookies_cut_off();
    if (kind > 2) return shard_model_restart(shard_model.broker);
    (void)cluster_admin(shard_model.broker, "PUT", PARTITION_PATH "/unload", NULL);
}

Test(sim_shard_log, keeps_every_stored_round_whenever_a_fault_comes, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        shard_model_open(seed);
        struct rt_random *random = rt_sim_random(cluster.world.sim);
        for (unsigned i = 0; i < MOMENTS; i++) {
            shard_model.wanted_rounds = shard_model.stored_rounds + 2000;
            moment_await((enum moment)((seed + i) % MOMENTS));
            for (uint64_t steps = rt_random_below(random, 30); steps--;)
                rt_sim_step(cluster.world.sim);
            fault_inject(rt_random_below(random, 8));
        }
        shard_model_run(20);
        restart_and_check();
        cluster_close();
    }
}

// COSTS

Test(sim_shard_log, copies_less_than_it_is_given_and_stays_small) {
    shard_model_open(1);
    shard_model_run(2000);
    cluster_pass_ms(30000);
    const struct mqtt_log_stats rest = stats();
    struct managed_cursor_stats cursor;
    managed_cursor_stats(cluster_topic(shard_model.broker, PARTITION)->subscriptions->cursor,
                         &cursor);
    cr_assert_eq(cursor.ledger, -1);
    cr_assert(rest.copied_bytes && rest.copied_bytes < shard_model.added_bytes);
    cr_assert_leq(rest.log_bytes,
                  2 * (rest.payload_bytes + 2 * rest.image_bytes + MODEL_PASS_BYTES));
    cr_assert_leq(shard_model.log->shard.shards->cache->bytes, MODEL_CACHE_BYTES);
    cluster_pass_ms(70000);
    uint64_t passes = stats().passes;
    cluster_pass_ms(130000);
    cr_assert_eq(stats().passes, passes, "an idle shard writes nothing");
    restart_and_check();
    cluster_close();
}

Test(sim_shard_log, a_backlog_is_neither_copied_nor_replayed_and_its_space_comes_back) {
    shard_model_open(2);
    shard_model_run(MODEL_FILLING_ROUNDS);
    cluster_pass_ms(30000);
    cr_assert_eq(stats().copied_bytes, 0);
    restart_and_check();
    uint64_t backlog = stats().payload_bytes;
    cr_assert_lt(stats().replayed_bytes, backlog / 8);
    shard_model.emptying_round = MODEL_FILLING_ROUNDS + 1;
    shard_model_run(1);
    cluster_pass_ms(30000);
    cr_assert_lt(stats().log_bytes, backlog / 20);
    restart_and_check();
    cr_assert_eq(stats().payloads, 0);
    cluster_pass_ms(70000);
    cr_assert_eq(broker_own_log_extent(shard_model.log->machine, 0).ledgers, 1);
    cluster_close();
}

Test(sim_shard_log, restarts_do_not_pile_up_ledgers) {
    shard_model_open(3);
    shard_model_run(1);
    for (unsigned i = 0; i < 20; i++) restart_and_check();
    cluster_pass_ms(30000);
    cr_assert_leq(broker_own_log_extent(shard_model.log->machine, 0).ledgers, 2);
    restart_and_check();
    cluster_close();
}

// OPERATORS

static int partition_admin(const char *method, const char *rest) {
    char path[256];
    snprintf(path, sizeof(path), PARTITION_PATH "%s", rest);
    return cluster_admin(cluster_owner(PARTITION), method, path, NULL);
}

Test(sim_shard_log, no_tool_of_pulsar_removes_entries) {
    shard_model_open(4);
    shard_model_run(MODEL_FILLING_ROUNDS);
    restart_and_check();
    cr_assert_eq(partition_admin("DELETE", "/truncate"), 405);
    cr_assert_eq(partition_admin("PUT", "/compaction"), 405);
    cr_assert_geq(partition_admin("POST", "/terminate"), 400);
    cr_assert_eq(partition_admin("DELETE", ""), 412);
    cr_assert_eq(partition_admin("DELETE", "/subscription/__compaction"), 204);
    cr_assert_eq(partition_admin("POST", "/trim"), 204);
    cluster_pass_ms(300000);
    cr_assert(!broker_compaction_stats(cluster_topic(shard_model.broker, PARTITION)).ledger_bytes);
    restart_and_check();
    cluster_close();
}

// LOGS THAT CANNOT BE TRUSTED

struct probe {
    struct broker_machine_call call;
    struct managed_op op;
    uint64_t ordinal;
    char why[256];
    bool is_done;
};

static void on_probed(struct broker_machine_call *call, const struct broker_refusal *refusal,
                      const struct broker_location *owner) {
    struct probe *self = rt_container_of(call, struct probe, call);
    (void)owner;
    snprintf(self->why, sizeof(self->why), "%s", refusal ? refusal->why : "it serves");
    self->is_done = true;
}

static void probe_start(void *argument) {
    struct probe *self = argument;
    broker_machine_call_start(shard_model.shards[cluster_owner(PARTITION)][0].machines,
                              &self->call);
}

static void expect_refusal(const char *why) {
    struct probe probe = {.call.done = on_probed};
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) shard_model_restart(broker);
    cluster_pass_ms(20000);
    cluster_run(cluster_service(cluster_owner(PARTITION), 0)->loop, probe_start, &probe);
    cluster_await(&probe.is_done);
    cr_assert(strstr(probe.why, why), "%s", probe.why);
}

static void on_truncated(struct managed_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_container_of(op, struct probe, op)->is_done = true;
}

// A broker of another kind might do this.
static void truncation_start(void *argument) {
    struct probe *self = argument;
    managed_ledger_truncate(cluster_topic(shard_model.broker, PARTITION)->log, &self->op,
                            self->ordinal, on_truncated);
}

static void expect_refusal_without_first_ledger(const char *why) {
    const struct broker_topic *topic = cluster_topic(shard_model.broker, PARTITION);
    const struct broker_ledger_span *span =
        broker_ledger_list_at(managed_ledger_spans(topic->log), 0);
    struct probe probe = {.ordinal = span->before + span->entries};
    cluster_run(topic->loop, truncation_start, &probe);
    cluster_await(&probe.is_done);
    expect_refusal(why);
    cluster_close();
}

Test(sim_shard_log, does_not_serve_without_its_messages) {
    shard_model_open(5);
    shard_model_run(MODEL_FILLING_ROUNDS);
    cluster_pass_ms(30000);
    expect_refusal_without_first_ledger("lost entries with waiting messages");
}

Test(sim_shard_log, does_not_serve_without_its_beginning) {
    shard_model_open(6);
    shard_model_run(1);
    restart_and_check();
    expect_refusal_without_first_ledger("lost its last checkpoint");
}

Test(sim_shard_log, does_not_take_an_emptied_log_for_a_new_one) {
    shard_model_open(7);
    shard_model_run(1);
    cluster_pass_ms(1000);
    expect_refusal_without_first_ledger("lost all its entries");
}

Test(sim_shard_log, leaves_records_of_a_later_release_untouched) {
    shard_model_open(8);
    shard_model_run(10);
    shard_model.lacks_a_part = true;
    expect_refusal("not understood");
    shard_model.lacks_a_part = false;
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) shard_model_restart(broker);
    shard_model_run(10);
    cluster_close();
}
