// The end of a stream that makes the calls. It is freed after its first failure, and when it has no
// pipes.
#include "broker/listeners/amqp/link/streams.h"
#include "broker/listeners/amqp/link/wire.h"
#include "broker/service/machines/remote.h"

struct amqp_uplink {
    struct amqp_carrier carrier;
    struct amqp_links *links;
    UT_hash_handle hh;
    struct rt_buf broker;
    uint64_t id;
    struct broker_remote_call send, poll;
    uint64_t sequences[AMQP_STREAM_VERB_COUNT];
    struct amqp_encoder out;
    struct amqp_decoder in;
    struct rt_flush flush;
    bool is_sending;
};

static void uplink_end(struct amqp_links *links, struct amqp_uplink *uplink) {
    HASH_DEL(links->uplinks, uplink);
    amqp_carrier_break(&uplink->carrier);
    broker_remote_call_abandon(&uplink->send);
    broker_remote_call_abandon(&uplink->poll);
    rt_flush_forget(links->server->loop, &uplink->flush);
    amqp_encoder_fini(&uplink->out);
    amqp_decoder_fini(&uplink->in);
    rt_buf_fini(&uplink->broker);
    rt_free(uplink);
}

static void uplink_fail(struct amqp_uplink *uplink, const char *why) {
    if (rt_log_allows(&uplink->links->log_limit, "amqp"))
        rt_log_info("amqp", "the stream to another broker has failed broker=%.*s reason=%s",
                    (int)uplink->broker.size, (const char *)uplink->broker.data, why);
    uplink_end(uplink->links, uplink);
}

static void call_start(struct amqp_uplink *uplink, enum amqp_stream_verb verb) {
    struct broker_remote_call *call = verb == AMQP_STREAM_SEND ? &uplink->send : &uplink->poll;
    const struct amqp_stream_call head = {.verb = verb, .sequence = uplink->sequences[verb]++};
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    amqp_stream_call_write(&w, &head);
    if (verb == AMQP_STREAM_SEND)
        amqp_encoder_take(&uplink->out, amqp_piece_size_max(uplink->links), &bytes);
    call->handler = AMQP_STREAM_HANDLER;
    call->broker = rt_buf_bytes(&uplink->broker);
    call->key = RT_BYTES(&uplink->id, sizeof(uplink->id));
    call->bytes = rt_buf_bytes(&bytes);
    broker_remote_call_start(uplink->links->server->service, call);
    rt_buf_fini(&bytes);
}

// SENDING

static void parcel_send(struct amqp_carrier *carrier, const struct amqp_parcel *parcel) {
    struct amqp_uplink *uplink = rt_container_of(carrier, struct amqp_uplink, carrier);
    amqp_parcels_push(&uplink->out.waiting, parcel);
    if (!uplink->is_sending) rt_flush_later(uplink->links->server->loop, &uplink->flush);
}

static void piece_send(struct rt_flush *flush) {
    struct amqp_uplink *uplink = rt_container_of(flush, struct amqp_uplink, flush);
    uplink->is_sending = true;
    call_start(uplink, AMQP_STREAM_SEND);
}

static void on_sent(struct broker_remote_call *call, const struct broker_refusal *refusal,
                    struct rt_bytes answer) {
    struct amqp_uplink *uplink = rt_container_of(call, struct amqp_uplink, send);
    (void)answer;
    if (refusal) return uplink_fail(uplink, refusal->why);
    uplink->is_sending = false;
    if (!uplink->sequences[AMQP_STREAM_POLL]) call_start(uplink, AMQP_STREAM_POLL);
    if (!amqp_encoder_is_empty(&uplink->out))
        rt_flush_later(uplink->links->server->loop, &uplink->flush);
}

// RECEIVING

static bool piece_receive(struct amqp_uplink *uplink, struct rt_bytes piece) {
    struct rt_slab_pool *pool = rt_loop_slabs(uplink->links->server->loop);
    struct amqp_parcels parcels = {0};
    bool is_valid = amqp_decoder_feed(&uplink->in, pool, piece, &parcels);
    for (; parcels.first; amqp_parcels_pop(&parcels)) {
        const struct amqp_parcel *parcel = amqp_parcels_at(&parcels, 0);
        is_valid &= parcel->kind == AMQP_PARCEL_EVENT;
        if (is_valid) amqp_carrier_receive(&uplink->carrier, parcel);
    }
    return is_valid;
}

static void on_polled(struct broker_remote_call *call, const struct broker_refusal *refusal,
                      struct rt_bytes piece) {
    struct amqp_uplink *uplink = rt_container_of(call, struct amqp_uplink, poll);
    if (refusal) return uplink_fail(uplink, refusal->why);
    if (!piece_receive(uplink, piece)) return uplink_fail(uplink, "An event is not understood");
    bool is_idle = !piece.size && !uplink->is_sending && amqp_encoder_is_empty(&uplink->out);
    if (is_idle && !uplink->carrier.pipes) return uplink_end(uplink->links, uplink);
    call_start(uplink, AMQP_STREAM_POLL);
}

// ALL UPLINKS OF A LOOP

struct amqp_carrier *amqp_uplink_carrier(struct amqp_links *links, struct rt_bytes broker) {
    struct amqp_uplink *uplink;
    HASH_FIND(hh, links->uplinks, broker.data, broker.size, uplink);
    if (uplink) return &uplink->carrier;
    uplink = RT_NEW(struct amqp_uplink);
    uplink->carrier.send = parcel_send;
    uplink->links = links;
    uplink->id = rt_random_u64(&links->random);
    uplink->send.done = on_sent;
    uplink->poll.done = on_polled;
    rt_buf_append(&uplink->broker, broker);
    rt_flush_init(&uplink->flush, piece_send, "amqp.stream_send");
    HASH_ADD_KEYPTR(hh, links->uplinks, uplink->broker.data, uplink->broker.size, uplink);
    return &uplink->carrier;
}

void amqp_uplinks_stop(struct amqp_links *links) {
    while (links->uplinks) uplink_end(links, links->uplinks);
}
