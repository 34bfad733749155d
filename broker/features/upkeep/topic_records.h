// The records that are deleted together with an unused topic, apart from its log: its schemas, and
// the permissions granted on it. Partitions share the records of their partitioned topic.
//
// Loop: the topic's. The topic is held while an operation is under way.
#ifndef GEMINGA_BROKER_FEATURES_UPKEEP_TOPIC_RECORDS_H
#define GEMINGA_BROKER_FEATURES_UPKEEP_TOPIC_RECORDS_H

#include "broker/topic/topic.h"

// Finds out whether the topic has such records. `done` gets RT_OK if it has some, RT_ENOTFOUND if
// it has none, and another error if that is unknown. `done` runs after the search has released the
// topic, and only if the topic is still ready, not closing.
void broker_topic_records_find(struct broker_topic *topic,
                               void (*done)(struct broker_topic *topic, rt_err err));
// Deletes the records. Until then clients cannot create the topic again, because it is still being
// closed.
void broker_topic_records_delete(struct broker_topic *topic);

#endif
