// The time by which retention measures the age of an entry.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_TIMESTAMP_BOUND_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_TIMESTAMP_BOUND_H

#include <stdint.h>

struct broker_publish;

// Returns the entry's timestamp, or its arrival time if the timestamp is missing, is of another
// protocol, where it may mean anything, or is that of a copy, which may overtake a longer
// retention. The arrival time slows searches by time down, so a recent timestamp is kept.
int64_t broker_timestamp_bound(const struct broker_publish *publish);

#endif
