// The bytes of streams between brokers; README.md describes them. No I/O.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_WIRE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_WIRE_H

#include "broker/listeners/amqp/link/packets.h"
#include "broker/service/rpc/stream.h"

// CALLS

#define AMQP_STREAM_HANDLER "amqp.stream"

void amqp_stream_call_write(struct rt_writer *w, const struct broker_stream_call *call);
bool amqp_stream_call_read(struct rt_bytes bytes, struct broker_stream_call *call);

// ONE DIRECTION OF A STREAM. Zeroed structs are ready for use.

// Packets are encoded only when their bytes are about to be sent, so waiting packets still share
// their messages.
struct amqp_encoder {
    struct amqp_packets waiting;
    struct rt_buf head;  // of the packet that is being taken; empty: there is none
    struct rt_slice body;
    size_t taken;          // bytes of head and body
    bool is_message_kept;  // by the decoder, for the next packet
};
bool amqp_encoder_is_empty(const struct amqp_encoder *encoder);
// Appends at most `size_max` bytes to `piece`.
void amqp_encoder_take(struct amqp_encoder *encoder, size_t size_max, struct rt_buf *piece);
void amqp_encoder_fini(struct amqp_encoder *encoder);

struct amqp_decoder {
    struct rt_buf partial;
    const struct amqp_message *kept;
};
// Appends the packets that this piece completes. Returns false if the stream is invalid.
bool amqp_decoder_feed(struct amqp_decoder *decoder, struct rt_slab_pool *pool,
                       struct rt_bytes piece, struct amqp_packets *packets);
void amqp_decoder_fini(struct amqp_decoder *decoder);

#endif
