// Compaction of a ledger file. Its steps: OPEN, then COPY and WRITE until the end of the file,
// SYNC, NAME, LOCK, EXTENTS, INDEX. An error before INDEX leads to UNDO, which restores the
// previous state.
//
// Live extents are found by reading the file from the start. After the first damage, or if that
// walk has found too few, the locations of the others are taken from the index.
#include "bookie/server/store/compaction.h"

#include <assert.h>
#include <stdlib.h>

#include "bookie/server/store/extent_scan.h"
#include "bookie/server/store/live_extents.h"
#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

enum { STEP_BYTES = 1 << 20, MARGIN_BYTES = 32 << 20 };

enum compaction_step { OPEN, COPY, WRITE, SYNC, NAME, LOCK, EXTENTS, INDEX, UNDO };

// A copied extent: its old and new location.
struct moved {
    struct bookie_location from, to;
};

struct bookie_compaction {
    struct bookie_store *store;
    struct bookie_compact_op *op;
    enum compaction_step step;
    struct bookie_file *source;
    struct bookie_extent_scan scan;
    struct bookie_live_extents live;  // once the walk has failed
    uint64_t live_expected;           // bytes, at the start
    size_t walked, walked_passed;     // extents in `moved`: from the walk; passed by `live`
    bool has_walk, has_ended, out_is_new;
    unsigned dir;
    struct bookie_appender appender;
    uint64_t size_before, live_moved;
    uint64_t space_needed;  // 0: the disks are not full
    struct rt_buf moved;    // of struct moved
    uint64_t paced_bytes, seen_before, step_begun_ns;
    struct rt_kv_batch *batch;
    rt_err err;  // reason for UNDO
    struct rt_work work;
    rt_err work_err;
    struct rt_file_op file_op;
    struct rt_bytes part;
    struct rt_kv_op kv_op;
    struct rt_timer pause;
    struct bookie_index_waiter waiter;
};

static void step_start(struct bookie_compaction *c);
static void step_done(struct bookie_compaction *c, rt_err err);

// SELECTING FILES

static bool is_written_to(const struct bookie_store *store, uint64_t id) {
    for (unsigned i = 0; i < store->dir_count; i++) {
        if (store->dirs[i].file_size > 0 && store->dirs[i].file_id == id) return true;
    }
    for (unsigned i = 0; i < store->flush.file_count; i++) {
        if (bookie_flush_is_under_way(store) && store->flush.files[i].id == id) return true;
    }
    if (bookie_state_lists(&store->state, id)) return true;
    return store->compacting.out_size > 0 && store->compacting.out_id == id;
}

static unsigned live_percent(const struct bookie_file *file) {
    uint64_t size = file->record.size > 0 ? file->record.size : 1;
    return (unsigned)(file->record.live_bytes * 100 / size);
}

// A direct file can be compacted after the flush that removes it from the list.
static void mostly_dead_direct_files_retire(struct bookie_store *store, unsigned live_percent_max) {
    rt_list_each (link, &store->direct.files) {
        struct bookie_direct_file *direct = rt_container_of(link, struct bookie_direct_file, link);
        const struct bookie_file *file = bookie_files_find(&store->files, direct->id);
        if (direct->is_retired || file->record.size == BOOKIE_FILE_HEADER) continue;
        direct->is_retired = live_percent(file) <= live_percent_max;
        if (direct->is_retired) bookie_flush_soon(store);
    }
    bookie_direct_files_end_unusable(store);
}

// Files that are being written cannot be compacted, and at a low write rate would keep up to
// file_bytes_max of dead data for a long time. So if most of such a file is dead, the next flush or
// compaction begins a new one.
static void mostly_dead_files_end(struct bookie_store *store, unsigned live_percent_max) {
    const struct bookie_file *out = bookie_files_find(&store->files, store->compacting.out_id);
    if (out && !store->compacting.running && live_percent(out) <= live_percent_max)
        store->compacting.out_size = 0;
    if (bookie_flush_is_under_way(store)) return;  // the flush uses the files, and ends soon
    for (unsigned i = 0; i < store->dir_count; i++) {
        struct bookie_dir *dir = &store->dirs[i];
        const struct bookie_file *file = bookie_files_find(&store->files, dir->file_id);
        if (dir->file_size == 0 || !file || live_percent(file) > live_percent_max) continue;
        dir->file_size = 0;
        if (dir->file) bookie_handle_close_later(store, dir->file);
        dir->file = NULL;
    }
}

unsigned bookie_store_compactable(struct bookie_store *store, unsigned live_percent_max,
                                  uint64_t *files, unsigned count_max) {
    unsigned count = 0;
    mostly_dead_files_end(store, live_percent_max);
    mostly_dead_direct_files_retire(store, live_percent_max);
    for (unsigned percent = 0; percent <= live_percent_max && count < count_max; percent++) {
        for (size_t i = 0; i < store->files.count && count < count_max; i++) {
            const struct bookie_file *file = store->files.items[i];
            if (live_percent(file) != percent) continue;
            if (file->is_damaged && file->record.live_bytes > 0) continue;
            if (!is_written_to(store, file->record.id)) files[count++] = file->record.id;
        }
    }
    return count;
}

bool bookie_store_retirement_advance(struct bookie_store *store) {
    bool has_retired = false;
    if (store->failure || store->closed || store->is_starved) return false;
    rt_list_each (link, &store->direct.files)
        has_retired |= rt_container_of(link, struct bookie_direct_file, link)->is_retired;
    if (!has_retired) return false;
    bookie_direct_files_end_unusable(store);
    bookie_flush_soon(store);
    return true;
}

// WORKERS

static rt_err space_check_now(const struct bookie_compaction *c) {
    struct rt_disk_space space;
    if (c->space_needed == 0) return RT_OK;
    rt_err err = rt_dir_space_now(c->store->machine, c->store->dirs[c->dir].path, &space);
    return !err && space.free_bytes < c->space_needed ? RT_ENOSPACE : err;
}

static rt_err open_now(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    const struct bookie_file_record *source = &c->source->record;
    char *path = bookie_file_path(store->dirs[source->dir].path, source->id);
    c->has_walk = true;
    rt_err err = bookie_extent_scan_open_now(&c->scan, store->machine, store->kv, path,
                                             store->state.owner, source->id, source->size);
    rt_free(path);
    if (!err) err = space_check_now(c);
    if (err) return err;
    const char *directory = store->dirs[c->dir].path;
    if (!c->out_is_new) {
        return bookie_appender_resume_now(&c->appender, store->machine, directory, c->appender.id,
                                          c->size_before);
    }
    return bookie_appender_create_now(&c->appender, store->machine, directory, store->state.owner,
                                      c->appender.id);
}

static void extent_take(struct bookie_compaction *c) {
    struct moved moved = {.from =
                              bookie_location_of(&c->scan.head, c->scan.file_id, c->scan.offset)};
    moved.to = moved.from;
    moved.to.file = c->appender.id;
    moved.to.offset = bookie_appender_offset(&c->appender);
    rt_buf_append(&c->moved, RT_BYTES(&moved, sizeof(moved)));
    rt_buf_clear(&c->appender.extent);
    rt_buf_append(&c->appender.extent, rt_buf_bytes(&c->scan.stored));
    c->appender.taken = 0;
}

// Copies a damaged extent unchanged, on pages of its own, so that a walk finds the extent that
// follows it.
static void damaged_take(struct bookie_compaction *c) {
    static const uint8_t zeroes[RT_FILE_ALIGN];
    bookie_appender_pad(&c->appender);
    extent_take(c);
    size_t behind = c->appender.extent.size % RT_FILE_ALIGN;
    if (behind > 0) rt_buf_append(&c->appender.extent, RT_BYTES(zeroes, RT_FILE_ALIGN - behind));
    c->op->damaged_extents++;
}

// Both the walk and `live` go by ascending offset.
static bool was_walked(struct bookie_compaction *c, const struct bookie_location *location) {
    const struct moved *moved = (const void *)c->moved.data;
    while (c->walked_passed < c->walked && moved[c->walked_passed].from.offset < location->offset)
        c->walked_passed++;
    return c->walked_passed < c->walked && moved[c->walked_passed].from.offset == location->offset;
}

// RT_ECORRUPT: a damaged live extent. RT_EAGAIN: the search of the index has not ended.
static rt_err extent_next_now(struct bookie_compaction *c) {
    const struct bookie_location *location;
    if (!c->live.has_begun) {
        rt_err err = bookie_extent_scan_next_now(&c->scan);
        const bool has_missed = err == RT_ENOTFOUND && c->scan.live_bytes < c->live_expected;
        if (err != RT_ECORRUPT && err != RT_EIO && !has_missed) return err;
        c->walked = c->moved.size / sizeof(struct moved);
        bookie_live_extents_begin(&c->live, c->store->kv, c->scan.file_id);
    }
    rt_err err = bookie_live_extents_next_now(&c->live, &location);
    while (!err && was_walked(c, location)) err = bookie_live_extents_next_now(&c->live, &location);
    if (err) return err == RT_ECORRUPT ? RT_EIO : err;  // an error of the index, not of the file
    return bookie_extent_scan_read_now(&c->scan, location);
}

// Copies extents until the chunk is full, STEP_BYTES were read, or the file ends.
static rt_err copy_now(struct bookie_compaction *c) {
    uint64_t stop = c->scan.seen_bytes + STEP_BYTES;
    while (!bookie_appender_take(&c->appender)) {
        if (c->scan.seen_bytes >= stop) return RT_OK;
        rt_err err = extent_next_now(c);
        if (err == RT_EAGAIN) return RT_OK;
        if (err == RT_ENOTFOUND) {
            c->has_ended = true;
            bookie_appender_pad(&c->appender);
            return RT_OK;
        }
        if (err && err != RT_ECORRUPT) return err;
        if (err)
            damaged_take(c);
        else if (c->scan.is_live)
            extent_take(c);
    }
    return RT_OK;
}

// Adds the copied extents to the batch, except for those that were deleted meanwhile. Runs with the
// index lock.
static rt_err extents_now(struct bookie_compaction *c) {
    const struct moved *moved = (const void *)c->moved.data;
    for (size_t i = 0; i < c->moved.size / sizeof(*moved); i++) {
        const struct bookie_location *from = &moved[i].from;
        struct bookie_location now;
        rt_err err = bookie_index_extent_now(c->store->kv, from->ledger, from->first,
                                             from->generation, &now);
        if (err == RT_ENOTFOUND) continue;
        if (err) return err;
        if (now.file != from->file || now.offset != from->offset) continue;
        bookie_index_put_extent(c->batch, &moved[i].to);
        c->live_moved += BOOKIE_EXTENT_HEADER + (uint64_t)from->stored_size;
        c->op->copied_extents++;
    }
    if (c->has_walk) bookie_extent_scan_close_now(&c->scan);
    c->has_walk = false;
    return RT_OK;
}

static void undo_now(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    const char *directory = store->dirs[c->dir].path;
    if (c->appender.file) {
        rt_file_close_now(c->appender.file);
        c->appender.file = NULL;
        char *path = bookie_file_path(directory, c->appender.id);
        struct rt_file *file = NULL;
        rt_err err;
        if (c->out_is_new) {
            err = rt_path_remove_now(store->machine, path);
            if (!err) err = rt_dir_sync_now(store->machine, directory);
        } else {
            err = rt_file_open_now(store->machine, path, RT_FILE_WRITE, &file, NULL);
            if (!err) err = rt_file_truncate_now(file, c->size_before);
            if (file) rt_file_close_now(file);
        }
        if (err) {
            rt_log_warn("store",
                        "cannot remove the output of an interrupted compaction path=%s err=%s",
                        path, rt_err_name(err));
        }
        rt_free(path);
    }
    if (c->has_walk) bookie_extent_scan_close_now(&c->scan);
    c->has_walk = false;
}

static void on_work(struct rt_work *work) {
    struct bookie_compaction *c = rt_container_of(work, struct bookie_compaction, work);
    c->work_err = RT_OK;
    if (c->step == OPEN) c->work_err = open_now(c);
    if (c->step == COPY) c->work_err = copy_now(c);
    if (c->step == NAME) {
        c->work_err = rt_dir_sync_now(c->store->machine, c->store->dirs[c->dir].path);
    }
    if (c->step == EXTENTS) c->work_err = extents_now(c);
    if (c->step == UNDO) undo_now(c);
}

// STEPS

static void on_worked(struct rt_work *work) {
    struct bookie_compaction *c = rt_container_of(work, struct bookie_compaction, work);
    step_done(c, c->work_err);
}

static void on_file(struct rt_file_op *op, rt_err err) {
    step_done(rt_container_of(op, struct bookie_compaction, file_op), err);
}

static void on_index(struct rt_kv_op *op, rt_err err) {
    step_done(rt_container_of(op, struct bookie_compaction, kv_op), err);
}

static void on_locked(struct bookie_index_waiter *waiter) {
    step_done(rt_container_of(waiter, struct bookie_compaction, waiter), RT_OK);
}

static void on_pause(struct rt_timer *timer) {
    step_start(rt_container_of(timer, struct bookie_compaction, pause));
}

static void step_start(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    c->step_begun_ns = rt_loop_clock(store->loop);
    switch (c->step) {
    case OPEN:
    case COPY:
    case NAME:
    case EXTENTS:
    case UNDO: rt_work_submit(&c->work, store->loop, on_work, on_worked, "store.compact"); return;
    case WRITE:
        c->part = bookie_appender_piece(&c->appender,
                                        bookie_pace_write_bytes(&store->pace, c->step_begun_ns));
        rt_file_write(&c->file_op, c->appender.file, c->appender.written + c->appender.sent,
                      &c->part, 1, false, on_file);
        return;
    case SYNC: rt_file_sync(&c->file_op, c->appender.file, on_file); return;
    case LOCK:
        c->waiter.run = on_locked;
        bookie_index_lock(store, &c->waiter);
        return;
    case INDEX: bookie_index_commit(store, &c->kv_op, c->batch, on_index); return;
    }
}

// THE INDEX

static bool has_output(const struct bookie_compaction *c) {
    return c->moved.size > 0;
}

// The output file must be in the table before the batch is written, because a read may find its
// extents before the loop learns that the batch is durable.
static void index_locked(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    const struct bookie_file_record record = {.id = c->appender.id, .dir = c->dir};
    c->batch = rt_kv_batch_new(store->kv);
    if (has_output(c) && !bookie_files_find(&store->files, record.id))
        bookie_files_add(&store->files, &record);
}

static void batch_finish(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    if (store->flushed_end.file == c->source->record.id) store->flushed_end.file = 0;
    bookie_index_delete_file(c->batch, c->source->record.id);
    bookie_index_put_state(c->batch, &store->state);
    if (!has_output(c)) return;
    struct bookie_file_record record = bookie_files_find(&store->files, c->appender.id)->record;
    record.size = c->appender.written;
    record.live_bytes += c->live_moved;
    bookie_index_put_file(c->batch, &record);
}

static void indexed(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    struct bookie_file *source = c->source;
    if (has_output(c)) {
        struct bookie_file *out = bookie_files_find(&store->files, c->appender.id);
        out->record.size = c->appender.written;
        out->record.live_bytes += c->live_moved;
        bool is_full = out->record.size >= store->file_bytes_max;
        store->compacting.out_id = out->record.id;
        store->compacting.out_dir = c->dir;
        store->compacting.out_size = is_full ? 0 : out->record.size;
    }
    c->op->copied_bytes = c->live_moved;
    c->op->freed_bytes = source->record.size;
    if (c->op->damaged_extents > 0)
        rt_log_error(
            "store",
            "compaction has copied damaged extents unchanged file=%016llx to=%016llx count=%llu",
            (unsigned long long)source->record.id, (unsigned long long)c->appender.id,
            (unsigned long long)c->op->damaged_extents);
    bookie_files_take(&store->files, source);
    rt_list_push_back(&store->doomed, &source->list);
    bookie_index_unlock(store);
    bookie_files_remove_obsolete(store);
}

// AFTER THE LAST STEP

static void ended(struct bookie_compaction *c, rt_err err) {
    struct bookie_store *store = c->store;
    struct bookie_compact_op *op = c->op;
    if (c->appender.file) bookie_handle_close_later(store, c->appender.file);
    c->appender.file = NULL;
    if (c->has_walk) bookie_extent_scan_close_now(&c->scan);
    bookie_live_extents_fini(&c->live);
    bookie_appender_fini(&c->appender);
    if (c->batch) rt_kv_batch_free(c->batch);
    rt_buf_fini(&c->moved);
    rt_timer_cancel(&c->pause);
    rt_free(c);
    store->compacting.running = NULL;
    op->done(op, err);
    bookie_store_maybe_close(store);
}

static enum compaction_step next_step(struct bookie_compaction *c) {
    switch (c->step) {
    case OPEN: return COPY;
    case COPY:
        // If no extent is live, the output file is not needed.
        if (c->has_ended && !has_output(c)) return UNDO;
        if (c->has_ended || c->appender.used == c->appender.capacity)
            return c->appender.used > 0 ? WRITE : SYNC;
        return COPY;
    case WRITE:
        if (!bookie_appender_wrote(&c->appender, c->part.size)) return WRITE;
        return c->has_ended ? SYNC : COPY;
    case SYNC: return c->out_is_new ? NAME : LOCK;
    case NAME: return LOCK;
    case LOCK: index_locked(c); return EXTENTS;
    case EXTENTS: batch_finish(c); return INDEX;
    case UNDO: return LOCK;
    case INDEX: break;
    }
    rt_panic("compaction step %d has no end", (int)c->step);
}

// Undoes the compaction after an error, or because the store is being closed.
static void give_up(struct bookie_compaction *c, rt_err err) {
    struct bookie_store *store = c->store;
    c->err = err;
    if (err == RT_ECORRUPT) {
        c->source->is_damaged = true;
        rt_log_error("store",
                     "ledger file cannot be compacted: it is missing, or its header belongs to "
                     "another file file=%016llx",
                     (unsigned long long)c->source->record.id);
    }
    if (c->step == EXTENTS) {
        if (c->out_is_new && has_output(c)) {
            struct bookie_file *out = bookie_files_find(&store->files, c->appender.id);
            bookie_files_take(&store->files, out);
            bookie_file_free(out);
        }
        bookie_index_unlock(store);
    }
    // The next compaction begins a new file.
    store->compacting.out_size = 0;
    c->step = UNDO;
    step_start(c);
}

// The pause is what the configured rate or the budget of the disk asks for, whichever is longer.
static bool pause_starts(struct bookie_compaction *c) {
    if (c->step != COPY && c->step != WRITE) return false;
    uint64_t written = c->appender.written + c->appender.sent;
    uint64_t bytes = c->scan.seen_bytes - c->seen_before + written - c->paced_bytes;
    c->seen_before = c->scan.seen_bytes;
    c->paced_bytes = written;
    uint64_t pause_ns = c->op->bytes_per_s ? bytes * RT_NS_PER_S / c->op->bytes_per_s : 0;
    uint64_t wait_ns = bookie_store_pace_background_work(c->store, c->step_begun_ns);
    if (wait_ns > pause_ns && !bookie_dirs_need_space(c->store)) pause_ns = wait_ns;
    if (pause_ns) rt_timer_after(&c->pause, pause_ns);
    return pause_ns > 0;
}

// No space for the index. After a crash the batch may be in the index all the same, so the output
// file is kept until the next start, which removes it if the index does not know it.
static void index_is_full(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    if (c->out_is_new && has_output(c)) {
        struct bookie_file *out = bookie_files_find(&store->files, c->appender.id);
        bookie_files_take(&store->files, out);
        bookie_file_free(out);
    }
    store->compacting.out_size = 0;
    bookie_index_unlock(store);
}

static void step_done(struct bookie_compaction *c, rt_err err) {
    struct bookie_store *store = c->store;
    if (c->step == INDEX) {
        if (err == RT_ENOSPACE) {
            index_is_full(c);
        } else if (err) {
            bookie_index_unlock(store);
            bookie_store_fail(store, err, "moving extents in the index");
        } else {
            indexed(c);
        }
        ended(c, err);
        return;
    }
    if (c->step == UNDO && c->err) {
        ended(c, c->err);
        return;
    }
    if (!err && c->step < SYNC && store->closed) err = RT_ECLOSED;
    if (err) {
        give_up(c, err);
        return;
    }
    c->step = next_step(c);
    if (!pause_starts(c)) step_start(c);
}

// STARTING A COMPACTION

static rt_err output_choose(struct bookie_compaction *c) {
    struct bookie_store *store = c->store;
    uint64_t live = c->source->record.live_bytes;
    // The margin is for the index and the journal.
    if (bookie_dirs_need_space(store))
        c->space_needed = live + (live < MARGIN_BYTES ? live : MARGIN_BYTES);
    c->out_is_new = store->compacting.out_size == 0;
    if (!c->out_is_new) {
        c->dir = store->compacting.out_dir;
        c->appender.id = store->compacting.out_id;
        c->size_before = store->compacting.out_size;
        c->paced_bytes = c->size_before;
        return RT_OK;
    }
    int dir = bookie_dirs_pick_for(store, &c->source->record);
    if (dir < 0) return RT_ENOSPACE;
    c->dir = (unsigned)dir;
    c->appender.id = store->state.next_file++;
    return RT_OK;
}

struct refusal {
    struct rt_task task;
    struct bookie_store *store;
    struct bookie_compact_op *op;
    rt_err err;
};

static void refuse_run(struct rt_task *task) {
    struct refusal *refusal = rt_container_of(task, struct refusal, task);
    struct bookie_store *store = refusal->store;
    struct bookie_compact_op *op = refusal->op;
    rt_err err = refusal->err;
    rt_free(refusal);
    store->closings--;
    op->done(op, err);
    bookie_store_maybe_close(store);
}

static void fail_later(struct bookie_store *store, struct bookie_compact_op *op, rt_err err) {
    struct refusal *refusal = RT_NEW(struct refusal);
    *refusal = (struct refusal){.store = store, .op = op, .err = err};
    rt_task_init(&refusal->task, refuse_run, "store.compact");
    store->closings++;
    rt_defer(store->loop, &refusal->task);
}

void bookie_store_compact(struct bookie_store *store, struct bookie_compact_op *op,
                          uint64_t file_id) {
    assert(!store->closed && !store->compacting.running);
    struct bookie_file *file = bookie_files_find(&store->files, file_id);
    op->file = file_id;
    op->copied_extents = op->damaged_extents = op->copied_bytes = op->freed_bytes = 0;
    if (!file || is_written_to(store, file_id) || store->failure) {
        fail_later(store, op, store->failure ? RT_EFAILED : RT_ENOTFOUND);
        return;
    }
    struct bookie_compaction *c = RT_NEW(struct bookie_compaction);
    c->store = store;
    c->op = op;
    c->source = file;
    // A deletion lowers the record before the index follows.
    c->live_expected = store->deleting.running ? UINT64_MAX : file->record.live_bytes;
    bookie_appender_init(&c->appender, BOOKIE_CHUNK);
    rt_timer_init(&c->pause, store->loop, on_pause, "store.compact");
    store->compacting.running = c;
    bool is_dead = file->record.live_bytes == 0;
    rt_err err = is_dead ? RT_OK : output_choose(c);
    if (err) {
        rt_list_init(&c->waiter.link);
        store->compacting.running = NULL;
        bookie_appender_fini(&c->appender);
        rt_free(c);
        fail_later(store, op, err);
        return;
    }
    c->step = is_dead ? LOCK : OPEN;
    step_start(c);
}

void bookie_compaction_hurry(struct bookie_store *store) {
    struct bookie_compaction *c = store->compacting.running;
    if (c && rt_timer_is_armed(&c->pause)) rt_timer_after(&c->pause, 0);
    bookie_verification_hurry(store);
}

bool bookie_compaction_is_quiet(const struct bookie_store *store) {
    return !store->compacting.running && !store->compacting.verifying;
}
