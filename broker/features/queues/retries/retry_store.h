// Keeps the table of a subscription's retries in its side log.
//
// One record is written at a time, with all items that have changed since the one before. When most
// of the log is outdated, the records also repeat all other items, and older records are trimmed.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_STORE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_STORE_H

#include "broker/features/queues/retries/retry_table.h"
#include "broker/features/queues/shared/side_log.h"
#include "broker/topic/subscription.h"

struct retry_store;
struct retry_store_events {
    // Called when the item matches the log: it was just stored, or the replay has ended.
    void (*settled)(struct retry_store *store, struct retry_item *item);
};

struct retry_store {
    const struct retry_store_events *events;
    struct broker_subscription *subscription;
    struct retry_table *table;
    bool is_ready;                // all replayed items are settled
    bool is_failing;              // the last append has failed
    struct broker_side_log *log;  // private from here
    uint64_t settling;            // after the replay: the next item to be settled; 0: none
    struct broker_ordinal_set changed, writing;
    bool is_writing;
    uint64_t weight;  // states in the log since the last snapshot began
    // Where a snapshot continues: `snapshot_next` now, `snapshot_after` once the current record is
    // written. 0 if no snapshot is under way, or that record ends it.
    uint64_t snapshot_next, snapshot_after;
    struct proto_ml_position snapshot_start;  // its first record; ledger -1: not stored yet
    struct retry_trimming *trimming;          // NULL: no snapshot waits for the cursor
    struct rt_flush run;
    struct rt_timer pause;
};

// Fills the table from the log. `table` is empty.
void retry_store_open(struct retry_store *store, struct broker_subscription *subscription,
                      struct retry_table *table, const struct retry_store_events *events);
// Writes the changes that are left. No event follows.
void retry_store_close(struct retry_store *store);
// Deletes the log of a subscription whose store is not open.
void retry_store_delete(const struct broker_subscription *subscription);
// Marks the item of this entry for storing.
void retry_store_mark_changed(struct retry_store *store, uint64_t ordinal);

#endif
