// putNodes in the state machine.
#include <criterion/criterion.h>

#include "tests/unit/meta_tree/applier.h"

static struct proto_zk_op put(const char *path, int64_t zxid) {
    return (struct proto_zk_op){.opcode = PROTO_ZK_OP_PUT,
                                .put = {.path = rt_bytes_of(path),
                                        .data = RT_BYTES_LITERAL("copy"),
                                        .acl = applier_open_acl,
                                        .stat = {.czxid = zxid, .mzxid = zxid, .pzxid = zxid}}};
}

static struct proto_zk_op deletion(const char *path) {
    return applier_op_versioned(PROTO_ZK_OP_DELETE, path, -1);
}

// Returns the error of the operation that has failed.
static int32_t put_nodes(struct applier *a, const struct proto_zk_op *ops, size_t count) {
    const struct proto_zk_request request = {
        .op.opcode = PROTO_ZK_OP_PUT_NODES, .ops = ops, .op_count = count};
    rt_buf_clear(&a->payload);
    struct rt_writer w = rt_writer_into(&a->payload);
    proto_zk_request_encode(&request, &w);
    const struct meta_command command = {.kind = META_REQUEST,
                                         .origin = 1,
                                         .session = a->session,
                                         .attachment = a->attachment,
                                         .request = {a->ids, rt_buf_bytes(&a->payload)}};
    const struct proto_zk_reply *reply = &applier_entry(a, &command)->reply;
    cr_assert(!reply->header.err && reply->result_count == count);
    for (size_t i = 0; i < count; i++)
        if (reply->results[i].err) return reply->results[i].err;
    return 0;
}

static int32_t put_one(struct applier *a, struct proto_zk_op op) {
    return put_nodes(a, &op, 1);
}

APPLIER_TEST(meta_tree_apply_put, a_parent_keeps_its_counters_in_any_order) {
    struct proto_zk_op parent = put("/p", 50);
    parent.put.stat.children = 1;
    parent.put.stat.cversion = 2 * 7 - 1;
    const struct proto_zk_op ops[] = {parent, put("/p/new", 60), deletion("/p/old")};
    static const unsigned orders[][3] = {{0, 1, 2}, {0, 2, 1}, {1, 0, 2},
                                         {1, 2, 0}, {2, 0, 1}, {2, 1, 0}};
    for (unsigned i = 0; i < 6; i++) {
        const struct proto_zk_op batch[] = {ops[orders[i][0]], ops[orders[i][1]],
                                            ops[orders[i][2]]};
        struct proto_zk_stat stat;
        cr_assert(!applier_create(a, "/p", 0) && !applier_create(a, "/p/old", 0));
        cr_assert_eq(put_nodes(a, batch, 3), 0);
        meta_znode_stat(applier_find(a, "/p"), &stat);
        cr_assert(stat.cversion == 13 && stat.children == 1 && stat.pzxid == 50, "order %u", i);
        cr_assert_eq(applier_create(a, "/p/s", PROTO_ZK_MODE_PERSISTENT_SEQUENTIAL), 0);
        cr_assert(applier_path_is(a, "/p/s0000000007"));
        const struct proto_zk_op all[] = {deletion("/p/s0000000007"), deletion("/p/new"),
                                          deletion("/p")};
        cr_assert_eq(put_nodes(a, all, 3), 0);
    }
}

APPLIER_TEST(meta_tree_apply_put, a_repeated_batch_changes_nothing_and_fires_no_watch) {
    const struct proto_zk_op ops[] = {put("/a", 9), put("/b", 9), deletion("/c")};
    cr_assert(!applier_create(a, "/b", 0) && !applier_create(a, "/c", 0));
    cr_assert_eq(put_nodes(a, ops, 3), 0);
    cr_assert_str_eq(applier_changes(a), "+/a =/b -/c");
    const uint64_t digest = meta_store_totals(a->stage->store).digest;
    cr_assert_eq(put_nodes(a, ops, 3), 0);
    cr_assert_str_eq(applier_changes(a), "");
    cr_assert_eq(meta_store_totals(a->stage->store).digest, digest);
}

APPLIER_TEST(meta_tree_apply_put, later_changes_have_higher_zxids_unless_the_batch_has_failed) {
    const struct proto_zk_op failing[] = {put("/a", 9000), put("/no/parent", 1)};
    cr_assert_eq(put_nodes(a, failing, 2), PROTO_ZK_ERR_NONODE);
    cr_assert_null(applier_find(a, "/a"));
    cr_assert_eq(meta_store_totals(a->stage->store).put_index, 0);
    cr_assert_eq(applier_create(a, "/before", 0), 0);
    cr_assert_eq(applier_find(a, "/before")->czxid, (int64_t)a->index);
    cr_assert(!put_one(a, put("/a", 5000)) && !put_one(a, put("/b", 1)));
    cr_assert_eq(applier_create(a, "/after", 0), 0);
    cr_assert_eq(applier_find(a, "/after")->czxid, 5002);
    cr_assert_eq(a->outcome.zxid, (int64_t)a->index);
}

// It needs no permission, so it must not make the store unreadable for older versions.
APPLIER_TEST(meta_tree_apply_put, the_deletion_of_a_missing_node_does_not_count_as_a_put) {
    cr_assert_eq(put_one(a, deletion("/a")), 0);
    cr_assert_eq(meta_store_totals(a->stage->store).put_index, 0);
    cr_assert(!applier_create(a, "/a", 0) && !put_one(a, deletion("/a")));
    cr_assert_eq(meta_store_totals(a->stage->store).put_index, a->index);
}

APPLIER_TEST(meta_tree_apply_put, ephemeral_protected_and_builtin_nodes_are_refused) {
    struct proto_zk_op owned = put("/a", 1), open = put("/a", 1), bobs = put("/bob", 1);
    owned.put.stat.ephemeral_owner = APPLIER_SESSION;
    open.put.acl.count = 0;
    bobs.put.acl = applier_bob_acl;
    cr_assert_eq(applier_create(a, "/e", PROTO_ZK_MODE_EPHEMERAL), 0);
    cr_assert(!put_one(a, put("/bob", 1)) && !put_one(a, put("/bob/x", 1)) && !put_one(a, bobs));
    const struct {
        struct proto_zk_op op;
        int32_t err;
    } cases[] = {{put("/e", 1), PROTO_ZK_ERR_NODEEXISTS},
                 {deletion("/e"), PROTO_ZK_ERR_NODEEXISTS},
                 {put("/e/x", 1), PROTO_ZK_ERR_NOCHILDRENFOREPHEMERALS},
                 {owned, PROTO_ZK_ERR_BADARGUMENTS},
                 {open, PROTO_ZK_ERR_INVALIDACL},
                 {put("/a", -1), PROTO_ZK_ERR_BADARGUMENTS},
                 {put("/a", INT64_MAX), PROTO_ZK_ERR_BADARGUMENTS},
                 {put("/a/", 1), PROTO_ZK_ERR_BADARGUMENTS},
                 {put("/zookeeper/config", 1), PROTO_ZK_ERR_BADARGUMENTS},
                 {deletion("/"), PROTO_ZK_ERR_BADARGUMENTS},
                 {deletion("/bob"), PROTO_ZK_ERR_NOTEMPTY},
                 {put("/bob", 2), PROTO_ZK_ERR_NOAUTH},
                 {put("/bob/y", 2), PROTO_ZK_ERR_NOAUTH},
                 {deletion("/bob/x"), PROTO_ZK_ERR_NOAUTH}};
    const uint64_t digest = meta_store_totals(a->stage->store).digest;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_assert_eq(put_one(a, cases[i].op), cases[i].err, "case %zu", i);
    cr_assert_eq(meta_store_totals(a->stage->store).digest, digest);
}
