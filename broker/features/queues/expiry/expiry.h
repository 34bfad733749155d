// Time to live of single messages: README.md in this folder has the rules.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_EXPIRY_H
#define GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_EXPIRY_H

#include "broker/topic/topic.h"

// Returns when a stored entry expires, in milliseconds of the wall clock. 0: never, or messages of
// this topic do not expire.
uint64_t broker_expiry_deadline(const struct broker_topic *topic,
                                const struct broker_entry_facts *facts);

#endif
