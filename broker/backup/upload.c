#include "broker/backup/upload.h"

#include <inttypes.h>

#include "broker/storage/log/pages/pages.h"
#include "runtime/backoff.h"

enum { SAVES_MAX = 2, READ_ENTRIES = 4096, READ_FAILURES_MAX = 6 };
// Checkpoints are at least CHECKPOINT_MS apart, and add at most 1/CHECKPOINT_SHARE to the upload.
enum { CHECKPOINT_MS = 10000, CHECKPOINT_SHARE = 20 };

static void upload_advance(struct backup_upload *self);

static uint64_t now_ns(const struct backup_upload *self) {
    return rt_loop_now(self->context->loop);
}

static void upload_fail(struct backup_upload *self, rt_err err, const struct rt_why *why) {
    if (self->err) return;
    self->err = err;
    self->why = *why;
    for (unsigned i = 0; i < BACKUP_WORKERS; i++) backup_reader_cancel(&self->workers[i].reader);
}

// CHECKPOINTS

static const struct backup_piece *pieces_copy(const struct rt_buf *pieces, struct rt_arena *arena) {
    void *copy = rt_arena_alloc(arena, pieces->size + 1);
    return pieces->size ? memcpy(copy, pieces->data, pieces->size) : copy;
}

static void worker_pieces_copy_to_ledger(const struct backup_worker *worker,
                                         struct backup_ledger *ledger, struct rt_arena *arena) {
    ledger->pieces = pieces_copy(&worker->pieces, arena);
    ledger->piece_count = worker->pieces.size / sizeof(struct backup_piece);
    ledger->length = worker->pieces_length;
}

static void on_checkpoint_done(struct backup_checkpoint *checkpoint) {
    struct backup_upload *self = rt_container_of(checkpoint, struct backup_upload, checkpoint);
    self->is_at_checkpoint = false;
    self->checkpoint_ns = now_ns(self);
    rt_timer_after(&self->timer, 0);
}

static bool is_checkpoint_due(const struct backup_upload *self) {
    uint64_t packed = (uint64_t)(self->pack_number - self->checkpoint_packs) * self->pack_bytes;
    return !self->is_at_checkpoint && packed / CHECKPOINT_SHARE >= self->checkpoint.size &&
           now_ns(self) - self->checkpoint_ns >= CHECKPOINT_MS * RT_NS_PER_MS;
}

// Requires that all pieces so far are in packs that are stored or being sent.
static void checkpoint_begin(struct backup_upload *self) {
    const struct backup_plan *plan = self->plan;
    struct backup_checkpoint *checkpoint = &self->checkpoint;
    *checkpoint = (struct backup_checkpoint){.place = self->place,
                                             .manifest = {.id = plan->id,
                                                          .last_whole = self->last_whole,
                                                          .instance = plan->instance,
                                                          .ledger_count = plan->ledger_count,
                                                          .verified_pack = self->verified_pack,
                                                          .key = plan->key},
                                             .waits = self->saves,
                                             .done = on_checkpoint_done};
    size_t size = plan->ledger_count * sizeof(*plan->ledgers);
    struct backup_ledger *ledgers = rt_arena_alloc(&checkpoint->arena, size);
    checkpoint->manifest.ledgers = memcpy(ledgers, plan->ledgers, size);
    for (const struct backup_worker *worker = self->workers;
         worker < self->workers + BACKUP_WORKERS; worker++) {
        if (worker->job && worker->taken == worker->job->ledger->piece_count)
            worker_pieces_copy_to_ledger(worker, &ledgers[worker->job->ledger - plan->ledgers],
                                         &checkpoint->arena);
    }
    self->is_at_checkpoint = true;
    self->checkpoint_packs = self->pack_number;
    backup_checkpoint_start(checkpoint);
}

// PACKS

struct pack_save {
    struct backup_upload *upload;
    unsigned number;
    struct backup_save save;
    struct rt_buf bytes;
    struct rt_arena key;
};

static void on_pack_saved(struct backup_save *save, rt_err err) {
    struct pack_save *pack = rt_container_of(save, struct pack_save, save);
    struct backup_upload *self = pack->upload;
    if (err) upload_fail(self, err, &save->why);
    self->uploaded_bytes += err ? 0 : pack->bytes.size;
    self->saves--;
    if (pack->number < self->checkpoint_packs) backup_checkpoint_pack_ended(&self->checkpoint, err);
    rt_buf_fini(&pack->bytes);
    rt_arena_fini(&pack->key);
    rt_free(pack);
    upload_advance(self);
}

static void pack_save(struct backup_upload *self) {
    struct pack_save *pack = RT_NEW(struct pack_save);
    uint64_t id = BACKUP_PACK(self->plan->id, self->pack_number);
    *pack = (struct pack_save){.upload = self, .number = self->pack_number++, .bytes = self->pack};
    pack->save = (struct backup_save){
        .key = backup_object_key(self->place, BACKUP_PACKS, self->plan->instance, id, &pack->key),
        .bytes = rt_buf_bytes(&pack->bytes),
        .done = on_pack_saved};
    self->pack = (struct rt_buf){0};
    self->saves++;
    backup_save(self->place, &pack->save);
    if (self->pack_number >> BACKUP_PACK_NUMBER_BITS)
        upload_fail(self, RT_ETOOBIG, &(struct rt_why){"the backup has too many packs"});
    else if (self->pack_bytes <= pack->bytes.size && is_checkpoint_due(self))
        checkpoint_begin(self);
}

static void piece_store(struct backup_worker *worker, struct backup_piece piece,
                        struct rt_bytes bytes) {
    struct backup_upload *self = worker->upload;
    piece.pack = BACKUP_PACK(self->plan->id, self->pack_number);
    piece.offset = self->pack.size;
    piece.size = (uint32_t)bytes.size;
    rt_buf_append(&self->pack, bytes);
    rt_buf_append(&worker->pieces, RT_BYTES(&piece, sizeof(piece)));
}

static void rate_charge(struct backup_upload *self, size_t size) {
    if (!self->bytes_per_s) return;
    if (self->due_ns < now_ns(self)) self->due_ns = now_ns(self);
    self->due_ns += size * RT_NS_PER_S / self->bytes_per_s;
}

// PIECES OF EARLIER BACKUPS

// If a piece cannot be read or is damaged, its ledger is read anew.
static void on_base_piece_fetched(struct object_get *get, rt_err err) {
    struct backup_worker *worker = rt_container_of(get, struct backup_worker, get);
    struct backup_ledger *ledger = worker->job->ledger;
    const struct backup_piece *piece = &ledger->pieces[worker->taken++];
    struct backup_piece_reader reader;
    worker->is_busy = false;
    rt_arena_fini(&worker->key);
    if (err || backup_ledger_piece_open(ledger, piece, rt_slice_bytes(get->data),
                                        &worker->upload->piece, &reader)) {
        rt_buf_clear(&worker->pieces);
        worker->taken = ledger->piece_count;
        worker->next = worker->length = worker->pieces_length = 0;
    } else {
        piece_store(worker, *piece, rt_slice_bytes(get->data));
    }
    rate_charge(worker->upload, get->data.size);
    rt_slice_drop(&get->data);
    upload_advance(worker->upload);
}

static void base_piece_fetch(struct backup_worker *worker) {
    struct backup_upload *self = worker->upload;
    const struct backup_plan *plan = self->plan;
    const struct backup_piece *piece = &worker->job->ledger->pieces[worker->taken];
    if (!plan->is_sparse[backup_listing_find(plan->packs, piece->pack)]) {
        worker->taken++;
        return rt_buf_append(&worker->pieces, RT_BYTES(piece, sizeof(*piece)));
    }
    worker->is_busy = true;
    worker->get =
        (struct object_get){.key = backup_object_key(self->place, BACKUP_PACKS, plan->instance,
                                                     piece->pack, &worker->key),
                            .offset = piece->offset,
                            .size = piece->size,
                            .done = on_base_piece_fetched};
    object_get(self->place->store, &worker->get);
}

// NEW ENTRIES

static void piece_seal_and_store(struct backup_worker *worker) {
    const struct backup_piece piece = {.entries = worker->writer.entries,
                                       .first_entry = worker->next - worker->writer.entries};
    const struct backup_key key = backup_ledger_key(worker->job->ledger);
    struct backup_upload *self = worker->upload;
    uint8_t nonce[RT_SEAL_NONCE_SIZE];
    rt_machine_entropy(rt_loop_machine(self->context->loop), nonce, sizeof(nonce));
    backup_piece_end(&worker->writer);
    backup_piece_seal(rt_buf_bytes(&worker->writer.bytes), &key, nonce, &self->piece);
    piece_store(worker, piece, rt_buf_bytes(&self->piece));
    worker->writer.entries = 0;
    worker->pieces_length = worker->length;
}

static void job_end(struct backup_worker *worker, bool is_cut_short) {
    struct backup_ledger *ledger = worker->job->ledger;
    if (worker->writer.entries) piece_seal_and_store(worker);
    worker_pieces_copy_to_ledger(worker, ledger, &worker->upload->plan->arena);
    ledger->is_cut_short = is_cut_short || worker->job->is_stray;
    backup_reader_close(&worker->reader);
    worker->is_open = false;
    worker->failures = 0;
    worker->job = NULL;
}

static void job_cut_short(struct backup_worker *worker, rt_err err) {
    struct backup_upload *self = worker->upload;
    if (!self->gap.text[0])
        rt_why_write(&self->gap, "ledger %" PRId64 " cannot be read from %s: %s",
                     worker->job->end.id,
                     worker->reader.is_tiered ? "object storage" : "the bookies", rt_err_text(err));
    self->is_impatient |= worker->has_doubt;
    job_end(worker, true);
}

// Tries the other copy, retries, or gives the ledger up. Retries are brief: a bookie may be
// restarting, but one that is gone may have many ledgers. An offload store has already retried, and
// gets more time only if it has worked in this run.
static void read_failed(struct backup_worker *worker, rt_err err) {
    struct backup_upload *self = worker->upload;
    worker->has_doubt |= err != RT_ENOTFOUND && err != RT_ECORRUPT;
    worker->is_busy = backup_reader_fall_back(&worker->reader);
    if (worker->is_busy) return;
    const bool is_of_store =
        !worker->job->metadata.size && !worker->is_open && err == RT_EUNREACHABLE;
    if (is_of_store && !self->has_read_tiered) worker->has_doubt = false;
    if (!worker->has_doubt || self->is_impatient || ++worker->failures == READ_FAILURES_MAX) {
        if (is_of_store) self->unavailable = &worker->job->offloaded->offload.driver;
        job_cut_short(worker, err);
        return upload_advance(self);
    }
    backup_reader_close(&worker->reader);
    worker->is_open = false;
    worker->due_ns =
        now_ns(self) + rt_retry_ns(self->context->loop, RT_RETRY_SHORT, worker->failures + 1);
    upload_advance(self);
}

static void on_entries_read(struct ledger_read *read, rt_err err) {
    struct backup_worker *worker = rt_container_of(read, struct backup_worker, read);
    struct backup_upload *self = worker->upload;
    int64_t length = worker->length;
    if (!err && (!read->count || read->entries[0].entry != worker->next)) err = RT_ECORRUPT;
    for (unsigned i = 0; !err && i < read->count; i++) {
        struct rt_bytes payload = rt_slice_bytes(read->entries[i].payload);
        if (!worker->writer.entries)
            backup_piece_begin(&worker->writer, worker->job->end.id, worker->next, worker->length);
        worker->next++;
        worker->length += (int64_t)payload.size;
        if (backup_piece_add(&worker->writer, payload)) piece_seal_and_store(worker);
    }
    ledger_read_fini(read);
    if (err) return read_failed(worker, err);
    self->read_bytes += (uint64_t)(worker->length - length);
    rate_charge(self, (size_t)(worker->length - length));
    worker->failures = 0;
    worker->is_busy = false;
    upload_advance(self);
}

static void entries_read(struct backup_worker *worker) {
    struct managed_source *source = worker->reader.source;
    int64_t left = worker->job->end.last_entry + 1 - worker->next;
    worker->is_busy = true;
    worker->read =
        (struct ledger_read){.first = worker->next,
                             .count_max = left < READ_ENTRIES ? (unsigned)left : READ_ENTRIES,
                             .size_max = BACKUP_PIECE_BYTES,
                             .takes_unconfirmed = true};  // the writer has confirmed them
    source->kind->read(source, &worker->read, on_entries_read);
}

static void on_reader_opened(struct backup_reader *reader, rt_err err) {
    struct backup_worker *worker = rt_container_of(reader, struct backup_worker, reader);
    if (err) return read_failed(worker, err);
    worker->upload->has_read_tiered |= reader->is_tiered;
    worker->is_open = true;
    worker->is_busy = false;
    upload_advance(worker->upload);
}

// WORKERS

static void job_begin(struct backup_worker *worker) {
    struct backup_upload *self = worker->upload;
    worker->job = (struct backup_job *)(void *)self->plan->jobs.data + self->next_job++;
    worker->taken = 0;
    worker->next = backup_ledger_entries(worker->job->ledger);
    worker->length = worker->pieces_length = worker->job->ledger->length;
    rt_buf_clear(&worker->pieces);
}

static bool has_jobs(const struct backup_upload *self) {
    return self->next_job < self->plan->jobs.size / sizeof(struct backup_job);
}

static bool needs_unavailable_store(const struct backup_worker *worker) {
    const struct proto_ml_offload_driver *store = worker->upload->unavailable;
    return store && !worker->job->metadata.size &&
           broker_place_is_same(store, &worker->job->offloaded->offload.driver);
}

static void worker_advance(struct backup_worker *worker) {
    if (!worker->job) return job_begin(worker);
    if (worker->taken < worker->job->ledger->piece_count) return base_piece_fetch(worker);
    bool lacks_entries = worker->next <= worker->job->end.last_entry;
    if (!worker->is_open && (lacks_entries || worker->job->lacks_end)) {
        if (needs_unavailable_store(worker)) return job_end(worker, true);
        worker->is_busy = true;
        worker->has_doubt = false;
        return backup_reader_open(&worker->reader, worker->job);
    }
    if (lacks_entries) return entries_read(worker);
    job_end(worker, false);
}

// Returns false while the pack is full and cannot be sent.
static bool pack_room_ensure(struct backup_upload *self) {
    if (self->pack.size >= self->pack_bytes && self->saves < SAVES_MAX) pack_save(self);
    return self->pack.size < self->pack_bytes;
}

// Runs the worker's steps. Returns the time at which it may go on, or UINT64_MAX if it waits for
// something other than time.
static uint64_t worker_run(struct backup_worker *worker) {
    struct backup_upload *self = worker->upload;
    while (!self->err && pack_room_ensure(self) && !worker->is_busy &&
           (worker->job || has_jobs(self))) {
        uint64_t due_ns = worker->due_ns > self->due_ns ? worker->due_ns : self->due_ns;
        if (due_ns > now_ns(self)) return due_ns;
        worker_advance(worker);
    }
    return UINT64_MAX;
}

static void upload_finish(struct backup_upload *self) {
    rt_timer_cancel(&self->timer);
    for (unsigned i = 0; i < BACKUP_WORKERS; i++) {
        backup_reader_close(&self->workers[i].reader);
        rt_buf_fini(&self->workers[i].pieces);
        rt_buf_fini(&self->workers[i].writer.bytes);
    }
    rt_buf_fini(&self->pack);
    rt_buf_fini(&self->piece);
    self->done(self, self->err);
}

static void upload_advance(struct backup_upload *self) {
    uint64_t due_ns = UINT64_MAX;
    bool is_busy = false, has_job = false;
    for (unsigned i = 0; i < BACKUP_WORKERS; i++) {
        struct backup_worker *worker = &self->workers[i];
        uint64_t own_ns = worker_run(worker);
        if (own_ns < due_ns) due_ns = own_ns;
        is_busy |= worker->is_busy;
        has_job |= worker->job != NULL;
    }
    if (due_ns != UINT64_MAX) rt_timer_at(&self->timer, due_ns);
    if (is_busy || (!self->err && (has_job || has_jobs(self)))) return;
    if (!self->err && self->pack.size && self->saves < SAVES_MAX) pack_save(self);
    if (!self->saves && !self->is_at_checkpoint) upload_finish(self);
}

static void timer_fire(struct rt_timer *timer) {
    upload_advance(rt_container_of(timer, struct backup_upload, timer));
}

void backup_upload_start(struct backup_upload *self) {
    uint64_t least = self->plan->new_bytes >> (BACKUP_PACK_NUMBER_BITS - 1);
    self->pack_bytes = least > BACKUP_PACK_BYTES ? (size_t)least : BACKUP_PACK_BYTES;
    self->checkpoint_ns = now_ns(self);
    self->checkpoint.size = self->plan->ledger_count * sizeof(uint64_t);  // their identities alone
    for (unsigned i = 0; i < BACKUP_WORKERS; i++) {
        self->workers[i].upload = self;
        self->workers[i].reader = (struct backup_reader){
            .context = self->context, .policies = self->policies, .opened = on_reader_opened};
    }
    rt_timer_init(&self->timer, self->context->loop, timer_fire, "backup.upload");
    rt_timer_after(&self->timer, 0);
}

void backup_upload_cancel(struct backup_upload *self) {
    upload_fail(self, RT_ECANCELED, &(struct rt_why){"canceled"});
    rt_timer_after(&self->timer, 0);
}
