// The consumers of a subscription, in groups by their filter, and the entries that are kept for
// them. A kept entry costs a bit and no timer, and does not count as redelivered.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_GROUPS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_GROUPS_H

#include "broker/features/queues/filters/state.h"

// Reads the properties of a consumer, and appends the identity of its filter.
struct filter_request filter_consumer_request(const struct broker_consumer *consumer,
                                              enum broker_subscription_type type,
                                              struct rt_buf *identity);
struct filter_group *filter_group_find(const struct filter_subscription *self,
                                       struct rt_bytes identity);
void filter_member_add(struct filter_subscription *self, struct broker_consumer *consumer);
void filter_member_remove(struct filter_subscription *self, struct broker_consumer *consumer);

// Returns which of the two consumers gets the next entry. Either may be NULL.
struct broker_consumer *filter_recipient_prefer(struct broker_consumer *a,
                                                struct broker_consumer *b);
// Returns the member that gets the next entry; NULL: none has permits.
struct broker_consumer *filter_group_recipient(const struct filter_group *group);
// Whether kept entries wait to be offered to the group.
bool filter_group_is_behind(const struct filter_group *group);

// Keeps the entry, for the groups with `is_owed` and for groups that are made later.
void filter_kept_entry_add(struct filter_subscription *self, uint64_t ordinal);
// Returns whether the entry was kept.
bool filter_kept_entry_remove(struct filter_subscription *self, uint64_t ordinal);
// Adds kept entries to `again`, for the groups that have permits.
void filter_kept_entries_requeue(struct filter_subscription *self);

struct filter_kept_counts {
    uint64_t waiting;    // for a consumer without permits
    uint64_t unmatched;  // no connected consumer has accepted them
};
// The counts are exact unless filters overlap, or kept entries have expired.
struct filter_kept_counts filter_kept_entries_count(struct filter_subscription *self);

#endif
