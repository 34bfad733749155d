// The routes of export.h that only read stored bytes: the fork, and entries.
#include <inttypes.h>

#include "broker/standby/entries.h"
#include "broker/standby/export.h"
#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/piece.h"

enum { READ_ENTRIES = 1024 };

// Lies in the arena of its request.
struct reading {
    struct standby_pair *pair;
    struct rt_http_request *request;
    struct meta_record_op op;
    struct rt_buf body;
    int64_t id;  // of the ledger, or of the fork's part
    struct ledger_open open;
    struct ledger_read read;
};

static struct reading *reading_new(struct standby_pair *pair, struct rt_http_request *request) {
    struct reading *self = rt_arena_zero(rt_http_arena(request), 1, sizeof(*self));
    self->pair = pair;
    self->request = request;
    pair->holds++;
    return self;
}

// `problem` NULL: the body is the answer.
static void reading_end(struct reading *self, const char *problem) {
    struct standby_pair *pair = self->pair;
    struct rt_buf body = self->body;
    if (self->open.ledger) ledger_free(self->open.ledger);
    if (problem)
        standby_request_refuse(pair, self->request, 500, "%s", problem);
    else
        standby_request_reply(pair, self->request, 200, "application/octet-stream",
                              rt_buf_bytes(&body));
    rt_buf_fini(&body);
    standby_drop(pair);
}

static void record_read(struct reading *self, const char *path, meta_record_done_fn *done) {
    meta_record_read(self->pair->access.records, &self->op, rt_bytes_of(path),
                     rt_http_arena(self->request), NULL, done);
}

// THE FORK

static void on_part(struct meta_record_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, op);
    if (err) return reading_end(self, err == RT_ENOTFOUND ? NULL : rt_err_text(err));
    rt_buf_append(&self->body, op->data);
    record_read(
        self,
        rt_arena_print(rt_http_arena(self->request), STANDBY_FORK_PATH "/%" PRId64, ++self->id),
        on_part);
}

void standby_fork_answer(struct standby_pair *pair, struct rt_http_request *request) {
    if (pair->stored.state == STANDBY_PROMOTING)
        return standby_request_refuse(pair, request, 503, "the promotion has not ended; try again");
    record_read(reading_new(pair, request), STANDBY_FORK_PATH "/0", on_part);
}

// ENTRIES

static void counts_write(struct reading *self, unsigned count) {
    struct rt_writer w = rt_writer_into(&self->body);
    rt_write_varint(&w, (uint64_t)(ledger_last_confirmed(self->open.ledger) + 1));
    rt_write_varint(&w, count);
}

static void piece_write(struct reading *self) {
    const struct ledger_entry *entries = self->read.entries;
    struct backup_piece_writer piece = {0};
    backup_piece_begin(&piece, self->id, entries->entry,
                       entries->length - (int64_t)entries->payload.size);
    for (unsigned i = 0; i < self->read.count; i++)
        backup_piece_add(&piece, rt_slice_bytes(entries[i].payload));
    backup_piece_end(&piece);
    rt_buf_append(&self->body, rt_buf_bytes(&piece.bytes));
    rt_buf_fini(&piece.bytes);
}

static void on_read(struct ledger_read *read, rt_err err) {
    struct reading *self = rt_container_of(read, struct reading, read);
    const bool is_of_entry = err == RT_ECORRUPT || err == RT_ENOTFOUND || err == RT_EIO;
    counts_write(self, err ? 0 : read->count);
    if (err) rt_buf_print(&self->body, "%s", rt_err_text(err));
    if (!err) piece_write(self);
    ledger_read_fini(read);
    reading_end(self, err && !is_of_entry ? rt_err_text(err) : NULL);
}

static void on_opened(struct ledger_open *open, rt_err err) {
    struct reading *self = rt_container_of(open, struct reading, open);
    if (err) {
        open->ledger = NULL;
        return reading_end(self, open->why.text[0] ? open->why.text : rt_err_text(err));
    }
    const int64_t left = ledger_last_confirmed(open->ledger) + 1 - self->read.first;
    if (left <= 0) {
        counts_write(self, 0);
        return reading_end(self, NULL);
    }
    self->read.count_max = left < READ_ENTRIES ? (unsigned)left : READ_ENTRIES;
    self->read.size_max = STANDBY_BATCH_BYTES;
    ledger_read(open->ledger, &self->read, on_read);
}

static void on_metadata(struct meta_record_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, op);
    struct proto_ledger_metadata metadata;
    struct rt_why why = {{0}};
    if (err) return reading_end(self, rt_err_text(err));
    if (proto_ledger_metadata_decode(op->data, rt_http_arena(self->request), &metadata, &why))
        return reading_end(self, why.text);
    if (self->pair->closed || self->pair->role.state != STANDBY_FENCED)
        return reading_end(self, "the broker stops, or the cluster is no longer fenced");
    ledger_open(self->pair->access.ledgers, &self->open, self->id, metadata.password,
                LEDGER_RECOVER, on_opened);
}

void standby_tail_answer(struct standby_pair *pair, struct rt_http_request *request) {
    struct rt_reader r = rt_reader_over(rt_http_body(request));
    const int64_t id = (int64_t)backup_read_up_to(&r, INT64_MAX);
    const int64_t first = (int64_t)backup_read_up_to(&r, INT64_MAX / 2);
    char path[PROTO_LEDGER_PATH_SIZE];
    if (!standby_export_admit(pair, request)) return;
    if (!rt_reader_done(&r))
        return standby_request_refuse(pair, request, 400, "the request is malformed");
    struct reading *self = reading_new(pair, request);
    self->id = id;
    self->read.first = first;
    proto_ledger_path(id, path);
    record_read(self, rt_arena_print(rt_http_arena(request), "%s%s", pair->access.root, path),
                on_metadata);
}
