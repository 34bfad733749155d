// Opening the store: reads the index and compares the ledger directories with it.
#include <assert.h>
#include <string.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

#define KIB ((size_t)1 << 10)
#define MIB ((size_t)1 << 20)

// Of each column, read at every start: about a second. A larger index is read by the scrubber.
enum { CHECKED_RECORDS_MAX = 2000000 };

struct opening {
    struct bookie_store *store;
    const struct bookie_store_watermark *watermark;
    struct rt_buf leftovers;
    bool has_moved;  // a file is in another directory than in the index
    struct rt_why *why;
};

static size_t or_default(size_t value, size_t when_zero) {
    return value ? value : when_zero;
}

static char *path_in(const char *directory, const char *name) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "%s/%s", directory, name);
    rt_buf_append(&path, RT_BYTES("", 1));
    return (char *)path.data;
}

// FILES OF THE INDEX

static rt_err records_read(struct opening *opening) {
    struct bookie_store *store = opening->store;
    struct rt_kv_iter *iter = rt_kv_iter_new(store->kv, NULL, BOOKIE_COLUMN_FILES);
    rt_err err = RT_OK;
    for (rt_kv_iter_first(iter); !err && rt_kv_iter_valid(iter); rt_kv_iter_next(iter)) {
        struct bookie_file_record record;
        err = bookie_file_record_read(rt_kv_iter_key(iter), rt_kv_iter_value(iter), &record);
        if (!err) bookie_files_add(&store->files, &record);
    }
    if (!err) err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    if (err) return rt_why_prefix(opening->why, err, "ledger files in the index");
    return RT_OK;
}

// Flushes continue the newest file of each directory, unless it is full.
static void dirs_resume(struct bookie_store *store) {
    for (size_t i = 0; i < store->files.count; i++) {
        const struct bookie_file_record *record = &store->files.items[i]->record;
        struct bookie_dir *dir = &store->dirs[record->dir];
        if (bookie_state_lists(&store->state, record->id)) continue;
        bool is_full = record->size >= store->file_bytes_max;
        dir->file_id = record->id;
        dir->file_size = is_full ? 0 : record->size;
    }
}

static rt_err direct_files_find(struct opening *opening) {
    struct bookie_store *store = opening->store;
    for (unsigned i = 0; i < store->state.direct_count; i++) {
        uint64_t id = store->state.direct_files[i];
        const struct bookie_file *file = bookie_files_find(&store->files, id);
        if (!file)
            return rt_why_set(opening->why, RT_ECORRUPT,
                              "the index lists ledger file %016llx but has no record of it",
                              (unsigned long long)id);
        struct bookie_direct_file *direct = bookie_direct_file_add(store, &file->record);
        direct->has_rest = true;
        direct->synced_end = bookie_watermark_end(opening->watermark, store->state.owner, id);
    }
    return RT_OK;
}

// The leftovers may be the only copy of entries that a journal or a direct file has lost.
static rt_err leftovers_check(struct opening *opening) {
    struct bookie_store *store = opening->store;
    struct bookie_store_events *events = store->events;
    if (opening->leftovers.size == 0) return RT_OK;
    rt_err err = bookie_direct_check_now(store, opening->why);
    for (unsigned i = 0; !err && events->journal_check && i < store->journal_count; i++)
        err = events->journal_check(events, i, store->state.marks[i], opening->why);
    return err;
}

// THE INDEX

static void state_begin(struct bookie_store *store, unsigned flags) {
    store->flags = flags;
    rt_machine_entropy(store->machine, &store->state.owner, sizeof(store->state.owner));
    store->state.next_file = 1;
}

// The state read from the index may come from a process that was killed before its batch was
// durable. Files are truncated and removed according to this state, so it is made durable first.
// The configuration may list the directories in a different order than before.
static rt_err state_fix(struct opening *opening) {
    struct bookie_store *store = opening->store;
    if (store->state.mark_count < store->journal_count)
        store->state.mark_count = store->journal_count;
    struct rt_kv_batch *batch = rt_kv_batch_new(store->kv);
    bookie_index_put_state(batch, &store->state);
    if (store->flags) bookie_index_put_flags(batch, store->flags);
    for (size_t i = 0; opening->has_moved && i < store->files.count; i++)
        bookie_index_put_file(batch, &store->files.items[i]->record);
    rt_err err = bookie_index_commit_now(store, batch);
    rt_kv_batch_free(batch);
    return err ? rt_why_set(opening->why, err, "writing the index: %s", rt_err_text(err)) : RT_OK;
}

static rt_err index_open(struct opening *opening, const struct bookie_store_options *options) {
    struct bookie_store *store = opening->store;
    rt_err err = rt_dir_create_now(store->machine, options->index_dir, opening->why);
    if (err) return bookie_opening_write_err(err);
    char *path = path_in(options->index_dir, "index");
    err = bookie_index_open_now(store->machine, path,
                                or_default(options->index_cache_bytes, 32 * MIB), &store->kv,
                                opening->why);
    rt_free(path);
    if (err) {
        store->kv = NULL;
        return err;
    }
    err = bookie_index_check_now(store->kv, opening->watermark, CHECKED_RECORDS_MAX, &store->state,
                                 &store->commit.last, opening->why);
    if (err == RT_ENOTFOUND) {
        state_begin(store, options->new_flags);
        return RT_OK;
    }
    if (err) return rt_why_prefix(opening->why, err, "%s", options->index_dir);
    const struct bookie_store_watermark *watermark = opening->watermark;
    if (watermark && watermark->owner == store->state.owner)
        store->flushed_end = watermark->ends[0];
    err = bookie_index_flags_now(store->kv, &store->flags);
    return err ? rt_why_set(opening->why, err, "flags of the index: %s", rt_err_text(err)) : RT_OK;
}

// THE STORE

static void dirs_init(struct bookie_store *store, const struct bookie_store_options *options) {
    assert(options->ledger_dir_count > 0 && options->ledger_dir_count <= BOOKIE_DIRS_MAX);
    store->dir_count = options->ledger_dir_count;
    store->dirs = rt_alloc_zero(store->dir_count, sizeof(*store->dirs));
    for (unsigned i = 0; i < store->dir_count; i++) {
        store->dirs[i].given = rt_strdup(options->ledger_dirs[i]);
        store->dirs[i].path = path_in(options->ledger_dirs[i], "current");
    }
}

static void caches_init(struct bookie_store *store, const struct bookie_store_options *options) {
    size_t write_bytes = or_default(options->write_cache_bytes, 64 * MIB);
    rt_budget_init(&store->write_budget, "write cache", write_bytes);
    for (unsigned i = 0; i < 2; i++) {
        bookie_cache_init(&store->halves[i], rt_loop_slabs(store->loop), &store->write_budget,
                          write_bytes / 2);
    }
    bookie_reading_init(store, or_default(options->read_cache_bytes, 64 * MIB));
}

static void on_started(struct rt_task *task) {
    struct bookie_store *store = rt_container_of(task, struct bookie_store, started);
    store->is_booting = false;
    bookie_watermark_report(store);
    if (store->flush_ms > 0 && !store->closed)
        rt_timer_after(&store->flush_timer, store->flush_ms * RT_NS_PER_MS);
    bookie_store_maybe_close(store);
}

static struct bookie_store *store_new(struct rt_machine *machine, struct rt_loop *loop,
                                      const struct bookie_store_options *options) {
    assert(options->journal_count <= BOOKIE_JOURNALS_MAX && options->events);
    struct bookie_store *store = RT_NEW(struct bookie_store);
    store->machine = machine;
    store->loop = loop;
    store->events = options->events;
    store->journal_count = options->journal_count;
    store->file_bytes_max = or_default(options->file_bytes_max, 1024 * MIB);
    store->extent_bytes = or_default(options->extent_bytes, 64 * KIB);
    store->compress = options->compress;
    store->pace.sharers = options->disk_sharers ? options->disk_sharers : 1;
    store->planted_no_sync = options->planted_no_sync;
    store->flush_ms = options->flush_ms;
    store->is_booting = true;
    rt_list_init(&store->index_waiters);
    rt_list_init(&store->doomed);
    rt_list_init(&store->flush_ops);
    bookie_files_init(&store->files);
    bookie_ledgers_init(store);
    bookie_deleting_init(store);
    bookie_direct_init(store);
    dirs_init(store, options);
    caches_init(store, options);
    return store;
}

void bookie_store_free(struct bookie_store *store) {
    bookie_cache_clear(&store->flush.garbage);
    for (unsigned i = 0; i < 2; i++) bookie_cache_clear(&store->halves[i]);
    bookie_read_cache_fini(&store->read_cache);
    bookie_ledgers_fini(store);
    for (unsigned i = 0; i < store->dir_count; i++) {
        rt_free(store->dirs[i].given);
        rt_free(store->dirs[i].path);
    }
    rt_free(store->dirs);
    rt_free(store);
}

static rt_err all_open(struct opening *opening, const struct bookie_store_options *options) {
    rt_err err = index_open(opening, options);
    if (!err) err = records_read(opening);
    struct bookie_store *store = opening->store;
    if (!err)
        err =
            bookie_files_compare_now(store, &opening->leftovers, &opening->has_moved, opening->why);
    if (!err) err = direct_files_find(opening);
    if (!err) err = leftovers_check(opening);
    if (err) return err;
    err = state_fix(opening);
    if (!err) err = bookie_leftovers_remove_now(store, &opening->leftovers, opening->why);
    if (err) return bookie_opening_write_err(err);
    const struct bookie_file *flushed = bookie_files_find(&store->files, store->flushed_end.file);
    if (!flushed) store->flushed_end.file = 0;
    dirs_resume(store);
    bookie_flush_init(store);
    err = bookie_direct_replay_now(store, opening->why);
    if (!err) return RT_OK;
    for (unsigned i = 0; i < store->dir_count; i++) {
        if (store->dirs[i].file) rt_file_close_now(store->dirs[i].file);
    }
    bookie_flush_fini(store);
    return err;
}

rt_err bookie_store_open_now(struct rt_machine *machine, struct rt_loop *loop,
                             const struct bookie_store_options *options,
                             struct bookie_store **store, struct rt_why *why) {
    struct bookie_store *opened = store_new(machine, loop, options);
    struct opening opening = {.store = opened, .watermark = options->watermark, .why = why};
    rt_err err = all_open(&opening, options);
    rt_buf_fini(&opening.leftovers);
    *store = NULL;
    if (err) {
        bookie_direct_fini(opened);
        bookie_files_fini(&opened->files);
        if (opened->kv) rt_kv_close_now(opened->kv);
        bookie_store_free(opened);
        return rt_why_prefix(why, err, "opening the store");
    }

    rt_task_init(&opened->started, on_started, "store.started");
    rt_post(loop, &opened->started);
    *store = opened;
    return RT_OK;
}
