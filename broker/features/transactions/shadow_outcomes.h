// How the transactions in a shadow topic have ended. The source topic ends them, so a shadow has no
// buffer: it reads ahead from a message to the first marker of its transaction.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_SHADOW_OUTCOMES_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_SHADOW_OUTCOMES_H

#include "broker/topic/topic.h"

// Called when a topic that has had transactions is loaded without coordinators. Notes in its record
// that its open transactions will not end. Its shadow topics then skip them, as its own readers do.
void broker_txn_shadows_release(struct broker_topic *source);

// broker_txn_decision for the message of a transaction at this ordinal of a shadow topic.
enum broker_dispatch_decision broker_txn_shadow_decision(struct broker_topic *topic,
                                                         uint64_t ordinal);

#endif
