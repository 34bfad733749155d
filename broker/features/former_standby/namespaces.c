#include "broker/features/former_standby/namespaces.h"

#include "broker/names/former_standby.h"
#include "runtime/log.h"

enum { NAMESPACE_DEPTH = 2 };

static void namespace_next(struct former_standby *self);
static void record_read(struct former_standby *self);

static struct former_standby *self_of(struct meta_record_op *op) {
    return rt_container_of(op, struct former_standby, op);
}

static void finish(struct former_standby *self, rt_err err) {
    self->is_busy = false;
    broker_tree_walk_fini(&self->tree);
    self->done(self, err);
}

// A node that is missing was deleted with its namespace or tenant, or has never existed.
static bool finish_if_failed(struct former_standby *self, rt_err err) {
    if (self->is_canceled) err = RT_ECANCELED;
    if (!err || err == RT_ENOTFOUND) return false;
    finish(self, err);
    return true;
}

// ONE NAMESPACE

static void namespace_end(struct former_standby *self, bool exists) {
    if (exists) {
        self->space->next = self->spaces;
        self->spaces = self->space;
    }
    namespace_next(self);
}

static void on_record_written(struct meta_record_op *op, rt_err err) {
    struct former_standby *self = self_of(op);
    if (err == RT_EAGAIN && !self->is_canceled) return record_read(self);
    if (finish_if_failed(self, err)) return;
    if (!err)
        rt_log_warn("broker",
                    "standby namespaces are replaced by standby clusters: standby mode is turned "
                    "off, and both clusters accept producers namespace=%.*s",
                    (int)self->space->name.size, (const char *)self->space->name.data);
    namespace_end(self, !err);
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct former_standby *self = self_of(op);
    struct former_standby_space *space = self->space;
    struct rt_buf changed = {0};
    json_t *record = NULL;
    if (finish_if_failed(self, err)) return;
    if (err || !op->data.size) return namespace_end(self, false);
    space->is_damaged =
        rt_json_parse(op->data, &record, NULL) != RT_OK || !former_standby_is_valid(record);
    if (space->is_damaged)
        rt_log_error("broker",
                     "a standby record is damaged, so its namespace's topics are not loaded; "
                     "delete it with 'geminga zk delete', and restart the brokers path=%s",
                     self->tree.path);
    else if (former_standby_end(record, self->now_ms, self->is_recovered))
        rt_json_print(record, &changed);
    space->rule = former_standby_rule_of(record);
    json_decref(record);
    if (!changed.size) return namespace_end(self, true);
    meta_record_write(self->records, op, rt_bytes_of(self->tree.path), rt_buf_bytes(&changed),
                      op->version, on_record_written);
    rt_buf_fini(&changed);
}

// The read syncs, since a Geminga 0.4 broker may just have stored a promotion.
static void record_read(struct former_standby *self) {
    meta_record_follow(self->records, &self->op, rt_bytes_of(self->tree.path), &self->arena, NULL,
                       on_record_read);
}

static void namespace_begin(struct former_standby *self) {
    const char *name = self->tree.path + strlen(BROKER_STANDBY_PATH "/");
    self->space = rt_arena_zero(&self->arena, 1, sizeof(*self->space));
    self->space->name = rt_bytes_of(rt_arena_optional_text(&self->arena, name));
    record_read(self);
}

// THE WALK

static void on_listed(struct meta_record_op *op, rt_err err) {
    struct former_standby *self = self_of(op);
    if (finish_if_failed(self, err)) return;
    if (!err) broker_tree_walk_descend(&self->tree, op);
    namespace_next(self);
}

static void children_list(struct former_standby *self) {
    meta_record_list(self->records, &self->op, rt_bytes_of(self->tree.path), &self->arena, NULL,
                     on_listed);
}

static void namespace_next(struct former_standby *self) {
    if (!broker_tree_walk_next(&self->tree)) return finish(self, RT_OK);
    if (self->tree.depth == NAMESPACE_DEPTH) return namespace_begin(self);
    children_list(self);
}

void former_standby_begin(struct former_standby *self) {
    self->is_busy = true;
    broker_tree_walk_begin(&self->tree, BROKER_STANDBY_PATH);
    children_list(self);
}

bool former_standby_cancel(struct former_standby *self) {
    if (!self->is_busy) return false;
    self->is_canceled = true;
    meta_record_cancel(&self->op);
    return true;
}

void former_standby_fini(struct former_standby *self) {
    rt_arena_fini(&self->arena);
}
