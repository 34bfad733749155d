// The routes of export.h that only read stored bytes: the fork, and entries. The probe of
// a standby opens an offloaded ledger in the same way.
#include <inttypes.h>

#include "broker/backup/reader.h"
#include "broker/config/stores.h"
#include "broker/standby/entries.h"
#include "broker/standby/export.h"
#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/piece.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/offload/routes.h"
#include "broker/storage/offload/storage.h"
#include "broker/storage/offload/tiered.h"

enum { READ_ENTRIES = 1024 };
// Polled because closing the pair only sets a flag, and each further step of a read must be
// canceled separately.
enum { POLL_MS = 250 };
enum { STORE_TIMEOUT_MS = 10000 };  // less than a relay to the leader waits

struct reading {
    struct standby_pair *pair;
    struct rt_http_request *request;
    standby_probed_fn *probed;  // in place of the request
    struct rt_arena arena;
    struct meta_record_op op;
    struct rt_buf body;
    int64_t id;  // of the ledger, or of the fork's part
    struct ledger_open open;
    struct managed_source *source;  // NULL: none is open
    int64_t next, entries;          // the entry to read; the number of the ledger's entries
    struct ledger_read read;
    struct backup_piece_writer piece;

    // For a ledger that has left the bookies.
    struct rt_bytes dynamic;  // the record of the dynamic options
    struct broker_ledger_walk walk;
    struct proto_ml_ledger row;
    struct backup_job job;
    struct managed_context context;  // `offload` is NULL until the row is found
    struct backup_reader reader;
    struct rt_timer poll;
    uint64_t deadline_ns;
    bool is_canceled, is_foreign;  // the latter: the place may need the keys of a topic's policy
    struct rt_task closing;
};

// Cancels the read at its deadline or when the pair closes. A hanging store or metadata service
// must not delay that close, or the export of other ledgers. Each tick cancels again, since a
// cancel may arrive after its step has ended.
static void poll_fire(struct rt_timer *timer) {
    struct reading *self = rt_container_of(timer, struct reading, poll);
    rt_timer_after(timer, POLL_MS * RT_NS_PER_MS);
    if (!self->pair->closed && rt_loop_now(self->pair->loop) < self->deadline_ns) return;
    self->is_canceled = true;
    meta_record_cancel(&self->op);
    if (self->context.offload)
        backup_reader_cancel(&self->reader);
    else
        broker_ledger_walk_cancel(&self->walk);
}

static struct reading *reading_new(struct standby_pair *pair, struct rt_http_request *request) {
    struct reading *self = RT_NEW(struct reading);
    self->pair = pair;
    self->request = request;
    self->deadline_ns = UINT64_MAX;
    rt_timer_init(&self->poll, pair->loop, poll_fire, "standby.tail_poll");
    rt_timer_after(&self->poll, POLL_MS * RT_NS_PER_MS);
    pair->holds++;
    return self;
}

static void reading_free(struct rt_task *task) {
    struct reading *self = rt_container_of(task, struct reading, closing);
    standby_drop(self->pair);
    rt_buf_fini(&self->body);
    rt_buf_fini(&self->piece.bytes);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

// Runs after the reader's object has closed, which takes a turn.
static void storage_close(struct rt_task *task) {
    struct reading *self = rt_container_of(task, struct reading, closing);
    rt_task_init(task, reading_free, "standby.tail_closed");
    offload_storage_close(self->context.offload, task);
}

// Ends the reading. If `problem` is NULL, the body is the reply.
static void reading_end(struct reading *self, const char *problem) {
    struct standby_pair *pair = self->pair;
    rt_timer_cancel(&self->poll);
    if (self->context.offload)
        backup_reader_close(&self->reader);
    else if (self->source)
        self->source->kind->release(self->source);
    if (!self->request)
        self->probed(pair,
                     !self->context.offload || self->is_foreign ? STANDBY_PROBE_UNFIT
                     : problem                                  ? STANDBY_PROBE_FAILED
                                                                : STANDBY_PROBE_READ,
                     problem);
    else if (problem)
        standby_request_refuse(pair, self->request, 500, "%s", problem);
    else
        standby_request_reply(pair, self->request, 200, "application/octet-stream",
                              rt_buf_bytes(&self->body));
    rt_task_init(&self->closing, self->context.offload ? storage_close : reading_free,
                 "standby.tail_closing");
    rt_defer(pair->loop, &self->closing);
}

static void record_read(struct reading *self, const char *path, meta_record_done_fn *done) {
    meta_record_read(self->pair->access.records, &self->op, rt_bytes_of(path), &self->arena, NULL,
                     done);
}

// THE FORK

static void on_fork_record_read(struct meta_record_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, op);
    if (err) return reading_end(self, err == RT_ENOTFOUND ? NULL : rt_err_text(err));
    rt_buf_append(&self->body, op->data);
    record_read(self, rt_arena_print(&self->arena, STANDBY_FORK_PATH "/%" PRId64, ++self->id),
                on_fork_record_read);
}

void standby_fork_answer(struct standby_pair *pair, struct rt_http_request *request) {
    if (pair->stored.state == STANDBY_PROMOTING)
        return standby_request_refuse(pair, request, 503, "the promotion has not ended; try again");
    record_read(reading_new(pair, request), STANDBY_FORK_PATH "/0", on_fork_record_read);
}

// ENTRIES

static void reading_fail(struct reading *self, rt_err err) {
    struct rt_why why;
    rt_why_write(&why, "%s%s", self->context.offload ? "reading from object storage: " : "",
                 rt_err_text(self->is_canceled && !self->pair->closed ? RT_ETIMEDOUT : err));
    reading_end(self, why.text);
}

// Sends the entries read before an error; the next request meets the error again. In object
// storage, only RT_ECORRUPT is an error of a single entry.
static void entries_end(struct reading *self, rt_err err) {
    const bool is_of_entry =
        err == RT_ECORRUPT || (!self->context.offload && (err == RT_ENOTFOUND || err == RT_EIO));
    if (err && !is_of_entry && !self->piece.entries) return reading_fail(self, err);
    struct rt_writer w = rt_writer_into(&self->body);
    rt_write_varint(&w, (uint64_t)self->entries);
    rt_write_varint(&w, self->piece.entries);
    if (self->piece.entries) {
        backup_piece_end(&self->piece);
        rt_buf_append(&self->body, rt_buf_bytes(&self->piece.bytes));
    } else if (err) {
        rt_buf_print(&self->body, "%s", rt_err_text(err));
    }
    reading_end(self, NULL);
}

static void on_entries_read(struct ledger_read *read, rt_err err);

static void entries_read(struct reading *self) {
    const int64_t left = self->entries - self->next;
    if (self->is_canceled || self->pair->closed) return entries_end(self, RT_ECANCELED);
    if (left <= 0 || self->piece.bytes.size >= STANDBY_BATCH_BYTES) return entries_end(self, RT_OK);
    self->read =
        (struct ledger_read){.first = self->next,
                             .count_max = left < READ_ENTRIES ? (unsigned)left : READ_ENTRIES,
                             .size_max = STANDBY_BATCH_BYTES};
    self->source->kind->read(self->source, &self->read, on_entries_read);
}

static void on_entries_read(struct ledger_read *read, rt_err err) {
    struct reading *self = rt_container_of(read, struct reading, read);
    if (!err && !read->count) err = RT_ECORRUPT;
    for (unsigned i = 0; !err && i < read->count; i++, self->next++) {
        if (!self->piece.entries) backup_piece_begin(&self->piece, self->id, self->next, 0);
        backup_piece_add(&self->piece, rt_slice_bytes(read->entries[i].payload));
    }
    ledger_read_fini(read);
    err ? entries_end(self, err) : entries_read(self);
}

// IN OBJECT STORAGE. The storage is opened read-only (without custody), so no object is written or
// deleted.

static void on_offloaded_ledger_opened(struct backup_reader *reader, rt_err err) {
    struct reading *self = rt_container_of(reader, struct reading, reader);
    if (err) return reading_fail(self, err);
    if (!self->request) return reading_end(self, NULL);
    self->source = reader->source;
    entries_read(self);
}

static bool page_is_wanted(struct broker_ledger_walk *walk, const struct broker_page *page) {
    const int64_t id = rt_container_of(walk, struct reading, walk)->id;
    return page->first_ledger <= id && id <= page->last_ledger;
}

static void rows_visit(struct broker_ledger_walk *walk, const struct proto_ml_info *rows) {
    struct reading *self = rt_container_of(walk, struct reading, walk);
    for (size_t i = 0; i < rows->ledger_count; i++) {
        const struct proto_ml_ledger *row = &rows->ledgers[i];
        if (row->ledger != self->id || !row->offload.complete) continue;
        self->row = managed_source_copy(&self->arena, row);
        self->entries = row->entries;
        self->job.offloaded = &self->row;
    }
}

static void on_ledger_walk_done(struct broker_ledger_walk *walk, rt_err err) {
    struct reading *self = rt_container_of(walk, struct reading, walk);
    struct standby_pair *pair = self->pair;
    if (err || self->is_canceled || !self->job.offloaded)
        return reading_fail(self, err ? err : self->is_canceled ? RT_ECANCELED : RT_ENOTFOUND);
    self->context = (struct managed_context){.loop = pair->loop,
                                             .records = pair->access.records,
                                             .sources = offload_sources,
                                             .offload = offload_storage_open(pair->loop)};
    standby_offload_configure(pair, self->dynamic, self->context.offload);
    self->reader =
        (struct backup_reader){.context = &self->context, .opened = on_offloaded_ledger_opened};
    self->is_foreign = !offload_place_is_brokers(self->context.offload, &self->row.offload.driver);
    if (self->is_foreign && !self->request) return reading_end(self, NULL);
    backup_reader_open(&self->reader, &self->job);
}

static void on_dynamic_config_read(struct meta_record_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, op);
    struct standby_pair *pair = self->pair;
    if (err && err != RT_ENOTFOUND) return reading_end(self, rt_err_text(err));
    if (!err) self->dynamic = op->data;
    self->deadline_ns = rt_loop_now(pair->loop) + STORE_TIMEOUT_MS * RT_NS_PER_MS;
    self->walk = (struct broker_ledger_walk){
        .records = pair->access.records,
        .path = broker_record_path(rt_bytes_of(self->job.topic), &self->arena),
        .wants = page_is_wanted,
        .visit = rows_visit,
        .done = on_ledger_walk_done};
    broker_ledger_walk_start(&self->walk);
}

void standby_tail_probe(struct standby_pair *pair, standby_probed_fn *done) {
    struct reading *self = reading_new(pair, NULL);
    self->probed = done;
    self->id = pair->probe.ledger;
    self->job.topic = rt_arena_text(&self->arena, rt_buf_bytes(&pair->probe.topic));
    record_read(self, BROKER_DYNAMIC_PATH, on_dynamic_config_read);
}

// ON THE BOOKIES

static void on_ledger_opened(struct ledger_open *open, rt_err err) {
    struct reading *self = rt_container_of(open, struct reading, open);
    if (err) return reading_end(self, open->why.text[0] ? open->why.text : rt_err_text(err));
    self->source = managed_bookies_source(open->ledger);
    self->entries = ledger_last_confirmed(open->ledger) + 1;
    entries_read(self);
}

static void on_ledger_metadata_read(struct meta_record_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, op);
    struct proto_ledger_metadata metadata;
    struct rt_why why = {{0}};
    if (err == RT_ENOTFOUND) return record_read(self, BROKER_DYNAMIC_PATH, on_dynamic_config_read);
    if (err) return reading_end(self, rt_err_text(err));
    if (proto_ledger_metadata_decode(op->data, &self->arena, &metadata, &why))
        return reading_end(self, why.text);
    if (self->pair->closed || self->pair->role.state != STANDBY_FENCED)
        return reading_end(self, "the broker stops, or the cluster is no longer fenced");
    ledger_open(self->pair->access.ledgers, &self->open, self->id, metadata.password,
                LEDGER_RECOVER, on_ledger_opened);
}

void standby_tail_answer(struct standby_pair *pair, struct rt_http_request *request) {
    struct rt_reader r = rt_reader_over(rt_http_body(request));
    const int64_t id = (int64_t)backup_read_up_to(&r, INT64_MAX);
    const int64_t first = (int64_t)backup_read_up_to(&r, INT64_MAX / 2);
    const struct rt_bytes name = broker_sized_read(&r);
    char path[PROTO_LEDGER_PATH_SIZE];
    if (!standby_export_admit(pair, request)) return;
    if (!rt_reader_done(&r) || !name.size)
        return standby_request_refuse(pair, request, 400, "the request is malformed");
    struct reading *self = reading_new(pair, request);
    self->id = id;
    self->next = first;
    self->job.topic = rt_arena_text(&self->arena, name);
    proto_ledger_path(id, path);
    record_read(self, rt_arena_print(&self->arena, "%s%s", pair->access.root, path),
                on_ledger_metadata_read);
}
