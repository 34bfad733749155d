// The blocking work of the steps of a flush, for workers and for the flush at start-up.
#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

struct bookie_dir *bookie_flush_dir(struct bookie_flush *flush) {
    return &flush->store->dirs[flush->dir];
}

static rt_err ledger_file_open_now(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    struct bookie_appender *appender = &flush->appender;
    const struct bookie_dir *dir = bookie_flush_dir(flush);
    if (appender->file) {
        rt_file_close_now(appender->file);
        appender->file = NULL;
    }
    if (!flush->file_is_new) {
        appender->id = dir->file_id;
        appender->written = dir->file_size;
        appender->file = dir->file;
        if (appender->file) return RT_OK;
        return bookie_appender_resume_now(appender, store->machine, dir->path, dir->file_id,
                                          dir->file_size);
    }
    return bookie_appender_create_now(appender, store->machine, dir->path, store->state.owner,
                                      appender->id);
}

// Removes the data of a failed attempt. The index does not refer to it yet.
static void failed_flush_undo_now(struct bookie_flush *flush) {
    struct rt_machine *machine = flush->store->machine;
    if (flush->appender.file) rt_file_close_now(flush->appender.file);
    flush->appender.file = NULL;
    for (unsigned i = 0; i < flush->file_count; i++) {
        const struct bookie_flush_file *written = &flush->files[i];
        const char *directory = flush->store->dirs[written->dir].path;
        char *path = bookie_file_path(directory, written->id);

        rt_err err = RT_OK;
        if (written->size_before == 0) {
            err = rt_path_remove_now(machine, path);
            if (!err) err = rt_dir_sync_now(machine, directory);
        } else {
            err = rt_path_truncate_now(machine, path, written->size_before);
        }
        if (err) {
            rt_log_warn("store",
                        "file of an interrupted flush cannot be removed before the next start "
                        "path=%s err=%s",
                        path, rt_err_name(err));
        }
        rt_free(path);
    }
}

static void file_tails_truncate_now(struct bookie_flush *flush) {
    for (unsigned i = 0; i < flush->file_count; i++) {
        const struct bookie_flush_file *file = &flush->files[i];
        if (!file->is_unlisted || !file->has_rest) continue;
        char *path = bookie_file_path(flush->store->dirs[file->dir].path, file->id);
        // An error is harmless: the next start cuts the file.
        RT_IGNORE(rt_path_truncate_now(flush->store->machine, path, file->size));
        rt_free(path);
    }
}

static void clean_up_now(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    bookie_cache_clear_keeping(&flush->garbage);
    file_tails_truncate_now(flush);
    for (unsigned i = 0; i < store->dir_count; i++) {
        // Only for statistics and disk checks: on an error the old values remain.
        RT_IGNORE(rt_dir_space_now(store->machine, store->dirs[i].path, &flush->spaces[i]));
    }
}

rt_err bookie_flush_work(struct bookie_flush *flush) {
    switch (flush->step) {
    case BOOKIE_FLUSH_OPEN: return ledger_file_open_now(flush);
    case BOOKIE_FLUSH_FILL:
        if (flush->filling.ledger == 0 && !flush->filling.in_ledger)
            bookie_cache_sort(flush->filling.half);
        bookie_flush_fill(flush);
        return RT_OK;
    case BOOKIE_FLUSH_NAME:
        return rt_dir_sync_now(flush->store->machine, bookie_flush_dir(flush)->path);
    case BOOKIE_FLUSH_UNDO: failed_flush_undo_now(flush); return RT_OK;
    case BOOKIE_FLUSH_EXTENTS: bookie_flush_extents(flush); return RT_OK;
    case BOOKIE_FLUSH_CLEAR: clean_up_now(flush); return RT_OK;
    case BOOKIE_FLUSH_WRITE:
        return rt_file_write_now(flush->appender.file, flush->appender.written, flush->part);
    case BOOKIE_FLUSH_SYNC: return rt_file_sync_now(flush->appender.file);
    case BOOKIE_FLUSH_INDEX: return bookie_index_commit_now(flush->store, flush->batch);
    case BOOKIE_FLUSH_IDLE:
    case BOOKIE_FLUSH_DIRECT:
    case BOOKIE_FLUSH_WAIT:
    case BOOKIE_FLUSH_HELD:
    case BOOKIE_FLUSH_LOCK:
    case BOOKIE_FLUSH_RECORDS:
    case BOOKIE_FLUSH_SETTLE: break;
    }
    rt_panic("flush step %d is no work", (int)flush->step);
}
