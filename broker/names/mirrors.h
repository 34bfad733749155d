// The names of mirrors (broker/topic/mirror.h), and how many a topic may have.
#ifndef GEMINGA_BROKER_NAMES_MIRRORS_H
#define GEMINGA_BROKER_NAMES_MIRRORS_H

#include "runtime/bytes.h"

// The protocols whose groups have mirrors.
enum broker_mirror_family {
    BROKER_MIRRORS_OF_KAFKA,
    BROKER_MIRRORS_OF_ROCKETMQ,
    BROKER_MIRROR_FAMILIES
};

// Neutral names for the refusal reasons of broker/topic, which names no protocol.
#define BROKER_OTHER_MIRRORS BROKER_MIRRORS_OF_ROCKETMQ
#define BROKER_OTHER_MIRROR_JSON "rocketmqGroup"
#define BROKER_OTHER_MIRROR_TEXT "RocketMQ group"

// A RocketMQ group copies failed messages to topics named by these prefixes and the group's name.
#define BROKER_GROUP_RETRIES_PREFIX "%RETRY%"
#define BROKER_GROUP_LETTERS_PREFIX "%DLQ%"

struct broker_mirror_traits {
    const char *prefix;          // of the mirror of each group
    const char *listener;        // that has the coordinators
    const char *commit_handler;  // of the coordinators (broker/service/mirrors/commits.h)
};

static inline const struct broker_mirror_traits *broker_mirror_traits(
    enum broker_mirror_family family) {
    static const struct broker_mirror_traits traits[BROKER_MIRROR_FAMILIES] = {
        [BROKER_MIRRORS_OF_KAFKA] = {"kafka.", "kafka", "kafka.mirrorCommit"},
        [BROKER_MIRRORS_OF_ROCKETMQ] = {"rocketmq.", "rocketmq", "rocketmq.mirrorCommit"}};
    return &traits[family];
}

// Returns NULL if no group's mirror can have this name. A match is no proof: an ordinary
// subscription may have any name.
static inline const struct broker_mirror_traits *broker_mirror_traits_of(struct rt_bytes name) {
    for (enum broker_mirror_family family = 0; family < BROKER_MIRROR_FAMILIES; family++) {
        const struct broker_mirror_traits *traits = broker_mirror_traits(family);
        if (rt_bytes_starts_with(name, rt_bytes_of(traits->prefix))) return traits;
    }
    return NULL;
}

static inline struct rt_bytes broker_mirror_group_name(struct rt_bytes mirror) {
    const struct broker_mirror_traits *traits = broker_mirror_traits_of(mirror);
    return traits ? rt_bytes_skip(mirror, strlen(traits->prefix)) : mirror;
}

// The mirror of a group from another namespace ends in "TENANT/NAMESPACE/GROUP". A local group's
// name may look the same, so true only means "maybe".
static inline bool broker_mirror_may_be_foreign(struct rt_bytes mirror) {
    size_t slashes = 0;
    for (size_t i = 0; i < mirror.size; i++) slashes += mirror.data[i] == '/';
    return slashes > 1;
}

// The mirror of the log start in a replicated topic (broker/service/mirrors/log_start.h).
#define BROKER_LOG_START_MIRROR "geminga.logStart"

enum { BROKER_MIRRORS_MAX = 1000 };  // a topic with this many subscriptions gets no further mirror

#endif
