// Every disk call fails once. The test repeats a short life of a metadata cluster or of a single
// server, and each time another disk call of one server fails: with EIO, or with no space after a
// part was written. The life includes the first start, writes, sessions, ephemeral znodes, watches,
// new log segments, snapshots, a trimmed log, membership changes, a restart with replay, and a
// server that catches up from a snapshot.
//
// After each failure the server must have continued, or stopped with a reason, and it must start
// again. No acknowledged write may be lost, no term may have two leaders, and all servers must have
// the same data.
//
// A seed selects one call. Consecutive seeds from 1 on, as many as there are calls, fail each call
// once. The test prints the number of calls.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/meta/world.h"

enum { SEEDS = 60, STRIDE = 7919 };

struct life {
    const char *name;
    unsigned servers, victim;
    rt_err err;
    uint64_t calls;
};

static struct life lives[] = {
    {"first of three servers, EIO", 3, 0, RT_EIO, 0},
    {"first of three servers, no space", 3, 0, RT_ENOSPACE, 0},
    {"last of three servers, EIO", 3, 2, RT_EIO, 0},
    {"last of three servers, no space", 3, 2, RT_ENOSPACE, 0},
    {"single server, EIO", 1, 0, RT_EIO, 0},
    {"single server, no space", 1, 0, RT_ENOSPACE, 0},
};
enum { LIVES = sizeof(lives) / sizeof(lives[0]) };

// MEMBERSHIP CHANGES

struct members_change {
    struct rt_task task;
    struct world_node *leader;
    unsigned id, roles;
};

static void members_change_run(struct rt_task *task) {
    struct members_change *change = rt_container_of(task, struct members_change, task);
    struct rt_why why = {{0}};
    if (change->leader->node) {
        struct meta_replica *replica = meta_node_replica(change->leader->node);
        struct raft_config to = *meta_replica_config(replica);
        const struct raft_member *member = raft_config_find(&to, change->id);
        cr_assert_eq(raft_config_put(&to, change->id, change->roles, member->address), RT_OK);
        // Refused while another change is under way or when the leadership was just lost.
        RT_IGNORE(meta_replica_change_members(replica, &to, &why));
    }
    free(change);
}

static struct world_node *leader_of(struct world *world) {
    for (unsigned i = 0; i < world->options.nodes; i++) {
        struct meta_replica_status status;
        if (!world->nodes[i].node || !rt_sim_is_running(world->sim_nodes[i])) continue;
        meta_replica_status(meta_node_replica(world->nodes[i].node), &status);
        if (status.raft.role == RAFT_LEADER && status.raft.ready) return &world->nodes[i];
    }
    return NULL;
}

static void member_change(struct world *world, unsigned id, unsigned roles) {
    struct world_node *leader = leader_of(world);
    if (!leader || world->options.nodes == 1) return;
    struct members_change *change = malloc(sizeof(*change));
    if (!change) abort();
    *change = (struct members_change){.leader = leader, .id = id, .roles = roles};
    rt_task_init(&change->task, members_change_run, "test.members");
    rt_post(leader->loop, &change->task);
}

// ONE LIFE

static void run_ms(struct world *world, unsigned ms) {
    rt_sim_run_for(world->sim, ms * RT_NS_PER_MS);
}

static void crash(struct world *world, unsigned index, enum rt_sim_crash_kind kind,
                  unsigned down_ms) {
    struct rt_sim_node *node = world->sim_nodes[index];
    if (rt_sim_is_running(node)) rt_sim_crash(node, kind);
    run_ms(world, down_ms);
    if (!rt_sim_is_running(node)) rt_sim_start(node);
}

static void life_pass(struct world *world, const struct life *life) {
    run_ms(world, 1500);
    member_change(world, 2, RAFT_LEARNER);
    run_ms(world, 300);
    crash(world, life->victim, RT_SIM_KILL, 600);
    run_ms(world, 700);
    member_change(world, 2, RAFT_VOTER);
    run_ms(world, 300);
    crash(world, life->victim, RT_SIM_POWER_LOSS, 10);
    run_ms(world, 300);
}

// All servers lose power at once, so that they start with nothing but durable data.
static void all_restart(struct world *world) {
    for (unsigned i = 0; i < world->options.nodes; i++)
        if (rt_sim_is_running(world->sim_nodes[i]))
            rt_sim_crash(world->sim_nodes[i], RT_SIM_POWER_LOSS);
    for (unsigned i = 0; i < world->options.nodes; i++) rt_sim_start(world->sim_nodes[i]);
}

// Runs a life in which disk call number `call` of the victim fails; 0: none fails. Returns how many
// calls the victim made.
static uint64_t life_play(const struct life *life, uint64_t seed, uint64_t call) {
    static struct world world;
    char text[512] = "";
    const struct world_options options = {.seed = 3,
                                          .nodes = life->servers,
                                          .clients = 2,
                                          .snapshot_entries = 30,
                                          .restarts_always = true,
                                          .pace_us = 120000,
                                          .log_segment_bytes = 64 << 10,
                                          .log_entries_kept = 10,
                                          .replay = "./test sim/meta_disk"};
    world_open(&world, &options);
    const struct world_node *victim = &world.nodes[life->victim];
    rt_sim_disk_fail_call(victim->sim_node, call, life->err);
    life_pass(&world, life);
    uint64_t calls = rt_sim_disk_calls(victim->sim_node, life->err);
    const char *failed = rt_sim_disk_failed_call(victim->sim_node);
    if (!failed) failed = "none";
    rt_sim_disk_fail_call(victim->sim_node, 0, RT_EIO);
    all_restart(&world);
    world_settle(&world);
    if (!rt_sim_failed(world.sim) && !history_check(&world.history, text, sizeof(text)))
        rt_sim_fail(world.sim, "history: %s", text);
    if (getenv("GEMINGA_TEST_REASONS") && call)
        fprintf(stderr, "%s call %llu (%s): %u %s\n", life->name, (unsigned long long)call, failed,
                victim->failures, victim->reason);
    cr_assert(!rt_sim_failed(world.sim), "seed %llu: %s, call %llu (%s): %s",
              (unsigned long long)seed, life->name, (unsigned long long)call, failed,
              rt_sim_failure(world.sim));
    if (life->err == RT_ENOSPACE)
        cr_assert_null(strstr(victim->reason, "claim file"), "seed %llu: %s",
                       (unsigned long long)seed, victim->reason);
    world_close(&world);
    return calls;
}

static uint64_t lives_measure(void) {
    uint64_t calls = 0;
    for (unsigned i = 0; i < LIVES; i++) {
        lives[i].calls = life_play(&lives[i], 0, 0);
        fprintf(stderr, "%s: %llu calls\n", lives[i].name, (unsigned long long)lives[i].calls);
        calls += lives[i].calls;
    }
    return calls;
}

Test(sim_meta_disk, failed_disk_call_loses_no_writes_and_the_server_restarts, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t calls = lives_measure();
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        uint64_t call = seed * STRIDE % calls;
        const struct life *life = lives;
        for (; call >= life->calls; life++) call -= life->calls;
        life_play(life, seed, call + 1);
    }
    fprintf(stderr, "%llu of %llu calls failed, one at a time\n", (unsigned long long)seeds.count,
            (unsigned long long)calls);
}
