#include "broker/service/backlogs/probe.h"

#include "broker/topic/queue_topic.h"

struct probe {
    struct broker_wait wait;
    uint64_t queue_id;
    broker_backlog_probed_fn *done;
    void *context;
};

static bool has_messages(struct broker_topic *topic, uint64_t queue_id) {
    if (topic->state != BROKER_TOPIC_READY || broker_topic_queue_id(topic) != queue_id)
        return false;
    const struct broker_subscription *subscription =
        broker_topic_subscription(topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION));
    return subscription && broker_subscription_backlog(subscription);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct probe *self = rt_container_of(wait, struct probe, wait);
    self->done(self->context, !err && has_messages(wait->topic, self->queue_id));
    rt_free(self);
}

void broker_backlog_probe(struct broker_service *service, const struct broker_name *topic,
                          uint64_t queue_id, broker_backlog_probed_fn *done, void *context) {
    struct probe *self = RT_NEW(struct probe);
    *self = (struct probe){
        .wait.done = on_topic_loaded, .queue_id = queue_id, .done = done, .context = context};
    broker_topic_get(service->topics, topic, &self->wait, false);
}
