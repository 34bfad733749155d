#include "proto/amqp/frames.h"

#include <assert.h>

#include "proto/amqp/methods.h"

size_t proto_amqp_frame_measure(struct rt_bytes have) {
    if (have.size < PROTO_AMQP_FRAME_HEAD_SIZE) return 0;
    struct rt_reader r = rt_reader_over(have);
    rt_read_bytes(&r, PROTO_AMQP_FRAME_HEAD_SIZE - sizeof(uint32_t));
    return (size_t)rt_read_be32(&r) + PROTO_AMQP_FRAME_OVERHEAD;
}

rt_err proto_amqp_frame_decode(struct rt_bytes bytes, struct proto_amqp_frame *frame) {
    struct rt_reader r = rt_reader_over(bytes);
    frame->type = rt_read_u8(&r);
    frame->channel = rt_read_be16(&r);
    frame->payload = rt_read_bytes(&r, rt_read_be32(&r));
    if (rt_read_u8(&r) != PROTO_AMQP_FRAME_END || !rt_reader_done(&r)) return RT_EPROTO;
    switch (frame->type) {
    case PROTO_AMQP_FRAME_METHOD:
    case PROTO_AMQP_FRAME_HEADER:
    case PROTO_AMQP_FRAME_BODY:
    case PROTO_AMQP_FRAME_HEARTBEAT: return RT_OK;
    }
    return RT_EUNSUPPORTED;
}

void proto_amqp_frame_head_encode(struct rt_writer *w, enum proto_amqp_frame_type type,
                                  uint16_t channel, size_t payload_size) {
    assert(payload_size <= UINT32_MAX);
    rt_write_u8(w, (uint8_t)type);
    rt_write_be16(w, channel);
    rt_write_be32(w, (uint32_t)payload_size);
}

void proto_amqp_heartbeat_encode(struct rt_writer *w) {
    proto_amqp_frame_head_encode(w, PROTO_AMQP_FRAME_HEARTBEAT, 0, 0);
    rt_write_u8(w, PROTO_AMQP_FRAME_END);
}

// CONTENT

rt_err proto_amqp_content_header_decode(struct rt_bytes payload,
                                        struct proto_amqp_content_header *header) {
    struct rt_reader r = rt_reader_over(payload);
    const uint16_t class_id = rt_read_be16(&r);
    rt_read_be16(&r);  // the weight has no meaning
    header->body_size = rt_read_be64(&r);
    header->properties = rt_read_rest(&r);
    if (rt_reader_failed(&r)) return RT_EPROTO;
    return class_id == PROTO_AMQP_CLASS_BASIC ? RT_OK : RT_EUNSUPPORTED;
}

void proto_amqp_content_header_encode(struct rt_writer *w, uint16_t channel, uint64_t body_size,
                                      struct rt_bytes properties) {
    const size_t fixed_size = PROTO_AMQP_HEADER_FRAME_OVERHEAD - PROTO_AMQP_FRAME_OVERHEAD;
    proto_amqp_frame_head_encode(w, PROTO_AMQP_FRAME_HEADER, channel, fixed_size + properties.size);
    rt_write_be16(w, PROTO_AMQP_CLASS_BASIC);
    rt_write_be16(w, 0);
    rt_write_be64(w, body_size);
    rt_write_bytes(w, properties);
    rt_write_u8(w, PROTO_AMQP_FRAME_END);
}

void proto_amqp_body_encode(struct rt_writer *w, uint16_t channel, struct rt_bytes body,
                            size_t frame_max) {
    assert(frame_max > PROTO_AMQP_FRAME_OVERHEAD);
    const size_t room = frame_max - PROTO_AMQP_FRAME_OVERHEAD;
    for (; body.size; body = rt_bytes_skip(body, room)) {
        const size_t size = body.size < room ? body.size : room;
        proto_amqp_frame_head_encode(w, PROTO_AMQP_FRAME_BODY, channel, size);
        rt_write_bytes(w, RT_BYTES(body.data, size));
        rt_write_u8(w, PROTO_AMQP_FRAME_END);
    }
}

size_t proto_amqp_body_frames_size(size_t body_size, size_t frame_max) {
    assert(frame_max > PROTO_AMQP_FRAME_OVERHEAD);
    const size_t room = frame_max - PROTO_AMQP_FRAME_OVERHEAD;
    return body_size + (body_size + room - 1) / room * PROTO_AMQP_FRAME_OVERHEAD;
}
