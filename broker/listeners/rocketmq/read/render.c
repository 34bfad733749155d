// Converts a stored message of any protocol to RocketMQ's form.
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/read/reading.h"
#include "broker/listeners/rocketmq/topics/locators.h"
#include "proto/decimal.h"

#define IS(text, literal) \
    ((text).size == sizeof(literal) - 1 && memcmp((text).data, literal, sizeof(literal) - 1) == 0)
#define BEGINS(text, literal) \
    ((text).size >= sizeof(literal) - 1 && memcmp((text).data, literal, sizeof(literal) - 1) == 0)

static int32_t int32_parse(struct rt_bytes text) {
    int64_t number;
    return proto_decimal_read(text, &number) ? (int32_t)number : 0;
}

// These properties are written first, so that no other takes their space: clients drop a message
// without its tag, and a retry needs its topic.
static bool is_property_written_first(struct rt_bytes name) {
    return IS(name, "TAGS") || IS(name, "RETRY_TOPIC") || IS(name, "UNIQ_KEY");
}

static bool is_hidden_property(struct rt_bytes name) {
    return BEGINS(name, ROCKETMQ_OWN_PREFIX) || BEGINS(name, "queue.") || BEGINS(name, "half.") ||
           IS(name, "CLUSTER") || IS(name, "POP_CK") || IS(name, "__MSG_PROP_REPL_SOURCE_POSITION");
}

static void properties_render(const struct rocketmq_conn *conn, const struct broker_message *stored,
                              struct rt_buf *text, struct proto_rocketmq_message *out) {
    const struct proto_pulsar_property *first = stored->properties;
    bool shows_key = false;
    for (size_t i = 0; i < stored->properties_count; i++) {
        const struct rt_bytes name = first[i].key, value = first[i].value;
        if (is_property_written_first(name)) proto_rocketmq_property_append(text, name, value);
        if (IS(name, ROCKETMQ_FLAG_PROPERTY)) out->flag = int32_parse(value);
        if (IS(name, ROCKETMQ_RETRIES_PROPERTY)) out->retries = int32_parse(value);
        if (IS(name, ROCKETMQ_BORN_HOST_PROPERTY)) out->born_host = proto_rocketmq_host_of(value);
        if (IS(name, "half.id")) out->system_flags |= PROTO_ROCKETMQ_COMMITTED;
        shows_key |= IS(name, "KEYS") || IS(name, "__SHARDINGKEY");
    }
    // A consumer sends its reply to the reply topic of this cluster name.
    proto_rocketmq_property_append(text, RT_BYTES_LITERAL("CLUSTER"),
                                   rt_bytes_of(conn->server->settings->cluster));
    if (stored->has_key && stored->key.size && !shows_key)
        proto_rocketmq_property_append(
            text,
            rt_bytes_of(stored->key_is_base64 ? BROKER_KEY_PROPERTY BROKER_BASE64_SUFFIX : "KEYS"),
            stored->key);
    for (size_t i = 0; i < stored->properties_count; i++) {
        struct rt_bytes name = first[i].key;
        if (rt_bytes_strip(&name, ROCKETMQ_USER_PREFIX) ||
            (!is_property_written_first(name) && !is_hidden_property(name)))
            proto_rocketmq_property_append(text, name, first[i].value);
    }
}

void rocketmq_message_render(const struct rocketmq_conn *conn, struct rt_bytes topic,
                             uint32_t queue, int64_t offset, const struct broker_message *stored,
                             struct rt_buf *scratch, struct proto_rocketmq_message *out) {
    *out = (struct proto_rocketmq_message){
        .topic = topic,
        .body = rt_slice_bytes(stored->payload),
        .queue = (int32_t)queue,
        .offset = offset,
        .locator = rocketmq_locator(topic, queue, offset),
        .born_ms = stored->event_time_ms ? stored->event_time_ms : stored->publish_time_ms,
        .stored_ms = stored->broker_time_ms ? stored->broker_time_ms : stored->publish_time_ms,
        .store_host = conn->host};
    rt_buf_clear(scratch);
    properties_render(conn, stored, scratch, out);
    out->properties = rt_buf_bytes(scratch);
}
