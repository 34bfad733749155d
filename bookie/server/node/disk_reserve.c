#include "bookie/server/node/disk_reserve.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "runtime/file.h"
#include "runtime/log.h"
#include "runtime/random.h"

enum {
    PATH_SIZE = 1024,
    // The space released for deletions. After a write failed on a full disk, RocksDB resumes once
    // its largest write buffer (8 MiB) fits. A journal segment or a large flush does not fit into
    // this space, and so cannot use it up.
    DELETION_BYTES = 10 << 20,
    NOISE_BYTES = 256 << 10,
    SHARDS_PER_RESERVE = 4,  // each shard opens an index and a journal
    ROOM = 2                 // required free space, as a multiple of all reserves
};

struct bookie_disk_reserve {
    struct rt_machine *machine;
    struct rt_loop *loop;
    const char *dirs[BOOKIE_JOURNALS_MAX + 1];  // without duplicates
    unsigned count;
    uint64_t bytes;
    struct bookie_disk_reserve_events *events;
    struct rt_work work;
    bool is_used, is_whole, is_busy;
    bool has_shrunk;  // written by the worker
    rt_err err;
    struct rt_task *closed;
};

static void dir_add(struct bookie_disk_reserve *reserve, const char *dir) {
    for (unsigned i = 0; i < reserve->count; i++) {
        if (strcmp(reserve->dirs[i], dir) == 0) return;
    }
    reserve->dirs[reserve->count++] = dir;
}

struct bookie_disk_reserve *bookie_disk_reserve_new(struct rt_machine *machine,
                                                    struct rt_loop *loop,
                                                    const struct bookie_config *config,
                                                    unsigned shard_count,
                                                    struct bookie_disk_reserve_events *events) {
    struct bookie_disk_reserve *reserve = RT_NEW(struct bookie_disk_reserve);
    reserve->machine = machine;
    reserve->loop = loop;
    reserve->events = events;
    reserve->bytes = config->values.reserve_bytes * ((shard_count - 1) / SHARDS_PER_RESERVE + 1);
    reserve->is_whole = reserve->bytes == 0;
    dir_add(reserve, config->index_dir);
    for (unsigned i = 0; i < config->journal_count; i++) dir_add(reserve, config->journal_dirs[i]);
    return reserve;
}

static void path_print(char path[PATH_SIZE], const char *dir, const char *suffix) {
    snprintf(path, PATH_SIZE, "%.900s/current/RESERVE%s", dir, suffix);
}

// An empty file means that the reserve was released and not created again.
static rt_err dir_release_now(struct bookie_disk_reserve *reserve, const char *dir, bool is_full) {
    char path[PATH_SIZE];
    struct rt_file *file;
    uint64_t size = 0;
    path_print(path, dir, "");
    rt_err err =
        rt_file_open_now(reserve->machine, path, RT_FILE_READ | RT_FILE_WRITE, &file, NULL);
    if (err) return err;
    err = rt_file_size_now(file, &size);
    if (!err && is_full && size > 0) err = rt_file_truncate_now(file, 0);
    if (!err && (is_full || size == 0)) reserve->is_used = true;
    rt_file_close_now(file);
    return err;
}

void bookie_disk_reserve_release_if_full_now(struct bookie_disk_reserve *reserve) {
    for (unsigned i = 0; i < reserve->count && reserve->bytes > 0; i++) {
        struct rt_disk_space space;
        if (rt_dir_space_now(reserve->machine, reserve->dirs[i], &space)) continue;
        bool is_full = space.free_bytes < reserve->bytes;
        rt_err err = dir_release_now(reserve, reserve->dirs[i], is_full);
        if (is_full)
            rt_log_warn("bookie", "disk is full at the start dir=%s free_bytes=%" PRIu64 " %s",
                        reserve->dirs[i], space.free_bytes,
                        err ? "reserve=none" : "reserve=released");
    }
}

void bookie_disk_reserve_release_now(struct rt_machine *machine,
                                     const struct bookie_config *config) {
    struct bookie_disk_reserve *reserve = bookie_disk_reserve_new(machine, NULL, config, 1, NULL);
    bookie_disk_reserve_release_if_full_now(reserve);
    rt_free(reserve);
}

bool bookie_disk_reserve_is_released(const struct bookie_disk_reserve *reserve) {
    return reserve->is_used;
}

// SHRINKING THE RESERVE

// Returns the file's size, or 0 if it cannot be read.
static uint64_t file_size_now(struct bookie_disk_reserve *reserve, const char *path) {
    struct rt_file *file;
    uint64_t size = 0;
    if (rt_file_open_now(reserve->machine, path, RT_FILE_READ, &file, NULL)) return 0;
    rt_err err = rt_file_size_now(file, &size);
    rt_file_close_now(file);
    return err ? 0 : size;
}

static void reserve_file_shrink_now(struct bookie_disk_reserve *reserve, const char *dir) {
    struct rt_disk_space space;
    char path[PATH_SIZE];
    if (rt_dir_space_now(reserve->machine, dir, &space) || space.free_bytes >= DELETION_BYTES)
        return;
    path_print(path, dir, "");
    uint64_t size = file_size_now(reserve, path), kept = reserve->bytes / 2;
    uint64_t lacking = DELETION_BYTES - space.free_bytes;
    if (size <= kept) return;
    if (size - kept > lacking) kept = size - lacking;
    if (rt_path_truncate_now(reserve->machine, path, kept)) return;
    reserve->has_shrunk = true;
    rt_log_warn("bookie", "released a part of the reserve of a full disk dir=%s bytes=%" PRIu64,
                dir, size - kept);
}

static void shrink_run(struct rt_work *work) {
    struct bookie_disk_reserve *reserve = rt_container_of(work, struct bookie_disk_reserve, work);
    reserve->has_shrunk = false;
    for (unsigned i = 0; i < reserve->count; i++)
        reserve_file_shrink_now(reserve, reserve->dirs[i]);
}

static void on_shrink_done(struct rt_work *work) {
    struct bookie_disk_reserve *reserve = rt_container_of(work, struct bookie_disk_reserve, work);
    reserve->is_busy = false;
    if (reserve->has_shrunk) reserve->is_whole = false;
    if (reserve->closed) bookie_disk_reserve_close(reserve, reserve->closed);
}

void bookie_disk_reserve_shrink(struct bookie_disk_reserve *reserve) {
    if (reserve->bytes == 0 || reserve->is_busy) return;
    reserve->is_busy = true;
    rt_work_submit(&reserve->work, reserve->loop, shrink_run, on_shrink_done, "bookie.reserve");
}

// CREATING THE RESERVE

// Overwrites the file with bytes that no file system can compress or deduplicate.
static rt_err random_bytes_write_now(struct bookie_disk_reserve *reserve, struct rt_file *file) {
    void *noise = rt_alloc_aligned(RT_FILE_ALIGN, NOISE_BYTES);
    uint64_t seed = 0;
    struct rt_random random;
    rt_err err = RT_OK;
    rt_machine_entropy(reserve->machine, &seed, sizeof(seed));
    rt_random_seed(&random, seed);
    for (uint64_t at = 0; at + NOISE_BYTES <= reserve->bytes && !err; at += NOISE_BYTES) {
        rt_random_fill(&random, noise, NOISE_BYTES);
        err = rt_file_write_now(file, at, RT_BYTES(noise, NOISE_BYTES));
    }
    rt_free(noise);
    return err ? err : rt_file_sync_now(file);
}

// Allocates the reserve and checks that the free disk space has shrunk, because on ZFS an
// allocation succeeds without taking space.
static rt_err space_allocate_now(struct bookie_disk_reserve *reserve, const char *dir,
                                 struct rt_file *file) {
    struct rt_disk_space before, after;
    rt_err err = rt_dir_space_now(reserve->machine, dir, &before);
    if (!err) err = rt_file_allocate_now(file, reserve->bytes);
    if (!err) err = rt_dir_space_now(reserve->machine, dir, &after);
    if (err || after.free_bytes + reserve->bytes / 2 <= before.free_bytes) return err;
    return random_bytes_write_now(reserve, file);
}

static rt_err file_create_now(struct bookie_disk_reserve *reserve, const char *dir,
                              const char *path) {
    const unsigned flags =
        RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING | RT_FILE_DIRECT | RT_FILE_UNWRITTEN;
    struct rt_file *file;
    rt_err err = rt_file_open_now(reserve->machine, path, flags, &file, NULL);
    if (err) return err;
    err = rt_file_truncate_now(file, 0);
    if (!err) err = space_allocate_now(reserve, dir, file);
    rt_file_close_now(file);
    return err;
}

// The file is created under another name and renamed, so that an existing reserve is always
// complete.
static rt_err reserve_file_ensure_now(struct bookie_disk_reserve *reserve, const char *dir) {
    struct rt_disk_space space;
    char path[PATH_SIZE], fresh[PATH_SIZE];
    path_print(path, dir, "");
    path_print(fresh, dir, ".new");
    if (file_size_now(reserve, path) == reserve->bytes) return RT_OK;
    rt_err err = rt_dir_space_now(reserve->machine, dir, &space);
    if (!err && space.free_bytes / ROOM / reserve->count < reserve->bytes) err = RT_ENOSPACE;
    if (err) return err;
    err = file_create_now(reserve, dir, fresh);
    if (!err) err = rt_path_rename_now(reserve->machine, fresh, path);
    if (err) RT_IGNORE(rt_path_remove_now(reserve->machine, fresh));  // an error is harmless
    return err;
}

static void fill_run(struct rt_work *work) {
    struct bookie_disk_reserve *reserve = rt_container_of(work, struct bookie_disk_reserve, work);
    reserve->err = RT_OK;
    for (unsigned i = 0; i < reserve->count; i++) {
        rt_err err = reserve_file_ensure_now(reserve, reserve->dirs[i]);
        if (err) reserve->err = err;
    }
}

static void on_fill_done(struct rt_work *work) {
    struct bookie_disk_reserve *reserve = rt_container_of(work, struct bookie_disk_reserve, work);
    reserve->is_busy = false;
    reserve->is_whole = !reserve->err;
    if (reserve->closed) return bookie_disk_reserve_close(reserve, reserve->closed);
    if (!reserve->is_whole) return;
    reserve->is_used = false;
    reserve->events->whole(reserve->events);
}

void bookie_disk_reserve_fill(struct bookie_disk_reserve *reserve) {
    if (reserve->is_whole || reserve->is_busy) return;
    reserve->is_busy = true;
    rt_work_submit(&reserve->work, reserve->loop, fill_run, on_fill_done, "bookie.reserve");
}

void bookie_disk_reserve_close(struct bookie_disk_reserve *reserve, struct rt_task *closed) {
    reserve->closed = closed;
    if (reserve->is_busy) return;  // the end of the work continues
    rt_defer(reserve->loop, closed);
    rt_free(reserve);
}
