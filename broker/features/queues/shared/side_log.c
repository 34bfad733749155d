// The life cycle of one use of a side log (side_log_state.h). `on_flush` compares the actual state
// with the wanted one, and starts the next step: create, open, replay, write, delete or close.
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "broker/features/queues/shared/side_log_state.h"
#include "broker/topic/log_rules.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { READ_COUNT = 500, READ_BYTES = 1 << 20 };
// Ledgers are small, because only whole ones are trimmed.
enum { LEDGER_RECORDS = 10000, LEDGER_BYTES = 32 << 20, LEDGER_AGE_MS = 3600 * 1000 };
enum { TAIL_BYTES = 4096 };

static struct rt_bytes stored_id(const struct broker_side_log *self) {
    return managed_ledger_property(self->topic->log, self->key);
}

static void step_end(struct broker_side_log *self) {
    self->is_busy = false;
    rt_flush_later(self->topic->loop, &self->run);
}

static void cursors_release(struct broker_side_log *self, rt_err err) {
    struct broker_cursor_change *deletion = self->cursor_deletion,
                                *creation = self->cursor_creation;
    self->cursor_deletion = self->cursor_creation = NULL;
    if (deletion) broker_cursor_drop(deletion);
    if (creation) broker_cursor_creation_resume(creation, err);
}

static void step_fail(struct broker_side_log *self, rt_err err, const char *step) {
    rt_log_warn("broker", "a side log is not available topic=%s log=%s step=%s err=%s",
                self->topic->full, self->key, step, rt_err_name(err));
    self->has_failed = self->is_closed;
    rt_timer_backoff(&self->retry, RT_RETRY_SHORT, ++self->failures);
    step_end(self);
    broker_side_log_queue_fail(self, err);
    cursors_release(self, err);
}

// THE TOPIC'S PROPERTY is stored before the log is created, and removed after the log is deleted,
// so every log has one. Its value is unique for each log. So if other software deletes the topic
// and leaves the log behind, a new topic of that name does not pick it up.

static void on_property_stored(struct managed_op *op, rt_err err) {
    struct broker_side_log *self = rt_container_of(op, struct broker_side_log, op);
    rt_buf_fini(&self->id);
    if (err) return step_fail(self, err, "changing the topic's record");
    self->is_damaged = false;
    step_end(self);
}

static void property_store(struct broker_side_log *self, bool removes) {
    struct broker_topic *topic = self->topic;
    if (!removes)
        rt_buf_print(&self->id, "%" PRIx64 "-%08" PRIx32, broker_stats_now_ms(topic->topics),
                     (uint32_t)rt_random_u64(rt_loop_random(topic->loop)));
    self->is_busy = true;
    managed_ledger_set_property(topic->log, &self->op, rt_bytes_of(self->key),
                                rt_buf_bytes(&self->id), on_property_stored);
}

// OPENING

// Closes the topic: another broker has opened the log, so it owns the topic.
static void on_log_ownership_lost(struct managed_events *events, rt_err err) {
    struct broker_side_log *self = rt_container_of(events, struct broker_side_log, events);
    (void)err;
    self->is_lost = true;
    broker_topic_close(self->topic);
}

static void on_ledger_opened(struct managed_open *open, rt_err err) {
    struct broker_side_log *self = rt_container_of(open, struct broker_side_log, open);
    bool is_damaged = err == RT_ECORRUPT;
    if (is_damaged)
        rt_log_error("broker", "a side log is damaged and is given up topic=%s log=%s why=%s",
                     self->topic->full, self->key, open->why.text);
    if (self->deletes && (is_damaged || err == RT_ENOTFOUND))
        self->is_deleted = true;
    else if (is_damaged)
        self->is_damaged = self->has_gaps = true;
    else if (err)
        return step_fail(self, err, open->why.text);
    else
        self->ledger = open->ledger;
    step_end(self);
}

// The path is /side-logs/TENANT/NAMESPACE/TOPIC:ID.
static void path_print(const struct broker_side_log *self, struct rt_buf *out) {
    const struct broker_name *name = &self->topic->name;
    rt_buf_print(out, "/side-logs/%.*s/%.*s/", (int)name->tenant.size,
                 (const char *)name->tenant.data, (int)name->space.size,
                 (const char *)name->space.data);
    broker_name_encode(name->local, out);
    rt_buf_print(out, ":");
    broker_name_encode(stored_id(self), out);
    rt_buf_append(out, RT_BYTES("", 1));
}

static void ledger_open_start(struct broker_side_log *self) {
    const struct broker_topic *topic = self->topic;
    struct managed_options options = topic->topics->options;
    struct rt_buf path = {0};
    options.creates = !self->deletes;
    options.events = &self->events;
    options.entries_max = LEDGER_RECORDS;
    options.bytes_max = LEDGER_BYTES;
    options.age_max_ms = LEDGER_AGE_MS;
    options.age_min_ms = 0;
    options.tail_bytes = TAIL_BYTES;
    options.pending_bytes_max = BROKER_SIDE_PENDING_MAX;
    options.retention_ms = self->options.keep_ms ? (int64_t)self->options.keep_ms : -1;
    options.retention_bytes = self->options.keep_bytes ? (int64_t)self->options.keep_bytes : -1;
    options.recipe = broker_topic_ledger_recipe(topic);
    path_print(self, &path);
    self->is_busy = true;
    managed_ledger_open(&topic->topics->storage->context, &self->open, (const char *)path.data,
                        &options, on_ledger_opened);
    rt_buf_fini(&path);
}

// Starts the next step towards an open managed ledger for this use.
static void ledger_open_or_init(struct broker_side_log *self) {
    if (self->is_damaged || !stored_id(self).size) return property_store(self, false);
    ledger_open_start(self);
}

// REPLAY

static void on_record_replayed(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_side_log *self = rt_container_of(scan, struct broker_side_log, scan);
    if (self->is_closed) return managed_scan_stop(scan);
    self->replayed = entry->ordinal;
    self->options.record(self->options.context, entry->position, rt_slice_bytes(entry->payload));
}

static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct broker_side_log *self = rt_container_of(scan, struct broker_side_log, scan);
    if (!self->has_gaps)
        rt_log_error("broker", "records of a side log are lost topic=%s log=%s err=%s",
                     self->topic->full, self->key, rt_err_name(gap.cause));
    self->replayed = gap.last;
    self->has_gaps = true;
    return true;
}

static void on_replayed(struct managed_scan *scan, rt_err err) {
    struct broker_side_log *self = rt_container_of(scan, struct broker_side_log, scan);
    if (err) return step_fail(self, err, "reading its records");
    self->failures = 0;
    step_end(self);
}

static const struct managed_scan_calls scan_calls = {.on_entry = on_record_replayed,
                                                     .on_gap = on_gap,
                                                     .on_done = on_replayed,
                                                     .size_max = READ_BYTES};

// Returns false if no record is left to replay.
static bool replay_continue(struct broker_side_log *self) {
    if (!self->ledger || !self->options.record) return false;
    const struct broker_ledger_list *spans = managed_ledger_spans(self->ledger);
    if (self->replayed >= broker_ledger_list_last(spans)) return false;
    self->is_busy = true;
    managed_scan_once(&self->scan, self->ledger, self->replayed + 1, READ_COUNT, &scan_calls);
    return true;
}

// THE END

static void on_ledger_closed(struct rt_task *task) {
    struct broker_side_log *self = rt_container_of(task, struct broker_side_log, closed);
    self->ledger = NULL;
    step_end(self);
}

static void ledger_close_start(struct broker_side_log *self) {
    self->is_busy = true;
    rt_task_init(&self->closed, on_ledger_closed, "broker.side_log");
    managed_ledger_close(self->ledger, &self->closed);
}

static void side_log_free(struct broker_side_log *self) {
    struct broker_topic *topic = self->topic;
    assert(self->is_closed && !self->pending_bytes);
    if (self->successor) {
        self->successor->predecessor = NULL;
        rt_flush_later(topic->loop, &self->successor->run);
    } else {
        HASH_DEL(self->table->latest, self);
    }
    cursors_release(self, RT_OK);
    rt_timer_cancel(&self->retry);
    rt_flush_forget(topic->loop, &self->run);
    rt_free(self->key);
    rt_free(self);
    broker_topic_drop(topic);
}

static void on_log_deleted(struct managed_op *op, rt_err err) {
    struct broker_side_log *self = rt_container_of(op, struct broker_side_log, op);
    if (err) return step_fail(self, err, "deleting it");
    self->is_deleted = true;
    step_end(self);
}

// A deletion is repeated until it succeeds or the topic closes.
static void deletion_continue(struct broker_side_log *self) {
    bool gives_up = self->has_failed && self->topic->state == BROKER_TOPIC_CLOSING;
    if (self->ledger && (self->is_deleted || self->has_failed)) return ledger_close_start(self);
    if (gives_up || !stored_id(self).size) return side_log_free(self);
    if (rt_timer_is_armed(&self->retry)) return;
    self->has_failed = false;
    if (self->is_deleted) return property_store(self, true);
    if (!self->ledger) return ledger_open_start(self);
    self->is_busy = true;
    managed_ledger_delete(self->ledger, &self->op, on_log_deleted);
}

// Makes one attempt to store the records that were appended before the close.
static void closing_continue(struct broker_side_log *self) {
    if (self->has_failed) broker_side_log_queue_fail(self, RT_ECLOSED);
    if (!self->ledger && !rt_list_is_empty(&self->queued)) return ledger_open_or_init(self);
    if (self->ledger) broker_side_log_queue_send(self);
    if (self->operations || self->is_trimming) return;
    if (self->ledger) return ledger_close_start(self);
    side_log_free(self);
}

// THE NEXT STEP

static void on_flush(struct rt_flush *flush) {
    struct broker_side_log *self = rt_container_of(flush, struct broker_side_log, run);
    if (self->is_busy || self->predecessor) return;
    if (self->deletes) return deletion_continue(self);
    if (self->is_closed) return closing_continue(self);
    if (self->is_lost) return broker_topic_close(self->topic);  // it was still being loaded
    if (rt_timer_is_armed(&self->retry)) return;
    bool is_needed = self->is_ready ? !rt_list_is_empty(&self->queued) : stored_id(self).size > 0;
    if (!self->ledger && is_needed) return ledger_open_or_init(self);
    if (self->is_ready && self->ledger) return broker_side_log_queue_send(self);
    if (self->is_ready || replay_continue(self)) return;
    self->is_ready = true;
    self->failures = 0;
    rt_flush_later(self->topic->loop, &self->run);
    if (self->options.ready) self->options.ready(self->options.context, self->has_gaps);
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_side_log *self = rt_container_of(timer, struct broker_side_log, retry);
    rt_flush_later(self->topic->loop, &self->run);
}

struct broker_side_log *broker_side_log_new(struct broker_side_logs *table, struct rt_bytes key) {
    struct broker_side_log *self = RT_NEW(struct broker_side_log), *before = NULL;
    self->table = table;
    self->topic = table->feature.topic;
    self->key = rt_alloc_zero(key.size + 1, 1);
    memcpy(self->key, key.data, key.size);
    self->events.lost = on_log_ownership_lost;
    rt_list_init(&self->queued);
    rt_timer_init(&self->retry, self->topic->loop, retry_fire, "broker.side_log");
    rt_flush_init(&self->run, on_flush, "broker.side_log");
    HASH_FIND(hh, table->latest, key.data, key.size, before);
    if (before) {
        HASH_DEL(table->latest, before);
        before->successor = self;
        self->predecessor = before;
    }
    HASH_ADD_KEYPTR(hh, table->latest, self->key, key.size, self);
    rt_flush_later(self->topic->loop, &self->run);
    return self;
}

void broker_side_log_detach(struct broker_side_log *log) {
    broker_topic_hold(log->topic);
    log->is_closed = true;
    rt_flush_later(log->topic->loop, &log->run);
}
