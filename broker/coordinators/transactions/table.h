// The transactions of one coordinator that have not ended, and the outcome of those that ended
// recently. Pure.
//
//   OPEN --END_TXN--> COMMITTING --all participants have answered--> COMMITTED, forgotten
//        --END_TXN or time-out--> ABORTING --all participants have answered--> ABORTED, forgotten
//
// Each change is a record of the coordinator's log and is applied after the record was stored, in
// the order of the log. A replay of the log applies the same records, so it gives the same table.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_TABLE_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_TABLE_H

#include "broker/coordinators/transactions/log_record.h"
#include "runtime/hash.h"
#include "runtime/list.h"

// Where a record is in the log: the ordinal of its entry, and its index if the entry is a batch.
struct txn_place {
    uint64_t ordinal;
    uint32_t index, size;  // size 0: the entry has only this record
};

// A topic to which the transaction has published, or a subscription on which it has acknowledged.
struct txn_participant {
    UT_hash_handle hh;
    const char *topic, *subscription;  // subscription NULL: the topic
    char key[];                        // both, each ended by NUL
};

struct txn {
    uint64_t sequence;
    UT_hash_handle hh;
    struct rt_list link;  // in txn_table.order
    enum txn_status status;
    uint64_t start_ms, timeout_ms;         // wall clock; duration
    char *owner;                           // role of the client; NULL: any client may use it
    struct txn_participant *participants;  // uthash by key
    struct txn_place *places;              // its records in the log
    size_t place_count, place_capacity;
    uint64_t client;      // see struct txn_outcome
    struct txn_run *run;  // what the coordinator does for it; freed by the coordinator
};

// How a transaction ended.
struct txn_outcome {
    uint64_t sequence, ended_ms;
    UT_hash_handle hh;
    enum txn_status status;  // TXN_COMMITTED or TXN_ABORTED
    uint64_t client;         // connection whose client knows that it has ended; 0: none
    char *owner;
};

struct txn_table {
    struct txn *items;             // uthash by sequence
    struct rt_list order;          // struct txn, ascending by sequence
    uint64_t next;                 // sequence of the next transaction
    struct txn_outcome *outcomes;  // uthash by sequence, oldest first
};

void txn_table_init(struct txn_table *table);
void txn_table_fini(struct txn_table *table);

struct txn *txn_table_find(const struct txn_table *table, uint64_t sequence);
// Applies a record. Returns its transaction, or NULL if the record is not needed: its transaction
// is unknown, because it has ended before, or has another outcome already. The caller ends a
// transaction that is COMMITTED or ABORTED.
struct txn *txn_table_apply(struct txn_table *table, const struct txn_record *record,
                            struct txn_place place);
// Whether the topic, or its subscription if that is not NULL, takes part in the transaction.
bool txn_has_participant(const struct txn *txn, struct rt_bytes topic,
                         const struct rt_bytes *subscription);
// Forgets the transaction and remembers its outcome.
void txn_table_end(struct txn_table *table, struct txn *txn, uint64_t now_ms);

// Returns how the transaction ended; NULL: it does not exist, or ended more than some minutes ago.
const struct txn_outcome *txn_table_outcome(const struct txn_table *table, uint64_t sequence);

// Returns the sequence number up to which all transactions have ended, or -1 if none has.
// Participants get it as an unsigned number and compare it as a signed one.
int64_t txn_table_low_watermark(const struct txn_table *table);

#endif
