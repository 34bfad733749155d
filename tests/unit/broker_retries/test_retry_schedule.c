#include <criterion/criterion.h>

#include "broker/features/queues/retries/retry_schedule.h"

static struct retry_schedule parsed(const char *text) {
    struct retry_schedule schedule = {0};
    cr_assert(retry_schedule_parse(rt_bytes_of(text), &schedule), "%s", text);
    return schedule;
}

Test(retry_schedule, the_last_delay_repeats) {
    const struct retry_schedule schedule = parsed("0, 1s ,30d");
    cr_assert_eq(schedule.limit, RETRY_UNLIMITED);
    cr_assert_eq(retry_schedule_delay_ms(&schedule, 1, 0, 7), 0);
    cr_assert_eq(retry_schedule_delay_ms(&schedule, 2, 0, 7), 1000);
    cr_assert_eq(retry_schedule_delay_ms(&schedule, 3, 0, 7), 2592000000);
    cr_assert_eq(retry_schedule_delay_ms(&schedule, 65535, 0, 7), 2592000000);
    cr_assert_eq(retry_schedule_delay_ms(&(struct retry_schedule){0}, 3, 100, 7), 0);
}

Test(retry_schedule, rocketmq_has_sixteen_retries_in_4_hours_45_minutes_40_seconds) {
    const struct retry_schedule schedule = parsed("rocketmq");
    uint64_t sum_ms = 0;
    cr_assert_eq(schedule.limit, 16);
    for (uint32_t i = 1; i <= 16; i++) sum_ms += retry_schedule_delay_ms(&schedule, i, 0, 0);
    cr_assert_eq(sum_ms, ((4 * 60 + 45) * 60 + 40) * 1000);
}

Test(retry_schedule, jitter_only_lengthens_a_delay) {
    const struct retry_schedule schedule = parsed("1s");
    cr_assert_eq(retry_schedule_delay_ms(&schedule, 1, 20, 0), 1000);
    cr_assert_eq(retry_schedule_delay_ms(&schedule, 1, 20, 200), 1200);
    cr_assert_eq(retry_schedule_delay_ms(&schedule, 1, 20, 201), 1000);
}

Test(retry_schedule, wrong_settings_are_refused) {
    static const char *const lists[] = {
        "",
        ",",
        "1s,",
        ",1s",
        " ",
        "-1s",
        "1s;2s",
        "31d",
        "1x",
        "1 s",
        "rocketmq,1s",
        "1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1"};
    struct rt_why why = {{0}};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        cr_assert_eq(retry_delays_check(rt_bytes_of(lists[i]), &why), RT_EINVAL, "%s", lists[i]);
    cr_assert_eq(retry_jitter_check(rt_bytes_of("100"), &why), RT_OK);
    cr_assert_eq(retry_jitter_check(rt_bytes_of("101"), &why), RT_EINVAL);
    cr_assert_eq(retry_limit_check(rt_bytes_of("0"), &why), RT_OK);
    cr_assert_eq(retry_limit_check(rt_bytes_of("65001"), &why), RT_EINVAL);
    cr_assert_eq(retry_timeout_check(rt_bytes_of("0"), &why), RT_OK);
    cr_assert_eq(retry_timeout_check(rt_bytes_of("30"), &why), RT_EINVAL);
    cr_assert_eq(retry_timeout_check(rt_bytes_of("31d"), &why), RT_EINVAL);
}
