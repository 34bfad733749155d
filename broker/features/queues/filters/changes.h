// Records in the cursor which entries may have been sent under an earlier filter of the
// subscription, so that the topic's next owner also treats their message ids as ambiguous. The
// cursor also has a checksum of the filter, which reveals a change that another program has made,
// or that a crash has interrupted.
//
// Loop: the topic's. Only for durable subscriptions.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_CHANGES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_CHANGES_H

#include "broker/features/queues/filters/state.h"

// Returns whether a subscription without a filter may still get acknowledgements for cut batches
// (cut.h).
bool filter_change_has_lasting_effect(const struct broker_subscription *subscription);
// Sets `changed_last` and `was_divided` for the filter in `own`. Nothing may be sent while
// `storing` is set.
void filter_change_record(struct filter_subscription *self);
void filter_change_abandon(struct filter_subscription *self);  // stops waiting for the cursor

#endif
