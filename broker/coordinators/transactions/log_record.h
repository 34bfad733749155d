// Records of a transaction coordinator's log, in Pulsar's format
// (docs/protocols/pulsar-broker.md, "Transactions").
//
// An entry of the log is one record, a Protocol Buffers message TransactionMetadataEntry. Or it is
// a batch, as Apache's brokers write it with transactionLogBatchedWriteEnabled: 0x0E01, 0x0001,
// then a message whose repeated field 1 has the records.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_LOG_RECORD_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_LOG_RECORD_H

#include "proto/pulsar/pulsar_commands.h"

enum txn_record_kind {
    TXN_RECORD_NEW,
    TXN_RECORD_ADD_PARTITION,
    TXN_RECORD_ADD_SUBSCRIPTION,
    TXN_RECORD_UPDATE
};

enum txn_status { TXN_OPEN, TXN_COMMITTING, TXN_COMMITTED, TXN_ABORTING, TXN_ABORTED };

struct txn_record {
    uint32_t kind;            // enum txn_record_kind
    uint64_t sequence, most;  // the transaction id; `most` is the number of the coordinator
    uint32_t expected_status, new_status;  // TXN_RECORD_UPDATE: enum txn_status
    const struct rt_bytes *partitions;
    const struct proto_pulsar_txn_subscription *subscriptions;
    size_t partition_count, subscription_count;
    uint64_t timeout_ms, start_ms, modified_ms;  // times since 1970
    uint64_t last_sequence;                      // the highest one that was given out so far
    struct rt_bytes owner;
    bool has_expected_status, has_new_status, has_timeout_ms, has_start_ms, has_modified_ms,
        has_last_sequence, has_owner;
};

void txn_record_encode(const struct txn_record *record, struct rt_buf *out);
// Decodes an entry with one or more records, which are allocated in the arena. Fails with
// RT_EPROTO.
rt_err txn_entry_decode(struct rt_bytes entry, struct rt_arena *arena, struct txn_record **records,
                        size_t *count);

#endif
