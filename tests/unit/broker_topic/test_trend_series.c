#include <criterion/criterion.h>

#include "broker/features/trends/series.h"

static void add(struct trend_table *table, const char *name, double rate) {
    trend_table_add(table, rt_bytes_of(name), &(struct trend_sample){{rate}});
}

struct hour {
    struct trend_sample samples[TREND_STEPS];
    bool is_complete;
};

static struct hour hour_read(const struct trend_table *table, const char *name, uint32_t step) {
    struct hour hour = {0};
    hour.is_complete = trend_table_read(table, rt_bytes_of(name), step, hour.samples, TREND_STEPS);
    return hour;
}

static long rate_before(const struct hour *hour, size_t steps) {
    return (long)hour->samples[TREND_STEPS - 1 - steps].values[TREND_MESSAGES_IN];
}

Test(trend_series, the_last_hour_of_sums_is_kept_and_a_silent_name_is_forgotten) {
    struct trend_table table = {.capacity = 1};
    for (uint32_t step = 1; step <= 1000; step++) {
        add(&table, "a", step);
        add(&table, "a", 1);
        trend_table_end_round(&table, step);
    }
    struct hour hour = hour_read(&table, "a", 1000);
    cr_assert(hour.is_complete);
    for (size_t i = 0; i < TREND_STEPS; i++) cr_assert_eq(rate_before(&hour, i), 1001 - (long)i);
    trend_table_end_round(&table, 1000 + TREND_STEPS - 1);
    cr_assert_not_null(table.series);
    trend_table_end_round(&table, 1000 + TREND_STEPS);
    cr_assert_null(table.series);
}

Test(trend_series, a_late_round_covers_all_steps_since_the_one_before) {
    struct trend_table table = {.capacity = 1};
    trend_table_end_round(&table, 400);
    add(&table, "a", 7);
    trend_table_end_round(&table, 406);
    struct hour hour = hour_read(&table, "a", 408);
    for (size_t i = 0; i < TREND_STEPS; i++) cr_assert_eq(rate_before(&hour, i), i < 8 ? 7 : 0);
    trend_table_fini(&table);
}

Test(trend_series, a_busy_name_displaces_a_slow_one_and_both_say_that_samples_are_missing) {
    struct trend_table table = {.capacity = 2};
    for (uint32_t step = 400; step < 405; step++) {
        add(&table, "slow", 1);
        add(&table, "steady", 50);
        add(&table, "busy", 100);
        trend_table_end_round(&table, step);
    }
    struct hour busy = hour_read(&table, "busy", 404), slow = hour_read(&table, "slow", 404);
    for (size_t i = 0; i < 5; i++) cr_assert_eq(rate_before(&busy, i), i < 4 ? 100 : 0);
    cr_assert_eq(rate_before(&slow, 0), 0);
    cr_assert(!busy.is_complete && !slow.is_complete);
    cr_assert(hour_read(&table, "steady", 404).is_complete);
    trend_table_fini(&table);
}
