#include "broker/features/trends/audience.h"

#include "broker/names/mirrors.h"
#include "broker/names/share_groups.h"
#include "broker/names/staging_topics.h"
#include "broker/topic/mirror.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/sampled.h"

enum broker_audience broker_audience_of(const struct broker_subscription *subscription) {
    const struct rt_bytes name = rt_bytes_of(subscription->name);
    if (subscription->is_system || broker_label_is_hold(name) ||
        broker_mirror_is_of_log_start(subscription) ||
        broker_name_holds_delays(&subscription->topic->name))
        return BROKER_AUDIENCE_BROKER;
    if (!subscription->cursor) return BROKER_AUDIENCE_PULSAR;
    if (broker_mirror_is_of(subscription, BROKER_MIRRORS_OF_ROCKETMQ))
        return BROKER_AUDIENCE_ROCKETMQ_GROUP;
    if (subscription->is_mirror) return BROKER_AUDIENCE_KAFKA_GROUP;
    if (broker_label_is_own(name)) return BROKER_AUDIENCE_MQTT_GROUP;
    if (rt_bytes_starts_with(name, RT_BYTES_LITERAL(BROKER_SHARE_GROUP_PREFIX)))
        return BROKER_AUDIENCE_SHARE_GROUP;
    if (broker_label_is_of_leases(name)) return BROKER_AUDIENCE_POP_GROUP;
    return broker_subscription_is_queue(subscription) ? BROKER_AUDIENCE_AMQP_QUEUE
                                                      : BROKER_AUDIENCE_PULSAR;
}

static struct rt_bytes without_prefix(struct rt_bytes text, const char *prefix) {
    return rt_bytes_starts_with(text, rt_bytes_of(prefix)) ? rt_bytes_skip(text, strlen(prefix))
                                                           : text;
}

// Decodes the queue's name from the topic's, which has %XX for some bytes. A plus stands for
// itself, unlike in a URL.
static void queue_name_append(struct rt_bytes local, struct rt_buf *name) {
    struct rt_buf encoded = {0};
    for (size_t i = 0; i < local.size; i++)
        rt_buf_append(&encoded,
                      local.data[i] == '+' ? RT_BYTES_LITERAL("%2B") : RT_BYTES(local.data + i, 1));
    RT_IGNORE(broker_name_decode(rt_buf_bytes(&encoded), name));  // the listener has encoded it
    rt_buf_fini(&encoded);
}

void broker_audience_name(const struct broker_subscription *subscription, struct rt_buf *name) {
    const struct rt_bytes own = rt_bytes_of(subscription->name);
    switch (broker_audience_of(subscription)) {
    case BROKER_AUDIENCE_KAFKA_GROUP:
    case BROKER_AUDIENCE_ROCKETMQ_GROUP: return rt_buf_append(name, broker_mirror_group_name(own));
    case BROKER_AUDIENCE_POP_GROUP:
        return rt_buf_append(name, without_prefix(own, BROKER_POP_GROUP_PREFIX));
    case BROKER_AUDIENCE_SHARE_GROUP:
        return rt_buf_append(name, without_prefix(own, BROKER_SHARE_GROUP_PREFIX));
    case BROKER_AUDIENCE_AMQP_QUEUE:
        return queue_name_append(
            without_prefix(subscription->topic->name.local, BROKER_QUEUE_NAME_PREFIX), name);
    case BROKER_AUDIENCE_MQTT_GROUP: {
        const char *number = strchr(subscription->name, BROKER_DEPENDENT_SIGN);
        return rt_buf_print(name, "$share%s", number + strcspn(number, "/"));
    }
    case BROKER_AUDIENCE_PULSAR:
    case BROKER_AUDIENCE_BROKER: break;
    }
    rt_buf_append(name, own);
}

uint64_t broker_audience_unacked(const struct broker_subscription *subscription) {
    const uint64_t *taken =
        subscription->out ? broker_traffic_sampled(subscription->out)->subscription.taken : NULL;
    return taken ? *taken : subscription->unacked;
}
