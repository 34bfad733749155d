#include "broker/storage/log/readers/scan.h"

#include "broker/storage/log/managed_internal.h"

enum { READ_COUNT = 1000, READ_BYTES = 1 << 20 };
// The `last` that managed_scan_once uses. It truncates no gap, and makes the end of the log an
// error.
#define UNBOUNDED (MANAGED_SCAN_END - 1)

// The one place that says what the error of a read means for its first entry.
static enum managed_outcome outcome_of(const struct managed_read *read, rt_err err) {
    if (!err) return MANAGED_FOUND;
    if (err == RT_ENOTFOUND && read->gone >= read->first) return MANAGED_GONE;
    return err == RT_ECORRUPT || err == RT_EUNSUPPORTED ? MANAGED_DAMAGED : MANAGED_FAILED;
}

static void on_entries_read(struct managed_read *read, rt_err err);

static bool is_canceled(struct managed_scan *scan) {
    return scan->calls->is_canceled && scan->calls->is_canceled(scan);
}

static void scan_end(struct managed_scan *scan, rt_err err) {
    scan->calls->on_done(scan, is_canceled(scan) ? RT_ECANCELED : err);
}

static bool outline_suffices(struct managed_read *read, const struct managed_outline *outline) {
    struct managed_scan *scan = rt_container_of(read, struct managed_scan, read);
    return scan->calls->on_outline(scan, outline);
}

static void read_send(struct managed_scan *scan, unsigned count) {
    const struct managed_scan_calls *calls = scan->calls;
    scan->read = (struct managed_read){.first = scan->next,
                                       .count_max = count,
                                       .size_max = calls->size_max ? calls->size_max : READ_BYTES,
                                       .is_shared = calls->is_shared,
                                       .suffices = calls->on_outline ? outline_suffices : NULL};
    managed_ledger_read(scan->log, &scan->read, on_entries_read);
}

// Returns false if the scan is canceled or has reached the end of its range.
static bool read_start(struct managed_scan *scan) {
    if (is_canceled(scan)) return false;
    const unsigned most =
        scan->calls->before_read ? scan->calls->before_read(scan) : scan->count_max;
    const uint64_t last = scan->last == MANAGED_SCAN_END
                              ? broker_ledger_list_last(managed_ledger_spans(scan->log))
                              : scan->last;
    if (!most || scan->next > last) return false;
    const uint64_t left = last - scan->next + 1, count = scan->reads_one ? 1 : most;
    read_send(scan, (unsigned)(left < count ? left : count));
    return true;
}

static void scan_continue(struct managed_scan *scan) {
    if (scan->is_paused || scan->is_stopped || !read_start(scan)) scan_end(scan, scan->err);
}

static void entries_deliver(struct managed_scan *scan) {
    if (!scan->calls->on_entry && !is_canceled(scan) && scan->read.count) {
        scan->next = scan->read.first + scan->read.count;
        if (scan->calls->on_entries) scan->calls->on_entries(scan, &scan->read);
        return;
    }
    for (unsigned i = 0; i < scan->read.count && !scan->is_stopped && !is_canceled(scan); i++) {
        const struct managed_entry *entry = &scan->read.entries[i];
        if (entry->ordinal < scan->next) continue;
        scan->next = entry->ordinal + 1;
        scan->calls->on_entry(scan, entry);
        if (scan->is_stopped) scan->next = entry->ordinal;
    }
}

static void gap_deliver(struct managed_scan *scan, struct managed_gap gap) {
    scan->next = gap.last + 1;
    if (scan->calls->on_gap ? scan->calls->on_gap(scan, gap) : gap.cause == RT_ENOTFOUND)
        return scan_continue(scan);
    scan->next = gap.first;
    scan_end(scan, gap.cause);
}

// Handles a failed read. A read of several entries may have failed on a later one, so a gap is
// reported only after a single-entry read has confirmed it. Reads stay single until one succeeds.
static void failure_handle(struct managed_scan *scan, rt_err err) {
    const enum managed_outcome outcome = outcome_of(&scan->read, err);
    const uint64_t last = outcome == MANAGED_GONE ? scan->read.gone : scan->read.first;
    scan->withheld = scan->read.withheld;
    if (outcome == MANAGED_FAILED || last < scan->next || is_canceled(scan))
        return scan_end(scan, err);
    scan->reads_one = true;
    if (scan->read.count_max > 1) return read_send(scan, 1);
    gap_deliver(scan, (struct managed_gap){scan->next, last < scan->last ? last : scan->last, err});
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct managed_scan *scan = rt_container_of(read, struct managed_scan, read);
    if (!err) entries_deliver(scan);
    if (!err && scan->calls->keeps_entries && read->count && !is_canceled(scan))
        return scan->calls->on_done(scan, RT_OK);
    managed_read_fini(read);
    if (err) return failure_handle(scan, err);
    scan->reads_one = false;
    scan_continue(scan);
}

static void on_deferred_start(struct rt_task *task) {
    struct managed_scan *scan = rt_container_of(task, struct managed_scan, task);
    if (!read_start(scan)) scan_end(scan, RT_OK);
}

static void scan_begin(struct managed_scan *scan) {
    if (read_start(scan)) return;
    rt_task_init(&scan->task, on_deferred_start, "managed.scan");
    rt_defer(scan->log->context->loop, &scan->task);
}

void managed_scan_start(struct managed_scan *scan, struct managed_ledger *log, uint64_t first,
                        uint64_t last, const struct managed_scan_calls *calls) {
    *scan = (struct managed_scan){
        .next = first, .last = last, .log = log, .calls = calls, .count_max = READ_COUNT};
    scan_begin(scan);
}

void managed_scan_once(struct managed_scan *scan, struct managed_ledger *log, uint64_t first,
                       uint64_t count, const struct managed_scan_calls *calls) {
    *scan = (struct managed_scan){.next = first,
                                  .last = UNBOUNDED,
                                  .log = log,
                                  .calls = calls,
                                  .is_paused = true,
                                  .count_max = count < READ_COUNT ? (unsigned)count : READ_COUNT};
    scan_begin(scan);
}

void managed_scan_pause(struct managed_scan *scan) {
    scan->is_paused = true;
}

void managed_scan_stop(struct managed_scan *scan) {
    scan->is_stopped = true;
}

void managed_scan_fail(struct managed_scan *scan, rt_err err) {
    scan->is_stopped = true;
    scan->err = err;
}

bool managed_gap_refuse(struct managed_scan *scan, struct managed_gap gap) {
    (void)scan;
    (void)gap;
    return false;
}

// A SINGLE ENTRY

static void on_lookup_read_done(struct managed_read *read, rt_err err) {
    struct managed_lookup *lookup = rt_container_of(read, struct managed_lookup, read);
    struct managed_read held = *read;  // `done` may free the lookup
    const struct managed_answer answer = {.outcome = outcome_of(read, err),
                                          .ordinal = read->first,
                                          .entry = err ? NULL : read->entries,
                                          .err = err,
                                          .withheld = read->withheld};
    lookup->done(lookup, &answer);
    managed_read_fini(&held);
}

void managed_lookup_start(struct managed_lookup *lookup, struct managed_ledger *log,
                          uint64_t ordinal, managed_lookup_done_fn *done) {
    *lookup = (struct managed_lookup){.read = {.first = ordinal, .count_max = 1}, .done = done};
    managed_ledger_read(log, &lookup->read, on_lookup_read_done);
}
