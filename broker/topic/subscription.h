// A subscription: its cursor, its consumers, and the choice of the consumer that gets an entry. See
// docs/protocols/pulsar-wire-behaviour.md, 9 to 14.
//
// EXCLUSIVE and FAILOVER have one active consumer. It gets all unacknowledged entries in order,
// from the mark-delete position on. When another consumer becomes active, or the active one asks
// for redelivery, dispatch starts there again. With Failover the new active consumer has to wait a
// moment, so that it does not get entries that the former one is about to acknowledge.
//
// SHARED: entries are distributed among the consumers with permits. An entry is pending at its
// consumer until it is acknowledged or returned. Returned entries are delivered first, in the order
// of their ordinals.
//
// KEY_SHARED: the same, but keys.h selects the consumer of an entry. Entries whose consumer cannot
// take them now wait there, and dispatch continues with later entries, up to a limit.
//
// When the last consumer has left, the next one starts at the mark-delete position.
//
// Permits are Pulsar's flow control: the number of messages that a consumer is ready to receive. A
// subscription reads no more entries than its consumers have permits for. An entry is sent as a
// whole, so permits may become negative.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_SUBSCRIPTION_H
#define GEMINGA_BROKER_TOPIC_SUBSCRIPTION_H

#include "broker/storage/log/cursor.h"
#include "broker/topic/allowance.h"
#include "broker/topic/keys.h"
#include "broker/topic/ordinal_set.h"
#include "broker/topic/place.h"
#include "broker/topic/rate.h"
#include "broker/topic/read_window.h"
#include "broker/topic/ready_consumers.h"
#include "broker/topic/stats.h"

struct broker_topic;
struct broker_subscription;
struct broker_consumer;
struct broker_note;

struct broker_delivery {
    const struct managed_entry *entry;
    const struct broker_entry_facts *facts;
    uint32_t redeliveries;
    // Messages of a batch that are not acknowledged; NULL: all.
    const struct broker_batch_acks *batch;
    // Set by `before_send` (feature.h): messages of the batch that are left for other consumers;
    // NULL: none.
    const struct broker_batch_acks *rest;
};

// Callbacks to the connection. They run during a dispatch and must not change the subscription.
struct broker_consumer_events {
    void (*deliver)(struct broker_consumer *consumer, const struct broker_delivery *delivery);
    // Returns true if the connection's output is full. Then dispatch sends it nothing.
    bool (*is_full)(const struct broker_consumer *consumer);
    // Failover: the consumer has become, or is no longer, the active one.
    void (*activated)(struct broker_consumer *consumer, bool is_active);
    // The broker has removed the consumer; the client may subscribe again.
    void (*closed)(struct broker_consumer *consumer);
    // Called once, when the topic is terminated and the subscription has acknowledged all entries.
    // May be NULL.
    void (*ended)(struct broker_consumer *consumer);
};

// Embedded in the connection's own consumer.
struct broker_consumer {
    const struct broker_consumer_events *events;
    struct rt_bytes name;  // owned by the connection
    struct broker_party party;
    int32_t priority;
    uint32_t distance;        // private: Failover, its distance on the hash ring
    uint32_t range_count;     // length of `ranges`
    uint32_t entry_size_max;  // largest entry that its client accepts; 0: no limit
    // The client decodes messages with the topic's schemas (AUTO_CONSUME).
    bool takes_any_schema;
    bool reads_compacted;      // readCompacted
    bool reads_any_form;       // gets entries as stored, without conversion (broker/forms)
    bool reads_uncommitted;    // see broker_subscription_reads_uncommitted
    bool knows_end;            // private: `ended` was called
    bool is_sticky, is_loose;  // Key_Shared: see keys.h
    bool is_lost;              // set while it leaves or returns entries because its client has died
    bool is_reserved;          // private: see broker_consumer_reserve
    // The ranges of key hashes that the consumer wants; borrowed while it is subscribed. Except
    // with Key_Shared, they ascend and do not overlap.
    const struct broker_slot_range *ranges;
    struct broker_read_window *window;         // of its connection; NULL: reads are not limited
    struct broker_allowance *allowance;        // of its role; NULL: none
    struct broker_subscription *subscription;  // private from here
    struct rt_list link;
    struct broker_member member;
    uint64_t turn;            // ready_consumers.h: when it joined or was served last
    uint32_t ready_place;     // 1-based index in the heap of ready consumers; 0: not there
    uint32_t oversized_size;  // size of the too large entry that blocks it; 0: none
    uint64_t oversized;       // the ordinal of that entry
    int64_t permits;
    uint64_t unacked;             // Shared, Key_Shared: messages
    uint64_t entrusted;           // entries that have ever become pending at it
    struct broker_note *notes;    // of features (feature.h)
    struct broker_pending *held;  // its pending entries, the latest first
    struct broker_traffic *out;
    struct broker_times times;
};

struct broker_pending {  // an unacknowledged entry at a consumer of Shared or Key_Shared
    uint64_t ordinal;
    UT_hash_handle hh;
    struct broker_consumer *consumer;
    struct broker_pending *before, *after;  // of the same consumer
    uint64_t sent_ns;                       // the loop's clock
    uint32_t messages;
    uint32_t slot;  // Key_Shared
};
// How often an entry was returned for redelivery.
struct broker_redelivery {
    uint64_t ordinal;
    UT_hash_handle hh;
    uint32_t count;
};

// What a read is for.
enum broker_reads {
    BROKER_READS_NEW,     // entries that were not read for this subscription before
    BROKER_READS_AGAIN,   // entries in `again`
    BROKER_READS_WAITING  // entries that wait in `keys`
};

struct broker_reading {
    struct managed_read read;
    uint64_t came_ns;   // when the read completed
    bool is_from_feature;  // a feature has read the entries from another place than the log
    struct broker_subscription *subscription;
};

struct broker_subscription {
    struct broker_topic *topic;
    UT_hash_handle hh;  // in the topic's table, by name
    char *name;
    enum broker_subscription_type type;
    struct managed_cursor *cursor;  // NULL: not durable, its acknowledgements are in `own`
    struct broker_acks *own;
    struct broker_note *notes;  // of features (feature.h)
    // The consumers, in the order of joining. Shared moves a consumer to the end when it gets an
    // entry, and Failover sorts them by name.
    struct rt_list consumers;
    struct broker_ready_consumers ready_consumers;
    struct broker_window_place window_place;
    unsigned consumer_count;
    struct broker_consumer *active;

    uint64_t next;  // the first ordinal that was not dispatched yet
    // Entries up to `inherited_last` may have been sent before the subscription was opened here,
    // for example by an earlier owner of the topic. Entries up to `rewound_last` may have been sent
    // before `next` was moved back.
    uint64_t inherited_last, rewound_last;
    struct broker_place *place;  // readCompacted; NULL: it reads only the log
    // The redelivery set: entries before `next` that are still to be delivered, because a consumer
    // has returned them or their delay is over.
    struct broker_ordinal_set again;
    struct broker_keys keys;  // Key_Shared: owners of keys, waiting and returned entries
    struct broker_pending *pending;
    struct broker_redelivery *redeliveries;
    uint64_t unacked;  // Shared, Key_Shared: messages that are sent and unacknowledged
    // Counts the acknowledgements that covered only a part of a batch.
    uint64_t partial_acks;
    uint64_t entrusted;  // counts the entries that have become pending
    // Rises when a transaction acknowledges messages, and when such a transaction ends.
    uint64_t txn_changes;
    struct broker_traffic *out;
    struct broker_times times;
    uint64_t marked;           // the mark-delete position as of times.marked
    uint64_t unused_since_ns;  // 0: it has consumers

    struct broker_reading *reading;  // NULL: no read is under way, and no read entries are left
    unsigned read_at;                // index of the next of its entries to be dispatched
    enum broker_reads reads;
    // `has_entries`: the read has completed, and its entries are valid. `is_reading`: the read is
    // under way. `is_stale`: its entries are to be dropped when it completes.
    bool has_entries, is_reading, is_stale;
    bool is_fenced;  // being reset or deleted: no consumer may join
    // The next entries are lost for good, and autoSkipNonRecoverableData does not permit to skip
    // them.
    bool is_lost;
    // The next entry is damaged in all copies, or in tiered storage. It is tried again and again.
    bool is_unreadable;
    bool is_ranked;      // if it is Shared, a feature orders its entries (`before_shared_read`)
    bool is_system;      // the cursor `__compaction`: nothing expires or is skipped
    bool has_oversized;  // a consumer may have an `oversized_size`
    bool is_mirror;      // see mirror.h
    bool is_filtered;  // features select its entries and consumers (`select_consumer` in feature.h)
    // A stored entry does not wake its dispatch. The feature that sets this clears it in
    // `on_append_done` if the entry may be for the subscription.
    bool sleeps_through_appends;
    struct rt_flush dispatch;
    uint64_t
        seeing_features;  // a bit for each row of the table of features that has `filter_entry`
    struct broker_rate dispatched;
    struct broker_rate_limit *rate;  // from its own policy; NULL: that of the topic's settings
    // Wakes the dispatch when a rate limit permits it.
    struct rt_timer throttle;
    struct rt_account_wait memory_wait;  // waits for tenant memory before a read from storage
    bool has_memory_turn;
    struct rt_account_wait turn_wait;  // dispatch waits for its tenant's time slice
    // Failover: the delay until a new active consumer gets entries.
    struct rt_timer takeover;
    // Set if the subscription closes during a read; frees it when the read has ended.
    void (*idle)(struct broker_subscription *subscription);
};

// Creates a subscription; the caller then calls broker_dispatch_init. With `cursor` NULL it is
// non-durable, and entries up to the ordinal `done` count as acknowledged.
struct broker_subscription *broker_subscription_new(struct broker_topic *topic,
                                                    struct rt_bytes name,
                                                    struct managed_cursor *cursor, uint64_t done);
// Returns the dispatch rate limit of the subscription. The topic's limit applies in addition.
const struct broker_rate_limit *broker_subscription_rate(
    const struct broker_subscription *subscription);
// Counts a delivered entry against the rate limits of the subscription, the topic and the broker.
void broker_subscription_charge(struct broker_subscription *subscription,
                                const struct broker_stored *sent);
// Applies the subscription-level policies, which are stored among the topic's policies.
void broker_subscription_configure(struct broker_subscription *subscription);
void broker_subscriptions_configure(struct broker_topic *topic);  // all of the topic, at once
// Releases the entries that were read and not dispatched. No read may be under way.
void broker_subscription_read_drop(struct broker_subscription *subscription);
// Frees the subscription, but does not close its cursor. It must have no consumers, and no read
// under way.
void broker_subscription_free(struct broker_subscription *subscription);

// Whether the type is Shared or Key_Shared, which track each unacknowledged entry per consumer.
static inline bool broker_subscription_is_shared(const struct broker_subscription *subscription) {
    return subscription->type == BROKER_SUB_SHARED || subscription->type == BROKER_SUB_KEY_SHARED;
}
// Whether the subscription also gets entries of open and aborted transactions, because its only
// consumer asks for them.
static inline bool broker_subscription_reads_uncommitted(
    const struct broker_subscription *subscription) {
    return subscription->consumer_count == 1 &&
           rt_container_of(subscription->consumers.next, struct broker_consumer, link)
               ->reads_uncommitted;
}
// Whether geo-replication keeps its position up to date in other clusters
// (replicateSubscriptionState).
bool broker_subscription_is_replicated(const struct broker_subscription *subscription);
static inline const struct broker_acks *broker_subscription_acks(
    const struct broker_subscription *subscription) {
    return subscription->cursor ? managed_cursor_acks(subscription->cursor) : subscription->own;
}
uint64_t broker_subscription_backlog(const struct broker_subscription *subscription);
// Returns the first ordinal that was not dispatched yet.
uint64_t broker_subscription_first_new(const struct broker_subscription *subscription);
// Returns an upper bound of the ordinals that were ever sent to a consumer.
static inline uint64_t broker_subscription_sent_bound(
    const struct broker_subscription *subscription) {
    return subscription->next > subscription->rewound_last ? subscription->next - 1
                                                           : subscription->rewound_last;
}

// CONSUMERS

// Adds a consumer. Errors: RT_EAGAIN: the subscription is being reset or deleted; RT_EBUSY: another
// consumer has an exclusive subscription, or the existing consumers use another subscription type
// or Key_Shared mode; RT_EINVAL: sticky ranges are missing or wrong; RT_EEXIST: another consumer
// has some of these ranges.
rt_err broker_subscription_join(struct broker_subscription *subscription,
                                struct broker_consumer *consumer,
                                enum broker_subscription_type type);
void broker_subscription_leave(struct broker_consumer *consumer);
// Removes all consumers. Their clients are told and may subscribe again.
void broker_subscription_disconnect(struct broker_subscription *subscription);

void broker_consumer_flow(struct broker_consumer *consumer, uint32_t permits);
void broker_consumer_ack(struct broker_consumer *consumer, const struct broker_entry_id *id);
void broker_consumer_ack_upto(struct broker_consumer *consumer, const struct broker_entry_id *id);
// Schedules these entries for redelivery. `count` 0: all entries that the consumer has not
// acknowledged.
void broker_consumer_redeliver(struct broker_consumer *consumer, const struct broker_entry_id *ids,
                               size_t count);
// The connection's output is no longer full.
void broker_consumer_ready(struct broker_consumer *consumer);
// The client has sent SUBSCRIBE again for an existing consumer, and its receive queue is empty. All
// entries that were sent and not acknowledged are delivered again. The consumer has no permits
// until the next FLOW.
void broker_consumer_restart(struct broker_consumer *consumer);

// For features, on Shared and Key_Shared. A reserved consumer gets no entries until it is released.
void broker_consumer_reserve(struct broker_consumer *consumer);
void broker_consumer_release(struct broker_consumer *consumer);
// Makes the consumer the next one to be served within its priority level. Entries that were read
// ahead are read again, after the redeliveries. Not to be called while an entry is being
// dispatched.
void broker_consumer_prefer(struct broker_consumer *consumer);
// Returns the record of a sent, unacknowledged entry, or NULL if no consumer has the entry.
static inline struct broker_pending *broker_pending_of(
    const struct broker_subscription *subscription, uint64_t ordinal) {
    struct broker_pending *pending = NULL;
    HASH_FIND(hh, subscription->pending, &ordinal, sizeof(ordinal), pending);
    return pending;
}
// Schedules an entry for redelivery that its consumer has not acknowledged in time.
void broker_pending_time_out(struct broker_pending *pending);

// Acknowledge an entry, or some messages of a batch, without a consumer. `words` has a set bit for
// each message that is not acknowledged; `count` 0: the whole entry. broker_subscription_ack
// returns true if the whole entry is acknowledged now.
bool broker_subscription_ack(struct broker_subscription *subscription, uint64_t ordinal,
                             const uint64_t *words, size_t count);
void broker_subscription_ack_upto(struct broker_subscription *subscription, uint64_t ordinal,
                                  const uint64_t *words, size_t count);
// Delivers an entry again that a feature has held (`is_entry_withheld` in feature.h).
void broker_subscription_return_withheld(struct broker_subscription *subscription,
                                         uint64_t ordinal);
// Acknowledges all entries up to an ordinal, including those pending at consumers. Returns the
// number of entries that were not acknowledged before.
uint64_t broker_subscription_pass(struct broker_subscription *subscription, uint64_t ordinal);
// As broker_subscription_pass, for an operator's skip. It also skips these entries in the compacted
// ledger, which may keep them after the log was trimmed.
uint64_t broker_subscription_skip(struct broker_subscription *subscription, uint64_t ordinal);
// The entry was acknowledged: no consumer holds it any more, and its redeliveries are forgotten.
void broker_subscription_forget_entry(struct broker_subscription *subscription, uint64_t ordinal);
// Takes a pending entry away from its consumer, because a feature withholds it from now on
// (`is_entry_withheld` in feature.h).
void broker_subscription_drop_pending(struct broker_subscription *subscription, uint64_t ordinal);
// Acknowledges entries that were trimmed.
void broker_subscription_skip_trimmed(struct broker_subscription *subscription);
// A delayed entry is due. Delivers it if the subscription has skipped it.
void broker_subscription_mark_due(struct broker_subscription *subscription, uint64_t ordinal);
// Runs the dispatch at the end of this turn.
void broker_subscription_wake(struct broker_subscription *subscription);
// With readCompacted: sets the position at which the subscription begins if it has acknowledged no
// entry of the log. Call it before the first dispatch or reset.
void broker_subscription_begin_at(struct broker_subscription *subscription,
                                  struct proto_ml_position start);
// Acknowledges all entries up to the ordinal `done`, and no others. There must be no consumers.
void broker_subscription_reset(struct broker_subscription *subscription, uint64_t done);
// Moves the subscription into a batch: as broker_subscription_reset with all entries before
// `ordinal`. Messages of the batch without a bit in `words` are acknowledged, too. count 0: the
// whole entry is delivered again.
void broker_subscription_reset_within(struct broker_subscription *subscription, uint64_t ordinal,
                                      const uint64_t *words, size_t count);
// As above, with all messages of the batch before message `first`. The batch has `messages`
// messages; `first` counts from 0.
void broker_subscription_reset_at(struct broker_subscription *subscription, uint64_t ordinal,
                                  uint32_t first, uint32_t messages);

#endif
