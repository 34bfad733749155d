#include "broker/storage/topic_creation.h"

#include <assert.h>
#include <string.h>

#include "broker/names/topic.h"
#include "meta/client/records_mount.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/json/json.h"
#include "runtime/mem.h"

const char *const broker_topic_roots[BROKER_TOPIC_ROOTS] = {"/managed-ledgers",
                                                            "/admin/partitioned-topics"};

struct creation {
    struct meta_record_op step, *op;
    struct meta_records *records;
    struct rt_arena arena;
    struct rt_bytes path, data, root, space_path;
    int32_t root_version;
    bool needs_no_space, is_canceled;
};

static struct creation *creation_of(struct meta_record_op *step) {
    return rt_container_of(step, struct creation, step);
}

static void creation_end(struct creation *self, rt_err err) {
    struct meta_record_op *op = self->op;
    op->cancel = NULL;
    op->version = self->step.version;
    op->made_zxid = self->step.made_zxid;
    rt_arena_fini(&self->arena);
    rt_free(self);
    op->done(op, err);
}

// Returns true unless there is an error or the creation is canceled, in which case it ends the
// creation.
static bool continue_or_end(struct creation *self, rt_err err) {
    if (!err && !self->is_canceled) return true;
    creation_end(self, err ? err : RT_ECANCELED);
    return false;
}

static void record_create(struct creation *self);

// THE FOLDER

// RT_EAGAIN means that a record has changed since it was read, so the creation begins again.
static void on_parent_record_created(struct meta_record_op *step, rt_err err) {
    if (continue_or_end(creation_of(step), err == RT_EEXIST || err == RT_EAGAIN ? RT_OK : err))
        record_create(creation_of(step));
}

static void folder_create(struct creation *self) {
    const struct meta_record_arguments change = {.verb = META_RECORD_CREATE,
                                                 .path = proto_zk_path_parent(self->path),
                                                 .version = self->root_version,
                                                 .guard_size = self->root.size};
    meta_record_change(self->records, &self->step, &change, on_parent_record_created);
}

static void on_namespace_checked(struct meta_record_op *step, rt_err err) {
    if (err) return on_parent_record_created(step, err);
    if (continue_or_end(creation_of(step), RT_OK)) folder_create(creation_of(step));
}

// Whether the record is marked as deleted. One that cannot be parsed is not.
static bool is_marked_deleted(struct rt_bytes record) {
    json_t *value = NULL;
    if (rt_json_parse(record, &value, NULL)) return false;
    const bool is_deleted = json_is_true(json_object_get(value, "deleted"));
    json_decref(value);
    return is_deleted;
}

// Called with the namespace's record. The local copy of a shared store may lag, so the record's
// version is checked at the store itself, unless that is unreachable.
static void on_namespace_read(struct meta_record_op *step, rt_err err) {
    struct creation *self = creation_of(step);
    const bool is_unrecorded = err == RT_ENOTFOUND && self->needs_no_space;
    if (!err && is_marked_deleted(step->data)) err = RT_ENOTFOUND;
    if (!continue_or_end(self, is_unrecorded ? RT_OK : err)) return;
    if (is_unrecorded || !meta_records_are_current(self->records, self->space_path))
        return folder_create(self);
    const struct meta_record_arguments check = {.verb = META_RECORD_CHECK,
                                                .path = self->space_path,
                                                .version = step->version,
                                                .made_zxid = step->made_zxid};
    meta_record_change(self->records, step, &check, on_namespace_checked);
}

static void on_root_read(struct meta_record_op *step, rt_err err) {
    struct creation *self = creation_of(step);
    if (!continue_or_end(self, err == RT_ENOTFOUND ? RT_OK : err)) return;
    if (err)
        return meta_record_create(self->records, step, self->root, RT_BYTES(NULL, 0),
                                  on_parent_record_created);
    self->root_version = step->version;
    meta_record_follow(self->records, step, self->space_path, &self->arena, NULL,
                       on_namespace_read);
}

// THE RECORD

static void on_topic_record_created(struct meta_record_op *step, rt_err err) {
    struct creation *self = creation_of(step);
    if (err != RT_ENOTFOUND) return creation_end(self, err);
    if (continue_or_end(self, RT_OK))
        meta_record_follow(self->records, step, self->root, &self->arena, NULL, on_root_read);
}

static void record_create(struct creation *self) {
    const struct meta_record_arguments change = {
        .verb = META_RECORD_CREATE, .path = self->path, .data = self->data, .needs_parent = true};
    meta_record_change(self->records, &self->step, &change, on_topic_record_created);
}

static void creation_cancel(struct meta_record_op *op) {
    struct creation *self = op->mounted;
    self->is_canceled = true;
    meta_record_cancel(&self->step);
}

static void path_parse(struct creation *self) {
    for (size_t i = 0; i < BROKER_TOPIC_ROOTS; i++) {
        const struct rt_bytes root = rt_bytes_of(broker_topic_roots[i]);
        if (meta_path_is_within(self->path, root)) self->root = root;
    }
    assert(self->root.size);
    const struct rt_bytes folder = proto_zk_path_parent(proto_zk_path_parent(self->path));
    const char *space = rt_arena_text(&self->arena, rt_bytes_skip(folder, self->root.size + 1));
    const char *slash = strchr(space, '/');
    self->space_path = rt_bytes_of(rt_arena_print(&self->arena, "/admin/policies/%s", space));
    self->needs_no_space = slash && broker_namespace_needs_no_record(rt_bytes_of(slash + 1));
}

void broker_topic_record_create(struct meta_records *records, struct meta_record_op *op,
                                struct rt_bytes path, struct rt_bytes data,
                                meta_record_done_fn *done) {
    struct creation *self = RT_NEW(struct creation);
    self->op = op;
    self->records = records;
    self->path = rt_arena_copy(&self->arena, path);
    self->data = rt_arena_copy(&self->arena, data);
    *op = (struct meta_record_op){.done = done, .cancel = creation_cancel, .mounted = self};
    path_parse(self);
    record_create(self);
}
