// What transactions have acknowledged on one subscription and not committed yet: conflicts between
// them, and what may be delivered. Pure: knows nothing of logs and cursors.
//
// Entries are named by their ordinals. A conflict refuses a whole request.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_HELD_ACKS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_HELD_ACKS_H

#include "broker/features/transactions/ack_record.h"
#include "broker/features/transactions/inquiry.h"
#include "broker/storage/log/acks.h"

// An entry, or some messages of a batch, that one transaction has acknowledged.
struct broker_held_ack {
    struct broker_held_ack *next;   // of the transaction
    struct broker_held_ack *other;  // of the same entry, by another request
    uint64_t ordinal;
    uint32_t messages;  // of the batch; 0: not known
    size_t word_count;  // 0: the whole entry
    uint64_t words[];   // one bit for each message that it has not acknowledged
};

// All acknowledgements of an entry.
struct broker_held_entry {
    uint64_t ordinal;
    UT_hash_handle hh;
    struct broker_held_ack *acks;
};

struct broker_acking_txn {
    struct broker_txn_id id;
    UT_hash_handle hh;  // in the order of their first acknowledgements
    struct broker_held_ack *acks;
    // The transaction has acknowledged everything up to here; ordinal 0: it has not.
    struct broker_held_ack *upto;
    struct broker_txn_age age;
    struct broker_ack_ending *ending;  // its end is being stored (pending_acks.c); NULL: no
};

struct broker_held_acks {
    struct broker_acking_txn *txns;     // uthash by id
    struct broker_held_entry *entries;  // uthash by ordinal
    // The one transaction that has a cumulative acknowledgement; NULL: none.
    struct broker_acking_txn *cumulative;
    struct broker_batch_acks *left;  // result of the latest broker_held_acks_cover_entry
};

void broker_held_acks_fini(struct broker_held_acks *self);
struct broker_acking_txn *broker_held_acks_find(const struct broker_held_acks *self,
                                                const struct broker_txn_id *id);

// One acknowledgement of a request, with the ordinal of its entry, or 0 if the entry was trimmed.
struct broker_ack_request {
    uint64_t ordinal;
    const uint64_t *words;
    size_t word_count;
    uint32_t messages;  // of the batch; 0: not known
};
// Holds the acknowledgements for the transaction. Returns false, and changes nothing, if one of
// them conflicts with `acks`, which are committed, or with another transaction.
bool broker_held_acks_add(struct broker_held_acks *self, const struct broker_acks *acks,
                          const struct broker_txn_id *id, const struct broker_ack_request *requests,
                          size_t count);
// Like broker_held_acks_add, for a cumulative acknowledgement.
bool broker_held_acks_add_upto(struct broker_held_acks *self, const struct broker_acks *acks,
                               const struct broker_txn_id *id,
                               const struct broker_ack_request *request);
// Forgets the transaction.
void broker_held_acks_drop(struct broker_held_acks *self, struct broker_acking_txn *txn);

// Returns whether transactions hold the whole entry. On input, *left has the batch's messages that
// are not acknowledged outside of transactions, or is NULL for all. If some of them are held, *left
// is set to the rest, which is valid until the next call.
bool broker_held_acks_cover_entry(struct broker_held_acks *self, uint64_t ordinal,
                                  const struct broker_batch_acks **left);

#endif
