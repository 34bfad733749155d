// The links of a shard, and the calls that carry them.
#include "broker/listeners/mqtt/link/peers.h"
#include "broker/listeners/mqtt/link/wire.h"

enum { TERMS_SIZE_MAX = 16 };

struct mqtt_shard_end {
    struct rt_loop *loop;
    uint32_t shard_count;
    const struct mqtt_peer_events *events;
    void *context;
    struct broker_stream_server *links;  // by front
};

struct downlink {
    struct mqtt_shard_end *end;
    uint64_t generation;
    uint32_t piece_max;
    struct rt_buf partial;
    struct mqtt_peers peers;
};

static struct downlink *link_of(struct broker_stream_server *stream) {
    return rt_container_of(stream, struct downlink, peers.stream);
}

// `why` is NULL if the shard stops.
static void link_free(struct downlink *link, const char *why) {
    mqtt_peers_close(&link->peers, why != NULL);
    broker_stream_server_close(&link->end->links, &link->peers.stream, why);
    rt_buf_fini(&link->partial);
    rt_free(link);
}

// THE STREAM

static bool fragment_receive(struct broker_stream_server *stream, struct rt_bytes fragment) {
    struct downlink *link = link_of(stream);
    return broker_frames_receive(&link->partial, fragment, MQTT_LINK_BATCH_MAX, mqtt_peers_receive,
                                 &link->peers);
}

static bool event_batch_seal(struct broker_stream_server *stream) {
    struct mqtt_peers *peers = &link_of(stream)->peers;
    mqtt_peers_seal_batch(peers);
    return broker_frames_queued(&peers->out);
}

static void poll_answer(struct broker_stream_server *stream, struct broker_remote_request *poll) {
    struct downlink *link = link_of(stream);
    struct rt_bytes piece = broker_frames_peek(&link->peers.out, link->piece_max);
    broker_remote_answer(poll, NULL, piece);
    broker_frames_consume(&link->peers.out, piece.size);
    mqtt_peers_wake(&link->peers);
}

static void stream_fail(struct broker_stream_server *stream, bool is_silent) {
    (void)is_silent;
    link_free(link_of(stream), "The link has broken");
}

// CALLS

static struct downlink *link_new(struct mqtt_shard_end *end, const struct mqtt_link_call *call,
                                 uint32_t shard) {
    static const struct broker_stream_server_ops ops = {fragment_receive, event_batch_seal,
                                                        poll_answer, stream_fail};
    struct downlink *link = RT_NEW(struct downlink);
    link->end = end;
    link->generation = call->generation;
    link->peers = (struct mqtt_peers){.events = end->events,
                                      .context = end->context,
                                      .front = call->front,
                                      .shard = shard,
                                      .shard_count = end->shard_count};
    rt_list_init(&link->peers.waiting);
    broker_stream_server_open(&end->links, &link->peers.stream, call->front, end->loop, &ops);
    return link;
}

static void open_serve(struct mqtt_shard_end *end, struct broker_remote_request *request,
                       const struct mqtt_link_call *call) {
    if (broker_stream_servers_are_full(end->links))
        return broker_stream_refuse(request, "The shard has too many links");
    struct downlink *link = link_new(end, call, broker_machine_partition(request->machine));
    link->piece_max = broker_stream_fragment_max(request->service);
    uint8_t terms[TERMS_SIZE_MAX];
    struct rt_writer w = rt_writer_over(terms, sizeof(terms));
    mqtt_link_terms_write(&w, &(struct mqtt_link_terms){end->shard_count, link->piece_max,
                                                        end->events->checks_permissions});
    broker_remote_answer(request, NULL, RT_BYTES(terms, w.written));
}

static void call_serve(struct downlink *link, struct broker_remote_request *request,
                       const struct mqtt_link_call *call) {
    if (call->verb == MQTT_LINK_OPEN) {  // The front has not got the first answer.
        broker_stream_refuse(request, "The link was opened twice");
        return stream_fail(&link->peers.stream, false);
    }
    const struct broker_stream_call stream_call = {
        call->verb == MQTT_LINK_POLL ? BROKER_STREAM_POLL : BROKER_STREAM_SEND, call->sequence,
        call->piece};
    broker_stream_server_serve(&link->peers.stream, request, &stream_call);
}

void mqtt_shard_end_serve(struct mqtt_shard_end *end, struct broker_remote_request *request) {
    struct mqtt_link_call call;
    rt_err err = mqtt_link_call_read(request->bytes, &call);
    if (err == RT_EUNSUPPORTED)
        return broker_stream_refuse(
            request, "The broker does not know this version of the link; upgrade it");
    if (err) return broker_stream_refuse(request, "A call of the link is not understood");
    struct broker_stream_server *stream = broker_stream_server_find(end->links, call.front);
    struct downlink *link = stream ? link_of(stream) : NULL;
    if (link && call.generation == link->generation) return call_serve(link, request, &call);
    if (call.verb != MQTT_LINK_OPEN || (link && call.generation < link->generation))
        return broker_stream_refuse(request, "The shard does not have this link any more");
    if (link) link_free(link, "The front has opened a new link");
    open_serve(end, request, &call);
}

struct mqtt_shard_end *mqtt_shard_end_open(struct rt_loop *loop, uint32_t shard_count,
                                           const struct mqtt_peer_events *events, void *context) {
    struct mqtt_shard_end *end = RT_NEW(struct mqtt_shard_end);
    *end = (struct mqtt_shard_end){
        .loop = loop, .shard_count = shard_count, .events = events, .context = context};
    return end;
}

// Waiting polls are refused by the shard's machine, not here.
void mqtt_shard_end_close(struct mqtt_shard_end *end) {
    while (end->links) link_free(link_of(end->links), NULL);
    rt_free(end);
}
