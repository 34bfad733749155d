// Durable leases, stored with the cursor's position. The cursor property
// "geminga.lease.FIRST.LAST.HOLDER.FAILURES" describes the unfinished messages from offset FIRST to
// LAST. Its value is the end of their lease in milliseconds since 1970, or 0 if they are free. Runs
// beyond a limit are not stored, so those messages come back early and get extra deliveries.
//
// "geminga.leasesSince" is the earliest holder after the latest reset; a holder is a time
// (terms.h).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_STORED_H
#define GEMINGA_BROKER_SERVICE_LEASES_STORED_H

#include "broker/service/leases/table.h"
#include "broker/storage/log/cursor.h"

// The stored runs whose entries have not reached the table yet.
struct lease_stored {
    struct rt_loop *loop;
    struct lease_stored_run *runs;
    size_t count, next;
};

void lease_stored_load(struct lease_stored *stored, struct rt_loop *loop,
                       const struct managed_cursor *cursor);
void lease_stored_fini(struct lease_stored *stored);
// Restores the entry's leases and failure counts, and drops the stored runs of earlier entries.
void lease_stored_restore(struct lease_stored *stored, struct lease_entry *entry);
// Need not be called when a lease expires or a message is finished, since both follow from what is
// stored.
void lease_stored_save(const struct lease_stored *stored, const struct lease_table *table,
                       struct managed_cursor *cursor);
void lease_stored_erase(struct managed_cursor *cursor);

// Admits a holder. Returns true if the cursor must be stored, or the holder could not settle after
// a crash.
bool lease_stored_admit(struct managed_cursor *cursor, uint64_t holder);
int64_t lease_stored_since(const struct managed_cursor *cursor);  // INT64_MAX: none is admitted
// Returns false if the holder is from before a reset, or from an earlier subscription of this name.
bool lease_stored_admits(const struct managed_cursor *cursor, uint64_t holder);

#endif
