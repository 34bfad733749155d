// Keeps in the cursor which entries may have been sent under an earlier filter of the subscription,
// so that the next owner of the topic doubts their ids, too. The cursor also has a checksum of the
// filter. It reveals a change that another program has made, or that a crash has interrupted.
//
// Loop: the topic's. Only for durable subscriptions.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_CHANGES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_CHANGES_H

#include "broker/features/queues/filters/state.h"

// Whether a subscription without a filter may still get ids of batches that were cut.
bool filter_change_lingers(const struct broker_subscription *subscription);
// Sets `changed_last` and `was_divided` for the filter in `own`. Nothing may be sent while
// `storing` is set.
void filter_change_record(struct filter_subscription *self);
void filter_change_abandon(struct filter_subscription *self);  // stops waiting for the cursor

#endif
