// What the files of a backlog share. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_STATE_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_STATE_H

#include "broker/features/watchers.h"
#include "broker/service/backlogs/chains.h"
#include "broker/service/backlogs/identities.h"
#include "broker/service/backlogs/publishers.h"
#include "broker/service/backlogs/taken.h"
#include "broker/service/backlogs/unpacking.h"
#include "broker/service/backlogs/weights.h"
#include "broker/topic/queue_topic.h"

#define BACKLOG_COPY_PROPERTY "geminga.mayBeCopy"

enum { BACKLOG_READ_COUNT = 1000, BACKLOG_READ_BYTES = 1 << 20 };

// Counters that reveal changes made to the subscription from outside the backlog. Each is compared
// separately, since changes in two can cancel out.
struct backlog_withdrawals {
    uint64_t acked, partial_acks;  // these follow the backlog's own acknowledgements
    uint64_t foreign_unacked, foreign_entrusted;
};

// Corrections to the cursor's entry count, for the unacknowledged entries up to the ordinal
// `counted`.
struct backlog_counter {
    uint64_t counted;
    // The furthest `counted` before a restart. The index of delayed entries is complete up to the
    // higher of `indexed` and `counted`.
    uint64_t indexed;
    uint64_t sifted;  // the search for markers goes on behind this; a restart keeps it
    int64_t surplus;  // their messages minus their number
    uint64_t bytes;   // of their ready messages, if has_exact_bytes
    uint64_t mean_size;
    bool has_exact_bytes, needs_bytes;
    // Unless one of these or `needs_bytes` is set, the counter stops before entries in tiered
    // storage.
    bool needs_count, seeks_urgent;
    bool is_irregular;  // an entry may be a batch or a chunk
    bool has_delays;
    bool may_be_high;  // the count is from a checkpoint, and may include messages that are gone
    bool may_be_low;   // it has left out what others hold, a surplus chunk, or a delayed batch
    bool is_reading;
    bool keeps_weights;  // of all counted entries, since others change the subscription
    bool is_stale;       // a change that `known` does not show awaits the next check
    bool is_awaited;     // see broker_backlog_awaits_count
    uint64_t owed;       // the counts may be too low until it has reached this ordinal
    bool is_overdue;     // the awaited count has stalled, and is not awaited until it is complete
    int64_t furthest;    // the most entries from the cursor on that `progress` has found counted
    uint64_t recount_end;  // the counts are partial until it has reached this ordinal
    uint64_t wanted;       // a request waits until it has reached this ordinal; 0: none does
    bool is_estimating;    // no request waits for the recount; the counts are an estimate meanwhile
    struct rt_timer progress, wait_timeout;
    struct backlog_total {
        int64_t entries, surplus;
    } former;  // the last complete count, or that of the checkpoint
    struct backlog_weights weights;
    struct backlog_chain *chains;  // the messages of which it has counted only some chunks
    struct backlog_withdrawals known;
    uint64_t txn_changes;  // of the subscription, at the last restart or revision
    uint64_t restarted_ns;
    struct rt_timer pause;
};

// The entries that were read ahead.
struct backlog_intake {
    struct rt_list entries;  // by priority, then in the order of their delivery
    size_t count, bytes;
    size_t window;                       // the number of entries to read ahead
    struct rt_buf chunks;                // of the message that is being delivered
    struct backlog_unpacking unpacking;  // of the first entry
    struct broker_backlog_message head;
    bool is_awaited;                         // the last peek had no result
    bool was_used;                           // since `review` was armed
    size_t uncharged_bytes, unpacked_bytes;  // in slabs that no budget counts
    struct rt_charge charge;                 // for these bytes
    struct rt_timer review;
};

struct backlog_urgent {
    struct broker_ordinal_set ordinals;   // may include entries that are no longer ready
    struct rt_list entries;               // read ahead
    struct broker_backlog_message *head;  // the result of the last peek, if it overtakes
    uint64_t turn;                        // counts all messages that were taken
    size_t reads, largest;                // under way; bytes
};

struct backlog_appends {
    struct broker_producer producer;
    char name[BROKER_BACKLOG_NAME_SIZE];
    struct rt_list waiting, submitted;
    size_t submitted_bytes;
    struct rt_timer pause;
    // The publishers and identities of entries stored before the backlog opened (former) and since
    // (present).
    struct backlog_publisher *former, *present;
    struct backlog_identities former_identities, present_identities;
    struct rt_timer aging;           // of the identities
    uint64_t recalled, former_last;  // ordinals: `former` has the entries up to the first
    bool recalls_early;  // The former owner had identities, and the next one has to know that.
    bool is_recalling, has_failed, has_marked_copy;
    // The entries that the recall has left out because only the object store has them.
    struct backlog_offloaded {
        struct backlog_identities identities;
        uint64_t recalled, last;  // ordinals
        struct rt_timer timeout;
        bool has_begun, is_reading;
    } offloaded;
};

#define BACKLOG_NUMBER_PREFIX "geminga.backlog."

struct backlog_checkpoint {
    int64_t note;
    uint64_t delivered;        // earlier owners may have taken the entries up to this ordinal
    uint64_t counted, sifted;  // those of the message counter, as last stored
    struct backlog_failures *failures;
    struct backlog_mark *marks;
    uint32_t rewinds;
    bool was_exact, keeps_marks;
    struct rt_timer delay;
};

#define BACKLOG_NO_HORIZON UINT64_MAX

// These are ordinals. No entry after `allowed` is taken, and the stored horizon is never below it.
struct backlog_horizon {
    uint64_t allowed;
    uint64_t wanted;              // to be stored; above `allowed` while that write is under way
    uint64_t furthest, reviewed;  // that may have been taken: now, and when `review` was armed
    struct rt_timer review;
    struct broker_backlog_op flush;
    bool is_kept, is_flushing, has_flushed;
};

enum { BACKLOG_LIMITS_SIZE = 64 };

struct backlog_stream {
    char limits[BACKLOG_LIMITS_SIZE];  // as they are stored; empty: the backlog is no stream
    bool is_saved, is_saving, is_locating;
    int64_t start;         // the log start whose place was last asked for
    uint64_t below_start;  // the entries up to this ordinal lie below the log start
};

struct broker_backlog {
    struct broker_service *service;
    struct rt_loop *loop;
    const struct broker_backlog_events *events;
    void *context;
    struct backlog_placing *placing;  // NULL: it has ended
    // Both are NULL before the backlog has joined its subscription, and after it has left. A
    // stream has only the topic.
    struct broker_topic *topic;
    struct broker_subscription *subscription;
    struct broker_consumer consumer;
    struct broker_watcher watcher;

    struct backlog_taken taken;
    struct backlog_counter counter;
    struct backlog_intake intake;
    struct backlog_urgent urgent;
    struct backlog_section *sections;  // uthash of its batches in `cache`
    struct broker_backlog_cache *cache;
    const uint64_t *held;  // of the options
    struct backlog_appends appends;
    struct backlog_checkpoint checkpoint;
    struct backlog_horizon horizon;
    struct backlog_stream stream;

    struct rt_flush advance;
    struct rt_account_wait memory_wait;
    struct rt_timer timeout;  // limits the time for which opening waits for the message counter
    struct broker_backlog_op opening_flush;
    unsigned operations, purges;  // under way
    rt_err err;                   // why it is lost
    bool may_open, is_open, has_changed, has_reported_loss, is_closing, has_clients;
};

static inline bool backlog_is_stream(const struct broker_backlog *self) {
    return self->stream.limits[0];
}

// These four need the subscription.
static inline struct rt_budget *backlog_budget(const struct broker_backlog *self) {
    return rt_flight_budget(self->loop, self->topic->account);
}
static inline const struct broker_ledger_list *backlog_spans(const struct broker_backlog *self) {
    return managed_ledger_spans(self->topic->log);
}
static inline const struct broker_acks *backlog_acks(const struct broker_backlog *self) {
    return broker_subscription_acks(self->subscription);
}
static inline bool backlog_is_delayed(const struct broker_backlog *self, uint64_t ordinal) {
    return broker_features_next(self->subscription, ordinal) != ordinal;
}

// state.c
void backlog_wake(struct broker_backlog *self);    // it advances at the end of the turn
void backlog_mark_changed(struct broker_backlog *self);  // the same, with the event `changed`
void backlog_fail(struct broker_backlog *self, rt_err err);
void backlog_operation_end(struct broker_backlog *self);
// Returns a key with the ordinal 0 if the topic has no such message, or the backlog has left it.
struct backlog_key backlog_key_of(const struct broker_backlog *self, struct broker_backlog_id id);
bool backlog_is_acked(const struct broker_backlog *self, struct backlog_key key);
bool backlog_is_ready(const struct broker_backlog *self, struct backlog_key key);
// Returns whether the tenant has memory for a read. If not, `changed` follows when it has.
bool backlog_may_read(struct broker_backlog *self);
// Reads entries up to `last`. Fails with RT_ECLOSED if the backlog has left its topic meanwhile.
typedef void backlog_read_fn(void *context, const struct managed_read *read, rt_err err);
void backlog_read(struct broker_backlog *self, uint64_t first, uint64_t last, backlog_read_fn *done,
                  void *context);

// counter.c
void backlog_counter_init(struct broker_backlog *self);
// Goes on from the checkpoint. `is_current`: the cursor has not changed since then.
void backlog_counter_begin(struct broker_backlog *self, bool is_current);
// Whether the counter may leave the next entry uncounted, because that lies in tiered storage.
bool backlog_counter_is_paused(const struct broker_backlog *self);
void backlog_counter_advance(struct broker_backlog *self);
void backlog_counter_restart(struct broker_backlog *self);
void backlog_counter_sync_with_acks(
    struct broker_backlog *self);  // notices what others have withdrawn
// Called when a message of the entry was taken without being read.
void backlog_counter_claim(struct broker_backlog *self, uint64_t ordinal);
// Enters the entry into the index of delayed entries, unless it is due.
void backlog_counter_add_delay(struct broker_backlog *self, uint64_t ordinal,
                               int64_t deliver_at_ms);
// Returns the first unacknowledged entry from `ordinal` on that may have an unknown delay.
uint64_t backlog_counter_next_unindexed(const struct broker_backlog *self, uint64_t ordinal);
void backlog_counter_add_appended(struct broker_backlog *self, uint64_t ordinal, size_t size,
                                  int64_t deliver_at_ms);
// Whether entries may turn out to have another number of messages than was counted.
static inline bool backlog_counter_is_provisional(const struct backlog_counter *counter) {
    return counter->may_be_low || counter->chains;
}

// weighing.c
// Whether the entry is ready, and neither another consumer nor a transaction holds it.
bool backlog_entry_is_available(const struct broker_backlog *self, uint64_t ordinal);
// Counts the next entry, and takes its weight over.
void backlog_weighing_add(struct broker_backlog *self, struct backlog_weight *weight);
// Takes over the weight of an unweighed entry, which is counted already.
void backlog_weighing_supply(struct broker_backlog *self, struct backlog_weight *weight);
// Applies the changes that others have made. Returns false if one concerns an unweighed entry, so
// that a restart is due.
bool backlog_weighing_revise(struct broker_backlog *self);
void backlog_counter_take(struct backlog_counter *counter, uint64_t ordinal, size_t size);
// Called when the backlog has acknowledged `count` messages of the entry.
void backlog_counter_record_ack(struct backlog_counter *counter, uint64_t ordinal, uint32_t count,
                                bool is_finished);

// checkpoint.c
void backlog_checkpoint_init(struct broker_backlog *self);
// Returns true if the cursor has to be stored before a message is taken.
bool backlog_checkpoint_load(struct broker_backlog *self, bool is_new);
void backlog_checkpoint_save(struct broker_backlog *self);  // gives the numbers to the cursor
void backlog_checkpoint_advance(struct broker_backlog *self);
void backlog_checkpoint_end(struct broker_backlog *self);
uint32_t backlog_failures_of(const struct broker_backlog *self, struct backlog_key key);
void backlog_failures_forget(struct broker_backlog *self, struct backlog_key key);

// horizon.c
void backlog_horizon_init(struct broker_backlog *self);
void backlog_horizon_advance(struct broker_backlog *self);

// marks.c
void backlog_mark_forget(struct broker_backlog *self, struct broker_backlog_id id);
void backlog_marks_end(struct broker_backlog *self);
size_t backlog_marks_stored_count(const struct broker_backlog *self);  // so many are encoded
void backlog_marks_encode(const struct broker_backlog *self, struct rt_arena *arena,
                          struct proto_ml_number *numbers);
// Ignores a number that is no mark.
void backlog_mark_decode(struct broker_backlog *self, const struct proto_ml_number *number);

// settling.c
// Acknowledges `count` messages of a batch, from the key's on.
void backlog_ack_in_batch(struct broker_backlog *self, struct backlog_key key, uint32_t count);

// intake.c
void backlog_intake_init(struct broker_backlog *self);
void backlog_intake_add(struct broker_backlog *self, const struct broker_delivery *delivery);
bool backlog_intake_is_full(const struct broker_backlog *self);
void backlog_intake_release(struct broker_backlog *self);  // gives its entries back
void backlog_intake_end(struct broker_backlog *self);

// urgent.c
void backlog_urgent_add(struct broker_backlog *self, uint64_t ordinal);
void backlog_urgent_add_if_marked(struct broker_backlog *self, uint64_t ordinal,
                                  const struct broker_entry_facts *facts);
// Whether an urgent message goes before the oldest one. Sets `head`, unless it is being read.
bool backlog_urgent_overtakes(struct broker_backlog *self, uint64_t oldest);
void backlog_urgent_take(struct broker_backlog *self);
void backlog_urgent_release(struct broker_backlog *self);  // frees the entries that were read

// rereading.c
void backlog_rereading_end(struct broker_backlog *self);
void backlog_fetch_in_batch(struct broker_backlog *self, uint64_t ordinal,
                            struct broker_backlog_id id, struct broker_backlog_op *op);

// stream.c
void backlog_stream_advance(struct broker_backlog *self);
// Raises `below_start` in a later turn, if the log start has risen.
void backlog_stream_locate_start(struct broker_backlog *self);

// appending.c
void backlog_appends_init(struct broker_backlog *self);
void backlog_appends_advance(struct broker_backlog *self);
void backlog_appends_end(struct broker_backlog *self);

#endif
