// Statistics of Key_Shared subscriptions: which hashes of keys each consumer gets, and which of
// them wait until another consumer has acknowledged its messages.
#ifndef GEMINGA_BROKER_HTTP_STATS_KEY_STATS_H
#define GEMINGA_BROKER_HTTP_STATS_KEY_STATS_H

#include "broker/http/stats/stats_tree.h"
#include "broker/topic/topic.h"

// Adds them to the statistics of the subscription and to those of its consumers. `consumers` has
// one object for each consumer, in their order, or none.
void key_stats_add(struct stats_value *out, const struct stats_value *consumers,
                   const struct broker_subscription *subscription);

#endif
