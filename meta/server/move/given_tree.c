// Makes the copy from nodes that the caller of the import lists, as those of a backup.
#include "meta/server/move/import_internal.h"
#include "meta/server/tree/acl.h"
#include "meta/server/tree/apply.h"
#include "proto/zookeeper/zookeeper_path.h"

// Adds a node, and raises the parent's `creates` counter to at least its number of children.
static void node_add(struct meta_copy *copy, struct rt_bytes path, const struct meta_znode *node) {
    struct rt_bytes above = proto_zk_path_parent(path);
    if (meta_copy_add(copy, path, node)) return;  // it exists, or the store remembers a failure
    const struct meta_znode *found = meta_store_find_now(copy->store, above);
    if (!found || found->creates >= found->children) return;
    struct meta_znode parent = *found;
    parent.creates = parent.children;
    meta_copy_put(copy, above, &parent);
}

static void missing_parents_add(struct meta_copy *copy, struct rt_bytes path,
                                struct meta_znode like) {
    if (meta_store_find_now(copy->store, proto_zk_path_parent(path))) return;
    like.data = RT_BYTES(NULL, 0);
    like.version = like.aversion = like.creates = 0;
    for (size_t size = 1; size < path.size; size++) {
        if (path.data[size] == '/') node_add(copy, RT_BYTES(path.data, size), &like);
    }
}

rt_err meta_import_add_now(struct meta_import *import, struct rt_bytes path, struct rt_bytes data,
                           const struct proto_zk_stored_stat *stat,
                           const struct proto_zk_acls *acls, struct rt_why *why) {
    struct meta_copy *copy = &import->copy;
    struct rt_bytes acl;
    enum proto_zk_path_fault fault = proto_zk_path_check(path);
    if (fault)
        return rt_why_set(why, RT_EINVAL, "a node's path is invalid: %s",
                          proto_zk_path_fault_text(fault));
    rt_err err = meta_acl_import(acls, &copy->arena, &acl, why);
    if (err) return err;
    struct meta_znode node = meta_znode_import(stat, data, acl);
    node.has_data = true;
    const struct meta_znode *found = meta_store_find_now(copy->store, path);
    if (found) {
        node.children = found->children;
        if (node.creates < found->creates) node.creates = found->creates;
        meta_copy_put(copy, path, &node);
    } else {
        missing_parents_add(copy, path, node);
        node_add(copy, path, &node);
    }
    if (copy->state.zxid < stat->mzxid) copy->state.zxid = stat->mzxid;
    if (copy->state.zxid < stat->pzxid) copy->state.zxid = stat->pzxid;
    return meta_copy_flush_now(copy, why);
}

rt_err import_given_tree_now(struct meta_import *import, struct rt_why *why) {
    struct meta_import_tree *tree = import->options.tree;
    rt_err err = meta_copy_begin_now(&import->copy, why);
    if (!err) {
        meta_apply_genesis(import->copy.store);
        err = tree->list_now(tree, import, why);
    }
    if (err) meta_copy_close_now(&import->copy);
    return err;
}
