// The downlink is the server end of a stream between brokers. Without authorization any client can
// call it, so everything in a call is checked.
#include "broker/listeners/amqp/link/posts.h"
#include "broker/listeners/amqp/link/streams.h"
#include "broker/listeners/amqp/link/wire.h"

struct amqp_downlink {
    struct broker_stream_server stream;
    struct amqp_links *links;
    struct relay *relays;  // uthash by `remote_id`
    uint64_t last_remote_id;
    struct amqp_encoder out;
    struct amqp_decoder in;
};

// Continues a pipe of the other broker within this one.
struct relay {
    struct amqp_pipe pipe;
    struct amqp_downlink *downlink;
    uint64_t remote_id;
    UT_hash_handle hh;
};

// RELAYS

static void event_send(struct amqp_downlink *downlink, uint64_t pipe,
                       const struct amqp_queue_event *event) {
    const struct amqp_packet packet = {AMQP_PACKET_EVENT, pipe, .event = *event};
    amqp_packets_push(&downlink->out.waiting, &packet);
    broker_stream_server_wake(&downlink->stream);
}

static void on_queue_event(struct amqp_pipe *pipe, const struct amqp_queue_event *event) {
    const struct relay *relay = rt_container_of(pipe, struct relay, pipe);
    event_send(relay->downlink, relay->remote_id, event);
}

static void relay_open(struct amqp_downlink *downlink, const struct amqp_packet *packet) {
    const struct amqp_queue_event gone = {.kind = AMQP_EVENT_ENDED, .result = AMQP_QUEUE_DELETED};
    struct amqp_carrier *carrier = amqp_posts_carrier(downlink->links, packet->destination);
    if (!carrier || !broker_namespace_is_valid(packet->destination->address.space))
        return event_send(downlink, packet->pipe, &gone);
    struct relay *relay = RT_NEW(struct relay);
    relay->pipe.on_event = on_queue_event;
    relay->downlink = downlink;
    relay->remote_id = packet->pipe;
    HASH_ADD(hh, downlink->relays, remote_id, sizeof(relay->remote_id), relay);
    amqp_pipe_open(&relay->pipe, carrier, packet->destination);
}

static void relay_close(struct amqp_downlink *downlink, struct relay *relay, bool may_return) {
    amqp_pipe_close(&relay->pipe, may_return);
    HASH_DEL(downlink->relays, relay);
    rt_free(relay);
}

// Returns false if no uplink would send this packet.
static bool packet_relay(struct amqp_downlink *downlink, const struct amqp_packet *packet) {
    struct relay *relay;
    if (packet->kind == AMQP_PACKET_ATTACH) {
        if (packet->pipe != ++downlink->last_remote_id) return false;
        relay_open(downlink, packet);
        return true;
    }
    HASH_FIND(hh, downlink->relays, &packet->pipe, sizeof(packet->pipe), relay);
    if (relay && packet->kind == AMQP_PACKET_REQUEST)
        amqp_pipe_send(&relay->pipe, &packet->request);
    if (relay && packet->kind == AMQP_PACKET_DETACH)
        relay_close(downlink, relay, packet->may_return);
    return packet->kind != AMQP_PACKET_EVENT;
}

// STREAMS

static struct amqp_downlink *downlink_of(struct broker_stream_server *stream) {
    return rt_container_of(stream, struct amqp_downlink, stream);
}

static void downlink_end(struct amqp_links *links, struct amqp_downlink *downlink) {
    while (downlink->relays) relay_close(downlink, downlink->relays, true);
    broker_stream_server_close(&links->downlinks, &downlink->stream, "The stream has ended");
    amqp_encoder_fini(&downlink->out);
    amqp_decoder_fini(&downlink->in);
    rt_free(downlink);
}

static bool fragment_receive(struct broker_stream_server *stream, struct rt_bytes piece) {
    struct amqp_downlink *downlink = downlink_of(stream);
    struct rt_slab_pool *pool = rt_loop_slabs(downlink->links->server->loop);
    struct amqp_packets packets = {0};
    bool is_valid = amqp_decoder_feed(&downlink->in, pool, piece, &packets);
    for (; packets.first; amqp_packets_pop(&packets))
        is_valid = is_valid && packet_relay(downlink, amqp_packets_at(&packets, 0));
    return is_valid;
}

static bool has_output(struct broker_stream_server *stream) {
    return !amqp_encoder_is_empty(&downlink_of(stream)->out);
}

static void poll_answer(struct broker_stream_server *stream, struct broker_remote_request *poll) {
    struct rt_buf piece = {0};
    amqp_encoder_take(&downlink_of(stream)->out, broker_stream_fragment_max(poll->service), &piece);
    broker_remote_answer(poll, NULL, rt_buf_bytes(&piece));
    rt_buf_fini(&piece);
}

static void downlink_fail(struct broker_stream_server *stream, bool is_silent) {
    struct amqp_downlink *downlink = downlink_of(stream);
    if (is_silent && downlink->relays && rt_log_allows(&downlink->links->log_limit, "amqp"))
        rt_log_info("amqp", "the stream from another broker has fallen silent queues=%u",
                    HASH_COUNT(downlink->relays));
    downlink_end(downlink->links, downlink);
}

// The first SEND opens a stream. Returns NULL if the call has none.
static struct broker_stream_server *stream_ensure(struct amqp_links *links, uint64_t id,
                                                  const struct broker_stream_call *call) {
    static const struct broker_stream_server_ops ops = {fragment_receive, has_output, poll_answer,
                                                        downlink_fail};
    struct broker_stream_server *stream = broker_stream_server_find(links->downlinks, id);
    if (stream || call->verb != BROKER_STREAM_SEND || call->sequence) return stream;
    if (broker_stream_servers_are_full(links->downlinks)) return NULL;
    struct amqp_downlink *downlink = RT_NEW(struct amqp_downlink);
    downlink->links = links;
    broker_stream_server_open(&links->downlinks, &downlink->stream, id, links->server->loop, &ops);
    return &downlink->stream;
}

// ALL DOWNLINKS OF A LOOP

static void on_stream_call(struct broker_remote_request *request) {
    struct amqp_links *links = request->context;
    struct rt_reader key = rt_reader_over(request->key);
    uint64_t id = rt_read_be64(&key);
    struct broker_stream_call call;
    if (links->is_stopped || !request->service->addresses)
        return broker_stream_refuse(request, "The broker is starting or stopping");
    if (!rt_reader_done(&key) || !amqp_stream_call_read(request->bytes, &call))
        return broker_stream_refuse(request, "The call is not understood");
    struct broker_stream_server *stream = stream_ensure(links, id, &call);
    if (!stream) return broker_stream_refuse(request, "The stream has ended");
    broker_stream_server_serve(stream, request, &call);
}

void amqp_downlinks_open(struct amqp_links *links) {
    const struct broker_remote_handler handler = {
        .name = AMQP_STREAM_HANDLER, .run = on_stream_call, .context = links, .is_of_broker = true};
    broker_remote_handler_add(links->server->service, &handler);
}

void amqp_downlinks_stop(struct amqp_links *links) {
    while (links->downlinks) downlink_end(links, downlink_of(links->downlinks));
}
