// The uplink is the client end of a stream between brokers. It is freed after its first failure, or
// when it has no pipes.
#include "broker/listeners/amqp/link/streams.h"
#include "broker/listeners/amqp/link/wire.h"

struct amqp_uplink {
    struct amqp_carrier carrier;
    struct amqp_links *links;
    UT_hash_handle hh;
    struct rt_buf broker;
    uint64_t id;
    struct broker_stream_client stream;
    struct amqp_encoder out;
    struct amqp_decoder in;
};

static struct amqp_uplink *uplink_of(struct broker_stream_client *stream) {
    return rt_container_of(stream, struct amqp_uplink, stream);
}

static void uplink_end(struct amqp_links *links, struct amqp_uplink *uplink) {
    HASH_DEL(links->uplinks, uplink);
    amqp_carrier_break(&uplink->carrier);
    broker_stream_client_stop(&uplink->stream);
    amqp_encoder_fini(&uplink->out);
    amqp_decoder_fini(&uplink->in);
    rt_buf_fini(&uplink->broker);
    rt_free(uplink);
}

static void uplink_fail(struct broker_stream_client *stream, const char *why) {
    struct amqp_uplink *uplink = uplink_of(stream);
    if (rt_log_allows(&uplink->links->log_limit, "amqp"))
        rt_log_info("amqp", "the stream to another broker has failed broker=%.*s reason=%s",
                    (int)uplink->broker.size, (const char *)uplink->broker.data, why);
    uplink_end(uplink->links, uplink);
}

static void call_start(struct broker_stream_client *stream, enum broker_stream_verb verb,
                       uint64_t sequence, struct broker_remote_call *call) {
    struct amqp_uplink *uplink = uplink_of(stream);
    struct broker_service *service = uplink->links->server->service;
    const struct broker_stream_call head = {.verb = verb, .sequence = sequence};
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    amqp_stream_call_write(&w, &head);
    if (verb == BROKER_STREAM_SEND)
        amqp_encoder_take(&uplink->out, broker_stream_fragment_max(service), &bytes);
    call->handler = AMQP_STREAM_HANDLER;
    call->broker = rt_buf_bytes(&uplink->broker);
    call->key = RT_BYTES(&uplink->id, sizeof(uplink->id));
    call->bytes = rt_buf_bytes(&bytes);
    broker_remote_call_start(service, call);
    rt_buf_fini(&bytes);
}

static void call_abandon(struct broker_stream_client *stream, struct broker_remote_call *call) {
    (void)stream;
    broker_remote_call_abandon(call);
}

// SENDING

static void packet_send(struct amqp_carrier *carrier, const struct amqp_packet *packet) {
    struct amqp_uplink *uplink = rt_container_of(carrier, struct amqp_uplink, carrier);
    amqp_packets_push(&uplink->out.waiting, packet);
    broker_stream_client_wake(&uplink->stream);
}

static bool has_output(struct broker_stream_client *stream) {
    return !amqp_encoder_is_empty(&uplink_of(stream)->out);
}

// RECEIVING

static bool fragment_receive(struct amqp_uplink *uplink, struct rt_bytes piece) {
    struct rt_slab_pool *pool = rt_loop_slabs(uplink->links->server->loop);
    struct amqp_packets packets = {0};
    bool is_valid = amqp_decoder_feed(&uplink->in, pool, piece, &packets);
    for (; packets.first; amqp_packets_pop(&packets)) {
        const struct amqp_packet *packet = amqp_packets_at(&packets, 0);
        is_valid &= packet->kind == AMQP_PACKET_EVENT;
        if (is_valid) amqp_carrier_receive(&uplink->carrier, packet);
    }
    return is_valid;
}

static bool on_poll_answered(struct broker_stream_client *stream, struct rt_bytes piece) {
    struct amqp_uplink *uplink = uplink_of(stream);
    if (!fragment_receive(uplink, piece)) {
        uplink_fail(stream, "An event is not understood");
        return false;
    }
    if (piece.size || stream->is_sending || has_output(stream) || uplink->carrier.pipes)
        return true;
    uplink_end(uplink->links, uplink);
    return false;
}

// ALL UPLINKS OF A LOOP

struct amqp_carrier *amqp_uplink_carrier(struct amqp_links *links, struct rt_bytes broker) {
    static const struct broker_stream_client_ops ops = {call_start, call_abandon, has_output,
                                                        on_poll_answered, uplink_fail};
    struct amqp_uplink *uplink;
    HASH_FIND(hh, links->uplinks, broker.data, broker.size, uplink);
    if (uplink) return &uplink->carrier;
    uplink = RT_NEW(struct amqp_uplink);
    uplink->carrier.send = packet_send;
    uplink->links = links;
    uplink->id = rt_random_u64(&links->random);
    rt_buf_append(&uplink->broker, broker);
    broker_stream_client_init(&uplink->stream, links->server->loop, &ops);
    HASH_ADD_KEYPTR(hh, links->uplinks, uplink->broker.data, uplink->broker.size, uplink);
    return &uplink->carrier;
}

void amqp_uplinks_stop(struct amqp_links *links) {
    while (links->uplinks) uplink_end(links, links->uplinks);
}
