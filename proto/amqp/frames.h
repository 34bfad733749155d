// The frames of AMQP 0-9-1. Pure; results borrow from the input.
//
// A FRAME is, big-endian: type (1), channel (2), size of the payload (4), payload, 0xCE.
// A CONTENT HEADER is: class 60 (2), weight 0 (2), size of the body (8), properties (properties.h).
#ifndef GEMINGA_PROTO_AMQP_FRAMES_H
#define GEMINGA_PROTO_AMQP_FRAMES_H

#include "runtime/bytes.h"

// The first bytes of a client, and the answer to a client that begins with other bytes.
#define PROTO_AMQP_PROTOCOL_HEADER RT_BYTES_LITERAL("AMQP\0\0\x09\x01")

enum {
    PROTO_AMQP_PROTOCOL_HEADER_SIZE = 8,
    PROTO_AMQP_FRAME_HEAD_SIZE = 7,
    PROTO_AMQP_FRAME_OVERHEAD = 8,  // counts towards frame_max
    PROTO_AMQP_FRAME_END = 0xCE,
    PROTO_AMQP_FRAME_MIN = 4096,                                       // the smallest frame_max
    PROTO_AMQP_HEADER_FRAME_OVERHEAD = PROTO_AMQP_FRAME_OVERHEAD + 12  // all but the properties
};

enum proto_amqp_frame_type {
    PROTO_AMQP_FRAME_METHOD = 1,
    PROTO_AMQP_FRAME_HEADER = 2,
    PROTO_AMQP_FRAME_BODY = 3,
    PROTO_AMQP_FRAME_HEARTBEAT = 8
};

struct proto_amqp_frame {
    enum proto_amqp_frame_type type;
    uint16_t channel;
    struct rt_bytes payload;  // begins at PROTO_AMQP_FRAME_HEAD_SIZE
};

// Returns the whole size of the frame at the start of `have`, or 0 if its head is not complete.
size_t proto_amqp_frame_measure(struct rt_bytes have);
// Decodes `bytes`, which is one whole frame. Fails with RT_EPROTO for a wrong size or end byte, and
// with RT_EUNSUPPORTED for an unknown type. Type and channel are set in both cases.
rt_err proto_amqp_frame_decode(struct rt_bytes bytes, struct proto_amqp_frame *frame);

// The caller adds the payload and PROTO_AMQP_FRAME_END.
void proto_amqp_frame_head_encode(struct rt_writer *w, enum proto_amqp_frame_type type,
                                  uint16_t channel, size_t payload_size);
void proto_amqp_heartbeat_encode(struct rt_writer *w);

// CONTENT

struct proto_amqp_content_header {
    uint64_t body_size;
    struct rt_bytes properties;  // flags and values, not checked yet
};

// Fails with RT_EPROTO if the payload is too short, and with RT_EUNSUPPORTED if the class is not
// basic.
rt_err proto_amqp_content_header_decode(struct rt_bytes payload,
                                        struct proto_amqp_content_header *header);
// Writes the whole frame.
void proto_amqp_content_header_encode(struct rt_writer *w, uint16_t channel, uint64_t body_size,
                                      struct rt_bytes properties);
// Writes as many frames as the body needs, and none for an empty body.
void proto_amqp_body_encode(struct rt_writer *w, uint16_t channel, struct rt_bytes body,
                            size_t frame_max);
size_t proto_amqp_body_frames_size(size_t body_size, size_t frame_max);

#endif
