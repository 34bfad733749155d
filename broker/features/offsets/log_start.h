// Hides the messages below the log start from subscriptions (broker_offsets_count_deleted).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_LOG_START_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_LOG_START_H

#include "broker/topic/feature.h"

// The feature's callbacks.
void broker_log_start_on_subscription_open(struct broker_subscription *subscription);
enum broker_dispatch_decision broker_log_start_filter_entry(
    struct broker_subscription *subscription, const struct managed_entry *entry,
    const struct broker_entry_facts *facts);

#endif
