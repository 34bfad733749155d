// The clock of a replicated topic, which timestamps each entry (broker/forms/version.h). It follows
// the wall clock, but never goes back. A replicated entry with a later time sets it forward, and it
// runs on from there. So a new value is newer than all earlier ones in its topic, however far apart
// the clocks of brokers and clusters are.
//
// The topic's next owner reads the time from the last entry before it stores a new one.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_CLOCK_H
#define GEMINGA_BROKER_FEATURES_CLOCK_H

#include "broker/topic/topic.h"

// Returns an ordinal after which the log has no message of another cluster.
uint64_t broker_clock_last_replicated_ordinal(const struct broker_topic *topic);

#endif
