// Joining a subscription. A new consumer may conflict with an existing one. A connection can die
// without a notice, and for some clients a refusal is final. So the new consumer is refused only
// after the client of the existing one has proven to be alive. See
// docs/protocols/pulsar-wire-behaviour.md, 3.6.
#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/service/attach/consumer_state.h"
#include "broker/service/manage/notes.h"
#include "broker/topic/limits.h"
#include "broker/topic/mirror.h"

static const struct broker_refusal exclusive = {BROKER_REASON_CONSUMER_BUSY,
                                                "Exclusive consumer is already connected"},
                                   ranges_taken = {BROKER_REASON_KEY_RANGES,
                                                   "Range conflict with another consumer"},
                                   fenced = {BROKER_REASON_NOT_READY, "Subscription is fenced"};

static void consumer_refuse(struct service_consumer *self, struct broker_refusal refusal) {
    attachment_refuse(&self->attachment, refusal.reason, refusal.why);
}

// CONFLICTS

// Returns the consumer that has the exclusive subscription, or some of the key ranges that the new
// one wants. NULL: there is none whose client can be probed.
static struct service_consumer *find_conflicting_consumer(
    const struct service_consumer *self, const struct broker_subscription *subscription) {
    const struct broker_consumer *wanted = &self->core;
    enum broker_subscription_type type = self->joining->type;
    struct broker_consumer *core = NULL;
    if (subscription->type != type || !subscription->consumer_count) return NULL;
    if (type == BROKER_SUB_EXCLUSIVE) core = subscription->active;
    if (type == BROKER_SUB_KEY_SHARED && wanted->is_sticky) {
        struct broker_member *member =
            broker_keys_rival(&subscription->keys, wanted->ranges, wanted->range_count);
        if (member) core = rt_container_of(member, struct broker_consumer, member);
    }
    if (!core || core->events != wanted->events) return NULL;
    struct service_consumer *rival = rt_container_of(core, struct service_consumer, core);
    bool is_same_connection = core->window && core->window == wanted->window;
    return is_same_connection || !rival->events->probed ? NULL : rival;
}

// Tries to join again after the conflicting consumer has left. The topic may have been closed
// meanwhile.
static void join_again(struct attachment *attachment) {
    const struct attachment_setup *setup = attachment->setup;
    struct broker_topic *topic = broker_topic_find(attachment->service->topics, setup->name.full);
    struct broker_subscription *subscription = NULL;
    if (topic && topic->state == BROKER_TOPIC_READY)
        subscription = broker_topic_subscription(topic, rt_buf_bytes(&setup->subscription));
    if (!subscription) return consumer_refuse(consumer_of(attachment), fenced);
    attachment->topic = topic;
    consumer_join(consumer_of(attachment), subscription);
}

void service_consumer_confirm_alive(struct service_consumer *consumer) {
    while (!rt_list_is_empty(&consumer->challengers)) {
        const struct consumer_joining *challenger =
            rt_container_of(consumer->challengers.next, struct consumer_joining, link);
        consumer_refuse(challenger->consumer,
                        challenger->type == BROKER_SUB_KEY_SHARED ? ranges_taken : exclusive);
    }
}

// JOINING

void consumer_joining_free(struct consumer_joining *joining) {
    if (joining) subscription_properties_fini(&joining->properties);
    if (joining) rt_buf_fini(&joining->backlog_of);
    rt_free(joining);
}

static struct broker_refusal refusal_of(rt_err err, bool is_same_type) {
    if (err == RT_EBUSY && !is_same_type)
        return (struct broker_refusal){BROKER_REASON_CONSUMER_BUSY,
                                       "Subscription is of different type"};
    if (err == RT_EINVAL)
        return (struct broker_refusal){
            BROKER_REASON_KEY_RANGES,
            "Ranges for KeyShared policy must be given, within 0 to 65535, and not overlap"};
    return err == RT_EBUSY ? exclusive : err == RT_EEXIST ? ranges_taken : fenced;
}

// Reports `ready`, and only then an activation: Pulsar's Go clients up to 0.12 lose one that
// arrives earlier.
static void report_ready(struct service_consumer *self) {
    const struct broker_subscription *subscription = self->core.subscription;
    const struct broker_access access = {.action = BROKER_CONSUME,
                                         .topic = &subscription->topic->name,
                                         .subscription = rt_bytes_of(subscription->name)};
    bool has_activation = self->joining->has_activation, is_active = self->joining->is_active;
    consumer_joining_free(self->joining);
    self->joining = NULL;
    attachment_become_ready(&self->attachment, &access);
    self->events->ready(self->attachment.context);
    if (has_activation) self->core.events->activated(&self->core, is_active);
}

static bool features_reject(const struct service_consumer *self,
                            const struct broker_subscription *subscription,
                            struct broker_refusal *refusal) {
    const struct broker_feature_kind *const *kind = subscription->topic->topics->features;
    for (; *kind; kind++) {
        if ((*kind)->reject_consumer &&
            (*kind)->reject_consumer(subscription, &self->core, self->joining->type, refusal))
            return true;
    }
    return false;
}

void consumer_join(struct service_consumer *self, struct broker_subscription *subscription) {
    struct consumer_joining *joining = self->joining;
    struct broker_refusal refusal;
    if (subscription->is_mirror)
        return attachment_refuse(
            &self->attachment, BROKER_REASON_NOT_ALLOWED,
            broker_mirror_is_of(subscription, BROKER_MIRRORS_OF_ROCKETMQ)
                ? "The subscription shows a RocketMQ group and takes no consumers"
                : "The subscription shows a Kafka group and takes no consumers");
    if ((subscription->cursor != NULL) != joining->is_durable)
        return attachment_refuse(
            &self->attachment, BROKER_REASON_NOT_ALLOWED,
            subscription->cursor ? "Durable subscription with the same name already exists."
                                 : "NonDurable subscription with the same name already exists.");
    if (!subscription_properties_apply(&joining->properties, subscription, joining->has_created))
        return attachment_refuse(&self->attachment, BROKER_REASON_NOT_ALLOWED,
                                 "The subscription has another filter: change its properties "
                                 "through the admin API");
    if (joining->is_replicated) broker_subscription_replicate(subscription);
    if (joining->is_replicated && !subscription->consumer_count &&
        (joining->has_created || joining->properties.has_setting)) {
        const struct rt_bytes name = rt_bytes_of(subscription->name);
        broker_topic_note(self->attachment.service, &subscription->topic->name, &name, false);
    }
    struct service_consumer *rival = find_conflicting_consumer(self, subscription);
    if (rival) {
        joining->retry = join_again;
        rt_list_push_back(&rival->challengers, &joining->link);
        return rival->events->probed(rival->attachment.context);
    }
    if (!broker_limits_consumer(subscription, &refusal)) return consumer_refuse(self, refusal);
    if (features_reject(self, subscription, &refusal)) return consumer_refuse(self, refusal);
    rt_err err = broker_subscription_join(subscription, &self->core, joining->type);
    if (err) return consumer_refuse(self, refusal_of(err, subscription->type == joining->type));
    report_ready(self);
}
