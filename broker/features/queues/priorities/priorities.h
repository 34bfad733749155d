// Priorities of messages, for statistics and reports.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_PRIORITIES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_PRIORITIES_H

#include "broker/features/queues/priorities/priority_values.h"

// The highest priority of an AMQP queue, if it exceeds PRIORITY_MAX. It overrides the topic's
// `queue.priority.max` as long as that setting equals PRIORITY_MAX.
#define BROKER_WIDE_PRIORITY_PROPERTY "geminga.queuePriorityMax"

struct broker_subscription;
struct broker_topic;

struct broker_priority_backlog {
    unsigned highest;
    uint64_t levels[PRIORITY_WIDE_MAX + 1];  // entries that are not acknowledged, by their priority
    uint64_t unknown;                        // entries whose priority is still to be read
};

// Returns false if the subscription does not deliver by priority. It takes a few nanoseconds for
// each acknowledged entry within the backlog.
bool broker_priorities_backlog(const struct broker_subscription *subscription,
                               struct broker_priority_backlog *backlog);
// Returns false if the topic has no priorities, or that of the entry is not known.
bool broker_priority_of(const struct broker_topic *topic, uint64_t ordinal, unsigned *level);
// Whether an entry of a higher level may be waiting to be dispatched.
bool broker_priorities_have_higher(const struct broker_subscription *subscription, unsigned level);
// Returns n if each n-th delivery of the subscription is its oldest entry, and otherwise 0.
uint32_t broker_priorities_fairness(const struct broker_subscription *subscription);

#endif
