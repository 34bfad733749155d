// An application message, as gateways, shards and their logs pass it on. No I/O.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_MESSAGE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_MESSAGE_H

#include "proto/mqtt/packets.h"

#define MQTT_DEFAULT_ORIGIN RT_BYTES_LITERAL(".")

// All memory is borrowed.
struct mqtt_message {
    struct rt_bytes topic;  // a valid name, never an alias
    struct rt_bytes payload;
    // What a server forwards unchanged, encoded as in MQTT 5 without the length in front:
    // payload format, content type, response topic, correlation data and user properties.
    struct rt_bytes properties;
    struct rt_bytes client, role;  // of the publisher; empty: none
    // The full name of the data topic from which it was read, or MQTT_DEFAULT_ORIGIN for the
    // default topic. Empty if the message is not stored yet, or was copied by Geminga 0.3.
    struct rt_bytes origin;
    uint64_t published_ms;   // wall clock; 0 in a will until it is due
    uint64_t will_since_ms;  // of a retained will: when its connection began; else 0
    uint32_t expiry_s;       // counts from published_ms, if `expires`
    uint8_t qos;
    bool retain, expires;
};

// The message of a decoded PUBLISH or will, without publisher and time. It borrows from the packet
// and from `scratch`, whose content may be replaced.
struct mqtt_message mqtt_message_of(const struct proto_mqtt_content *content,
                                    struct rt_bytes properties, struct rt_buf *scratch);

// The PUBLISH that forwards the message at this time, with the message's own QoS and RETAIN. The
// caller then sets what depends on the receiver.
struct proto_mqtt_delivery mqtt_message_delivery(const struct mqtt_message *message,
                                                 uint64_t now_ms);

// EXPIRY

// Returns the first time at which the message is expired, or UINT64_MAX if it never expires or is
// not published yet. The interval 0 counts as one second, so that such a message reaches connected
// subscribers.
uint64_t mqtt_message_deadline_ms(const struct mqtt_message *message);
bool mqtt_message_has_expired(const struct mqtt_message *message, uint64_t now_ms);
// Returns the expiry interval minus the whole seconds that the message has waited, but at least 0.
uint32_t mqtt_message_remaining_s(const struct mqtt_message *message, uint64_t now_ms);

// ENCODING for links and logs. An encoded message includes its length, and ends with the payload.

size_t mqtt_message_size(const struct mqtt_message *message);
void mqtt_message_write(struct rt_writer *w, const struct mqtt_message *message);
// Borrows from the reader's bytes. Fails the reader if lengths or flags are wrong. Name and
// properties are not checked again.
void mqtt_message_read(struct rt_reader *r, struct mqtt_message *message);
// Like mqtt_message_read, for bytes that are exactly one message. Returns false if they are not.
bool mqtt_message_decode(struct rt_bytes bytes, struct mqtt_message *message);
// Like mqtt_message_decode, for bytes that this process has written or has decoded before.
struct mqtt_message mqtt_message_decode_valid(struct rt_bytes bytes);

#endif
