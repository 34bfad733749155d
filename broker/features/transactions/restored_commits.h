// The transactions that were committing when the restored backup was taken. Their coordinators do
// not know them any more, but other topics may have their commit markers. Pure.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_RESTORED_COMMITS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_RESTORED_COMMITS_H

#include "broker/forms/entry_facts.h"
#include "proto/pulsar/managed_ledger.h"

// A topic property with "COORDINATOR/NUMBER/LEDGER:0;" for each such transaction. LEDGER is the
// topic's last ledger at that time, since later ledgers may reuse the ids.
#define BROKER_TXN_COMMITS_KEY "geminga.restoredCommits"

void broker_txn_restored_commit_write(struct broker_txn_id id, int64_t last_ledger,
                                      struct rt_buf *out);
// `ledger` is the one with the first message of the transaction.
bool broker_txn_is_restored_commit(const struct proto_ml_info *info, struct broker_txn_id id,
                                   int64_t ledger);

#endif
