// Finds the offsets after a lost entry in a segment without stamps. The entry's message count is
// lost with it, so the rest of the segment is counted back from its end.
//
// Further lost entries count as empty, and a gap at the end is ignored. An offset may then come out
// higher than it was, but never lower: a consumer may get a message again, but misses none.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_RECOUNT_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_RECOUNT_H

#include "broker/features/offsets/segments.h"
#include "broker/topic/topic.h"

// Returns the last ordinal that a reader may pass after this result of a read of the log; 0: none.
uint64_t broker_offsets_last_lost(const struct broker_topic *topic, const struct managed_read *read,
                                  rt_err err);

// On success, `next` lies before the next readable entry, or is the segment's end.
typedef void broker_recount_done_fn(void *context, rt_err err, struct broker_offset_point next);
// `loss` has the ordinal of the last lost entry, and the offset before the first one. Returns
// false, and calls nothing, if the next entry needs no count. The caller holds the topic.
bool broker_offsets_recount(struct broker_topic *topic, struct broker_offset_point loss,
                            broker_recount_done_fn *done, void *context);

#endif
