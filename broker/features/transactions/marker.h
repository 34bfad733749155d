// The entry that ends a transaction on a topic, as Pulsar's brokers write it:
// docs/protocols/pulsar-transactions.md, 5.3. Pure.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_MARKER_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_MARKER_H

#include "broker/topic/entry.h"

void broker_txn_marker_encode(const struct broker_txn_id *id, bool commits, uint64_t now_ms,
                              struct rt_buf *entry);

#endif
