// A batch of an idempotent Kafka producer, and the partition's verdict on it. Pure.
#ifndef GEMINGA_BROKER_FEATURES_IDEMPOTENCE_SEQUENCED_H
#define GEMINGA_BROKER_FEATURES_IDEMPOTENCE_SEQUENCED_H

#include "broker/types/messaging.h"

enum broker_sequence_verdict {
    BROKER_SEQUENCE_NEXT,       // it is stored, unless something else speaks against it
    BROKER_SEQUENCE_DUPLICATE,  // it was stored before
    BROKER_SEQUENCE_UNDECIDED,  // the verdict depends on batches that are being stored
    BROKER_SEQUENCE_TOO_EARLY,  // the batch in front of it has failed, and will come again
    BROKER_SEQUENCE_OUT_OF_ORDER,
    BROKER_SEQUENCE_OLD_EPOCH
};

struct broker_sequence_range {
    int32_t first;  // the sequence number of the first record
    uint32_t count;
    int64_t offset;     // of the first record, once it is stored
    int64_t timestamp;  // the largest one
};

struct broker_sequenced {
    int64_t producer_id;
    int16_t epoch;
    // Set if the connection's previous batch for this partition ended right before this one.
    bool is_sequel;
    bool has_txn;
    unsigned acks_min;  // the ack quorum that its ledger needs; up to 1: any
    struct broker_txn_id txn;
    struct broker_sequence_range range;  // a duplicate gets that of its original
    enum broker_sequence_verdict verdict;
};

// Returns the sequence number `count` records after `sequence`. After INT32_MAX comes 0.
static inline int32_t broker_sequence_add(int32_t sequence, uint32_t count) {
    return (int32_t)(((uint32_t)sequence + count) & INT32_MAX);
}

#endif
