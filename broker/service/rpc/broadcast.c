#include "broker/service/rpc/broadcast.h"

#include "broker/service/rpc/brokers.h"
#include "broker/service/rpc/fan_out.h"
#include "runtime/backoff.h"

enum { LISTINGS_MAX = 12 };

// The calls of a round hold the service, and end when that closes.
struct broker_broadcast_round {
    struct broker_broadcast *broadcast;  // NULL: no caller waits
    struct broker_service *service;
    struct broker_remote_brokers listing;
    struct rt_timer pause, deadline;
    unsigned listings;
    struct broker_fan_out fan_out;
    struct rt_arena arena;
    struct rt_bytes *brokers;  // this one is the first
    size_t count, first;       // `first` is the broker with the index 0 in the fan-out
    struct rt_buf request, answers;
    const char *handler, *why;
    bool wants_one;
};

void broker_broadcast_abandon(struct broker_broadcast *broadcast) {
    if (broadcast->round) broadcast->round->broadcast = NULL;
    broadcast->round = NULL;
}

static void broadcast_complete(struct broker_broadcast_round *round, const char *why) {
    struct broker_broadcast *broadcast = round->broadcast;
    if (!broadcast) return;
    broker_broadcast_abandon(broadcast);
    broadcast->done(broadcast, why, why ? RT_BYTES(NULL, 0) : rt_buf_bytes(&round->answers));
}

static void timeout_fire(struct rt_timer *timer) {
    broadcast_complete(rt_container_of(timer, struct broker_broadcast_round, deadline),
                       "A broker does not answer in time");
}

static bool call_prepare(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    const struct broker_broadcast_round *round =
        rt_container_of(fan_out, struct broker_broadcast_round, fan_out);
    call->handler = round->handler;
    call->broker = round->brokers[round->first + index];
    call->key = rt_bytes_of(rt_arena_print(scratch, "%u", round->service->index));
    call->bytes = rt_buf_bytes(&round->request);
    return true;
}

static bool on_broker_reply(struct broker_fan_out *fan_out, size_t index,
                            const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct broker_broadcast_round *round =
        rt_container_of(fan_out, struct broker_broadcast_round, fan_out);
    (void)index;
    rt_buf_append(&round->answers, answer);
    if (refusal)
        round->why = rt_arena_print(&round->arena, "A broker does not answer: %s", refusal->why);
    if (round->wants_one ? answer.size > 0 : refusal != NULL)
        broadcast_complete(round, refusal ? round->why : NULL);
    return false;
}

// If one reply is enough, this broker is asked first, and the others only afterwards.
static void round_continue(struct broker_fan_out *fan_out) {
    struct broker_broadcast_round *round =
        rt_container_of(fan_out, struct broker_broadcast_round, fan_out);
    round->first += fan_out->count;
    fan_out->count = round->count - round->first;
    if (round->wants_one && fan_out->count && !round->first) fan_out->count = 1;
    if (round->wants_one && !round->broadcast) fan_out->count = 0;
    if (broker_fan_out_start(round->service, fan_out)) return;
    broadcast_complete(round, round->why);
    rt_timer_cancel(&round->deadline);
    rt_buf_fini(&round->request);
    rt_buf_fini(&round->answers);
    rt_arena_fini(&round->arena);
    rt_free(round);
}

static void on_listing_retry_due(struct rt_timer *timer) {
    struct broker_broadcast_round *round =
        rt_container_of(timer, struct broker_broadcast_round, pause);
    broker_remote_brokers_list(round->service, &round->listing);
    broker_service_unref(round->service);
}

// Retries if the list lacks this broker: it is then outdated, as just after a start.
static void on_brokers_listed(struct broker_remote_brokers *listing,
                              const struct broker_remote_broker *brokers, size_t count) {
    struct broker_broadcast_round *round =
        rt_container_of(listing, struct broker_broadcast_round, listing);
    round->brokers = rt_arena_zero(&round->arena, count + 1, sizeof(*round->brokers));
    round->count = 1;
    for (size_t i = 0; i < count; i++)
        round->brokers[brokers[i].is_self ? 0 : round->count++] =
            rt_arena_copy(&round->arena, rt_bytes_of(brokers[i].name));
    if (round->brokers[0].size && !listing->is_partial) return round_continue(&round->fan_out);
    if (++round->listings < LISTINGS_MAX && !broker_service_is_stopping(round->service)) {
        broker_service_ref(round->service);
        rt_timer_init(&round->pause, round->service->loop, on_listing_retry_due,
                      "broker.broadcast_pause");
        return rt_timer_retry(&round->pause, RT_RETRY_SHORT);
    }
    round->count = 0;
    round->why = "The brokers of the cluster are not known now";
    round_continue(&round->fan_out);
}

void broker_broadcast_start(struct broker_service *service, struct broker_broadcast *broadcast,
                            struct rt_bytes request) {
    struct broker_broadcast_round *round = RT_NEW(struct broker_broadcast_round);
    *round = (struct broker_broadcast_round){
        .broadcast = broadcast->done ? broadcast : NULL,
        .service = service,
        .listing = {.listener = broadcast->listener, .done = on_brokers_listed},
        .fan_out = {.prepare = call_prepare, .answered = on_broker_reply, .done = round_continue},
        .handler = broadcast->handler,
        .wants_one = broadcast->wants_one};
    if (broadcast->done) broadcast->round = round;
    rt_timer_init(&round->deadline, service->loop, timeout_fire, "broker.broadcast");
    if (broadcast->limit_ms) rt_timer_after(&round->deadline, broadcast->limit_ms * RT_NS_PER_MS);
    rt_buf_append(&round->request, request);
    broker_remote_brokers_list(service, &round->listing);
}
