// Whether a durable subscription is blocked. It is if only an operator can resolve its state, or if
// messages have been due for BROKER_STALL_S with none acknowledged. A slow subscription is not
// blocked.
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
// Returns for how long messages have been due with none acknowledged or committed. For Pulsar's
// consumers, only time with a connected consumer counts. Counting starts at a sample, so the result
// may be too low.
uint64_t broker_stall_seconds(const struct broker_subscription *subscription);
// Returns BROKER_GOES_ON unless the subscription is blocked.
enum broker_block broker_stall_reason(const struct broker_subscription *subscription);

#endif
