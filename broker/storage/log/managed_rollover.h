// Starts a new ledger on request, for a writer that wants to delete the entries written so far.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_ROLLOVER_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_ROLLOVER_H

#include "broker/storage/log/managed.h"

// Marks the current ledger as full. Later appends go to the next one, unless the metadata service
// is slow.
void managed_ledger_roll(struct managed_ledger *ledger);
// Whether the current ledger, or else a new one, has an ack quorum of `count` and that many
// writable bookies.
bool managed_ledger_can_have_acks(const struct managed_ledger *ledger, unsigned count);
// Makes the next append go to a ledger with at least this ack quorum, replacing a current ledger
// with a smaller one. If no such ledger can be created, the pending appends fail. Later ledgers
// have the quorum too, until there are too few bookies for it.
void managed_ledger_demand_acks(struct managed_ledger *ledger, unsigned count);
// Sets the shape, preference and isolation of later ledgers. If the preference or the isolation has
// changed, the current ledger counts as full.
void managed_ledger_set_replication(struct managed_ledger *ledger,
                                    const struct ledger_recipe *wanted);

#endif
