// Properties by which users configure features. A subscription inherits those of its topic, a
// partition those of its partitioned topic, and a topic those of its namespace.
//
// The record of a partitioned topic is watched, once for all its partitions on a loop. While it
// cannot be read again, the known properties stay in force.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_PROPERTIES_H
#define GEMINGA_BROKER_TOPIC_PROPERTIES_H

#include <jansson.h>

#include "meta/client/records.h"

struct broker_subscription;
struct broker_topic;

// Returns the most specific non-empty value of a property, valid during this turn. `subscription`
// may be NULL.
struct rt_bytes broker_topic_property(const struct broker_topic *topic,
                                      const struct broker_subscription *subscription,
                                      const char *key);
// Returns a property of the partitioned topic, or of the topic itself if it is not a partition of
// one. `data` is NULL if it is not set.
struct rt_bytes broker_topic_own_property(const struct broker_topic *topic, const char *key);
json_t *broker_topic_own_properties(const struct broker_topic *topic);  // all, as a new object
// Returns the subscription's own value, or empty bytes.
struct rt_bytes broker_subscription_property(const struct broker_subscription *subscription,
                                             const char *key);
// Tells the features that properties of the topic or of a subscription have changed.
void broker_topic_properties_changed(struct broker_topic *topic);
// Records in the partitioned topic's metadata, if any, that the topic is read by offset. All other
// partitions, including future ones, then keep their messages (log_rules.h).
void broker_topic_set_offsets_mark(struct broker_topic *topic);
// Whether it is a partition that was added after the creation of its partitioned topic.
bool broker_topic_is_added_partition(const struct broker_topic *topic);
// Returns the partitioned topic's partition count, including unused ones; 0: not a partition.
uint32_t broker_topic_partition_count(const struct broker_topic *topic);

// INTERNAL. Returns the watch to pass when a loading partition reads its partitioned topic's
// record.
struct meta_client_watch *broker_whole_join(struct broker_topic *topic);
void broker_whole_apply(struct broker_topic *topic, struct rt_bytes record);  // result of that read
void broker_whole_leave(struct broker_topic *topic);  // does nothing if it has not joined

#endif
