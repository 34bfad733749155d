// The state of a transaction buffer: the transactions of a topic, and up to where readers may read.
// Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_BUFFER_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_BUFFER_H

#include "broker/features/features.h"
#include "broker/features/transactions/inquiry.h"
#include "broker/features/transactions/snapshots.h"
#include "broker/features/transactions/stats.h"
#include "broker/features/transactions/transactions.h"
#include "broker/storage/log/readers/scan.h"

enum { BROKER_TXN_COMMIT_MARKER = 21, BROKER_TXN_ABORT_MARKER = 22 };

enum broker_txn_state { BROKER_TXN_OPEN, BROKER_TXN_COMMITTED, BROKER_TXN_ABORTED };

// The prefix of a terminated topic's properties that say how transactions ended.
// "coordinator:number" follows it, and the value is "commit" or "abort".
#define BROKER_TXN_OUTCOME_KEY "geminga.transaction."
// The topic property with a position at which no transaction was open (preparation.c).
#define BROKER_TXN_START_KEY "geminga.transactions"
// The property with the last ledger that was restored from another installation. Local coordinators
// reuse that installation's transaction ids, so restored ids get BROKER_TXN_FOREIGN, a bit that no
// coordinator's number has.
#define BROKER_TXN_RESTORED_KEY "geminga.restoredUpTo"
#define BROKER_TXN_FOREIGN (UINT64_C(1) << 62)

struct broker_txn_marker;
struct broker_txn_call;

struct broker_txn {
    struct broker_txn_id id;
    UT_hash_handle hh;
    enum broker_txn_state state;
    uint64_t first;  // ordinal of its first message; 0: none was stored
    uint64_t end;    // ordinal of its marker; 0: none was stored
    // Ordinal of its earlier abort marker, if a late message has reopened it since a load; 0: none.
    uint64_t former_abort;
    unsigned sends;                    // messages that are being stored
    struct broker_txn_marker *marker;  // is being stored; NULL: none
    struct broker_txn_age age;
    struct rt_list link;  // in `open`, once a message was stored
};

struct broker_txn_buffer {
    struct broker_feature feature;
    struct broker_txn *items;  // uthash by id
    // Open transactions in the order of their first messages.
    struct rt_list open;
    struct broker_txn_watermark *watermarks;  // uthash by coordinator
    // By coordinator: the highest transaction that was committed on this topic, and the highest
    // that was committed and then forgotten. An unknown transaction up to `highest_forgotten` may
    // have been committed. If a late message reopened it, its abort would hide the committed
    // messages.
    struct broker_txn_watermark *highest_committed, *highest_forgotten;
    bool has_doubts;  // a message waits until its coordinator says that its transaction is open
    // All markers from this ordinal on are known; 0: none. A transaction with earlier messages may
    // have been aborted. replay.c checks that before such a message is delivered.
    uint64_t known_from;
    int64_t restored_last;  // BROKER_TXN_RESTORED_KEY; -1: none
    // Requests that wait until it is known which transactions are open.
    struct rt_list waiting;
    bool is_closing;
    struct rt_timer inquiry;
    uint64_t reported;  // `held_from` when it was last logged that the topic stands still
    // PREPARATION (preparation.c)
    bool is_taken_over;           // readers wait: Apache's brokers may have left transactions open
    bool is_wanted;               // there are, or were, messages of transactions
    bool is_known;                // no open transactions are missing
    bool is_complete;             // no aborted transactions are missing either
    bool is_prepared;             // messages of transactions may be stored
    bool is_busy;                 // one of the operations below is under way
    bool has_start, moves_start;  // the topic's record says where a replay begins; it is to move
    bool was_searched, has_put;   // for the former snapshot; a new one was stored
    bool needs_aborts;            // a reader waits for the former snapshot
    unsigned searches;            // that have failed
    struct rt_buf start;          // value of the topic's property
    uint64_t saved;               // ordinal where a replay begins
    struct managed_op op;
    struct broker_txn_call *call;  // a snapshot is being read or written; NULL: none is
    unsigned changes;              // transactions that have ended since the latest snapshot
    uint64_t put_ns, snapshot_ms;
    struct broker_own_segments segments;
    bool knows_segments;          // no others are stored
    uint64_t segmented_from;      // first marker of the latest snapshot; 0: that has no segments
    struct rt_timer preparation;  // tries again to store the position
    uint64_t committed, aborted;  // since the topic was loaded
    // REPLAY
    uint64_t replay_began_ms, replayed_ms;
    uint64_t from, next, end;  // the range of ordinals being read; next 0: no read
    bool has_damage;           // an entry of this range was passed by, which was logged
    uint64_t damaged;          // highest ordinal that any replay has passed by; 0: none
    uint64_t unread;           // the same, with entries that are lost for good
    // outcomes.c, uthash by id. `sought`: transactions whose marker this replay looks for.
    // `unknown`: those whose marker no replay has found.
    struct broker_txn_unended *sought, *unknown;
    struct rt_buf gaps;  // outcomes.c: ranges of unread entries that may come back
    char detail[48];     // of the latest reason why a subscription is blocked
    struct managed_scan scan;
    struct rt_timer retry;
    // Called when an awaited step has ended; points to broker_txn_buffer_advance.
    void (*advance)(struct broker_txn_buffer *self);
};

static inline struct broker_txn_id broker_txn_id_of(const struct broker_txn_buffer *self,
                                                    const struct managed_entry *entry,
                                                    const struct broker_entry_facts *facts) {
    struct broker_txn_id id = facts->txn;
    if (entry->position.ledger <= self->restored_last) id.most |= BROKER_TXN_FOREIGN;
    return id;
}

struct broker_txn_buffer *broker_txn_buffer_new(void);
void broker_txn_buffer_free(struct broker_txn_buffer *self);

// Returns NULL if it is not known.
struct broker_txn *broker_txn_find(const struct broker_txn_buffer *self,
                                   const struct broker_txn_id *id);
// Adds an open transaction if it is not known.
struct broker_txn *broker_txn_get_or_add(struct broker_txn_buffer *self,
                                         const struct broker_txn_id *id);
// Forgets the transaction if nothing depends on it.
void broker_txn_maybe_forget(struct broker_txn_buffer *self, struct broker_txn *txn);
// Called when a message of the transaction was stored.
void broker_txn_record_message(struct broker_txn_buffer *self, struct broker_txn *txn,
                               uint64_t ordinal);
// Called when a marker was stored.
void broker_txn_record_end(struct broker_txn_buffer *self, struct broker_txn *txn, bool commits,
                           uint64_t ordinal);
// Updates the last position that readers may read.
void broker_txn_buffer_update(struct broker_txn_buffer *self);
// Forgets transactions whose markers were trimmed.
void broker_txn_buffer_on_trimmed(struct broker_txn_buffer *self);

// Whether the coordinator has forgotten the transaction, so that it has ended everywhere.
bool broker_txn_is_over(const struct broker_txn_watermark *marks, const struct broker_txn_id *id);
void broker_txn_watermark_raise(struct broker_txn_watermark **marks, uint64_t coordinator,
                                int64_t low);
void broker_txn_watermarks_free(struct broker_txn_watermark **marks);

void broker_txn_replay_init(struct broker_txn_buffer *self);
// preparation.c
void broker_txn_preparation_init(struct broker_txn_buffer *self);
// Begins the next operation that the buffer needs, unless one is under way.
void broker_txn_buffer_advance(struct broker_txn_buffer *self);
// Reads the stored snapshot, because a reader has to know which old transactions were aborted.
// Returns false if it was already read or cannot exist; the log has the same information.
bool broker_txn_buffer_seek_snapshot(struct broker_txn_buffer *self);
// Called when the topic closes. Stops waiting for the snapshot topic.
void broker_txn_preparation_end(struct broker_txn_buffer *self);
// Reads where the replay starts. Returns false if the topic never had transactions on Geminga.
bool broker_txn_start_read(const struct broker_topic *topic, uint64_t *start);
// Reads the highest committed transactions from the property that broker_txn_start_read reads.
void broker_txn_highest_committed_read(struct broker_txn_buffer *self);
// Removes the snapshot of a topic that is being deleted.
void broker_txn_snapshot_remove(const struct broker_txn_buffer *self);

// replay.c: reads the outcome of transactions from the log, beginning at the ordinal `first`.
// Dispatch waits until `advance` was called.
void broker_txn_replay(struct broker_txn_buffer *self, uint64_t first);
// Returns false unless this property of a terminated topic has the outcome of a transaction.
bool broker_txn_outcome_read(const struct proto_ml_property *property, struct broker_txn_id *id,
                             bool *commits);

// outcomes.c: called when a replay has read a message of a transaction that has no known marker.
void broker_txn_outcome_seek(struct broker_txn_buffer *self, const struct broker_txn_id *id,
                             uint64_t ordinal);
void broker_txn_outcome_found(struct broker_txn_buffer *self, const struct broker_txn_id *id);
// Stops seeking the markers of local transactions that began after the last unreadable entry.
void broker_txn_outcomes_narrow(struct broker_txn_buffer *self);
// Called when the replay has ended. The outcomes that it still looks for become unknown.
void broker_txn_outcomes_give_up(struct broker_txn_buffer *self);
void broker_txn_outcomes_clear(struct broker_txn_buffer *self);
// Records that a replay has skipped these entries, which may become readable later.
void broker_txn_gap_add(struct broker_txn_buffer *self, uint64_t first, uint64_t last);
bool broker_txn_gap_has(const struct broker_txn_buffer *self, uint64_t ordinal);
// Called when this entry of a gap is readable again. Reduces the known range, so that the rest of
// the gap is replayed.
void broker_txn_gap_reopen(struct broker_txn_buffer *self, uint64_t ordinal);
// Returns the ordinal of the transaction's first message if its outcome is unknown, or 0.
uint64_t broker_txn_outcome_unknown_from(const struct broker_txn_buffer *self,
                                         const struct broker_txn_id *id);
// Returns the ordinal up to which all messages have a known outcome.
uint64_t broker_txn_outcomes_known_upto(const struct broker_txn_buffer *self);

// ending.c
void broker_txn_buffer_end(struct broker_txn_buffer *self, struct broker_txn_end *end);
// Handles requests that have waited for a replay.
void broker_txn_ends_resume(struct broker_txn_buffer *self);
// Called on topic close.
void broker_txn_ends_fail(struct broker_txn_buffer *self);

#endif
