// What a broker needs to know about an entry, read from its metadata without decoding all of it.
// See docs/protocols/pulsar-wire-behaviour.md, 8.1. Pure.
#ifndef GEMINGA_BROKER_FORMS_ENTRY_FACTS_H
#define GEMINGA_BROKER_FORMS_ENTRY_FACTS_H

#include "broker/types/messaging.h"
#include "proto/pulsar/pulsar.h"

struct broker_entry_facts {
    uint32_t messages;  // number of messages; 1 unless it is a batch
    bool is_batch, is_marker, is_chunk;
    bool needs_conversion;  // its payload is not in Pulsar's form (broker/forms)
    bool has_form_mark;     // it was converted to Pulsar's form before it was stored
    bool is_replicated;     // names the cluster that it came from
    bool has_txn;           // belongs to a transaction here, or is its commit or abort marker
    uint32_t marker;        // marker type, if is_marker
    struct broker_txn_id txn;
    uint64_t publish_ms;    // broker entry metadata's time if present, else the producer's
    uint64_t producer_ms;   // always the producer's
    int64_t deliver_at_ms;  // 0: not delayed
    struct rt_bytes ordering_key, partition_key, producer;
    uint64_t sequence;
    bool has_ordering_key, has_partition_key, is_base64;  // is_base64: of the partition key
    struct proto_pulsar_entry parts;
    bool is_intact;  // set by the caller that has verified the checksum of the entry
    struct broker_sequenced *sequenced;  // set by the caller of a publish; see producer.h
};
// Returns RT_EPROTO if the entry cannot be decoded.
rt_err broker_entry_facts(struct rt_bytes entry, struct broker_entry_facts *facts);
// Returns the broker's time of the entry if it has one, and else the client's `publish_ms`.
uint64_t broker_entry_time(const struct proto_pulsar_entry *entry, uint64_t publish_ms);

#endif
