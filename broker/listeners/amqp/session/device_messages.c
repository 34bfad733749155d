#include "broker/listeners/amqp/session/device_messages.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/listeners/amqp/core/names.h"
#include "proto/amqp/tables.h"
#include "proto/mqtt/properties.h"
#include "runtime/utf8.h"

enum {
    HEADER_BYTES_MAX = 64 << 10,  // All properties have to fit into one frame.
    FIELD_BYTES = 6,              // of a text in a table, beside its name and value
    EXPIRATION_SIZE = 24
};

// Converts an MQTT topic name to a routing key by swapping slashes and dots. `name` has at most
// AMQP_NAME_MAX bytes.
static struct rt_bytes routing_key_from_mqtt_topic(struct rt_bytes name, struct amqp_name *room) {
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = name.data[i];
        room->data[i] = c == '/' || c == '.' ? (uint8_t)('/' + '.' - c) : c;
    }
    return RT_BYTES(room->data, name.size);
}

static void header_add(struct rt_buf *headers, struct rt_bytes name, struct rt_bytes value) {
    if (name.size <= AMQP_NAME_MAX &&
        headers->size + FIELD_BYTES + name.size + value.size <= HEADER_BYTES_MAX)
        proto_amqp_put(headers, name,
                       &(struct proto_amqp_value){.kind = PROTO_AMQP_STRING, .bytes = value});
}

// Whether a header name is reserved. A device must not add routing keys or write brokers' headers.
static bool is_reserved(struct rt_bytes name) {
    static const char *const prefixes[] = {"x-mqtt-",       "x-reply-to-topic", "x-correlation-id",
                                           "x-delay",       "x-death",          "x-first-death-",
                                           "x-last-death-", "x-delivery-count", "x-stream-"};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        if (rt_bytes_starts_with(name, rt_bytes_of(prefixes[i]))) return true;
    }
    return rt_bytes_equal(name, RT_BYTES_LITERAL("CC")) ||
           rt_bytes_equal(name, RT_BYTES_LITERAL("BCC"));
}

static void property_convert(const struct proto_mqtt_property *property,
                             struct proto_amqp_properties *properties, struct rt_buf *headers) {
    const struct rt_bytes value = property->value;
    const bool is_short = value.size <= AMQP_NAME_MAX;
    struct amqp_name room;
    if (property->key == PROTO_MQTT_USER_PROPERTY) {
        if (!is_reserved(property->name)) header_add(headers, property->name, value);
    } else if (property->key == PROTO_MQTT_CONTENT_TYPE && is_short) {
        properties->flags |= PROTO_AMQP_HAS_CONTENT_TYPE;
        properties->content_type = value;
    } else if (property->key == PROTO_MQTT_RESPONSE_TOPIC && is_short) {
        header_add(headers, RT_BYTES_LITERAL("x-reply-to-topic"),
                   routing_key_from_mqtt_topic(value, &room));
    } else if (property->key == PROTO_MQTT_CORRELATION_DATA) {
        if (!is_short || rt_utf8_valid_size(value) != value.size)
            return header_add(headers, RT_BYTES_LITERAL("x-correlation-id"), value);
        properties->flags |= PROTO_AMQP_HAS_CORRELATION_ID;
        properties->correlation_id = value;
    }
}

const struct amqp_message *amqp_message_of_device(struct rt_slab_pool *pool,
                                                  const struct broker_exchange_message *source,
                                                  uint64_t now_ms) {
    struct proto_amqp_properties properties = {
        .flags = PROTO_AMQP_HAS_HEADERS | PROTO_AMQP_HAS_DELIVERY_MODE,
        .delivery_mode = source->qos ? PROTO_AMQP_PERSISTENT : PROTO_AMQP_TRANSIENT};
    struct rt_reader r = rt_reader_over(source->properties);
    struct rt_buf headers = {0};
    struct amqp_name room;
    struct proto_amqp_error error;
    char expiration[EXPIRATION_SIZE];
    if (source->name.size > AMQP_NAME_MAX) return NULL;
    proto_amqp_put_integer(&headers, "x-mqtt-publish-qos", source->qos);
    for (struct proto_mqtt_property property; proto_mqtt_next_property(&r, &property);)
        property_convert(&property, &properties, &headers);
    properties.headers = rt_buf_bytes(&headers);
    const uint64_t expiration_ms = (uint64_t)source->expiry_s * 1000;
    if (source->expires && expiration_ms <= AMQP_EXPIRATION_MS_MAX) {
        snprintf(expiration, sizeof(expiration), "%" PRIu64, expiration_ms);
        properties.flags |= PROTO_AMQP_HAS_EXPIRATION;
        properties.expiration = rt_bytes_of(expiration);
    }
    const struct amqp_publication publication = {
        .exchange = RT_BYTES_LITERAL(BROKER_TOPIC_EXCHANGE),
        .routing_key = routing_key_from_mqtt_topic(source->name, &room),
        .properties = &properties,
        .body = {.data = source->payload.data, .size = source->payload.size},
        .now_ms = now_ms};
    const struct amqp_message *message = amqp_message_from_publish(pool, &publication, &error);
    rt_buf_fini(&headers);
    return message;
}
