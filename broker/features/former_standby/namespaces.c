#include "broker/features/former_standby/namespaces.h"

#include "broker/names/former_standby.h"
#include "runtime/log.h"

static void namespace_next(struct former_standby *self);
static void record_read(struct former_standby *self);

static struct former_standby *self_of(struct meta_record_op *op) {
    return rt_container_of(op, struct former_standby, op);
}

static void finish(struct former_standby *self, rt_err err) {
    self->is_busy = false;
    self->done(self, err);
}

// A node that is missing was deleted with its namespace or tenant, or has never existed.
static bool has_finished(struct former_standby *self, rt_err err) {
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
    self->names++;
    self->name_count--;
    namespace_next(self);
}

static void on_written(struct meta_record_op *op, rt_err err) {
    struct former_standby *self = self_of(op);
    if (err == RT_EAGAIN && !self->is_canceled) return record_read(self);
    if (has_finished(self, err)) return;
    if (!err)
        rt_log_warn("broker",
                    "standby namespaces are replaced by standby clusters: standby mode is turned "
                    "off, and both clusters accept producers namespace=%.*s",
                    (int)self->space->name.size, (const char *)self->space->name.data);
    namespace_end(self, !err);
}

static void on_read(struct meta_record_op *op, rt_err err) {
    struct former_standby *self = self_of(op);
    struct former_standby_space *space = self->space;
    struct rt_buf changed = {0};
    json_t *record = NULL;
    if (has_finished(self, err)) return;
    if (err || !op->data.size) return namespace_end(self, false);
    space->is_damaged =
        rt_json_parse(op->data, &record, NULL) != RT_OK || !former_standby_is_valid(record);
    if (space->is_damaged)
        rt_log_error("broker",
                     "a standby record is damaged, so its namespace's topics are not loaded; "
                     "delete it with 'geminga zk delete', and restart the brokers path=%s",
                     self->path);
    else if (former_standby_end(record, self->now_ms, self->is_recovered))
        rt_json_print(record, &changed);
    space->rule = former_standby_rule_of(record);
    json_decref(record);
    if (!changed.size) return namespace_end(self, true);
    meta_record_write(self->records, op, rt_bytes_of(self->path), rt_buf_bytes(&changed),
                      op->version, on_written);
    rt_buf_fini(&changed);
}

// The read syncs, since a broker of 0.4 may just have stored a promotion.
static void record_read(struct former_standby *self) {
    meta_record_follow(self->records, &self->op, rt_bytes_of(self->path), &self->arena, NULL,
                       on_read);
}

static void namespace_begin(struct former_standby *self) {
    const char *name = rt_arena_print(&self->arena, "%.*s/%.*s", (int)self->tenants->size,
                                      (const char *)self->tenants->data, (int)self->names->size,
                                      (const char *)self->names->data);
    self->space = rt_arena_zero(&self->arena, 1, sizeof(*self->space));
    self->space->name = rt_bytes_of(name);
    self->path = rt_arena_print(&self->arena, BROKER_STANDBY_PATH "/%s", name);
    record_read(self);
}

// THE WALK

static void on_names(struct meta_record_op *op, rt_err err) {
    struct former_standby *self = self_of(op);
    if (has_finished(self, err)) return;
    self->names = op->names;
    self->name_count = err ? 0 : op->name_count;
    namespace_next(self);
}

static void tenant_begin(struct former_standby *self) {
    if (!self->tenant_count) return finish(self, RT_OK);
    const char *path = rt_arena_print(&self->arena, BROKER_STANDBY_PATH "/%.*s",
                                      (int)self->tenants->size, (const char *)self->tenants->data);
    meta_record_list(self->records, &self->op, rt_bytes_of(path), &self->arena, NULL, on_names);
}

static void namespace_next(struct former_standby *self) {
    if (self->name_count) return namespace_begin(self);
    self->tenants++;
    self->tenant_count--;
    tenant_begin(self);
}

static void on_tenants(struct meta_record_op *op, rt_err err) {
    struct former_standby *self = self_of(op);
    if (has_finished(self, err)) return;
    self->tenants = op->names;
    self->tenant_count = err ? 0 : op->name_count;
    tenant_begin(self);
}

void former_standby_begin(struct former_standby *self) {
    self->is_busy = true;
    meta_record_list(self->records, &self->op, RT_BYTES_LITERAL(BROKER_STANDBY_PATH), &self->arena,
                     NULL, on_tenants);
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
