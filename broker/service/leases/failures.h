// Counts the failed deliveries of messages, and stores them with the cursor's position. The cursor
// property "geminga.failures.OFFSET" describes a run of messages in one entry. Its value is 256
// times their count, plus their failures. Runs beyond a limit are not stored, so those messages get
// extra deliveries. Runs of finished messages of the compacted ledger are always stored.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_FAILURES_H
#define GEMINGA_BROKER_SERVICE_LEASES_FAILURES_H

#include "broker/service/leases/table.h"
#include "broker/storage/log/cursor.h"

// The stored runs whose entries have not reached the table yet.
struct lease_failures {
    struct broker_lease_run *runs;
    size_t count, next;
};

void lease_failures_load(struct lease_failures *failures, const struct managed_cursor *cursor);
void lease_failures_fini(struct lease_failures *failures);
// Restores the entry's failure counts, and drops the stored runs of earlier entries.
void lease_failures_restore(struct lease_failures *failures, struct lease_entry *entry);
void lease_failures_store(const struct lease_failures *failures, const struct lease_table *table,
                          struct managed_cursor *cursor);
void lease_failures_erase(struct managed_cursor *cursor);

#endif
