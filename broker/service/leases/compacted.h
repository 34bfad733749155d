// The messages of the compacted ledger, which a subscription lends before those of its log. They
// have no ordinals, so the cursor stores the offset of the first unfinished entry, and failures.h
// stores which later messages are finished. They are read as by a poll, up to the offset at which
// the cursor begins.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_COMPACTED_H
#define GEMINGA_BROKER_SERVICE_LEASES_COMPACTED_H

#include "broker/service/leases/intake.h"
#include "broker/service/service.h"

// The cursor property that holds this offset. -1 means from the log start on.
#define LEASE_COMPACTED_OFFSET "geminga.compactedOffset"

struct lease_compacted;

// Returns NULL if the cursor has no compacted messages to lend. `wake` is called, in a turn of its
// own, when there is more to do.
struct lease_compacted *lease_compacted_open(struct broker_service *service,
                                             struct lease_intake *intake,
                                             void (*wake)(struct lease_intake *intake));
// Removes the finished entries from the front of the table, and reads on if `wants_more`. Returns
// false when all messages are finished.
bool lease_compacted_advance(struct lease_compacted *self, bool wants_more);
// Whether the next message is too large to be joined. NULL is harmless.
bool lease_compacted_is_stopped(const struct lease_compacted *self);
void lease_compacted_close(struct lease_compacted *self);  // NULL is harmless

#endif
