// The end of a stream that answers the calls. Without authorization any client can make them, so
// everything in a call is checked.
#include "broker/listeners/amqp/link/posts.h"
#include "broker/listeners/amqp/link/streams.h"
#include "broker/listeners/amqp/link/wire.h"
#include "broker/service/machines/remote.h"

enum {
    POLL_WAIT_MS = 2000,  // then a poll gets an empty answer
    SILENCE_MS = 5000,    // without a poll, after which the other broker counts as dead
    DOWNLINKS_MAX = 16384,
};

struct amqp_downlink {
    uint64_t id;
    UT_hash_handle hh;
    struct amqp_links *links;
    struct relay *relays;  // uthash by `remote_id`
    uint64_t last_remote_id;
    uint64_t sequences[AMQP_STREAM_VERB_COUNT];
    struct broker_remote_request *poll;  // NULL: none waits
    struct amqp_encoder out;
    struct amqp_decoder in;
    struct rt_flush flush;
    struct rt_timer timer;
};

// Continues a pipe of the other broker within this one.
struct relay {
    struct amqp_pipe pipe;
    struct amqp_downlink *downlink;
    uint64_t remote_id;
    UT_hash_handle hh;
};

static void call_refuse(struct broker_remote_request *request, const char *why) {
    const struct broker_refusal refusal = {BROKER_REASON_OTHER, why};
    broker_remote_answer(request, &refusal, RT_BYTES(NULL, 0));
}

// RELAYS

static void event_send(struct amqp_downlink *downlink, uint64_t pipe,
                       const struct amqp_queue_event *event) {
    const struct amqp_parcel parcel = {AMQP_PARCEL_EVENT, pipe, .event = *event};
    amqp_parcels_push(&downlink->out.waiting, &parcel);
    if (downlink->poll) rt_flush_later(downlink->links->server->loop, &downlink->flush);
}

static void on_event(struct amqp_pipe *pipe, const struct amqp_queue_event *event) {
    const struct relay *relay = rt_container_of(pipe, struct relay, pipe);
    event_send(relay->downlink, relay->remote_id, event);
}

static void relay_open(struct amqp_downlink *downlink, const struct amqp_parcel *parcel) {
    const struct amqp_queue_event gone = {.kind = AMQP_EVENT_ENDED, .result = AMQP_QUEUE_DELETED};
    struct amqp_carrier *carrier = amqp_posts_carrier(downlink->links, parcel->destination);
    if (!carrier || !broker_namespace_is_valid(parcel->destination->address.space))
        return event_send(downlink, parcel->pipe, &gone);
    struct relay *relay = RT_NEW(struct relay);
    relay->pipe.on_event = on_event;
    relay->downlink = downlink;
    relay->remote_id = parcel->pipe;
    HASH_ADD(hh, downlink->relays, remote_id, sizeof(relay->remote_id), relay);
    amqp_pipe_open(&relay->pipe, carrier, parcel->destination);
}

static void relay_close(struct amqp_downlink *downlink, struct relay *relay, bool may_return) {
    amqp_pipe_close(&relay->pipe, may_return);
    HASH_DEL(downlink->relays, relay);
    rt_free(relay);
}

// Returns false if no uplink would send this parcel.
static bool parcel_relay(struct amqp_downlink *downlink, const struct amqp_parcel *parcel) {
    struct relay *relay;
    if (parcel->kind == AMQP_PARCEL_ATTACH) {
        if (parcel->pipe != ++downlink->last_remote_id) return false;
        relay_open(downlink, parcel);
        return true;
    }
    HASH_FIND(hh, downlink->relays, &parcel->pipe, sizeof(parcel->pipe), relay);
    if (relay && parcel->kind == AMQP_PARCEL_REQUEST)
        amqp_pipe_send(&relay->pipe, &parcel->request);
    if (relay && parcel->kind == AMQP_PARCEL_DETACH)
        relay_close(downlink, relay, parcel->may_return);
    return parcel->kind != AMQP_PARCEL_EVENT;
}

// STREAMS

static void downlink_end(struct amqp_links *links, struct amqp_downlink *downlink) {
    while (downlink->relays) relay_close(downlink, downlink->relays, true);
    if (downlink->poll) call_refuse(downlink->poll, "The stream has ended");
    HASH_DEL(links->downlinks, downlink);
    rt_timer_cancel(&downlink->timer);
    rt_flush_forget(links->server->loop, &downlink->flush);
    amqp_encoder_fini(&downlink->out);
    amqp_decoder_fini(&downlink->in);
    rt_free(downlink);
}

static void poll_answer(struct rt_flush *flush) {
    struct amqp_downlink *downlink = rt_container_of(flush, struct amqp_downlink, flush);
    struct rt_buf piece = {0};
    amqp_encoder_take(&downlink->out, amqp_piece_size_max(downlink->links), &piece);
    broker_remote_answer(downlink->poll, NULL, rt_buf_bytes(&piece));
    rt_buf_fini(&piece);
    downlink->poll = NULL;
    rt_timer_after(&downlink->timer, SILENCE_MS * RT_NS_PER_MS);
}

static void on_timer(struct rt_timer *timer) {
    struct amqp_downlink *downlink = rt_container_of(timer, struct amqp_downlink, timer);
    if (downlink->poll) return rt_flush_later(timer->loop, &downlink->flush);
    if (downlink->relays && rt_log_allows(&downlink->links->log_limit, "amqp"))
        rt_log_info("amqp", "the stream from another broker has fallen silent queues=%u",
                    HASH_COUNT(downlink->relays));
    downlink_end(downlink->links, downlink);
}

// The first SEND opens a stream. Returns NULL if the call has none.
static struct amqp_downlink *downlink_get(struct amqp_links *links, uint64_t id,
                                          const struct amqp_stream_call *call) {
    struct amqp_downlink *downlink;
    HASH_FIND(hh, links->downlinks, &id, sizeof(id), downlink);
    if (downlink || call->verb != AMQP_STREAM_SEND || call->sequence) return downlink;
    if (HASH_COUNT(links->downlinks) == DOWNLINKS_MAX) return NULL;
    downlink = RT_NEW(struct amqp_downlink);
    downlink->id = id;
    downlink->links = links;
    rt_flush_init(&downlink->flush, poll_answer, "amqp.stream_answer");
    rt_timer_init(&downlink->timer, links->server->loop, on_timer, "amqp.stream_silence");
    rt_timer_after(&downlink->timer, SILENCE_MS * RT_NS_PER_MS);
    HASH_ADD(hh, links->downlinks, id, sizeof(id), downlink);
    return downlink;
}

// CALLS. These functions return false, and do not answer, if the call is invalid.

static bool send_serve(struct amqp_downlink *downlink, struct broker_remote_request *request,
                       struct rt_bytes piece) {
    struct rt_slab_pool *pool = rt_loop_slabs(request->service->loop);
    struct amqp_parcels parcels = {0};
    bool is_valid = amqp_decoder_feed(&downlink->in, pool, piece, &parcels);
    for (; parcels.first; amqp_parcels_pop(&parcels))
        is_valid = is_valid && parcel_relay(downlink, amqp_parcels_at(&parcels, 0));
    if (is_valid) broker_remote_answer(request, NULL, RT_BYTES(NULL, 0));
    return is_valid;
}

static bool call_serve(struct amqp_downlink *downlink, struct broker_remote_request *request,
                       const struct amqp_stream_call *call) {
    if (call->sequence != downlink->sequences[call->verb]++) return false;
    if (call->verb == AMQP_STREAM_SEND) return send_serve(downlink, request, call->piece);
    if (downlink->poll) return false;
    downlink->poll = request;
    rt_timer_after(&downlink->timer, POLL_WAIT_MS * RT_NS_PER_MS);
    if (!amqp_encoder_is_empty(&downlink->out))
        rt_flush_later(request->service->loop, &downlink->flush);
    return true;
}

// ALL DOWNLINKS OF A LOOP

static void on_call(struct broker_remote_request *request) {
    struct amqp_links *links = request->context;
    struct rt_reader key = rt_reader_over(request->key);
    uint64_t id = rt_read_be64(&key);
    struct amqp_stream_call call;
    if (links->is_stopped || !request->service->addresses)
        return call_refuse(request, "The broker is starting or stopping");
    if (!rt_reader_done(&key) || !amqp_stream_call_read(request->bytes, &call))
        return call_refuse(request, "The call is not understood");
    struct amqp_downlink *downlink = downlink_get(links, id, &call);
    if (!downlink) return call_refuse(request, "The stream has ended");
    if (call_serve(downlink, request, &call)) return;
    call_refuse(request, "The stream is not understood");
    downlink_end(links, downlink);
}

void amqp_downlinks_open(struct amqp_links *links) {
    const struct broker_remote_handler handler = {
        .name = AMQP_STREAM_HANDLER, .run = on_call, .context = links, .is_of_broker = true};
    broker_remote_handler_add(links->server->service, &handler);
}

void amqp_downlinks_stop(struct amqp_links *links) {
    while (links->downlinks) downlink_end(links, links->downlinks);
}
