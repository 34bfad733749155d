#include "broker/features/queues/priorities/priority_values.h"

#include "broker/forms/amqp_envelope.h"
#include "broker/features/queues/shared/queue_values.h"
#include "broker/topic/entry.h"
#include "broker/topic/messages.h"
#include "runtime/text/base64.h"

enum { FAIRNESS_MAX = 1000000 };

static bool envelope_priority_find(struct broker_properties properties, uint64_t *priority) {
    struct rt_bytes text;
    struct rt_buf decoded = {0};
    bool is_found =
        broker_property_find(properties, RT_BYTES_LITERAL(BROKER_ENVELOPE_PROPERTY), &text) &&
        !rt_base64_decode(text, &decoded);
    if (is_found) {
        struct rt_reader r = rt_reader_over(rt_buf_bytes(&decoded));
        *priority = broker_envelope_read(&r).priority;
        is_found = rt_reader_done(&r);
    }
    rt_buf_fini(&decoded);
    return is_found;
}

static unsigned label_of_number(uint64_t number, struct priority_scale scale) {
    if (number <= PRIORITY_MAX) return (unsigned)number;
    if (!priority_scale_is_wide(scale)) return PRIORITY_MAX;
    return (number < PRIORITY_WIDE_MAX ? (unsigned)number : PRIORITY_WIDE_MAX) +
           PRIORITY_WIDE_SHIFT;
}

static unsigned label_of(struct broker_properties properties, struct priority_scale scale,
                         uint64_t *wrong) {
    struct rt_bytes text;
    uint64_t number = 0;
    if (priority_scale_is_wide(scale) && envelope_priority_find(properties, &number))
        return label_of_number(number, scale);
    if (!broker_property_find(properties, RT_BYTES_LITERAL("queue.priority"), &text) &&
        !broker_property_find(properties, RT_BYTES_LITERAL("JMSPriority"), &text))
        return PRIORITY_UNNAMED;
    if (broker_queue_number_parse(text, &number)) return label_of_number(number, scale);
    ++*wrong;
    return PRIORITY_UNNAMED;
}

unsigned priority_label_of(const struct broker_entry_facts *facts, struct priority_scale scale,
                           uint64_t *wrong) {
    if (facts->is_marker) return PRIORITY_MARKER;
    if (!facts->is_batch) return label_of(broker_entry_properties(&facts->parts), scale, wrong);
    struct broker_entry_messages messages = {0};
    unsigned highest = PRIORITY_UNNAMED;
    bool is_read = !broker_entry_messages_read(&messages, facts->parts.message) &&
                   messages.form == BROKER_ENTRY_BATCH;
    for (uint32_t i = 0; is_read && i < messages.count; i++) {
        unsigned label = label_of(messages.items[i].properties, scale, wrong);
        if (!i || priority_level(scale, label) > priority_level(scale, highest)) highest = label;
    }
    broker_entry_messages_fini(&messages);
    return highest;
}

rt_err priority_level_check(struct rt_bytes text, struct rt_why *why) {
    uint64_t number = 0;
    if (broker_queue_number_parse(text, &number) && number <= PRIORITY_MAX) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "expected a number from 0 to %d", PRIORITY_MAX);
}

rt_err priority_fairness_check(struct rt_bytes text, struct rt_why *why) {
    uint64_t number = 0;
    if (broker_queue_number_parse(text, &number) && number != 1 && number <= FAIRNESS_MAX)
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "expected 0 for strict priorities, or a number from 2 to %d",
                      FAIRNESS_MAX);
}
