// Serves a call (calls.h) on the loop of its coordinator or topic.
#include "broker/service/identity.h"
#include "broker/service/transactions/calls.h"
#include "broker/service/transactions/outcomes.h"
#include "broker/types/topic_loop.h"

struct serving;
typedef void serving_step_fn(struct serving *self);

struct serving {
    struct broker_remote_request *request;
    struct service_txn_order order;
    struct broker_principal principal;
    unsigned requests;              // that are under way
    serving_step_fn *next;          // runs after the last of them
    struct broker_refusal refusal;  // the first
    struct rt_arena arena;
};

struct query {
    struct service_txn_request txn;
    struct serving *serving;
    bool is_answered;
};

static void serving_end(struct serving *self) {
    uint8_t answer[sizeof(uint64_t)];
    struct rt_writer w = rt_writer_over(answer, sizeof(answer));
    rt_write_be64(&w, self->order.txn.least);
    broker_remote_answer(self->request, self->refusal.why ? &self->refusal : NULL,
                         RT_BYTES(answer, sizeof(answer)));
    broker_principal_fini(&self->principal);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

// REQUESTS

static void on_request_answered(struct service_request *request,
                                const struct broker_refusal *refusal) {
    struct query *query = rt_container_of(request, struct query, txn.request);
    struct serving *self = query->serving;
    query->is_answered = true;
    self->order.txn = query->txn.txn;
    if (refusal && !self->refusal.why)
        self->refusal = (struct broker_refusal){
            refusal->reason, rt_arena_text(&self->arena, rt_bytes_of(refusal->why))};
}

static void on_request_released(struct service_request *request) {
    static const struct broker_refusal full = {BROKER_REASON_TOO_MANY_REQUESTS,
                                               "The coordinator has too many open transactions"};
    struct query *query = rt_container_of(request, struct query, txn.request);
    struct serving *self = query->serving;
    if (!query->is_answered) on_request_answered(request, &full);
    if (--self->requests == 0) self->next(self);
}

static bool is_wanted(const struct service_txn_request *request) {
    (void)request;
    return true;
}

static struct service_txn_request *txn_request_new(struct serving *self,
                                                   struct service_txn_request asked,
                                                   serving_step_fn *next) {
    struct query *query = rt_arena_alloc(&self->arena, sizeof(*query));
    asked.request = (struct service_request){on_request_answered, on_request_released};
    asked.txn = self->order.txn;
    asked.is_wanted = is_wanted;
    *query = (struct query){.txn = asked, .serving = self};
    self->requests++;
    self->next = next;
    return &query->txn;
}

static void coordinator_call(struct serving *self, struct service_txn_request asked,
                             serving_step_fn *next) {
    service_txn_submit(self->request->service, &self->principal,
                       txn_request_new(self, asked, next));
}

// AT THE COORDINATOR

static void topics_add_to_txn(struct serving *self, serving_step_fn *next) {
    const struct service_txn_request join = {.action = SERVICE_TXN_JOIN,
                                             .topics = self->order.topics,
                                             .topic_count = self->order.topic_count};
    coordinator_call(self, join, next);
}

// Aborts the transaction after a refusal, since no caller knows its id. Replies without waiting for
// the abort, which may itself wait for the caller's machine.
static void on_topics_joined(struct serving *self) {
    if (self->refusal.why) {
        const struct service_txn_order order = {.step = SERVICE_STEP_END, .txn = self->order.txn};
        struct service_txn_call call = {0};
        service_txn_call_start(self->request->service, &call, &order);
        service_txn_call_abandon(&call);
    }
    serving_end(self);
}

// Joins the participant and the topics at once, so that the two records are stored together.
static void on_txn_begun(struct serving *self) {
    const struct service_txn_request join = {.action = SERVICE_TXN_JOIN,
                                             .subscriptions = &self->order.participant,
                                             .subscription_count = 1};
    if (self->refusal.why) return serving_end(self);
    coordinator_call(self, join, on_topics_joined);
    topics_add_to_txn(self, on_topics_joined);
}

static void on_coordinator_connected(struct serving *self) {
    const struct service_txn_order *order = &self->order;
    bool begins = order->step == SERVICE_STEP_BEGIN;
    const struct service_txn_request asked = {.action =
                                                  begins ? SERVICE_TXN_BEGIN : SERVICE_TXN_END,
                                              .timeout_ms = order->timeout_ms,
                                              .commits = order->commits};
    if (self->refusal.why || order->step == SERVICE_STEP_WAKE) return serving_end(self);
    if (order->step == SERVICE_STEP_JOIN) return topics_add_to_txn(self, serving_end);
    coordinator_call(self, asked, begins ? on_txn_begun : serving_end);
}

// AT A PARTICIPANT

static void outcome_deliver(struct serving *self) {
    const struct service_txn_order *order = &self->order;
    bool is_topic = order->step == SERVICE_STEP_END_ON_TOPIC;
    const struct service_txn_outcome outcome = {
        .txn = order->txn,
        .commits = order->commits,
        .low_watermark = order->low_watermark,
        .topic = self->request->topic->full,
        .subscription = is_topic ? NULL : &order->participant.subscription};
    struct service_txn_request *query =
        txn_request_new(self, (struct service_txn_request){0}, serving_end);
    if (service_txn_deliver(self->request->service, &self->principal, &outcome, &query->request))
        serving_end(self);  // a topic that cannot exist has nothing to end
}

// CALLS

static void call_serve(struct broker_remote_request *request) {
    struct serving *self = RT_NEW(struct serving);
    struct service_txn_order *order = &self->order;
    self->request = request;
    broker_principal_init(&self->principal, request->service, NULL);
    if (!service_txn_order_decode(request->bytes, &self->arena, order)) {
        self->refusal = (struct broker_refusal){BROKER_REASON_OTHER, "The call is invalid"};
        return serving_end(self);
    }
    broker_principal_assume(&self->principal, order->role, NULL);
    self->principal.is_broker = !order->is_limited;
    if (order->step >= SERVICE_STEP_END_ON_TOPIC) return outcome_deliver(self);
    if (order->step == SERVICE_STEP_BEGIN) order->txn.most = (uint64_t)request->topic->partition;
    if (broker_coordinator_shard(order->txn.most, request->service->count) !=
        request->service->index) {
        self->refusal =
            (struct broker_refusal){BROKER_REASON_OTHER, "The topic is not the coordinator's"};
        return serving_end(self);
    }
    coordinator_call(self, (struct service_txn_request){.action = SERVICE_TXN_CONNECT},
                     on_coordinator_connected);
}

void service_txn_calls_serve(struct broker_service *service) {
    static const struct broker_remote_handler handler = {.name = SERVICE_TXN_HANDLER,
                                                         .run = call_serve};
    broker_remote_handler_add(service, &handler);
}
