#include <criterion/criterion.h>

#include "broker/features/queues/retries/retry_table.h"
#include "runtime/random.h"

static void wait_until(struct retry_table *table, uint64_t ordinal, uint64_t due_ms) {
    struct retry_item *item = retry_table_get_or_add(table, ordinal);
    item->due_ms = due_ms & RETRY_DUE_MAX_MS;
    retry_table_schedule(table, item);
}

enum { ORDINALS = 600 };

// Returns the entry of the model that is due first, or 0.
static uint64_t first_due(const uint64_t due_ms[ORDINALS], uint64_t now_ms) {
    uint64_t first = 0;
    for (uint64_t i = 1; i < ORDINALS; i++) {
        if (due_ms[i] && due_ms[i] <= now_ms && (!first || due_ms[i] < due_ms[first])) first = i;
    }
    return first;
}

Test(retry_table, agrees_with_plain_arrays_while_it_grows_and_shrinks) {
    struct retry_table table = {0};
    struct rt_random random;
    uint64_t due_ms[ORDINALS] = {0};  // 0: it does not wait
    bool is_known[ORDINALS] = {false};
    rt_random_seed(&random, 1);
    for (uint64_t now_ms = 1; now_ms < 40000; now_ms++) {
        uint64_t ordinal = rt_random_between(&random, 1, ORDINALS - 1);
        bool grows = now_ms / 5000 % 2 == 0;
        cr_assert_eq(retry_table_find(&table, ordinal) != NULL, is_known[ordinal]);
        is_known[ordinal] = rt_random_below(&random, 100) < (grows ? 90 : 2);
        due_ms[ordinal] = is_known[ordinal] ? now_ms + rt_random_below(&random, 2000) : 0;
        if (is_known[ordinal])
            wait_until(&table, ordinal, due_ms[ordinal]);
        else
            retry_table_remove(&table, ordinal);
        uint64_t first = first_due(due_ms, now_ms);
        cr_assert_eq(retry_table_pop_due(&table, now_ms), first);
        if (first) cr_assert_eq(retry_table_find(&table, first)->due_ms, due_ms[first]);
        due_ms[first] = 0;
    }
    retry_table_clear(&table);
}

Test(retry_table, an_entry_whose_failure_is_not_stored_is_not_due) {
    struct retry_table table = {0};
    wait_until(&table, 5, 10);
    retry_table_find(&table, 5)->is_unstored = true;
    cr_assert_eq(retry_table_pop_due(&table, 20), 0);
    cr_assert(broker_ordinal_set_has(&table.kept, 5));
    retry_table_clear(&table);
}

Test(retry_table, a_waiting_entry_takes_less_than_100_bytes_and_nothing_afterwards) {
    enum { COUNT = 60000, APART = 50 };
    struct retry_table table = {0};
    for (uint64_t i = 1; i <= COUNT; i++) {
        wait_until(&table, i * APART, i);
        if (i >= 1000) cr_assert_lt(retry_table_bytes(&table), 100 * i);
    }
    for (uint64_t i = 1; i <= COUNT; i++) retry_table_remove(&table, i * APART);
    cr_assert_eq(retry_table_bytes(&table), 0);
}
