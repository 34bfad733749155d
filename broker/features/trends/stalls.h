// Whether a durable subscription counts as blocked: its reason needs an operator, or messages have
// been due for BROKER_STALL_S and none was acknowledged. A slow subscription is not blocked.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRENDS_STALLS_H
#define GEMINGA_BROKER_FEATURES_TRENDS_STALLS_H

#include "broker/topic/blocked_reason.h"

enum { BROKER_STALL_S = 30 };
// The stall threshold for a group that commits at intervals. It is the default of Kafka's
// max.poll.interval.ms.
enum { BROKER_COMMIT_STALL_S = 300 };

void broker_stall_sample(struct broker_subscription *subscription);
// Returns for how long messages have been due while none was acknowledged or committed. For
// Pulsar's consumers that counts only while one is connected. It begins at a sample, so it may be
// too low.
uint64_t broker_stall_seconds(const struct broker_subscription *subscription);
// Returns BROKER_GOES_ON unless the subscription is blocked.
enum broker_block broker_stall_reason(const struct broker_subscription *subscription);

#endif
