#include "broker/listeners/rocketmq/core/fanout.h"

#define HANDLER "rocketmq.clients"

// The deadline of a fan-out query that needs all replies. Clients wait for 3 seconds.
enum { DEADLINE_MS = 2500 };

// VISITS

static void on_visit_arrived_at_loop(struct rt_task *task) {
    struct rocketmq_visit *visit = rt_container_of(task, struct rocketmq_visit, task);
    if (visit->server != visit->home) return visit->visitor(visit);
    broker_remote_answer(visit->request, NULL, rt_buf_bytes(&visit->answer));
    broker_service_unref(visit->home->service);
    rt_buf_fini(&visit->answer);
    rt_free(visit);
}

void rocketmq_visit_end(struct rocketmq_visit *visit) {
    const struct broker_service *service = visit->server->service;
    visit->server = &visit->server->all[(service->index + 1) % service->count];
    rt_task_init(&visit->task, on_visit_arrived_at_loop, "rocketmq.visit");
    rt_post(visit->server->loop, &visit->task);
}

static void visit_start(struct broker_remote_request *request) {
    static const struct broker_refusal unknown = {BROKER_REASON_OTHER, "The question is unknown"};
    if (!request->bytes.size || request->bytes.data[0] >= ROCKETMQ_SUBJECTS)
        return broker_remote_answer(request, &unknown, RT_BYTES(NULL, 0));
    struct rocketmq_visit *visit = RT_NEW(struct rocketmq_visit);
    visit->server = visit->home = request->context;
    visit->request = request;
    visit->query = rt_bytes_skip(request->bytes, 1);
    visit->visitor = visit->home->visitors[request->bytes.data[0]];
    broker_service_ref(visit->home->service);
    visit->visitor(visit);
}

void rocketmq_fanout_handler_register(struct rocketmq_server *server,
                                      rocketmq_visitor_fn *const *visitors) {
    server->visitors = visitors;
    broker_remote_handler_add(
        server->service,
        &(struct broker_remote_handler){
            .name = HANDLER, .run = visit_start, .context = server, .is_of_broker = true});
}

// ASKING

void rocketmq_fanout_start(struct rocketmq_server *server, struct broker_broadcast *fanout,
                           enum rocketmq_subject subject, struct rt_bytes query) {
    const uint8_t first = (uint8_t)subject;
    struct rt_buf whole = {0};
    fanout->handler = HANDLER;
    fanout->listener = ROCKETMQ_LISTENER;
    fanout->wants_one = subject == ROCKETMQ_TELL_CLIENT || subject == ROCKETMQ_ASK_TOPIC;
    fanout->limit_ms = subject == ROCKETMQ_TELL_CLIENT ? 0 : DEADLINE_MS;
    rt_buf_append(&whole, RT_BYTES(&first, 1));
    rt_buf_append(&whole, query);
    broker_broadcast_start(server->service, fanout, rt_buf_bytes(&whole));
    rt_buf_fini(&whole);
}

struct asking {
    struct rocketmq_request *request;
    struct broker_broadcast fanout;
    void (*done)(struct rocketmq_request *request, struct rt_bytes answers);
    void *state;  // the caller's
};

static void on_fanout_done(struct broker_broadcast *fanout, const char *why,
                           struct rt_bytes answers) {
    struct asking *self = rt_container_of(fanout, struct asking, fanout);
    self->request->hurry = NULL;
    self->request->state = self->state;
    if (why) return rocketmq_fail_for_now(self->request, why);
    self->done(self->request, answers);
}

static void fanout_abort(struct rocketmq_request *request) {
    broker_broadcast_abandon(&((struct asking *)request->state)->fanout);
    rocketmq_fail_for_now(request, "The broker is stopping");
}

void rocketmq_request_fanout(struct rocketmq_request *request, enum rocketmq_subject subject,
                             struct rt_bytes query,
                             void (*done)(struct rocketmq_request *request,
                                          struct rt_bytes answers)) {
    struct asking *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct asking){request, {.done = on_fanout_done}, done, request->state};
    request->state = self;
    // A reply message is still passed on if its sender disconnects.
    if (subject != ROCKETMQ_TELL_CLIENT) request->hurry = fanout_abort;
    rocketmq_fanout_start(request->server, &self->fanout, subject, query);
}
