// Answers about offsets that need no read from tiered storage. Private to this folder.
//
// Loop: the topic's. Its offsets are known, and `answer->bounds` is set.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_TIERS_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_TIERS_H

#include "broker/features/offsets/state.h"

// BROKER_OFFSET_LOCAL_START and BROKER_OFFSET_LAST_TIERED.
int64_t broker_offsets_local_start(const struct broker_offsets *self,
                                   const struct broker_offset_bounds *bounds);
int64_t broker_offsets_last_tiered(const struct broker_offsets *self,
                                   const struct broker_offset_bounds *bounds);
// If a search for the offset in its segment would read tiered storage, puts the last known position
// before it into `answer`, and returns true.
bool broker_offsets_estimate_position(const struct broker_offsets *self,
                                      const struct broker_segment *segment, int64_t offset,
                                      struct broker_offset_answer *answer);

#endif
