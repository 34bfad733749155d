// Selection of ledger directories, and deferred closing of files.
#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

// A directory that had no space is tried again after this time, or when it is reported as not full.
#define NO_SPACE_NS (5 * RT_NS_PER_S)

// SELECTION

static bool dir_is_usable(const struct bookie_store *store, const struct bookie_dir *dir,
                          bool may_be_full) {
    if ((dir->is_full && !may_be_full) || dir->has_failed) return false;
    if (!dir->has_no_space) return true;
    return rt_loop_clock(store->loop) - dir->no_space_ns >= NO_SPACE_NS;
}

static int dirs_pick(struct bookie_store *store, bool may_be_full) {
    for (unsigned i = 0; i < store->dir_count; i++) {
        unsigned index = (store->dir_next + i) % store->dir_count;
        struct bookie_dir *dir = &store->dirs[index];
        if (!dir_is_usable(store, dir, may_be_full)) continue;
        dir->has_no_space = false;
        store->dir_next = (index + 1) % store->dir_count;
        return (int)index;
    }
    return -1;
}

int bookie_dirs_pick(struct bookie_store *store) {
    return dirs_pick(store, false);
}

int bookie_dirs_pick_for_flush(struct bookie_store *store) {
    int dir = dirs_pick(store, false);
    return dir >= 0 ? dir : dirs_pick(store, true);
}

bool bookie_dirs_need_space(const struct bookie_store *store) {
    for (unsigned i = 0; i < store->dir_count; i++) {
        if (store->dirs[i].is_full || store->dirs[i].has_no_space) return true;
    }
    return store->is_starved;
}

bool bookie_dirs_have_other(const struct bookie_store *store, unsigned dir) {
    for (unsigned i = 0; i < store->dir_count; i++) {
        if (i != dir && !store->dirs[i].has_failed) return true;
    }
    return false;
}

int bookie_dirs_pick_for(struct bookie_store *store, const struct bookie_file_record *source) {
    int dir = bookie_dirs_pick(store);
    return dir >= 0 || store->dirs[source->dir].has_failed ? dir : (int)source->dir;
}

void bookie_store_dir_set_full(struct bookie_store *store, unsigned dir, bool is_full) {
    assert(dir < store->dir_count);
    store->dirs[dir].is_full = is_full;
    if (is_full) return;
    store->dirs[dir].has_no_space = false;
    bookie_flush_retry(store);
}

unsigned bookie_store_dirs(const struct bookie_store *store, struct bookie_dir_status *dirs,
                           unsigned count_max) {
    unsigned count = store->dir_count < count_max ? store->dir_count : count_max;
    for (unsigned i = 0; i < count; i++) {
        const struct bookie_dir *dir = &store->dirs[i];
        dirs[i] = (struct bookie_dir_status){.path = dir->given,
                                             .total_bytes = dir->space.total_bytes,
                                             .free_bytes = dir->space.free_bytes,
                                             .is_full = dir->is_full,
                                             .has_failed = dir->has_failed};
    }
    for (size_t i = 0; i < store->files.count; i++) {
        const struct bookie_file_record *record = &store->files.items[i]->record;
        if (record->dir >= count) continue;
        dirs[record->dir].file_bytes += record->size;
        dirs[record->dir].live_bytes += record->live_bytes;
    }
    return count;
}

// CLOSING HANDLES

struct closing {
    struct rt_file_op op;
    struct bookie_store *store;
};

static void handle_closed(struct rt_file_op *op, rt_err err) {
    struct closing *closing = rt_container_of(op, struct closing, op);
    struct bookie_store *store = closing->store;
    (void)err;  // all data that has to be durable was synced before
    rt_free(closing);
    store->closings--;
    bookie_store_maybe_close(store);
}

void bookie_handle_close_later(struct bookie_store *store, struct rt_file *handle) {
    // A store that fails to open is freed at once, and the process goes on to salvage it.
    if (!rt_loop_is_current(store->loop) || store->is_booting) {
        rt_file_close_now(handle);
        return;
    }
    struct closing *closing = RT_NEW(struct closing);
    closing->store = store;
    store->closings++;
    rt_file_close(&closing->op, handle, handle_closed);
}
