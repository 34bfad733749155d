// A dead letter that was sent back is for one subscription of its topic, and all others skip it.
//
// Its property QUEUE_ONLY_FOR names the subscription. Applications copy properties when they
// forward a message, so the property counts only if the producer name also names this topic
// (sent_back_name.h).
//
// Replicators send such a letter only if its subscription is replicated. That subscription's
// position may come from another cluster, and would otherwise acknowledge a letter that the
// consumers there never got.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_SENT_BACK_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_SENT_BACK_H

#include "broker/topic/subscription.h"

bool broker_sent_back_is_for_other(const struct broker_subscription *subscription,
                                   const struct broker_entry_facts *facts);

#endif
