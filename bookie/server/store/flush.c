// The steps of a flush (flush.h) and their order. A step is started on the loop and ends in
// step_done(). The blocking flush at start-up (bookie_store_flush_now) runs the same steps in
// sequence.
#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"
#include "runtime/backoff.h"

#define THROTTLE_MAX_NS (50 * RT_NS_PER_MS)
#define OVERDRAFT_NS (100 * RT_NS_PER_MS)

enum { DEAD_FILE_MIN = 1 << 20 };  // bytes; dead data in smaller files is tolerated
enum { CHUNK_MAX = 4 * BOOKIE_CHUNK, HALF_CHUNKS_MIN = 4 };

static void step_done(struct bookie_flush *flush, rt_err err);

// STARTING A STEP

static void on_work(struct rt_work *work) {
    struct bookie_flush *flush = rt_container_of(work, struct bookie_flush, work);
    flush->err = bookie_flush_work(flush);
}

static void on_work_done(struct rt_work *work) {
    struct bookie_flush *flush = rt_container_of(work, struct bookie_flush, work);
    step_done(flush, flush->err);
}

static void on_file(struct rt_file_op *op, rt_err err) {
    step_done(rt_container_of(op, struct bookie_flush, file_op), err);
}

static void on_index(struct rt_kv_op *op, rt_err err) {
    step_done(rt_container_of(op, struct bookie_flush, kv_op), err);
}

static void on_task(struct rt_task *task) {
    struct bookie_flush *flush = rt_container_of(task, struct bookie_flush, task);
    step_done(flush, RT_OK);
}

// PACE. Writing all data at once would slow down the syncs of the journal, and on shared disks
// everything else. So a flush spreads its writes over half of flushInterval and keeps to the budget
// of the disk (pace.h). It is faster only if the other half of the write cache fills sooner.

static bool is_awaited(const struct bookie_flush *flush) {
    const struct bookie_store *store = flush->store;
    return flush->is_now || store->wants_room || store->closed || !rt_list_is_empty(&flush->ops) ||
           !rt_list_is_empty(&store->flush_ops) ||
           store->ledgers.dirty_count >= BOOKIE_DIRTY_LEDGERS_MAX;
}

// Written part of the data, in thousandths.
static uint64_t progress(const struct bookie_flush *flush) {
    uint64_t all = flush->filling.half->body_bytes + 1;
    return flush->written_bytes < all ? 1000 * flush->written_bytes / all : 1000;
}

static bool is_urgent(const struct bookie_flush *flush) {
    const struct bookie_cache_half *active = bookie_store_active(flush->store);
    uint64_t filled = 1000 * active->used_bytes / active->limit_bytes;
    return is_awaited(flush) || progress(flush) < filled + filled / 2;
}

// How long to wait before the next write; 0: continue now.
static uint64_t pause_ns(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    if (is_urgent(flush)) return 0;
    uint64_t due_ns =
        flush->started_ns + store->flush_ms * RT_NS_PER_MS / 2 * progress(flush) / 1000;
    uint64_t now_ns = rt_loop_clock(store->loop);
    return due_ns > now_ns ? due_ns - now_ns : bookie_pace_wait_ns(&store->pace, now_ns);
}

// Returns false if there is nothing to wait for.
static bool pause_for(struct bookie_flush *flush, uint64_t ns) {
    if (ns) rt_timer_after(&flush->pause, ns < THROTTLE_MAX_NS ? ns : THROTTLE_MAX_NS);
    return ns;
}

static void on_pause(struct rt_timer *timer) {
    struct bookie_flush *flush = rt_container_of(timer, struct bookie_flush, pause);
    if (bookie_flush_waits_for_space(flush->store)) {
        bookie_direct_fail_flush_waiters(flush->store);
        step_done(flush, RT_OK);
    } else if (!pause_for(flush, pause_ns(flush))) {
        bookie_flush_step_start(flush);
    }
}

static void on_locked(struct bookie_index_waiter *waiter) {
    struct bookie_flush *flush = rt_container_of(waiter, struct bookie_flush, waiter);
    step_done(flush, RT_OK);
}

static void on_direct_written(struct bookie_store *store) {
    step_done(&store->flush, RT_OK);
}

// A sync of the journal waits for all of a write. Under steady adds each write becomes urgent, so
// writes are large only if the flush also needs clearly more than the budget of the disk.
static void part_set(struct bookie_flush *flush) {
    const struct bookie_pace *pace = &flush->store->pace;
    uint64_t now_ns = flush->write_begun_ns = rt_loop_clock(flush->store->loop);
    bool is_behind = is_urgent(flush) && bookie_pace_wait_ns(pace, now_ns) > OVERDRAFT_NS;
    bool is_large = is_behind || is_awaited(flush);
    size_t size_max = is_large ? SIZE_MAX : bookie_pace_write_bytes(pace, now_ns);
    flush->part = bookie_appender_piece(&flush->appender, size_max);
}

static void starved_report(struct bookie_store *store, bool is_starved) {
    if (store->is_starved == is_starved) return;
    store->is_starved = is_starved;
    if (store->events->starved) store->events->starved(store->events, is_starved);
}

void bookie_flush_step_start(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    switch (flush->step) {
    case BOOKIE_FLUSH_DIRECT: store->direct.frozen_written = on_direct_written; return;
    case BOOKIE_FLUSH_OPEN:
    case BOOKIE_FLUSH_FILL:
    case BOOKIE_FLUSH_NAME:
    case BOOKIE_FLUSH_UNDO:
    case BOOKIE_FLUSH_EXTENTS:
    case BOOKIE_FLUSH_CLEAR:
        rt_work_submit(&flush->work, store->loop, on_work, on_work_done, "store.flush");
        return;
    case BOOKIE_FLUSH_WRITE:
        part_set(flush);
        rt_file_write(&flush->file_op, flush->appender.file,
                      flush->appender.written + flush->appender.sent, &flush->part, 1, false,
                      on_file);
        return;
    case BOOKIE_FLUSH_SYNC: rt_file_sync(&flush->file_op, flush->appender.file, on_file); return;
    case BOOKIE_FLUSH_WAIT:
    case BOOKIE_FLUSH_HELD:
        rt_timer_retry(&flush->pause, RT_RETRY_NORMAL);
        starved_report(store, true);
        bookie_store_maybe_close(store);
        return;
    case BOOKIE_FLUSH_LOCK:
        flush->waiter.run = on_locked;
        bookie_index_lock(store, &flush->waiter);
        return;
    case BOOKIE_FLUSH_RECORDS:
    case BOOKIE_FLUSH_SETTLE: rt_defer(store->loop, &flush->task); return;
    case BOOKIE_FLUSH_INDEX:
        bookie_index_commit(store, &flush->kv_op, flush->batch, on_index);
        return;
    case BOOKIE_FLUSH_IDLE: break;
    }
    rt_panic("flush step %d cannot be started", (int)flush->step);
}

// ORDER OF THE STEPS

static void file_enter(struct bookie_flush *flush) {
    uint64_t size = flush->file_is_new ? 0 : flush->appender.written;
    const struct bookie_flush_file file = {
        .id = flush->appender.id, .dir = flush->dir, .size_before = size, .size = size};
    bookie_flush_file_add(flush, &file);
    flush->has_file = true;
}

// If less than half of the file is live, it is left to compaction, which needs a file that is not
// being written.
static bool is_mostly_dead(const struct bookie_store *store, const struct bookie_dir *dir) {
    const struct bookie_file *file = bookie_files_find(&store->files, dir->file_id);
    return file && file->record.size >= DEAD_FILE_MIN &&
           file->record.live_bytes < file->record.size / 2;
}

// The flush owns the directory's file handle until it ends.
static enum bookie_flush_step file_begin(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    const struct bookie_dir *dir = bookie_flush_dir(flush);
    flush->file_is_new = flush->has_file || dir->file_size == 0 ||
                         dir->file_size >= store->file_bytes_max || is_mostly_dead(store, dir);
    if (flush->file_is_new) flush->appender.id = store->state.next_file++;
    return BOOKIE_FLUSH_OPEN;
}

enum bookie_flush_step bookie_flush_dir_begin(struct bookie_flush *flush) {
    int dir = bookie_dirs_pick_for_flush(flush->store);
    if (dir < 0) return BOOKIE_FLUSH_WAIT;
    flush->dir = (unsigned)dir;
    flush->file_count = 0;
    flush->written_bytes = 0;
    flush->has_file = false;
    struct bookie_cache_half *frozen = bookie_store_frozen(flush->store);
    bookie_flush_fill_begin(flush, frozen);
    return file_begin(flush);
}

enum bookie_flush_step bookie_flush_write_begin(struct bookie_flush *flush) {
    bool has_entries = bookie_cache_has_unplaced(bookie_store_frozen(flush->store));
    return has_entries ? bookie_flush_dir_begin(flush) : BOOKIE_FLUSH_LOCK;
}

static enum bookie_flush_step opened(struct bookie_flush *flush) {
    struct bookie_dir *dir = bookie_flush_dir(flush);
    if (!flush->has_file && dir->file && dir->file != flush->appender.file) {
        bookie_handle_close_later(flush->store, dir->file);  // the old file is full
    }
    dir->file = NULL;
    file_enter(flush);
    return BOOKIE_FLUSH_FILL;
}

static enum bookie_flush_step filled(struct bookie_flush *flush) {
    return flush->appender.used > 0 ? BOOKIE_FLUSH_WRITE : BOOKIE_FLUSH_SYNC;
}

static enum bookie_flush_step wrote(struct bookie_flush *flush) {
    (void)bookie_store_pace_background_work(flush->store,
                                            flush->write_begun_ns);  // pause_ns() asks again
    flush->written_bytes += flush->part.size;
    if (!bookie_appender_wrote(&flush->appender, flush->part.size)) return BOOKIE_FLUSH_WRITE;
    flush->files[flush->file_count - 1].size = flush->appender.written;
    bool has_end = flush->filling.file_is_full || flush->filling.has_ended;
    return has_end ? BOOKIE_FLUSH_SYNC : BOOKIE_FLUSH_FILL;
}

static enum bookie_flush_step file_ended(struct bookie_flush *flush) {
    if (!flush->filling.has_ended) return file_begin(flush);
    struct bookie_dir *dir = bookie_flush_dir(flush);
    dir->file = flush->appender.file;
    dir->file_id = flush->appender.id;
    flush->appender.file = NULL;
    return BOOKIE_FLUSH_LOCK;
}

static enum bookie_flush_step undone(struct bookie_flush *flush) {
    // The previous file of the directory is unchanged, but no longer written.
    struct bookie_dir *dir = bookie_flush_dir(flush);
    dir->file_size = 0;
    flush->file_count = 0;
    return bookie_flush_dir_begin(flush);
}

static enum bookie_flush_step cleared(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    for (unsigned i = 0; i < store->dir_count; i++) store->dirs[i].space = flush->spaces[i];
    bookie_cache_spares_move(&flush->garbage, bookie_store_active(store));
    return BOOKIE_FLUSH_IDLE;
}

static enum bookie_flush_step next_step(struct bookie_flush *flush) {
    switch (flush->step) {
    case BOOKIE_FLUSH_DIRECT: return bookie_flush_write_begin(flush);
    case BOOKIE_FLUSH_OPEN: return opened(flush);
    case BOOKIE_FLUSH_FILL: return filled(flush);
    case BOOKIE_FLUSH_WRITE: return wrote(flush);
    case BOOKIE_FLUSH_SYNC: return flush->file_is_new ? BOOKIE_FLUSH_NAME : file_ended(flush);
    case BOOKIE_FLUSH_NAME: return file_ended(flush);
    case BOOKIE_FLUSH_UNDO: return undone(flush);
    case BOOKIE_FLUSH_WAIT: return bookie_flush_dir_begin(flush);
    case BOOKIE_FLUSH_HELD: return BOOKIE_FLUSH_LOCK;
    case BOOKIE_FLUSH_LOCK: bookie_flush_records_begin(flush); return BOOKIE_FLUSH_RECORDS;
    case BOOKIE_FLUSH_RECORDS:
        return bookie_flush_records(flush) ? BOOKIE_FLUSH_EXTENTS : BOOKIE_FLUSH_RECORDS;
    case BOOKIE_FLUSH_EXTENTS: return BOOKIE_FLUSH_INDEX;
    case BOOKIE_FLUSH_INDEX: bookie_flush_indexed(flush); return BOOKIE_FLUSH_SETTLE;
    case BOOKIE_FLUSH_SETTLE:
        return bookie_flush_settle(flush) ? BOOKIE_FLUSH_CLEAR : BOOKIE_FLUSH_SETTLE;
    case BOOKIE_FLUSH_CLEAR: return cleared(flush);
    case BOOKIE_FLUSH_IDLE: break;
    }
    rt_panic("flush step %d has no end", (int)flush->step);
}

void bookie_flush_ops_answer(struct rt_list *ops, rt_err err) {
    for (struct rt_list *link; (link = rt_list_pop_front(ops));) {
        struct bookie_flush_op *op = rt_container_of(link, struct bookie_flush_op, link);
        op->done(op, err);
    }
}

static void flush_ended(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    uint64_t took_ns = rt_loop_clock(store->loop) - flush->started_ns;
    struct rt_list ops;
    rt_list_init(&ops);
    rt_list_splice(&ops, &flush->ops);
    bookie_flush_ops_answer(&ops, RT_OK);
    bool wanted_room = store->wants_room;
    store->wants_room = false;
    if (wanted_room && !flush->is_now) store->events->drained(store->events);
    if (flush->is_now) return;
    starved_report(store, false);
    if (!rt_list_is_empty(&store->flush_ops)) bookie_flush_soon(store);
    // The interval is counted from start to start, but half of it always lies between flushes.
    uint64_t interval_ns = store->flush_ms * RT_NS_PER_MS;
    uint64_t counted_ns = took_ns < interval_ns / 2 ? took_ns : interval_ns / 2;
    if (interval_ns > 0 && !rt_timer_is_armed(&store->flush_timer) && !store->closed)
        rt_timer_after(&store->flush_timer, interval_ns - counted_ns);
    if (!store->closed) bookie_flush_arm_spares_timer(store);
    bookie_store_maybe_close(store);
}

static const char *const step_whats[] = {
    [BOOKIE_FLUSH_OPEN] = "opening a ledger file",
    [BOOKIE_FLUSH_WRITE] = "writing a ledger file",
    [BOOKIE_FLUSH_SYNC] = "syncing a ledger file",
    [BOOKIE_FLUSH_NAME] = "syncing a ledger directory",
    [BOOKIE_FLUSH_INDEX] = "writing the index",
    [BOOKIE_FLUSH_WAIT] = "every ledger directory is full",
    [BOOKIE_FLUSH_HELD] = "there is no disk space for the index",
    [BOOKIE_FLUSH_CLEAR] = "",
};

// After a failure nothing is flushed any more. The frozen half remains readable.
static void flush_failed(struct bookie_flush *flush, rt_err err) {
    struct bookie_store *store = flush->store;
    if (flush->step == BOOKIE_FLUSH_INDEX) {
        bookie_index_unlock(store);
    } else if (flush->step < BOOKIE_FLUSH_UNDO) {
        bookie_flush_dir(flush)->has_failed = true;
    }
    const char *what = step_whats[flush->step];
    if (flush->appender.file) bookie_handle_close_later(store, flush->appender.file);
    flush->appender.file = NULL;
    flush->step = BOOKIE_FLUSH_IDLE;
    bookie_flush_ops_answer(&flush->ops, err);
    bookie_store_fail(store, err, what);
    bookie_store_maybe_close(store);
}

static bool has_no_space(const struct bookie_flush *flush, rt_err err) {
    return err == RT_ENOSPACE && flush->step < BOOKIE_FLUSH_UNDO;
}

// A failed directory is no longer written if another one works. Its flushed entries can still be
// read.
static bool is_given_up(struct bookie_flush *flush, rt_err err) {
    if (err != RT_EIO || flush->step >= BOOKIE_FLUSH_UNDO) return false;
    return bookie_dirs_have_other(flush->store, flush->dir);
}

static void dir_leave(struct bookie_flush *flush, rt_err err) {
    struct bookie_dir *dir = bookie_flush_dir(flush);
    if (err == RT_ENOSPACE) {
        rt_log_warn("store", "no disk space for a flush dir=%s", dir->given);
        dir->has_no_space = true;
        dir->no_space_ns = rt_loop_clock(flush->store->loop);
    } else {
        rt_log_error("store", "ledger directory failed and gets no more entries dir=%s at=\"%s\"",
                     dir->given, step_whats[flush->step]);
        dir->has_failed = true;
    }
    if (!flush->appender.file) flush->appender.file = dir->file;
    dir->file = NULL;
    flush->step = BOOKIE_FLUSH_UNDO;
}

// After a crash the batch may be in the index all the same. That is harmless, because the files
// that it refers to are durable.
static void index_wait(struct bookie_flush *flush) {
    if (!flush->store->is_starved) rt_log_warn("store", "no disk space for the index");
    bookie_index_unlock(flush->store);
    flush->step = BOOKIE_FLUSH_HELD;
}

// Goes to the next step. Returns whether the caller has to start it.
static bool step_move(struct bookie_flush *flush, rt_err err) {
    enum bookie_flush_step ended = flush->step;
    if (has_no_space(flush, err) || is_given_up(flush, err)) {
        dir_leave(flush, err);
    } else if (err == RT_ENOSPACE && ended == BOOKIE_FLUSH_INDEX) {
        index_wait(flush);
    } else if (err) {
        flush_failed(flush, err);
        return false;
    } else {
        flush->step = next_step(flush);
    }
    if (flush->step == BOOKIE_FLUSH_IDLE) {
        flush_ended(flush);
        return false;
    }
    bool writes_more = ended == BOOKIE_FLUSH_WRITE &&
                       (flush->step == BOOKIE_FLUSH_FILL || flush->step == BOOKIE_FLUSH_WRITE);
    return !(writes_more && pause_for(flush, pause_ns(flush)));
}

static void step_done(struct bookie_flush *flush, rt_err err) {
    if (step_move(flush, err)) bookie_flush_step_start(flush);
}

// THE BLOCKING FLUSH

// Runs one step, blocking. At start-up no other operation changes the index, and the flush does not
// wait for space.
static rt_err step_now(struct bookie_flush *flush) {
    if (bookie_flush_waits_for_space(flush->store)) return RT_ENOSPACE;
    if (flush->step == BOOKIE_FLUSH_LOCK) {
        assert(!flush->store->index_locked);
        flush->store->index_locked = true;
        return RT_OK;
    }
    if (flush->step == BOOKIE_FLUSH_RECORDS || flush->step == BOOKIE_FLUSH_SETTLE) return RT_OK;
    if (flush->step == BOOKIE_FLUSH_WRITE) part_set(flush);
    return bookie_flush_work(flush);
}

rt_err bookie_store_flush_now(struct bookie_store *store, struct rt_why *why) {
    struct bookie_flush *flush = &store->flush;
    assert(flush->step == BOOKIE_FLUSH_IDLE && rt_list_is_empty(&store->flush_ops));
    if (store->failure) return rt_why_set(why, store->failure, "an earlier flush has failed");
    if (!bookie_flush_is_needed(store)) return RT_OK;
    bookie_flush_begin(flush, true);
    rt_err err = RT_OK;
    while (flush->step != BOOKIE_FLUSH_IDLE) {
        const char *what = step_whats[flush->step];
        err = step_now(flush);
        if (err && !has_no_space(flush, err)) rt_why_write(why, "%s: %s", what, rt_err_text(err));
        (void)step_move(flush, err);  // a blocking flush runs the step itself
    }
    flush->is_now = false;
    store->wants_room = false;
    return store->failure ? err : RT_OK;
}

// LIFE

// Each chunk costs several switches between threads, so chunks grow with the write cache.
static size_t chunk_bytes_of(const struct bookie_store *store) {
    size_t wanted = store->halves[0].limit_bytes / HALF_CHUNKS_MIN, size = BOOKIE_CHUNK;
    while (size < CHUNK_MAX && 2 * size <= wanted) size *= 2;
    return size;
}

void bookie_flush_init(struct bookie_store *store) {
    struct bookie_flush *flush = &store->flush;
    *flush = (struct bookie_flush){.store = store};
    bookie_appender_init(&flush->appender, chunk_bytes_of(store));
    flush->spaces = rt_alloc_zero(store->dir_count, sizeof(*flush->spaces));
    for (unsigned i = 0; i < store->dir_count; i++) flush->spaces[i] = store->dirs[i].space;
    flush->batch = rt_kv_batch_new(store->kv);
    rt_list_init(&flush->ops);
    rt_task_init(&flush->task, on_task, "store.flush");
    rt_timer_init(&flush->pause, store->loop, on_pause, "store.flush");
    bookie_flush_start_init(store);
}

void bookie_flush_fini(struct bookie_store *store) {
    struct bookie_flush *flush = &store->flush;
    bookie_appender_fini(&flush->appender);
    rt_kv_batch_free(flush->batch);
    rt_buf_fini(&flush->record);
    rt_buf_fini(&flush->locations);
    rt_buf_fini(&flush->filling.scratch);
    rt_free(flush->filling.items);
    rt_free(flush->files);
    rt_free(flush->spaces);
}
