// Failures, and closing: writes all pending entries, then the hard state, then closes the files.
#include "meta/server/log/log_internal.h"
#include "runtime/log.h"

void meta_log_fail(struct meta_log *log, rt_err err, const char *what) {
    if (log->failed) return;
    log->failed = true;
    rt_log_error("log", "the log failed what=%s err=%s", what, rt_err_name(err));
    if (!log->is_closing) log->events->failed(log->events, err, what);
}

void meta_log_batch_free(struct meta_log_batch *batch) {
    for (unsigned i = 0; i < batch->ref_count; i++) raft_payload_drop(batch->held[i]);
    rt_buf_fini(&batch->bytes);
    rt_free(batch);
}

static void segments_free(struct rt_list *list) {
    while (!rt_list_is_empty(list))
        meta_log_segment_free(meta_log_segment_at(rt_list_pop_front(list)));
}

void meta_log_free(struct meta_log *log) {
    while (!rt_list_is_empty(&log->queue)) {
        struct rt_list *link = rt_list_pop_front(&log->queue);
        meta_log_batch_free(rt_container_of(link, struct meta_log_batch, link));
    }
    if (log->idle) meta_log_batch_free(log->idle);
    segments_free(&log->segments);
    segments_free(&log->prepared);
    segments_free(&log->retired);
    segments_free(&log->upkeep.retired);
    rt_free(log->upkeep.files);
    while (log->upkeep.spare_count) rt_free(log->upkeep.spares[--log->upkeep.spare_count]);
    rt_free(log->terms);
    rt_free(log->hard.bytes);
    rt_free(log->directory);
    rt_free(log);
}

static void files_close_now(struct rt_list *list) {
    rt_list_each (link, list) {
        struct meta_log_segment *segment = meta_log_segment_at(link);
        if (segment->file) rt_file_close_now(segment->file);
        segment->file = NULL;
    }
}

void meta_log_files_close_now(struct meta_log *log) {
    files_close_now(&log->segments);
    files_close_now(&log->prepared);
    files_close_now(&log->retired);
    for (size_t i = 0; i < log->upkeep.file_count; i++) rt_file_close_now(log->upkeep.files[i]);
    log->upkeep.file_count = 0;
    if (log->hard.file) rt_file_close_now(log->hard.file);
    log->hard.file = NULL;
    if (log->claim_file.file) rt_file_close_now(log->claim_file.file);
    log->claim_file.file = NULL;
    if (log->lock) rt_dir_unlock(log->lock);
    log->lock = NULL;
}

static void close_on_worker(struct rt_work *work) {
    meta_log_files_close_now(rt_container_of(work, struct meta_log, close_work));
}

static void on_close_done(struct rt_work *work) {
    struct meta_log *log = rt_container_of(work, struct meta_log, close_work);
    struct rt_loop *loop = log->loop;
    struct rt_task *closed = log->closed;
    rt_flush_forget(loop, &log->flush);
    rt_timer_cancel(&log->claim_timer);
    meta_log_free(log);
    rt_post(loop, closed);
}

void meta_log_close_if_idle(struct meta_log *log) {
    if (!log->is_closing || log->is_ended) return;
    bool is_written = !log->writing && (log->failed || rt_list_is_empty(&log->queue));
    if (!is_written || log->loads || log->upkeep.is_busy || log->claim_file.is_writing) return;
    if (!meta_log_hard_is_settled(log)) {
        meta_log_hard_write(log);
        return;
    }
    log->is_ended = true;
    rt_work_submit(&log->close_work, log->loop, close_on_worker, on_close_done, "log.close");
}

void meta_log_close(struct meta_log *log, struct rt_task *closed) {
    assert(!log->is_closing);
    log->is_closing = true;
    log->closed = closed;
    rt_timer_cancel(&log->claim_timer);
    if (log->is_waiting) meta_log_upkeep_start(log);  // a last attempt
    meta_log_close_if_idle(log);
}

void meta_log_close_now(struct meta_log *log) {
    meta_log_files_close_now(log);
    meta_log_free(log);
}
