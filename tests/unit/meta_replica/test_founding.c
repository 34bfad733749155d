// Which cluster a server belongs to: servers without data found a cluster, join one, or extend a
// server that ran alone.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "runtime/file.h"
#include "runtime/random.h"
#include "tests/unit/meta_replica/stage.h"

enum { SEED = 17, LONG_MS = 3600 * 1000 };

// A sanitizer makes the simulator many times slower.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SEEDS = 8 };
#else
enum { SEEDS = 60 };
#endif

static void alone(struct stage *stage, bool is_so) {
    stage->nodes[0].options.member_count = is_so ? 0 : 3;
}

// Node 1 has data from running alone, and is now configured with two other servers.
static void open_one_of_three(struct stage *stage, uint64_t seed, uint32_t founding_ms) {
    stage_open(stage, 3, 3, seed);
    for (unsigned i = 0; i < 3; i++) stage->nodes[i].options.founding_ms = founding_ms;
    alone(stage, true);
    stage_start(stage, 1);
    stage_session(stage, stage_leader(stage), 77, 30000);
    stage_fill(&stage->nodes[0], "a", 20);
    stage_crash(stage, 1, RT_SIM_KILL);
    alone(stage, false);
}

static bool is_serving(struct stage *stage, uint64_t id) {
    struct stage_node *node = stage_node(stage, id);
    return node->machine && node->replica && stage_status(node).is_serving;
}

static void check_all_have_it(struct stage *stage) {
    stage_leader(stage);
    stage_agree(stage);
    for (uint64_t id = 1; id <= 3; id++) {
        struct stage_node *node = stage_node(stage, id);
        const struct meta_znode *config = stage_find(node, "/zookeeper/config");
        cr_assert_not_null(stage_find(node, "/a19"));
        cr_assert_not_null(config);
        cr_assert_gt(config->data.size, 3 * strlen("server.1=m1:2888:3888:participant"));
    }
}

Test(meta_replica_founding, cluster_takes_over_the_data_of_a_server_that_ran_alone) {
    struct stage stage;
    open_one_of_three(&stage, SEED, LONG_MS);
    stage_start_all(&stage);
    check_all_have_it(&stage);
    stage_crash(&stage, 1, RT_SIM_KILL);  // the others serve without it
    stage_fill(stage_node(&stage, stage_leader(&stage)), "b", 3);
    stage_start(&stage, 1);
    check_all_have_it(&stage);
    stage_close(&stage);
}

Test(meta_replica_founding, servers_without_data_wait_for_one_that_may_have_data) {
    struct stage stage;
    open_one_of_three(&stage, SEED, LONG_MS);
    stage_start(&stage, 2);
    stage_start(&stage, 3);
    stage_pass(&stage, 60000);
    cr_assert_not(is_serving(&stage, 2) || is_serving(&stage, 3));
    stage_start(&stage, 1);
    check_all_have_it(&stage);
    stage_close(&stage);
}

Test(meta_replica_founding, server_that_ran_alone_waits_for_a_majority_or_continues_alone) {
    struct stage stage;
    open_one_of_three(&stage, SEED, LONG_MS);
    stage_start(&stage, 1);
    stage_pass(&stage, 60000);
    cr_assert_not(is_serving(&stage, 1));
    stage_crash(&stage, 1, RT_SIM_KILL);
    alone(&stage, true);
    stage_start(&stage, 1);
    cr_assert_eq(stage_leader(&stage), 1);
    cr_assert_not_null(stage_find(&stage.nodes[0], "/a19"));
    stage_crash(&stage, 1, RT_SIM_KILL);
    alone(&stage, false);
    stage_start(&stage, 1);
    stage_start(&stage, 3);
    stage_leader(&stage);
    cr_assert_not_null(stage_find(&stage.nodes[2], "/a19"));
    stage_close(&stage);
}

// An operator lets nodes 2 and 3 begin without the server that has data.
Test(meta_replica_founding, late_server_with_its_own_data_does_not_join_the_cluster) {
    struct stage stage;
    open_one_of_three(&stage, SEED, 1000);
    stage_start_initialized(&stage, 2);
    stage_start(&stage, 3);
    stage_session(&stage, stage_leader(&stage), 78, 600000);
    stage_fill(&stage.nodes[1], "b", 1);
    stage_start(&stage, 1);
    stage_pass(&stage, 10000);
    cr_assert_not(is_serving(&stage, 1));
    cr_assert(is_serving(&stage, 2) && is_serving(&stage, 3));
    cr_assert_null(stage_find(&stage.nodes[1], "/a19"));
    stage_crash(&stage, 1, RT_SIM_KILL);
    alone(&stage, true);
    stage_start(&stage, 1);
    stage_pass(&stage, 5000);
    cr_assert(is_serving(&stage, 1));
    cr_assert_not_null(stage_find(&stage.nodes[0], "/a19"));
    stage_close(&stage);
}

Test(meta_replica_founding, member_of_a_cluster_refuses_to_start_alone) {
    struct stage stage;
    open_one_of_three(&stage, SEED, LONG_MS);
    stage_start_all(&stage);
    check_all_have_it(&stage);
    stage_crash(&stage, 1, RT_SIM_KILL);
    alone(&stage, true);
    stage_start(&stage, 1);
    cr_assert_eq(stage.nodes[0].open_err, RT_EINVAL);
    cr_assert_str_eq(stage.nodes[0].why.text,
                     "data is of one of 3 servers, and the configuration has no other now: give it "
                     "their server lines again and remove them with reconfig, or, if they are lost "
                     "for good, start it with geminga.alone=true");
    stage_crash(&stage, 1, RT_SIM_KILL);
    alone(&stage, false);
    stage_start(&stage, 1);
    check_all_have_it(&stage);
    stage_close(&stage);
}

// The other two get new disks after node 1 has served alone for a while.
Test(meta_replica_founding, server_whose_peers_are_lost_can_continue_alone_and_grow_again) {
    struct stage stage;
    open_one_of_three(&stage, SEED, LONG_MS);
    stage_start_all(&stage);
    check_all_have_it(&stage);
    for (uint64_t id = 1; id <= 3; id++) stage_crash(&stage, id, RT_SIM_KILL);
    alone(&stage, true);
    stage.nodes[0].options.is_left_alone = true;
    for (unsigned i = 0; i < 3; i++) {  // the option may stay set at later starts
        stage_start(&stage, 1);
        cr_assert_eq(stage.nodes[0].open_err, RT_OK, "%s", stage.nodes[0].why.text);
        cr_assert_eq(stage_leader(&stage), 1);
        cr_assert_not_null(stage_find(&stage.nodes[0], "/a19"));
        cr_assert_eq(stage_created(&stage.nodes[0], i ? i > 1 ? "/z" : "/y" : "/x", 0), 0);
        stage_crash(&stage, 1, RT_SIM_POWER_LOSS);
    }
    alone(&stage, false);
    stage.nodes[1].wipes = stage.nodes[2].wipes = true;
    stage_start_all(&stage);
    check_all_have_it(&stage);
    cr_assert_not_null(stage_find(&stage.nodes[2], "/x"));
    stage_close(&stage);
}

Test(meta_replica_founding, member_with_a_new_disk_gets_the_data_from_its_peers) {
    struct stage stage;
    open_one_of_three(&stage, SEED, 500);
    stage_start_all(&stage);
    check_all_have_it(&stage);
    for (uint64_t id = 1; id <= 3; id++) {
        stage_crash(&stage, id, RT_SIM_KILL);
        stage_node(&stage, id)->wipes = true;
        stage_start(&stage, id);
        check_all_have_it(&stage);
    }
    stage_close(&stage);
}

// Server lines as in the examples of ZooKeeper's container image.
static void wildcards_set(struct stage *stage, struct meta_member lists[][STAGE_NODES_MAX],
                          const char *host) {
    for (unsigned i = 0; i < stage->count; i++) {
        memcpy(lists[i], stage->members, sizeof(lists[i]));
        snprintf(lists[i][i].address, sizeof(lists[i][i].address), "%s:2888:3888:participant",
                 host);
        stage->nodes[i].options.members = lists[i];
    }
}

Test(meta_replica_founding, server_may_have_a_wildcard_address_in_its_own_server_line) {
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct stage stage;
        struct meta_member lists[3][STAGE_NODES_MAX];
        stage_open(&stage, 3, 3, seed);
        wildcards_set(&stage, lists, seed % 2 ? "0.0.0.0" : "[::]");
        stage_start_all(&stage);
        uint64_t leader = stage_leader(&stage);
        stage_agree(&stage);
        stage_crash(&stage, leader, RT_SIM_POWER_LOSS);
        stage_leader(&stage);
        stage_start(&stage, leader);
        stage_leader(&stage);
        stage_agree(&stage);
        stage_close(&stage);
    }
}

Test(meta_replica_founding, without_autocreate_only_initialized_servers_found_a_cluster) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    for (unsigned i = 0; i < 3; i++) stage.nodes[i].options.founds_initialized_only = true;
    stage_start_all(&stage);
    stage_pass(&stage, 30000);
    for (uint64_t id = 1; id <= 3; id++) cr_assert_not(is_serving(&stage, id));
    for (uint64_t id = 1; id <= 2; id++) {
        stage_crash(&stage, id, RT_SIM_KILL);
        stage_start_initialized(&stage, id);
    }
    stage_leader(&stage);
    stage_agree(&stage);
    stage_close(&stage);
}

// A server is added as in ZooKeeper: its configuration has the lines of all servers.
static void add_piece(struct stage_node *node, void *argument) {
    struct raft_config to = *meta_replica_config(node->replica);
    struct rt_why why;
    (void)argument;
    cr_assert_eq(raft_config_put(&to, 4, RAFT_VOTER, node->stage->members[3].address), RT_OK);
    cr_assert_eq(meta_replica_change_members(node->replica, &to, &why), RT_OK);
}

Test(meta_replica_founding, new_server_of_an_existing_cluster_waits_to_be_added) {
    struct stage stage;
    stage_open(&stage, 4, 3, SEED);
    for (uint64_t id = 1; id <= 3; id++) stage_start(&stage, id);
    uint64_t leader = stage_leader(&stage);
    stage.nodes[3].options.is_joining = false;
    stage_start(&stage, 4);
    stage_pass(&stage, 5000);
    cr_assert_not(is_serving(&stage, 4));
    stage_run(stage_node(&stage, leader), add_piece, NULL);
    stage_pass(&stage, 2000);
    cr_assert(is_serving(&stage, 4));
    stage_agree(&stage);
    stage_close(&stage);
}

// Only the leader can connect to node 4, which knows no address of another server.
Test(meta_replica_founding, joining_server_without_peers_accepts_the_first_member) {
    struct stage stage;
    stage_open(&stage, 4, 3, SEED);
    for (uint64_t id = 1; id <= 3; id++) stage_start(&stage, id);
    uint64_t leader = stage_leader(&stage);
    for (uint64_t id = 1; id <= 3; id++) {
        if (id != leader) stage_cut(&stage, id, 4);
    }
    stage.nodes[3].options.members = &stage.members[3];
    stage.nodes[3].options.member_count = 1;
    stage_start(&stage, 4);
    stage_run(stage_node(&stage, leader), add_piece, NULL);
    stage_pass(&stage, 10000);
    cr_assert(is_serving(&stage, 4));
    stage_close(&stage);
}

// Nodes 3 and 4 have founded another cluster.
Test(meta_replica_founding, member_of_another_cluster_is_not_admitted_and_keeps_its_data) {
    struct stage stage;
    stage_open(&stage, 4, 3, SEED);
    struct stage_node *node = stage_node(&stage, 3);
    struct meta_member others[2] = {stage.members[2], stage.members[3]};
    for (unsigned i = 2; i < 4; i++) {
        stage.nodes[i].options.members = others;
        stage.nodes[i].options.member_count = 2;
        stage.nodes[i].options.is_joining = false;
        stage_start(&stage, i + 1);
    }
    stage_leader(&stage);
    stage_agree(&stage);
    uint64_t cluster = stage_status(node).cluster, last = stage_totals(node).applied.index;
    stage_crash(&stage, 3, RT_SIM_KILL);
    stage_crash(&stage, 4, RT_SIM_KILL);
    node->options.members = stage.members;
    node->options.member_count = 3;
    stage_start_initialized(&stage, 1);
    stage_start(&stage, 2);
    stage_leader(&stage);
    stage_start(&stage, 3);
    stage_pass(&stage, 5000);
    cr_assert_eq(stage_status(node).cluster, cluster);
    cr_assert_eq(stage_status(node).peers_connected, 0);
    cr_assert_geq(stage_status(node).raft.last, last);
    for (uint64_t id = 1; id <= 2; id++) {
        cr_assert(is_serving(&stage, id));
        cr_assert_eq(stage_status(stage_node(&stage, id)).peers_connected, 1);
        cr_assert_neq(stage_status(stage_node(&stage, id)).cluster, cluster);
    }
    stage_close(&stage);
}

// RANDOM FAULTS

// Checks that all serving servers belong to one cluster. If servers wait long enough for one that
// may have data (`is_patient`), the cluster must have that data.
static void check_one_cluster_serves(struct stage *stage, bool is_patient, uint64_t seed) {
    uint64_t cluster = 0;
    for (uint64_t id = 1; id <= 3; id++) {
        if (!is_serving(stage, id)) continue;
        struct stage_node *node = stage_node(stage, id);
        uint64_t own = stage_status(node).cluster;
        cr_assert(!cluster || own == cluster, "seed %d: two clusters", (int)seed);
        cluster = own;
        struct meta_replica_status status = stage_status(node);
        if (is_patient && status.raft.role == RAFT_LEADER)
            cr_assert_not_null(stage_find(node, "/a19"), "seed %d: without the data", (int)seed);
    }
}

static void disturb(struct stage *stage, struct rt_random *random) {
    uint64_t id = 1 + rt_random_below(random, 3), other = 1 + id % 3;
    struct stage_node *node = stage_node(stage, id);
    switch (rt_random_below(random, 5)) {
    case 0: stage_cut(stage, id, other); break;
    case 1: stage_heal(stage); break;
    case 2:
        if (node->machine) stage_crash(stage, id, RT_SIM_POWER_LOSS);
        break;
    default:
        if (node->machine && node->has_failed) stage_crash(stage, id, RT_SIM_KILL);
        if (!node->machine) stage_start(stage, id);
        cr_assert_eq(node->open_err, RT_OK, "%s", node->why.text);
    }
}

Test(meta_replica_founding, random_faults_never_lead_to_two_serving_clusters) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct stage stage;
        struct rt_random random;
        bool is_patient = seed % 2;
        rt_random_seed(&random, seed);
        open_one_of_three(&stage, seed, is_patient ? LONG_MS : 300);
        for (unsigned i = 0; i < 60; i++) {
            disturb(&stage, &random);
            for (unsigned k = 0; k < 4; k++) {
                stage_pass(&stage, rt_random_below(&random, 150));
                check_one_cluster_serves(&stage, is_patient, seed);
            }
        }
        stage_heal(&stage);
        stage_start_all(&stage);
        if (is_patient) check_all_have_it(&stage);
        stage_close(&stage);
    }
}

// Restarts the servers that have stopped themselves, as their keepers do. Returns their number.
static unsigned failed_restart(struct stage *stage) {
    unsigned count = 0;
    for (uint64_t id = 1; id <= stage->count; id++) {
        const struct stage_node *node = stage_node(stage, id);
        if (!node->machine || !node->has_failed) continue;
        stage_crash(stage, id, RT_SIM_KILL);
        stage_start(stage, id);
        count++;
    }
    return count;
}

// Crashes and cuts can make several servers found a cluster, each with an id of its own.
Test(meta_replica_founding, first_start_under_random_faults_ends_in_one_cluster) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct stage stage;
        struct rt_random random;
        rt_random_seed(&random, seed);
        stage_open(&stage, 3, 3, seed);
        for (unsigned i = 0; i < 30; i++) {
            disturb(&stage, &random);
            stage_pass(&stage, rt_random_below(&random, 600));
        }
        stage_heal(&stage);
        for (unsigned round = 0; round < 6; round++) {
            failed_restart(&stage);
            stage_start_all(&stage);
            stage_pass(&stage, 2500);
        }
        for (uint64_t id = 1; id <= 3; id++)
            cr_assert(is_serving(&stage, id), "seed %d", (int)seed);
        stage_close(&stage);
    }
}

// Four of the seven servers are new, and are connected to those with data.
Test(meta_replica_founding, many_new_servers_do_not_found_a_second_cluster) {
    struct stage stage;
    stage_open(&stage, 7, 3, SEED);
    for (uint64_t id = 1; id <= 3; id++) stage_start(&stage, id);
    stage_leader(&stage);
    for (unsigned i = 3; i < 7; i++) {
        stage.nodes[i].options.is_joining = false;
        stage.nodes[i].options.members = stage.members;
        stage.nodes[i].options.member_count = 7;
        stage.nodes[i].options.founding_ms = 1000;
        stage_start_initialized(&stage, i + 1);
    }
    stage_pass(&stage, 5000);
    for (uint64_t id = 4; id <= 7; id++) cr_expect_not(is_serving(&stage, id), "%d", (int)id);
    stage_close(&stage);
}

static const struct rt_sim_link SLOW_LINK = {.latency_min_ns = 60 * RT_NS_PER_MS,
                                             .latency_max_ns = 80 * RT_NS_PER_MS};

static void check_serve_after_restart(struct stage *stage, unsigned running, uint64_t seed) {
    unsigned restarts = 0;
    for (unsigned round = 0; round < 10; round++) {
        stage_pass(stage, 1500 + 50 * seed);
        restarts += failed_restart(stage);
    }
    cr_expect_gt(restarts, 0, "seed %d: only one cluster was founded", (int)seed);
    for (uint64_t id = 1; id <= running; id++)
        cr_expect(is_serving(stage, id), "seed %d", (int)seed);
}

// The first server starts so late that the others give up waiting for it just when it founds a
// cluster. A minority never starts.
Test(meta_replica_founding, majority_that_founds_several_clusters_at_once_serves_in_one) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct stage stage;
        struct meta_member lists[STAGE_NODES_MAX][STAGE_NODES_MAX];
        unsigned count = seed % 3 ? 5 : 3, majority = count / 2 + 1;
        stage_open(&stage, count, count, seed);
        rt_sim_link_set_all(stage.sim, &SLOW_LINK);
        if (seed % 2) wildcards_set(&stage, lists, seed % 4 == 1 ? "0.0.0.0" : "[::]");
        for (unsigned i = 0; i < count; i++) stage.nodes[i].options.founding_ms = 3000;
        if (seed % 3 == 1) stage.nodes[2].options.founding_ms = LONG_MS;  // it joins either one
        for (uint64_t id = 2; id <= majority; id++) stage_start_initialized(&stage, id);
        stage_pass(&stage, 1970 + seed);
        stage_start_initialized(&stage, 1);
        check_serve_after_restart(&stage, majority, seed);
        stage_close(&stage);
    }
}

// Runs `id` in a majority until it has reached `term`. Then all stop; the others lose their disks.
static void found_until(struct stage *stage, uint64_t id, uint64_t term) {
    uint64_t first = stage->count / 2 + 2;
    stage_start_initialized(stage, id);
    for (uint64_t other = first; other <= stage->count; other++)
        stage_start_initialized(stage, other);
    while (stage_status(stage_node(stage, id)).raft.term < term) stage_pass(stage, 10);
    for (uint64_t other = first; other <= stage->count; other++) {
        stage_crash(stage, other, RT_SIM_KILL);
        stage_node(stage, other)->wipes = true;
    }
    stage_pass(stage, 1000);
    stage_crash(stage, id, RT_SIM_KILL);
}

Test(meta_replica_founding, server_leaves_its_cluster_after_a_failed_first_election) {
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct stage stage;
        stage_open(&stage, 3, 3, seed);
        rt_sim_link_set_all(stage.sim, &SLOW_LINK);
        found_until(&stage, 1, RAFT_FIRST_TERM);
        found_until(&stage, 2, RAFT_FIRST_TERM + 1);
        stage_start(&stage, 1);
        stage_start(&stage, 2);
        check_serve_after_restart(&stage, 2, seed);
        stage_close(&stage);
    }
}

static void pass_with_restarts(struct stage *stage) {
    for (unsigned round = 0; round < 4; round++) {
        failed_restart(stage);
        stage_pass(stage, 5000);
    }
}

// Server 2 has voted in a cluster of its own. Server 3 comes when 1 and 2 have agreed on one.
Test(meta_replica_founding, three_of_five_serve_after_a_failed_first_election) {
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct stage stage;
        struct meta_member lists[STAGE_NODES_MAX][STAGE_NODES_MAX];
        stage_open(&stage, 5, 5, seed);
        rt_sim_link_set_all(stage.sim, &SLOW_LINK);
        if (seed % 2) wildcards_set(&stage, lists, "0.0.0.0");
        found_until(&stage, 1, RAFT_FIRST_TERM);
        found_until(&stage, 2, RAFT_FIRST_TERM + 1);
        stage_start(&stage, 1);
        stage_start(&stage, 2);
        stage_pass(&stage, 3000);
        cr_assert_eq(failed_restart(&stage), 1);
        stage_start(&stage, 3);
        pass_with_restarts(&stage);
        for (uint64_t id = 1; id <= 3; id++)
            cr_expect(is_serving(&stage, id), "seed %d", (int)seed);
        stage_close(&stage);
    }
}

// Server 2 joins the growing server 1 and learns its term, but no entry. Then both stop.
static void open_with_empty_follower(struct stage *stage, uint64_t seed) {
    open_one_of_three(stage, seed, 1000);
    rt_sim_link_set_all(stage->sim, &SLOW_LINK);
    stage_start(stage, 1);
    stage_start(stage, 2);
    while (!stage_status(&stage->nodes[1]).raft.leader) stage_pass(stage, 10);
    stage_crash(stage, 1, RT_SIM_KILL);
    stage_pass(stage, 1000);
    cr_assert_eq(stage_status(&stage->nodes[1]).raft.last, 0);
    stage_crash(stage, 2, RT_SIM_KILL);
}

Test(meta_replica_founding, empty_follower_of_a_growing_server_waits_for_it_after_a_restart) {
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct stage stage;
        open_with_empty_follower(&stage, seed);
        stage_start(&stage, 2);
        stage_start(&stage, 3);
        pass_with_restarts(&stage);
        cr_expect_not(is_serving(&stage, 2) || is_serving(&stage, 3), "seed %d", (int)seed);
        stage_start(&stage, 1);
        pass_with_restarts(&stage);
        check_all_have_it(&stage);
        stage_close(&stage);
    }
}

Test(meta_replica_founding, growing_server_and_its_empty_follower_serve_after_a_restart) {
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct stage stage;
        open_with_empty_follower(&stage, seed);
        stage_start(&stage, 1);
        stage_start(&stage, 2);
        stage_leader(&stage);
        stage_agree(&stage);
        cr_assert_not_null(stage_find(&stage.nodes[1], "/a19"));
        stage_close(&stage);
    }
}

// Server 1 dies in the term of its first data, which its store has only in memory.
static void open_with_data_in_log(struct stage *stage, uint64_t seed, bool is_alone) {
    stage_open(stage, 3, 3, seed);
    alone(stage, is_alone);
    uint64_t count = is_alone ? 1 : 3;
    for (uint64_t id = 1; id <= count; id++) stage_start(stage, id);
    stage_session(stage, stage_leader(stage), 77, 30000);
    stage_fill(&stage->nodes[0], "a", 20);
    stage_pass(stage, 1500);
    for (uint64_t id = 1; id <= count; id++) stage_crash(stage, id, RT_SIM_POWER_LOSS);
    alone(stage, false);
    stage->nodes[1].wipes = stage->nodes[2].wipes = true;
}

Test(meta_replica_founding, empty_cluster_gives_way_to_a_server_with_data_only_in_its_log) {
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct stage stage;
        open_with_data_in_log(&stage, seed, seed % 2);
        stage_start_initialized(&stage, 2);
        stage_start(&stage, 3);
        stage_leader(&stage);
        stage_start(&stage, 1);
        pass_with_restarts(&stage);
        cr_expect(is_serving(&stage, 1), "seed %d", (int)seed);
        if (is_serving(&stage, 1)) check_all_have_it(&stage);
        stage_close(&stage);
    }
}

Test(meta_replica_founding, server_that_restarts_while_it_waits_to_be_added_gets_its_vote) {
    for (unsigned is_joining = 0; is_joining < 2; is_joining++) {
        struct stage stage;
        stage_open(&stage, 4, 3, SEED);
        for (uint64_t id = 1; id <= 3; id++) stage_start(&stage, id);
        uint64_t leader = stage_leader(&stage);
        stage.nodes[3].options.is_joining = is_joining;
        stage_start(&stage, 4);
        stage_pass(&stage, 3000);
        stage_crash(&stage, 4, RT_SIM_POWER_LOSS);
        stage_start(&stage, 4);
        stage_run(stage_node(&stage, leader), add_piece, NULL);
        stage_pass(&stage, 5000);
        cr_assert_null(stage_status(&stage.nodes[3]).problem);
        stage_crash(&stage, leader, RT_SIM_KILL);
        stage_leader(&stage);
        stage_close(&stage);
    }
}
