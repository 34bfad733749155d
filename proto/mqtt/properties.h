// The properties of MQTT 5. A list of properties stays in its wire form, without the length in
// front: it is checked once, and searched when a value is needed. Earlier versions have empty
// lists.
#ifndef GEMINGA_PROTO_MQTT_PROPERTIES_H
#define GEMINGA_PROTO_MQTT_PROPERTIES_H

#include "proto/mqtt/codes.h"
#include "proto/mqtt/fields.h"

enum proto_mqtt_key {
    PROTO_MQTT_PAYLOAD_FORMAT = 0x01,
    PROTO_MQTT_MESSAGE_EXPIRY = 0x02,
    PROTO_MQTT_CONTENT_TYPE = 0x03,
    PROTO_MQTT_RESPONSE_TOPIC = 0x08,
    PROTO_MQTT_CORRELATION_DATA = 0x09,
    PROTO_MQTT_SUBSCRIPTION_IDENTIFIER = 0x0b,
    PROTO_MQTT_SESSION_EXPIRY = 0x11,
    PROTO_MQTT_ASSIGNED_CLIENT_ID = 0x12,
    PROTO_MQTT_SERVER_KEEP_ALIVE = 0x13,
    PROTO_MQTT_AUTH_METHOD = 0x15,
    PROTO_MQTT_AUTH_DATA = 0x16,
    PROTO_MQTT_REQUEST_PROBLEM_INFORMATION = 0x17,
    PROTO_MQTT_WILL_DELAY = 0x18,
    PROTO_MQTT_REQUEST_RESPONSE_INFORMATION = 0x19,
    PROTO_MQTT_RESPONSE_INFORMATION = 0x1a,
    PROTO_MQTT_SERVER_REFERENCE = 0x1c,
    PROTO_MQTT_REASON_STRING = 0x1f,
    PROTO_MQTT_RECEIVE_MAXIMUM = 0x21,
    PROTO_MQTT_TOPIC_ALIAS_MAXIMUM = 0x22,
    PROTO_MQTT_TOPIC_ALIAS = 0x23,
    PROTO_MQTT_MAXIMUM_QOS = 0x24,
    PROTO_MQTT_RETAIN_AVAILABLE = 0x25,
    PROTO_MQTT_USER_PROPERTY = 0x26,
    PROTO_MQTT_MAXIMUM_PACKET_SIZE = 0x27,
    PROTO_MQTT_WILDCARDS_AVAILABLE = 0x28,
    PROTO_MQTT_IDENTIFIERS_AVAILABLE = 0x29,
    PROTO_MQTT_SHARED_AVAILABLE = 0x2a,
};

struct proto_mqtt_property {
    enum proto_mqtt_key key;
    uint32_t number;
    struct rt_bytes value;  // a string or binary data
    struct rt_bytes name;   // of a user property
};

// READING

// Returns false at the end, and fails the reader at an unknown or incomplete property.
bool proto_mqtt_next_property(struct rt_reader *r, struct proto_mqtt_property *property);

bool proto_mqtt_has_property(struct rt_bytes properties, enum proto_mqtt_key key);
uint32_t proto_mqtt_property_number(struct rt_bytes properties, enum proto_mqtt_key key,
                                    uint32_t if_absent);
// Empty if the property is absent.
struct rt_bytes proto_mqtt_property_bytes(struct rt_bytes properties, enum proto_mqtt_key key);

// The properties of a PUBLISH or will that a server forwards unchanged. The result lies within
// `properties` if they are adjacent there; otherwise it replaces the content of `scratch`.
struct rt_bytes proto_mqtt_forwarded_properties(struct rt_bytes properties, struct rt_buf *scratch);

// The `place` where a property list occurs is a packet type or one of these.
enum { PROTO_MQTT_IN_WILL = PROTO_MQTT_TYPE_COUNT, PROTO_MQTT_IN_FORWARDED };

// Returns the reason code for the first fault, and describes the fault in a static string.
uint8_t proto_mqtt_check_properties(struct rt_bytes properties, unsigned place,
                                    const char **problem);

// WRITING

// The key decides the width of the number.
void proto_mqtt_put_number(struct rt_writer *w, enum proto_mqtt_key key, uint32_t number);
void proto_mqtt_put_bytes(struct rt_writer *w, enum proto_mqtt_key key, struct rt_bytes value);
void proto_mqtt_put_user_property(struct rt_writer *w, struct rt_bytes name, struct rt_bytes value);

#endif
