// What a cluster that goes on standby has to await in a topic for AMQP's listener.
#include "broker/parts/parts.h"
#include "broker/parts/replication/positions/feeds.h"
#include "broker/parts/replication/settling.h"
#include "broker/topic/topic.h"

// The other cluster leaves this cluster's messages to the queue here.
const char *replication_feeds_drain(const struct broker_topic *topic, uint64_t last) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (replication_feeds_here(at) && broker_subscription_backlog(at) &&
            broker_subscription_acks(at)->done < last)
            return "an AMQP queue has not taken all messages of its x-pulsar-topic";
    }
    return NULL;
}

static const char *listeners_drain(struct broker_part *part) {
    const struct broker_topic *topic = part->topic;
    return topic->settings.standby == BROKER_STANDBY_DRAINS
               ? replication_feeds_drain(topic, UINT64_MAX)
               : NULL;
}

static void listeners_configure(struct broker_topic *topic) {
    if (topic->settings.standby == BROKER_STANDBY_DRAINS &&
        !broker_part_of(topic, &broker_part_listener_drains))
        broker_part_add(topic, RT_NEW(struct broker_part), &broker_part_listener_drains);
}

static void listeners_end(struct broker_part *part) {
    rt_free(part);
}

const struct broker_part_kind broker_part_listener_drains = {.name = "drains of listeners",
                                                             .configure = listeners_configure,
                                                             .drains = listeners_drain,
                                                             .end = listeners_end};
