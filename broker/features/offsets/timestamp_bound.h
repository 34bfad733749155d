// The time by which retention measures the age of an entry.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_TIMESTAMP_BOUND_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_TIMESTAMP_BOUND_H

#include <stdint.h>

struct broker_publish;

// Returns the entry's timestamp. Returns its arrival time instead if the timestamp is missing,
// comes from another protocol (where it may mean anything), or belongs to a copy (which might
// expire despite a longer retention). A recent timestamp is always kept, because the arrival time
// slows down searches by time.
int64_t broker_timestamp_bound(const struct broker_publish *publish);

#endif
