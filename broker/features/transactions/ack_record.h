// Records of the log of acknowledgements within transactions (PendingAckMetadataEntry):
// docs/protocols/pulsar-transactions.md, 6.2. Pure.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_RECORD_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_RECORD_H

#include "broker/topic/entry.h"

enum broker_ack_op { BROKER_ACK_OP_ACK = 1, BROKER_ACK_OP_COMMIT, BROKER_ACK_OP_ABORT };

// An acknowledged entry, or some messages of a batch.
struct broker_acked_entry {
    struct proto_ml_position position;
    const uint64_t *words;  // one bit for each message that is not acknowledged
    size_t word_count;      // 0: the whole entry
    uint32_t batch_size;    // 0: the whole entry
};

struct broker_ack_record {
    enum broker_ack_op op;
    bool is_cumulative;
    struct broker_txn_id id;
    const struct broker_acked_entry *entries;
    size_t count;
};

void broker_ack_record_encode(const struct broker_ack_record *record, struct rt_buf *out);

// An entry of the log has one record, or several that were written together.
struct broker_ack_records {
    struct rt_reader reader;
    bool is_batch, is_done;
};
struct broker_ack_records broker_ack_records_of(struct rt_bytes entry);
// Returns RT_ENOTFOUND after the last record. Fails with RT_EPROTO if a record is malformed.
rt_err broker_ack_records_next(struct broker_ack_records *self, struct rt_arena *arena,
                               struct broker_ack_record *record);

#endif
