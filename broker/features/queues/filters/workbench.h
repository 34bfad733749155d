// Opens entries and judges them. An entry is opened once for all subscriptions that look at it in
// the same turn, and a filter judges it once. The memory for this is freed after the turn.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_WORKBENCH_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_WORKBENCH_H

#include "broker/features/queues/filters/state.h"

struct filter_opened {
    struct rt_slice payload;
    struct broker_entry_messages messages;
    struct rt_bytes producer;
    struct filter_entry_key key;
};

// An entry as one subscription sees it. An opaque batch counts as one message. It is valid until
// the next view of the topic.
struct filter_view {
    const struct filter_opened *opened;
    uint32_t count;            // messages of the masks
    const uint64_t *wanted;    // they pass the subscription's filter
    uint64_t *unacked;         // they are not acknowledged
    uint64_t *open;            // wanted and not acknowledged
    uint64_t *ready;           // of these, the ones that no transaction holds
    uint64_t *layout, *other;  // scratch
};

// `delivery->batch` has the messages that no transaction holds, or NULL.
struct filter_view filter_view_build(struct filter_subscription *self,
                                     const struct broker_delivery *delivery);
// Whether an entry that is no batch passes the subscription's filter. It needs no view.
bool filter_single_message_passes(struct filter_subscription *self,
                                  const struct broker_delivery *delivery);
// Returns the mask of the messages that pass a filter of the subscription.
const uint64_t *filter_get_match_mask(struct filter_topic *topic, struct filter_judge *judge,
                                      const struct filter_opened *opened);
// Lets the filters of all consumers judge the entry. Returns false if that takes more turns; then
// the subscription is woken in the next one.
bool filter_evaluate_for_groups(struct filter_subscription *self,
                                const struct filter_opened *opened);
void filter_judge_fini(struct filter_judge *judge);  // leaves it without a filter

// Whether the entry has to wait for the next turn, because the filters of the topic have used up
// their time. Each subscription gets through at least one entry in a turn.
bool filter_has_to_yield(struct filter_subscription *self, const struct managed_entry *entry);
// Wakes the subscriptions of the topic in the next turn.
void filter_topic_wake_later(struct filter_topic *topic);

// Points `delivery` to a batch with the messages of `view->layout`. Returns false, and changes
// nothing, if a client could not receive that batch. `pads`: see filter_pad_batch.
bool filter_view_cut(struct filter_topic *topic, const struct filter_view *view, bool pads,
                     struct broker_delivery *delivery);
// Returns a copy of a mask, in one of two buffers that `is_rest` selects. It is valid until that
// buffer is used again.
const struct broker_batch_acks *filter_mask_as_batch_acks(struct filter_topic *topic, bool is_rest,
                                                          const uint64_t *mask, uint32_t count);

#endif
