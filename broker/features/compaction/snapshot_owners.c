#include "broker/features/compaction/snapshot_owners.h"

#include <stdlib.h>
#include <string.h>

#include "broker/storage/log/origin.h"
#include "runtime/sort.h"

static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct broker_snapshot_owners *self = rt_container_of(op, struct broker_snapshot_owners, op);
    if (err) return self->done(self);
    self->names = rt_arena_zero(&self->arena, op->name_count + 1, sizeof(*self->names));
    for (size_t i = 0; i < op->name_count; i++) {
        struct rt_buf name = {0};
        if (!broker_name_decode(op->names[i], &name))
            self->names[self->count++] = rt_arena_copy(&self->arena, rt_buf_bytes(&name));
        rt_buf_fini(&name);
    }
    qsort(self->names, self->count, sizeof(*self->names), rt_order_bytes);
    self->done(self);
}

static void on_metadata_synced(struct meta_record_op *op, rt_err err) {
    struct broker_snapshot_owners *self = rt_container_of(op, struct broker_snapshot_owners, op);
    if (err || self->is_canceled) return self->done(self);
    meta_record_list(self->topic->topics->storage->context.records, op, self->folder, &self->arena,
                     NULL, on_topics_listed);
}

bool broker_snapshot_owners_list(struct broker_snapshot_owners *self,
                                 const struct broker_topic *topic) {
    if (!broker_name_is_system(&topic->name) ||
        !rt_bytes_starts_with(topic->name.local, RT_BYTES_LITERAL("__transaction_buffer_snapshot")))
        return false;
    const char *path = managed_ledger_path(topic->log);
    self->topic = topic;
    self->folder = rt_arena_copy(&self->arena, RT_BYTES(path, (size_t)(strrchr(path, '/') - path)));
    meta_record_follow(topic->topics->storage->context.records, &self->op, self->folder,
                       &self->arena, NULL, on_metadata_synced);
    return true;
}

void broker_snapshot_owners_cancel(struct broker_snapshot_owners *self) {
    self->is_canceled = true;
    meta_record_cancel(&self->op);
}

// A key is the full name of a topic. That of a segment has a prefix in front of it.
bool broker_snapshot_is_orphan(const struct broker_snapshot_owners *self, struct rt_bytes key) {
    if (!self->names) return false;
    const struct broker_name *name = &self->topic->name;
    const struct rt_bytes space = RT_BYTES(name->full.data, name->full.size - name->local.size);
    while (key.size && !rt_bytes_starts_with(key, space)) key = rt_bytes_skip(key, 1);
    if (!key.size) return false;
    const struct rt_bytes local = rt_bytes_skip(key, space.size);
    return !bsearch(&local, self->names, self->count, sizeof(local), rt_order_bytes);
}

void broker_snapshot_owners_fini(struct broker_snapshot_owners *self) {
    rt_arena_fini(&self->arena);
    self->names = NULL;
}
