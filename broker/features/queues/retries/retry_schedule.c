#include "broker/features/queues/retries/retry_schedule.h"

#include <assert.h>
#include <string.h>

#define DELAY_MAX_MS (RETRY_DELAY_MAX_DAYS * UINT64_C(86400000))
enum { TIMEOUT_MIN_MS = 100 };

static struct rt_bytes without_spaces(struct rt_bytes text) {
    while (text.size && text.data[0] == ' ') text = rt_bytes_skip(text, 1);
    while (text.size && text.data[text.size - 1] == ' ') text.size--;
    return text;
}

bool retry_schedule_parse(struct rt_bytes text, struct retry_schedule *schedule) {
    struct retry_schedule result = {.limit = RETRY_UNLIMITED};
    bool is_named = rt_bytes_equal(text, RT_BYTES_LITERAL("rocketmq"));
    if (is_named) text = RT_BYTES_LITERAL("10s,30s,1m,2m,3m,4m,5m,6m,7m,8m,9m,10m,20m,30m,1h,2h");
    for (bool has_more = true; has_more;) {
        const uint8_t *comma = text.size ? memchr(text.data, ',', text.size) : NULL;
        struct rt_bytes word = RT_BYTES(text.data, comma ? (size_t)(comma - text.data) : text.size);
        uint64_t ms = 0;
        if (result.count == RETRY_DELAYS_MAX) return false;
        if (!word.size || !broker_queue_time_parse(without_spaces(word), &ms)) return false;
        if (ms > DELAY_MAX_MS) return false;
        result.delays_ms[result.count++] = (uint32_t)ms;
        has_more = comma != NULL;
        text = rt_bytes_skip(text, word.size + 1);
    }
    if (is_named) result.limit = result.count;
    *schedule = result;
    return true;
}

uint64_t retry_schedule_delay_ms(const struct retry_schedule *schedule, uint32_t failures,
                                 uint32_t jitter_percent, uint64_t random) {
    assert(failures);
    if (!schedule->count) return 0;
    uint64_t ms =
        schedule->delays_ms[(failures < schedule->count ? failures : schedule->count) - 1];
    return ms + random % (ms * jitter_percent / 100 + 1);
}

// CHECKS

rt_err retry_delays_check(struct rt_bytes text, struct rt_why *why) {
    struct retry_schedule schedule;
    if (retry_schedule_parse(text, &schedule)) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "must be rocketmq, or up to %d times of at most %dd such as 1s,30s,5m",
                      RETRY_DELAYS_MAX, RETRY_DELAY_MAX_DAYS);
}

static rt_err range_check(struct rt_bytes text, unsigned max, struct rt_why *why) {
    uint64_t number = 0;
    if (broker_queue_number_parse(text, &number) && number <= max) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "must be a whole number from 0 to %u", max);
}

rt_err retry_jitter_check(struct rt_bytes text, struct rt_why *why) {
    return range_check(text, 100, why);
}

rt_err retry_limit_check(struct rt_bytes text, struct rt_why *why) {
    return range_check(text, RETRY_LIMIT_MAX, why);
}

rt_err retry_timeout_check(struct rt_bytes text, struct rt_why *why) {
    uint64_t ms = 0;
    if (broker_queue_time_parse(text, &ms) && (!ms || ms >= TIMEOUT_MIN_MS) && ms <= DELAY_MAX_MS)
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "must be 0, or a time from %dms to %dd such as 30s",
                      TIMEOUT_MIN_MS, RETRY_DELAY_MAX_DAYS);
}
