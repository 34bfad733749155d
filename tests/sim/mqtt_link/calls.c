#include "tests/sim/mqtt_link/calls.h"

enum { MESSAGE_SIZE_MAX = 3000, DELAY_MAX_US = 3000 };

struct trip {
    struct test_calls *calls;
    struct broker_remote_call *call;  // NULL: abandoned
    struct broker_remote_request request;
    struct rt_buf bytes, answer;
    bool is_refused;
    struct rt_timer timer;
    struct rt_list link;
};

static const struct broker_refusal lost = {BROKER_REASON_NOT_READY, "The call was lost"};

static bool fault_happens(const struct test_calls *calls) {
    return rt_random_chance(rt_loop_random(calls->caller.loop), calls->faults_per_million);
}

static void travel(struct trip *trip, void (*arrive)(struct rt_timer *)) {
    struct rt_loop *loop = trip->calls->caller.loop;
    rt_timer_init(&trip->timer, loop, arrive, "test.call");
    rt_timer_after(&trip->timer,
                   rt_random_below(rt_loop_random(loop), DELAY_MAX_US) * RT_NS_PER_US);
}

static void call_arrive(struct rt_timer *timer) {
    struct trip *trip = rt_container_of(timer, struct trip, timer);
    rt_list_push_back(&trip->calls->served, &trip->link);
    if (!trip->calls->shard || fault_happens(trip->calls))
        return broker_remote_answer(&trip->request, &lost, RT_BYTES(NULL, 0));
    mqtt_shard_end_serve(trip->calls->shard, &trip->request);
}

static void answer_arrive(struct rt_timer *timer) {
    struct trip *trip = rt_container_of(timer, struct trip, timer);
    if (fault_happens(trip->calls)) return travel(trip, call_arrive);
    if (trip->call) {
        trip->call->transport = NULL;
        trip->call->done(trip->call, trip->is_refused ? &lost : NULL, rt_buf_bytes(&trip->answer));
    }
    rt_buf_fini(&trip->bytes);
    rt_buf_fini(&trip->answer);
    rt_free(trip);
}

void broker_remote_answer(struct broker_remote_request *request,
                          const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct trip *trip = rt_container_of(request, struct trip, request);
    rt_list_remove(&trip->link);
    rt_buf_clear(&trip->answer);
    rt_buf_append(&trip->answer, answer);
    trip->calls->answer_bytes += answer.size;
    trip->is_refused = refusal || fault_happens(trip->calls);
    travel(trip, answer_arrive);
}

uint32_t broker_machine_partition(const struct broker_machine *machine) {
    (void)machine;
    return 0;
}

size_t broker_service_message_size_max(const struct broker_service *service) {
    (void)service;
    return MESSAGE_SIZE_MAX;
}

static void call_start(const struct mqtt_caller *caller, uint32_t shard,
                       struct broker_remote_call *call) {
    (void)shard;
    struct trip *trip = call->transport = RT_NEW(struct trip);
    trip->calls = caller->context;
    trip->call = call;
    rt_buf_append(&trip->bytes, call->bytes);
    trip->request.bytes = rt_buf_bytes(&trip->bytes);
    travel(trip, call_arrive);
}

static void call_abandon(struct broker_remote_call *call) {
    if (call->transport) ((struct trip *)call->transport)->call = NULL;
    call->transport = NULL;
}

void test_calls_init(struct test_calls *calls, struct rt_loop *loop) {
    *calls = (struct test_calls){.caller = {loop, call_start, call_abandon, calls}};
    rt_list_init(&calls->served);
}

void test_calls_stop_shard(struct test_calls *calls) {
    mqtt_shard_end_close(calls->shard);
    calls->shard = NULL;
    rt_list_each_safe (node, &calls->served) {
        broker_remote_answer(&rt_container_of(node, struct trip, link)->request, &lost,
                             RT_BYTES(NULL, 0));
    }
}
