// Keeps a topic's record within what the metadata service can store and a broker can read.
//
// A record above half of the limit is compressed. Above MANAGED_RECORD_FULL_PERCENT it gets no more
// ledgers and no other large addition. The rest is for the small changes that loading, closing and
// trimming need.
//
// Loop: the managed ledger's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_RECORD_ROOM_H
#define GEMINGA_BROKER_STORAGE_LOG_RECORD_ROOM_H

#include "broker/storage/log/managed.h"

enum { MANAGED_RECORD_LARGE_PERCENT = 50, MANAGED_RECORD_FULL_PERCENT = 90 };

// Returns the percentage of the size limit that the record used at the last change, or would have
// used.
unsigned managed_ledger_record_percent(const struct managed_ledger *ledger);

// INTERNAL: encodes the draft, replacing the content of `stored`. Fails with RT_ETOOBIG if the
// draft is too large to be written.
rt_err managed_draft_encode(const struct managed_draft *draft, struct rt_buf *stored);

#endif
