// Appends, reads and trimming of a side log.
#include <assert.h>

#include "broker/features/queues/shared/side_log_state.h"

enum { READ_BYTES = 4 << 20 };

// Continues a pending close once the last operation has ended.
static void operation_end(struct broker_side_log *log) {
    log->operations--;
    if (log->is_closed) rt_flush_later(log->topic->loop, &log->run);
}

// Returns the ordinal of the last record before the position.
static uint64_t ordinal_before(const struct broker_ledger_list *spans,
                               struct proto_ml_position position) {
    uint64_t own = broker_ordinal_of(spans, position);
    return own ? own - 1 : broker_ordinal_upto(spans, position);
}

// APPENDS

struct append {
    struct managed_add add;
    struct rt_list link;
    struct broker_side_log *log;
    struct rt_slice record;
    broker_side_stored_fn *stored;
    void *context;
};

static void append_end(struct append *self, rt_err err) {
    struct broker_side_log *log = self->log;
    log->pending_bytes -= self->record.size;
    rt_slice_drop(&self->record);
    if (self->stored && !log->is_closed) self->stored(self->context, self->add.position, err);
    rt_free(self);
}

static void on_record_appended(struct managed_add *add, rt_err err) {
    struct append *self = rt_container_of(add, struct append, add);
    operation_end(self->log);
    append_end(self, err);
}

rt_err broker_side_log_append(struct broker_side_log *log, struct rt_bytes record,
                              broker_side_stored_fn *stored, void *context) {
    assert(!log->is_closed && record.size);
    if (record.size > BROKER_SIDE_RECORD_MAX) return RT_ETOOBIG;
    if (log->pending_bytes + record.size > BROKER_SIDE_PENDING_MAX) return RT_EBUSY;
    struct append *self = RT_NEW(struct append);
    self->log = log;
    self->record = rt_slice_copy(rt_loop_slabs(log->topic->loop), NULL, record);
    self->stored = stored;
    self->context = context;
    log->pending_bytes += record.size;
    rt_list_push_back(&log->queued, &self->link);
    rt_flush_later(log->topic->loop, &log->run);
    return RT_OK;
}

// Sends the appends that are queued now, or fails them with `failure`. Their callbacks may queue
// others.
static void queue_drain(struct broker_side_log *log, rt_err failure) {
    struct rt_list queued;
    rt_list_init(&queued);
    rt_list_splice(&queued, &log->queued);
    while (!rt_list_is_empty(&queued)) {
        struct append *self = rt_container_of(rt_list_pop_front(&queued), struct append, link);
        rt_err err = failure;
        if (!err)
            err = managed_ledger_append(log->ledger, &self->add, self->record, on_record_appended);
        if (err)
            append_end(self, err);
        else
            log->operations++;
    }
}

void broker_side_log_queue_send(struct broker_side_log *log) {
    queue_drain(log, RT_OK);
}

void broker_side_log_queue_fail(struct broker_side_log *log, rt_err err) {
    assert(err);
    queue_drain(log, err);
}

// TRIMMING

static void on_trimmed(struct managed_op *op, rt_err err) {
    struct broker_side_log *log = rt_container_of(op, struct broker_side_log, trim);
    (void)err;  // the topic's upkeep repeats it
    log->is_trimming = false;
    rt_flush_later(log->topic->loop, &log->run);
}

void broker_side_log_trim_start(struct broker_side_log *log) {
    const struct broker_ledger_list *spans = broker_side_log_spans(log);
    if (!spans || log->is_trimming || log->is_closed || !spans->count) return;
    const struct broker_ledger_span *oldest = broker_ledger_list_at(spans, 0);
    bool has_limits = log->options.keep_ms || log->options.keep_bytes;
    if (oldest->before < log->unneeded && oldest->before + oldest->entries <= log->unneeded) {
        log->is_trimming = true;
        managed_ledger_truncate(log->ledger, &log->trim, log->unneeded, on_trimmed);
    } else if (has_limits) {
        log->is_trimming = true;
        managed_ledger_trim(log->ledger, &log->trim, broker_ledger_list_last(spans), on_trimmed);
    }
}

void broker_side_log_trim(struct broker_side_log *log, struct proto_ml_position first_needed) {
    const struct broker_ledger_list *spans = broker_side_log_spans(log);
    if (!spans) return;
    uint64_t unneeded = ordinal_before(spans, first_needed);
    if (unneeded > log->unneeded) log->unneeded = unneeded;
    broker_side_log_trim_start(log);
}

// READS

const struct broker_ledger_list *broker_side_log_spans(const struct broker_side_log *log) {
    return log->is_ready && log->ledger ? managed_ledger_spans(log->ledger) : NULL;
}

static void read_end(struct broker_side_read *self, rt_err err) {
    operation_end(self->log);
    self->done(self, err);
}

static void on_empty_read(struct rt_task *task) {
    read_end(rt_container_of(task, struct broker_side_read, task), RT_OK);
}

static void on_not_ready(struct rt_task *task) {
    read_end(rt_container_of(task, struct broker_side_read, task), RT_EAGAIN);
}

static unsigned next_read_count(struct managed_scan *scan) {
    const struct broker_side_read *self = rt_container_of(scan, struct broker_side_read, scan);
    return self->log->is_ready ? self->count_max : 0;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct broker_side_read *self = rt_container_of(scan, struct broker_side_read, scan);
    // The callback may free `self`, or start the next read with it.
    struct managed_read result = scan->read;
    self->records = result.entries;
    self->count = result.count;
    read_end(self, err || result.count || self->log->is_ready ? err : RT_EAGAIN);
    managed_read_fini(&result);
}

static const struct managed_scan_calls scan_calls = {.on_done = on_scanned,
                                                     .keeps_entries = true,
                                                     .before_read = next_read_count,
                                                     .size_max = READ_BYTES};

void broker_side_log_read(struct broker_side_log *log, struct broker_side_read *read,
                          broker_side_read_done_fn *done) {
    const struct broker_ledger_list *spans = broker_side_log_spans(log);
    assert(!log->is_closed && read->count_max);
    read->log = log;
    read->done = done;
    read->records = NULL;
    read->count = 0;
    log->operations++;
    if (spans)
        return managed_scan_start(&read->scan, log->ledger, ordinal_before(spans, read->from) + 1,
                                  MANAGED_SCAN_END, &scan_calls);
    rt_task_init(&read->task, log->is_ready ? on_empty_read : on_not_ready, "broker.side_read");
    rt_defer(log->topic->loop, &read->task);
}
