// The links of a shard, and the calls that carry them.
#include <assert.h>

#include "broker/listeners/mqtt/link/peers.h"
#include "broker/listeners/mqtt/link/wire.h"
#include "runtime/hash.h"

enum {
    POLL_MS = 2000,     // then a POLL is answered without events
    SILENCE_MS = 5000,  // then a front that has not polled again counts as gone
    LINKS_MAX = 16384,
    TERMS_SIZE_MAX = 16,
};
static_assert(2 * POLL_MS < BROKER_REMOTE_PATIENCE_MS, "an idle POLL does not time out");

struct mqtt_shard_end {
    struct rt_loop *loop;
    uint32_t shard_count;
    const struct mqtt_peer_events *events;
    void *context;
    struct downlink *links;  // uthash by front
};

struct downlink {
    UT_hash_handle hh;
    struct mqtt_shard_end *end;
    uint64_t generation, sequences[MQTT_LINK_VERB_COUNT];
    uint32_t piece_max;
    struct broker_remote_request *poll;  // NULL: none waits
    struct rt_buf partial;
    struct rt_timer timer;
    struct mqtt_peers peers;
};

static void refuse(struct broker_remote_request *request, const char *why) {
    broker_remote_answer(request, &(struct broker_refusal){BROKER_REASON_OTHER, why},
                         RT_BYTES(NULL, 0));
}

static void link_free(struct downlink *link, bool reports_loss) {
    mqtt_peers_close(&link->peers, reports_loss);
    HASH_DEL(link->end->links, link);
    rt_timer_cancel(&link->timer);
    rt_buf_fini(&link->partial);
    rt_free(link);
}

static void link_break(struct downlink *link, const char *why) {
    if (link->poll) refuse(link->poll, why);
    link_free(link, true);
}

// POLLS

static void poll_answer(struct downlink *link) {
    struct rt_bytes piece = mqtt_batches_peek(&link->peers.out, link->piece_max);
    broker_remote_answer(link->poll, NULL, piece);
    link->poll = NULL;
    mqtt_batches_take(&link->peers.out, piece.size);
    rt_timer_after(&link->timer, SILENCE_MS * RT_NS_PER_MS);
}

static void flush_run(struct rt_flush *flush) {
    struct downlink *link = rt_container_of(flush, struct downlink, peers.flush);
    mqtt_peers_seal(&link->peers);
    if (!link->poll || !mqtt_batches_queued(&link->peers.out)) return;
    poll_answer(link);
    mqtt_peers_wake(&link->peers);
}

static void timer_fire(struct rt_timer *timer) {
    struct downlink *link = rt_container_of(timer, struct downlink, timer);
    if (!link->poll) return link_free(link, true);
    if (!mqtt_batches_queued(&link->peers.out)) poll_answer(link);  // otherwise a flush follows
}

static bool poll_serve(struct downlink *link, struct broker_remote_request *request) {
    if (link->poll) return false;
    link->poll = request;
    rt_timer_after(&link->timer, POLL_MS * RT_NS_PER_MS);
    if (mqtt_batches_queued(&link->peers.out)) rt_flush_later(link->end->loop, &link->peers.flush);
    return true;
}

// OTHER CALLS

static bool send_serve(struct downlink *link, struct broker_remote_request *request,
                       struct rt_bytes piece) {
    if (!mqtt_batches_receive(&link->partial, piece, mqtt_peers_receive, &link->peers))
        return false;
    broker_remote_answer(request, NULL, RT_BYTES(NULL, 0));
    return true;
}

static struct downlink *link_new(struct mqtt_shard_end *end, const struct mqtt_link_call *call,
                                 uint32_t shard) {
    struct downlink *link = RT_NEW(struct downlink);
    link->end = end;
    link->generation = call->generation;
    link->peers = (struct mqtt_peers){.loop = end->loop,
                                      .events = end->events,
                                      .context = end->context,
                                      .front = call->front,
                                      .shard = shard,
                                      .shard_count = end->shard_count};
    link->peers.keeps_stamps = call->piece.size && call->piece.data[0] & MQTT_LINK_KEEPS_STAMPS;
    rt_list_init(&link->peers.waiting);
    rt_flush_init(&link->peers.flush, flush_run, "mqtt.link_answer");
    rt_timer_init(&link->timer, end->loop, timer_fire, "mqtt.link_silence");
    rt_timer_after(&link->timer, SILENCE_MS * RT_NS_PER_MS);
    HASH_ADD(hh, end->links, peers.front, sizeof(link->peers.front), link);
    return link;
}

static void open_serve(struct mqtt_shard_end *end, struct broker_remote_request *request,
                       const struct mqtt_link_call *call) {
    if (HASH_COUNT(end->links) >= LINKS_MAX) return refuse(request, "The shard has too many links");
    struct downlink *link = link_new(end, call, broker_machine_partition(request->machine));
    link->piece_max = mqtt_link_piece_max(broker_service_message_size_max(request->service));
    uint8_t terms[TERMS_SIZE_MAX];
    struct rt_writer w = rt_writer_over(terms, sizeof(terms));
    mqtt_link_terms_write(&w, &(struct mqtt_link_terms){end->shard_count, link->piece_max});
    broker_remote_answer(request, NULL, RT_BYTES(terms, w.written));
}

// A call that runs twice breaks the link, because the front has not got the first answer.
static void call_serve(struct downlink *link, struct broker_remote_request *request,
                       const struct mqtt_link_call *call) {
    const char *why = "A call of the link has come twice or out of order";
    if (call->sequence == link->sequences[call->verb]++) {
        if (call->verb == MQTT_LINK_POLL && poll_serve(link, request)) return;
        if (call->verb == MQTT_LINK_SEND && send_serve(link, request, call->piece)) return;
        if (call->verb == MQTT_LINK_SEND) why = "An event of the front is not understood";
    }
    refuse(request, why);
    link_break(link, why);
}

void mqtt_shard_end_serve(struct mqtt_shard_end *end, struct broker_remote_request *request) {
    struct mqtt_link_call call;
    struct downlink *link = NULL;
    rt_err err = mqtt_link_call_read(request->bytes, &call);
    if (err == RT_EUNSUPPORTED)
        return refuse(request, "The broker does not know this version of the link; upgrade it");
    if (err) return refuse(request, "A call of the link is not understood");
    HASH_FIND(hh, end->links, &call.front, sizeof(call.front), link);
    if (link && call.generation == link->generation) return call_serve(link, request, &call);
    if (call.verb != MQTT_LINK_OPEN || (link && call.generation < link->generation))
        return refuse(request, "The shard does not have this link any more");
    if (link) link_break(link, "The front has opened a new link");
    open_serve(end, request, &call);
}

struct mqtt_shard_end *mqtt_shard_end_open(struct rt_loop *loop, uint32_t shard_count,
                                           const struct mqtt_peer_events *events, void *context) {
    struct mqtt_shard_end *end = RT_NEW(struct mqtt_shard_end);
    *end = (struct mqtt_shard_end){
        .loop = loop, .shard_count = shard_count, .events = events, .context = context};
    return end;
}

// The machine refuses the polls that wait.
void mqtt_shard_end_close(struct mqtt_shard_end *end) {
    struct downlink *link, *next;
    HASH_ITER (hh, end->links, link, next) link_free(link, false);
    rt_free(end);
}
