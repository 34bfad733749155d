// A node's process runs the tools while its replica has a directory of its own, "idle". The tools
// work on "zk", "data" and "back".
#include <criterion/criterion.h>
#include <stdio.h>

#include "meta/server/log/manifest.h"
#include "meta/server/move/export.h"
#include "meta/server/move/export_internal.h"
#include "meta/server/move/import.h"
#include "meta/server/move/marks.h"
#include "meta/server/move/zk_snapshot.h"
#include "runtime/mem.h"
#include "tests/unit/meta_replica/stage.h"
#include "tests/lib/zookeeper_formats.h"

enum { SESSION = 0x77, TIMEOUT_MS = 4000, LAST_ZXID = 12 };

struct job {
    unsigned transactions;  // in ZooKeeper's log
    bool follows_first;
    rt_err err;
    struct rt_why why;
    struct meta_store_totals totals;
};

static const struct meta_zk_dirs zookeeper = {"zk", "zk"}, back = {"back", "back"};

// ZOOKEEPER'S FILES: a root, then a session with the ephemeral nodes /n2, /n3 and so on.

static void file_put(struct stage_node *node, const char *name, struct rt_buf *content) {
    cr_assert_eq(rt_dir_create_now(node->machine, "zk/version-2", NULL), RT_OK);
    cr_assert_eq(
        meta_file_replace_now(node->machine, "zk/version-2", name, rt_buf_bytes(content), NULL),
        RT_OK);
    rt_buf_fini(content);
}

static void record_append(struct rt_buf *log, unsigned zxid) {
    static const struct proto_zk_acl open = {
        31, {{(const uint8_t *)"world", 5}, {(const uint8_t *)"anyone", 6}}};
    char path[16];
    snprintf(path, sizeof(path), "/n%u", zxid);
    struct proto_zk_change change = {PROTO_ZK_OP_CREATE, rt_bytes_of(path),
                                     .acl = {&open, 1, false}, .is_ephemeral = true,
                                     .number = (int32_t)zxid};
    if (zxid == 1)
        change = (struct proto_zk_change){PROTO_ZK_OP_CREATE_SESSION, .number = TIMEOUT_MS};
    const struct proto_zk_txn txn = {SESSION, zxid, .time_ms = 1000, .changes = &change,
                                     .count = 1};
    struct rt_buf body = {0};
    struct rt_writer into_body = rt_writer_into(&body), into_log = rt_writer_into(log);
    test_zk_txn_encode(&txn, &into_body);
    test_zk_record_encode(rt_buf_bytes(&body), &into_log);
    rt_buf_fini(&body);
}

static void files_write(struct stage_node *node, void *argument) {
    const struct job *job = argument;
    const struct proto_zk_item items[] = {
        {.kind = PROTO_ZK_ITEM_HEADER},
        {.kind = PROTO_ZK_ITEM_ACL_COUNT},
        {PROTO_ZK_ITEM_NODE, .node = {RT_BYTES_LITERAL("/"), .acl_key = PROTO_ZK_ACL_KEY_OPEN}},
        {.kind = PROTO_ZK_ITEM_END}};
    struct proto_zk_snapshot snapshot = PROTO_ZK_SNAPSHOT_START;
    struct rt_buf content = {0};
    for (size_t i = 0; i < sizeof(items) / sizeof(items[0]); i++)
        proto_zk_snapshot_encode(&snapshot, &items[i], &content);
    file_put(node, "snapshot.0", &content);
    struct rt_writer w = rt_writer_into(&content);
    test_zk_log_header_encode(&w);
    for (unsigned zxid = 1; zxid <= job->transactions; zxid++) record_append(&content, zxid);
    file_put(node, "log.1", &content);
}

// THE TOOLS

static void import_run(struct stage_node *node, void *argument) {
    struct job *job = argument;
    const struct meta_import_options options = {.data_dir = "data",
                                                .node_id = node->options.node_id,
                                                .members = node->options.members,
                                                .member_count = node->options.member_count,
                                                .sources = &zookeeper,
                                                .source_count = 1};
    struct meta_import *import = NULL;
    struct meta_import_result result = {0};
    int64_t zxid;
    job->err = job->follows_first
                   ? meta_import_open_now(node->machine, &options, &import, &job->why)
                   : RT_OK;
    if (!job->err && job->follows_first) {
        job->err = meta_import_follow_now(import, &zxid, &job->why);
        meta_import_close_now(import);
    }
    if (!job->err) job->err = meta_import_open_now(node->machine, &options, &import, &job->why);
    if (job->err) return;
    job->err = meta_import_finish_now(import, &result, &job->why);
    meta_import_close_now(import);
    job->totals = result.totals;
}

static void export_run(struct stage_node *node, void *argument) {
    static const char *const source = "data";
    struct job *job = argument;
    const struct meta_export_options options = {&source, 1, &back, 1, .servers = 1};
    struct meta_export_result result;
    job->err = meta_export_now(node->machine, &options, &result, &job->why);
    job->totals = result.totals;
}

static void start_check(struct stage_node *node, void *argument) {
    struct job *job = argument;
    bool may_found;
    job->err = meta_marks_check_now(node->machine, "data", true, &may_found, &job->why);
}

struct counting {
    struct meta_zk_items items;
    uint64_t *nodes;
};

static rt_err node_count(struct meta_zk_items *items, const struct proto_zk_item *item,
                         struct rt_why *why) {
    (void)why;
    *rt_container_of(items, struct counting, items)->nodes += item->kind == PROTO_ZK_ITEM_NODE;
    return RT_OK;
}

static void exported_read(struct stage_node *node, void *argument) {
    struct job *job = argument;
    struct counting counting = {{node_count}, &job->totals.nodes};
    job->err = meta_zk_snapshot_read_now(node->machine, "back/version-2/snapshot.200000000",
                                         &counting.items, &job->why);
}

// THE STAGE

static struct stage *stage_new(unsigned count, uint64_t seed) {
    struct stage *stage = RT_NEW(struct stage);
    stage_open(stage, count, count, seed);
    return stage;
}

static void stage_free(struct stage *stage) {
    stage_close(stage);
    rt_free(stage);
}

static struct stage_node *restart(struct stage *stage, uint64_t id, const char *data_dir,
                                  enum rt_sim_crash_kind kind) {
    struct stage_node *node = stage_node(stage, id);
    if (node->machine) stage_crash(stage, id, kind);
    node->options.data_dir = data_dir;
    node->options.founds_initialized_only = true;
    stage_start(stage, id);
    cr_assert_eq(node->open_err, RT_OK, "%s", node->why.text);
    if (strcmp(data_dir, "idle") == 0) stage_shut(stage, id);
    return node;
}

static struct job job_run(struct stage_node *node, void (*tool)(struct stage_node *, void *)) {
    struct job job = {.follows_first = true};
    stage_run(node, tool, &job);
    return job;
}

static struct meta_store_totals succeed(struct stage_node *node,
                                        void (*tool)(struct stage_node *, void *)) {
    struct job job = job_run(node, tool);
    cr_assert_eq(job.err, RT_OK, "%s", job.why.text);
    return job.totals;
}

static struct stage_node *with_files(struct stage *stage, uint64_t id, unsigned transactions) {
    struct stage_node *node = restart(stage, id, "idle", RT_SIM_KILL);
    stage_run(node, files_write, &(struct job){.transactions = transactions});
    return node;
}

static void import_on(struct stage *stage, uint64_t id, unsigned transactions) {
    succeed(with_files(stage, id, transactions), import_run);
    stage_crash(stage, id, RT_SIM_POWER_LOSS);
}

// Runs a tool whose `nth` call to the disk fails, and crashes the node. False: it made fewer calls.
static bool run_into_failure(struct stage *stage, void (*tool)(struct stage_node *, void *),
                             uint64_t nth, struct job *job) {
    struct stage_node *node = stage_node(stage, 1);
    rt_sim_disk_fail_call(node->sim_node, rt_sim_disk_calls(node->sim_node, RT_EIO) + nth, RT_EIO);
    *job = job_run(node, tool);
    bool has_failed = rt_sim_disk_failed_call(node->sim_node) != NULL;
    rt_sim_disk_fail_call(node->sim_node, 0, RT_EIO);
    cr_assert(!job->err || (has_failed && job->why.text[0]), "call %u", (unsigned)nth);
    restart(stage, 1, "idle", nth % 2 ? RT_SIM_POWER_LOSS : RT_SIM_KILL);
    return has_failed;
}

// FAILURES

static void store_look(struct stage_node *node, void *argument) {
    cr_assert_eq(meta_mark_exists_now(node->machine, "data", "store", argument, NULL), RT_OK);
}

Test(meta_move, import_that_ends_at_any_call_leaves_all_or_nothing_and_can_be_repeated) {
    struct stage *stage = stage_new(1, 1);
    uint64_t digest = succeed(with_files(stage, 1, LAST_ZXID), import_run).digest, nth = 0;
    stage_free(stage);
    for (bool has_failed = true; has_failed;) {
        struct job job;
        bool has_store;
        stage = stage_new(1, ++nth);
        struct stage_node *node = with_files(stage, 1, LAST_ZXID);
        has_failed = run_into_failure(stage, import_run, nth, &job);
        bool may_start = !job_run(node, start_check).err;
        stage_run(node, store_look, &has_store);
        cr_assert(job.err || (may_start && has_store), "call %u", (unsigned)nth);
        if (!may_start || !has_store) cr_assert_eq(succeed(node, import_run).digest, digest);
        restart(stage, 1, "data", RT_SIM_POWER_LOSS);
        stage_leader(stage);
        cr_assert_eq(stage_totals(node).digest, digest, "call %u", (unsigned)nth);
        stage_free(stage);
    }
    cr_assert_gt(nth, 50);
}

Test(meta_move, export_that_ends_at_any_call_leaves_all_or_nothing_and_can_be_repeated) {
    uint64_t nth = 0;
    for (bool has_failed = true; has_failed;) {
        struct job job;
        struct stage *stage = stage_new(1, ++nth);
        import_on(stage, 1, LAST_ZXID);
        struct stage_node *node = restart(stage, 1, "data", RT_SIM_KILL);
        stage_leader(stage);
        stage_session(stage, 1, SESSION + 1, TIMEOUT_MS);
        stage_fill(node, "later", 3);
        struct meta_store_totals totals = stage_totals(node);
        restart(stage, 1, "idle", RT_SIM_POWER_LOSS);
        has_failed = run_into_failure(stage, export_run, nth, &job);
        struct job found = job_run(node, exported_read);
        cr_assert(!found.err || (job.err && found.err == RT_ENOTFOUND), "call %u", (unsigned)nth);
        if (!found.err) cr_assert_eq(job_run(node, start_check).err, RT_EBUSY);
        cr_assert_eq(succeed(node, export_run).digest, totals.digest, "call %u", (unsigned)nth);
        cr_assert_eq(succeed(node, exported_read).nodes, totals.nodes);
        stage_free(stage);
    }
    cr_assert_gt(nth, 50);
}

// CLUSTERS OF THREE

static void leading_export_run(struct stage_node *node, void *argument) {
    struct job *job = argument;
    struct meta_export_result result = {.zxid = 1LL << 32};
    struct meta_store *store;
    cr_assert(!meta_store_open_now(node->machine, &(struct meta_store_options){.path = "copied"},
                                   &store, &job->why));
    meta_store_set_put(store, 1, 2LL << 32);
    job->err = export_write_now(store, NULL, 0, &result, &job->why);
    meta_store_close_now(store);
}

Test(meta_move, export_refuses_nodes_with_zxids_above_its_own) {
    struct stage *stage = stage_new(1, 1);
    cr_assert_eq(job_run(with_files(stage, 1, 1), leading_export_run).err, RT_EUNSUPPORTED);
    stage_free(stage);
}

Test(meta_move, empty_members_wait_for_the_imported_one_and_sessions_get_their_time_anew) {
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct stage *stage = stage_new(3, seed);
        uint64_t importer = seed % 3 + 1, other = importer % 3 + 1, third = other % 3 + 1;
        import_on(stage, importer, LAST_ZXID);
        uint64_t early = seed % 2 ? importer : other, late = seed % 2 ? other : importer;
        restart(stage, early, "data", RT_SIM_KILL);
        if (early == other) restart(stage, third, "data", RT_SIM_KILL);
        stage_pass(stage, 3 * TIMEOUT_MS);
        cr_assert_not(stage_status(stage_node(stage, early)).is_serving);
        restart(stage, late, "data", RT_SIM_KILL);
        stage_start_all(stage);
        stage_leader(stage);
        stage_agree(stage);
        cr_assert_not_null(stage_find(stage_node(stage, third), "/n12"));
        cr_assert_gt(stage_totals(stage_node(stage, third)).applied.index, UINT64_C(1) << 32);
        stage_crash(stage, importer, RT_SIM_POWER_LOSS);
        stage_leader_but(stage, importer);
        stage_pass(stage, 2 * TIMEOUT_MS);
        cr_assert_null(stage_find(stage_node(stage, third), "/n12"));
        stage_free(stage);
    }
}

Test(meta_move, cluster_forms_although_its_members_crash_while_it_does) {
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct stage *stage = stage_new(3, seed);
        struct rt_random *random = rt_sim_random(stage->sim);
        import_on(stage, 1, LAST_ZXID);
        for (uint64_t id = 1; id <= 3; id++) restart(stage, id, "data", RT_SIM_KILL);
        while (stage_status(stage_node(stage, 1)).raft.term < 2) cr_assert(rt_sim_step(stage->sim));
        rt_sim_run_for(stage->sim, rt_random_below(random, 10 * RT_NS_PER_MS));
        for (uint64_t id = 1; id <= 3; id++) {
            if (rt_random_below(random, 4)) restart(stage, id, "data", RT_SIM_POWER_LOSS);
        }
        stage_leader(stage);
        stage_agree(stage);
        cr_assert_not_null(stage_find(stage_node(stage, 2), "/n12"), "seed %u", (unsigned)seed);
        stage_free(stage);
    }
}

Test(meta_move, members_with_the_same_import_form_a_cluster_without_one_that_has_less) {
    struct stage *stage = stage_new(3, 1);
    for (uint64_t id = 1; id <= 3; id++) import_on(stage, id, id == 1 ? LAST_ZXID - 1 : LAST_ZXID);
    for (uint64_t id = 1; id <= 3; id++) restart(stage, id, "data", RT_SIM_KILL);
    stage_pass(stage, TIMEOUT_MS - 1000);
    cr_assert_not(stage_status(stage_node(stage, 1)).is_serving);
    for (uint64_t id = 2; id <= 3; id++) {
        struct stage_node *node = stage_node(stage, id);
        cr_assert(stage_status(node).is_serving && !node->replaced && stage_find(node, "/n12"));
    }
    stage_free(stage);
}
