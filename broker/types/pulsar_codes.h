// Conversions between the core's types and those of Pulsar's protocol. Pulsar's listener uses them,
// and so does broker/service where it speaks that protocol to other brokers. Pure.
#ifndef GEMINGA_BROKER_TYPES_PULSAR_CODES_H
#define GEMINGA_BROKER_TYPES_PULSAR_CODES_H

#include "broker/types/messaging.h"
#include "broker/types/refusal.h"
#include "proto/pulsar/pulsar.h"

// The property that names a compacted ledger, in a compactor's ACK and in its cursor.
#define BROKER_COMPACTION_NUMBER "CompactedTopicLedger"

// Returns the code that Apache's broker gives for this reason.
enum proto_pulsar_server_error broker_pulsar_error(enum broker_reason reason);
// Returns the reason for a code; the most general one if several reasons share the code.
enum broker_reason broker_pulsar_reason(enum proto_pulsar_server_error error);

// The argument comes from a decoded command, so it is one of the enum's values.
enum broker_subscription_type broker_pulsar_subscription_type(
    enum proto_pulsar_subscription_type type);
enum broker_access_mode broker_pulsar_access_mode(enum proto_pulsar_access_mode mode);

// The result borrows the ack_set of `id`.
static inline struct broker_entry_id broker_pulsar_entry_id(const struct proto_pulsar_id *id) {
    return (struct broker_entry_id){
        .position = {(int64_t)id->ledger_id, (int64_t)id->entry_id},
        .unacked = (const uint64_t *)id->ack_set,
        .unacked_words = id->ack_set_count,
        .batch_index = id->has_batch_index && id->batch_index > 0 ? (uint32_t)id->batch_index : 0,
        .batch_size = id->batch_size > 0 ? (uint32_t)id->batch_size : 0};
}

#endif
