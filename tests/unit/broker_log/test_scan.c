// The scan, over a log whose reads return at most BATCH entries and fail where a test says so.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/storage/log/managed_internal.h"
#include "broker/storage/log/readers/scan.h"
#include "tests/lib/hand_machine.h"

enum { ENTRIES = 8, BATCH = 3 };

static struct hand_machine hand;
static struct managed_context context;
static struct managed_ledger ledger;
static struct managed_scan scan;

static rt_err faults[2 * ENTRIES];  // by ordinal; a read fails if it has such an entry
static uint64_t gone;               // with RT_ENOTFOUND
static unsigned reads;

static uint64_t pause_at, stop_at, cancel_at, skip_at, append_at;
static bool passes_gaps = true, canceled;
static char seen[200];  // "3": an entry; "[4-5]": a gap
static rt_err cause, result;
static unsigned completions;

static void read_finish(struct rt_task *task) {
    struct managed_read *read = rt_container_of(task, struct managed_read, finish);
    const uint64_t last = broker_ledger_list_last(&ledger.ledger_list);
    unsigned count = 0;
    if (read->first > last) return read->done(read, RT_ENOTFOUND);
    for (; count < BATCH && count < read->count_max && read->first + count <= last; count++) {
        const rt_err err = faults[read->first + count];
        if (err == RT_ENOTFOUND) read->gone = gone;
        if (err == RT_EUNREACHABLE) read->withheld = RT_ECORRUPT;
        if (err) return read->done(read, err);
    }
    read->entries = rt_alloc_zero(count, sizeof(*read->entries));
    read->count = count;
    for (unsigned i = 0; i < count; i++) read->entries[i].ordinal = read->first + i;
    read->done(read, RT_OK);
}

__typeof__(managed_ledger_read) __wrap_managed_ledger_read;

void __wrap_managed_ledger_read(struct managed_ledger *log, struct managed_read *read,
                                managed_read_done_fn *done) {
    reads++;
    read->done = done;
    rt_task_init(&read->finish, read_finish, "test.read");
    rt_defer(log->context->loop, &read->finish);
}

static void on_entry(struct managed_scan *self, const struct managed_entry *entry) {
    if (entry->ordinal == stop_at) return managed_scan_stop(self);
    snprintf(seen + strlen(seen), sizeof(seen) - strlen(seen), "%u", (unsigned)entry->ordinal);
    if (entry->ordinal == pause_at) managed_scan_pause(self);
    if (entry->ordinal == cancel_at) canceled = true;
    if (entry->ordinal == skip_at) self->next++;
    if (entry->ordinal == append_at) broker_ledger_list_grow(&ledger.ledger_list, 1);
}

static bool on_gap(struct managed_scan *self, struct managed_gap gap) {
    (void)self;
    snprintf(seen + strlen(seen), sizeof(seen) - strlen(seen), "[%u-%u]", (unsigned)gap.first,
             (unsigned)gap.last);
    cause = gap.cause;
    return passes_gaps;
}

static bool is_canceled(struct managed_scan *self) {
    (void)self;
    return canceled;
}

static void on_done(struct managed_scan *self, rt_err err) {
    (void)self;
    result = err;
    completions++;
}

static struct managed_scan_calls calls = {on_entry, on_gap, is_canceled, on_done};
static struct {
    uint64_t first, last;
    bool pauses, cancels;  // as soon as the scan has started
} wanted;

static void start(struct rt_task *task) {
    (void)task;
    managed_scan_start(&scan, &ledger, wanted.first, wanted.last, &calls);
    cr_assert_eq(completions, 0);
    if (wanted.pauses) managed_scan_pause(&scan);
    canceled |= wanted.cancels;
}

// Scans a range, and checks the calls, the result and the place.
static void expect(uint64_t first, uint64_t last, const char *text, rt_err err, uint64_t next) {
    static struct rt_task task;
    wanted.first = first;
    wanted.last = last;
    seen[0] = 0;
    completions = reads = 0;
    hand_in_turn(&hand, start, &task);
    hand_settle(&hand);
    cr_assert_str_eq(seen, text);
    cr_assert_eq(completions, 1);
    cr_assert_eq(result, err, "%s", rt_err_name(result));
    cr_assert_eq(scan.next, next);
}

static void setup(void) {
    hand_machine_init(&hand, 1);
    context.loop = hand_loop(&hand, 0);
    ledger.context = &context;
    broker_ledger_list_append(&ledger.ledger_list, 1, ENTRIES);
}

static void teardown(void) {
    broker_ledger_list_fini(&ledger.ledger_list);
    hand_machine_fini(&hand);
}

TestSuite(scan, .init = setup, .fini = teardown);

Test(scan, delivers_its_range_and_no_more) {
    expect(2, 6, "23456", RT_OK, 7);
    expect(4, 3, "", RT_OK, 4);
    expect(9, MANAGED_SCAN_END, "", RT_OK, 9);
    cr_assert_eq(reads, 0);
}

Test(scan, the_end_moves_with_appends) {
    append_at = 8;
    expect(7, MANAGED_SCAN_END, "789", RT_OK, 10);
}

Test(scan, an_entry_that_is_not_written_is_no_gap) {
    expect(7, 10, "78", RT_ENOTFOUND, 9);
}

Test(scan, a_gap_ends_within_the_range) {
    faults[4] = faults[5] = faults[6] = RT_ENOTFOUND;
    gone = 6;
    expect(2, 8, "23[4-6]78", RT_OK, 9);
    cr_assert_eq(cause, RT_ENOTFOUND);
    expect(2, 5, "23[4-5]", RT_OK, 6);
}

Test(scan, damage_takes_no_sound_entry_of_the_same_read) {
    faults[3] = RT_ECORRUPT;
    expect(1, 8, "12[3-3]45678", RT_OK, 9);
    cr_assert_eq(cause, RT_ECORRUPT);
    faults[3] = RT_EUNSUPPORTED;
    expect(1, 8, "12[3-3]45678", RT_OK, 9);
    cr_assert_eq(cause, RT_EUNSUPPORTED);
}

Test(scan, a_refused_gap_is_the_error) {
    faults[3] = RT_ECORRUPT;
    passes_gaps = false;
    expect(1, 8, "12[3-3]", RT_ECORRUPT, 3);
}

Test(scan, damage_is_not_passed_by_default) {
    calls.on_gap = NULL;
    faults[2] = RT_ENOTFOUND;
    gone = 2;
    faults[5] = RT_ECORRUPT;
    expect(1, 8, "134", RT_ECORRUPT, 5);
    faults[5] = RT_EUNSUPPORTED;
    expect(5, 8, "", RT_EUNSUPPORTED, 5);
}

Test(scan, a_failing_store_is_no_gap) {
    const rt_err errors[] = {RT_EIO, RT_EACCESS, RT_ENOTFOUND, RT_EUNREACHABLE};
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        faults[4] = errors[i];
        expect(1, 8, "123", errors[i], 4);
    }
    cr_assert_eq(scan.withheld, RT_ECORRUPT);
    faults[4] = RT_OK;
    expect(scan.next, 8, "45678", RT_OK, 9);
}

Test(scan, a_pause_takes_the_rest_of_the_read) {
    pause_at = 4;
    expect(1, 8, "123456", RT_OK, 7);
    expect(scan.next, 8, "78", RT_OK, 9);
}

Test(scan, a_paused_scan_still_reports_its_gap) {
    wanted.pauses = true;
    faults[4] = RT_ECORRUPT;
    expect(1, 8, "123", RT_OK, 4);
    expect(4, 8, "[4-4]", RT_OK, 5);
}

Test(scan, a_stop_leaves_the_entry) {
    stop_at = 5;
    expect(1, 8, "1234", RT_OK, 5);
}

Test(scan, a_callback_skips_entries) {
    skip_at = 1;
    expect(1, 5, "1345", RT_OK, 6);
    skip_at = 3;
    expect(1, 5, "1235", RT_OK, 6);
}

Test(scan, nothing_is_delivered_or_read_after_a_cancel) {
    cancel_at = 2;
    expect(1, 8, "12", RT_ECANCELED, 3);
    cr_assert_eq(reads, 1);
    expect(1, 8, "", RT_ECANCELED, 1);
    cr_assert_eq(reads, 0);
}

Test(scan, a_cancel_during_a_read_hides_its_gap) {
    wanted.cancels = true;
    faults[1] = RT_ECORRUPT;
    expect(1, 1, "", RT_ECANCELED, 1);
}
