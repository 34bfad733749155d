// The system topic on which a listener's sessions travel to a standby cluster.
#ifndef GEMINGA_BROKER_TOPIC_SESSIONS_TOPIC_H
#define GEMINGA_BROKER_TOPIC_SESSIONS_TOPIC_H

#include "broker/own_names.h"
#include "broker/topic/topic.h"

static inline bool broker_topic_has_sessions(const struct broker_topic *topic) {
    return rt_bytes_equal(topic->name.local, RT_BYTES_LITERAL(BROKER_SESSIONS_TOPIC));
}

#endif
