// The audience of a subscription: which kind of client uses it. Other protocols keep their
// positions in subscriptions, whose names and consumers mean nothing to their users.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRENDS_AUDIENCE_H
#define GEMINGA_BROKER_FEATURES_TRENDS_AUDIENCE_H

#include "broker/topic/subscription.h"

enum broker_audience {
    BROKER_AUDIENCE_PULSAR,  // the consumers of the subscription themselves
    BROKER_AUDIENCE_BROKER,  // no client: the broker moves it for its own work
    BROKER_AUDIENCE_KAFKA_GROUP,
    BROKER_AUDIENCE_ROCKETMQ_GROUP,
    BROKER_AUDIENCE_SHARE_GROUP,
    BROKER_AUDIENCE_POP_GROUP,  // of RocketMQ
    BROKER_AUDIENCE_AMQP_QUEUE,
    BROKER_AUDIENCE_MQTT_GROUP  // a shared subscription
};
enum broker_audience broker_audience_of(const struct broker_subscription *subscription);

static inline bool broker_audience_is_of_kafka(enum broker_audience audience) {
    return audience == BROKER_AUDIENCE_KAFKA_GROUP || audience == BROKER_AUDIENCE_SHARE_GROUP;
}

// Whether the audience's members lease single messages (broker/names/share_groups.h).
static inline bool broker_audience_leases(enum broker_audience audience) {
    return audience == BROKER_AUDIENCE_SHARE_GROUP || audience == BROKER_AUDIENCE_POP_GROUP;
}

// Whether the audience commits offsets at a coordinator, so that the subscription is a mirror.
static inline bool broker_audience_commits(enum broker_audience audience) {
    return audience == BROKER_AUDIENCE_KAFKA_GROUP || audience == BROKER_AUDIENCE_ROCKETMQ_GROUP;
}

// Appends the name by which users know the subscription: the group, the queue, or
// "$share/NAME/FILTER".
void broker_audience_name(const struct broker_subscription *subscription, struct rt_buf *name);
// Returns the messages that clients have got and not acknowledged, without a queue's read-ahead.
uint64_t broker_audience_unacked(const struct broker_subscription *subscription);

#endif
