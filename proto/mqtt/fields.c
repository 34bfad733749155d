#include "proto/mqtt/fields.h"

#include <assert.h>

#include "runtime/utf8.h"

bool proto_mqtt_string_is_valid(struct rt_bytes text) {
    if (text.size > PROTO_MQTT_STRING_MAX) return false;
    size_t ascii = 0;
    while (ascii < text.size && text.data[ascii] > 0 && text.data[ascii] < 0x80) ascii++;
    if (ascii == text.size) return true;
    struct rt_bytes rest = rt_bytes_skip(text, ascii);
    return !memchr(rest.data, 0, rest.size) && rt_utf8_valid_size(rest) == rest.size;
}

uint32_t proto_mqtt_read_varint(struct rt_reader *r) {
    size_t left = rt_reader_left(r);
    uint64_t value = rt_read_varint(r);
    bool is_shortest = left - rt_reader_left(r) == proto_mqtt_varint_size(value);
    if (is_shortest && value <= PROTO_MQTT_VARINT_MAX) return (uint32_t)value;
    rt_reader_fail(r);
    return 0;
}

struct rt_bytes proto_mqtt_read_binary(struct rt_reader *r) {
    return rt_read_bytes(r, rt_read_be16(r));
}

void proto_mqtt_write_binary(struct rt_writer *w, struct rt_bytes bytes) {
    assert(bytes.size <= PROTO_MQTT_STRING_MAX);
    rt_write_be16(w, (uint16_t)bytes.size);
    rt_write_bytes(w, bytes);
}
