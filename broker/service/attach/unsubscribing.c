// Deleting a subscription. The answer comes only after all its records were deleted, so that it
// cannot reappear on the next owner of the topic.
//
// While the metadata service is away, nothing can be deleted. A request that arrives then is
// refused after a while, and the consumer stays subscribed. If the service goes away during the
// deletion, the client gets the same refusal, and the broker completes the deletion later.
#include <assert.h>

#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/service/attach/consumer_state.h"
#include "broker/service/attach/request.h"
#include "broker/service/manage/notes.h"
#include "broker/topic/queue_topic.h"

struct unsubscribe_request {
    struct open_request request;
    struct broker_ending ending;
    struct service_consumer *consumer;  // has a reference while the request waits to begin
    bool is_forced;
    struct rt_buf topic, subscription;  // the names of a replicated subscription
};

static void on_subscription_deleted(struct broker_ending *ending, rt_err err) {
    const struct broker_refusal refusal = {broker_reason_of(err),
                                           "Failed to delete the subscription"};
    struct unsubscribe_request *self = rt_container_of(ending, struct unsubscribe_request, ending);
    const struct rt_bytes subscription = rt_buf_bytes(&self->subscription);
    struct broker_name topic;
    if (self->topic.size && !broker_name_parse(rt_buf_bytes(&self->topic), &topic))
        broker_topic_note(self->request.service, &topic, &subscription, false);
    rt_buf_fini(&self->topic);
    rt_buf_fini(&self->subscription);
    request_finish(&self->request, err ? &refusal : NULL);
}

static void on_metadata_unreachable(struct broker_deadline *deadline, rt_err err) {
    (void)err;  // the deadline has no limit of time
    request_refuse_early(rt_container_of(deadline, struct open_request, deadline),
                         BROKER_REASON_STORAGE, broker_no_metadata);
}

static void delete_subscription(struct unsubscribe_request *self) {
    struct service_consumer *consumer = self->consumer;
    struct broker_subscription *subscription = consumer->core.subscription;
    if (!service_consumer_is_ready(consumer))
        return request_fail(&self->request, BROKER_REASON_NO_CONSUMER, "Consumer not found");
    if (broker_subscription_is_queue(subscription))
        return request_fail(&self->request, BROKER_REASON_NOT_ALLOWED, BROKER_QUEUE_REFUSAL);
    if (subscription->consumer_count > 1 && !self->is_forced)
        return request_fail(&self->request, BROKER_REASON_SUBSCRIPTION_IN_USE,
                            "Unconnected or shared consumer attempting to unsubscribe");
    bool is_durable = subscription->cursor != NULL;
    // This also deletes a subscription that is not durable.
    consumer_close(consumer, &(struct service_closure){.cause = SERVICE_CLOSED_UNSUBSCRIBED});
    if (!is_durable) return request_finish(&self->request, NULL);
    broker_deadline_start(&self->request.deadline, self->request.service, 0,
                          on_metadata_unreachable);
    if (broker_subscription_is_replicated(subscription)) {
        rt_buf_append(&self->topic, subscription->topic->name.full);
        rt_buf_append(&self->subscription, rt_bytes_of(subscription->name));
    }
    broker_subscription_disconnect(subscription);
    broker_topic_unsubscribe(subscription, &self->ending);
}

static void on_metadata_wait_ended(struct broker_deadline *deadline, rt_err err) {
    struct unsubscribe_request *self =
        rt_container_of(deadline, struct unsubscribe_request, request.deadline);
    struct attachment *attachment = &self->consumer->attachment;
    (void)err;  // the limit and the check of the session fall together
    if (broker_service_lacks_metadata(self->request.service))
        request_fail(&self->request, BROKER_REASON_STORAGE, broker_no_metadata);
    else
        delete_subscription(self);
    attachment_unref(attachment);
}

void service_consumer_unsubscribe(struct service_consumer *consumer, bool is_forced,
                                  struct service_request *request) {
    struct broker_service *service = consumer->attachment.service;
    assert(service_consumer_is_ready(consumer));
    struct unsubscribe_request *self = request_new(sizeof(*self), service, request);
    self->ending.done = on_subscription_deleted;
    self->consumer = consumer;
    self->is_forced = is_forced;
    if (consumer->core.subscription->cursor && broker_service_lacks_metadata(service)) {
        attachment_ref(&consumer->attachment);
        broker_deadline_start(&self->request.deadline, service, BROKER_METADATA_CHECK_MS,
                              on_metadata_wait_ended);
    } else {
        delete_subscription(self);
    }
    request_mark_started(&self->request);
}
