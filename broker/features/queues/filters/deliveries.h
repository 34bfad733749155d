// Cuts the batches that consumers get, and maps their acknowledgements back. README.md says why an
// acknowledgement never removes another message than the one it names.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_DELIVERIES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_DELIVERIES_H

#include "broker/features/queues/filters/workbench.h"

// Replaces a batch in `delivery` by the messages that `member` wants. Returns those that are left
// for other consumers, or NULL.
const struct broker_batch_acks *filter_entry_cut(struct filter_subscription *self,
                                                 const struct filter_member *member,
                                                 struct broker_delivery *delivery);
// If a seek has led into this entry, acknowledges the messages in front of its target and returns
// true. Then the view is out of date.
bool filter_seek_apply(struct filter_subscription *self, struct filter_group *group,
                       const struct filter_view *view, uint64_t ordinal);
void filter_seek_forget(struct filter_subscription *self);
void filter_deliveries_rewind(struct filter_subscription *self);  // the cursor was reset
void filter_deliveries_free(struct filter_subscription *self);

#endif
