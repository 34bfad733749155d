// Keeps a server working on a full disk. Deleting data takes writes, and so does a start.
//
// The file RESERVE in the data directory holds space for them. It is removed when the disk is full,
// and made again when there is plenty of room. Long before that, the log begins to save space, and
// frequent snapshots (space.c) let it get by with a few megabytes.
#include <inttypes.h>

#include "meta/server/log/manifest.h"
#include "meta/server/replica/replica_internal.h"

enum {
    RESERVE_BYTES = 16 << 20,
    FULL_BYTES = 4 << 20,    // free bytes below which the reserve is used
    SHORT_BYTES = 64 << 20,  // below which the log saves space
    PLENTY_BYTES = 96 << 20  // from which on all is as usual again
};

static rt_err reserve_create_now(struct meta_replica *replica, const char *path) {
    unsigned flags = RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING | RT_FILE_UNWRITTEN;
    struct rt_file *file;
    rt_err err = rt_file_open_now(replica->machine, path, flags, &file, NULL);
    if (err) return err;
    err = rt_file_allocate_now(file, RESERVE_BYTES);
    rt_file_close_now(file);
    return err;
}

// Removes or recreates the reserve according to the free space. The next call retries after a
// failure.
void replica_reserve_review_now(struct meta_replica *replica) {
    struct rt_disk_space space;
    if (rt_dir_space_now(replica->machine, replica->data_dir, &space) || !space.total_bytes) return;
    bool was_short = replica->is_short_of_space;
    replica->free_bytes = space.free_bytes;
    replica->is_short_of_space = space.free_bytes < (was_short ? PLENTY_BYTES : SHORT_BYTES);
    if (replica->is_short_of_space && !was_short)
        rt_log_warn("meta", "the disk is almost full path=%s free_bytes=%" PRIu64,
                    replica->data_dir, space.free_bytes);
    char *path = meta_path(replica->data_dir, "RESERVE");
    if (space.free_bytes < FULL_BYTES && !rt_path_remove_now(replica->machine, path)) {
        rt_log_warn("meta", "the disk is full, using the reserve path=%s", path);
        replica->has_reserve = false;
    } else if (!replica->is_short_of_space && !replica->has_reserve && replica->log) {
        replica->has_reserve = !reserve_create_now(replica, path);
    }
    rt_free(path);
    if (replica->log) meta_log_save_space(replica->log, replica->is_short_of_space);
}
