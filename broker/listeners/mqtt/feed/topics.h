// What publishing and shared groups need of a feed: its rules, and the holds on its data topics.
//
// Loop: the shard's.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FEED_TOPICS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FEED_TOPICS_H

#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/rules/rules.h"
#include "broker/service/holds/holds.h"

struct mqtt_feed_topic;

// Returns the rules, or NULL until they have been read. They are valid during the running callback.
const struct mqtt_rules *mqtt_feed_rules(const struct mqtt_feed *feed);
struct rt_bytes mqtt_feed_hold_name(const struct mqtt_feed *feed);
// Whether the shard has lagged for over a second on a partition to which devices publish.
bool mqtt_feed_is_behind(const struct mqtt_feed *feed);

enum mqtt_feed_observer { MQTT_FEED_PUBLISHER, MQTT_FEED_GROUPS, MQTT_FEED_OBSERVERS };
// The flush `changed` is scheduled whenever a result of this header's functions changes.
void mqtt_feed_observe(struct mqtt_feed *feed, enum mqtt_feed_observer observer,
                       struct rt_flush *changed);

// PUBLISHING

// The shards keep reading the topic until the use ends, also if no rule names it any more. Returns
// NULL if the feed does not read the topic.
struct mqtt_feed_topic *mqtt_feed_topic_use(struct mqtt_feed *feed, struct rt_bytes name);
void mqtt_feed_topic_unuse(struct mqtt_feed_topic *topic);
// Whether the partition keeps new messages for all shards. If not, the feed arranges that it will.
bool mqtt_feed_topic_ensure_held(struct mqtt_feed_topic *topic, int32_t partition);

// SHARED GROUPS

// Calls `visit` with the full name of each partition that is read.
void mqtt_feed_visit_partitions(const struct mqtt_feed *feed,
                                void (*visit)(void *context, const char *partition), void *context);
// Fills in a report's dependents (the subscriptions of shared groups), and may use the arena. Only
// one shard lists any.
typedef void mqtt_dependents_fn(void *context, struct rt_arena *arena,
                                struct broker_hold_report *report);
// Call this when the list of dependents has changed. Partitions get it once the shard's records are
// stored. A barrier that begins from now on waits until they have it.
void mqtt_feed_set_dependents(struct mqtt_feed *feed, mqtt_dependents_fn *list, void *context);

#endif
