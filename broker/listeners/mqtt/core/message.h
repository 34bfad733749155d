// An application message, as fronts, shards and their logs pass it on. No I/O.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_MESSAGE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_MESSAGE_H

#include "runtime/bytes.h"

// All memory is borrowed.
struct mqtt_message {
    struct rt_bytes topic;  // a valid name, never an alias
    struct rt_bytes payload;
    // Those that a server forwards unchanged, encoded as in MQTT 5 without the length in front:
    // payload format, content type, response topic, correlation data and user properties.
    struct rt_bytes properties;
    struct rt_bytes client, role;  // of the publisher; empty: none
    uint64_t published_ms;         // wall clock; 0 in a will until it is due
    uint32_t expiry_s;             // counts from published_ms, if `expires`
    uint8_t qos;
    bool retain, expires;
};

#endif
