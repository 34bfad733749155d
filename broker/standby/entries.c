#include "broker/standby/entries.h"

#include <inttypes.h>

#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/piece.h"

enum { READS_MAX = 32, READ_ENTRIES = 1024 };

struct range {
    struct batch *batch;
    struct ledger *ledger;
    int64_t next, left;
    struct ledger_read read;
    struct backup_piece_writer piece;
};

// Lies in the arena of its request.
struct batch {
    struct standby_pair *pair;
    struct rt_http_request *request;
    struct range ranges[STANDBY_BATCH_RANGES];
    size_t count, begun, bytes;
    unsigned reads;
    rt_err err;
    struct rt_why why;
};

static void batch_end(struct batch *self) {
    struct standby_pair *pair = self->pair;
    struct rt_buf body = {0};
    struct rt_writer w = rt_writer_into(&body);
    for (struct range *range = self->ranges; range < self->ranges + self->count; range++) {
        if (!self->err) {
            backup_piece_end(&range->piece);
            rt_write_varint(&w, range->piece.entries);
            broker_sized_write(&w, rt_buf_bytes(&range->piece.bytes));
        }
        rt_buf_fini(&range->piece.bytes);
        ledger_free(range->ledger);
    }
    if (self->err)
        standby_request_refuse(pair, self->request, 500, "%s", self->why.text);
    else
        standby_request_reply(pair, self->request, 200, "application/octet-stream",
                              rt_buf_bytes(&body));
    rt_buf_fini(&body);
    standby_drop(pair);
}

static void range_read(struct range *range);

static void reads_begin(struct batch *self) {
    while (!self->err && self->reads < READS_MAX && self->begun < self->count)
        range_read(&self->ranges[self->begun++]);
    if (!self->reads) batch_end(self);
}

static void on_entries_read(struct ledger_read *read, rt_err err) {
    struct range *range = rt_container_of(read, struct range, read);
    struct batch *self = range->batch;
    if (err && !self->err)
        self->err =
            rt_why_set(&self->why, err, "reading entry %" PRId64 " of ledger %" PRId64 ": %s",
                       range->next, ledger_id(range->ledger), rt_err_text(err));
    for (unsigned i = 0; !err && i < read->count; i++) {
        const struct ledger_entry *entry = &read->entries[i];
        const struct rt_bytes payload = rt_slice_bytes(entry->payload);
        if (!range->piece.bytes.size)
            backup_piece_begin(&range->piece, ledger_id(range->ledger), entry->entry,
                               entry->length - (int64_t)payload.size);
        backup_piece_add(&range->piece, payload);
        self->bytes += payload.size + 1;
        range->next++;
        range->left--;
    }
    ledger_read_fini(read);
    self->reads--;
    if (!self->err && range->left && self->bytes < STANDBY_BATCH_BYTES) range_read(range);
    reads_begin(self);
}

static void range_read(struct range *range) {
    range->read = (struct ledger_read){
        .first = range->next,
        .count_max = range->left < READ_ENTRIES ? (unsigned)range->left : READ_ENTRIES,
        .size_max = STANDBY_BATCH_BYTES};
    range->batch->reads++;
    ledger_read(range->ledger, &range->read, on_entries_read);
}

static rt_err range_add(struct batch *self, const struct standby_series *series,
                        struct rt_reader *r) {
    const int64_t id = (int64_t)backup_read_up_to(r, INT64_MAX);
    const int64_t first = (int64_t)backup_read_up_to(r, INT64_MAX / 2);
    const int64_t count = (int64_t)backup_read_up_to(r, INT64_MAX / 2);
    struct standby_original original;
    if (rt_reader_failed(r) || !count || self->count == STANDBY_BATCH_RANGES)
        return rt_why_set(&self->why, RT_EINVAL, "the request is malformed");
    rt_err err = standby_series_ledger(series, id, rt_http_arena(self->request), &original);
    if (err || first + count - 1 > original.end.last_entry)
        return rt_why_set(&self->why, RT_EINVAL, "the cut lacks entries of ledger %" PRId64, id);
    struct range *range = &self->ranges[self->count];
    *range = (struct range){.batch = self, .next = first, .left = count};
    err = ledger_open_with_known_end(self->pair->access.ledgers, &original.end, &original.metadata,
                                     original.node->stat.version, &range->ledger, &self->why);
    self->count += !err;
    return err;
}

void standby_entries_answer(struct standby_pair *pair, const struct standby_series *series,
                            struct rt_http_request *request, struct rt_reader r) {
    struct batch *self = rt_arena_zero(rt_http_arena(request), 1, sizeof(*self));
    self->pair = pair;
    self->request = request;
    pair->holds++;
    while (!self->err && rt_reader_left(&r)) self->err = range_add(self, series, &r);
    reads_begin(self);
}
