// The worker of a primary: takes a cut for each request of the standby, and offers it.
//
//   request, [wait for the interval, or for the brokers to close], renew the pin, take the cut,
//   [read the counter of ledger ids], store the cut's number, answer
//
// A request for the next cut acknowledges the last. The answer and each `page` are the size of the
// whole cut (changes.h) as a varint, then a compressed part of it. A request that has waited for
// some seconds is answered with 202, and repeated. The pin and the copy of the metadata are opened
// at the first request, and end when the standby falls silent.
#include <inttypes.h>
#include <string.h>

#include "bookie/client/archive.h"
#include "broker/backup/pin.h"
#include "broker/standby/changes.h"
#include "broker/standby/entries.h"
#include "broker/storage/backup/fields.h"
#include "broker/storage/offload/custody_record.h"
#include "proto/bookkeeper/underreplication.h"

enum { PAGE_BYTES = 4 << 20, HOLD_MS = 5000, SILENCE_MS = 30000 };
// Polled because other brokers remove their markers, and the listing sets no watch for so short a
// wait.
enum { MARKERS_POLL_MS = 20 };
// The standby is silent while it compares a whole cut with its own nodes, so each node adds time.
enum { SILENCE_NS_PER_NODE = 100000 };

struct source {
    struct standby_worker worker;
    struct standby_pair *pair;
    struct standby_series series;
    struct backup_pin pin;
    struct meta_record_op record;
    struct ledger_store_op counter;
    struct standby_store store;
    struct rt_arena arena, scratch;
    struct rt_timer pause, hold, silence;
    struct rt_task closed;
    enum { IDLE, AT_PAUSE, AT_RECORD, AT_PIN, AT_SERIES, AT_COUNTER, AT_STORE } waits;
    bool is_pinned, is_over, has_failed;
    bool is_final;  // no broker has served since before the cut
    struct rt_http_request *held;
    int64_t acknowledged;  // by the last request
    uint64_t taken_ns;
    struct standby_cut cut;  // the last one; its number is 0 while the next is taken
    int64_t previous;        // the number of the one before
    bool is_offered;
    struct rt_buf stream;  // of `cut`, once it is offered
};

static void held_request_reply_retry(struct source *self) {
    rt_timer_cancel(&self->hold);
    if (self->held)
        standby_request_reply(self->pair, self->held, 202, "application/octet-stream",
                              RT_BYTES(NULL, 0));
    self->held = NULL;
}

// ENDING

static void on_series_closed(struct rt_task *task) {
    struct source *self = rt_container_of(task, struct source, closed);
    standby_series_fini(&self->series);
    standby_worker_ended(self->pair, self->has_failed);
    rt_buf_fini(&self->stream);
    rt_arena_fini(&self->arena);
    rt_arena_fini(&self->scratch);
    rt_free(self);
}

static void on_pin_closed(struct rt_task *task) {
    struct source *self = rt_container_of(task, struct source, closed);
    rt_task_init(task, on_series_closed, "standby.series_closed");
    standby_series_close(&self->series, task);
}

static void pin_close(struct source *self) {
    rt_task_init(&self->closed, on_pin_closed, "standby.pin_closed");
    if (self->is_pinned) return backup_pin_close(&self->pin, &self->closed);
    rt_defer(self->pair->loop, &self->closed);
}

static void source_cancel(struct standby_worker *worker) {
    struct source *self = rt_container_of(worker, struct source, worker);
    if (self->is_over) return;
    self->is_over = true;
    worker->answer = NULL;
    held_request_reply_retry(self);
    rt_timer_cancel(&self->pause);
    rt_timer_cancel(&self->silence);
    switch (self->waits) {
    case AT_RECORD: return meta_record_cancel(&self->record);
    case AT_PIN: return backup_pin_cancel(&self->pin);
    case AT_SERIES: return standby_series_cancel(&self->series);
    case AT_COUNTER: return ledger_store_cancel(&self->counter);
    case AT_STORE: return;
    default: pin_close(self);
    }
}

static void source_fail(struct source *self, const char *problem) {
    standby_problem_set(self->pair, problem);
    self->has_failed = true;
    source_cancel(&self->worker);
}

// Called first when a wait has ended. Returns false if the source ends.
static bool step_result_check(struct source *self, rt_err err, const char *what,
                              const char *reason) {
    struct rt_why why;
    self->waits = IDLE;
    if (self->is_over) {
        pin_close(self);
        return false;
    }
    rt_why_write(&why, "%s: %.400s", what, reason);
    if (err) source_fail(self, why.text);
    return !err;
}

// WRITING THE CUT

static rt_err ledger_write(struct source *self, int64_t id, bool has_metadata, struct rt_why *why) {
    struct standby_original original;
    rt_arena_clear(&self->scratch);
    const rt_err err = standby_series_ledger(&self->series, id, &self->scratch, &original);
    if (err == RT_ELOCKED) return RT_OK;
    if (err) return rt_why_set(why, err, "the metadata of ledger %" PRId64 " are damaged", id);
    if (ledger_is_archived(&original.metadata))
        return rt_why_set(why, RT_EBUSY, "this cluster is still being restored from its backup");
    struct standby_change change = {.kind = STANDBY_LEDGER,
                                    .node.kind = BACKUP_RECORD_LEDGER,
                                    .end = original.end,
                                    .is_closed = original.metadata.state == PROTO_LEDGER_CLOSED};
    if (has_metadata) change.node.data = rt_buf_bytes(&original.node->data);
    standby_change_write(&self->stream, &change);
    return RT_OK;
}

static rt_err node_write(struct source *self, const struct backup_node *node, struct rt_why *why) {
    const char *root = self->pair->access.root;
    const struct rt_bytes path = rt_bytes_of(node->path);
    const bool exists = node->exists && !node->stat.ephemeral_owner;
    struct standby_change gone = {.kind = STANDBY_LEDGER_GONE, .node.kind = BACKUP_RECORD_LEDGER};
    if (standby_path_is_ledger(path, root, &gone.end.id)) {
        if (exists) return ledger_write(self, gone.end.id, true, why);
        standby_change_write(&self->stream, &gone);
    } else if (standby_path_is_copied(path, root) && exists) {
        standby_node_write(&self->stream, path, rt_buf_bytes(&node->data), &node->stat, node->acl);
    } else if (standby_path_is_copied(path, root)) {
        standby_gone_write(&self->stream, path);
    }
    return RT_OK;
}

static rt_err all_nodes_write(struct source *self, struct rt_why *why) {
    rt_err err = RT_OK;
    for (const struct backup_node *node = self->series.cut.tree.nodes; node && !err;
         node = node->hh.next) {
        if (node->exists && !node->stat.ephemeral_owner) err = node_write(self, node, why);
    }
    return err;
}

static rt_err differences_write(struct source *self, struct rt_why *why) {
    const struct standby_series *series = &self->series;
    const struct ledger_cut_end *ends = (const void *)series->ends.data;
    rt_err err = RT_OK;
    rt_list_each (link, &series->cut.tree.changes) {
        if (!err) err = node_write(self, rt_container_of(link, struct backup_node, change), why);
    }
    for (size_t i = 0; !err && i < series->ends.size / sizeof(*ends); i++)
        err = ledger_write(self, ends[i].id, false, why);
    return err;
}

static void page_send(struct source *self, struct rt_http_request *request, size_t offset) {
    struct rt_bytes page = rt_bytes_skip(rt_buf_bytes(&self->stream), offset);
    struct rt_buf body = {0};
    struct rt_writer w = rt_writer_into(&body);
    if (page.size > PAGE_BYTES) page.size = PAGE_BYTES;
    rt_write_varint(&w, self->stream.size);
    backup_compress(page, &body);
    standby_request_reply(self->pair, request, 200, "application/octet-stream",
                          rt_buf_bytes(&body));
    rt_buf_fini(&body);
}

static void cut_offer(struct source *self) {
    struct rt_http_request *request = self->held;
    const int64_t age_ms = standby_wall_ms(self->pair) - self->cut.wall_ms;
    const struct standby_head head = {.cut = self->cut,
                                      .is_whole = self->series.is_whole ||
                                                  self->acknowledged != self->previous,
                                      .age_ms = age_ms > 0 ? age_ms : 0};
    struct rt_why why = {{0}};
    if (!request) return;
    standby_head_write(&self->stream, &head);
    if (head.is_whole ? all_nodes_write(self, &why) : differences_write(self, &why))
        return source_fail(self, why.text);
    standby_problem_set(self->pair, "");
    rt_timer_cancel(&self->hold);
    self->held = NULL;
    self->is_offered = true;
    page_send(self, request, 0);
}

// TAKING THE CUT

static void on_number_stored(struct standby_store *store, rt_err err) {
    struct source *self = rt_container_of(store, struct source, store);
    if (!step_result_check(self, err, "storing " STANDBY_ROLE_PATH, rt_err_text(err))) return;
    self->cut.number = self->pair->stored.last_cut;
    cut_offer(self);
}

// Stores the cut's number after the cut was taken. So a cluster that has the number has the cut,
// too, even if its disks were rolled back.
static void number_store(struct source *self) {
    self->pair->role.last_cut++;
    self->waits = AT_STORE;
    self->store.done = on_number_stored;
    standby_role_store(self->pair, &self->store);
}

static void on_ledger_id_counter_read(struct ledger_store_op *op, rt_err err) {
    struct source *self = rt_container_of(op, struct source, counter);
    if (!step_result_check(self, err, "reading the counter of ledger ids", rt_err_text(err)))
        return;
    if (op->ledger >= self->cut.next_ledger) self->cut.next_ledger = op->ledger + 1;
    number_store(self);
}

// Returns whether the cut has a ledger beyond `next_ledger`. A program may choose ids itself, so
// the counter can be lower.
static bool next_ledger_update(struct source *self) {
    const int64_t before = self->cut.next_ledger;
    rt_list_each (link, &self->series.cut.tree.changes) {
        const struct backup_node *node = rt_container_of(link, struct backup_node, change);
        int64_t id;
        if (standby_path_is_ledger(rt_bytes_of(node->path), self->pair->access.root, &id) &&
            id >= self->cut.next_ledger && id < INT64_MAX)
            self->cut.next_ledger = id + 1;
    }
    return !before || self->cut.next_ledger > before;
}

static bool holds_offload_custody(const struct source *self) {
    const struct backup_node *node = backup_tree_find(&self->series.cut.tree, OFFLOAD_CUSTODY_PATH);
    json_t *record = node ? offload_custody_decode(rt_buf_bytes(&node->data)) : NULL;
    const bool holds = offload_custody_judge(record, self->pair->home) == OFFLOAD_CUSTODY_HELD;
    json_decref(record);
    return holds;
}

// Finds a broker that still runs. One without geminga.standbyKeyFile has no marker, and does not
// close for a switch.
static const char *remaining_broker_find(const struct source *self) {
    rt_list_each (link, &self->series.cut.tree.noted) {
        const struct backup_node *node = rt_container_of(link, struct backup_node, noted);
        if (node->exists && node->stat.ctime_ms >= self->pair->alone_since_ms &&
            rt_bytes_starts_with(rt_bytes_of(node->path), RT_BYTES_LITERAL(BACKUP_BROKERS)))
            return node->path + strlen(BACKUP_BROKERS);
    }
    return standby_series_has_writers(&self->series) ? "that still writes a ledger" : NULL;
}

static void cut_begin(struct source *self);

static void on_cut_taken(struct standby_series *series, rt_err err) {
    struct source *self = rt_container_of(series, struct source, series);
    struct rt_why why;
    if (!step_result_check(self, RT_OK, "", "")) return;
    if (err) {
        standby_problem_set(self->pair, series->why.text);
        if (self->held) cut_begin(self);
        return;
    }
    const char *remaining = self->is_final ? remaining_broker_find(self) : NULL;
    rt_why_write(&why, "the broker %.300s has not closed for the switch",
                 remaining ? remaining : "");
    if (remaining) return source_fail(self, why.text);
    self->pair->foreign_ledgers = (int64_t)series->foreign;
    self->cut.wall_ms = (int64_t)series->cut.wall_ms;
    self->cut.zxid = series->cut.pause_zxid;
    self->cut.holds_custody = holds_offload_custody(self);
    if (!next_ledger_update(self)) return number_store(self);
    self->waits = AT_COUNTER;
    ledger_store_next_id(self->pair->access.store, &self->counter, on_ledger_id_counter_read);
}

static void on_pin_acquired(struct backup_pin *pin, rt_err err) {
    struct source *self = rt_container_of(pin, struct source, pin);
    if (!step_result_check(self, err, "keeping deleted ledgers", pin->why.text)) return;
    self->waits = AT_SERIES;
    standby_series_take(&self->series);
}

static void on_pin_lost(struct backup_pin *pin) {
    struct source *self = rt_container_of(pin, struct source, pin);
    if (!self->is_over) source_fail(self, "the session with the metadata service has expired");
}

// All sources use one name for the pin, since the leader's record already excludes a second source.
static void pin_acquire(struct source *self) {
    struct standby_pair *pair = self->pair;
    self->waits = AT_PIN;
    if (self->is_pinned) return backup_pin_renew(&self->pin);
    self->is_pinned = true;
    self->pin = (struct backup_pin){
        .loop = pair->loop,
        .path = rt_arena_print(&self->arena, "%s" PROTO_STANDBY_PIN_PATH, pair->access.root),
        .broker = "standby",
        .is_for_standby = true,
        .alone_since_ms = pair->alone_since_ms,
        .done = on_pin_acquired,
        .lost = on_pin_lost};
    json_t *progress = json_pack("{s:s}", "broker", self->pin.broker);
    backup_pin_open(&self->pin, &pair->access.sessions.options, progress);
    json_decref(progress);
}

static void on_instance_id_read(struct meta_record_op *op, rt_err err) {
    struct source *self = rt_container_of(op, struct source, record);
    if (!err && (!op->data.size || op->data.size >= sizeof(self->cut.instance))) err = RT_ECORRUPT;
    if (!step_result_check(self, err, "reading the instance id", rt_err_text(err))) return;
    memcpy(self->cut.instance, op->data.data, op->data.size);
    pin_acquire(self);
}

static void instance_read(struct source *self) {
    const struct ledger_access *access = &self->pair->access;
    if (self->cut.instance[0]) return pin_acquire(self);
    self->waits = AT_RECORD;
    meta_record_read(access->records, &self->record,
                     rt_bytes_of(rt_arena_print(&self->arena, "%s/INSTANCEID", access->root)),
                     &self->arena, NULL, on_instance_id_read);
}

static void on_serving_markers_listed(struct meta_record_op *op, rt_err err) {
    struct source *self = rt_container_of(op, struct source, record);
    if (!step_result_check(self, err == RT_ENOTFOUND ? RT_OK : err, STANDBY_SERVING_PATH,
                           rt_err_text(err)))
        return;
    self->is_final = err || !op->name_count;
    if (self->is_final) return instance_read(self);
    self->waits = AT_PAUSE;
    rt_timer_after(&self->pause, MARKERS_POLL_MS * RT_NS_PER_MS);
}

static bool is_stopping(const struct source *self) {
    return self->pair->worker_state == STANDBY_STOPPING;
}

static void pause_fire(struct rt_timer *timer) {
    struct source *self = rt_container_of(timer, struct source, pause);
    self->taken_ns = rt_loop_now(timer->loop);
    if (!is_stopping(self)) return instance_read(self);
    rt_arena_clear(&self->scratch);
    self->waits = AT_RECORD;
    meta_record_list(self->pair->access.records, &self->record,
                     RT_BYTES_LITERAL(STANDBY_SERVING_PATH), &self->scratch, NULL,
                     on_serving_markers_listed);
}

static void cut_begin(struct source *self) {
    const uint64_t interval_ns = self->pair->options.config->standby.interval_ms * RT_NS_PER_MS;
    if (self->cut.number) self->previous = self->cut.number;
    self->cut.number = 0;
    self->is_offered = false;
    rt_buf_fini(&self->stream);
    self->waits = AT_PAUSE;
    rt_timer_at(&self->pause, self->taken_ns ? self->taken_ns + interval_ns : 0);
}

// REQUESTS

// This cluster's state equals the last cut, so it can be promoted again at once.
static void primary_role_hand_over(struct source *self, const struct standby_cut *acknowledged) {
    struct standby_role *role = &self->pair->role;
    role->state = STANDBY_FOLLOWING;
    role->epoch++;
    role->complete = *acknowledged;
    role->handover_cut = acknowledged->number;
    role->complete.local_ms = acknowledged->wall_ms;
    role->journal_first = role->journal_last = role->journal_next;
    standby_role_store(self->pair, NULL);
}

static bool is_handover_due(const struct source *self) {
    if (self->pair->role.state != STANDBY_STOPPING) return false;
    if (standby_has_bug(self->pair, STANDBY_BUG_EARLY_HANDOVER)) return true;
    return self->is_final && self->is_offered && self->acknowledged == self->cut.number;
}

static void cut_serve(struct source *self, struct rt_http_request *request,
                      const struct standby_role *standby) {
    struct standby_role *role = &self->pair->role;
    held_request_reply_retry(self);
    self->held = request;
    self->acknowledged = standby->complete.number;
    rt_timer_after(&self->hold, HOLD_MS * RT_NS_PER_MS);
    if (is_handover_due(self)) return primary_role_hand_over(self, &standby->complete);
    // A late request of an earlier epoch must not replace the cut of the promotion.
    if (role->state == self->pair->worker_state && standby->epoch == role->epoch &&
        role->complete.number != self->acknowledged) {
        role->complete = standby->complete;
        role->complete.local_ms = standby->complete.wall_ms;
        standby_role_store(self->pair, NULL);
    }
    if (self->waits != IDLE) return;
    self->cut.number && !self->is_offered ? cut_offer(self) : cut_begin(self);
}

static void source_serve(struct standby_worker *worker, struct rt_http_request *request,
                         const char *route, const struct standby_greeting *partner) {
    struct source *self = rt_container_of(worker, struct source, worker);
    struct standby_pair *pair = self->pair;
    struct rt_reader r = rt_reader_over(rt_http_body(request));
    if (partner->role.last_cut > pair->stored.last_cut)
        return standby_request_refuse(pair, request, 409,
                                      "this cluster has gone back to cut %" PRId64
                                      ", and the standby has "
                                      "seen cut %" PRId64 ". Promote the standby, or empty it",
                                      pair->stored.last_cut, partner->role.last_cut);
    const uint64_t nodes = HASH_COUNT(self->series.cut.tree.nodes);
    if (!standby_has_bug(pair, STANDBY_BUG_KEEPS_PIN))
        rt_timer_after(&self->silence, SILENCE_MS * RT_NS_PER_MS + nodes * SILENCE_NS_PER_NODE);
    if (strcmp(route, "cut") == 0) return cut_serve(self, request, &partner->role);
    if (rt_read_varint(&r) != (uint64_t)self->cut.number || !self->is_offered)
        return standby_request_refuse(pair, request, 410, "that cut is offered no more");
    if (strcmp(route, "page") == 0) return page_send(self, request, rt_read_varint(&r));
    standby_entries_answer(pair, &self->series, request, r);
}

static void held_request_timeout_fire(struct rt_timer *timer) {
    held_request_reply_retry(rt_container_of(timer, struct source, hold));
}

static void silence_fire(struct rt_timer *timer) {
    source_cancel(&rt_container_of(timer, struct source, silence)->worker);
}

struct standby_worker *standby_source_open(struct standby_pair *pair) {
    struct source *self = RT_NEW(struct source);
    self->worker = (struct standby_worker){source_cancel, source_serve};
    self->pair = pair;
    self->series =
        (struct standby_series){.access = &pair->access,
                                .broker = is_stopping(self) ? NULL : pair->options.broker,
                                .alone_since_ms = pair->alone_since_ms,
                                .done = on_cut_taken};
    rt_timer_init(&self->pause, pair->loop, pause_fire, "standby.interval");
    rt_timer_init(&self->hold, pair->loop, held_request_timeout_fire, "standby.hold");
    rt_timer_init(&self->silence, pair->loop, silence_fire, "standby.silence");
    return &self->worker;
}
