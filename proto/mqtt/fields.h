// The fields that packets and properties are made of. A field that breaks its rule fails the
// reader.
#ifndef GEMINGA_PROTO_MQTT_FIELDS_H
#define GEMINGA_PROTO_MQTT_FIELDS_H

#include "runtime/bytes.h"

enum {
    PROTO_MQTT_VARINT_MAX = 268435455,
    PROTO_MQTT_VARINT_SIZE_MAX = 4,
    PROTO_MQTT_STRING_MAX = 65535
};

// Strict UTF-8 without U+0000, of at most PROTO_MQTT_STRING_MAX bytes.
bool proto_mqtt_string_is_valid(struct rt_bytes text);

// Accepts the shortest form only. rt_write_varint() writes it.
uint32_t proto_mqtt_read_varint(struct rt_reader *r);

static inline size_t proto_mqtt_varint_size(uint64_t value) {
    size_t size = 1;
    while (value >>= 7) size++;
    return size;
}

// Both have a length of 16 bits in front.
struct rt_bytes proto_mqtt_read_binary(struct rt_reader *r);
void proto_mqtt_write_binary(struct rt_writer *w, struct rt_bytes bytes);  // also for strings

#endif
