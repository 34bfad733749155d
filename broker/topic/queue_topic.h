// The topic of a queue (broker/service/backlogs). Its messages leave only by an acknowledgement or
// an operator's explicit request, whatever the policies say and whichever listeners the broker has.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_QUEUE_TOPIC_H
#define GEMINGA_BROKER_TOPIC_QUEUE_TOPIC_H

#include "broker/names/internal_clients.h"
#include "broker/topic/subscribing.h"
#include "broker/topic/topic.h"
#include "proto/decimal.h"

#define BROKER_QUEUE_ID_PROPERTY "geminga.queueId"
// Set if the topic was in use before its queue was declared. The topic then outlives the queue.
#define BROKER_QUEUE_ADOPTED_PROPERTY "geminga.queueAdopted"
// Set if the queue is a stream. A stream has no subscription, and its messages are removed by the
// limits in this property, "AGE_MS,BYTES,SEGMENT_BYTES", where -1 means no limit.
#define BROKER_QUEUE_STREAM_PROPERTY "geminga.stream"

// A queue recognises a duplicate message by its identity for at least BROKER_QUEUE_IDENTITY_MS,
// which covers a publisher's failover. The topic's next owner recovers the identities from the last
// BROKER_QUEUE_RECALL_BYTES of the log. The topic retains that much while the cursor property
// BROKER_QUEUE_FLAGS_NUMBER has the flag BROKER_QUEUE_HAS_IDENTITIES.
enum { BROKER_QUEUE_IDENTITY_MS = 600000, BROKER_QUEUE_RECALL_BYTES = 64 << 20 };
#define BROKER_QUEUE_FLAGS_NUMBER "geminga.backlog.flags"
enum { BROKER_QUEUE_HAS_IDENTITIES = 64 };
// Another flag of BROKER_QUEUE_FLAGS_NUMBER: a reset has brought acknowledged entries back.
enum { BROKER_QUEUE_WAS_REWOUND = 128 };

static inline bool broker_topic_is_queue(const struct broker_topic *topic) {
    return topic->log && topic->name.is_persistent &&
           managed_ledger_property(topic->log, BROKER_QUEUE_ID_PROPERTY).size;
}

static inline bool broker_topic_is_stream(const struct broker_topic *topic) {
    return broker_topic_is_queue(topic) &&
           managed_ledger_property(topic->log, BROKER_QUEUE_STREAM_PROPERTY).size;
}

// Parses the value of BROKER_QUEUE_ID_PROPERTY. Returns 0 if it is not a number.
static inline uint64_t broker_queue_id_parse(struct rt_bytes digits) {
    int64_t id = 0;
    return proto_decimal_read(digits, &id) ? (uint64_t)id : 0;
}

// Returns 0 if the topic belongs to no queue.
static inline uint64_t broker_topic_queue_id(const struct broker_topic *topic) {
    if (!broker_topic_is_queue(topic)) return 0;
    return broker_queue_id_parse(managed_ledger_property(topic->log, BROKER_QUEUE_ID_PROPERTY));
}

static inline bool broker_subscription_is_queue(const struct broker_subscription *subscription) {
    return strcmp(subscription->name, BROKER_QUEUE_SUBSCRIPTION) == 0 &&
           broker_topic_is_queue(subscription->topic) &&
           !broker_topic_is_stream(subscription->topic);
}

// Whether a cursor of this name keeps the topic from being deleted with its queue.
static inline bool broker_cursor_outlives_queue(const struct broker_topics *topics,
                                                const char *name) {
    return strcmp(name, BROKER_QUEUE_SUBSCRIPTION) != 0 &&
           strcmp(name, BROKER_COMPACTION_CURSOR) != 0 &&
           !broker_subscription_is_reserved(topics, rt_bytes_of(name));
}

// Whether a queue reads another topic through this subscription. Its name is then
// BROKER_QUEUE_NAME_PREFIX + LABEL.ID, where ID has 16 hexadecimal digits.
static inline bool broker_subscription_feeds_queue(const struct broker_subscription *subscription) {
    enum { PREFIX_SIZE = sizeof(BROKER_QUEUE_NAME_PREFIX) - 1, ID_DIGITS = 16 };
    if (strncmp(subscription->name, BROKER_QUEUE_NAME_PREFIX, PREFIX_SIZE) != 0) return false;
    const char *dot = strrchr(subscription->name + PREFIX_SIZE, '.');
    return dot && strspn(dot + 1, "0123456789abcdef") == ID_DIGITS && !dot[1 + ID_DIGITS];
}

#endif
