// The transactions of the active cluster of which a standby's topic has messages, but not the end.
// After a forced promotion they may be torn. They are kept in memory only. Pure.
#ifndef GEMINGA_BROKER_PARTS_STANDBY_TORN_H
#define GEMINGA_BROKER_PARTS_STANDBY_TORN_H

#include "broker/messaging.h"
#include "runtime/bytes.h"

// Zero is empty.
struct torn_txns {
    struct rt_buf ids;  // struct broker_txn_id, oldest first
};

void torn_txns_begin(struct torn_txns *self, struct broker_txn_id id);  // forgets old ones
void torn_txns_end(struct torn_txns *self, struct broker_txn_id id);
// Appends " MOST/LEAST" for each.
void torn_txns_print(const struct torn_txns *self, struct rt_buf *text);
void torn_txns_clear(struct torn_txns *self);

#endif
