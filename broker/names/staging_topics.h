// Names of the topics that hold messages for another topic: half messages
// (broker/features/queues/halves) and delayed ones (broker/features/queues/scheduled). Pure.
//
// The STAGING TOPIC `__half.GROUP.TOPIC` holds the half messages of a group of producers for its
// TARGET, the topic TOPIC of the same namespace. GROUP has no dot. `__half.GROUP.TOPIC-DLQ` is an
// ordinary topic with the staging topic's dead letters.
//
// The staging topic `__delay.TOPIC.PARTITION.TAG` holds delayed messages for one partition of
// TOPIC. PARTITION is `all` if the topic has none. TAG has 16 hexadecimal digits, and is another
// one for a topic that is created again.
#ifndef GEMINGA_BROKER_NAMES_STAGING_TOPICS_H
#define GEMINGA_BROKER_NAMES_STAGING_TOPICS_H

#include "broker/names/topic.h"

#define BROKER_HALF_PREFIX "__half."
#define BROKER_HALF_LETTERS_SUFFIX "-DLQ"
// The metadata path with an empty record for each staging topic, named by its encoded full name.
// The record of a deleted staging topic stays for some seconds.
#define BROKER_HALF_LIST_PATH "/admin/half-topics"
// The metadata path with an ephemeral record, also named by the encoded full name, for each
// non-partitioned topic that is being deleted only if empty. While the record exists, no staging
// topic for delayed messages is bound to that topic.
#define BROKER_EMPTY_DELETIONS_PATH "/admin/empty-deletions"
#define BROKER_HALF_CHECKS "check"  // the only subscription of a staging topic
#define BROKER_DELAYS_PREFIX "__delay."
#define BROKER_DELAYS_CURSOR "geminga.delays"  // the subscription that keeps waiting messages
#define BROKER_HALF_NAME_RULE                                                    \
    "Topics of half messages are persistent, have no partitions, and are named " \
    "__half.GROUP.TOPIC "                                                        \
    "after a topic that is no system topic"

enum broker_half_role {
    BROKER_HALF_NONE,  // any other topic
    BROKER_HALF_STAGING,
    BROKER_HALF_LETTERS,
    BROKER_HALF_DELAYS,         // a staging topic with delayed messages
    BROKER_HALF_UNSENT_DELAYS,  // its TOPIC-unsent, which is an ordinary topic but for its rights
    // The name has no group or no target, is not persistent, is a partition, or its target is a
    // topic that only brokers may write to.
    BROKER_HALF_INVALID
};

// `target` may be NULL. For a staging topic and its dead letters it gets the local name of the
// target.
enum broker_half_role broker_half_role_of(const struct broker_name *name, struct rt_bytes *target);

static inline bool broker_name_is_staging(const struct broker_name *name) {
    return broker_half_role_of(name, NULL) == BROKER_HALF_STAGING;
}

// Appends the full name of the target of a staging topic or of its dead letters. Returns false for
// all other topics.
bool broker_half_target(const struct broker_name *name, struct rt_buf *full);

static inline bool broker_name_holds_delays(const struct broker_name *name) {
    return broker_half_role_of(name, NULL) == BROKER_HALF_DELAYS;
}
// Appends the full name of the staging topic of a partition, or of a topic without partitions.
void broker_delays_staging_name(const struct broker_name *target, uint64_t tag,
                                struct rt_buf *full);
// Appends the full name of the target of a staging topic that holds delayed messages.
void broker_delays_target_name(const struct broker_name *staging, struct rt_buf *full);

#endif
