// Producer deduplication: the highest sequence id sent and stored for each producer name. If a
// producer sends a message again because it does not know whether it was stored, the message is not
// stored twice. See docs/protocols/pulsar-broker.md, 6.4. Pure.
//
// The sequence ids of a producer increase. An entry is a duplicate if its id is not above `sent`,
// the highest id that was passed to the managed ledger. `stored` is the highest id that is stored.
// After a failed write, `sent` returns to `stored` once no write is pending.
//
// A batch is identified by its last message. If only some messages of a batch are stored already,
// the whole batch is stored, since no message may be lost.
//
// Tied pieces of a split batch (broker/topic/pieces.h) are duplicates if their batch is a
// duplicate. For a partly stored batch, the number of stored pieces is kept.
//
// All chunks of a message have the same id. Only the last chunk counts.
//
// Replicators (pulsar.repl.A-->B) send entries of many producers, but in the order of the source
// topic. For them, source positions replace sequence ids, and are stored as two numbers. A restored
// or reinstalled source reuses positions. So an entry is a duplicate only if, in addition, neither
// its publish time nor its ledger's creation time (which only Geminga sends) is newer than those of
// all stored entries. A newer entry restarts the count at its position. Entries in gaps
// (source_gaps.h) are not duplicates either, nor are those behind the last entry that this topic is
// known to have of the replicator's present log (source_ledgers.h).
//
// Producer names use memory for as long as they are known. Above the limits, names without
// connected producers are forgotten, the least recently used first.
#ifndef GEMINGA_BROKER_FEATURES_DEDUP_DEDUP_TABLE_H
#define GEMINGA_BROKER_FEATURES_DEDUP_DEDUP_TABLE_H

#include "broker/features/dedup/source_gaps.h"
#include "broker/features/dedup/source_ledgers.h"
#include "broker/topic/pieces.h"
#include "proto/pulsar/pulsar.h"
#include "runtime/hash.h"

// The times of a replicated entry, or the latest of several, by the source's wall clock. 0 means
// none.
struct broker_source_dates {
    uint64_t ledger_ms, publish_ms;
};

// What is known of a replicator besides its positions.
struct broker_dedup_source {
    struct broker_source_dates sent, stored, former;
    struct broker_source_gaps gaps;
    struct broker_source_ledgers ledgers;
    struct proto_ml_position matched;       // is_matched: later entries of this connection are new
    struct broker_source_history history;   // the last that it has told
    struct broker_source_history resuming;  // that of the first message of its connection
    struct proto_ml_position resumed;       // is_continuous: it has left nothing out since this one
    bool is_matched;
    bool tells_history;      // so entries without one are not the first of a connection
    bool has_reported_loss;  // for the caller
    bool is_undated;         // loaded from a snapshot without dates
    // Set if the replicator's next entry directly follows one that this topic has. Cleared when the
    // replicator connects.
    bool is_continuous;
    bool has_new_gap;  // which no snapshot has; reset by the caller
    bool has_new_log;  // it has begun again at a lower position; reset by the caller
};

// State of a producer name.
struct broker_dedup_producer {
    UT_hash_handle hh;
    int64_t sent, stored;  // highest sequence ids; -1: none
    // For a replicator: the source topic's ledger ids for `sent` and `stored`. Otherwise 0.
    int64_t sent_ledger, stored_ledger;
    int64_t former, former_ledger;       // `sent` and `sent_ledger` before the last entry
    struct broker_dedup_source *source;  // NULL: it has sent no positions
    uint32_t split_batch, split_stored;  // checksum and stored pieces of the unfinished batch
    unsigned users;                      // connected producers; it is not freed while there are any
    unsigned pending;                    // entries that are being written
    bool has_failed;                     // a write has failed, and others are still pending
    uint64_t used_ms;
    size_t name_size;
    char name[];
};

struct broker_dedup_table {
    struct broker_dedup_producer *senders;  // uthash, least recently used first
    size_t name_bytes;                      // total size of all names
};

// The sequence ids of an entry. Java clients store the highest id of a batch in the entry's
// metadata. For batches of other clients, such as C++ and Python, the ids of the single messages
// are read.
//
// An entry that another cluster has replicated is identified by its position in the source topic:
// `ledger` and, as its sequence id, the entry id. The name of its producer may exist in both
// clusters.
struct broker_sequence_ids {
    struct rt_bytes producer;  // is_replicated: the source cluster
    int64_t ledger, first, last;
    struct broker_source_dates dates;
    struct broker_source_history history;
    struct broker_piece_mark piece;
    bool is_counted;  // false: a marker, or an entry that was published without deduplication
    bool is_partial;  // a chunk, but not the last one
    bool is_replicated;
    bool is_stand_in;  // a marker that is counted (broker/topic/marker_entry.h)
    bool is_moved;     // producer and ids are those of its mark (move_mark.h)
};
rt_err broker_sequence_ids_of(struct rt_bytes entry, struct broker_sequence_ids *sequence_ids);

void broker_dedup_table_fini(struct broker_dedup_table *sequences);  // no name may be in use
// Forgets all sequence ids, and all names that are not in use.
void broker_dedup_table_clear(struct broker_dedup_table *sequences);
void broker_dedup_table_keep_always_on(struct broker_dedup_table *sequences);  // forgets others

struct broker_dedup_producer *broker_dedup_producer_find(const struct broker_dedup_table *sequences,
                                                         struct rt_bytes name);
// Returns the state of a name, and creates it if necessary. It is valid until
// broker_dedup_producer_drop.
struct broker_dedup_producer *broker_dedup_producer_hold(struct broker_dedup_table *sequences,
                                                         struct rt_bytes name);
void broker_dedup_producer_drop(struct broker_dedup_table *sequences,
                                struct broker_dedup_producer *sender, uint64_t now_ms);

// Called when a replicator connects. `log` is its description of its log, or empty.
void broker_dedup_producer_connect(struct broker_dedup_producer *sender, struct rt_bytes log);
// Returns false if the entry is a duplicate. Otherwise it counts as pending until
// broker_dedup_producer_complete.
bool broker_dedup_producer_admit(struct broker_dedup_producer *sender,
                                 const struct broker_sequence_ids *sequence_ids);
// Like broker_dedup_producer_admit, for a tied piece of a split batch other than the last. `whole`
// has the last piece's ids.
bool broker_dedup_producer_admit_split(struct broker_dedup_producer *sender,
                                       const struct broker_sequence_ids *sequence_ids,
                                       const struct broker_sequence_ids *whole);
void broker_dedup_producer_complete(struct broker_dedup_producer *sender,
                                    const struct broker_sequence_ids *sequence_ids, bool is_stored);
// Returns whether this topic has lost messages that it had confirmed, and that the replicator can
// still resend.
bool broker_dedup_producer_lacks_messages(const struct broker_dedup_producer *sender);
// Takes back the entry of the last call of broker_dedup_producer_admit, which will not be stored
// now.
void broker_dedup_producer_undo_admit(struct broker_dedup_producer *sender);
// Records the sequence id of a stored entry that was never pending.
void broker_dedup_producer_restore(struct broker_dedup_producer *sender,
                                   const struct broker_sequence_ids *sequence_ids);
// Like broker_dedup_producer_restore, for the producer name in the entry.
void broker_dedup_table_restore(struct broker_dedup_table *sequences,
                                const struct broker_sequence_ids *sequence_ids, uint64_t now_ms);

// Forgets names that are not in use: the least recently used ones above `count_max`, and all that
// were last used before `since_ms`.
void broker_dedup_table_limit(struct broker_dedup_table *sequences, size_t count_max,
                              uint64_t since_ms);
// Whether the name is that of a replicator of another cluster.
bool broker_dedup_is_replicator(struct rt_bytes name);
// Whether the name is deduplicated whatever the policies say.
bool broker_dedup_is_always_on(struct rt_bytes name);
// Conversion to and from the properties of the dedup cursor. The result is allocated in `arena` and
// borrows the names.
const struct proto_ml_number *broker_dedup_table_save(const struct broker_dedup_table *sequences,
                                                      struct rt_arena *arena, size_t *count);
void broker_dedup_table_load(struct broker_dedup_table *sequences,
                             const struct proto_ml_number *numbers, size_t count, uint64_t now_ms);
// Call this after loading. Snapshots of Apache's brokers and of earlier releases have no dates, so
// their entries are assumed to be stored before `wall_ms`.
void broker_dedup_table_fill_dates(struct broker_dedup_table *sequences, uint64_t wall_ms);

#endif
