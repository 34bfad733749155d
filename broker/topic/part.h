// Parts: features of topics that the core (topics, producers, subscriptions, dispatch) does not
// know by name. Each feature is a row in the table of broker/parts/parts.h and plugs into the
// moments of a topic's life that are declared here. broker/parts/README.md explains how to add one.
//
// All functions run on the topic's loop. Each may be NULL. They are called in the order of the
// table.
#ifndef GEMINGA_BROKER_TOPIC_PART_H
#define GEMINGA_BROKER_TOPIC_PART_H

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
struct broker_figures;
struct broker_pieces;
struct broker_producer;
struct broker_publish;
struct broker_refusal;
struct broker_subscription;
struct broker_topic;
struct broker_topics;
struct broker_blocked_reason;

// The state of a feature on one topic, embedded in the feature's own struct. A topic has it only
// while it needs the feature, because most topics are idle and use none.
struct broker_part {
    const struct broker_part_kind *kind;
    struct broker_topic *topic;
    struct broker_part *next;  // of the same topic, in the order of the table
    // Where the feature's notes lie in a publish and in a producer.
    uint16_t publish_note, producer_note;
};

// The state of a feature that all topics of a loop share, embedded in the feature's own struct.
struct broker_common {
    const struct broker_part_kind *kind;
    struct broker_topics *topics;
    struct broker_common *next;
};

// The state of a feature on one subscription or consumer, embedded in the feature's own struct.
struct broker_note {
    const struct broker_part_kind *kind;
    struct broker_note *next;
};

// Why an entry of a Shared or Key_Shared subscription comes back unacknowledged.
enum broker_return {
    BROKER_RETURN_REFUSED,   // its consumer has asked for the redelivery of this entry
    BROKER_RETURN_ALL,       // its consumer has asked for all its entries, or has subscribed again
    BROKER_RETURN_ABORTED,   // the transaction that acknowledged it was aborted
    BROKER_RETURN_LEFT,      // its consumer has left or was removed
    BROKER_RETURN_TIMED_OUT  // a feature has taken it back (broker_pending_time_out)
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
    BROKER_PUBLISH_CONTINUE,   // the next feature decides; it is stored if all say so
    BROKER_PUBLISH_DUPLICATE,  // not stored: the producer gets a receipt without a position
    BROKER_PUBLISH_REJECT,     // not stored: publish->refusal says why
    // All features are asked again after broker_topic_resume. Later entries of the same producer
    // wait, too.
    BROKER_PUBLISH_WAIT
};

// What happens to an entry that is about to be dispatched.
enum broker_dispatch_decision {
    BROKER_DISPATCH_SEND,   // the next feature decides; it is sent if all say so
    BROKER_DISPATCH_SKIP,   // acknowledged without being sent
    BROKER_DISPATCH_DEFER,  // dispatch goes on behind it; broker_subscription_due brings it back
    BROKER_DISPATCH_WAIT    // dispatch stops in front of it until broker_topic_wake
};

struct broker_part_kind {
    const char *name;
    // The feature's own cursor. It is no subscription, and the feature opens it itself.
    const char *cursor;
    // Bytes that the feature keeps with each publish and each producer (broker_publish_note).
    uint16_t publish_bytes, producer_bytes;

    // LOOPS. The table of topics was made, or is about to be closed. What still has to end after
    // `on_loop_stop` holds the table (broker_topics_hold).
    void (*on_loop_start)(struct broker_topics *topics);
    void (*on_loop_stop)(struct broker_common *common);

    // ANY TOPIC, whether or not it has the part. These functions add it with broker_part_add.
    // The managed ledger is open, and no feature or cursor is loaded. Returns true if the feature
    // changes stored data of an earlier release; it then calls broker_topic_converted, later.
    bool (*migrate_stored_data)(struct broker_topic *topic);
    // The managed ledger is open. Loading waits until all holds are dropped (broker_topic_hold);
    // broker_topic_fail lets it fail. `has_cursor`: the feature's cursor exists.
    void (*on_topic_load)(struct broker_topic *topic, bool has_cursor);
    // The topic was loaded, or its settings or properties (properties.h) have changed.
    void (*on_settings_change)(struct broker_topic *topic);
    // The topic has a new ledger, and the one before it is closed.
    void (*on_ledger_rollover)(struct broker_topic *topic);
    // A message of a transaction is about to be published.
    void (*before_txn_publish)(struct broker_topic *topic);
    // A producer asks for admission.
    void (*before_producer_add)(struct broker_topic *topic, const struct broker_producer *producer);
    // Whether a new producer is refused.
    bool (*reject_producer)(const struct broker_topic *topic,
                            const struct broker_producer *producer, struct broker_refusal *refusal);
    // The cursor of a new subscription is about to be created, which the feature may delay
    // (broker_cursor_creation_delay).
    void (*before_cursor_create)(struct broker_topic *topic, struct rt_bytes subscription,
                                 struct broker_cursor_change *change);
    // A durable subscription was opened or created, or is about to be closed or deleted.
    void (*on_subscription_open)(struct broker_subscription *subscription);
    void (*before_subscription_close)(struct broker_subscription *subscription, bool deletes);
    // A durable subscription was reset to another position, and delivers all entries behind it.
    void (*on_cursor_reset)(struct broker_subscription *subscription);
    // Whether a new consumer is refused. It may still fail to join for another reason.
    bool (*reject_consumer)(const struct broker_subscription *subscription,
                            const struct broker_consumer *consumer,
                            enum broker_subscription_type type, struct broker_refusal *refusal);
    // A consumer has joined its subscription.
    void (*on_consumer_added)(struct broker_consumer *consumer);
    // An entry is about to be sent to a consumer of this subscription.
    enum broker_dispatch_decision (*filter_entry)(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts);
    bool filters_compacted;  // `filter_entry` is also asked about entries that a feature has read
                             // (`override_read`)

    // TOPICS WITH THE PART.
    // The topic closes. It waits until all holds are dropped. `deletes`: the topic is deleted.
    void (*on_topic_close)(struct broker_part *part, bool deletes);
    void (*destroy)(struct broker_part *part);  // frees it: nothing is under way any more
    // Whether the feature serves a client now, so that the topic counts as used.
    bool (*is_in_use)(const struct broker_part *part);
    // Called every two minutes (retentionCheckIntervalInSeconds).
    void (*on_periodic_check)(struct broker_part *part);
    // Entries up to the ordinal `*consumed` are about to be trimmed. Lowers it to the last entry
    // that the feature does not need. Returns false if nothing may be trimmed now; the feature
    // calls broker_topic_trim later.
    bool (*limit_trim)(struct broker_part *part, uint64_t *consumed);
    // Returns the ordinal up to which retention keeps no entry; 0: none. Cursors still keep theirs.
    uint64_t (*last_discardable_entry)(const struct broker_part *part);
    // All entries are about to be removed. Stores what the next owner of the topic would learn from
    // them, then calls `done`. Returns false if there is nothing to store.
    bool (*save_before_truncate)(struct broker_part *part, struct managed_op *op,
                                 managed_op_done_fn *done);

    // Producers. Whether it may be admitted now; if not, the feature calls broker_topic_admit
    // later.
    bool (*is_producer_ready)(struct broker_part *part, const struct broker_producer *producer);
    void (*on_producer_added)(struct broker_part *part, struct broker_producer *producer);
    void (*on_producer_removed)(struct broker_part *part, struct broker_producer *producer);

    // Publishing. The feature may replace a batch by `*pieces` (pieces.h), for each of which the
    // next four functions are called. It may also let the batch wait.
    enum broker_publish_decision (*split_batch)(struct broker_part *part, struct rt_slice batch,
                                                struct broker_pieces **pieces);
    enum broker_publish_decision (*check_publish)(struct broker_part *part,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry);
    // Returns what is stored in place of the entry, as a new reference.
    struct rt_slice (*rewrite_entry)(struct broker_part *part, struct broker_publish *publish,
                                     struct rt_slice entry);
    // Appends protobuf fields to the broker entry metadata that is stored in front of the entry.
    // That of all features fits into BROKER_ENTRY_HEADROOM.
    void (*add_entry_metadata)(struct broker_part *part, struct broker_publish *publish,
                               struct rt_writer *fields);
    // The entry was stored, or not. Called for each entry that `check_publish` let go on, also if a
    // later feature decided against it (RT_EREFUSED; then `rewrite_entry` and `add_entry_metadata`
    // were not called).
    void (*on_append_done)(struct broker_part *part, struct broker_publish *publish, rt_err err);
    // An entry of a non-persistent topic, for which the four functions above are not called.
    void (*on_nonpersistent_entry)(struct broker_part *part, const struct broker_entry_facts *facts,
                                   struct rt_slice entry);

    // Dispatch. Whether the subscription has to wait until broker_topic_wake.
    bool (*is_dispatch_paused)(const struct broker_part *part,
                               const struct broker_subscription *subscription);
    // Returns the first ordinal at or after `from` that the feature does not keep back. Called for
    // subscriptions that share their entries, before they read new ones.
    uint64_t (*next_deliverable)(struct broker_part *part,
                                 const struct broker_subscription *subscription, uint64_t from);
    // Reads new entries from somewhere else than the topic's log, and returns true. Their ordinals
    // ascend from read->first on, and may have gaps. Ordinal 0: no longer in the log (place.h). If
    // it returns false, it may have moved read->first forward. `filter_entry` is not called for the
    // entries.
    bool (*override_read)(struct broker_part *part, const struct broker_subscription *subscription,
                          struct managed_read *read, managed_read_done_fn *done);
    // Consumers may get more entries than before (broker_topic_wake).
    void (*on_dispatch_wake)(struct broker_part *part);
    // Whether a consumer may not get this entry now, though it is not acknowledged. Dispatch goes
    // on behind it. `*left`: messages of a batch that are not acknowledged, or NULL for all; the
    // feature may replace it by fewer messages.
    bool (*is_entry_withheld)(struct broker_part *part,
                              const struct broker_subscription *subscription, uint64_t ordinal,
                              const struct broker_batch_acks **left);
    // Only for subscriptions with `is_filtered`, also of non-persistent topics. Whether a consumer
    // gets the entry now. `*consumer` has permits; the feature may choose another one that has
    // some. With Key_Shared it may be NULL, and the key decides.
    enum broker_dispatch_decision (*select_consumer)(struct broker_part *part,
                                                     struct broker_subscription *subscription,
                                                     const struct broker_delivery *delivery,
                                                     struct broker_consumer **consumer);
    // The accepted entry is about to be sent. The feature may replace it in `delivery` by a smaller
    // batch. Returns the messages of the entry that remain for other consumers, or NULL. All is
    // valid until the next call.
    const struct broker_batch_acks *(*filter_batch)(struct broker_part *part,
                                                    struct broker_consumer *consumer,
                                                    struct broker_delivery *delivery);
    // A consumer is about to leave. It still has its pending entries.
    void (*before_consumer_remove)(struct broker_part *part, struct broker_consumer *consumer);
    // A subscription, durable or not, is about to be freed. Features remove their notes.
    void (*before_subscription_free)(struct broker_part *part,
                                     struct broker_subscription *subscription);
    // An entry comes back, and is no longer pending. Returns true if the feature keeps it, and
    // later features are not asked. Dispatch starts again at the mark-delete position when the last
    // consumer has left, so `next_deliverable` or `is_entry_withheld` has to keep the entry back,
    // too.
    bool (*intercept_redelivery)(struct broker_part *part, const struct broker_returned *returned);
    // A chunk is about to be acknowledged, because the first chunk of its message is gone
    // (chunks.h). Returns true if the feature still needs it, and acknowledges it later.
    bool (*is_chunk_needed)(struct broker_subscription *subscription,
                            const struct broker_chunk_key *key, uint64_t ordinal);
    // An entry is about to be sent. The feature may replace the count of its redeliveries.
    void (*set_redelivery_count)(struct broker_part *part, struct broker_consumer *consumer,
                                 uint64_t ordinal, uint32_t *count);
    // A subscription that shares its entries has nothing to deliver again, and a consumer has
    // permits. The feature may add entries that its `next_deliverable` has kept back to `again`.
    void (*release_withheld)(struct broker_part *part, struct broker_subscription *subscription,
                             uint64_t permits);
    // A Shared subscription is about to read for a consumer with permits, after `release_withheld`.
    // The feature may exchange the entries in `again`, and take over new ones by advancing
    // `next_deliverable`.
    void (*order_by_priority)(struct broker_part *part, struct broker_subscription *subscription);
    // Whether entries are kept back, which is why nothing is delivered. Then fills `why`.
    bool (*get_blocked_reason)(const struct broker_part *part,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why);

    // Reporting. Something has happened to entries (events.h). It must not change the topic.
    void (*on_entry_event)(struct broker_part *part, const struct broker_event *event);
    // Adds the feature's figures of a subscription, or with NULL those of the topic.
    void (*add_stats)(const struct broker_part *part,
                      const struct broker_subscription *subscription,
                      struct broker_figures *figures);
};

// Loading goes on behind `migrate_stored_data`, also after broker_topic_fail.
void broker_topic_converted(struct broker_topic *topic);

// Adds the state of a feature to a topic. The feature has allocated it; `destroy` frees it.
void broker_part_add(struct broker_topic *topic, struct broker_part *part,
                     const struct broker_part_kind *kind);
// Returns NULL if the topic does not have it.
struct broker_part *broker_part_of(const struct broker_topic *topic,
                                   const struct broker_part_kind *kind);
// Adds the state that the topics of a loop share. The feature has allocated it; `on_loop_stop` ends
// it.
void broker_common_add(struct broker_topics *topics, struct broker_common *common,
                       const struct broker_part_kind *kind);
// Returns NULL if the loop does not have it.
struct broker_common *broker_common_of(const struct broker_topics *topics,
                                       const struct broker_part_kind *kind);

// `notes` is that member of a subscription or consumer. The feature allocates and frees the note.
void broker_note_add(struct broker_note **notes, struct broker_note *note,
                     const struct broker_part_kind *kind);
void broker_note_remove(struct broker_note **notes, struct broker_note *note);
// Returns NULL if the feature has no note there.
static inline struct broker_note *broker_note_of(struct broker_note *notes,
                                                 const struct broker_part_kind *kind) {
    while (notes && notes->kind != kind) notes = notes->next;
    return notes;
}

// Memory of the feature in a publish, from `check_publish` until `on_append_done`, and in a
// producer, from `on_producer_added` until `on_producer_removed`. Zero at first.
void *broker_publish_note(const struct broker_part *part, struct broker_publish *publish);
void *broker_producer_note(const struct broker_part *part, struct broker_producer *producer);

// Returns the first ordinal at or after `from` that no feature keeps back (`next_deliverable`).
uint64_t broker_parts_next(const struct broker_subscription *subscription, uint64_t from);
// Returns a bit for each row of the table of features that has `filter_entry`.
uint64_t broker_parts_seeing(const struct broker_topics *topics);

// INTERNAL
// These ask `select_consumer` and `filter_batch` of all features.
enum broker_dispatch_decision broker_parts_accept(struct broker_subscription *subscription,
                                                  const struct broker_delivery *delivery,
                                                  struct broker_consumer **consumer);
const struct broker_batch_acks *broker_parts_cut(struct broker_consumer *consumer,
                                                 struct broker_delivery *delivery);
void broker_parts_end(struct broker_topic *topic);
void broker_commons_stop(struct broker_topics *topics);

#endif
