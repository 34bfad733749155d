// Creation and removal of subscriptions: opens, closes and deletes their cursors.
//
// Pulsar has cursors of its own beside those of subscriptions. The names `pulsar.repl...`
// (geo-replication) and `pulsar.dedup` are reserved: clients cannot subscribe to them, they are not
// in topic->subscriptions, and entries that they have not acknowledged are not trimmed.
// `__compaction` is listed among the subscriptions, as in Pulsar, but nothing ever expires or is
// skipped for it.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_SUBSCRIBING_H
#define GEMINGA_BROKER_TOPIC_SUBSCRIBING_H

#include "broker/topic/subscription.h"

struct broker_topics;
struct broker_wait;
struct broker_ending;
struct broker_cursor_change;

bool broker_subscription_is_reserved(const struct broker_topics *topics, struct rt_bytes name);

// Number of cursors being opened.
size_t broker_topic_subscribing_count(const struct broker_topic *topic);

// Delays the closing or deletion of a subscription's cursor until broker_cursor_drop. Call it in
// `before_subscription_close`. A feature holds the cursor while it deletes the subscription's data.
// Otherwise a crash could leave data without a cursor, which a new subscription of the same name
// would take for its own.
struct broker_cursor_change *broker_cursor_hold(const struct broker_subscription *subscription);
void broker_cursor_drop(struct broker_cursor_change *change);

// Called in `before_cursor_create` to delay the creation until broker_cursor_creation_resume, which
// comes in a later turn. Resuming with an error fails the creation.
void broker_cursor_creation_delay(struct broker_cursor_change *change);
void broker_cursor_creation_resume(struct broker_cursor_change *change, rt_err err);

// INTERNAL: functions that the files of this folder share.
// As broker_topic_subscribe, but also for reserved names.
void broker_topic_cursor_open(struct broker_topic *topic, struct rt_bytes name, uint64_t start,
                              struct broker_wait *wait);
// Opens the cursors that topic->loading->record has listed. Loading waits for
// them.
void broker_topic_cursors_load(struct broker_topic *topic);
// Closes or deletes the cursor of a subscription, frees the subscription, then calls `ending`,
// which may be NULL. The subscription has no consumers.
void broker_subscription_end(struct broker_subscription *subscription, bool deletes,
                             struct broker_ending *ending);

#endif
