// After a restore, offsets leap past those that may have been given out since the backup. See
// README.md.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_LEAP_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_LEAP_H

#include "broker/topic/topic.h"

// Returns the lowest offset of a new message after a restore, or 0 if there was no restore.
int64_t broker_leap_floor(const struct broker_topic *topic);
// Like broker_leap_floor, for entries without a stamp in this ledger. Returns 0 if the ledger is
// from before all restores.
int64_t broker_leap_floor_of_ledger(const struct broker_topic *topic, int64_t ledger);

#endif
