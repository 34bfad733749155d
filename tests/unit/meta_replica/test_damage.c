// A member that has lost data does not help a member that is behind to become leader, and is
// repaired. A single server repairs what it can, and otherwise refuses to start.
#include <criterion/criterion.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/log/manifest.h"
#include "runtime/file.h"
#include "tests/lib/dir_copy.h"
#include "tests/unit/meta_replica/stage.h"

enum { SEED = 23, PATH_SIZE = 256, PAGE = 4096, LONG_MS = 8000 };

// DAMAGE

static void path_remove(struct stage_node *node, const char *path) {
    cr_assert_eq(rt_path_remove_tree_now(node->machine, path), RT_OK);
}

static void file_copy(struct stage_node *node, const char *from, const char *to) {
    struct rt_buf bytes = {0};
    cr_assert_eq(meta_file_read_now(node->machine, from, 1 << 20, &bytes), RT_OK);
    path_remove(node, to);
    cr_assert_eq(meta_file_write_now(node->machine, to, rt_buf_bytes(&bytes)), RT_OK);
    rt_buf_fini(&bytes);
}

static void all_lose(struct stage_node *node) {
    path_remove(node, "data");
}

static void log_lose(struct stage_node *node) {
    path_remove(node, "data/log");
}

static void store_lose(struct stage_node *node) {
    path_remove(node, "data/store");
}

static void snapshots_lose(struct stage_node *node) {
    path_remove(node, "data/snapshots");
}

static void store_and_snapshots_lose(struct stage_node *node) {
    store_lose(node);
    snapshots_lose(node);
}

static void all_but_identity_lose(struct stage_node *node) {
    store_and_snapshots_lose(node);
    log_lose(node);
    path_remove(node, "data/CLAIM");
}

static void identity_lose(struct stage_node *node) {
    path_remove(node, "data/IDENTITY");
}

static void hard_state_lose(struct stage_node *node) {
    path_remove(node, "data/log/hard_state");
}

static void hard_state_and_claim_lose(struct stage_node *node) {
    hard_state_lose(node);
    path_remove(node, "data/CLAIM");
}

static void hard_state_save(struct stage_node *node, void *argument) {
    (void)argument;
    file_copy(node, "data/log/hard_state", "older");
}

static void hard_state_set_back(struct stage_node *node) {
    file_copy(node, "older", "data/log/hard_state");
}

// Zeroes pages of the log, from the batch that creates a znode on.
static void log_zero(struct stage_node *node, const char *path_part, unsigned pages) {
    struct rt_dir_listing listing;
    struct rt_buf bytes = {0};
    bool is_behind = false;
    cr_assert_eq(rt_dir_list_now(node->machine, "data/log", &listing, NULL), RT_OK);
    for (size_t i = 0; i < listing.count; i++) {
        char path[PATH_SIZE];
        if (!strstr(listing.entries[i].name, ".log")) continue;
        snprintf(path, sizeof(path), "data/log/%s", listing.entries[i].name);
        cr_assert_eq(meta_file_read_now(node->machine, path, 1 << 20, &bytes), RT_OK);
        for (size_t at = 0; at + PAGE <= bytes.size; at += PAGE) {
            is_behind |= memmem(bytes.data + at, PAGE, path_part, strlen(path_part)) != NULL;
            if (!is_behind || !pages) continue;
            memset(bytes.data + at, 0, PAGE);
            pages--;
        }
        path_remove(node, path);
        cr_assert_eq(meta_file_write_now(node->machine, path, rt_buf_bytes(&bytes)), RT_OK);
    }
    cr_assert(is_behind);
    rt_buf_fini(&bytes);
    rt_dir_listing_fini(&listing);
}

static void log_end_lose(struct stage_node *node) {
    log_zero(node, "/b5", UINT_MAX);
}

static void last_entry_lose(struct stage_node *node) {
    log_zero(node, "/b9", UINT_MAX);
}

static void later_log_end_lose(struct stage_node *node) {
    log_zero(node, "/c5", UINT_MAX);
}

static void old_entry_lose(struct stage_node *node) {
    log_zero(node, "/a98", 1);
}

static void salvage_ask(struct stage_node *node) {
    cr_assert_eq(meta_file_write_now(node->machine, "data/SALVAGE", (struct rt_bytes){0}), RT_OK);
}

// SCENES

static void start_with(struct stage *stage, uint64_t id, void (*damage)(struct stage_node *)) {
    stage_node(stage, id)->prepare = damage;
    stage_start(stage, id);
}

// Each server has a snapshot, and a log that no longer begins with the first entry.
static void open_with_data(struct stage *stage, unsigned count, unsigned founders) {
    stage_open(stage, count, founders, SEED);
    for (unsigned i = 0; i < count; i++) {
        stage->nodes[i].options.log_segment_bytes = 64 << 10;
        stage->nodes[i].options.log_entries_kept = 5;
        if (i < founders) stage_start(stage, i + 1);
    }
    stage_session(stage, stage_leader(stage), 77, 600000);
    stage_run(&stage->nodes[0], hard_state_save, NULL);
    stage_fill(&stage->nodes[0], "a", 100);
    stage_agree(stage);
    for (unsigned i = 0; i < founders; i++) cr_assert(stage_snapshot(&stage->nodes[i]));
    stage_pass(stage, 2000);
}

// Nodes 1 and 2 acknowledge /b0 to /b9 without node 3, and are killed at once.
static void leave_third_behind(struct stage *stage) {
    stage_lead(stage, 1);
    stage_crash(stage, 3, RT_SIM_KILL);
    stage_fill(&stage->nodes[0], "b", 10);
    stage_crash(stage, 1, RT_SIM_KILL);
    stage_crash(stage, 2, RT_SIM_KILL);
}

static void check_repaired(struct stage *stage, uint64_t id, const char *name) {
    struct stage_node *node = stage_node(stage, id);
    cr_assert_eq(node->open_err, RT_OK, "%s: %s", name, node->why.text);
    stage_leader(stage);
    stage_agree(stage);
    stage_pass(stage, 1500);
    cr_assert_not(node->has_failed, "%s: %s", name, node->failure);
    cr_assert_null(stage_status(node).problem, "%s: %s", name, stage_status(node).problem);
    cr_assert_not_null(stage_find(node, "/a0"), "%s", name);
    cr_assert_not_null(stage_find(node, "/b9"), "%s", name);
}

static const struct {
    const char *name;
    void (*damage)(struct stage_node *node);
    bool keeps_entries;  // the server still has all entries after a kill
} damages[] = {
    {"everything", all_lose, false},
    {"everything but IDENTITY", all_but_identity_lose, false},
    {"log", log_lose, false},
    {"end of the log", log_end_lose, false},
    {"last entry", last_entry_lose, false},
    {"store and snapshots", store_and_snapshots_lose, false},
    {"hard state and claim", hard_state_and_claim_lose, false},
    {"hard state", hard_state_lose, true},
    {"newest hard state", hard_state_set_back, true},
    {"entry before the snapshot", old_entry_lose, true},
    {"identity", identity_lose, true},
    {"store", store_lose, true},
    {"snapshots", snapshots_lose, false},
};
enum { DAMAGES = sizeof(damages) / sizeof(damages[0]) };

// A CLUSTER

Test(meta_replica_damage, member_that_lost_data_does_not_elect_one_that_is_behind) {
    static struct stage stage;
    for (unsigned i = 0; i < DAMAGES; i++) {
        open_with_data(&stage, 3, 3);
        leave_third_behind(&stage);
        start_with(&stage, 1, damages[i].damage);
        stage_start(&stage, 3);
        for (unsigned start = 0; start < 2; start++) {  // the doubt outlasts a restart
            stage_pass(&stage, LONG_MS);
            if (stage_status(&stage.nodes[2]).is_serving)
                cr_assert_not_null(stage_find(&stage.nodes[2], "/b9"), "%s", damages[i].name);
            stage_crash(&stage, 1, RT_SIM_POWER_LOSS);
            stage_start(&stage, 1);
        }
        stage_start(&stage, 2);
        check_repaired(&stage, 1, damages[i].name);
        stage_crash(&stage, 2, RT_SIM_KILL);
        stage_leader(&stage);
        stage_fill(&stage.nodes[0], "c", 1);
        stage_close(&stage);
    }
}

// Its own files tell the member what it has lost, so it need not hear the third.
Test(meta_replica_damage, member_that_knows_its_loss_is_repaired_by_one_peer) {
    static struct stage stage;
    void (*const known[])(struct stage_node *) = {log_end_lose, store_and_snapshots_lose};
    for (unsigned i = 0; i < 2; i++) {
        open_with_data(&stage, 3, 3);
        leave_third_behind(&stage);
        start_with(&stage, 1, known[i]);
        stage_start(&stage, 2);
        check_repaired(&stage, 1, "known loss");
        stage_close(&stage);
    }
}

Test(meta_replica_damage, wiped_member_of_five_follows_a_leader_while_another_is_down) {
    static struct stage stage;
    open_with_data(&stage, 5, 5);
    stage_fill(&stage.nodes[0], "b", 10);
    stage_crash(&stage, 5, RT_SIM_KILL);
    stage_crash(&stage, 1, RT_SIM_KILL);
    start_with(&stage, 1, all_lose);
    check_repaired(&stage, 1, "five");
    stage_close(&stage);
}

Test(meta_replica_damage, wiped_member_with_the_join_option_does_not_vote_either) {
    static struct stage stage;
    open_with_data(&stage, 3, 3);
    leave_third_behind(&stage);
    stage.nodes[0].options.is_joining = true;
    stage.nodes[0].options.member_count = 1;
    start_with(&stage, 1, all_lose);
    stage_start(&stage, 3);
    stage_pass(&stage, LONG_MS);
    cr_assert_not(stage_status(&stage.nodes[2]).is_serving);
    cr_assert_not_null(stage_status(&stage.nodes[0]).problem);
    stage_start(&stage, 2);
    stage_applies(&stage, 1, 110);
    check_repaired(&stage, 1, "join");
    stage_close(&stage);
}

Test(meta_replica_damage, two_of_three_found_a_cluster_and_survive_a_power_loss) {
    static struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_initialized(&stage, 2);
    stage_pass(&stage, LONG_MS);
    stage_start(&stage, 3);
    stage_session(&stage, stage_leader(&stage), 77, 600000);
    stage_fill(&stage.nodes[1], "b", 10);
    for (uint64_t id = 2; id <= 3; id++) stage_crash(&stage, id, RT_SIM_POWER_LOSS);
    for (uint64_t id = 2; id <= 3; id++) stage_start(&stage, id);
    stage_leader(&stage);
    stage_fill(&stage.nodes[1], "a", 1);
    stage_start(&stage, 1);
    check_repaired(&stage, 1, "late founder");
    stage_close(&stage);
}

static void tree_change(struct stage_node *node, void *argument) {
    struct meta_store *store = meta_replica_store(node->replica);
    struct meta_znode znode = *meta_store_find_now(store, RT_BYTES_LITERAL("/a0"));
    znode.version = *(const int32_t *)argument;
    meta_store_put(store, RT_BYTES_LITERAL("/a0"), &znode);
}

Test(meta_replica_damage, member_with_another_tree_is_repaired_even_if_it_leads) {
    static struct stage stage;
    for (uint64_t id = 1; id <= 2; id++) {
        open_with_data(&stage, 3, 3);
        stage_lead(&stage, 1);
        stage_fill(&stage.nodes[0], "b", 10);
        stage_run(stage_node(&stage, id), tree_change, &(int32_t){7});
        stage_pass(&stage, LONG_MS);
        for (uint64_t other = 1; other <= 3; other++)
            cr_assert_eq(stage_node(&stage, other)->has_failed, other == id);
        stage_crash(&stage, id, RT_SIM_KILL);
        stage_start(&stage, id);
        check_repaired(&stage, id, "digest");
        cr_assert_eq(stage_find(stage_node(&stage, id), "/a0")->version, 0);
        stage_close(&stage);
    }
}

Test(meta_replica_damage, members_keep_their_trees_if_none_has_a_majority) {
    static struct stage stage;
    open_with_data(&stage, 3, 3);
    for (int32_t i = 0; i < 2; i++) stage_run(&stage.nodes[i], tree_change, &(int32_t){7 + i});
    stage_pass(&stage, 2 * LONG_MS);
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_not(stage.nodes[i].has_failed);
        cr_assert_not_null(stage_status(&stage.nodes[i]).problem);
    }
    stage_close(&stage);
}

Test(meta_replica_damage, member_with_another_client_address_in_its_line_keeps_its_tree) {
    static struct stage stage;
    static struct meta_member own_lines[3];
    stage_open(&stage, 3, 3, SEED);
    memcpy(own_lines, stage.members, sizeof(own_lines));
    snprintf(own_lines[2].address, sizeof(own_lines[2].address), "m3:2888:3888:participant;2181");
    stage.nodes[2].options.members = own_lines;
    stage_start_all(&stage);
    stage_session(&stage, stage_leader(&stage), 77, 600000);
    stage_pass(&stage, 2 * LONG_MS);
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_not(stage.nodes[i].has_failed, "%s", stage.nodes[i].failure);
        cr_assert_null(stage_status(&stage.nodes[i]).problem);
    }
    stage_close(&stage);
}

// TWO EMPTY MEMBERS

static void restart(struct stage *stage, uint64_t id, void (*damage)(struct stage_node *)) {
    if (stage_node(stage, id)->machine) stage_crash(stage, id, RT_SIM_KILL);
    start_with(stage, id, damage);
}

// Only node 2 keeps its data, and is down.
static void two_lose(struct stage *stage, void (*damage)(struct stage_node *)) {
    open_with_data(stage, 3, 3);
    stage_fill(&stage->nodes[0], "b", 10);
    stage_agree(stage);
    for (uint64_t id = 1; id <= 3; id++) stage_crash(stage, id, RT_SIM_KILL);
    start_with(stage, 1, damage);
    start_with(stage, 3, damage);
}

static void two_begin_anew(struct stage *stage) {
    two_lose(stage, all_lose);
    stage_crash(stage, 1, RT_SIM_KILL);
    stage_start_initialized(stage, 1);
}

static void check_all_repaired(struct stage *stage, const char *name) {
    for (uint64_t id = 1; id <= 3; id++) check_repaired(stage, id, name);
}

Test(meta_replica_damage, cluster_without_messages_gives_way_to_the_member_with_the_data) {
    static struct stage stage;
    for (unsigned is_initialized = 0; is_initialized < 2; is_initialized++) {
        two_begin_anew(&stage);
        for (unsigned i = 0; i < 4; i++) stage_lead(&stage, i % 2 ? 1 : 3);
        stage_session(&stage, 1, 78, 600000);
        if (is_initialized) {
            cr_assert_eq(stage_created(&stage.nodes[0], "/ledgers", 0), 0);
            cr_assert_eq(stage_created(&stage.nodes[0], "/ledgers/INSTANCEID", 0), 0);
        }
        stage_start(&stage, 2);
        stage_pass(&stage, LONG_MS);
        cr_assert_not(stage.nodes[1].has_failed, "%s", stage.nodes[1].failure);
        for (uint64_t id = 1; id <= 3; id += 2) {
            cr_assert_not_null(strstr(stage_node(&stage, id)->failure, "the next start joins"));
            restart(&stage, id, NULL);
        }
        check_all_repaired(&stage, "gives way");
        stage_close(&stage);
    }
}

Test(meta_replica_damage, two_clusters_with_data_keep_it_until_an_operator_chooses) {
    static struct stage stage;
    two_begin_anew(&stage);
    for (unsigned i = 0; i < 4; i++) stage_lead(&stage, i % 2 ? 1 : 3);
    stage_session(&stage, 1, 78, 600000);
    stage_fill(&stage.nodes[0], "new", 200);
    stage_start(&stage, 2);
    stage_pass(&stage, 2 * LONG_MS);
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_not(stage.nodes[i].has_failed, "%s", stage.nodes[i].failure);
        cr_assert_not_null(stage_find(&stage.nodes[i], i == 1 ? "/a0" : "/new0"));
        cr_assert_not_null(stage_status(&stage.nodes[i]).problem);
    }
    stage_crash(&stage, 3, RT_SIM_KILL);
    restart(&stage, 1, all_lose);
    restart(&stage, 3, all_lose);
    check_all_repaired(&stage, "chosen");
    stage_close(&stage);
}

static void files_empty(struct stage_node *node) {
    const char *const paths[] = {"data/IDENTITY", "data/CLAIM", "data/log/hard_state"};
    for (unsigned i = 0; i < 3; i++) {
        path_remove(node, paths[i]);
        cr_assert_eq(meta_file_write_now(node->machine, paths[i], (struct rt_bytes){0}), RT_OK);
    }
}

Test(meta_replica_damage, members_without_data_wait_for_the_one_that_may_have_it) {
    static struct stage stage;
    void (*const losses[])(struct stage_node *) = {all_lose, all_but_identity_lose, files_empty};
    for (unsigned i = 0; i < 3; i++) {
        two_lose(&stage, losses[i]);
        stage_pass(&stage, LONG_MS);
        for (unsigned at = 0; at < 3; at += 2) {
            cr_assert_eq(stage.nodes[at].open_err, RT_OK, "%s", stage.nodes[at].why.text);
            cr_assert_not(stage_status(&stage.nodes[at]).is_serving, "loss %u", i);
        }
        stage_start(&stage, 2);
        check_all_repaired(&stage, "waits");
        stage_close(&stage);
    }
}

// Node 2 dies as a candidate, so no entry has its term.
Test(meta_replica_damage, emptied_members_elect_the_intact_one_after_it_has_lost_an_election) {
    static struct stage stage;
    open_with_data(&stage, 3, 3);
    stage_lead(&stage, 1);
    stage_fill(&stage.nodes[0], "b", 10);
    stage_agree(&stage);
    stage_transfer(&stage.nodes[0], 2);
    while (stage_status(&stage.nodes[1]).raft.role != RAFT_CANDIDATE) rt_sim_step(stage.sim);
    stage_crash(&stage, 3, RT_SIM_KILL);
    restart(&stage, 1, all_lose);
    restart(&stage, 3, all_lose);
    check_all_repaired(&stage, "candidate");
    stage_close(&stage);
}

// OLDER COPIES

static void all_save(struct stage_node *node) {
    cr_assert_eq(test_dir_copy(node->machine, "data", "backup"), RT_OK);
}

static void all_set_back(struct stage_node *node) {
    cr_assert_eq(test_dir_copy(node->machine, "backup", "data"), RT_OK);
}

// Later, all members see node `id` apply more than its copy has.
static void back_up(struct stage *stage, uint64_t id, const char *prefix) {
    restart(stage, id, all_save);
    stage_fill(stage_node(stage, stage_leader(stage)), prefix, 3);
    stage_pass(stage, 2000);
}

Test(meta_replica_damage, member_with_an_older_copy_does_not_elect_one_that_is_behind) {
    static struct stage stage;
    open_with_data(&stage, 3, 3);
    back_up(&stage, 1, "x");
    leave_third_behind(&stage);
    start_with(&stage, 1, all_set_back);
    stage_start(&stage, 3);
    for (unsigned start = 0; start < 2; start++) {
        stage_pass(&stage, LONG_MS);
        cr_assert_not(stage_status(&stage.nodes[2]).is_serving);
        cr_assert_not_null(stage_status(&stage.nodes[0]).problem);
        if (!start) restart(&stage, 1, NULL);
    }
    stage_start(&stage, 2);
    check_all_repaired(&stage, "older copy");
    stage_close(&stage);
}

// The copy is so recent that only the leader's count of acknowledged entries reveals it.
Test(meta_replica_damage, leader_reveals_an_older_copy_and_repairs_it_without_a_restart) {
    static struct stage stage;
    open_with_data(&stage, 3, 3);
    stage_lead(&stage, 2);
    stage_pass(&stage, 1000);
    restart(&stage, 1, all_save);
    stage_pass(&stage, 1500);
    stage_fill(&stage.nodes[1], "b", 10);
    stage_cut(&stage, 1, 3);
    restart(&stage, 1, all_set_back);
    while (!stage_status(&stage.nodes[0]).problem) {
        cr_assert_null(stage_find(&stage.nodes[0], "/b9"));
        stage_pass(&stage, 5);
    }
    stage_heal(&stage);
    check_all_repaired(&stage, "recent copy");
    stage_close(&stage);
}

Test(meta_replica_damage, all_members_are_restored_from_copies_of_different_moments) {
    static struct stage stage;
    open_with_data(&stage, 3, 3);
    back_up(&stage, 1, "x");
    back_up(&stage, 2, "y");
    stage_fill(&stage.nodes[0], "b", 10);
    stage_agree(&stage);
    back_up(&stage, 3, "z");
    for (uint64_t id = 1; id <= 3; id++) stage_crash(&stage, id, RT_SIM_KILL);
    for (uint64_t id = 1; id <= 3; id++) start_with(&stage, id, all_set_back);
    check_all_repaired(&stage, "all restored");
    cr_assert_null(stage_find(&stage.nodes[0], "/z0"));
    stage_close(&stage);
}

// Nodes 1 and 3 go back to the same moment, so neither can know of the entries that node 2 has.
Test(meta_replica_damage, member_whose_committed_entries_the_cluster_lacks_is_repaired) {
    static struct stage stage;
    open_with_data(&stage, 3, 3);
    for (uint64_t id = 1; id <= 3; id++) stage_crash(&stage, id, RT_SIM_KILL);
    for (uint64_t id = 1; id <= 3; id++) start_with(&stage, id, all_save);
    stage_lead(&stage, 2);
    stage_fill(&stage.nodes[1], "lost", 10);
    stage_shut(&stage, 2);
    for (uint64_t id = 1; id <= 3; id++) stage_crash(&stage, id, RT_SIM_KILL);
    start_with(&stage, 1, all_set_back);
    start_with(&stage, 3, all_set_back);
    for (unsigned i = 0; i < 4; i++) stage_lead(&stage, i % 2 ? 1 : 3);
    stage_fill(&stage.nodes[0], "b", 10);
    stage_start(&stage, 2);
    stage_pass(&stage, LONG_MS);
    cr_assert(stage.nodes[1].has_failed);
    restart(&stage, 2, NULL);
    check_repaired(&stage, 2, "diverged");
    stage_close(&stage);
}

static void peers_lose(struct stage_node *node) {
    path_remove(node, "data/PEERS");
}

static void peers_and_log_end_lose(struct stage_node *node) {
    peers_lose(node);
    later_log_end_lose(node);
}

// Only node 2 has /b0 to /b9. Without its file PEERS, nothing reveals the older copies.
static void two_set_back(struct stage *stage, void (*damage)(struct stage_node *)) {
    open_with_data(stage, 3, 3);
    for (uint64_t id = 1; id <= 3; id++) stage_crash(stage, id, RT_SIM_KILL);
    for (uint64_t id = 1; id <= 3; id++) start_with(stage, id, all_save);
    stage_lead(stage, 2);
    stage_fill(&stage->nodes[1], "b", 10);
    cr_assert(stage_snapshot(&stage->nodes[1]));
    stage_pass(stage, 2000);
    stage_fill(&stage->nodes[1], "c", 10);
    for (uint64_t id = 1; id <= 3; id++) stage_crash(stage, id, RT_SIM_KILL);
    for (uint64_t id = 1; id <= 3; id++) start_with(stage, id, id == 2 ? damage : all_set_back);
}

Test(meta_replica_damage, members_with_an_unnoticed_loss_elect_the_one_that_has_applied_more) {
    static struct stage stage;
    two_set_back(&stage, peers_lose);
    check_all_repaired(&stage, "unnoticed");
    stage_close(&stage);
}

Test(meta_replica_damage, members_report_that_they_wait_for_one_that_cannot_lead_until_it_stops) {
    static struct stage stage;
    two_set_back(&stage, peers_and_log_end_lose);
    stage_pass(&stage, 2 * LONG_MS);
    for (unsigned i = 0; i < 3; i++) cr_assert_eq(stage_status(&stage.nodes[i]).raft.leader, 0);
    for (unsigned i = 0; i < 3; i++) cr_assert_not_null(stage_status(&stage.nodes[i]).problem);
    stage_crash(&stage, 2, RT_SIM_KILL);
    stage_fill(stage_node(&stage, stage_leader(&stage)), "b", 10);
    start_with(&stage, 2, all_lose);
    check_all_repaired(&stage, "given up");
    stage_close(&stage);
}

Test(meta_replica_damage, members_lack_entries_that_a_damaged_one_keeps_when_it_goes_on_alone) {
    static struct stage stage;
    two_set_back(&stage, peers_and_log_end_lose);
    stage_pass(&stage, LONG_MS);
    for (uint64_t id = 1; id <= 3; id++) stage_crash(&stage, id, RT_SIM_KILL);
    stage.nodes[1].options.member_count = 0;
    stage.nodes[1].options.is_left_alone = true;
    start_with(&stage, 2, salvage_ask);
    check_repaired(&stage, 2, "alone");
    stage_close(&stage);
}

// A SINGLE SERVER

static struct stage_node *single_damaged(struct stage *stage, void (*damage)(struct stage_node *),
                                         bool is_clean) {
    open_with_data(stage, 1, 1);
    stage_fill(&stage->nodes[0], "b", 10);
    if (is_clean) stage_shut(stage, 1);
    stage_crash(stage, 1, RT_SIM_KILL);
    start_with(stage, 1, damage);
    return &stage->nodes[0];
}

Test(meta_replica_damage, single_server_has_all_its_data_or_refuses_every_start) {
    static struct stage stage;
    for (unsigned i = 2; i < DAMAGES; i++) {  // the first two leave no trace of the data
        struct stage_node *node = single_damaged(&stage, damages[i].damage, false);
        if (damages[i].keeps_entries) check_repaired(&stage, 1, damages[i].name);
        for (unsigned start = 0; start < 2 && !damages[i].keeps_entries; start++) {
            cr_assert_eq(node->open_err, RT_ECORRUPT, "%s", damages[i].name);
            cr_assert_not_null(strstr(node->why.text, "Restore a backup"), "%s", node->why.text);
            stage_crash(&stage, 1, RT_SIM_KILL);
            stage_start(&stage, 1);
        }
        stage_close(&stage);
    }
}

// A clean stop writes the store, so it has all entries of the log.
Test(meta_replica_damage, single_server_goes_on_from_its_store_if_log_or_snapshots_are_lost) {
    static struct stage stage;
    void (*const losses[])(struct stage_node *) = {log_lose, log_end_lose, snapshots_lose};
    for (unsigned i = 0; i < 3; i++) {
        single_damaged(&stage, losses[i], true);
        for (unsigned start = 0; start < 2; start++) {
            check_repaired(&stage, 1, "clean stop");
            stage_crash(&stage, 1, RT_SIM_POWER_LOSS);
            stage_start(&stage, 1);
        }
        stage_close(&stage);
    }
}

Test(meta_replica_damage, single_server_accepts_a_loss_once_if_an_operator_says_so) {
    static struct stage stage;
    for (unsigned i = 0; i < 2; i++) {
        struct stage_node *node = single_damaged(&stage, i ? log_lose : log_end_lose, false);
        stage_crash(&stage, 1, RT_SIM_KILL);
        start_with(&stage, 1, salvage_ask);
        cr_assert_eq(node->open_err, RT_OK, "%s", node->why.text);
        stage_leader(&stage);
        cr_assert_not_null(stage_find(node, "/a99"));
        cr_assert_null(stage_find(node, "/b9"));
        stage_pass(&stage, 2000);
        stage_crash(&stage, 1, RT_SIM_POWER_LOSS);
        stage_start(&stage, 1);
        stage_leader(&stage);
        stage_fill(node, "c", 10);
        stage_pass(&stage, 5);
        stage_crash(&stage, 1, RT_SIM_KILL);
        start_with(&stage, 1, later_log_end_lose);
        cr_assert_eq(node->open_err, RT_ECORRUPT);
        stage_close(&stage);
    }
}
