// Filters of subscriptions and consumers: this feature's interface for the service, the admin API
// and tracing.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_FILTERS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_FILTERS_H

#include "broker/topic/subscription.h"

// SUBSCRIBING

bool broker_filters_are_requested(const struct proto_pulsar_property *pairs, size_t count);
// Checks the filter in the properties of a consumer. Fails with RT_EINVAL if it is invalid; `why`
// does not quote the filter.
rt_err broker_filters_check_consumer(const struct proto_pulsar_property *pairs, size_t count,
                                     enum broker_subscription_type type, struct rt_why *why);
// `pairs` are the checked subscription properties that a new consumer names. Returns false if they
// have another filter than the subscription. A subscription that is not durable has no properties,
// and takes the filter if it has neither filter nor consumers.
bool broker_filters_agree(struct broker_subscription *subscription,
                          const struct proto_ml_property *pairs, size_t count);

// MESSAGE IDS. A consumer numbers the messages of a cut batch anew, so its ids have to be mapped
// before they are used. These functions are for subscriptions with `is_filtered`.

enum broker_filters_mapping {
    BROKER_FILTERS_MAPPED,
    // The id names some messages of a batch, and may stem from an earlier delivery with other
    // indexes. The client will name the whole batch when it has acknowledged all its messages.
    BROKER_FILTERS_AMBIGUOUS,
    // The id stems from a delivery that is not known any more. The messages are delivered again.
    BROKER_FILTERS_UNKNOWN
};
// Maps an id that the consumer acknowledges, allocating its `ack_set` from `arena`. The caller has
// to apply the id in this turn if it is mapped, and must not use it otherwise.
enum broker_filters_mapping broker_filters_map_ack(struct broker_consumer *consumer,
                                                   struct broker_entry_id *id, bool is_in_txn,
                                                   struct rt_arena *arena);
// Called when a mapped acknowledgement was applied, or is held by its transaction. If the consumer
// is done with its part of a batch, the rest is offered to all consumers.
void broker_filters_on_ack(struct broker_subscription *subscription,
                           struct proto_ml_position position);
// A consumer seeks. The caller resets the subscription to the whole entry, and then calls this. The
// messages of a batch in front of the target are acknowledged when the entry is read.
void broker_filters_seek(struct broker_subscription *subscription,
                         const struct broker_entry_id *id);

// QUERIES ABOUT AN ENTRY. They change nothing, and are allowed for any subscription.

// Message counts. Accepted: a connected consumer accepts them, or there is no consumer. Rejected:
// the subscription's filter rejects them. Unmatched: no connected consumer accepts them.
struct broker_filters_tally {
    uint32_t accepted, rejected, unmatched;
};
// Counts the message with this index in the stored batch, or with -1 all messages.
struct broker_filters_tally broker_filters_tally(const struct broker_subscription *subscription,
                                                 struct rt_bytes entry, int32_t batch_index);

enum broker_filters_fate {
    BROKER_FILTERS_MATCHES,
    BROKER_FILTERS_REJECTED,
    BROKER_FILTERS_UNMATCHED
};
// Returns the best fate among the counted messages.
static inline enum broker_filters_fate broker_filters_fate(struct broker_filters_tally tally) {
    if (tally.accepted) return BROKER_FILTERS_MATCHES;
    return tally.unmatched ? BROKER_FILTERS_UNMATCHED : BROKER_FILTERS_REJECTED;
}

#endif
