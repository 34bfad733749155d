#include "bookie/server/journal/group_wait.h"

enum {
    ENOUGH_RECORDS = 8,
    ENOUGH_BYTES = 16 << 10,
    // Producers that were answered together send again within 1/ECHO_SHARE of the interval.
    ECHO_SHARE = 4,
    // A batch is written up to 1/EARLY_SHARE of the interval early or 1/LATE_SHARE late, so that
    // the arrival of a record starts the write and no timer has to wake the loop.
    EARLY_SHARE = 16,
    LATE_SHARE = 4,
    MISSES_MAX = 8,
    SKIPS = 1024  // keeps the useless waits out of the 99th percentile
};

uint64_t bookie_group_wait_deadline(struct bookie_group_wait *wait, uint64_t now_ns,
                                    unsigned records, size_t bytes) {
    uint64_t due_ns = wait->written_ns + wait->interval_ns;
    uint64_t earliest_ns = due_ns - wait->interval_ns / EARLY_SHARE;
    uint64_t latest_ns = due_ns + wait->interval_ns / LATE_SHARE;
    bool is_enough = records >= ENOUGH_RECORDS || bytes >= ENOUGH_BYTES;
    if (!wait->written_ns || wait->skips || is_enough || earliest_ns <= now_ns) return 0;
    if (!wait->held_ns) wait->held_ns = now_ns;
    uint64_t longest_ns = wait->held_ns + wait->interval_ns;
    return latest_ns < longest_ns ? latest_ns : longest_ns;
}

// Suspends waiting after MISSES_MAX useless waits in a row. A short wait does not count: it tells
// nothing about the producers.
static void wait_outcome_record(struct bookie_group_wait *wait, uint64_t now_ns) {
    uint64_t echo_ns = wait->held_ns + wait->interval_ns / ECHO_SHARE;
    if (wait->arrived_ns >= echo_ns) {
        wait->misses = 0;
    } else if (now_ns > echo_ns && ++wait->misses == MISSES_MAX) {
        wait->misses = 0;
        wait->skips = SKIPS;
    }
}

void bookie_group_wait_record_write(struct bookie_group_wait *wait, uint64_t now_ns) {
    if (wait->skips) wait->skips--;
    if (wait->held_ns) wait_outcome_record(wait, now_ns);
    wait->held_ns = 0;
    wait->written_ns = now_ns;
}
