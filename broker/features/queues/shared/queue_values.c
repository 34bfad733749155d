#include "broker/features/queues/shared/queue_values.h"

enum { DIGITS_MAX = 18 };
#define DAY_MS UINT64_C(86400000)
#define TIME_MAX_MS (36525 * DAY_MS)

bool broker_queue_flag_parse(struct rt_bytes text, bool *flag) {
    bool is_true = rt_bytes_equal(text, RT_BYTES_LITERAL("true"));
    if (!is_true && !rt_bytes_equal(text, RT_BYTES_LITERAL("false"))) return false;
    *flag = is_true;
    return true;
}

static size_t leading_digit_count(struct rt_bytes text) {
    size_t count = 0;
    while (count < text.size && text.data[count] >= '0' && text.data[count] <= '9') count++;
    return count;
}

bool broker_queue_number_parse(struct rt_bytes text, uint64_t *number) {
    if (!text.size || text.size > DIGITS_MAX || leading_digit_count(text) != text.size)
        return false;
    *number = 0;
    for (size_t i = 0; i < text.size; i++) *number = *number * 10 + (text.data[i] - '0');
    return true;
}

bool broker_queue_time_parse(struct rt_bytes text, uint64_t *ms) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"", 1}, {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", DAY_MS}};
    size_t digits = leading_digit_count(text);
    uint64_t count = 0;
    if (!broker_queue_number_parse(RT_BYTES(text.data, digits), &count)) return false;
    struct rt_bytes unit = RT_BYTES(text.data + digits, text.size - digits);
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (!rt_bytes_equal(unit, rt_bytes_of(units[i].name))) continue;
        if (count > TIME_MAX_MS / units[i].ms) return false;
        *ms = count * units[i].ms;
        return true;
    }
    return false;
}

rt_err broker_queue_flag_check(struct rt_bytes text, struct rt_why *why) {
    bool flag = false;
    if (broker_queue_flag_parse(text, &flag)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "must be true or false");
}

rt_err broker_queue_number_check(struct rt_bytes text, struct rt_why *why) {
    uint64_t number = 0;
    if (broker_queue_number_parse(text, &number)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "must be a whole number, 0 or more");
}

rt_err broker_queue_time_check(struct rt_bytes text, struct rt_why *why) {
    uint64_t ms = 0;
    if (broker_queue_time_parse(text, &ms)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "must be a time such as 500ms, 30s, 5m, 2h or 7d");
}
