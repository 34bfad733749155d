// Keeps staging topics (broker/names/staging_topics.h) loaded while no client connects; otherwise
// committed half messages and due messages would wait.
//
// Each staging topic has an empty record below /admin/half-topics. Each loop of each broker goes
// through these records every 10 s. It loads the topics that it owns. For a topic whose bundle has
// no owner it does a lookup; the broker that gets the bundle then loads the topic.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_STAGING_TOPICS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_STAGING_TOPICS_H

#include "broker/topic/topic.h"

// Starts keeping the staging topics of loop `shard` (of `shard_count`) loaded.
void queue_staging_topics_watch(struct broker_topics *topics, unsigned shard, unsigned shard_count);
// In `on_topic_load`: stores the record of a staging topic, which fails to load without it.
void queue_staging_register(struct broker_topic *topic);

#endif
