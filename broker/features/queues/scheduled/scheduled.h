// Scheduled messages wait on a staging topic, and are stored in their target when they are due.
// README.md explains the feature.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SCHEDULED_SCHEDULED_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SCHEDULED_SCHEDULED_H

#include "broker/topic/topic.h"

// Returns the entries that wait on a staging topic; 0 for any other topic.
uint64_t broker_scheduled_count(const struct broker_topic *topic);

#endif
