// Proves that no other broker has loaded a topic. Loop: its log's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_PROOF_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_PROOF_H

#include "broker/storage/log/managed.h"

enum { MANAGED_PROOF_INTERVAL_MS = 100 };

// Rewrites the record unchanged, which fails if this broker no longer owns the topic.
void managed_ledger_rewrite(struct managed_ledger *ledger, struct managed_op *op,
                            managed_op_done_fn *done);
// Like managed_ledger_rewrite, for requests that clients can repeat at will: the writes are
// MANAGED_PROOF_INTERVAL_MS apart, and each serves all calls before it. The log has to stay open.
void managed_ledger_prove_ownership(struct managed_ledger *ledger, struct managed_op *op,
                                    managed_op_done_fn *done);

#endif
