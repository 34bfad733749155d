// Regular tasks for all topics. See docs/protocols/pulsar-broker.md, 8.
//
// TRIM     deletes ledgers that no subscription needs and retention does not keep.
// BACKLOG  acknowledges messages older than the TTL. Topics over a backlog quota refuse producers,
//          or skip their oldest messages.
// IDLE     deletes topics and subscriptions that were not used for a configured time.
//
// A topic without clients stays loaded, so that these tasks and the metrics include it.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_UPKEEP_UPKEEP_H
#define GEMINGA_BROKER_FEATURES_UPKEEP_UPKEEP_H

#include "broker/features/features.h"
#include "broker/topic/topic.h"

// Intervals between the rounds of each task.
struct broker_paces {
    uint64_t trim_s;     // [120] retentionCheckIntervalInSeconds
    uint64_t backlog_s;  // [60] backlogQuotaCheckIntervalInSeconds
    uint64_t idle_s;     // [60] brokerDeleteInactiveTopicsFrequencySeconds
};

// One task's round over all topics. It handles some topics at a time, because there may be a
// hundred thousand.
struct broker_round {
    struct rt_timer timer;
    struct broker_walk walk;
    bool is_under_way;
};
struct broker_upkeep {
    struct broker_common common;
    struct broker_paces paces;
    struct broker_round trim, backlog, idle;
};

void broker_upkeep_set_intervals(struct broker_topics *topics, const struct broker_paces *paces);
// Runs the backlog task now, in addition to its regular rounds.
void broker_upkeep_check_backlogs(struct broker_topics *topics);

// Returns which limit of stored messages makes a ready topic refuse producers, or NULL.
const char *broker_backlog_limit_reached(const struct broker_topic *topic);

// INTERNAL: what the tasks do for one topic.
void broker_backlog_check(struct broker_topic *topic);
void broker_idle_check(struct broker_topic *topic);
// Restarts the topic's idle time. Called when a client has used the topic between two checks.
void broker_idle_reset(struct broker_topic *topic);

#endif
