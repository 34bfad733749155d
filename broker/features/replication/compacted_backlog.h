// The compacted messages that a replicator must send when it starts at the beginning of its topic:
// those of the compacted ledger up to the position of its cursor. They are sent before the log, and
// the cursor stores how far the other cluster has confirmed them. A compaction meanwhile removes
// only messages whose newer values lie after the cursor.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_COMPACTED_BACKLOG_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_COMPACTED_BACKLOG_H

#include "broker/topic/topic.h"

// A cursor with this numeric property has a compacted backlog. -1 means that none of it is
// confirmed.
#define REPLICATION_COMPACTED_LEDGER "geminga.sentCompactedLedger"

struct replication_compacted_backlog {
    bool is_open;
    uint64_t done;                       // of the cursor; an operator who moves it ends the backlog
    struct proto_ml_position confirmed;  // ledger -1: nothing
    struct proto_ml_position read;       // the last message that was read; ledger -1: none
};

// `restarts` means that the cursor was reset. If it is at the beginning, the backlog has to be sent
// again.
void replication_compacted_open(struct replication_compacted_backlog *self,
                                struct broker_subscription *cursor, bool restarts);
void replication_compacted_confirm(struct replication_compacted_backlog *self,
                                   struct broker_subscription *cursor,
                                   struct proto_ml_position position);
void replication_compacted_close(struct replication_compacted_backlog *self,
                                 struct broker_subscription *cursor);

// Starts a read. Fails with RT_ENOTFOUND if all has been read, and with RT_EAGAIN if the compacted
// ledger is not open.
rt_err replication_compacted_read(const struct replication_compacted_backlog *self,
                                  const struct broker_subscription *cursor,
                                  struct managed_read *read, managed_read_done_fn *done);
// After a successful read, drops the entries that will come from the log. The others get the
// ordinal 0.
void replication_compacted_apply_read(struct replication_compacted_backlog *self,
                                      const struct broker_subscription *cursor,
                                      struct managed_read *read);

#endif
