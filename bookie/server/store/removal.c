// Removal of ledger files that the index no longer names, one file at a time.
//
// Freeing a gigabyte at once stops a disk for seconds if the file system discards freed blocks, and
// the journal would wait. So a file loses its name first, and is then shortened in steps with
// pauses while it is still open. After a crash the file system frees the rest.
#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

#define THROTTLE_MIN_NS (10 * RT_NS_PER_MS)
#define STEP_NS (2 * RT_NS_PER_MS)  // While adds arrive, a step should take about this long.

enum {
    STEP_BYTES = 8 << 20,
    STEP_BYTES_MIN = 512 << 10,
    STEP_FILES = 16,  // so many waiting files add STEP_BYTES to each step
    PAUSE_FACTOR = 3  // of the time that a step took
};

struct bookie_removal {
    struct bookie_store *store;
    struct bookie_file *file;
    struct rt_file *unnamed;  // NULL: the file still has its name, or is gone
    uint64_t size;            // after the current step
    uint64_t short_step;      // the size of a step while adds arrive
    uint64_t begun_ns;
    struct rt_work work;
    struct rt_timer pause;
};

// ON A WORKER

static void file_unlink_now(struct bookie_removal *removal) {
    struct rt_machine *machine = removal->store->machine;
    struct bookie_file *file = removal->file;
    const char *directory = removal->store->dirs[file->record.dir].path;
    char *path = bookie_file_path(directory, file->record.id);
    bookie_file_close_now(file);
    if (removal->size && rt_file_open_now(machine, path, RT_FILE_WRITE, &removal->unnamed, NULL)) {
        removal->unnamed = NULL;
        removal->size = 0;  // it is freed at once
    }
    rt_err err = rt_path_remove_now(machine, path);
    if (!err) err = rt_dir_sync_now(machine, directory);
    if (err) {
        rt_log_warn("store",
                    "empty ledger file cannot be removed before the next start path=%s err=%s",
                    path, rt_err_name(err));
        removal->size = 0;
    }
    rt_free(path);
}

static void file_shrink_now(struct rt_work *work) {
    struct bookie_removal *removal = rt_container_of(work, struct bookie_removal, work);
    if (!removal->unnamed) file_unlink_now(removal);
    if (removal->size && rt_file_truncate_now(removal->unnamed, removal->size)) removal->size = 0;
    if (!removal->size && removal->unnamed) rt_file_close_now(removal->unnamed);
}

// ON THE LOOP

static bool is_urgent(const struct bookie_removal *removal) {
    const struct bookie_dir *dir = &removal->store->dirs[removal->file->record.dir];
    return removal->store->closed || dir->is_full || dir->has_no_space;
}

static void shrink_step_size_adapt(struct bookie_removal *removal, uint64_t took_ns) {
    if (took_ns > 2 * STEP_NS && removal->short_step > STEP_BYTES_MIN) removal->short_step /= 2;
    if (took_ns < STEP_NS && removal->short_step < STEP_BYTES) removal->short_step *= 2;
}

static void on_file_shrunk(struct rt_work *work) {
    struct bookie_removal *removal = rt_container_of(work, struct bookie_removal, work);
    struct bookie_store *store = removal->store;
    uint64_t wait_ns = bookie_store_pace_background_work(store, removal->begun_ns);
    if (removal->size) {
        uint64_t took_ns = rt_loop_clock(store->loop) - removal->begun_ns;
        uint64_t pause_ns = PAUSE_FACTOR * took_ns;
        shrink_step_size_adapt(removal, took_ns);
        if (wait_ns > pause_ns && !is_urgent(removal)) pause_ns = wait_ns;
        rt_timer_after(&removal->pause, pause_ns > THROTTLE_MIN_NS ? pause_ns : THROTTLE_MIN_NS);
        return;
    }
    bookie_file_free(removal->file);
    rt_free(removal);
    store->is_removing = false;
    bookie_files_remove_obsolete(store);
    bookie_store_maybe_close(store);
}

static void shrink_start_fire(struct rt_timer *timer) {
    struct bookie_removal *removal = rt_container_of(timer, struct bookie_removal, pause);
    struct bookie_store *store = removal->store;
    uint64_t waiting = 0;
    rt_list_each (link, &store->doomed) waiting++;
    bool is_idle = bookie_pace_is_idle(&store->pace, rt_loop_now(store->loop));
    uint64_t step =
        (is_idle ? STEP_BYTES : removal->short_step) + waiting / STEP_FILES * STEP_BYTES;
    removal->size = removal->size > step && !is_urgent(removal) ? removal->size - step : 0;
    removal->begun_ns = rt_loop_clock(store->loop);
    rt_work_submit(&removal->work, store->loop, file_shrink_now, on_file_shrunk, "store.remove");
}

void bookie_files_remove_obsolete(struct bookie_store *store) {
    if (store->scans > 0 || store->is_removing) return;
    rt_list_each (link, &store->doomed) {
        struct bookie_file *file = rt_container_of(link, struct bookie_file, list);
        if (file->uses > 0) continue;
        rt_list_remove(&file->list);
        struct bookie_removal *removal = RT_NEW(struct bookie_removal);
        *removal = (struct bookie_removal){
            .store = store, .file = file, .size = file->record.size, .short_step = STEP_BYTES_MIN};
        store->is_removing = true;
        rt_timer_init(&removal->pause, store->loop, shrink_start_fire, "store.remove");
        return shrink_start_fire(&removal->pause);
    }
}
