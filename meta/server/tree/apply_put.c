// The operations of putNodes, which copies nodes of another tree. meta_client_put_nodes() has the
// rules.
//
// Clients order changes by the zxids of nodes, and recognise a recreated node by its czxid. So a
// put raises the store's lead (the offset from log index to zxid) until its own zxid is at least
// the node's. All later changes then get higher zxids. Replies and sessions keep the plain log
// index.
#include "meta/server/tree/apply_internal.h"
#include "proto/zookeeper/zookeeper_path.h"

#define ZXID_MAX (INT64_MAX / 2)  // leaves room for the log to grow

static bool is_path_copyable(struct rt_bytes path) {
    return proto_zk_path_check(path) == PROTO_ZK_PATH_OK &&
           !rt_bytes_equal(path, RT_BYTES_LITERAL("/zookeeper")) &&
           !rt_bytes_starts_with(path, RT_BYTES_LITERAL("/zookeeper/"));
}

static void put_zxid_record(struct apply *apply, int64_t zxid) {
    if (zxid > apply->zxid) apply->zxid = zxid;
    meta_store_set_put(apply->store, apply->index, apply->zxid - (int64_t)apply->index);
}

// Returns the highest zxid of the stat; -1: one of them is impossible.
static int64_t highest_zxid(const struct proto_zk_stat *stat) {
    const int64_t zxids[] = {stat->czxid, stat->mzxid, stat->pzxid};
    int64_t highest = 0;
    for (size_t i = 0; i < sizeof(zxids) / sizeof(zxids[0]); i++) {
        if (zxids[i] < 0 || zxids[i] > ZXID_MAX) return -1;
        if (zxids[i] > highest) highest = zxids[i];
    }
    return highest;
}

static struct meta_znode node_of(const struct proto_zk_put *put, struct rt_bytes acl) {
    const struct proto_zk_stat *stat = &put->stat;
    return (struct meta_znode){
        .czxid = stat->czxid,
        .mzxid = stat->mzxid,
        .pzxid = stat->pzxid,
        .ctime_ms = stat->ctime_ms,
        .mtime_ms = stat->mtime_ms,
        .version = stat->version,
        .aversion = stat->aversion,
        .creates = (int32_t)(((uint32_t)stat->cversion + (uint32_t)stat->children) / 2),
        .has_data = put->data.data != NULL,
        .data = put->data,
        .acl = acl};
}

static int32_t node_replace(struct apply *apply, struct rt_bytes path,
                            const struct meta_znode *found, struct meta_znode *node) {
    if (!apply_may(apply, found, PROTO_ZK_PERM_WRITE) ||
        !apply_may(apply, found, PROTO_ZK_PERM_ADMIN))
        return PROTO_ZK_ERR_NOAUTH;
    if (found->kind == META_EPHEMERAL) return PROTO_ZK_ERR_NODEEXISTS;
    const int64_t bytes = (int64_t)node->data.size - (int64_t)found->data.size;
    node->children = found->children;
    if (node->czxid != found->czxid || node->mzxid != found->mzxid ||
        node->version != found->version || !rt_bytes_equal(node->data, found->data))
        apply_change(apply, PROTO_ZK_EVENT_NODE_DATA_CHANGED, path, node, NULL);
    meta_store_put(apply->store, path, node);
    apply_quota_count(apply, path, 0, bytes);
    return PROTO_ZK_ERR_OK;
}

static int32_t node_add(struct apply *apply, struct rt_bytes path, const struct meta_znode *node) {
    const struct rt_bytes parent_path = proto_zk_path_parent(path);
    const struct meta_znode *found = meta_store_find_now(apply->store, parent_path);
    if (!found) return PROTO_ZK_ERR_NONODE;
    if (!apply_may(apply, found, PROTO_ZK_PERM_CREATE)) return PROTO_ZK_ERR_NOAUTH;
    if (found->kind == META_EPHEMERAL) return PROTO_ZK_ERR_NOCHILDRENFOREPHEMERALS;
    struct meta_znode parent = *found;
    parent.children++;
    apply_change(apply, PROTO_ZK_EVENT_NODE_CREATED, path, node, &parent);
    meta_store_put(apply->store, parent_path, &parent);
    meta_store_put(apply->store, path, node);
    apply_quota_count(apply, path, 1, (int64_t)node->data.size);
    return PROTO_ZK_ERR_OK;
}

// Quotas are counted but not enforced, as the other tree has accepted the node.
static int32_t node_put(struct apply *apply, const struct proto_zk_put *put) {
    const int64_t zxid = highest_zxid(&put->stat);
    struct rt_bytes acl;
    if (zxid < 0 || put->stat.ephemeral_owner) return PROTO_ZK_ERR_BADARGUMENTS;
    if (!put->acl.count || meta_acl_import(&put->acl, apply->arena, &acl, NULL))
        return PROTO_ZK_ERR_INVALIDACL;
    put_zxid_record(apply, zxid);
    struct meta_znode node = node_of(put, acl);
    const struct meta_znode *found = meta_store_find_now(apply->store, put->path);
    if (found) return node_replace(apply, put->path, found, &node);
    // The root is missing only after a disk failure.
    return put->path.size > 1 ? node_add(apply, put->path, &node) : PROTO_ZK_ERR_NONODE;
}

static int32_t node_delete(struct apply *apply, const struct proto_zk_op *op) {
    const struct rt_bytes path = op->versioned.path;
    if (path.size == 1) return PROTO_ZK_ERR_BADARGUMENTS;
    const struct meta_znode *found = meta_store_find_now(apply->store, path);
    if (!found) return PROTO_ZK_ERR_OK;
    put_zxid_record(apply, 0);
    if (found->kind == META_EPHEMERAL) return PROTO_ZK_ERR_NODEEXISTS;
    const struct rt_bytes parent_path = proto_zk_path_parent(path);
    found = meta_store_find_now(apply->store, parent_path);
    const int64_t pzxid = found ? found->pzxid : 0;
    const int32_t err = apply_delete(apply, op);
    if (err || !(found = meta_store_find_now(apply->store, parent_path))) return err;
    struct meta_znode parent = *found;
    parent.pzxid = pzxid;
    meta_store_put(apply->store, parent_path, &parent);
    return PROTO_ZK_ERR_OK;
}

int32_t apply_put_op(struct apply *apply, const struct proto_zk_op *op) {
    if (apply->session_is_gone) return PROTO_ZK_ERR_SESSIONEXPIRED;
    if (!is_path_copyable(op->path)) return PROTO_ZK_ERR_BADARGUMENTS;
    return op->opcode == PROTO_ZK_OP_PUT ? node_put(apply, &op->put) : node_delete(apply, op);
}
