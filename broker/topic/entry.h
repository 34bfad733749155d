// Where a replicated entry comes from, and the hash of an entry's key. Pure.
#ifndef GEMINGA_BROKER_TOPIC_ENTRY_H
#define GEMINGA_BROKER_TOPIC_ENTRY_H

#include "broker/forms/entry_facts.h"
#include "proto/pulsar/managed_ledger.h"

// For an entry that another cluster has replicated: its position in the source topic. `metadata` is
// that of the message. Returns false if the replicator did not name it, as older ones do.
bool broker_entry_source(struct rt_bytes metadata, struct proto_ml_position *source);
// The same, with the date of the source's ledger (broker/storage/log/ledger_dates.h); 0: none is
// named.
bool broker_entry_dated_source(struct rt_bytes metadata, struct proto_ml_position *source,
                               uint64_t *ledger_ms);

// Returns the hash of the entry's ordering key or partition key. Without a key it is a hash of
// producer name and sequence id. For a batch only the metadata of the whole entry counts.
uint32_t broker_entry_hash(const struct broker_entry_facts *facts);

#endif
