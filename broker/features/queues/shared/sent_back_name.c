#include "broker/features/queues/shared/sent_back_name.h"

#define MARK RT_BYTES_LITERAL("geminga.sentBack:")
#define INFIX RT_BYTES_LITERAL(" geminga.sentBack:")

void queue_sent_back_name_print(struct rt_bytes producer, const char *topic, struct rt_buf *out) {
    rt_buf_append(out, queue_original_producer_name(producer));
    rt_buf_append(out, INFIX);
    rt_buf_append(out, rt_bytes_of(topic));
}

// Called for each dispatched entry; most producer names fail the size test. Older letters have no
// part FIRST before MARK.
bool queue_sent_back_name_is_of(struct rt_bytes producer, struct rt_bytes topic) {
    if (producer.size < MARK.size + topic.size) return false;
    struct rt_bytes end = rt_bytes_skip(producer, producer.size - topic.size - MARK.size);
    return rt_bytes_starts_with(end, MARK) && rt_bytes_equal(rt_bytes_skip(end, MARK.size), topic);
}

struct rt_bytes queue_original_producer_name(struct rt_bytes producer) {
    for (size_t at = 0; at + INFIX.size <= producer.size; at++) {
        if (producer.data[at] == ' ' && rt_bytes_starts_with(rt_bytes_skip(producer, at), INFIX))
            return RT_BYTES(producer.data, at);
    }
    return producer;
}
