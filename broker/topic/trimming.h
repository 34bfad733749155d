// Which entries of a topic are not needed any more, and their removal. See also broker_topic_trim
// and broker_topic_truncate in topic.h.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_TRIMMING_H
#define GEMINGA_BROKER_TOPIC_TRIMMING_H

#include <stdint.h>

struct broker_topic;
struct broker_subscription;

// Returns the mark-delete position of the slowest durable subscription or replicator.
// `__compaction` does not count, because nothing expires for it.
uint64_t broker_topic_slowest_durable(const struct broker_topic *topic);
// Like broker_topic_slowest_durable, but includes readers.
uint64_t broker_topic_slowest(const struct broker_topic *topic);
// Returns the ordinal up to which all durable cursors have acknowledged all entries. If a feature's
// `limit_trim` stays at or below it, there is no thinning (broker/storage/log/thinning.h).
uint64_t broker_topic_trimmable(const struct broker_topic *topic);
// Returns the ordinal up to which features discard entries regardless of retention; 0: none.
uint64_t broker_topic_last_discarded(const struct broker_topic *topic);

// EXPIRY. Skips the expired entries with ordinals in (`from`, `ordinal`]. A subscription that still
// needs earlier entries does not move, because their age was not checked.
void broker_subscription_expire(struct broker_subscription *subscription, uint64_t from,
                                uint64_t ordinal);
// Like broker_subscription_expire, for all durable subscriptions and replicators. A reader gets
// whatever retention has kept.
void broker_topic_expire(struct broker_topic *topic, uint64_t from, uint64_t ordinal);
// Like broker_topic_expire, but spares subscriptions that feed a queue, which has its own time to
// live.
void broker_topic_expire_by_ttl(struct broker_topic *topic, uint64_t from, uint64_t ordinal);
uint64_t broker_topic_slowest_with_ttl(const struct broker_topic *topic);

#endif
