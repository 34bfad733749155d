// The sweep over the records of deleted namespaces. A broker creates these records on first use. A
// slow broker, or one with an outdated configuration, may do so after the deletion.
#include <string.h>

#include "broker/features/upkeep/orphans.h"
#include "meta/client/records_mount.h"
#include "runtime/digest/siphash.h"
#include "runtime/log.h"

#define LOCAL_ROOT "/admin/local-policies"

// Each has a folder for each tenant, and in that a record for each namespace.
static const char *const roots[] = {BROKER_TOPICS_ROOT, "/namespace", LOCAL_ROOT};

// The folders in the order of deletion, which stops at the first one with children. Children are
// topics, bundle owners, or namespaces with a cluster in their name, which need no record.
static const struct {
    const char *prefix, *suffix;
} folders[] = {{BROKER_TOPICS_ROOT, "/persistent"}, {BROKER_TOPICS_ROOT, ""}, {"/namespace", ""}};

enum { ROOTS = sizeof(roots) / sizeof(roots[0]), FOLDERS = sizeof(folders) / sizeof(folders[0]) };
enum { NAMESPACE_DEPTH = 2 };

static void next_namespace_check(struct broker_orphans *self);
static void record_delete(struct broker_orphans *self);

static struct broker_orphans *orphans_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_orphans, record);
}

// ONE NAMESPACE: its folders, then its local policies

static const char *record_path(struct broker_orphans *self) {
    const struct broker_orphan_spaces *sweep = &self->spaces;
    if (sweep->record == FOLDERS)
        return rt_arena_print(&self->arena, LOCAL_ROOT "%s", sweep->space);
    return rt_arena_print(&self->arena, "%s%s%s", folders[sweep->record].prefix, sweep->space,
                          folders[sweep->record].suffix);
}

static void on_orphan_deleted(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    if (!err) rt_log_info("orphans", "deleted an orphaned record record=%s", record_path(self));
    if (self->closed || (err && err != RT_ENOTFOUND) || self->spaces.record++ == FOLDERS)
        return next_namespace_check(self);
    record_delete(self);
}

// Deletes the local policies only if they are unchanged since the previous sweep, because the
// namespace may have been created again since it was looked up.
static void on_local_policies_stat(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    if (self->closed || err) return next_namespace_check(self);
    struct rt_bytes path = rt_bytes_of(record_path(self));
    uint64_t hash = rt_siphash((uint64_t)op->made_zxid, (uint32_t)op->version, path);
    if (!broker_suspects_add(&self->spaces.suspects, (int64_t)hash))
        return next_namespace_check(self);
    const struct meta_record_arguments deletion = {META_RECORD_DELETE, path, .version = op->version,
                                                   .made_zxid = op->made_zxid};
    meta_record_change(self->context->records, op, &deletion, on_orphan_deleted);
}

// A folder was never written, so it has the version 0.
static void record_delete(struct broker_orphans *self) {
    struct rt_bytes path = rt_bytes_of(record_path(self));
    if (self->spaces.record == FOLDERS)
        return meta_record_stat(self->context->records, &self->record, path,
                                on_local_policies_stat);
    meta_record_delete(self->context->records, &self->record, path, 0, on_orphan_deleted);
}

static struct rt_bytes policies_path(struct broker_orphans *self) {
    return rt_bytes_of(rt_arena_print(&self->arena, "/admin/policies%s", self->spaces.space));
}

static int64_t namespace_hash(const struct broker_orphan_spaces *sweep) {
    return (int64_t)rt_siphash(0, 0, rt_bytes_of(sweep->space));
}

static void on_namespace_existence_checked(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_spaces *sweep = &self->spaces;
    if (self->closed || err != RT_ENOTFOUND ||
        !meta_records_are_current(self->context->records, policies_path(self)) ||
        !broker_suspects_add(&sweep->suspects, namespace_hash(sweep)))
        return next_namespace_check(self);
    sweep->record = 0;
    record_delete(self);
}

static void namespace_existence_check(struct broker_orphans *self) {
    struct meta_records *store = self->context->records;
    if (!broker_suspects_have(&self->spaces.suspects, namespace_hash(&self->spaces)))
        return meta_record_stat(store, &self->record, policies_path(self),
                                on_namespace_existence_checked);
    meta_record_follow(store, &self->record, policies_path(self), &self->arena, NULL,
                       on_namespace_existence_checked);
}

// THE WALK

static void on_folder_listed(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    if (!err) broker_tree_walk_descend(&self->spaces.tree, op);
    next_namespace_check(self);
}

static void next_namespace_check(struct broker_orphans *self) {
    struct broker_orphan_spaces *sweep = &self->spaces;
    struct broker_tree_walk *tree = &sweep->tree;
    const bool has_next = broker_tree_walk_next(tree);
    rt_arena_clear(&self->arena);
    if (self->closed || (!has_next && sweep->root == ROOTS)) {
        broker_tree_walk_fini(tree);
        broker_suspects_end_sweep(&sweep->suspects);
        return self->swept(self);
    }
    if (!has_next) broker_tree_walk_begin(tree, roots[sweep->root++]);
    if (tree->depth < NAMESPACE_DEPTH)
        return meta_record_list(self->context->records, &self->record, rt_bytes_of(tree->path),
                                &self->arena, NULL, on_folder_listed);
    sweep->space = tree->path + strlen(roots[sweep->root - 1]);
    namespace_existence_check(self);
}

void broker_orphan_spaces_sweep(struct broker_orphans *self) {
    self->spaces = (struct broker_orphan_spaces){.suspects = self->spaces.suspects};
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    next_namespace_check(self);
}
