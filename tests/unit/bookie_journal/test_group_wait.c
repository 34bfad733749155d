// Which streams of records make the journal wait, on a model of a disk.
#include <criterion/criterion.h>

#include "bookie/server/journal/group_wait.h"

enum { US = 1000, INTERVAL = 1000 * US, RECORDS = 20000 };

struct stream {
    uint64_t interval_ns, sync_ns;
    uint64_t gap_ns;     // Between two records, or from an answer to the next record.
    bool awaits_answer;  // The producer has one record in flight.
    size_t size;
};

struct outcome {
    unsigned syncs, waits, timers;
    uint64_t longest_wait_ns;
};

static struct outcome stream_run(struct stream stream) {
    struct bookie_group_wait wait = {.interval_ns = stream.interval_ns};
    struct outcome outcome = {0};
    uint64_t next_ns = INTERVAL, free_ns = 0;
    for (unsigned sent = 0, count; sent < RECORDS; sent += count, outcome.syncs++) {
        uint64_t ready_ns = next_ns > free_ns ? next_ns : free_ns, now_ns = ready_ns;
        for (count = 0;;) {
            for (; next_ns <= now_ns; count++) {
                wait.arrived_ns = next_ns;
                next_ns = stream.awaits_answer ? UINT64_MAX : next_ns + stream.gap_ns;
            }
            uint64_t until_ns =
                bookie_group_wait_deadline(&wait, now_ns, count, count * stream.size);
            if (!until_ns) break;
            outcome.timers += until_ns < next_ns;
            now_ns = next_ns < until_ns ? next_ns : until_ns;
        }
        bookie_group_wait_record_write(&wait, now_ns);
        outcome.waits += now_ns > ready_ns;
        if (now_ns - ready_ns > outcome.longest_wait_ns)
            outcome.longest_wait_ns = now_ns - ready_ns;
        free_ns = now_ns + stream.sync_ns;
        if (stream.awaits_answer) next_ns = free_ns + stream.gap_ns;
    }
    return outcome;
}

Test(bookie_group_wait, a_moderate_stream_shares_its_syncs) {
    const struct outcome outcome =
        stream_run((struct stream){INTERVAL, 200 * US, 310 * US, false, 1024});
    cr_assert_leq(outcome.syncs, RECORDS / 3);
    cr_assert_leq(outcome.longest_wait_ns, INTERVAL);
}

Test(bookie_group_wait, the_records_of_a_moderate_stream_start_its_writes) {
    cr_assert_eq(stream_run((struct stream){INTERVAL, 200 * US, 310 * US, false, 1024}).timers, 0);
}

Test(bookie_group_wait, a_producer_that_awaits_each_answer_hardly_ever_waits) {
    cr_assert_lt(stream_run((struct stream){INTERVAL, 200 * US, 100 * US, true, 1024}).waits,
                 RECORDS / 100);
}

Test(bookie_group_wait, rare_records_do_not_wait) {
    cr_assert_eq(stream_run((struct stream){INTERVAL, 200 * US, INTERVAL, false, 1024}).waits, 0);
}

Test(bookie_group_wait, nothing_waits_for_a_slow_disk) {
    cr_assert_eq(stream_run((struct stream){INTERVAL, INTERVAL, 310 * US, false, 1024}).waits, 0);
}

Test(bookie_group_wait, large_records_do_not_wait) {
    cr_assert_eq(stream_run((struct stream){INTERVAL, 200 * US, 310 * US, false, 16384}).waits, 0);
}

Test(bookie_group_wait, an_interval_of_zero_turns_it_off) {
    cr_assert_eq(stream_run((struct stream){0, 200 * US, 310 * US, false, 1024}).waits, 0);
}
