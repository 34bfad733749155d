// Kafka's idempotent producers as a feature of topics: a resent batch is stored once, and batches
// stay in order. README.md says how that survives a change of the topic's owner.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_IDEMPOTENCE_IDEMPOTENCE_H
#define GEMINGA_BROKER_FEATURES_IDEMPOTENCE_IDEMPOTENCE_H

#include "broker/features/features.h"
#include "broker/features/idempotence/table.h"

// Returns false while the producers are being recovered. `*table` is NULL if the topic never had
// one.
bool broker_topic_get_idempotent_producers(const struct broker_topic *topic,
                                           const struct broker_idempotents **table);

#endif
