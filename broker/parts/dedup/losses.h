// What deduplication knows of replicated messages that a topic has lost.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_DEDUP_LOSSES_H
#define GEMINGA_BROKER_PARTS_DEDUP_LOSSES_H

#include "broker/topic/topic.h"

// Whether another cluster still has messages that this topic had confirmed and does not have.
bool broker_dedup_has_lost(const struct broker_topic *topic);

#endif
