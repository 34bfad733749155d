// Expiry of silent sessions, and the removal of container and TTL nodes.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/replica/replica_internal.h"
#include "tests/unit/meta_replica/stage.h"

enum { SEED = 19, TIMEOUT_MS = 4000, TICK_MS = 500 };

static void open_three(struct stage *stage) {
    stage_open(stage, 3, 3, SEED);
    for (unsigned i = 0; i < 3; i++) stage->nodes[i].options.container_check_ms = 1000;
    stage_start_all(stage);
    stage_session(stage, stage_leader(stage), 77, TIMEOUT_MS);
}

static void session_piece(struct stage_node *node, void *argument) {
    *(bool *)argument = meta_store_session(meta_replica_store(node->replica), 77) != NULL;
}

static bool is_alive(struct stage_node *node) {
    bool is = false;
    stage_run(node, session_piece, &is);
    return is;
}

static void touch_piece(struct stage_node *node, void *argument) {
    (void)argument;
    meta_replica_touch(node->replica, 77);
}

static void timers_piece(struct stage_node *node, void *argument) {
    (void)node;
    *(uint64_t *)argument = rt_loop_stats(rt_loop_current()).timers_fired;
}

// With a tick every 50 ms, 20 more timers would fire in each second.
Test(meta_replica_sessions, an_idle_server_without_other_members_hardly_wakes_up) {
    enum { SECONDS = 100, PER_SECOND_MAX = 12 };
    struct stage stage;
    uint64_t before = 0, after = 0;
    stage_open(&stage, 1, 1, SEED);
    stage_start_all(&stage);
    struct stage_node *node = stage_node(&stage, stage_leader(&stage));
    stage_run(node, timers_piece, &before);
    stage_pass(&stage, SECONDS * 1000);
    stage_run(node, timers_piece, &after);
    cr_expect_lt(after - before, SECONDS * PER_SECOND_MAX);
    stage_close(&stage);
}

static uint64_t follower_of(uint64_t leader) {
    return leader == 1 ? 2 : 1;
}

Test(meta_replica_sessions, silent_session_expires_after_its_timeout_and_not_before) {
    struct stage stage;
    open_three(&stage);
    struct stage_node *node = stage_node(&stage, 1);
    cr_assert_eq(stage_created(node, "/mine", PROTO_ZK_MODE_EPHEMERAL), 0);
    stage_pass(&stage, TIMEOUT_MS - TICK_MS);
    cr_assert(is_alive(node));
    stage_pass(&stage, 3 * TICK_MS);
    for (unsigned i = 0; i < 3; i++) cr_assert_not(is_alive(&stage.nodes[i]));
    cr_assert_null(stage_find(node, "/mine"));
    stage_close(&stage);
}

static void kept_alive_through(bool leader) {
    struct stage stage;
    open_three(&stage);
    uint64_t led = stage_leader(&stage);
    struct stage_node *node = stage_node(&stage, leader ? led : follower_of(led));
    for (unsigned i = 0; i < 20; i++) {
        stage_pass(&stage, TIMEOUT_MS / 2);
        cr_assert(is_alive(node), "%u", i);
        stage_run(node, touch_piece, NULL);
    }
    stage_pass(&stage, TIMEOUT_MS + 4 * TICK_MS);
    cr_assert_not(is_alive(node));
    stage_close(&stage);
}

Test(meta_replica_sessions, session_touched_at_the_leader_does_not_expire) {
    kept_alive_through(true);
}

Test(meta_replica_sessions, session_touched_at_a_follower_does_not_expire) {
    kept_alive_through(false);
}

Test(meta_replica_sessions, new_leader_gives_every_session_a_full_timeout) {
    struct stage stage;
    open_three(&stage);
    uint64_t old = stage_leader(&stage), next = follower_of(old);
    stage_pass(&stage, TIMEOUT_MS - 2 * TICK_MS);
    stage_lead(&stage, next);
    stage_pass(&stage, TIMEOUT_MS - TICK_MS);
    cr_assert(is_alive(stage_node(&stage, next)),
              "silence before the change of leader must not count");
    stage_pass(&stage, 4 * TICK_MS);
    cr_assert_not(is_alive(stage_node(&stage, next)));
    stage_close(&stage);
}

Test(meta_replica_sessions, sessions_do_not_expire_without_a_leader) {
    struct stage stage;
    open_three(&stage);
    uint64_t leader = stage_leader(&stage), kept = follower_of(leader);
    stage_agree(&stage);
    for (uint64_t id = 1; id <= 3; id++) {
        if (id != kept) stage_crash(&stage, id, RT_SIM_KILL);
    }
    stage_pass(&stage, 10 * TIMEOUT_MS);
    cr_assert(is_alive(stage_node(&stage, kept)));
    stage_start_all(&stage);
    stage_leader(&stage);
    cr_assert(is_alive(stage_node(&stage, kept)));
    stage_pass(&stage, TIMEOUT_MS + 4 * TICK_MS);
    cr_assert_not(is_alive(stage_node(&stage, kept)));
    stage_close(&stage);
}

// No client could reach the process while it was stopped, so that time does not count.
Test(meta_replica_sessions, sessions_do_not_expire_while_the_process_is_stopped) {
    struct stage stage;
    stage_open(&stage, 1, 1, SEED);
    stage.nodes[0].options.member_count = 0;
    stage_start_all(&stage);
    stage_session(&stage, stage_leader(&stage), 77, TIMEOUT_MS);
    rt_sim_pause(stage.nodes[0].sim_node);
    stage_pass(&stage, 5 * TIMEOUT_MS);
    rt_sim_resume(stage.nodes[0].sim_node);
    stage_pass(&stage, TIMEOUT_MS / 2);
    cr_assert(is_alive(&stage.nodes[0]));
    stage_pass(&stage, TIMEOUT_MS);
    cr_assert_not(is_alive(&stage.nodes[0]));
    stage_close(&stage);
}

// REMOVAL of TTL nodes and containers

static void keep_alive(struct stage *stage, struct stage_node *node, unsigned seconds) {
    for (unsigned i = 0; i < seconds; i++) {
        stage_run(node, touch_piece, NULL);
        stage_pass(stage, 1000);
    }
}

Test(meta_replica_sessions, ttl_node_is_deleted_after_its_ttl) {
    struct stage stage;
    open_three(&stage);
    struct stage_node *node = stage_node(&stage, 1);
    cr_assert_eq(stage_created(node, "/ttl", PROTO_ZK_MODE_PERSISTENT_WITH_TTL), 0);
    cr_assert_eq(stage_created(node, "/stays", 0), 0);
    keep_alive(&stage, node, 4);
    cr_assert_not_null(stage_find(node, "/ttl"), "deleted before its TTL of 5 seconds");
    keep_alive(&stage, node, 6);
    cr_assert_null(stage_find(node, "/ttl"));
    cr_assert_not_null(stage_find(node, "/stays"));
    stage_close(&stage);
}

Test(meta_replica_sessions, container_is_deleted_after_its_last_child) {
    struct stage stage;
    open_three(&stage);
    struct stage_node *node = stage_node(&stage, 1);
    cr_assert_eq(stage_created(node, "/used", PROTO_ZK_MODE_CONTAINER), 0);
    cr_assert_eq(stage_created(node, "/fresh", PROTO_ZK_MODE_CONTAINER), 0);
    cr_assert_eq(stage_created(node, "/used/child", PROTO_ZK_MODE_EPHEMERAL), 0);
    keep_alive(&stage, node, 5);
    cr_assert_not_null(stage_find(node, "/used"));
    // The session expires, which deletes the ephemeral child.
    stage_pass(&stage, TIMEOUT_MS + 10 * TICK_MS);
    cr_assert_null(stage_find(node, "/used"));
    cr_assert_not_null(stage_find(node, "/fresh"), "a container that never had a child stays");
    stage_close(&stage);
}

Test(meta_replica_sessions, leader_closes_while_it_looks_for_expired_nodes) {
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct stage stage;
        stage_open(&stage, 3, 3, seed);
        for (unsigned i = 0; i < 3; i++) stage.nodes[i].options.container_check_ms = 100;
        stage_start_all(&stage);
        uint64_t leader = stage_leader(&stage);
        // The search ends before, during or after the closing of the connections.
        rt_sim_cpu(stage_node(&stage, leader)->sim_node, 0, 2 * RT_NS_PER_US, 0, 6 * RT_NS_PER_US);
        while (!stage_node(&stage, leader)->replica->reap) cr_assert(rt_sim_step(stage.sim));
        stage_shut(&stage, leader);
        cr_assert_neq(stage_leader_but(&stage, leader), leader);
        stage_close(&stage);
    }
}
