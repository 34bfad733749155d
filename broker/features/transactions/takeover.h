// Detects topics that never had transactions on Geminga, but may have had some on Apache's brokers.
// Private to this folder.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_TAKEOVER_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_TAKEOVER_H

#include "broker/topic/topic.h"

// Called while the topic is being loaded. Calls `found` if its namespace has snapshots of
// transactions, or if that cannot be read. Loading waits until this is known.
void broker_txn_takeover_check(struct broker_topic *topic,
                               void (*found)(struct broker_topic *topic));

#endif
