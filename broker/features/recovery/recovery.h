// The cluster's recovery record (broker/records/recovery.h) on each loop.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_RECOVERY_RECOVERY_H
#define GEMINGA_BROKER_FEATURES_RECOVERY_RECOVERY_H

#include "broker/records/recovery.h"

struct broker_topics;

// Called once, before the first topic is loaded.
void broker_recovery_set(struct broker_topics *topics, struct broker_recovery recovery);
struct broker_recovery broker_recovery_of(const struct broker_topics *topics);

#endif
