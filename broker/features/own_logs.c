// Protects a log that a state machine numbers and trims itself (broker/names/state_topics.h). A
// foreign entry would shift its numbers, and its entries have the messages of all tenants.
#include "broker/features/features.h"
#include "broker/names/state_topics.h"
#include "broker/topic/topic.h"

static bool client_refuse_if_own(const struct broker_topic *topic, struct broker_refusal *refusal) {
    if (!broker_name_is_own_log(&topic->name)) return false;
    *refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, BROKER_OWN_LOG_REFUSAL};
    return true;
}

static bool reject_producer(const struct broker_topic *topic,
                            const struct broker_producer *producer,
                            struct broker_refusal *refusal) {
    (void)producer;
    return client_refuse_if_own(topic, refusal);
}

static bool reject_consumer(const struct broker_subscription *subscription,
                            const struct broker_consumer *consumer,
                            enum broker_subscription_type type, struct broker_refusal *refusal) {
    (void)consumer;
    (void)type;
    return client_refuse_if_own(subscription->topic, refusal);
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    (void)has_cursor;
    if (broker_name_is_own_log(&topic->name))
        broker_feature_add(topic, RT_NEW(struct broker_feature), &broker_feature_own_logs);
}

static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    (void)feature;
    *consumed = 0;
    return false;
}

static void destroy(struct broker_feature *feature) {
    rt_free(feature);
}

const struct broker_feature_kind broker_feature_own_logs = {
    .name = "own_logs",
    .on_topic_load = on_topic_load,
    .reject_producer = reject_producer,
    .reject_consumer = reject_consumer,
    .limit_trim = limit_trim,
    .destroy = destroy,
};
