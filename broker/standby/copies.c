#include "broker/standby/copies.h"

#include <inttypes.h>

#include "bookie/client/ledger_copy.h"
#include "broker/standby/entries.h"
#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/piece.h"
#include "runtime/digest/siphash.h"

// While more ledgers are being opened, a worker waits until BATCH_MIN are ready.
enum { OPENINGS_MAX = 64, HUNGRY_MAX = 2048, BATCH_MIN = 128, ADDS_MAX = 4096 };

// THE TABLE

void standby_copies_init(struct standby_copies *self) {
    rt_list_init(&self->queued);
    rt_list_init(&self->hungry);
    rt_list_init(&self->workers);
}

struct standby_copy *standby_copy_find(const struct standby_copies *self, int64_t id) {
    struct standby_copy *copy;
    HASH_FIND(hh, self->table, &id, sizeof(id), copy);
    return copy;
}

struct standby_copy *standby_copy_add(struct standby_copies *self, int64_t id) {
    struct standby_copy *copy = RT_NEW(struct standby_copy);
    copy->written = copy->target = copy->complete = (struct ledger_cut_end){id, -1, 0};
    rt_list_init(&copy->work);
    HASH_ADD(hh, self->table, complete.id, sizeof(id), copy);
    return copy;
}

static void writer_free(struct standby_copy *copy) {
    if (copy->writer) ledger_free(copy->writer);
    copy->writer = NULL;
}

static void copy_free(struct standby_copy *copy) {
    writer_free(copy);
    rt_list_remove(&copy->work);
    rt_buf_fini(&copy->metadata);
    rt_free(copy);
}

void standby_copy_remove(struct standby_copies *self, struct standby_copy *copy) {
    HASH_DEL(self->table, copy);
    copy_free(copy);
}

void standby_copies_fini(struct standby_copies *self) {
    struct standby_copy *copy = self->table;
    HASH_CLEAR(hh, self->table);
    while (copy) {
        struct standby_copy *next = copy->hh.next;
        copy_free(copy);
        copy = next;
    }
}

uint64_t standby_identity_of(const struct proto_ledger_metadata *metadata) {
    return rt_siphash(metadata->has_ctime ? (uint64_t)metadata->ctime_ms : 0, metadata->has_ctime,
                      metadata->password);
}

// THE RUN

static void copies_advance(struct standby_copies *self);

static void first_error_record(struct standby_copies *self, rt_err err, const struct rt_why *why) {
    if (self->err) return;
    self->err = err;
    self->why = *why;
}

void standby_copy_queue(struct standby_copies *self, struct standby_copy *copy) {
    if (!rt_list_is_linked(&copy->work)) rt_list_push_back(&self->queued, &copy->work);
}

bool standby_copies_have_work(const struct standby_copies *self) {
    return !rt_list_is_empty(&self->queued);
}

static bool lacks_entries(const struct standby_copy *copy) {
    return copy->written.last_entry < copy->target.last_entry;
}

// Called when a step of the ledger has ended.
static void copy_enqueue(struct standby_copies *self, struct standby_copy *copy) {
    if (copy->is_closed || (!lacks_entries(copy) && !copy->closes)) return;
    if (!copy->writer || !lacks_entries(copy))
        return rt_list_push_front(&self->queued, &copy->work);
    rt_list_push_back(&self->hungry, &copy->work);
    self->hungry_count++;
}

// OPENING AND CLOSING A COPY

struct opening {
    struct ledger_open open;
    struct standby_copies *copies;
    struct standby_copy *copy;
};

// An earlier attempt to close the copy may have succeeded.
static void on_copy_writer_opened(struct ledger_open *open, rt_err err) {
    struct opening *opening = rt_container_of(open, struct opening, open);
    struct standby_copies *self = opening->copies;
    struct standby_copy *copy = opening->copy;
    if (err) first_error_record(self, err, &open->why);
    copy->writer = err ? NULL : open->ledger;
    if (!err && ledger_metadata(copy->writer)->state == PROTO_LEDGER_CLOSED) {
        copy->is_closed = true;
        writer_free(copy);
        rt_buf_fini(&copy->metadata);
    }
    if (copy->is_closed && (lacks_entries(copy) || !copy->closes))
        first_error_record(self, RT_ELOCKED,
                           &(struct rt_why){"a copy is closed, and its original has grown"});
    rt_free(opening);
    self->openings--;
    if (!err) copy_enqueue(self, copy);
    copies_advance(self);
}

static void copy_open(struct standby_copies *self, struct standby_copy *copy) {
    const struct broker_config *config = self->pair->options.config;
    struct proto_ledger_metadata original;
    struct rt_arena arena = {0};
    struct rt_why why = {{0}};
    writer_free(copy);
    const rt_err err =
        proto_ledger_metadata_decode(rt_buf_bytes(&copy->metadata), &arena, &original, &why);
    if (err) {
        first_error_record(self, rt_why_prefix(&why, err, "ledger %" PRId64, copy->target.id),
                           &why);
        return rt_arena_fini(&arena);
    }
    const struct ledger_copy wanted = {.original = &original,
                                       .end = copy->written,
                                       .shape = {(unsigned)config->ensemble,
                                                 (unsigned)config->write_quorum,
                                                 (unsigned)config->ack_quorum},
                                       .preference = {original.write_quorum, original.ack_quorum},
                                       .closes = copy->closes && !lacks_entries(copy)};
    struct opening *opening = RT_NEW(struct opening);
    opening->copies = self;
    opening->copy = copy;
    self->openings++;
    ledger_copy_open(self->pair->access.ledgers, &opening->open, &wanted, on_copy_writer_opened);
    rt_arena_fini(&arena);
}

// A WORKER fetches one batch of entries and appends them.

struct add {
    struct ledger_add add;
    struct share *share;
    int64_t length;  // of the ledger with this entry
};

struct share {
    struct worker *worker;
    struct standby_copy *copy;
    struct backup_piece_reader reader;
    struct add *adds;  // one round of them; the next begins when all have completed
    unsigned add_count, pending;
    struct rt_task resumed;
    bool has_failed;
};

struct worker {
    struct standby_call call;
    struct standby_copies *copies;
    struct rt_list link;
    struct rt_slice body;
    struct rt_arena arena;
    struct share shares[STANDBY_BATCH_RANGES];
    size_t count, busy;
};

static void worker_unref(struct worker *worker) {
    struct standby_copies *self = worker->copies;
    if (--worker->busy) return;
    rt_list_remove(&worker->link);
    rt_slice_drop(&worker->body);
    rt_arena_fini(&worker->arena);
    rt_free(worker);
    self->worker_count--;
    copies_advance(self);
}

static void ledger_share_fail(struct share *share, rt_err err) {
    struct rt_why why;
    rt_why_write(&why, "writing the copy of ledger %" PRId64 ": %s", share->copy->target.id,
                 rt_err_text(err));
    first_error_record(share->worker->copies, err, &why);
    share->has_failed = true;
}

static void on_entry_added(struct ledger_add *done, rt_err err);

static void ledger_share_append_entries(struct share *share) {
    struct worker *worker = share->worker;
    struct standby_copy *copy = share->copy;
    struct rt_bytes payload;
    struct backup_piece_reader reader = share->reader;
    while (!worker->copies->err && share->pending < share->add_count &&
           backup_piece_next(&reader, &payload)) {
        struct add *add = &share->adds[share->pending];
        const size_t offset = (size_t)(payload.data - rt_slice_bytes(worker->body).data);
        struct rt_slice slice = rt_slice_sub(worker->body, offset, payload.size);
        *add = (struct add){.share = share, .length = reader.length};
        const rt_err err =
            ledger_copy_append(copy->writer, &add->add, reader.entry - 1, slice, on_entry_added);
        rt_slice_drop(&slice);
        if (err == RT_EBUSY && share->pending) break;
        if (err) ledger_share_fail(share, err);
        share->reader = reader;
        share->pending += !err;
    }
    if (share->pending) return;
    if (!lacks_entries(copy) && copy->written.length != copy->target.length)
        ledger_share_fail(share, RT_ECORRUPT);
    if (share->has_failed) writer_free(copy);
    if (!worker->copies->err) copy_enqueue(worker->copies, copy);
    worker_unref(worker);
}

static void ledger_share_resume_appending(struct rt_task *task);

// The writer must not be freed within its callback.
static void on_entry_added(struct ledger_add *done, rt_err err) {
    const struct add *add = rt_container_of(done, struct add, add);
    struct share *share = add->share;
    struct standby_copy *copy = share->copy;
    if (err) ledger_share_fail(share, err);
    if (!share->has_failed) {
        share->worker->copies->pair->bytes_behind -= add->length - copy->written.length;
        copy->written.last_entry = done->entry;
        copy->written.length = add->length;
    }
    if (--share->pending) return;
    rt_task_init(&share->resumed, ledger_share_resume_appending, "standby.append");
    rt_defer(share->worker->copies->pair->loop, &share->resumed);
}

static void ledger_share_resume_appending(struct rt_task *task) {
    ledger_share_append_entries(rt_container_of(task, struct share, resumed));
}

static rt_err ledger_share_parse(struct share *share, struct rt_reader *r) {
    const struct standby_copy *copy = share->copy;
    const int64_t lacking = copy->target.last_entry - copy->written.last_entry;
    const struct backup_piece piece = {.entries = (uint32_t)backup_read_up_to(
                                           r, lacking < INT32_MAX ? (uint64_t)lacking : INT32_MAX),
                                       .first_entry = copy->written.last_entry + 1};
    const struct rt_bytes bytes = broker_sized_read(r);
    if (rt_reader_failed(r) || !piece.entries ||
        backup_piece_open(bytes, copy->target.id, &piece, &share->reader) ||
        share->reader.length != copy->written.length)
        return RT_ECORRUPT;
    share->add_count = piece.entries < ADDS_MAX ? piece.entries : ADDS_MAX;
    share->adds = rt_arena_zero(&share->worker->arena, share->add_count, sizeof(*share->adds));
    return RT_OK;
}

static void on_entries_fetched(struct standby_call *call, rt_err err) {
    struct worker *worker = rt_container_of(call, struct worker, call);
    struct standby_copies *self = worker->copies;
    if (err == RT_EAGAIN) rt_why_write(&call->why, "the primary has dropped the cut");
    if (!err) worker->body = rt_slice_copy(rt_loop_slabs(self->pair->loop), NULL, call->body);
    struct rt_reader r = rt_reader_over(rt_slice_bytes(worker->body));
    for (size_t i = 0; !err && i < worker->count; i++) {
        if (ledger_share_parse(&worker->shares[i], &r))
            err =
                rt_why_set(&call->why, RT_ECORRUPT, "entries of ledger %" PRId64 " arrived damaged",
                           worker->shares[i].copy->target.id);
    }
    if (err) first_error_record(self, err, &call->why);
    worker->busy += err ? 0 : worker->count;
    for (size_t i = 0; !err && i < worker->count; i++)
        ledger_share_append_entries(&worker->shares[i]);
    worker_unref(worker);
}

static void worker_start(struct standby_copies *self) {
    struct worker *worker = RT_NEW(struct worker);
    struct rt_buf request = {0};
    struct rt_writer w = rt_writer_into(&request);
    int64_t bytes = 0;
    rt_write_varint(&w, (uint64_t)self->cut);
    while (self->hungry_count && worker->count < STANDBY_BATCH_RANGES) {
        struct standby_copy *copy = rt_container_of(self->hungry.next, struct standby_copy, work);
        const int64_t entries = copy->target.last_entry - copy->written.last_entry;
        bytes += copy->target.length - copy->written.length + entries;
        if (worker->count && bytes > STANDBY_BATCH_BYTES) break;
        rt_list_remove(&copy->work);
        self->hungry_count--;
        worker->shares[worker->count++] = (struct share){.worker = worker, .copy = copy};
        rt_write_varint(&w, (uint64_t)copy->target.id);
        rt_write_varint(&w, (uint64_t)(copy->written.last_entry + 1));
        rt_write_varint(&w, (uint64_t)entries);
        if (bytes > STANDBY_BATCH_BYTES) break;
    }
    worker->copies = self;
    worker->busy = 1;
    worker->call.done = on_entries_fetched;
    rt_list_push_back(&self->workers, &worker->link);
    self->worker_count++;
    standby_call_start(self->pair, &worker->call, NULL, "entries", rt_buf_bytes(&request));
    rt_buf_fini(&request);
}

// CHOOSING THE WORK

static void copies_advance(struct standby_copies *self) {
    struct rt_list *link;
    while (!self->err && self->openings < OPENINGS_MAX && self->hungry_count < HUNGRY_MAX &&
           (link = rt_list_pop_front(&self->queued))) {
        struct standby_copy *copy = rt_container_of(link, struct standby_copy, work);
        if (copy->writer && (lacks_entries(copy) || !copy->closes))
            copy_enqueue(self, copy);
        else
            copy_open(self, copy);
    }
    while (!self->err && self->worker_count < STANDBY_WORKERS &&
           self->hungry_count >= (self->openings && self->worker_count ? BATCH_MIN : 1))
        worker_start(self);
    if (self->openings || self->worker_count) return;
    while (rt_list_pop_front(&self->queued) || rt_list_pop_front(&self->hungry)) continue;
    self->hungry_count = 0;
    self->is_running = false;
    self->done(self, self->err);
}

static void deferred_advance(struct rt_task *task) {
    copies_advance(rt_container_of(task, struct standby_copies, begun));
}

void standby_copies_run(struct standby_copies *self, int64_t cut) {
    self->cut = cut;
    self->err = RT_OK;
    self->is_running = true;
    self->pair->bytes_behind = 0;
    rt_list_each (link, &self->queued) {
        const struct standby_copy *copy = rt_container_of(link, struct standby_copy, work);
        self->pair->bytes_behind += copy->target.length - copy->written.length;
    }
    rt_task_init(&self->begun, deferred_advance, "standby.copies");
    rt_defer(self->pair->loop, &self->begun);
}

void standby_copies_cancel(struct standby_copies *self) {
    if (!self->is_running) return;
    first_error_record(self, RT_ECANCELED, &(struct rt_why){"canceled"});
    rt_list_each (link, &self->workers)
        standby_call_cancel(&rt_container_of(link, struct worker, link)->call);
}
