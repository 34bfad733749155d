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
static struct managed_read asked;  // the latest read

static uint64_t pause_at, stop_at, cancel_at, skip_at, append_at, fail_at;
static bool passes_gaps = true, canceled;
static char seen[200];  // "3": an entry; "[4-5]": a gap
static rt_err cause, result;
static unsigned completions;

static void read_finish(struct rt_task *task) {
    struct managed_read *read = rt_container_of(task, struct managed_read, finish);
    const uint64_t last = broker_ledger_list_last(&ledger.ledger_list);
    unsigned count = 0;
    if (read->first > last) return read->done(read, RT_ENOTFOUND);
    if (read->suffices && read->suffices(read, &(struct managed_outline){.behind = 1}))
        return read->done(read, RT_OK);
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
    asked = *read;
    read->done = done;
    rt_task_init(&read->finish, read_finish, "test.read");
    rt_defer(log->context->loop, &read->finish);
}

static void on_entry(struct managed_scan *self, const struct managed_entry *entry) {
    if (entry->ordinal == stop_at) return managed_scan_stop(self);
    if (entry->ordinal == fail_at) return managed_scan_fail(self, RT_EPROTO);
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

static struct managed_scan_calls calls = {
    .on_entry = on_entry, .on_gap = on_gap, .is_canceled = is_canceled, .on_done = on_done};
static struct {
    uint64_t first, last;
    unsigned once;         // the count for managed_scan_once; 0: the range is scanned
    bool pauses, cancels;  // as soon as the scan has started
} wanted;

static void start(struct rt_task *task) {
    (void)task;
    if (wanted.once)
        managed_scan_once(&scan, &ledger, wanted.first, wanted.once, &calls);
    else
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

Test(scan, a_callback_fails_in_front_of_its_entry) {
    fail_at = 5;
    expect(1, 8, "1234", RT_EPROTO, 5);
    cr_assert_eq(reads, 2);
}

Test(scan, once_takes_one_read_or_one_whole_gap) {
    wanted.once = 2;
    expect(1, 0, "12", RT_OK, 3);
    cr_assert_eq(reads, 1);
    faults[4] = RT_ENOTFOUND;
    gone = 7;
    expect(3, 0, "3", RT_OK, 4);
    expect(4, 0, "[4-7]", RT_OK, 8);
    expect(9, 0, "", RT_ENOTFOUND, 9);
    calls.on_gap = managed_gap_refuse;
    expect(4, 0, "", RT_ENOTFOUND, 4);
}

Test(scan, the_options_reach_the_read) {
    expect(1, 1, "1", RT_OK, 2);
    cr_assert(asked.size_max == 1 << 20 && !asked.is_shared && !asked.suffices);
    calls.size_max = 77;
    calls.is_shared = true;
    expect(1, 1, "1", RT_OK, 2);
    cr_assert(asked.size_max == 77 && asked.is_shared);
}

static unsigned before_read(struct managed_scan *self) {
    if (self->next == 3) self->next = 4;
    return self->next < 8 ? 2 : 0;
}

Test(scan, the_caller_sizes_moves_and_ends_the_reads) {
    calls.before_read = before_read;
    expect(1, MANAGED_SCAN_END, "124567", RT_OK, 8);
    cr_assert_eq(reads, 3);
    expect(1, 3, "12", RT_OK, 4);
    expect(8, 8, "", RT_OK, 8);
    cr_assert_eq(reads, 0);
}

static bool on_outline(struct managed_scan *self, const struct managed_outline *outline) {
    if (self->next > 4) return false;
    self->next += outline->behind + 1;
    return true;
}

Test(scan, an_outline_saves_fetching_entries) {
    calls.on_outline = on_outline;
    faults[2] = RT_EIO;
    expect(1, 8, "5678", RT_OK, 9);
}

static void on_entries(struct managed_scan *self, const struct managed_read *read) {
    cr_assert_eq(self->next, read->entries[read->count - 1].ordinal + 1);
    snprintf(seen + strlen(seen), sizeof(seen) - strlen(seen), "(%u+%u)", (unsigned)read->first,
             read->count);
}

Test(scan, whole_reads_are_delivered_around_gaps) {
    calls.on_entry = NULL;
    calls.on_entries = on_entries;
    faults[4] = RT_ECORRUPT;
    expect(1, 8, "(1+3)[4-4](5+1)(6+3)", RT_OK, 9);
    wanted.cancels = true;
    expect(1, 8, "", RT_ECANCELED, 1);
}

Test(scan, kept_entries_outlive_the_scan_unless_it_is_canceled) {
    calls.on_entry = NULL;
    calls.keeps_entries = true;
    expect(2, 8, "", RT_OK, 5);
    cr_assert(scan.read.count == 3 && scan.read.entries[2].ordinal == 4);
    managed_read_fini(&scan.read);
    faults[2] = RT_ECORRUPT;
    expect(2, 8, "[2-2]", RT_OK, 4);
    cr_assert(scan.read.count == 1 && scan.read.entries[0].ordinal == 3);
    managed_read_fini(&scan.read);
    wanted.cancels = true;
    expect(3, 8, "", RT_ECANCELED, 3);
    cr_assert_eq(scan.read.count, 0);
}

// A SINGLE ENTRY

static enum managed_outcome outcome;

static void on_answer(struct managed_lookup *lookup, const struct managed_answer *answer) {
    rt_free(lookup);
    cr_assert_eq(answer->ordinal, wanted.first);
    cr_assert_eq(answer->entry ? answer->entry->ordinal : 0, answer->err ? 0 : wanted.first);
    cr_assert_eq(answer->withheld, answer->err == RT_EUNREACHABLE ? RT_ECORRUPT : RT_OK);
    outcome = answer->outcome;
    result = answer->err;
    completions++;
}

static void lookup_start(struct rt_task *task) {
    (void)task;
    managed_lookup_start(RT_NEW(struct managed_lookup), &ledger, wanted.first, on_answer);
}

static void expect_answer(uint64_t ordinal, rt_err fault, enum managed_outcome expected) {
    static struct rt_task task;
    wanted.first = ordinal;
    faults[ordinal] = fault;
    completions = 0;
    hand_in_turn(&hand, lookup_start, &task);
    hand_settle(&hand);
    cr_assert_eq(completions, 1);
    cr_assert_eq(outcome, expected);
    cr_assert_eq(result, fault);
}

Test(scan, a_lookup_tells_gaps_from_failures) {
    gone = 2;
    faults[4] = RT_ECORRUPT;
    expect_answer(3, RT_OK, MANAGED_FOUND);
    expect_answer(2, RT_ENOTFOUND, MANAGED_GONE);
    expect_answer(3, RT_ECORRUPT, MANAGED_DAMAGED);
    expect_answer(3, RT_EUNSUPPORTED, MANAGED_DAMAGED);
    expect_answer(3, RT_EUNREACHABLE, MANAGED_FAILED);
    expect_answer(3, RT_EIO, MANAGED_FAILED);
    expect_answer(ENTRIES + 1, RT_ENOTFOUND, MANAGED_FAILED);
}
