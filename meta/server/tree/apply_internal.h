// State and functions shared by the files of the state machine: a command while it is applied.
// Private.
#ifndef GEMINGA_META_SERVER_TREE_APPLY_INTERNAL_H
#define GEMINGA_META_SERVER_TREE_APPLY_INTERNAL_H

#include "meta/server/tree/acl.h"
#include "meta/server/tree/apply.h"

struct apply {
    struct meta_store *store;
    struct rt_arena *arena;
    struct proto_zk_ids ids;
    unsigned flags;
    uint64_t index;
    int64_t zxid;  // for the nodes that change: the index and the store's lead
    int64_t time_ms, session;
    bool session_is_gone;  // checked by each operation in its turn
    struct meta_change *changes;
    size_t change_count, change_capacity;
    struct meta_view view;  // the tree before this entry, for counting the nodes below a new quota
    bool has_view;
};

// The operations. Each makes its checks in the order of docs/protocols/zookeeper.md, changes the
// store only if all succeed, and returns a PROTO_ZK_ERR code. `body` receives the reply about the
// node.
int32_t apply_create(struct apply *apply, const struct proto_zk_op *op, struct proto_zk_body *body);
int32_t apply_delete(struct apply *apply, const struct proto_zk_op *op);
int32_t apply_set_data(struct apply *apply, const struct proto_zk_op *op,
                       struct proto_zk_body *body);
int32_t apply_set_acl(struct apply *apply, const struct proto_zk_op *op,
                      struct proto_zk_body *body);
int32_t apply_check(struct apply *apply, const struct proto_zk_op *op);
// Runs one of the operations above, by opcode. Returns -6 for other opcodes.
int32_t apply_op(struct apply *apply, const struct proto_zk_op *op, struct proto_zk_body *body);
// Runs one operation of a putNodes.
int32_t apply_put_op(struct apply *apply, const struct proto_zk_op *op);
// Runs a multi or a putNodes.
void apply_multi(struct apply *apply, const struct proto_zk_request *request,
                 struct proto_zk_reply *reply);
void apply_close_session(struct apply *apply, int64_t session);

// Deletes an existing node without children and records the change. Here and below the store
// remembers disk failures; later steps then have no effect.
void apply_remove(struct apply *apply, struct rt_bytes path);
bool apply_may(const struct apply *apply, const struct meta_znode *node, int32_t perm);
struct meta_change *apply_change(struct apply *apply, enum proto_zk_event_type type,
                                 struct rt_bytes path, const struct meta_znode *node,
                                 const struct meta_znode *parent);

// QUOTAS (docs/protocols/zookeeper.md, 18) are always counted, and enforced if the command says so.
// Returns -125 if the change by this number of nodes and bytes would exceed a hard limit above
// `path`.
int32_t apply_quota_check(struct apply *apply, struct rt_bytes path, int64_t nodes, int64_t bytes);
void apply_quota_count(struct apply *apply, struct rt_bytes path, int64_t nodes, int64_t bytes);
bool apply_quota_is_stats(struct rt_bytes path);
// Fills a statistics node that this entry has created with the current size of the subtree.
void apply_quota_begin(struct apply *apply, struct rt_bytes path);

#endif
