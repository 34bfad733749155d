// The sweep over the records of side logs, FOLDER/TOPIC:ID, and over the folders of namespaces.
#include <string.h>

#include "broker/features/upkeep/orphans.h"
#include "runtime/digest/siphash.h"
#include "runtime/log.h"

#define SIDE_LOGS_ROOT "/side-logs"

// Below the root: a tenant, the cluster of a v1 name, a namespace, a log.
enum { NAMESPACE_DEPTH = 2, DEPTH_MAX = 4 };

static void next_record_check(struct broker_orphans *self);

static struct broker_orphans *orphans_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_orphans, record);
}

static int64_t path_hash(const struct broker_orphan_side_logs *sweep) {
    return (int64_t)rt_siphash(0, 0, rt_bytes_of(sweep->tree.path));
}

// Returns the colon in front of the id, or NULL for a folder.
static const char *id_separator_find(const struct broker_orphan_side_logs *sweep) {
    return sweep->tree.depth > NAMESPACE_DEPTH ? strchr(strrchr(sweep->tree.path, '/'), ':') : NULL;
}

// THE EVIDENCE

static void on_orphan_deleted(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    if (!err)
        rt_log_info("orphans", "deleted an orphaned record record=%s", self->side_logs.tree.path);
    next_record_check(self);
}

// Returns whether a property of the topic has the log's id. Returns true if it cannot tell.
static bool topic_uses_side_log(struct broker_orphans *self, const char *id) {
    struct broker_log_record record;
    if (strchr(id, '%') || broker_record_decode(self->record.data, &self->arena, &record))
        return true;
    for (size_t i = 0; i < record.info.property_count; i++) {
        if (rt_bytes_equal(record.info.properties[i].value, rt_bytes_of(id))) return true;
    }
    return false;
}

static void on_topic_or_namespace_read(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_orphan_side_logs *sweep = &self->side_logs;
    const char *colon = id_separator_find(sweep);
    if (self->closed ||
        (err ? err != RT_ENOTFOUND : !colon || topic_uses_side_log(self, colon + 1)))
        return next_record_check(self);
    if (!broker_suspects_add(&sweep->suspects, path_hash(sweep))) return next_record_check(self);
    meta_record_delete(self->context->records, op, rt_bytes_of(sweep->tree.path), -1,
                       on_orphan_deleted);
}

// Reads the record of the log's topic, or the folder of the namespace's topics.
static void topic_or_namespace_read(struct broker_orphans *self) {
    const struct broker_orphan_side_logs *sweep = &self->side_logs;
    const char *space = sweep->tree.path + strlen(SIDE_LOGS_ROOT), *topic = strrchr(space, '/');
    const char *colon = id_separator_find(sweep);
    const char *path =
        colon ? rt_arena_print(&self->arena, BROKER_TOPICS_ROOT "%.*s/persistent%.*s",
                               (int)(topic - space), space, (int)(colon - topic), topic)
              : rt_arena_print(&self->arena, BROKER_TOPICS_ROOT "%s", space);
    (broker_suspects_have(&sweep->suspects, path_hash(sweep))
         ? meta_record_follow
         : meta_record_read)(self->context->records, &self->record, rt_bytes_of(path), &self->arena,
                             NULL, on_topic_or_namespace_read);
}

// THE WALK

static void on_folder_listed(struct meta_record_op *op, rt_err err) {
    struct broker_orphans *self = orphans_of(op);
    struct broker_tree_walk *tree = &self->side_logs.tree;
    if (err || self->closed) return next_record_check(self);
    if (!op->name_count && tree->depth >= NAMESPACE_DEPTH) return topic_or_namespace_read(self);
    broker_tree_walk_descend(tree, op);
    next_record_check(self);
}

static void folder_list(struct broker_orphans *self) {
    meta_record_list(self->context->records, &self->record, rt_bytes_of(self->side_logs.tree.path),
                     &self->arena, NULL, on_folder_listed);
}

static void next_record_check(struct broker_orphans *self) {
    struct broker_orphan_side_logs *sweep = &self->side_logs;
    rt_arena_clear(&self->arena);
    while (!self->closed && broker_tree_walk_next(&sweep->tree)) {
        if (id_separator_find(sweep)) return topic_or_namespace_read(self);
        if (sweep->tree.depth < DEPTH_MAX) return folder_list(self);
    }
    broker_tree_walk_fini(&sweep->tree);
    broker_suspects_end_sweep(&sweep->suspects);
    self->swept(self);
}

void broker_orphan_side_logs_sweep(struct broker_orphans *self) {
    broker_tree_walk_begin(&self->side_logs.tree, SIDE_LOGS_ROOT);
    self->awaits = BROKER_ORPHANS_AT_RECORD;
    folder_list(self);
}
