// The hooks by which features, such as deduplication, plug into a topic. A feature is a `struct
// broker_feature_kind` in the table of broker/features/features.h; the core (topics, producers,
// subscriptions, dispatch) does not know it by name. docs/writing-a-module.md, section 13, has an
// example.
//
// Hooks run on the topic's event loop, feature by feature in the order of the table. Each hook may
// be NULL, but a feature that adds its state to a topic (broker_feature_add) needs `destroy`, and
// one that adds a broker_common needs `on_loop_stop`. A hook with a `feature` parameter, and
// `is_chunk_needed`, runs only for topics that have this state. The other hooks run for every
// topic, and may add it.
//
// An ENTRY is what the log stores: one message, a batch, or a chunk. Its ORDINAL is its sequence
// number in the topic, from 1 on (broker/storage/log/ledger_list.h).
#ifndef GEMINGA_BROKER_TOPIC_FEATURE_H
#define GEMINGA_BROKER_TOPIC_FEATURE_H

#include "broker/storage/log/managed.h"
#include "broker/types/messaging.h"
#include "runtime/list.h"

struct broker_batch_acks;
struct broker_chunk_key;
struct broker_consumer;
struct broker_cursor_change;
struct broker_delivery;
struct broker_entry_facts;
struct broker_event;
struct broker_feature_stats;
struct broker_pieces;
struct broker_producer;
struct broker_publish;
struct broker_refusal;
struct broker_subscription;
struct broker_topic;
struct broker_topics;
struct broker_blocked_reason;

// The state of a feature on one topic, embedded in the feature's own struct. A feature adds it when
// the topic first needs it, because most topics use no feature. It stays until the topic is freed.
struct broker_feature {
    const struct broker_feature_kind *kind;
    struct broker_topic *topic;
    struct broker_feature *next;  // the topic's next feature, in the order of the table
    // Byte offsets of the feature's memory within broker_publish.notes and broker_producer.notes.
    uint16_t publish_note, producer_note;
};

// The state of a feature that all topics of a loop share, embedded in the feature's own struct.
struct broker_common {
    const struct broker_feature_kind *kind;
    struct broker_topics *topics;
    struct broker_common *next;
};

// The state of a feature on one subscription or consumer, embedded in the feature's own struct.
struct broker_note {
    const struct broker_feature_kind *kind;
    struct broker_note *next;
};

// Why an entry of a Shared or Key_Shared subscription comes back unacknowledged.
enum broker_return {
    BROKER_RETURN_REFUSED,   // its consumer has asked for the redelivery of this entry
    BROKER_RETURN_ALL,       // its consumer has asked to redeliver all, or has subscribed again
    BROKER_RETURN_ABORTED,   // the transaction that acknowledged it was aborted
    BROKER_RETURN_LEFT,      // its consumer has left or was removed
    BROKER_RETURN_TIMED_OUT  // its acknowledgement timed out (broker_pending_time_out)
};

struct broker_returned {
    struct broker_subscription *subscription;
    struct broker_consumer *consumer;  // NULL: no consumer had it
    uint64_t ordinal;
    uint32_t slot;  // Key_Shared, if a consumer had it
    enum broker_return cause;
};

// What happens to a published entry.
enum broker_publish_decision {
    BROKER_PUBLISH_CONTINUE,   // the next feature is asked; stored if all features agree
    BROKER_PUBLISH_DUPLICATE,  // not stored: the producer gets a receipt without a position
    BROKER_PUBLISH_REJECT,     // not stored: publish->refusal says why
    // The entry is a batch, and the pieces in publish->split (pieces.h) are published instead.
    BROKER_PUBLISH_SPLIT,
    // The entry waits until the feature calls broker_topic_resume; then all features are asked
    // again. Later entries of the same producer wait behind it.
    BROKER_PUBLISH_WAIT
};

// What is about to be appended to the topic's log (`before_append`).
struct broker_append {
    struct rt_slice entry;  // changed only by broker_append_replace_entry
    // Takes protobuf fields for the broker entry metadata that is stored in front of the entry. The
    // fields of all features must fit into BROKER_ENTRY_HEADROOM.
    struct rt_writer metadata;
    struct rt_slice replacement;  // private: the reference to `entry`, once it was replaced
};
// Stores `entry` instead of `append->entry`, and takes over the caller's reference.
void broker_append_replace_entry(struct broker_append *append, struct rt_slice entry);

// What happens to an entry that is about to be dispatched.
enum broker_dispatch_decision {
    BROKER_DISPATCH_SEND,   // the next feature is asked; sent if all features agree
    BROKER_DISPATCH_SKIP,   // acknowledged without being sent
    BROKER_DISPATCH_DEFER,  // dispatch goes on; broker_subscription_mark_due brings the entry back
    BROKER_DISPATCH_WAIT    // dispatch stops at this entry until broker_topic_wake
};

struct broker_feature_kind {
    const char *name;
    // The name of a cursor that the feature opens itself, and that is no subscription. May be NULL.
    const char *cursor;
    // Size of the feature's memory in each publish (broker_publish_note) and in each producer
    // (broker_producer_note).
    uint16_t publish_bytes, producer_bytes;

    // 1. THE EVENT LOOP

    // An event loop of the broker starts. The feature may call broker_common_add.
    void (*on_loop_start)(struct broker_topics *topics);
    // The loop is about to close its topics. Runs only after broker_common_add; the feature frees
    // `common`. Work that ends later calls broker_topics_hold first.
    void (*on_loop_stop)(struct broker_common *common);

    // 2. THE TOPIC LOADS

    // The managed ledger is open, and no feature or cursor is loaded yet. Returns true if the
    // feature converts stored data of an earlier release; it calls broker_topic_migration_continue
    // later.
    bool (*migrate_stored_data)(struct broker_topic *topic);
    // The managed ledger is open, and cursors are being opened. The feature may delay loading
    // (broker_topic_hold) or fail it (broker_topic_fail). `has_cursor`: the cursor named in
    // `cursor` exists. Not called for non-persistent topics.
    void (*on_topic_load)(struct broker_topic *topic, bool has_cursor);
    // The topic was loaded, or its settings or properties (properties.h) have changed.
    void (*on_settings_change)(struct broker_topic *topic);

    // 3. A PRODUCER CONNECTS

    // A producer has asked to connect. Runs once for each request, before the checks below.
    void (*before_producer_add)(struct broker_topic *topic, const struct broker_producer *producer);
    // Returns true, and fills `refusal`, to reject a new producer. Runs again when a producer that
    // had to wait is checked anew.
    bool (*reject_producer)(const struct broker_topic *topic,
                            const struct broker_producer *producer, struct broker_refusal *refusal);
    // Returns false to delay the producer's admission; the feature calls broker_topic_admit later.
    bool (*is_producer_ready)(struct broker_feature *feature,
                              const struct broker_producer *producer);
    // The producer was admitted, and its client is about to be told.
    void (*on_producer_added)(struct broker_feature *feature, struct broker_producer *producer);

    // 4. AN ENTRY IS PUBLISHED

    // A message of a transaction is about to be published. The feature may add its state, so
    // that `check_publish` runs for this message.
    void (*before_txn_publish)(struct broker_topic *topic);
    // Decides whether the entry is stored. publish->facts has its decoded metadata.
    enum broker_publish_decision (*check_publish)(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry);
    // The entry is about to be appended. The feature may replace it, or add metadata.
    void (*before_append)(struct broker_feature *feature, struct broker_publish *publish,
                          struct broker_append *append);
    // The append has ended with `err`. Also runs if this feature's `check_publish` let the entry
    // pass but a later feature did not. Then `err` is RT_EREFUSED, and `before_append` has not run.
    void (*on_append_done)(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err);
    // Replaces the three hooks above on a non-persistent topic, which stores nothing. Returns NULL,
    // or the pieces of a batch (pieces.h), which Key_Shared subscriptions get instead of it.
    struct broker_pieces *(*on_nonpersistent_entry)(struct broker_feature *feature,
                                                    const struct broker_entry_facts *facts,
                                                    struct rt_slice entry);
    // The topic has a new ledger, and the previous one is closed.
    void (*on_ledger_rollover)(struct broker_topic *topic);

    // 5. A CONSUMER SUBSCRIBES

    // The cursor of a new subscription is about to be created. The feature may delay that
    // (broker_cursor_creation_delay).
    void (*before_cursor_create)(struct broker_topic *topic, struct rt_bytes subscription,
                                 struct broker_cursor_change *change);
    // A durable subscription was opened or created.
    void (*on_subscription_open)(struct broker_subscription *subscription);
    // Returns true, and fills `refusal`, to reject a new consumer. After false the consumer may
    // still fail to join for another reason.
    bool (*reject_consumer)(const struct broker_subscription *subscription,
                            const struct broker_consumer *consumer,
                            enum broker_subscription_type type, struct broker_refusal *refusal);
    // A consumer has joined its subscription.
    void (*on_consumer_added)(struct broker_consumer *consumer);

    // 6. DISPATCH READS ENTRIES

    // The topic has new entries, or something that blocked dispatch has changed
    // (broker_topic_wake).
    void (*on_dispatch_wake)(struct broker_feature *feature);
    // Returns true to pause the subscription until broker_topic_wake.
    bool (*is_dispatch_paused)(const struct broker_feature *feature,
                               const struct broker_subscription *subscription);
    // A Shared or Key_Shared subscription is about to read for a consumer with permits. It reads
    // the entries in `subscription->again` first. The feature may add or exchange entries there,
    // and take over new entries by advancing `subscription->next`.
    void (*before_shared_read)(struct broker_feature *feature,
                               struct broker_subscription *subscription);
    // Returns the first ordinal at or after `from` that the feature does not withhold, so that a
    // Shared or Key_Shared subscription need not read the entries before it.
    uint64_t (*next_deliverable)(struct broker_feature *feature,
                                 const struct broker_subscription *subscription, uint64_t from);
    // Returns true if the feature serves this read of new entries itself, for example from a
    // compacted ledger, and calls `done`. The ordinals of the entries ascend from read->first on,
    // and may have gaps; ordinal 0 marks an entry that is no longer in the log (place.h). If the
    // hook returns false, it may still have advanced read->first.
    bool (*override_read)(struct broker_feature *feature,
                          const struct broker_subscription *subscription, struct managed_read *read,
                          managed_read_done_fn *done);

    // 7. DISPATCH SENDS AN ENTRY

    // Decides whether the subscription gets an entry that was read. Also runs for the subscriptions
    // of compaction and replicators.
    enum broker_dispatch_decision (*filter_entry)(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts);
    // True: `filter_entry` is also called for the entries of `override_read`.
    bool filters_compacted;
    // Returns true if no consumer may get this unacknowledged entry now; dispatch continues with
    // later entries. `*left` has the unacknowledged messages of a batch, or NULL for all. To
    // withhold only some messages, the feature replaces `*left` by a smaller set.
    bool (*is_entry_withheld)(struct broker_feature *feature,
                              const struct broker_subscription *subscription, uint64_t ordinal,
                              const struct broker_batch_acks **left);
    // Decides whether `*consumer`, which has permits, gets the entry now. The feature may set it to
    // another consumer with permits. With Key_Shared `*consumer` may be NULL: the key decides
    // later. Runs only for subscriptions with `is_filtered`, also on non-persistent topics.
    enum broker_dispatch_decision (*select_consumer)(struct broker_feature *feature,
                                                     struct broker_subscription *subscription,
                                                     const struct broker_delivery *delivery,
                                                     struct broker_consumer **consumer);
    // The entry is about to be sent to `consumer`. The feature may change the redelivery count in
    // `delivery`, or replace a batch by a smaller one, which must stay valid until the next call.
    // On non-persistent topics it is called only for subscriptions with `is_filtered`.
    void (*before_send)(struct broker_feature *feature, struct broker_consumer *consumer,
                        struct broker_delivery *delivery);

    // 8. AN ENTRY IS DELIVERED AGAIN, OR DROPPED

    // An entry has come back unacknowledged, and is no longer pending. Returns true if the feature
    // takes it over; later features are then not called. The feature must also withhold the entry
    // in `next_deliverable` or `is_entry_withheld`, since dispatch restarts at the mark-delete
    // position when the last consumer has left.
    bool (*intercept_redelivery)(struct broker_feature *feature,
                                 const struct broker_returned *returned);
    // The cursor of a durable subscription was reset (a seek): all entries after its new position
    // are delivered, also those that were acknowledged.
    void (*on_cursor_reset)(struct broker_subscription *subscription);
    // A chunk is about to be acknowledged, because the first chunk of its message is gone
    // (chunks.h). Returns true if the feature still needs it, and acknowledges it later.
    bool (*is_chunk_needed)(struct broker_subscription *subscription,
                            const struct broker_chunk_key *key, uint64_t ordinal);

    // 9. ENTRIES ARE DELETED

    // Returns the ordinal up to which entries may be deleted in spite of the retention policy; 0:
    // none. Entries that a cursor has not acknowledged are still kept.
    uint64_t (*last_discardable_entry)(const struct broker_feature *feature);
    // Entries up to the ordinal `*consumed` are about to be trimmed. The feature may lower
    // `*consumed` to keep entries. Returns false if nothing may be trimmed now; the feature calls
    // broker_topic_trim later.
    bool (*limit_trim)(struct broker_feature *feature, uint64_t *consumed);
    // The topic is about to be truncated. The feature stores the state that it would otherwise
    // rebuild from the entries, then calls `done`. Returns false, and does not call `done`, if
    // there is nothing to store.
    bool (*save_before_truncate)(struct broker_feature *feature, struct managed_op *op,
                                 managed_op_done_fn *done);

    // 10. CLIENTS LEAVE, AND THE TOPIC CLOSES

    // A producer leaves. Also runs for a producer that was never admitted.
    void (*on_producer_removed)(struct broker_feature *feature, struct broker_producer *producer);
    // A consumer is about to leave. It still has its pending entries.
    void (*before_consumer_remove)(struct broker_feature *feature,
                                   struct broker_consumer *consumer);
    // A subscription, durable or not, is about to be closed, or with `deletes` to be deleted. The
    // feature removes its notes.
    void (*before_subscription_close)(struct broker_subscription *subscription, bool deletes);
    // The topic begins to close, or with `deletes` to be deleted. The feature ends its timers and
    // operations: the topic is freed only after its last hold was dropped (broker_topic_drop).
    void (*on_topic_close)(struct broker_feature *feature, bool deletes);
    // Frees the feature's state on the topic. No operation is under way any more.
    void (*destroy)(struct broker_feature *feature);

    // AT ANY TIME

    // Called every retentionCheckIntervalInSeconds, by default two minutes.
    void (*on_periodic_check)(struct broker_feature *feature);
    // Returns true while the feature serves a client, so that the topic counts as used.
    bool (*is_in_use)(const struct broker_feature *feature);
    // Entries were stored, sent, acknowledged or the like (events.h). The hook must not change the
    // topic.
    void (*on_entry_event)(struct broker_feature *feature, const struct broker_event *event);
    // For operators: returns true, and fills `why`, if the feature withholds entries from the
    // subscription.
    bool (*get_blocked_reason)(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why);
    // Adds the feature's statistics of `subscription` to `stats`; NULL: of the whole topic.
    void (*add_stats)(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats);
};

// Resumes loading after `migrate_stored_data`. Required also after broker_topic_fail.
void broker_topic_migration_continue(struct broker_topic *topic);

// Adds the state of a feature to a topic. The feature has allocated it; `destroy` frees it.
void broker_feature_add(struct broker_topic *topic, struct broker_feature *feature,
                        const struct broker_feature_kind *kind);
// Returns this feature's state on the topic, or NULL.
struct broker_feature *broker_feature_of(const struct broker_topic *topic,
                                         const struct broker_feature_kind *kind);
// Adds the state of a feature that all topics of a loop share. The feature has allocated it, and
// frees it after `on_loop_stop`.
void broker_common_add(struct broker_topics *topics, struct broker_common *common,
                       const struct broker_feature_kind *kind);
// Returns the loop's shared state of this feature, or NULL.
struct broker_common *broker_common_of(const struct broker_topics *topics,
                                       const struct broker_feature_kind *kind);

// Attaches a feature's state to a subscription or consumer: `notes` is the address of its member
// `notes`. The feature allocates and frees the note.
void broker_note_add(struct broker_note **notes, struct broker_note *note,
                     const struct broker_feature_kind *kind);
void broker_note_remove(struct broker_note **notes, struct broker_note *note);
// Returns the feature's state in this list, or NULL if it has none.
static inline struct broker_note *broker_note_of(struct broker_note *notes,
                                                 const struct broker_feature_kind *kind) {
    while (notes && notes->kind != kind) notes = notes->next;
    return notes;
}

// Return the feature's memory in a publish (`publish_bytes`, valid from `check_publish` until
// `on_append_done`) and in a producer (`producer_bytes`, valid from `on_producer_added` until
// `on_producer_removed`). It starts zeroed.
void *broker_publish_note(const struct broker_feature *feature, struct broker_publish *publish);
void *broker_producer_note(const struct broker_feature *feature, struct broker_producer *producer);

// Returns the first ordinal at or after `from` that no feature withholds (`next_deliverable`).
uint64_t broker_features_next(const struct broker_subscription *subscription, uint64_t from);
// Returns the features that have `filter_entry`, as a mask: bit i stands for row i of the table.
uint64_t broker_features_seeing(const struct broker_topics *topics);

// INTERNAL
// These call `select_consumer` and `before_send` of the topic's features.
enum broker_dispatch_decision broker_features_select_consumer(
    struct broker_subscription *subscription, const struct broker_delivery *delivery,
    struct broker_consumer **consumer);
void broker_features_before_send(struct broker_consumer *consumer,
                                 struct broker_delivery *delivery);
void broker_features_destroy(struct broker_topic *topic);
void broker_commons_stop(struct broker_topics *topics);

#endif
