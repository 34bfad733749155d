// The transactions of the active cluster of which a standby's topic has messages, but not the end.
// After a forced promotion they may be torn. Deduplication stores them with its snapshots, and
// replays the entries behind a snapshot.
#ifndef GEMINGA_BROKER_PARTS_DEDUP_TORN_H
#define GEMINGA_BROKER_PARTS_DEDUP_TORN_H

#include "broker/messaging.h"
#include "proto/pulsar/managed_ledger.h"
#include "runtime/bytes.h"

struct managed_cursor;

// Zero is empty.
struct torn_txns {
    struct rt_buf items;  // oldest first
};

void torn_txns_begin(struct torn_txns *self, struct broker_txn_id id);  // keeps the last 64
// The transaction stays until `write`, which stores its end, has succeeded. NULL: that is stored.
void torn_txns_end(struct torn_txns *self, struct broker_txn_id id, const void *write);
void torn_txns_written(struct torn_txns *self, const void *write, bool has_arrived);
// Appends " MOST/LEAST" for each.
void torn_txns_print(const struct torn_txns *self, struct rt_buf *text);
void torn_txns_clear(struct torn_txns *self);

// Returns the numbers of a snapshot with those of the transactions behind them, and raises `count`.
const struct proto_ml_number *torn_txns_save(const struct torn_txns *self,
                                             const struct proto_ml_number *numbers, size_t *count,
                                             struct rt_arena *arena);
void torn_txns_load(struct torn_txns *self, const struct managed_cursor *cursor);

#endif
