#include "broker/storage/log/readers/scan.h"

#include <assert.h>

#include "broker/storage/log/managed_internal.h"

enum { READ_COUNT = 1000, READ_BYTES = 1 << 20 };

static void on_read(struct managed_read *read, rt_err err);

static bool is_canceled(struct managed_scan *scan) {
    return scan->calls->is_canceled && scan->calls->is_canceled(scan);
}

static void scan_end(struct managed_scan *scan, rt_err err) {
    scan->calls->on_done(scan, is_canceled(scan) ? RT_ECANCELED : err);
}

static void read_send(struct managed_scan *scan, unsigned count) {
    scan->read =
        (struct managed_read){.first = scan->next, .count_max = count, .size_max = READ_BYTES};
    managed_ledger_read(scan->log, &scan->read, on_read);
}

// Returns false if the scan is canceled or has reached the end of its range.
static bool read_start(struct managed_scan *scan) {
    if (is_canceled(scan)) return false;
    const uint64_t last = scan->last == MANAGED_SCAN_END
                              ? broker_ledger_list_last(managed_ledger_spans(scan->log))
                              : scan->last;
    if (scan->next > last) return false;
    const uint64_t left = last - scan->next + 1, count = scan->reads_one ? 1 : READ_COUNT;
    read_send(scan, (unsigned)(left < count ? left : count));
    return true;
}

static void scan_continue(struct managed_scan *scan) {
    if (scan->is_paused || scan->is_stopped || !read_start(scan)) scan_end(scan, RT_OK);
}

static void entries_deliver(struct managed_scan *scan) {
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

// A read of several entries may have failed for a later one. So a gap counts only when a read of
// its first entry alone has shown it. Reads stay single until one succeeds.
static void failure_handle(struct managed_scan *scan, rt_err err) {
    uint64_t last = err == RT_ENOTFOUND ? scan->read.gone : 0;
    if (err == RT_ECORRUPT || err == RT_EUNSUPPORTED) last = scan->next;
    scan->withheld = scan->read.withheld;
    if (last < scan->next || is_canceled(scan)) return scan_end(scan, err);
    scan->reads_one = true;
    if (scan->read.count_max > 1) return read_send(scan, 1);
    gap_deliver(scan, (struct managed_gap){scan->next, last < scan->last ? last : scan->last, err});
}

static void on_read(struct managed_read *read, rt_err err) {
    struct managed_scan *scan = rt_container_of(read, struct managed_scan, read);
    if (!err) entries_deliver(scan);
    managed_read_fini(read);
    if (err) return failure_handle(scan, err);
    scan->reads_one = false;
    scan_continue(scan);
}

static void deferred_run(struct rt_task *task) {
    struct managed_scan *scan = rt_container_of(task, struct managed_scan, task);
    if (!read_start(scan)) scan_end(scan, RT_OK);
}

void managed_scan_start(struct managed_scan *scan, struct managed_ledger *log, uint64_t first,
                        uint64_t last, const struct managed_scan_calls *calls) {
    assert(first);
    *scan = (struct managed_scan){.next = first, .last = last, .log = log, .calls = calls};
    if (read_start(scan)) return;
    rt_task_init(&scan->task, deferred_run, "managed.scan");
    rt_defer(log->context->loop, &scan->task);
}

void managed_scan_pause(struct managed_scan *scan) {
    scan->is_paused = true;
}

void managed_scan_stop(struct managed_scan *scan) {
    scan->is_stopped = true;
}
