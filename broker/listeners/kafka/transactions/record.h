// The state of a transactional id, and its record in the log. Pure.
//
//   EMPTY, COMMITTED, ABORTED --a member is added--> OPEN --the outcome--> COMMITTED, ABORTED
//   OPEN --an abort, or a new producer--> ABORTING --the outcome--> ABORTED, seldom COMMITTED
//   COMMITTED, ABORTED --a new producer--> EMPTY
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_RECORD_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_RECORD_H

#include "broker/service/attach/transactions.h"
#include "runtime/arena.h"

enum { KAFKA_TXN_MEMBERS_MAX = 20000, KAFKA_TXN_MEMBER_BYTES_MAX = 1536 << 10 };

// These values are stored, so they must not change.
enum kafka_txn_status {
    KAFKA_STATUS_EMPTY,
    KAFKA_STATUS_OPEN,
    KAFKA_STATUS_ABORTING,
    KAFKA_STATUS_COMMITTED,
    KAFKA_STATUS_ABORTED
};

// The participants of a transaction: full names of partitions, and names of groups with a prefix.
struct kafka_txn_members {
    struct rt_bytes *items;  // ascending, each once
    size_t count;
};

struct kafka_txn_producer {
    int64_t id;  // -1: none
    int16_t epoch;
};

struct kafka_txn_record {
    struct kafka_txn_producer producer;
    struct kafka_txn_producer former;  // has asked for this epoch, ended a transaction or timed out
    enum kafka_txn_status status;
    int32_t timeout_ms;
    uint64_t began_ms, changed_ms;  // since 1970
    struct broker_txn_id txn;       // unless the status is EMPTY
    struct kafka_txn_members members;
};

static inline bool kafka_txn_lacks_outcome(const struct kafka_txn_record *record) {
    return record->status == KAFKA_STATUS_OPEN || record->status == KAFKA_STATUS_ABORTING;
}

void kafka_txn_record_encode(const struct kafka_txn_record *record, struct rt_buf *out);
// The members are copied into the arena. Fails with RT_ECORRUPT if the bytes are invalid.
rt_err kafka_txn_record_decode(struct rt_bytes bytes, struct rt_arena *arena,
                               struct kafka_txn_record *record);

struct rt_bytes kafka_txn_group_member(struct rt_bytes group, struct rt_arena *arena);
bool kafka_txn_member_is_group(struct rt_bytes member, struct rt_bytes *group);
void kafka_txn_members_sort(struct kafka_txn_members *members);  // also removes repetitions
bool kafka_txn_members_include(struct kafka_txn_members all, struct kafka_txn_members some);
// The result borrows the names. Returns false if it exceeds the limits.
bool kafka_txn_members_unite(struct kafka_txn_members *all, struct kafka_txn_members more,
                             struct rt_arena *arena);

#endif
