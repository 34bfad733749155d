#include "broker/listeners/rocketmq/core/names.h"

#include <ctype.h>

#include "broker/names/kafka.h"
#include "proto/rocketmq/message.h"

bool rocketmq_topic_is_legal(struct rt_bytes topic) {
    for (size_t i = 0; i < topic.size; i++) {
        const uint8_t c = topic.data[i];
        if (!isalnum(c) && c != '_' && c != '-' && c != '%' && c != '|') return false;
    }
    return topic.size && topic.size <= PROTO_ROCKETMQ_TOPIC_BYTES_MAX;
}

bool rocketmq_group_is_legal(struct rt_bytes group) {
    return group.size <= ROCKETMQ_GROUP_BYTES_MAX && rocketmq_topic_is_legal(group);
}

// A name that looks like that of a partition is spelled as for Kafka, so both reach one topic.
bool rocketmq_topic_resolve(const char *space, struct rt_bytes topic, struct rt_arena *arena,
                            struct broker_name *name) {
    static const char scheme[] = "persistent://";
    if (!rocketmq_topic_is_legal(topic)) return false;
    const size_t size = strlen(scheme) + strlen(space) + 1 + topic.size;
    char *full = rt_arena_zero(arena, size + 1, 1);
    struct rt_writer writer = rt_writer_over(full, size);
    rt_write_bytes(&writer, rt_bytes_of(scheme));
    rt_write_bytes(&writer, rt_bytes_of(space));
    rt_write_u8(&writer, '/');
    rt_write_bytes(&writer, topic);
    broker_kafka_name_escape(full, size);
    return !broker_name_parse(RT_BYTES(full, size), name) && !broker_name_is_system(name);
}

struct rt_bytes rocketmq_group_of_topic(struct rt_bytes topic) {
    const bool is_of_group = rt_bytes_strip(&topic, ROCKETMQ_RETRY_PREFIX) ||
                             rt_bytes_strip(&topic, ROCKETMQ_LETTERS_PREFIX);
    return is_of_group ? topic : RT_BYTES(NULL, 0);
}

struct rt_bytes rocketmq_prefixed_name(const char *prefix, struct rt_bytes name,
                                       struct rt_arena *arena) {
    return rt_bytes_of(
        rt_arena_print(arena, "%s%.*s", prefix, (int)name.size, (const char *)name.data));
}
