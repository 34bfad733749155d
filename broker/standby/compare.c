// Compares a cut with what the standby has.
#include <inttypes.h>

#include "bookie/client/ledger_copy.h"
#include "broker/standby/follower.h"
#include "broker/storage/log/origin.h"

// Once the journal has this many parts, a cut restates the ends of all open ledgers.
enum { JOURNAL_PARTS_MAX = 100 };

const char *standby_ledger_path(const struct standby_follower *self, int64_t id,
                                struct rt_arena *arena) {
    char path[PROTO_LEDGER_PATH_SIZE];
    proto_ledger_path(id, path);
    return rt_arena_print(arena, "%s%s", self->pair->access.root, path);
}

// THE SURVEY

static void topics_root_acl_remember(struct standby_follower *self) {
    static const struct proto_zk_acl anybody = {
        PROTO_ZK_PERM_ALL, {{(const uint8_t *)"world", 5}, {(const uint8_t *)"anyone", 6}}};
    const struct backup_node *root = backup_tree_find(&self->tree, BROKER_TOPICS_ROOT);
    rt_arena_clear(&self->acl_arena);
    self->acl = root && root->acl ? backup_acl_copy(root->acl, &self->acl_arena)
                                  : (struct proto_zk_acls){.items = &anybody, .count = 1};
}

static rt_err local_ledger_record(struct standby_follower *self, int64_t id,
                                  const struct backup_node *node, struct rt_arena *arena) {
    struct proto_ledger_metadata metadata;
    const rt_err err =
        proto_ledger_metadata_decode(rt_buf_bytes(&node->data), arena, &metadata, &self->why);
    if (err) return rt_why_prefix(&self->why, err, "the standby's ledger %" PRId64, id);
    struct standby_copy *copy = standby_copy_find(&self->copies, id);
    if (!copy) copy = standby_copy_add(&self->copies, id);
    copy->is_present = true;
    copy->identity = standby_identity_of(&metadata);
    copy->is_closed = metadata.state == PROTO_LEDGER_CLOSED;
    copy->is_own = !copy->is_closed && !managed_custom_value(&metadata, LEDGER_COPY_KEY).size;
    if (copy->is_closed)
        copy->written = (struct ledger_cut_end){id, metadata.last_entry, metadata.length};
    else if (!copy->metadata.size)
        rt_buf_append(&copy->metadata, rt_buf_bytes(&node->data));
    return RT_OK;
}

rt_err standby_local_ledgers_index(struct standby_follower *self) {
    struct rt_arena arena = {0};
    struct standby_copy *copy, *next;
    rt_err err = RT_OK;
    topics_root_acl_remember(self);
    for (copy = self->copies.table; copy; copy = copy->hh.next) copy->is_present = false;
    for (const struct backup_node *node = self->tree.nodes; node && !err; node = node->hh.next) {
        int64_t id;
        if (node->exists &&
            standby_path_is_ledger(rt_bytes_of(node->path), self->pair->access.root, &id))
            err = local_ledger_record(self, id, node, &arena);
        if (node->exists)
            standby_probe_offer_topic(self->pair, rt_bytes_of(node->path),
                                      rt_buf_bytes(&node->data));
        rt_arena_clear(&arena);
    }
    rt_arena_fini(&arena);
    for (copy = self->copies.table; copy && !err; copy = next) {
        next = copy->hh.next;
        if (!copy->is_present) standby_copy_remove(&self->copies, copy);
    }
    return err;
}

// NODES

static int32_t child_create_count(const struct proto_zk_stat *stat) {
    return (int32_t)(((uint32_t)stat->cversion + (uint32_t)stat->children) / 2);
}

static bool is_same_node(const struct backup_node *local, const struct backup_record *node) {
    const struct proto_zk_stat *a = &local->stat, *b = &node->stat;
    return a->czxid == b->czxid && a->mzxid == b->mzxid && a->pzxid == b->pzxid &&
           a->version == b->version && a->aversion == b->aversion && a->ctime_ms == b->ctime_ms &&
           a->mtime_ms == b->mtime_ms && child_create_count(a) == child_create_count(b) &&
           rt_bytes_equal(rt_buf_bytes(&local->data), node->data);
}

// Compares a node of the cut. A node that a whole cut names is unlinked from the change list of
// `tree`, the standby's own metadata.
static rt_err node_compare(struct standby_follower *self, const struct standby_change *change,
                           struct rt_arena *arena) {
    const struct backup_record *node = &change->node;
    if (!standby_path_is_copied(node->path, self->pair->access.root))
        return rt_why_set(&self->why, RT_ECORRUPT,
                          "the primary's node %s has a path that this cluster keeps for itself",
                          rt_arena_text(arena, node->path));
    struct backup_node *local =
        self->head.is_whole ? backup_tree_find(&self->tree, rt_arena_text(arena, node->path))
                            : NULL;
    if (local) rt_list_remove(&local->change);
    if (node->acl.count && rt_bytes_equal(node->path, RT_BYTES_LITERAL(BROKER_TOPICS_ROOT))) {
        rt_arena_clear(&self->acl_arena);  // the survey of a seed has not found this node
        self->acl = backup_acl_copy(&node->acl, &self->acl_arena);
    }
    if (change->kind == STANDBY_NODE_GONE &&
        standby_has_bug(self->pair, STANDBY_BUG_SKIPS_DELETIONS))
        return RT_OK;
    if (change->kind == STANDBY_NODE) standby_probe_offer_topic(self->pair, node->path, node->data);
    if (!local || !is_same_node(local, node)) standby_change_write(&self->changes, change);
    return RT_OK;
}

static void ledger_delete_write(struct standby_follower *self, int64_t id, struct rt_arena *arena) {
    standby_gone_write(&self->changes, rt_bytes_of(standby_ledger_path(self, id, arena)));
}

// Keeps another program's open ledger, since after a switch only this cluster has it.
static void leftover_deletes_write(struct standby_follower *self, struct rt_arena *arena) {
    const bool is_seed = !self->pair->stored.complete.number;
    rt_list_each (link, &self->tree.changes) {
        const struct backup_node *node = rt_container_of(link, struct backup_node, change);
        if (node->exists &&
            standby_path_is_removable(rt_bytes_of(node->path), self->pair->access.root))
            standby_gone_write(&self->changes, rt_bytes_of(node->path));
    }
    for (const struct standby_copy *copy = self->copies.table; copy; copy = copy->hh.next) {
        if (!copy->is_present && (is_seed || !copy->is_own))
            ledger_delete_write(self, copy->complete.id, arena);
        rt_arena_clear(arena);
    }
}

// LEDGERS

static rt_err conflict_error(struct standby_follower *self, int64_t id, const char *how) {
    return rt_why_set(&self->why, RT_EEXIST,
                      "this cluster's ledger %" PRId64
                      " %s, so it cannot follow the primary; "
                      "promote it, or empty it",
                      id, how);
}

// Shortens a ledger that a former primary has written beyond the fork. All entries up to the fork
// were confirmed.
static rt_err ledger_shorten(struct standby_follower *self, struct standby_copy *copy,
                             struct ledger_cut_end end, struct rt_arena *arena) {
    const struct backup_node *node =
        backup_tree_find(&self->tree, standby_ledger_path(self, end.id, arena));
    struct proto_ledger_metadata metadata;
    struct rt_buf data = {0};
    if (!node ||
        proto_ledger_metadata_decode(rt_buf_bytes(&node->data), arena, &metadata, &self->why))
        return conflict_error(self, end.id, "is at another path");
    metadata.state = PROTO_LEDGER_CLOSED;
    metadata.last_entry = end.last_entry;
    metadata.length = end.length;
    while (metadata.segment_count > 1 &&
           metadata.segments[metadata.segment_count - 1].first_entry > end.last_entry)
        metadata.segment_count--;
    proto_ledger_metadata_encode(&metadata, &data);
    struct proto_zk_stat stat = node->stat;
    stat.version++;
    standby_node_write(&self->changes, rt_bytes_of(node->path), rt_buf_bytes(&data), &stat, NULL);
    rt_buf_fini(&data);
    copy->is_closed = true;
    copy->is_own = false;
    copy->written = end;
    return RT_OK;
}

static rt_err settled_ledger_compare(struct standby_follower *self, struct standby_copy *copy,
                                     const struct standby_change *change, struct rt_arena *arena) {
    const struct ledger_cut_end end = change->end;
    const bool is_seed = self->head.is_whole && !self->pair->stored.complete.number;
    if (!change->is_closed)
        return conflict_error(self, end.id, "is no copy of the primary's open one");
    if (copy->is_closed && copy->written.last_entry == end.last_entry) return RT_OK;
    if (is_seed && (copy->is_own || copy->written.last_entry > end.last_entry))
        return ledger_shorten(self, copy, end, arena);
    return conflict_error(self, end.id, "has another end than the primary's");
}

static rt_err ledger_copy_get_or_add(struct standby_follower *self,
                                     const struct standby_change *change, struct rt_arena *arena,
                                     struct standby_copy **found) {
    const int64_t id = change->end.id;
    struct proto_ledger_metadata metadata;
    *found = standby_copy_find(&self->copies, id);
    if (*found && !change->node.data.size) return RT_OK;
    if (proto_ledger_metadata_decode(change->node.data, arena, &metadata, &self->why))
        return rt_why_prefix(&self->why, RT_ECORRUPT, "the primary's ledger %" PRId64, id);
    const uint64_t identity = standby_identity_of(&metadata);
    if (*found)
        return (*found)->identity == identity ? RT_OK : conflict_error(self, id, "is another one");
    *found = standby_copy_add(&self->copies, id);
    (*found)->identity = identity;
    rt_buf_append(&(*found)->metadata, change->node.data);
    return RT_OK;
}

// A ledger that was open in the last complete cut stays open until the commit, since a promotion
// would close it at that cut's end.
static rt_err ledger_compare(struct standby_follower *self, const struct standby_change *change,
                             struct rt_arena *arena) {
    struct standby_copy *copy;
    const rt_err err = ledger_copy_get_or_add(self, change, arena, &copy);
    if (err) return err;
    copy->is_present = true;
    if (copy->is_closed || copy->is_own) return settled_ledger_compare(self, copy, change, arena);
    if (change->end.last_entry < copy->written.last_entry)
        return conflict_error(self, change->end.id, "is longer than the primary's");
    copy->target = change->end;
    copy->closes = change->is_closed && !copy->is_in_complete_cut;
    if (!copy->closes) standby_end_write(&self->changes, change->end, change->is_closed);
    if (copy->closes || !copy->writer || copy->written.last_entry < copy->target.last_entry)
        standby_copy_queue(&self->copies, copy);
    return RT_OK;
}

static rt_err change_compare(struct standby_follower *self, const struct standby_change *change,
                             struct rt_arena *arena) {
    if (change->kind == STANDBY_LEDGER) return ledger_compare(self, change, arena);
    if (change->kind != STANDBY_LEDGER_GONE) return node_compare(self, change, arena);
    if (standby_copy_find(&self->copies, change->end.id))
        ledger_delete_write(self, change->end.id, arena);
    return RT_OK;
}

// Writes the ends of all open ledgers again. They come first, so the cut's own changes replace
// them. Each open copy also gets a writer again, since a writer replaces a lost bookie even while
// it is idle.
static void open_ledger_ends_rewrite(struct standby_follower *self) {
    for (struct standby_copy *copy = self->copies.table; copy; copy = copy->hh.next) {
        if (!copy->is_in_complete_cut || copy->is_closed) continue;
        standby_end_write(&self->changes, copy->complete, false);
        copy->target = copy->written;
        if (!copy->writer) standby_copy_queue(&self->copies, copy);
    }
}

rt_err standby_compare(struct standby_follower *self, struct rt_reader r) {
    const struct standby_role *role = &self->pair->role;
    struct standby_change change;
    struct rt_arena arena = {0};
    rt_err err = RT_OK;
    self->restates_ends = self->head.is_whole || !self->has_committed ||
                          role->journal_next - role->journal_first >= JOURNAL_PARTS_MAX;
    if (self->restates_ends && !self->head.is_whole) open_ledger_ends_rewrite(self);
    for (struct standby_copy *copy = self->head.is_whole ? self->copies.table : NULL; copy;
         copy = copy->hh.next)
        copy->is_present = false;
    while (!err && standby_change_read(&r, &arena, &change)) {
        err = change_compare(self, &change, &arena);
        rt_arena_clear(&arena);
    }
    if (!err && !rt_reader_done(&r))
        err = rt_why_set(&self->why, RT_ECORRUPT, "a cut has arrived damaged");
    if (!err && self->head.is_whole) leftover_deletes_write(self, &arena);
    rt_arena_fini(&arena);
    return err;
}
