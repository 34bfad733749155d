// A message of a link or log that can be read makes a round trip.
#include <assert.h>

#include "broker/listeners/mqtt/core/message.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_reader r = rt_reader_over(RT_BYTES(data, size));
    struct mqtt_message message, again;
    mqtt_message_read(&r, &message);
    if (rt_reader_failed(&r)) return 0;
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    mqtt_message_write(&w, &message);
    // An extension that moves into the role adds a zero byte, and the lengths of client and role.
    const size_t growth =
        message.retain && message.origin.size ? 2 + proto_mqtt_varint_size(size) : 0;
    assert(out.size == mqtt_message_size(&message) && out.size <= size + growth);
    r = rt_reader_over(rt_buf_bytes(&out));
    mqtt_message_read(&r, &again);
    assert(rt_reader_done(&r) && again.qos == message.qos && again.retain == message.retain);
    assert(rt_bytes_equal(again.topic, message.topic) && rt_bytes_equal(again.role, message.role));
    assert(rt_bytes_equal(again.payload, message.payload));
    assert(mqtt_message_deadline_ms(&again) == mqtt_message_deadline_ms(&message));
    rt_buf_fini(&out);
    return 0;
}
