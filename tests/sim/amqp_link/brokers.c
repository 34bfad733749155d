#include "tests/sim/amqp_link/brokers.h"

#include "broker/service/rpc/brokers.h"

enum { MESSAGE_SIZE_MAX = 3000, DELAY_MAX_US = 3000 };

struct test_brokers test_brokers;

static struct test_broker *broker_of(const struct broker_service *service) {
    return rt_container_of(service, struct test_broker, service);
}

static void broker_open(struct test_broker *broker, struct rt_loop *loop,
                        const struct amqp_queue_host *host) {
    static const struct broker_address listening = {.listener = "pulsar"};
    broker->service = (struct broker_service){.loop = loop, .count = 1, .addresses = &listening};
    broker->server = (struct amqp_server){
        .loop = loop, .service = &broker->service, .all = &broker->server, .queue_host = host};
    amqp_links_open(&broker->server);
}

void test_brokers_open(struct rt_loop *loop, const struct amqp_queue_host *host) {
    test_brokers = (struct test_brokers){
        .near.name = "near", .far.name = "far", .owner = &test_brokers.far, .registered = 2};
    broker_open(&test_brokers.near, loop, host);
    broker_open(&test_brokers.far, loop, host);
}

// CALLS, which all go from near to far

struct broker_remote_route {
    struct broker_remote_call *call;  // NULL: abandoned
    struct broker_remote_request request;
    struct rt_bytes answer;
    bool is_refused;
    struct rt_arena arena;
    struct rt_timer timer;
};

static const struct broker_refusal lost = {BROKER_REASON_NOT_READY, "The call was lost"};

static bool fault_happens(const struct rt_timer *timer) {
    return rt_random_chance(rt_loop_random(timer->loop), test_brokers.faults_per_million);
}

static void travel(struct broker_remote_route *route, void (*arrive)(struct rt_timer *)) {
    struct rt_loop *loop = route->request.service->loop;
    rt_timer_init(&route->timer, loop, arrive, "test.call");
    rt_timer_after(&route->timer,
                   rt_random_below(rt_loop_random(loop), DELAY_MAX_US) * RT_NS_PER_US);
}

static void call_arrive(struct rt_timer *timer) {
    struct broker_remote_route *route = rt_container_of(timer, struct broker_remote_route, timer);
    if (fault_happens(timer))
        return broker_remote_answer(&route->request, &lost, RT_BYTES(NULL, 0));
    test_brokers.far.handler.run(&route->request);
}

static void answer_arrive(struct rt_timer *timer) {
    struct broker_remote_route *route = rt_container_of(timer, struct broker_remote_route, timer);
    if (route->call) {
        route->call->route = NULL;
        route->call->done(route->call, route->is_refused || fault_happens(timer) ? &lost : NULL,
                          route->answer);
    }
    rt_arena_fini(&route->arena);
    rt_free(route);
}

void broker_remote_answer(struct broker_remote_request *request,
                          const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct broker_remote_route *route =
        rt_container_of(request, struct broker_remote_route, request);
    route->answer = rt_arena_copy(&route->arena, answer);
    route->is_refused = refusal != NULL;
    travel(route, answer_arrive);
}

void broker_remote_call_start(struct broker_service *service, struct broker_remote_call *call) {
    struct broker_remote_route *route = call->route = RT_NEW(struct broker_remote_route);
    (void)service;
    route->call = call;
    route->request.service = &test_brokers.far.service;
    route->request.context = test_brokers.far.handler.context;
    route->request.key = rt_arena_copy(&route->arena, call->key);
    route->request.bytes = rt_arena_copy(&route->arena, call->bytes);
    test_brokers.calls++;
    travel(route, call_arrive);
}

void broker_remote_call_abandon(struct broker_remote_call *call) {
    if (call->route) call->route->call = NULL;
    call->route = NULL;
}

void broker_remote_handler_add(struct broker_service *service,
                               const struct broker_remote_handler *handler) {
    broker_of(service)->handler = *handler;
}

// QUERIES, which are answered at once

void broker_remote_own_name(const struct broker_service *service, struct rt_buf *name) {
    rt_buf_append(name, rt_bytes_of(broker_of(service)->name));
}

void broker_remote_name_at(const struct broker_location *location, struct rt_buf *name) {
    rt_buf_append(name, rt_bytes_of(location->url));
}

void broker_remote_brokers_list(struct broker_service *service,
                                struct broker_remote_brokers *query) {
    static const struct broker_remote_broker both[] = {{.name = "near"}, {.name = "far"}};
    (void)service;
    query->done(query, both, test_brokers.registered);
}

bool broker_resolve_is_here(const struct broker_service *service, const struct broker_name *name) {
    (void)name;
    return broker_of(service) == test_brokers.owner;
}

void broker_resolve_owner(struct broker_service *service, const struct broker_name *name,
                          struct broker_owner_query *query) {
    (void)service;
    (void)name;
    query->location =
        (struct broker_location){BROKER_LOCATION_THERE, .url = test_brokers.owner->name};
    query->done(query, RT_OK);
}

void broker_resolve_owner_abandon(struct broker_owner_query *query) {
    (void)query;
}

struct broker_service *broker_service_of_topic(const struct broker_service *service,
                                               const struct broker_name *name) {
    (void)name;
    return &broker_of(service)->service;
}

size_t broker_service_message_size_max(const struct broker_service *service) {
    (void)service;
    return MESSAGE_SIZE_MAX;
}

bool broker_namespace_is_valid(struct rt_bytes space) {
    return space.size > 0;
}

void broker_listener_count(const struct broker_listener *listener, size_t statistic, int64_t more) {
    (void)listener;
    test_brokers.statistics[statistic] += more;
}
