// broker_property_next() as an inline function, for loops over each message of a batch. Pure.
#ifndef GEMINGA_BROKER_TOPIC_PROPERTY_INLINE_H
#define GEMINGA_BROKER_TOPIC_PROPERTY_INLINE_H

#include "broker/topic/entry_properties.h"
#include "proto/protobuf/item_inline.h"

enum { BROKER_PAIR_KEY = 1, BROKER_PAIR_VALUE = 2 };  // fields of KeyValue

// Decodes the usual property: a key and then a value, each of less than 128 bytes. Returns false
// for any other.
RT_ALWAYS_INLINE bool broker_property_decode_short(struct rt_bytes encoded,
                                                   struct proto_pulsar_property *property) {
    const uint8_t *key = encoded.data;
    if (encoded.size < 4 || key[0] != (BROKER_PAIR_KEY << 3 | PROTO_PB_LENGTH) ||
        key[1] > encoded.size - 4)
        return false;
    const uint8_t *value = key + 2 + key[1];
    if (value[0] != (BROKER_PAIR_VALUE << 3 | PROTO_PB_LENGTH) || (key[1] | value[1]) >= 0x80 ||
        value[1] != encoded.size - 4 - key[1])
        return false;
    *property = (struct proto_pulsar_property){.key = RT_BYTES(key + 2, key[1]),
                                               .value = RT_BYTES(value + 2, value[1])};
    return true;
}

// `r` reads the metadata. `field` is the protobuf field number, as in struct broker_properties.
RT_ALWAYS_INLINE bool broker_property_next_inline(struct rt_reader *r, uint32_t field,
                                                  struct proto_pulsar_property *property) {
    struct proto_pb_item item;
    while (proto_pb_next_inline(r, &item)) {
        if (item.number != field || item.wire != PROTO_PB_LENGTH) continue;
        if (broker_property_decode_short(item.bytes, property)) return true;
        const struct proto_pulsar_property decoded = broker_property_decode(item.bytes);
        *property = decoded;
        return true;
    }
    return false;
}

#endif
