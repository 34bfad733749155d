// Advances ids and offsets in a cluster that was rolled back to a cut, by a restore or by the
// promotion of a standby. They continue beyond all values that the lost cluster can have used.
// Pure.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_JUMP_H
#define GEMINGA_BROKER_STORAGE_BACKUP_JUMP_H

#include "broker/records/recovery.h"
#include "proto/pulsar/managed_ledger.h"

// Returns for how many seconds the lost cluster may have kept running after the cut.
int64_t backup_jump_seconds(uint64_t cut_ms, uint64_t now_ms);
// Raises the offsets of a topic, or the transaction ids of a coordinator's log.
void backup_jump_topic(struct rt_bytes path, struct proto_ml_info *info, int64_t seconds,
                       struct rt_arena *arena);
uint64_t backup_jump_ledger(uint64_t next, int64_t seconds);
// `first_ledger` is above the ledgers of the cut.
struct broker_recovery backup_jump_recovery(struct broker_recovery earlier, int64_t seconds,
                                            int64_t now_ms, int64_t first_ledger);

// The node, below the ledgers' root, whose sequential children give the ids from `next` on.
struct backup_counter {
    const char *path, *parent;  // `parent` is NULL if it is the root
    int32_t creates;
};
struct backup_counter backup_counter_of(uint64_t next, struct rt_arena *arena);

#endif
