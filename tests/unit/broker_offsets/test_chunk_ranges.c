// How long replicated chunks keep ledgers. The test stands in for the clock and for a log that
// closes a ledger every hour.
#include <criterion/criterion.h>

#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/state.h"
#include "broker/storage/log/pages/rows.h"

enum { HOUR_MS = 3600000, DAY = 24, WEEK = 7 * DAY, HOURS = 8 * WEEK };

static struct broker_topic topic;
static struct broker_offsets offsets = {.feature.topic = &topic};
static struct broker_ledger_list spans;
static struct proto_ml_ledger rows[HOURS + 1];  // by id, which is the hour
static uint64_t hour, hourly_entries = 10000;

__typeof__(broker_stats_now_ms) __wrap_broker_stats_now_ms;
__typeof__(managed_ledger_spans) __wrap_managed_ledger_spans;
__typeof__(managed_ledger_row) __wrap_managed_ledger_row;
__typeof__(managed_ledger_closed_before) __wrap_managed_ledger_closed_before;

uint64_t __wrap_broker_stats_now_ms(const struct broker_topics *topics) {
    (void)topics;
    return hour * HOUR_MS;
}

const struct broker_ledger_list *__wrap_managed_ledger_spans(const struct managed_ledger *log) {
    (void)log;
    return &spans;
}

const struct proto_ml_ledger *__wrap_managed_ledger_row(const struct managed_ledger *log,
                                                        int64_t id) {
    (void)log;
    return &rows[id];
}

const struct broker_page *__wrap_managed_ledger_closed_before(const struct managed_ledger *log,
                                                              uint64_t time_ms, uint64_t *ordinal) {
    (void)log;
    *ordinal = (time_ms - 1) / HOUR_MS * hourly_entries;
    return NULL;
}

// Returns the ordinal of the new ledger's first entry.
static uint64_t hour_pass(void) {
    hour++;
    rows[hour].closed_ms = (int64_t)(hour * HOUR_MS);
    broker_ledger_list_append(&spans, (int64_t)hour, hourly_entries);
    return (hour - 1) * hourly_entries + 1;
}

static void chunk_record(uint32_t key, unsigned index, uint64_t ordinal) {
    const struct broker_tied_chunk chunk = {
        .key = key & 0xffff, .is_first = index == 0, .is_last = index == 2, .is_copy = true};
    broker_chunk_ranges_record(&offsets, chunk, ordinal);
}

static void topic_reload(void) {
    struct rt_buf text = {0};
    rt_buf_append(&text, RT_BYTES_LITERAL(";"));
    broker_chunk_ranges_write(&offsets, &text);
    broker_chunk_ranges_free(&offsets);
    offsets.ranges = NULL;
    broker_chunk_ranges_read(&offsets, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void finish(void) {
    broker_chunk_ranges_free(&offsets);
    broker_ledger_list_fini(&spans);
}

// Each hour one message is abandoned, and another begins that ends an hour later. Retention keeps
// a day.
static void weeks_pass(bool reloads) {
    while (hour < HOURS) {
        const uint64_t first = hour_pass();
        if (hour > 1) chunk_record((uint32_t)(2 * hour - 2), 2, first);
        chunk_record((uint32_t)(2 * hour + 1), 0, first + 1);
        chunk_record((uint32_t)(2 * hour), 0, first + 2);
        chunk_record((uint32_t)(2 * hour + 1), 1, first + 3);
        if (reloads && hour % DAY == 0) topic_reload();
        if (hour <= DAY) continue;
        const uint64_t passed = (hour - DAY) * hourly_entries;
        const uint64_t limit = broker_chunk_ranges_limit(&offsets, passed);
        cr_assert_leq(passed - limit, (WEEK + 2) * hourly_entries, "hour %d", (int)hour);
        cr_assert_leq(limit, passed - hourly_entries + 2, "a complete message is cut");
        if (hour >= WEEK)
            cr_assert_leq(limit, (hour - WEEK) * hourly_entries + 1, "an awaited message is cut");
    }
    finish();
}

Test(chunk_ranges, many_incomplete_messages_keep_a_week_beyond_retention_at_most) {
    weeks_pass(false);
}

Test(chunk_ranges, reloads_do_not_prolong_the_week) {
    weeks_pass(true);
}

// Returns the limit of a trim that reaches the last chunk of a message, which began at ordinal 1.
static uint64_t limit_after_pauses(unsigned hours, bool reloads) {
    uint64_t last = hour_pass();
    chunk_record(1, 0, last);
    for (unsigned index = 1; index <= 2; index++) {
        for (unsigned i = 0; i < hours; i++) last = hour_pass();
        if (reloads) topic_reload();
        chunk_record(1, index, last);
    }
    const uint64_t limit = broker_chunk_ranges_limit(&offsets, last - 1);
    finish();
    return limit;
}

Test(chunk_ranges, a_message_that_took_a_week_stays_whole_through_reloads) {
    cr_assert_eq(limit_after_pauses(WEEK / 2, true), 0);
}

Test(chunk_ranges, a_slower_message_stays_whole_if_its_first_chunk_is_known) {
    cr_assert_eq(limit_after_pauses(WEEK - 1, false), 0);
}

Test(chunk_ranges, a_slower_message_stays_whole_within_100000_entries) {
    hourly_entries = 100;
    cr_assert_eq(limit_after_pauses(2 * WEEK, true), 0);
}
