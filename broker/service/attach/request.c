#include "broker/service/attach/request.h"

#include <assert.h>

void *request_new(size_t size, struct broker_service *service, struct service_request *caller) {
    assert(size >= sizeof(struct open_request));
    struct open_request *self = rt_alloc_zero(1, size);
    self->service = service;
    self->caller = caller;
    self->is_starting = true;
    broker_service_ref(service);
    return self;
}

void request_mark_started(struct open_request *self) {
    self->is_starting = false;
}

void request_hold_subscription(struct open_request *self,
                               const struct broker_subscription *subscription) {
    self->topic = subscription->topic;
    broker_topic_hold(self->topic);
    rt_buf_append(&self->subscription, rt_bytes_of(subscription->name));
}

struct broker_subscription *request_find_subscription(const struct open_request *self) {
    return broker_topic_subscription(self->topic, rt_buf_bytes(&self->subscription));
}

void request_refuse_early(struct open_request *self, enum broker_reason reason, const char *why) {
    assert(!self->is_starting && !self->is_answered);
    self->is_answered = true;
    self->caller->answered(self->caller, &(struct broker_refusal){reason, why});
}

static void request_finish_deferred(struct rt_task *task) {
    struct open_request *self = rt_container_of(task, struct open_request, task);
    request_finish(self, self->refusal.why ? &self->refusal : NULL);
}

void request_finish(struct open_request *self, const struct broker_refusal *refusal) {
    struct broker_service *service = self->service;
    struct service_request *caller = self->caller;
    broker_deadline_stop(&self->deadline);
    if (self->is_starting) {
        if (refusal) self->refusal = *refusal;
        rt_task_init(&self->task, request_finish_deferred, "broker.answered");
        return rt_defer(service->loop, &self->task);
    }
    if (!self->is_answered) caller->answered(caller, refusal);
    if (self->fini) self->fini(self);
    if (self->topic) broker_topic_drop(self->topic);
    rt_buf_fini(&self->subscription);
    rt_free(self);
    caller->released(caller);
    broker_service_unref(service);
}

void request_fail(struct open_request *self, enum broker_reason reason, const char *why) {
    request_finish(self, &(struct broker_refusal){reason, why});
}
