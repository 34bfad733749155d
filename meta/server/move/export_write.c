// Writes a store as a snapshot of ZooKeeper. The table of ACLs precedes the nodes, so the tree is
// read twice.
#include "meta/server/move/copy.h"
#include "meta/server/move/export_internal.h"
#include "meta/server/tree/acl.h"
#include "meta/server/tree/walk.h"
#include "proto/zookeeper/zookeeper_snapshot.h"
#include "runtime/hash.h"

enum { PIECE_SIZE = 256 << 10 };

struct numbered_acl {
    UT_hash_handle hh;
    struct rt_bytes stored;
    int64_t key;
};

struct writing {
    struct meta_walk walk;
    struct meta_store *store;
    struct rt_file *const *files;
    size_t file_count;
    const char *failed_path;  // NULL unless a write has failed
    struct proto_zk_snapshot snapshot;
    struct rt_buf piece;
    uint64_t offset, nodes;
    struct numbered_acl *acls;
    struct rt_arena arena;
    struct meta_export_result *result;
};

static rt_err buffer_write(struct writing *writing, bool syncs) {
    for (size_t i = 0; i < writing->file_count; i++) {
        struct rt_file *file = writing->files[i];
        rt_err err = rt_file_write_now(file, writing->offset, rt_buf_bytes(&writing->piece));
        if (!err && syncs) err = rt_file_sync_now(file);
        if (err) {
            writing->failed_path = rt_file_path(file);
            return err;
        }
    }
    writing->offset += writing->piece.size;
    rt_buf_clear(&writing->piece);
    return RT_OK;
}

static rt_err item_write(struct writing *writing, const struct proto_zk_item *item) {
    bool is_last = item->kind == PROTO_ZK_ITEM_END;
    proto_zk_snapshot_encode(&writing->snapshot, item, &writing->piece);
    return is_last || writing->piece.size >= PIECE_SIZE ? buffer_write(writing, is_last) : RT_OK;
}

static rt_err sessions_write(struct writing *writing) {
    struct meta_export_result *result = writing->result;
    result->sessions = meta_store_session_count(writing->store);
    struct proto_zk_item item = {PROTO_ZK_ITEM_HEADER, .count = (int32_t)result->sessions};
    rt_err err = item_write(writing, &item);
    const struct meta_session *session = meta_store_session_next(writing->store, 0);
    for (; session && !err; session = meta_store_session_next(writing->store, session->id)) {
        uint8_t derived[PROTO_ZK_PASSWORD_SIZE];
        proto_zk_password_derive(session->id, derived);
        result->doomed_sessions += memcmp(derived, session->password, sizeof(derived)) != 0;
        item = (struct proto_zk_item){PROTO_ZK_ITEM_SESSION,
                                      .session = {session->id, session->timeout_ms}};
        err = item_write(writing, &item);
    }
    return err;
}

static int64_t acl_key_of(struct writing *writing, struct rt_bytes stored) {
    struct numbered_acl *acl;
    if (!stored.size) return PROTO_ZK_ACL_KEY_OPEN;
    HASH_FIND(hh, writing->acls, stored.data, stored.size, acl);
    if (acl) return acl->key;
    acl = rt_arena_zero(&writing->arena, 1, sizeof(*acl));
    acl->stored = rt_arena_copy(&writing->arena, stored);
    acl->key = (int64_t)HASH_COUNT(writing->acls) + 1;
    HASH_ADD_KEYPTR(hh, writing->acls, acl->stored.data, acl->stored.size, acl);
    return acl->key;
}

static rt_err acl_collect(struct meta_walk *walk, struct rt_bytes path,
                          const struct meta_znode *node) {
    (void)path;
    acl_key_of(rt_container_of(walk, struct writing, walk), node->acl);
    return RT_OK;
}

static rt_err acls_write(struct writing *writing) {
    struct proto_zk_item item = {PROTO_ZK_ITEM_ACL_COUNT,
                                 .count = (int32_t)HASH_COUNT(writing->acls)};
    rt_err err = item_write(writing, &item);
    for (struct numbered_acl *acl = writing->acls; acl && !err; acl = acl->hh.next) {
        item = (struct proto_zk_item){PROTO_ZK_ITEM_ACL, .acl.key = acl->key};
        meta_acl_decode(acl->stored, &writing->arena, &item.acl.entries);
        err = item_write(writing, &item);
    }
    return err;
}

// ZooKeeper fills /zookeeper/config from its own configuration.
static rt_err node_write(struct meta_walk *walk, struct rt_bytes path,
                         const struct meta_znode *node) {
    struct writing *writing = rt_container_of(walk, struct writing, walk);
    struct proto_zk_item item = {
        PROTO_ZK_ITEM_NODE,
        .node = {path, node->data, acl_key_of(writing, node->acl), meta_znode_export(node)}};
    if (!node->has_data)
        item.node.data = RT_BYTES(NULL, 0);
    else if (!node->data.size || rt_bytes_equal(path, RT_BYTES_LITERAL("/zookeeper/config")))
        item.node.data = RT_BYTES_LITERAL("");
    if (node->data.size > writing->result->data_size_max)
        writing->result->data_size_max = node->data.size;
    writing->nodes++;
    return item_write(writing, &item);
}

rt_err export_write_now(struct meta_store *store, struct rt_file *const *files, size_t file_count,
                        struct meta_export_result *result, struct rt_why *why) {
    struct writing writing = {.walk = {acl_collect},
                              .store = store,
                              .files = files,
                              .file_count = file_count,
                              .snapshot = PROTO_ZK_SNAPSHOT_START,
                              .result = result};
    struct meta_view view;
    result->totals = meta_store_totals(store);
    if ((int64_t)result->totals.applied.index + result->totals.zxid_lead > result->zxid)
        return rt_why_set(why, RT_EUNSUPPORTED,
                          "nodes that were copied from another cluster have higher zxids than "
                          "ZooKeeper would go on with: restore a backup, and export that cluster");
    rt_err err = meta_store_view_now(store, &view);
    if (!err) err = meta_view_walk_now(&view, &writing.walk);
    if (!err) err = sessions_write(&writing);
    if (!err) err = acls_write(&writing);
    writing.walk.each = node_write;
    if (!err) err = meta_view_walk_now(&view, &writing.walk);
    if (!err && writing.nodes != result->totals.nodes) err = RT_ECORRUPT;
    if (!err) err = item_write(&writing, &(struct proto_zk_item){.kind = PROTO_ZK_ITEM_END});
    if (err)
        rt_why_write(why, "%s: %s", writing.failed_path ? writing.failed_path : "reading the tree",
                     rt_err_text(err));
    HASH_CLEAR(hh, writing.acls);
    rt_arena_fini(&writing.arena);
    rt_buf_fini(&writing.piece);
    return err;
}
