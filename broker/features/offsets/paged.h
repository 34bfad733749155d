// The segments of ledgers that are listed in pages (broker/storage/log/pages).
//
// A loaded topic begins with a single segment for each page, the page's summary. When a walk enters
// a summary, it is replaced by the segments of the page's ledgers. Entries without stamps need
// these segments for their offsets, so their pages are read when the topic is loaded. A page that
// cannot be read keeps its summary, and fails only the walks that enter it.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_PAGED_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_PAGED_H

#include "broker/features/offsets/state.h"

// Removes the segments of trimmed ledgers.
void broker_offsets_forget_trimmed(struct broker_offsets *self);

// Replaces a page's summary by its segments. After RT_OK it is replaced or trimmed, or the caller
// has to try again.
typedef void broker_refined_fn(void *context, rt_err err);
void broker_offsets_refine_summary(struct broker_offsets *self,
                                   const struct broker_segment *summary, broker_refined_fn *done,
                                   void *context);
// Returns the summary that has to be replaced although no walk has entered it, or NULL.
const struct broker_segment *broker_offsets_next_summary_to_refine(struct broker_offsets *self);

#endif
