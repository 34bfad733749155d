// The input is tried as a frame, a method, a content header and a table. What can be decoded can be
// encoded again, and the canonical form of a table has the same values.
#include <assert.h>

#include "proto/amqp/frames.h"
#include "proto/amqp/methods.h"
#include "proto/amqp/properties.h"
#include "proto/amqp/tables.h"
#include "tests/fuzz/fuzz.h"

static void table_try(struct rt_bytes table) {
    struct rt_buf once = {0}, twice = {0};
    struct proto_amqp_value value, original;
    if (!proto_amqp_table_is_valid(table)) return;
    proto_amqp_table_canonicalize(&once, table);
    assert(proto_amqp_table_is_valid(rt_buf_bytes(&once)));
    proto_amqp_table_canonicalize(&twice, rt_buf_bytes(&once));
    assert(rt_bytes_equal(rt_buf_bytes(&once), rt_buf_bytes(&twice)));
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&once));
    for (struct rt_bytes name; proto_amqp_table_next(&r, &name, &value);) {
        const bool is_found = proto_amqp_table_find(table, name, &original);
        assert(is_found && proto_amqp_value_equal(&value, &original));
        proto_amqp_value_print(&twice, &original);
    }
    rt_buf_fini(&once);
    rt_buf_fini(&twice);
}

static void method_try(struct rt_bytes payload) {
    struct proto_amqp_method method, again;
    struct proto_amqp_frame frame;
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    if (proto_amqp_method_decode(payload, &method)) return;
    proto_amqp_method_encode(&w, 1, &method);
    assert(out.size == proto_amqp_method_size(&method));
    rt_err err = proto_amqp_frame_decode(rt_buf_bytes(&out), &frame);
    if (!err) err = proto_amqp_method_decode(frame.payload, &again);
    assert(!err && again.id == method.id && again.nowait == method.nowait);
    assert(rt_bytes_equal(again.arguments, method.arguments));
    rt_buf_fini(&out);
}

static void header_try(struct rt_bytes payload) {
    struct proto_amqp_content_header header;
    struct proto_amqp_properties properties;
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    if (proto_amqp_content_header_decode(payload, &header)) return;
    if (proto_amqp_properties_decode(header.properties, &properties)) return;
    proto_amqp_properties_encode(&w, &properties);
    assert(rt_bytes_equal(rt_buf_bytes(&out), header.properties));
    rt_buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct rt_bytes input = RT_BYTES(data, size);
    struct proto_amqp_frame frame;
    if (!proto_amqp_frame_decode(input, &frame)) assert(proto_amqp_frame_measure(input) == size);
    method_try(input);
    header_try(input);
    table_try(input);
    return 0;
}
