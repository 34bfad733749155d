// The journal of a standby, and the application of changes to its metadata. The journal has the
// changes of the last complete cut, and enough of earlier ones to know the end of each open ledger.
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/standby/follower.h"

enum { PART_BYTES = 512 << 10, BATCH_BYTES = 512 << 10, BATCH_OPS = 1000, OP_OVERHEAD = 128 };

// PUTTING NODES. Deletions come first, children before parents; then puts, parents first.

static int op_compare(const void *one, const void *other) {
    const struct proto_zk_op *a = one, *b = other;
    const bool a_deletes = a->opcode == PROTO_ZK_OP_DELETE;
    if (a->opcode != b->opcode) return a_deletes ? -1 : 1;
    return a_deletes ? rt_bytes_compare(b->path, a->path) : rt_bytes_compare(a->path, b->path);
}

static void next_node_batch_put(struct standby_follower *self);

static void on_node_batch_written(struct meta_client_op *op, rt_err err,
                                  const struct proto_zk_reply *reply) {
    struct standby_follower *self = rt_container_of(op, struct standby_follower, put);
    const struct proto_zk_op *batch = self->ops + self->ops_done;
    struct rt_bytes path = batch->path;
    for (size_t i = reply ? reply->result_count : 0; err && i--;) {
        if (reply->results[i].err) path = batch[i].path;
    }
    if (err)
        rt_why_write(&self->why, "writing the node %.*s: %s%s", (int)(path.size % 256),
                     (const char *)path.data,
                     op->zk_err ? proto_zk_err_text(op->zk_err) : rt_err_text(err),
                     op->zk_err == PROTO_ZK_ERR_NOAUTH || op->zk_err == PROTO_ZK_ERR_UNIMPLEMENTED
                         ? "; a standby needs `geminga meta` of this release, with its brokers as "
                           "the super user"
                         : "");
    self->ops_done += self->batch_count;
    if (standby_follower_continue_or_end(self, err)) next_node_batch_put(self);
}

static void next_node_batch_put(struct standby_follower *self) {
    size_t count = 0, bytes = 0;
    if (self->ops_done == self->op_count) {
        rt_arena_fini(&self->ops_arena);
        return self->next(self);
    }
    const struct proto_zk_op *batch = self->ops + self->ops_done;
    for (; self->ops_done + count < self->op_count && count < BATCH_OPS; count++) {
        bytes += OP_OVERHEAD + batch[count].path.size;
        if (batch[count].opcode == PROTO_ZK_OP_PUT) bytes += batch[count].put.data.size;
        if (count && bytes > BATCH_BYTES) break;
    }
    self->batch_count = count;
    meta_client_put_nodes(self->pair->access.meta, &self->put, batch, count, on_node_batch_written);
}

// `changes` must stay valid until `next`.
static void nodes_put(struct standby_follower *self, struct rt_bytes changes, standby_step *next) {
    struct rt_reader r = rt_reader_over(changes);
    struct standby_change change;
    struct rt_buf ops = {0};
    while (standby_change_read(&r, &self->ops_arena, &change)) {
        const struct backup_record *node = &change.node;
        struct proto_zk_op op = {.opcode = PROTO_ZK_OP_DELETE, .versioned = {node->path, -1}};
        if (change.kind == STANDBY_LEDGER) continue;
        if (change.kind == STANDBY_NODE)
            op = (struct proto_zk_op){.opcode = PROTO_ZK_OP_PUT,
                                      .put = {node->path, node->data,
                                              node->acl.count ? node->acl : self->acl, node->stat}};
        rt_buf_append(&ops, RT_BYTES(&op, sizeof(op)));
    }
    self->op_count = ops.size / sizeof(*self->ops);
    self->ops_done = 0;
    self->ops = rt_arena_zero(&self->ops_arena, self->op_count + 1, sizeof(*self->ops));
    if (ops.size) memcpy(self->ops, ops.data, ops.size);
    rt_buf_fini(&ops);
    qsort(self->ops, self->op_count, sizeof(*self->ops), op_compare);
    self->next = next;
    next_node_batch_put(self);
}

// WRITING

// Uses the cut's zxid, which raises this cluster's later zxids, and so the owners' epochs, above
// the primary's.
struct proto_zk_stat standby_stat_build(const struct standby_follower *self) {
    const struct standby_pair *pair = self->pair;
    const int64_t now_ms = standby_wall_ms(pair), zxid = pair->role.complete.zxid;
    return (struct proto_zk_stat){
        .czxid = zxid, .mzxid = zxid, .pzxid = zxid, .ctime_ms = now_ms, .mtime_ms = now_ms};
}

static struct rt_bytes part_path(const char *folder, int64_t number, struct rt_arena *arena) {
    return rt_bytes_of(rt_arena_print(arena, "%s/%" PRId64, folder, number));
}

static int64_t part_count(size_t size) {
    return (int64_t)((size + PART_BYTES - 1) / PART_BYTES);
}

int64_t standby_parts_write(struct standby_follower *self, struct rt_buf *out, const char *folder,
                            int64_t first, struct rt_bytes bytes) {
    const struct proto_zk_stat stat = standby_stat_build(self);
    struct rt_arena arena = {0};
    for (int64_t i = 0; i < part_count(bytes.size); i++) {
        struct rt_bytes part = rt_bytes_skip(bytes, (size_t)i * PART_BYTES);
        if (part.size > PART_BYTES) part.size = PART_BYTES;
        if (!i) standby_node_write(out, rt_bytes_of(folder), RT_BYTES("", 0), &stat, NULL);
        standby_node_write(out, part_path(folder, first + i, &arena), part, &stat, NULL);
    }
    rt_arena_fini(&arena);
    return part_count(bytes.size);
}

void standby_journal_write(struct standby_follower *self, standby_step *next) {
    struct rt_buf parts = {0};
    standby_parts_write(self, &parts, STANDBY_JOURNAL_PATH, self->pair->role.journal_next,
                        rt_buf_bytes(&self->changes));
    const struct rt_bytes kept = rt_arena_copy(&self->ops_arena, rt_buf_bytes(&parts));
    rt_buf_fini(&parts);
    nodes_put(self, kept, next);
}

void standby_journal_extend(struct standby_follower *self) {
    struct standby_role *role = &self->pair->role;
    role->journal_last = role->journal_next;
    role->journal_next += part_count(self->changes.size);
    if (self->restates_ends) role->journal_first = role->journal_last;
}

// APPLYING

static void copy_end_update(struct standby_follower *self, const struct standby_change *change) {
    struct standby_copy *copy = standby_copy_find(&self->copies, change->end.id);
    if (!copy || copy->is_closed) return;
    copy->complete = change->end;
    copy->is_in_complete_cut = true;
    if (change->is_closed || copy->written.last_entry < change->end.last_entry)
        copy->written = change->end;
    copy->target = copy->written;
    copy->closes = change->is_closed;
}

static void on_ledger_copies_closed(struct standby_copies *copies, rt_err err) {
    struct standby_follower *self = rt_container_of(copies, struct standby_follower, copies);
    if (err) self->why = copies->why;
    if (standby_follower_continue_or_end(self, err))
        nodes_put(self, rt_buf_bytes(&self->changes), self->next);
}

static void stale_part_deletes_write(struct standby_follower *self, struct rt_arena *arena) {
    for (; self->stale_parts < self->pair->stored.journal_first; self->stale_parts++)
        standby_gone_write(&self->changes,
                           part_path(STANDBY_JOURNAL_PATH, self->stale_parts, arena));
}

void standby_apply(struct standby_follower *self, standby_step *next) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&self->changes));
    struct standby_change change;
    struct rt_arena arena = {0};
    while (standby_change_read(&r, &arena, &change)) {
        int64_t id = change.end.id;
        const bool is_gone = change.kind == STANDBY_NODE_GONE &&
                             standby_path_is_ledger(change.node.path, self->pair->access.root, &id);
        struct standby_copy *copy =
            is_gone || change.kind == STANDBY_LEDGER ? standby_copy_find(&self->copies, id) : NULL;
        if (copy && is_gone) standby_copy_remove(&self->copies, copy);
        if (copy && !is_gone) copy_end_update(self, &change);
        if (copy && !is_gone && !copy->is_closed && copy->closes)
            standby_copy_queue(&self->copies, copy);
        rt_arena_clear(&arena);
    }
    stale_part_deletes_write(self, &arena);
    rt_arena_fini(&arena);
    self->next = next;
    self->copies.done = on_ledger_copies_closed;
    standby_copies_run(&self->copies, 0);
}

// LOADING

// Parts outside the journal are from a cut that was not committed, or were about to be deleted.
static void stray_part_deletes_write(struct standby_follower *self) {
    const struct standby_role *role = &self->pair->stored;
    rt_list_each (link, &self->tree.noted) {
        const struct backup_node *node = rt_container_of(link, struct backup_node, noted);
        struct rt_bytes name = rt_bytes_of(node->path);
        if (!node->exists || !rt_bytes_strip(&name, STANDBY_JOURNAL_PATH "/")) continue;
        const long long number = strtoll((const char *)name.data, NULL, 10);
        if (number < role->journal_first || number >= role->journal_next)
            standby_gone_write(&self->changes, rt_bytes_of(node->path));
    }
    self->stale_parts = role->journal_first;
}

rt_err standby_journal_parts(const struct backup_tree *tree, int64_t first, int64_t next,
                             struct rt_buf *out, struct rt_why *why) {
    struct rt_arena arena = {0};
    rt_err err = RT_OK;
    for (int64_t i = first; i < next && !err; i++) {
        const char *path = (const char *)part_path(STANDBY_JOURNAL_PATH, i, &arena).data;
        const struct backup_node *node = backup_tree_find(tree, path);
        if (node) rt_buf_append(out, rt_buf_bytes(&node->data));
        if (!node) err = rt_why_set(why, RT_ECORRUPT, "the record %s is missing", path);
    }
    rt_arena_fini(&arena);
    return err;
}

static rt_err parts_read(struct standby_follower *self, int64_t first, int64_t next,
                         struct rt_buf *out) {
    struct rt_arena arena = {0};
    struct standby_change change;
    const rt_err err = standby_journal_parts(&self->tree, first, next, out, &self->why);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(out));
    while (!err && standby_change_read(&r, &arena, &change)) {
        if (change.kind == STANDBY_LEDGER) copy_end_update(self, &change);
        rt_arena_clear(&arena);
    }
    rt_arena_fini(&arena);
    if (err || rt_reader_done(&r)) return err;
    return rt_why_set(&self->why, RT_ECORRUPT,
                      "the records in " STANDBY_JOURNAL_PATH " are damaged");
}

rt_err standby_journal_load(struct standby_follower *self) {
    const struct standby_role *role = &self->pair->stored;
    struct rt_buf earlier = {0};
    rt_err err = parts_read(self, role->journal_first, role->journal_last, &earlier);
    rt_buf_fini(&earlier);
    if (!err) err = parts_read(self, role->journal_last, role->journal_next, &self->changes);
    if (!err) stray_part_deletes_write(self);
    return err;
}
