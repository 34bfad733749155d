// The clock of a replicated topic, whose time each entry gets (broker/forms/version.h). It follows
// the wall clock, but never falls. A copy with a later time sets it forward, and it runs on from
// there. So a value is newer than all that its topic had, however far the clocks of brokers and
// clusters are apart.
//
// The next owner of the topic takes the time from the last entry, before it stores its first one.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_CLOCK_H
#define GEMINGA_BROKER_FEATURES_CLOCK_H

#include "broker/topic/topic.h"

// Returns an ordinal after which the log has no message of another cluster.
uint64_t broker_clock_last_copy(const struct broker_topic *topic);

#endif
