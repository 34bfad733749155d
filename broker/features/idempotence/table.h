// The idempotent producers of a partition, each with its epoch and its last batches. Pure.
#ifndef GEMINGA_BROKER_FEATURES_IDEMPOTENCE_TABLE_H
#define GEMINGA_BROKER_FEATURES_IDEMPOTENCE_TABLE_H

#include "broker/features/idempotence/sequenced.h"
#include "proto/pulsar/managed_ledger.h"
#include "runtime/hash.h"
#include "runtime/list.h"

enum {
    BROKER_IDEMPOTENT_BATCHES = 5,  // as many as a client has in flight
    BROKER_IDEMPOTENT_PRODUCERS_MAX = 10000,
    BROKER_IDEMPOTENT_EXPIRY_MS = 24 * 3600 * 1000
};

struct broker_idempotent {
    int64_t id;
    uint64_t written_ms;  // wall clock
    int16_t epoch;
    bool is_elsewhere;  // its newest batch is a copy, and later ones may be lost with that cluster
    uint8_t batch_count;  // 0: its first batch is being stored
    struct broker_sequence_range batches[BROKER_IDEMPOTENT_BATCHES];  // the newest first
    // The transaction of the newest batch, and its first offset, which is -1 if that batch is in
    // none.
    struct broker_txn_id txn;
    int64_t txn_offset;

    // Batches that are being stored. They have one epoch, and end before `pending_end`.
    uint32_t pending;
    int32_t pending_end;
    int16_t pending_epoch;
    struct rt_list link;
    UT_hash_handle hh;
};

struct broker_idempotents {
    struct broker_idempotent *by_id;
    struct rt_list by_age;  // those with a stored batch, the least recent writer first
    // A batch below this offset predates a recovery, which may have lost the batches after it.
    int64_t offset_floor;
};

void broker_idempotents_init(struct broker_idempotents *table);
void broker_idempotents_clear(struct broker_idempotents *table);  // no batch is pending

// Sets the verdict. With BROKER_SEQUENCE_NEXT the batch is pending until one of the next two calls.
void broker_idempotents_admit(struct broker_idempotents *table, struct broker_sequenced *batch);
void broker_idempotents_confirm(struct broker_idempotents *table,
                                const struct broker_sequenced *batch, uint64_t now_ms);
// Takes back a pending batch that was not stored. It must be its producer's newest one, or the
// later ones must fail, too.
void broker_idempotents_undo_admit(struct broker_idempotents *table,
                                   const struct broker_sequenced *batch);
// Takes a batch that was found in the log, whatever its numbers are.
void broker_idempotents_replay(struct broker_idempotents *table,
                               const struct broker_sequenced *batch, uint64_t written_ms);
// Forgets the producers that have expired, and the oldest ones beyond the limit.
void broker_idempotents_expire(struct broker_idempotents *table, uint64_t now_ms);
// Forgets the producers that have not written since this time.
void broker_idempotents_forget_idle(struct broker_idempotents *table, uint64_t since_ms);
bool broker_idempotents_have(const struct broker_idempotents *table, int64_t id);
size_t broker_idempotents_count(const struct broker_idempotents *table);

// A snapshot has one numeric cursor property for each producer with a stored batch (table.c).
struct proto_ml_number *broker_idempotents_save(const struct broker_idempotents *table,
                                                struct rt_arena *arena, size_t *count);
// Returns false, and adds nothing, if the number is malformed or its producer is known.
bool broker_idempotents_load(struct broker_idempotents *table,
                             const struct proto_ml_number *number);

#endif
