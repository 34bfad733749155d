// What the files of the filters feature share. Private to this folder.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_STATE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_STATE_H

#include "broker/features/features.h"
#include "broker/features/queues/filters/filter.h"
#include "broker/features/queues/shared/sweeper.h"
#include "broker/features/queues/shared/waiting_set.h"

struct filter_workbench;
struct filter_delivery;
struct filter_storing;

struct filter_topic {
    struct broker_feature feature;
    struct rt_list subscriptions;        // struct filter_subscription
    struct filter_workbench *workbench;  // of this turn; NULL: nothing was judged in it
    uint64_t openings;                   // counts the entries that were opened
    uint64_t turns;                      // counts the workbenches
    uint64_t opaque_entries;
};

// Identifies an entry across reads. The position is not enough, since a compaction may replace the
// bytes there.
struct filter_entry_key {
    struct proto_ml_position position;
    uint64_t size, checksum;
    uint64_t opening;  // only on non-persistent topics, whose entries have no positions
};

// A filter with its result for the entry that it has judged last.
struct filter_judge {
    struct rt_buf identity;  // empty: there is no filter
    struct filter filter;
    struct filter_entry_key judged;
    uint64_t *mask;
    size_t mask_capacity;
    uint32_t count;   // messages of the mask
    bool has_failed;  // all messages passed, because the entry could not be judged
};

// The consumers of a subscription that have the same filter, or none.
struct filter_group {
    UT_hash_handle hh;  // by identity
    struct filter_judge judge;
    uint64_t number;  // 0: they have no filter; otherwise it is never used again
    struct rt_list members;
    // Kept entries that the filter accepts, and that came while no member had permits.
    struct queue_waiting_set waiting;
    // Kept entries in this range are older than the group, and have not been offered to it yet.
    uint64_t unseen, unseen_last;
    bool is_owed;  // scratch: it wants the entry that is being dispatched
};

// Which other layouts a client may have got for a batch (README.md). In ascending order.
enum filter_doubt {
    FILTER_DOUBT_NONE,
    FILTER_DOUBT_SIZE,    // only layouts of another size
    FILTER_DOUBT_LAYOUT,  // any
    FILTER_DOUBT_NEVER    // above that of any batch
};

struct filter_member {
    struct broker_note note;
    struct broker_consumer *consumer;
    struct filter_group *group;
    struct rt_list link;
    bool keeps;                   // queue.unmatched
    enum filter_doubt pads_from;  // it gets batches with this doubt or more in padded form
    bool may_sum;  // its client may add up the indexes of several deliveries in one `ack_set`
};

struct filter_counts {
    uint64_t accepted, rejected, rescheduled;  // messages
};

// The filter state of a subscription. It lasts as long as the subscription is loaded, even without
// filters, because clients may still acknowledge batches that were cut.
struct filter_subscription {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct filter_topic *topic;
    struct rt_list link;
    struct filter_counts counts;
    uint64_t viewed_turn;   // in which it has last looked at an entry
    const uint8_t *viewed;  // the payload of that entry; only compared

    struct filter_judge own;  // the subscription's filter
    bool is_broken;           // its stored filter cannot be parsed, so consumers are refused
    uint32_t changes;         // how often that filter was set, changed or removed
    struct queue_sweeper_owner sweeping;
    struct queue_sweeper *sweeper;  // NULL: it has no filter, or is not durable

    struct filter_group *groups;  // uthash by identity
    uint64_t group_numbers;
    unsigned keepers;  // consumers that say `keep`
    // The subscription is Shared or Key_Shared and has had a consumer with a filter, so the
    // messages of one batch may go to several consumers.
    bool divides;
    struct broker_ordinal_set kept;  // entries that dispatch has passed and no consumer has

    struct filter_delivery *deliveries;  // uthash by ordinal: batches that were sent
    size_t deliveries_purged;            // their number after the last purge
    // Entries up to this ordinal may have had deliveries that are not in `deliveries`: by an
    // earlier owner of the topic, or before a seek.
    uint64_t forgotten_last;
    // Entries up to this ordinal may have been sent under another filter of the subscription.
    uint64_t changed_last;
    // The subscription has divided batches under its own filter, perhaps at an earlier owner of the
    // topic.
    bool was_divided;
    struct filter_storing *storing;  // NULL: the cursor has stored both
    uint64_t sought_padded;          // the entry of a seek whose id was of a padded batch; 0: none
    struct {
        uint64_t ordinal;  // 0: none
        uint64_t *words;
        size_t word_count;
    } sought;  // a seek into a batch, in the indexes of the cut batch
};

static inline struct filter_subscription *filter_subscription_of(
    const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_filters);
    return note ? rt_container_of(note, struct filter_subscription, note) : NULL;
}

static inline struct filter_member *filter_member_of(const struct broker_consumer *consumer) {
    struct broker_note *note = broker_note_of(consumer->notes, &broker_feature_filters);
    return note ? rt_container_of(note, struct filter_member, note) : NULL;
}

// Whether the messages of a batch that its consumer does not accept have to stay.
static inline bool filter_keeps_rest(const struct filter_subscription *self) {
    return self->keepers || HASH_COUNT(self->groups) > 1;
}

#endif
