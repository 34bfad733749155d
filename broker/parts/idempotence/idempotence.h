// Kafka's idempotent producers as a feature of topics: a batch that comes again is stored once, and
// no batch overtakes another. README.md says how that outlasts the topic's owner.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_IDEMPOTENCE_IDEMPOTENCE_H
#define GEMINGA_BROKER_PARTS_IDEMPOTENCE_IDEMPOTENCE_H

#include "broker/parts/idempotence/table.h"
#include "broker/parts/parts.h"

// Returns false while the producers are being recovered. `*table` is NULL if the topic never had
// one.
bool broker_topic_idempotents(const struct broker_topic *topic,
                              const struct broker_idempotents **table);

#endif
