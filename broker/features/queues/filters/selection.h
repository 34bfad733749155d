// Decides whether an entry is dropped, kept or sent, and to which consumer.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_SELECTION_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_SELECTION_H

#include "broker/features/queues/filters/state.h"

// Whether the subscription's filter rejects all messages of the entry that are not acknowledged.
// Then they are counted, and the caller has to acknowledge the entry.
bool filter_entry_is_rejected(struct filter_subscription *self, const struct managed_entry *entry,
                              const struct broker_entry_facts *facts);
// The hook `select_consumer`.
enum broker_dispatch_decision filter_entry_accept(struct filter_subscription *self,
                                                  const struct broker_delivery *delivery,
                                                  struct broker_consumer **consumer);

#endif
