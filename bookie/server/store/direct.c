// The queue of runs, and their batches from the choice of a place to the acknowledgement.
//
// A batch begins at the end of a turn in which no write is in progress, so group commit needs no
// timer. While one batch is written, the next one is encoded only if enough entries wait for it.
#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/huge_memory.h"
#include "runtime/mem.h"
#include "runtime/planted.h"

enum {
    RUN_BYTES = 1 << 20,    // a run of this size takes no more entries
    BATCH_BYTES = 2 << 20,  // a batch of this size takes no more runs
    AHEAD_BYTES = 1 << 20,  // so much is encoded while the previous batch is still being written
    PIECE_BYTES = 1 << 20,
    PAGE_PIECES_PER_MILLION = 100000,
    ENTRY_OVERHEAD = BOOKIE_EXTENT_HEADER + 8  // at most, in an extent
};

static struct bookie_direct_run *run_of_link(struct rt_list *link) {
    return rt_container_of(link, struct bookie_direct_run, link);
}

static struct bookie_store *store_of(struct bookie_direct *direct) {
    return rt_container_of(direct, struct bookie_store, direct);
}

// RUNS

static struct bookie_direct_run *run_new(struct bookie_store *store, struct bookie_ledger *ledger) {
    struct bookie_direct *direct = &store->direct;
    struct bookie_direct_run *run = RT_NEW(struct bookie_direct_run);
    uint64_t previous =
        bookie_flush_is_under_way(store) ? store->flush.generation : store->state.generation;
    run->ledger = ledger;
    run->ledger_id = ledger->id;
    run->half = store->active;
    run->generation = bookie_direct_generation_after(previous);
    rt_list_push_back(&direct->queue, &run->link);
    direct->has_entries[run->half] = true;
    direct->run_count[run->half]++;
    return run;
}

static void run_slab_hold(struct bookie_direct_run *run, struct rt_slab *slab) {
    struct rt_slab **slabs = (void *)run->slabs.data;
    size_t count = run->slabs.size / sizeof(struct rt_slab *);
    if (count > 0 && slabs[count - 1] == slab) return;
    rt_slab_hold(slab);
    rt_buf_append(&run->slabs, RT_BYTES(&slab, sizeof(struct rt_slab *)));
}

void bookie_direct_add(struct bookie_store *store, struct bookie_direct_run *run,
                       struct bookie_ledger *ledger, int64_t entry, struct bookie_journal_op *op) {
    const struct bookie_cache_half *half = bookie_store_active(store);
    const struct bookie_cached_entry *cached =
        bookie_cache_find(bookie_cache_ledger(half, ledger->id), entry);
    const struct bookie_extent_item item = {entry, bookie_cache_body(half, cached)};
    if (!run || run->half != store->active || run->bytes >= RUN_BYTES) run = run_new(store, ledger);
    rt_buf_append(&run->items, RT_BYTES(&item, sizeof(item)));
    run_slab_hold(run, half->segments[cached->segment]);
    run->bytes += ENTRY_OVERHEAD + item.body.size;
    store->direct.queue_bytes += ENTRY_OVERHEAD + item.body.size;
    op->next = NULL;
    *(run->last_op ? &run->last_op->next : &run->first_op) = op;
    run->last_op = op;
    ledger->run = run;
    rt_flush_later(store->loop, &store->direct.turn_end);
}

static struct bookie_direct_run *run_dequeue(struct bookie_direct *direct) {
    struct bookie_direct_run *run = run_of_link(rt_list_pop_front(&direct->queue));
    direct->queue_bytes -= run->bytes;
    if (run->ledger->run == run) run->ledger->run = NULL;
    return run;
}

static void run_complete(struct bookie_direct_run *run, rt_err err) {
    struct bookie_journal_op *op = run->first_op;
    struct rt_slab **slabs = (void *)run->slabs.data;
    for (size_t i = 0; i < run->slabs.size / sizeof(struct rt_slab *); i++) rt_slab_drop(slabs[i]);
    rt_list_remove(&run->link);
    rt_buf_fini(&run->slabs);
    rt_buf_fini(&run->items);
    rt_free(run);
    for (struct bookie_journal_op *next; op; op = next) {
        next = op->next;
        op->next = NULL;
        op->done(op, err);
    }
}

// RUNS THAT CANNOT BE WRITTEN

static void on_run_flushed(struct bookie_flush_op *op, rt_err err) {
    run_complete(rt_container_of(op, struct bookie_direct_run, flush), err);
}

// Hands a run that cannot be written directly to the flush of its half of the write cache. That
// flush writes all entries not marked as placed. If it has already begun, it is still waiting for
// this run.
static void run_defer_to_flush(struct bookie_store *store, struct bookie_direct_run *run) {
    store->direct.run_count[run->half]--;
    if (store->failure) return run_complete(run, store->failure);
    rt_list_push_back(&store->direct.stranded, &run->link);
    run->flush.done = on_run_flushed;
    if (run->half == store->active) {
        rt_list_push_back(&store->flush_ops, &run->flush.link);
        bookie_flush_soon(store);
    } else {
        assert(store->flush.step == BOOKIE_FLUSH_DIRECT);
        rt_list_push_back(&store->flush.ops, &run->flush.link);
    }
}

rt_err bookie_store_await_flush(struct bookie_store *store, struct bookie_journal_op *op) {
    if (store->failure) return RT_EFAILED;
    struct bookie_direct_run *run = RT_NEW(struct bookie_direct_run);
    run->half = store->active;
    run->first_op = op;
    op->next = NULL;
    store->direct.run_count[run->half]++;
    run_defer_to_flush(store, run);
    return RT_OK;
}

static void batch_defer_to_flush(struct bookie_store *store, struct bookie_direct_batch *batch) {
    while (!rt_list_is_empty(&batch->runs))
        run_defer_to_flush(store, run_of_link(rt_list_pop_front(&batch->runs)));
}

void bookie_direct_fail_flush_waiters(struct bookie_store *store) {
    while (!rt_list_is_empty(&store->direct.stranded)) {
        struct bookie_direct_run *run = run_of_link(store->direct.stranded.next);
        rt_list_remove(&run->flush.link);
        run_complete(run, RT_ENOSPACE);
    }
}

// WRITING A BATCH

static void on_batch_written(struct rt_file_op *op, rt_err err);

static void batch_piece_write(struct bookie_store *store, size_t offset) {
    struct bookie_direct *direct = &store->direct;
    const struct bookie_direct_batch *batch = direct->writing;
    size_t size = batch->size - offset;
    direct->part =
        RT_BYTES(batch->memory + offset, size < direct->piece_bytes ? size : direct->piece_bytes);
    rt_file_write(&direct->file_op, batch->file->handle, batch->offset + offset, &direct->part, 1,
                  !rt_planted(store->planted_no_sync), on_batch_written);
}

// Returns the most bytes to write at once. Only a batch with a large entry is big enough to be
// split. Few simulations have one, so the simulator also splits at random.
static size_t write_size_max(const struct bookie_store *store) {
    if (rt_machine_chance(store->machine, "direct.pieces", PAGE_PIECES_PER_MILLION))
        return RT_FILE_ALIGN;
    bool is_large = store->direct.writing->size > BATCH_BYTES + RUN_BYTES;
    return is_large && store->direct.other_puts ? PIECE_BYTES : SIZE_MAX;
}

static void write_begin(struct bookie_store *store) {
    struct bookie_direct *direct = &store->direct;
    struct bookie_direct_batch *batch = direct->next;
    if (direct->writing || !batch || !batch->is_encoded) return;
    direct->next = NULL;
    if (batch->file->has_rest) {
        if (batch->half != batch->file->failed_half) batch->file->has_batch[batch->half] = false;
        return batch_defer_to_flush(store, batch);
    }
    direct->writing = batch;
    direct->piece_bytes = write_size_max(store);
    direct->other_puts = 0;
    batch_piece_write(store, 0);
}

// Called when a write of the batch ends. Starts writing the next batch, then completes this batch's
// operations. A third batch begins no earlier than the end of the turn, so `batch` is not reused
// meanwhile.
static void on_batch_written(struct rt_file_op *op, rt_err err) {
    struct bookie_direct *direct = rt_container_of(op, struct bookie_direct, file_op);
    struct bookie_store *store = store_of(direct);
    struct bookie_direct_batch *batch = direct->writing;
    size_t written = (size_t)(direct->part.data - batch->memory) + direct->part.size;
    if (!err && written < batch->size) return batch_piece_write(store, written);
    direct->writing = NULL;
    rt_flush_later(store->loop, &direct->turn_end);
    if (err) {
        bookie_direct_file_fail(store, batch, err);
        return batch_defer_to_flush(store, batch);
    }
    write_begin(store);
    batch->file->durable_end[batch->half] = batch->offset + batch->size;
    batch->file->synced_end = batch->offset + batch->size;
    bookie_watermark_report(store);
    store->stats.direct_bytes += batch->size;
    bookie_direct_set_locations(store, batch);
    while (!rt_list_is_empty(&batch->runs)) {
        direct->run_count[batch->half]--;
        run_complete(run_of_link(batch->runs.next), RT_OK);
    }
}

// BEGINNING A BATCH

static void on_batch_encoded(struct bookie_store *store) {
    struct bookie_direct_batch *batch = store->direct.next;
    batch->is_encoded = true;
    batch->file->end = batch->offset + batch->size;
    write_begin(store);
}

static void encode_run(struct rt_work *work) {
    struct bookie_direct *direct = rt_container_of(work, struct bookie_direct, work);
    bookie_direct_encode(store_of(direct), direct->next);
}

static void on_encode_done(struct rt_work *work) {
    struct bookie_direct *direct = rt_container_of(work, struct bookie_direct, work);
    on_batch_encoded(store_of(direct));
    rt_flush_later(store_of(direct)->loop, &direct->turn_end);
}

// Returns whether to encode the batch on a worker: only if it is likely to be compressed, which
// would block the loop for milliseconds. Plain copying is faster than a trip to a worker, which may
// be waiting for a disk.
static bool needs_worker(const struct bookie_store *store,
                         const struct bookie_direct_batch *batch) {
    if (!store->compress) return false;
    rt_list_each (link, &batch->runs) {
        if (bookie_compression_is_likely_to_shrink(&store->direct.compression,
                                                   run_of_link(link)->ledger_id))
            return true;
    }
    return false;
}

// Takes the oldest runs, and returns an upper bound of the size of the batch.
static size_t batch_fill(struct bookie_store *store, struct bookie_direct_batch *batch) {
    struct bookie_direct *direct = &store->direct;
    const struct bookie_direct_run *first = run_of_link(direct->queue.next);
    size_t size = 0;
    batch->half = first->half;
    batch->generation = first->generation;
    batch->is_encoded = false;
    do {
        struct bookie_direct_run *run = run_dequeue(direct);
        rt_list_push_back(&batch->runs, &run->link);
        size += run->bytes;
    } while (size < BATCH_BYTES && size < store->file_bytes_max / 2 &&
             !rt_list_is_empty(&direct->queue) &&
             run_of_link(direct->queue.next)->half == batch->half);
    return (size + RT_FILE_ALIGN - 1) / RT_FILE_ALIGN * RT_FILE_ALIGN;
}

// A batch of a quarter of a huge page or more gets whole huge pages.
static void batch_memory_reserve(struct bookie_store *store, struct bookie_direct_batch *batch,
                                 size_t size) {
    if (size <= batch->capacity) return;
    if (batch->slab) rt_slab_drop(batch->slab);
    size_t whole = (size < RUN_BYTES ? 2 * size : size + RUN_BYTES) + 2 * (size_t)RT_FILE_ALIGN;
    if (whole > RT_HUGE_PAGE / 2) whole += -whole % RT_HUGE_PAGE;
    batch->slab =
        rt_slab_get_huge(rt_loop_slabs(store->loop), whole - sizeof(struct rt_slab), NULL);
    size_t skipped = -(uintptr_t)batch->slab->data % RT_FILE_ALIGN;
    batch->memory = batch->slab->data + skipped;
    batch->capacity = batch->slab->capacity - RT_FILE_ALIGN;  // the same at any address
}

static void batch_begin(struct bookie_store *store) {
    struct bookie_direct *direct = &store->direct;
    struct bookie_direct_batch *batch = &direct->batches[direct->writing == &direct->batches[0]];
    size_t size = batch_fill(store, batch);
    batch->file = bookie_direct_file_choose(store, size);
    if (!batch->file) return batch_defer_to_flush(store, batch);
    batch->file->has_batch[batch->half] = true;
    batch->offset = batch->file->end;
    batch->generation = bookie_direct_generation(batch->generation, store->state.owner,
                                                 batch->file->id, batch->offset);
    batch_memory_reserve(store, batch, size);
    direct->next = batch;
    if (needs_worker(store, batch))
        return rt_work_submit(&direct->work, store->loop, encode_run, on_encode_done,
                              "store.direct");
    bookie_direct_encode(store, batch);
    on_batch_encoded(store);
}

static bool can_begin_batch(const struct bookie_direct *direct) {
    if (direct->next || rt_list_is_empty(&direct->queue)) return false;
    return !direct->writing || direct->queue_bytes >= AHEAD_BYTES;
}

// Returns whether all runs of the half being flushed are written, and the next batch does not
// target a file in which a write has failed. The flush of the failed batch must remove that file
// from the list of direct files; otherwise a replay could overwrite newer versions of its entries.
static bool is_frozen_half_written(const struct bookie_store *store) {
    const struct bookie_direct *direct = &store->direct;
    return direct->run_count[store->active ^ 1] == 0 &&
           !(direct->next && direct->next->file->has_rest);
}

static void on_loop_turn_end(struct rt_flush *turn_end) {
    struct bookie_direct *direct = rt_container_of(turn_end, struct bookie_direct, turn_end);
    struct bookie_store *store = store_of(direct);
    write_begin(store);
    while (can_begin_batch(direct)) batch_begin(store);
    void (*frozen_written)(struct bookie_store *) = direct->frozen_written;
    if (frozen_written && is_frozen_half_written(store)) {
        direct->frozen_written = NULL;
        frozen_written(store);
    }
    bookie_store_maybe_close(store);
}

// LIFE

void bookie_direct_init(struct bookie_store *store) {
    struct bookie_direct *direct = &store->direct;
    rt_list_init(&direct->queue);
    rt_list_init(&direct->stranded);
    rt_list_init(&direct->files);
    for (unsigned i = 0; i < 2; i++) rt_list_init(&direct->batches[i].runs);
    rt_flush_init(&direct->turn_end, on_loop_turn_end, "store.direct");
}

bool bookie_direct_is_idle(const struct bookie_store *store) {
    const struct bookie_direct *direct = &store->direct;
    return direct->run_count[0] == 0 && direct->run_count[1] == 0 && !direct->creation &&
           !direct->turn_end.queued && rt_list_is_empty(&direct->stranded);
}

void bookie_direct_memory_free(struct bookie_store *store) {
    struct bookie_direct *direct = &store->direct;
    if (direct->run_count[0] > 0 || direct->run_count[1] > 0) return;
    rt_buf_fini(&direct->scratch);
    for (unsigned i = 0; i < 2; i++) {
        struct bookie_direct_batch *batch = &direct->batches[i];
        rt_buf_fini(&batch->locations);
        if (batch->slab) rt_slab_drop(batch->slab);
        batch->slab = NULL;
        batch->memory = NULL;
        batch->capacity = 0;
    }
}

void bookie_direct_fini(struct bookie_store *store) {
    bookie_direct_memory_free(store);
    for (struct rt_list *link; (link = rt_list_pop_front(&store->direct.files));) {
        struct bookie_direct_file *file = rt_container_of(link, struct bookie_direct_file, link);
        if (file->handle) rt_file_close_now(file->handle);
        rt_free(file);
    }
}
