// What a terminated topic does with producers.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_TERMINATION_H
#define GEMINGA_BROKER_TOPIC_TERMINATION_H

#include "broker/topic/topic.h"

// The type of the only marker that parts are asked about, apart from stand-ins: a report of
// positions, which takes effect without being stored.
enum { BROKER_REPORT_MARKER = 14 };

extern const struct broker_refusal broker_refusal_terminated;

// Whether the producer is admitted although the topic is terminated. The clusters of a standby
// namespace compare their messages when a replicator connects.
static inline bool broker_termination_exempts(const struct broker_topic *topic,
                                              const struct broker_producer *producer) {
    return producer->is_replicator && topic->settings.standby;
}

#endif
