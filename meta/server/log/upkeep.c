// Creates segment files in advance and deletes old ones, on a worker, so that the loop never waits
// for the file system.
//
// An old segment file becomes a spare, which is later renamed to a new segment: its space is
// already allocated, and its old data fails verification under another number and salt. A file name
// is durable before data is written to the file.
#include <string.h>

#include "meta/server/log/log_internal.h"
#include "runtime/log.h"

static const char spare_ending[] = ".spare";

static rt_err file_make_now(struct meta_log *log, struct meta_log_segment *segment,
                            struct rt_why *why) {
    unsigned flags = RT_FILE_WRITE | RT_FILE_OWN_THREAD;
    bool reuses = log->upkeep.spare_count && segment->size == log->segment_bytes;
    if (reuses) {
        char *spare = log->upkeep.spares[--log->upkeep.spare_count];
        rt_err err = rt_path_rename_now(log->machine, spare, segment->path);
        rt_free(spare);
        if (err) return rt_why_set(why, err, "cannot rename a file to %s", segment->path);
    } else {
        flags |= RT_FILE_CREATE | RT_FILE_EXISTING;
    }
    return rt_file_open_now(log->machine, segment->path, flags, &segment->file, why);
}

rt_err meta_log_prepare_now(struct meta_log *log, struct meta_log_segment *segment,
                            struct rt_why *why) {
    assert(!segment->ready && !segment->file);
    rt_err err = file_make_now(log, segment, why);
    if (err) return err;
    err = rt_file_allocate_now(segment->file, segment->size);
    if (!err) err = rt_dir_sync_now(log->machine, log->directory);
    if (!err) return RT_OK;
    rt_file_close_now(segment->file);
    segment->file = NULL;
    // An empty file of this name does no harm.
    RT_IGNORE(rt_path_remove_now(log->machine, segment->path));
    return rt_why_set(why, err, "cannot allocate %s: %s", segment->path, rt_err_text(err));
}

static rt_err spare_make_now(struct meta_log *log, const char *path) {
    struct rt_buf spare = {0};
    rt_buf_print(&spare, "%s%s", path, spare_ending);
    rt_buf_append(&spare, RT_BYTES("", 1));
    rt_err err = rt_path_rename_now(log->machine, path, (const char *)spare.data);
    if (err) {
        rt_buf_fini(&spare);
    } else {
        log->upkeep.spares[log->upkeep.spare_count++] = (char *)spare.data;
    }
    return err;
}

static rt_err segment_remove_now(struct meta_log *log, const struct meta_log_segment *segment) {
    bool has_room = log->upkeep.spare_count < META_LOG_SPARES_MAX;
    bool keeps = has_room && segment->size == log->segment_bytes;
    rt_err err = keeps ? spare_make_now(log, segment->path)
                       : rt_path_remove_now(log->machine, segment->path);
    if (!err || err == RT_ENOTFOUND) err = rt_dir_sync_now(log->machine, log->directory);
    return err;
}

// Each deletion is durable before the next one, and the first failure ends the job: a later segment
// may say that an earlier one is void, so it must not go first. The rest stays in the list.
void meta_log_retired_remove_now(struct meta_log *log, struct rt_list *retired) {
    while (!rt_list_is_empty(retired)) {
        struct meta_log_segment *segment = meta_log_segment_at(retired->next);
        rt_err err = segment_remove_now(log, segment);
        if (err) {
            rt_log_warn("log", "old segment could not be removed, tries again later path=%s err=%s",
                        segment->path, rt_err_name(err));
            return;
        }
        rt_list_remove(&segment->link);
        meta_log_segment_free(segment);
    }
}

// Files that cannot be removed are removed by the next start.
static void spares_remove_now(struct meta_log *log) {
    struct meta_log_upkeep *upkeep = &log->upkeep;
    while (upkeep->spare_count > 0) {
        char *spare = upkeep->spares[--upkeep->spare_count];
        RT_IGNORE(rt_path_remove_now(log->machine, spare));
        rt_free(spare);
    }
}

// THE JOB

static void job_run(struct rt_work *work) {
    struct meta_log_upkeep *upkeep = rt_container_of(work, struct meta_log_upkeep, work);
    struct meta_log *log = rt_container_of(upkeep, struct meta_log, upkeep);
    for (size_t i = 0; i < upkeep->file_count; i++) rt_file_close_now(upkeep->files[i]);
    meta_log_retired_remove_now(log, &upkeep->retired);
    if (upkeep->shrinks) spares_remove_now(log);
    upkeep->err = RT_OK;
    if (upkeep->prepare) upkeep->err = meta_log_prepare_now(log, upkeep->prepare, &upkeep->why);
}

static bool is_awaited(const struct meta_log *log, const struct meta_log_segment *segment) {
    return segment->header.kind != 0 && !rt_list_is_empty(&log->queue);
}

// Segments that could not be deleted come first again, and wait for the next release.
static void retired_take_back(struct meta_log *log) {
    struct meta_log_upkeep *upkeep = &log->upkeep;
    rt_list_splice(&upkeep->retired, &log->retired);
    rt_list_splice(&log->retired, &upkeep->retired);
    upkeep->retired_wait = true;
}

// Returns true if the segment has become smaller, but still holds what was encoded for it.
static bool segment_shrink(struct meta_log_segment *segment) {
    uint64_t least = segment->encoded_end > META_LOG_SMALL_SEGMENT_BYTES
                         ? segment->encoded_end
                         : META_LOG_SMALL_SEGMENT_BYTES;
    if (segment->size <= least) return false;
    segment->size = least;
    return true;
}

static void job_done(struct rt_work *work) {
    struct meta_log_upkeep *upkeep = rt_container_of(work, struct meta_log_upkeep, work);
    struct meta_log *log = rt_container_of(upkeep, struct meta_log, upkeep);
    struct meta_log_segment *prepared = upkeep->prepare;
    upkeep->is_busy = upkeep->shrinks = false;
    upkeep->file_count = 0;
    upkeep->prepare = NULL;
    rt_free(upkeep->files);
    upkeep->files = NULL;
    if (!rt_list_is_empty(&upkeep->retired)) retired_take_back(log);
    bool lacks_space = upkeep->err == RT_ENOSPACE;
    bool tries_smaller = lacks_space && segment_shrink(prepared);
    upkeep->has_failed = upkeep->err && !tries_smaller;
    if (tries_smaller) {
        meta_log_upkeep_start(log);
    } else if (upkeep->err && is_awaited(log, prepared)) {
        bool waits = lacks_space && log->waits_for_space && !log->is_closing;
        if (waits && !log->is_waiting)
            rt_log_error("log", "writes wait until the disk has room why=%s", upkeep->why.text);
        log->is_waiting = waits;
        if (!waits) meta_log_fail(log, upkeep->err, upkeep->why.text);
    } else if (upkeep->err) {
        rt_log_warn(
            "log",
            "cannot create the next segment in advance, tries again when it is needed why=%s",
            upkeep->why.text);
    } else {
        if (prepared) prepared->ready = true;
        if (prepared) log->is_waiting = false;
        rt_flush_later(log->loop, &log->flush);
        meta_log_upkeep_start(log);
    }
    meta_log_close_if_idle(log);
}

// Returns the first segment without a file: one that a batch waits for, or else the next future
// tail.
static struct meta_log_segment *to_prepare(struct meta_log *log) {
    rt_list_each (link, &log->segments) {
        struct meta_log_segment *segment = meta_log_segment_at(link);
        if (!segment->ready) return segment;
    }
    if (log->upkeep.has_failed) return NULL;
    rt_list_each (link, &log->prepared) {
        struct meta_log_segment *segment = meta_log_segment_at(link);
        if (!segment->ready) return segment;
    }
    return NULL;
}

static void file_take(struct meta_log_upkeep *upkeep, struct meta_log_segment *segment) {
    if (!segment->file) return;
    upkeep->files = rt_realloc(upkeep->files, (upkeep->file_count + 1) * sizeof(struct rt_file *));
    upkeep->files[upkeep->file_count++] = segment->file;
    segment->file = NULL;
}

static void retired_take(struct meta_log *log) {
    rt_list_each_safe (link, &log->retired) {
        struct meta_log_segment *segment = meta_log_segment_at(link);
        // Later segments wait, too: deletions are in order.
        if (segment->loads || log->upkeep.retired_wait) break;
        file_take(&log->upkeep, segment);
        rt_list_remove(link);
        rt_list_push_back(&log->upkeep.retired, link);
    }
    rt_list_each (link, &log->segments) {
        struct meta_log_segment *segment = meta_log_segment_at(link);
        if (segment == log->written) break;
        file_take(&log->upkeep, segment);
    }
}

void meta_log_upkeep_start(struct meta_log *log) {
    struct meta_log_upkeep *upkeep = &log->upkeep;
    if (upkeep->is_busy || log->failed || log->is_ended) return;
    retired_take(log);
    upkeep->prepare = to_prepare(log);
    bool is_idle = !upkeep->prepare && !upkeep->file_count && rt_list_is_empty(&upkeep->retired);
    if (is_idle) return;
    upkeep->shrinks = log->saves_space;
    upkeep->is_busy = true;
    rt_work_submit(&upkeep->work, log->loop, job_run, job_done, "log.upkeep");
}

// If a job is running, the spare files stay until the next call.
void meta_log_shrink(struct meta_log *log) {
    struct meta_log_upkeep *upkeep = &log->upkeep;
    if (upkeep->is_busy || log->failed || log->is_closing || !upkeep->spare_count) return;
    upkeep->shrinks = upkeep->is_busy = true;
    rt_work_submit(&upkeep->work, log->loop, job_run, job_done, "log.upkeep");
}

void meta_log_save_space(struct meta_log *log, bool saves) {
    log->saves_space = saves;
    if (log->is_waiting) meta_log_upkeep_start(log);
    if (saves) meta_log_shrink(log);
}

bool meta_log_is_waiting(const struct meta_log *log) {
    return log->is_waiting;
}
