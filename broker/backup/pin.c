#include "broker/backup/pin.h"

#include <assert.h>

#include "broker/storage/offload/pin.h"

enum { PIN, OBJECTS };  // the steps of the opening

static struct backup_pin *pin_of(struct meta_record_op *op) {
    return rt_container_of(op, struct backup_pin, op);
}

static void pin_op_end(struct backup_pin *self, rt_err err) {
    const char *user = self->is_for_standby ? "standby" : "backup";
    self->is_busy = false;
    if (self->is_lost)
        err = rt_why_set(&self->why, RT_ETIMEDOUT, "the pin of the %s has expired", user);
    else if (err && err != RT_EBUSY)
        rt_why_write(&self->why, "the pin of the %s at %s: %s", user, self->path, rt_err_text(err));
    self->done(self, err);
}

// OPENING

static struct rt_bytes current_pin_path(const struct backup_pin *self) {
    return rt_bytes_of(self->step == PIN ? self->path : OFFLOAD_PIN_PATH);
}

static void record_create(struct backup_pin *self);

static void on_stale_pin_deleted(struct meta_record_op *op, rt_err err) {
    if (err && err != RT_ENOTFOUND && err != RT_EAGAIN) return pin_op_end(pin_of(op), err);
    record_create(pin_of(op));
}

// Takes over a pin with this broker's id, which a killed process has left.
static void on_existing_pin_read(struct meta_record_op *op, rt_err err) {
    struct backup_pin *self = pin_of(op);
    json_t *other = NULL;
    if (err == RT_ENOTFOUND) return record_create(self);
    if (err || self->is_lost) return pin_op_end(self, err);
    if (rt_json_parse(op->data, &other, NULL)) other = NULL;
    const char *broker = json_string_value(json_object_get(other, "broker"));
    bool is_former = self->step == OBJECTS || op->made_ms < self->alone_since_ms ||
                     (broker && strcmp(broker, self->broker) == 0);
    rt_why_write(&self->why, "%s, on the broker %s",
                 self->is_for_standby ? "the standby is served already"
                                      : "another backup is running",
                 broker ? broker : "?");
    json_decref(other);
    if (!is_former) return pin_op_end(self, RT_EBUSY);
    meta_record_delete_read(self->records, op, current_pin_path(self), on_stale_pin_deleted);
}

static void on_pin_created(struct meta_record_op *op, rt_err err) {
    struct backup_pin *self = pin_of(op);
    if (err == RT_EEXIST && !self->is_lost)
        return meta_record_read(self->records, op, current_pin_path(self), &self->arena, NULL,
                                on_existing_pin_read);
    if (self->is_for_standby) {
        self->version = op->version;
        return pin_op_end(self, err);
    }
    if (err || self->step++ == OBJECTS) {
        self->pins_objects = !err;
        return pin_op_end(self, err);
    }
    record_create(self);
}

static void record_create(struct backup_pin *self) {
    if (self->is_lost) return pin_op_end(self, RT_ECANCELED);
    meta_record_create_ephemeral(self->records, &self->op, current_pin_path(self),
                                 rt_buf_bytes(&self->text), on_pin_created);
}

static void on_session_state(struct meta_client *client, enum meta_client_state state) {
    struct backup_pin *self = rt_container_of(meta_client_owner(client), struct backup_pin, owner);
    if ((state != META_CLIENT_EXPIRED && state != META_CLIENT_AUTH_FAILED) || self->closed) return;
    backup_pin_cancel(self);
    self->lost(self);
}

void backup_pin_open(struct backup_pin *self, const struct meta_client_options *session,
                     const json_t *progress) {
    struct meta_client_options own = *session;
    self->owner.name = "backup-pin";
    own.owner = &self->owner;
    own.on_state = on_session_state;
    if (meta_client_open(self->loop, &own, &self->client, &self->why))
        rt_panic("the servers of an open session are malformed: %s", self->why.text);
    self->records = meta_records_open(self->loop, self->client);
    self->is_busy = self->needs_objects = true;
    rt_json_print(progress, &self->text);
    record_create(self);
}

// WHILE IT LASTS

static void on_pin_confirmed(struct meta_record_op *op, rt_err err) {
    struct backup_pin *self = pin_of(op);
    self->is_lost |= err == RT_ENOTFOUND || (!err && !op->is_own);
    pin_op_end(self, err);
}

void backup_pin_confirm(struct backup_pin *self) {
    self->is_busy = true;
    rt_arena_clear(&self->arena);
    meta_record_follow(self->records, &self->op, rt_bytes_of(self->path), &self->arena, NULL,
                       on_pin_confirmed);
    if (self->is_lost) meta_record_cancel(&self->op);
}

static void on_pin_renewed(struct meta_record_op *op, rt_err err) {
    struct backup_pin *self = pin_of(op);
    self->is_lost |= err == RT_ENOTFOUND || err == RT_EAGAIN;
    if (!err) self->version = op->version;
    pin_op_end(self, err);
}

void backup_pin_renew(struct backup_pin *self) {
    assert(self->is_for_standby && !self->is_busy);
    self->is_busy = true;
    meta_record_write(self->records, &self->op, rt_bytes_of(self->path), rt_buf_bytes(&self->text),
                      self->version, on_pin_renewed);
    if (self->is_lost) meta_record_cancel(&self->op);
}

static void on_report_done(struct meta_record_op *op, rt_err err) {
    (void)err;  // the progress is stored again, and the objects' pin ends with the session
    rt_container_of(op, struct backup_pin, side)->is_side_busy = false;
}

void backup_pin_report(struct backup_pin *self, const json_t *progress) {
    if (self->is_side_busy || self->is_lost || self->step <= OBJECTS) return;
    self->is_side_busy = true;
    if (self->pins_objects && !self->needs_objects) {
        self->pins_objects = false;
        return meta_record_delete(self->records, &self->side, RT_BYTES_LITERAL(OFFLOAD_PIN_PATH),
                                  -1, on_report_done);
    }
    rt_buf_clear(&self->text);
    rt_json_print(progress, &self->text);
    meta_record_write(self->records, &self->side, rt_bytes_of(self->path),
                      rt_buf_bytes(&self->text), -1, on_report_done);
}

void backup_pin_release_objects(struct backup_pin *self) {
    self->needs_objects = false;
}

void backup_pin_cancel(struct backup_pin *self) {
    self->is_lost = true;
    if (self->is_busy) meta_record_cancel(&self->op);
}

// CLOSING

static void on_close_step_done(struct rt_task *task) {
    struct backup_pin *self = rt_container_of(task, struct backup_pin, records_closed);
    if (--self->closing) return;
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->text);
    rt_defer(self->loop, self->closed);
}

static void on_client_closed(struct rt_task *task) {
    on_close_step_done(&rt_container_of(task, struct backup_pin, client_closed)->records_closed);
}

void backup_pin_close(struct backup_pin *self, struct rt_task *closed) {
    self->closed = closed;
    self->closing = 2;
    rt_task_init(&self->records_closed, on_close_step_done, "backup.pin_closed");
    rt_task_init(&self->client_closed, on_client_closed, "backup.pin_closed");
    meta_records_set_client(self->records, NULL);
    meta_records_close(self->records, &self->records_closed);
    meta_client_close(self->client, &self->client_closed);
}
