// A stream of packets, decoded as from both sides in every version. What is accepted keeps the
// decoder's promises, and survives being encoded, and being forwarded.
#include <assert.h>

#include "broker/listeners/mqtt/core/message.h"
#include "proto/mqtt/names.h"
#include "tests/fuzz/fuzz.h"

typedef uint8_t decode_fn(struct rt_bytes, enum proto_mqtt_version, struct proto_mqtt_packet *);

static void check_forwarding(const struct proto_mqtt_content *content, struct rt_bytes properties) {
    struct rt_buf scratch = {0}, out = {0};
    struct rt_writer w = rt_writer_into(&out);
    struct proto_mqtt_packet packet;
    struct mqtt_message message = mqtt_message_of(content, properties, &scratch);
    assert(proto_mqtt_name_is_valid(message.topic));
    assert(
        !proto_mqtt_check_properties(message.properties, PROTO_MQTT_IN_FORWARDED, &packet.problem));
    struct proto_mqtt_delivery delivery = mqtt_message_delivery(&message, 1);
    delivery.id = 1;
    proto_mqtt_encode_delivery_head(&w, &delivery, PROTO_MQTT_V5);
    rt_write_bytes(&w, delivery.payload);
    assert(!proto_mqtt_decode_from_server(rt_buf_bytes(&out), PROTO_MQTT_V5, &packet));
    assert(rt_bytes_equal(packet.publish.payload, content->payload));
    rt_buf_fini(&scratch);
    rt_buf_fini(&out);
}

static void check_subscriptions(const struct proto_mqtt_packet *packet) {
    struct rt_reader r = rt_reader_over(packet->list);
    struct rt_bytes filter;
    uint32_t count = 0;
    for (uint8_t options; proto_mqtt_next_subscription(&r, &filter, &options); count++)
        assert(proto_mqtt_filter_is_valid(filter));
    assert(count == packet->count && rt_reader_done(&r));
}

static void check_packet(struct rt_bytes bytes, enum proto_mqtt_version version,
                         decode_fn *decode) {
    struct proto_mqtt_packet packet, again;
    uint8_t code = decode(bytes, version, &packet);
    if (code) {
        assert(packet.problem && proto_mqtt_code_is_failure(code));
        assert(!version || proto_mqtt_code_is_allowed(code, PROTO_MQTT_DISCONNECT));
        return;
    }
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    proto_mqtt_encode(&w, &packet);
    assert(out.size == proto_mqtt_encoded_size(&packet));
    assert(!decode(rt_buf_bytes(&out), version, &again));
    assert(again.type == packet.type && again.id == packet.id && again.code == packet.code);
    assert(rt_bytes_equal(again.properties, packet.properties));
    assert(rt_bytes_equal(again.list, packet.list));
    rt_buf_fini(&out);
    if (packet.publish.topic.size) check_forwarding(&packet.publish, packet.properties);
    if (packet.connect.has_will)
        check_forwarding(&packet.connect.will, packet.connect.will_properties);
    if (packet.type == PROTO_MQTT_SUBSCRIBE) check_subscriptions(&packet);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    for (struct rt_bytes rest = RT_BYTES(data, size); rest.size;) {
        struct rt_bytes bytes = rest;
        if (proto_mqtt_measure(rest, &bytes.size) || !bytes.size || bytes.size > rest.size)
            bytes = rest;
        check_packet(bytes, PROTO_MQTT_NO_VERSION, proto_mqtt_decode_from_client);
        for (enum proto_mqtt_version version = PROTO_MQTT_V31; version <= PROTO_MQTT_V5;
             version++) {
            check_packet(bytes, version, proto_mqtt_decode_from_client);
            check_packet(bytes, version, proto_mqtt_decode_from_server);
        }
        rest = rt_bytes_skip(rest, bytes.size);
    }
    return 0;
}
