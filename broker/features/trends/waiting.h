// The backlog of a subscription in the unit that its users know: records for Kafka's groups,
// messages for a shared subscription of MQTT, and otherwise entries, which may be batches.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRENDS_WAITING_H
#define GEMINGA_BROKER_FEATURES_TRENDS_WAITING_H

#include "broker/topic/subscription.h"

void broker_waiting_sample(struct broker_subscription *subscription);  // of a durable one
// Returns the number of waiting messages. It is exact for a mirror. For other groups it is
// estimated without a read, from the mean batch size after the last sampled position. That is exact
// if the group has not moved since.
uint64_t broker_waiting_count(const struct broker_subscription *subscription);

#endif
