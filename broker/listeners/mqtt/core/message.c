// An encoded message has these fields. Numbers and lengths are varints; `bytes` have a length in
// front.
//
//   flags         one byte
//   published_ms  number
//   expiry_s      number, with EXPIRES
//   topic         bytes
//   properties    bytes, with HAS_PROPERTIES
//   client, role  bytes each, with HAS_PUBLISHER
//   extension     bytes, with HAS_EXTENSION: the tag 1 and the origin as bytes, then perhaps
//                 the tag 3 and will_since_ms. The rest is of a later release, and is skipped
//   payload       bytes
//
// With RETAIN and an origin, the extension is inside the field of the role: a zero byte, the
// extension, then the role. Release 0.3 encodes a retained message again without an extension,
// and cannot serve it if that changes its size.
//
// The highest flag is refused. It is left for a layout that this release must not read.
#include "broker/listeners/mqtt/core/message.h"

#include <assert.h>

#include "broker/service/rpc/remote_wire.h"

enum {
    QOS_MASK = 0x03,
    RETAIN = 0x04,
    EXPIRES = 0x08,
    HAS_PROPERTIES = 0x10,
    HAS_PUBLISHER = 0x20,
    HAS_EXTENSION = 0x40,
    OTHER_LAYOUT = 0x80,
};
enum { ORIGIN_TAG = 1, WILL_TAG = 3, MS_PER_S = 1000 };

struct mqtt_message mqtt_message_of(const struct proto_mqtt_content *content,
                                    struct rt_bytes properties, struct rt_buf *scratch) {
    struct mqtt_message message = {.topic = content->topic,
                                   .payload = content->payload,
                                   .qos = content->qos,
                                   .retain = content->retain};
    if (!properties.size) return message;
    message.properties = proto_mqtt_forwarded_properties(properties, scratch);
    message.expires = proto_mqtt_has_property(properties, PROTO_MQTT_MESSAGE_EXPIRY);
    message.expiry_s = proto_mqtt_property_number(properties, PROTO_MQTT_MESSAGE_EXPIRY, 0);
    return message;
}

struct proto_mqtt_delivery mqtt_message_delivery(const struct mqtt_message *message,
                                                 uint64_t now_ms) {
    return (struct proto_mqtt_delivery){
        .topic = message->topic,
        .payload = message->payload,
        .properties = message->properties,
        .expiry_s = mqtt_message_remaining_s(message, now_ms),
        .qos = message->qos,
        .retain = message->retain,
        .expires = message->expires,
    };
}

// EXPIRY

uint64_t mqtt_message_deadline_ms(const struct mqtt_message *message) {
    if (!message->expires || !message->published_ms) return UINT64_MAX;
    uint64_t life_ms = (uint64_t)(message->expiry_s ? message->expiry_s : 1) * MS_PER_S;
    // Guards against overflow, since a Pulsar producer chooses its own publish time.
    return message->published_ms > UINT64_MAX - life_ms ? UINT64_MAX
                                                        : message->published_ms + life_ms;
}

bool mqtt_message_has_expired(const struct mqtt_message *message, uint64_t now_ms) {
    return now_ms >= mqtt_message_deadline_ms(message);
}

uint32_t mqtt_message_remaining_s(const struct mqtt_message *message, uint64_t now_ms) {
    if (!message->published_ms || now_ms <= message->published_ms) return message->expiry_s;
    uint64_t waited_s = (now_ms - message->published_ms) / MS_PER_S;
    return waited_s < message->expiry_s ? message->expiry_s - (uint32_t)waited_s : 0;
}

// ENCODING

static bool role_field_has_extension(const struct mqtt_message *message) {
    return message->retain && message->origin.size;
}

static unsigned flags_of(const struct mqtt_message *message) {
    assert(message->qos <= PROTO_MQTT_QOS_MAX);
    unsigned flags = message->qos;
    if (message->retain) flags |= RETAIN;
    if (message->expires) flags |= EXPIRES;
    if (message->properties.size) flags |= HAS_PROPERTIES;
    if (role_field_has_extension(message)) return flags | HAS_PUBLISHER;
    if (message->client.size || message->role.size) flags |= HAS_PUBLISHER;
    if (message->origin.size || message->will_since_ms) flags |= HAS_EXTENSION;
    return flags;
}

static size_t field_size(struct rt_bytes bytes) {
    return proto_mqtt_varint_size(bytes.size) + bytes.size;
}

static size_t extension_size(const struct mqtt_message *message) {
    return 1 + field_size(message->origin) +
           (message->will_since_ms ? 1 + proto_mqtt_varint_size(message->will_since_ms) : 0);
}

static void extension_read(struct rt_bytes extension, struct mqtt_message *message) {
    struct rt_reader r = rt_reader_over(extension);
    if (rt_read_u8(&r) != ORIGIN_TAG) return;
    message->origin = broker_sized_read(&r);
    if (rt_read_u8(&r) == WILL_TAG) message->will_since_ms = rt_read_varint(&r);
}

static void extension_write(struct rt_writer *w, const struct mqtt_message *message) {
    rt_write_varint(w, extension_size(message));
    rt_write_u8(w, ORIGIN_TAG);
    broker_sized_write(w, message->origin);
    if (message->will_since_ms) rt_write_u8(w, WILL_TAG);
    if (message->will_since_ms) rt_write_varint(w, message->will_since_ms);
}

static size_t role_size(const struct mqtt_message *message) {
    if (!role_field_has_extension(message)) return message->role.size;
    const size_t size = extension_size(message);
    return 1 + proto_mqtt_varint_size(size) + size + message->role.size;
}

static void role_write(struct rt_writer *w, const struct mqtt_message *message) {
    rt_write_varint(w, role_size(message));
    if (role_field_has_extension(message)) {
        rt_write_u8(w, 0);
        extension_write(w, message);
    }
    rt_write_bytes(w, message->role);
}

static void role_field_split_extension(struct mqtt_message *message) {
    struct rt_reader r = rt_reader_over(message->role);
    if (rt_read_u8(&r)) return;
    struct mqtt_message split = *message;
    extension_read(broker_sized_read(&r), &split);
    split.role = rt_read_bytes(&r, rt_reader_left(&r));
    if (split.origin.size) *message = split;
}

size_t mqtt_message_size(const struct mqtt_message *message) {
    unsigned flags = flags_of(message);
    size_t size = 1 + proto_mqtt_varint_size(message->published_ms) + field_size(message->topic);
    if (flags & EXPIRES) size += proto_mqtt_varint_size(message->expiry_s);
    if (flags & HAS_PROPERTIES) size += field_size(message->properties);
    if (flags & HAS_PUBLISHER)
        size += field_size(message->client) + proto_mqtt_varint_size(role_size(message)) +
                role_size(message);
    if (flags & HAS_EXTENSION)
        size += proto_mqtt_varint_size(extension_size(message)) + extension_size(message);
    return size + field_size(message->payload);
}

void mqtt_message_write(struct rt_writer *w, const struct mqtt_message *message) {
    unsigned flags = flags_of(message);
    rt_write_u8(w, (uint8_t)flags);
    rt_write_varint(w, message->published_ms);
    if (flags & EXPIRES) rt_write_varint(w, message->expiry_s);
    broker_sized_write(w, message->topic);
    if (flags & HAS_PROPERTIES) broker_sized_write(w, message->properties);
    if (flags & HAS_PUBLISHER) {
        broker_sized_write(w, message->client);
        role_write(w, message);
    }
    if (flags & HAS_EXTENSION) extension_write(w, message);
    broker_sized_write(w, message->payload);
}

void mqtt_message_read(struct rt_reader *r, struct mqtt_message *message) {
    unsigned flags = rt_read_u8(r);
    *message = (struct mqtt_message){
        .qos = flags & QOS_MASK, .retain = flags & RETAIN, .expires = flags & EXPIRES};
    message->published_ms = rt_read_varint(r);
    uint64_t expiry_s = flags & EXPIRES ? rt_read_varint(r) : 0;
    message->expiry_s = (uint32_t)expiry_s;
    message->topic = broker_sized_read(r);
    if (flags & HAS_PROPERTIES) message->properties = broker_sized_read(r);
    if (flags & HAS_PUBLISHER) {
        message->client = broker_sized_read(r);
        message->role = broker_sized_read(r);
    }
    if (flags & HAS_EXTENSION) extension_read(broker_sized_read(r), message);
    if (message->retain && !message->origin.size) role_field_split_extension(message);
    message->payload = broker_sized_read(r);
    if (flags & OTHER_LAYOUT || message->qos > PROTO_MQTT_QOS_MAX || expiry_s > UINT32_MAX ||
        message->topic.size > PROTO_MQTT_STRING_MAX)
        rt_reader_fail(r);
}

bool mqtt_message_decode(struct rt_bytes bytes, struct mqtt_message *message) {
    struct rt_reader r = rt_reader_over(bytes);
    mqtt_message_read(&r, message);
    return rt_reader_done(&r);
}

struct mqtt_message mqtt_message_decode_valid(struct rt_bytes bytes) {
    struct mqtt_message message;
    const bool is_whole = mqtt_message_decode(bytes, &message);
    assert(is_whole);
    return message;
}
