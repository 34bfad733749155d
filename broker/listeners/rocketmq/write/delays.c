#include "broker/listeners/rocketmq/write/delays.h"

#include <assert.h>

#include "broker/names/staging_topics.h"
#include "broker/service/topic_cache.h"
#include "proto/decimal.h"

enum { MINUTE_S = 60, TIMER_MAX_MS = 3 * 24 * 3600 * 1000 };
enum { STAGING_NAME_EXTRA = 32 };  // bytes that it has more than the name of its queue, at most

// A level above the highest counts as the highest.
static uint64_t delay_level_to_ms(int64_t level) {
    static const uint8_t seconds[] = {1, 5, 10, 30};
    static const uint8_t minutes[ROCKETMQ_LEVEL_MAX - sizeof(seconds)] = {
        1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30, 60, 120};
    const size_t at = (size_t)(level < ROCKETMQ_LEVEL_MAX ? level : ROCKETMQ_LEVEL_MAX) - 1;
    return UINT64_C(1000) * (at < sizeof(seconds)
                                 ? seconds[at]
                                 : minutes[at - sizeof(seconds)] * (unsigned)MINUTE_S);
}

// Of several timers the first one in this table counts.
static const char *timer_properties_read(struct rt_bytes properties, uint64_t now_ms,
                                         uint64_t *due_ms) {
    static const struct {
        const char *name;
        int64_t unit_ms;
        bool is_absolute;
    } timers[] = {{"TIMER_DELAY_SEC", 1000, false},
                  {"TIMER_DELAY_MS", 1, false},
                  {"TIMER_DELIVER_MS", 1, true}};
    for (size_t i = 0; i < sizeof(timers) / sizeof(timers[0]); i++) {
        const struct rt_bytes text = proto_rocketmq_property(properties, timers[i].name);
        const int64_t from = timers[i].is_absolute ? (int64_t)now_ms : 0;
        int64_t value;
        if (!text.size) continue;
        if (!proto_decimal_read(text, &value)) return "The time of a timer is no number";
        if (proto_rocketmq_property(properties, "TIMER_DEL_UNIQKEY").size)
            return "Timers cannot be cancelled";
        if (value <= from) return NULL;
        if (value - from > TIMER_MAX_MS / timers[i].unit_ms) return "A timer has at most 3 days";
        *due_ms = now_ms + (uint64_t)((value - from) * timers[i].unit_ms);
        return NULL;
    }
    return NULL;
}

const char *rocketmq_delay_of(struct rt_bytes properties, uint64_t now_ms, uint64_t *due_ms) {
    struct rt_bytes rest = properties, name, value;
    int64_t level = 0;
    bool has_timer = false;
    *due_ms = 0;
    while (proto_rocketmq_property_next(&rest, &name, &value)) {
        has_timer |= rt_bytes_starts_with(name, RT_BYTES_LITERAL("TIMER_"));
        if (rt_bytes_equal(name, RT_BYTES_LITERAL("DELAY")) && !proto_decimal_read(value, &level))
            return "The delay level is no number";
    }
    if (level > 0) *due_ms = now_ms + delay_level_to_ms(level);
    return level <= 0 && has_timer ? timer_properties_read(properties, now_ms, due_ms) : NULL;
}

void rocketmq_queue_append(struct rocketmq_request *request, const struct rocketmq_topic *topic,
                           uint32_t queue, struct broker_message *messages, size_t count,
                           uint64_t due_ms, struct rocketmq_append *append) {
    const struct broker_name name = rocketmq_queue_name(topic, queue, &request->arena);
    if (!due_ms) return rocketmq_append_start(request->server, name.full, messages, count, append);
    struct rt_buf full = {0};
    rt_buf_reserve(&full, name.full.size + STAGING_NAME_EXTRA);
    broker_delays_staging_name(&name, broker_record_tag(topic->id), &full);
    assert(count == 1);
    messages->deliver_at_ms = due_ms;
    rocketmq_append_start(request->server, rt_buf_bytes(&full), messages, count, append);
    rt_buf_fini(&full);
}
