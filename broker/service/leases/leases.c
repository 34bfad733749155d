// Carries calls to the loops of their topics and back.
#include "broker/service/leases/leases.h"

#include "broker/service/leases/acts.h"

enum { TIMEOUT_MS = 20000, TEXTS_CHUNK_SIZE = 256 };

// A visit outlives an abandoned call, and is freed on the caller's loop when both tasks are back.
struct lease_visit {
    struct broker_service *near;
    struct broker_lease_call *call;  // NULL: it has ended
    struct broker_deadline deadline;
    struct rt_task travel, cancel;
    unsigned away;
    struct rt_arena texts;
    struct rt_buf settlements;
    struct lease_act act;
};

// BACK ON THE CALLER'S LOOP

static void visit_unref(struct lease_visit *visit) {
    if (--visit->away) return;
    struct broker_service *near = visit->near;
    struct rt_slice *batches = (void *)visit->act.batches.data;
    for (size_t i = 0; i < visit->act.batches.size / sizeof(*batches); i++)
        rt_slice_drop(&batches[i]);
    rt_buf_fini(&visit->act.batches);
    rt_buf_fini(&visit->act.runs);
    rt_buf_fini(&visit->settlements);
    rt_arena_fini(&visit->texts);
    rt_free(visit);
    broker_service_unref(near);
}

static void call_detach(struct lease_visit *visit) {
    broker_deadline_stop(&visit->deadline);
    visit->call->visit = NULL;
    visit->call = NULL;
}

static void on_call_result_returned(struct rt_task *task) {
    struct lease_visit *visit = rt_container_of(task, struct lease_visit, travel);
    struct broker_lease_call *call = visit->call;
    const struct lease_act *act = &visit->act;
    const struct broker_lease_result result = {.runs = (const void *)act->runs.data,
                                               .batches = (const void *)act->batches.data,
                                               .run_count = act->runs.size / sizeof(*result.runs),
                                               .batch_count =
                                                   act->batches.size / sizeof(*result.batches),
                                               .appetite = act->order.appetite,
                                               .offset = act->offset,
                                               .lag = act->lag};
    if (call) {
        call_detach(visit);
        call->done(call, act->refusal.why ? &act->refusal : NULL,
                   act->refusal.why ? NULL : &result);
    }
    visit_unref(visit);
}

static void on_cancel_returned(struct rt_task *task) {
    visit_unref(rt_container_of(task, struct lease_visit, cancel));
}

// ON THE TOPIC'S LOOP

static void on_act_done(struct lease_act *act) {
    struct lease_visit *visit = rt_container_of(act, struct lease_visit, act);
    rt_task_init(&visit->travel, on_call_result_returned, "service.lease_result");
    rt_post(visit->near->loop, &visit->travel);
}

static void on_call_arrived_on_topic_loop(struct rt_task *task) {
    lease_act_start(&rt_container_of(task, struct lease_visit, travel)->act);
}

static void on_cancel_arrived(struct rt_task *task) {
    struct lease_visit *visit = rt_container_of(task, struct lease_visit, cancel);
    lease_act_cancel(&visit->act);
    rt_task_init(task, on_cancel_returned, "service.lease_canceled");
    rt_post(visit->near->loop, task);
}

// CALLS

void broker_lease_call_abandon(struct broker_lease_call *call) {
    struct lease_visit *visit = call->visit;
    if (!visit) return;
    call_detach(visit);
    visit->away++;
    rt_task_init(&visit->cancel, on_cancel_arrived, "service.lease_cancel");
    rt_post(visit->act.service->loop, &visit->cancel);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct broker_lease_call *call = rt_container_of(deadline, struct lease_visit, deadline)->call;
    broker_lease_call_abandon(call);
    call->done(call, &(struct broker_refusal){BROKER_REASON_STORAGE, rt_err_text(err)}, NULL);
}

void broker_lease_call_start(struct broker_service *service, const struct broker_name *topic,
                             const struct broker_lease_order *order,
                             struct broker_lease_call *call) {
    struct lease_visit *visit = call->visit = RT_NEW(struct lease_visit);
    struct lease_act *act = &visit->act;
    visit->near = service;
    visit->call = call;
    visit->away = 1;
    visit->texts.chunk_size = TEXTS_CHUNK_SIZE;
    rt_buf_append(
        &visit->settlements,
        RT_BYTES(order->settlements, order->settlement_count * sizeof(*order->settlements)));
    act->service = broker_service_of_topic(service, topic);
    act->done = on_act_done;
    act->full_name = rt_arena_copy(&visit->texts, topic->full);
    act->order = *order;
    act->order.subscription = rt_arena_copy(&visit->texts, order->subscription);
    act->order.start.heir_of = rt_arena_copy(&visit->texts, order->start.heir_of);
    act->order.filter.text = rt_arena_copy(&visit->texts, order->filter.text);
    act->order.settlements = (const void *)visit->settlements.data;
    broker_service_ref(service);
    if (order->act != BROKER_LEASE_AWAIT)
        broker_deadline_start(&visit->deadline, service, TIMEOUT_MS, on_deadline);
    rt_task_init(&visit->travel, on_call_arrived_on_topic_loop, "service.lease");
    rt_post(act->service->loop, &visit->travel);
}

// RELEASING ALL LEASES OF A HOLDER

struct release {
    struct broker_service *near, *far;
    struct rt_task travel;
    struct rt_buf subscription;
    uint64_t holder;
};

static void on_release_returned(struct rt_task *task) {
    struct release *self = rt_container_of(task, struct release, travel);
    broker_service_unref(self->near);
    rt_buf_fini(&self->subscription);
    rt_free(self);
}

static void on_release_arrived(struct rt_task *task) {
    struct release *self = rt_container_of(task, struct release, travel);
    rt_list_each (node, &self->far->lease_queues) {
        struct lease_queue *queue = rt_container_of(node, struct lease_queue, link);
        if (!queue->table.counts[LEASE_LEASED] ||
            !rt_bytes_equal(rt_bytes_of(queue->consumer.subscription->name),
                            rt_buf_bytes(&self->subscription)))
            continue;
        lease_table_release(&queue->table, self->holder, rt_loop_now(self->far->loop));
        lease_queue_advance(queue);
    }
    rt_task_init(task, on_release_returned, "service.leases_released");
    rt_post(self->near->loop, task);
}

void broker_leases_release(struct broker_service *service, struct rt_bytes subscription,
                           uint64_t holder) {
    for (unsigned i = 0; i < service->count; i++) {
        struct release *self = RT_NEW(struct release);
        *self = (struct release){.near = service, .far = service->all[i], .holder = holder};
        rt_buf_append(&self->subscription, subscription);
        broker_service_ref(service);
        rt_task_init(&self->travel, on_release_arrived, "service.leases_release");
        rt_post(self->far->loop, &self->travel);
    }
}
