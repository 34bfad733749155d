// Snapshots of transaction buffers as Pulsar's brokers store them, in Avro's binary form:
// docs/protocols/pulsar-transactions.md, 5.5. Pure.
//
// Brokers of both kinds read them when they take over a topic. Fields are in alphabetical order,
// and "?" marks fields that may be null.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_SNAPSHOT_RECORD_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_SNAPSHOT_RECORD_H

#include "broker/topic/entry.h"
#include "runtime/arena.h"

// Text of the Avro schema with which brokers register this record.
extern const char broker_txn_snapshot_schema[];

struct broker_aborted_txn {
    struct broker_txn_id id;
    struct proto_ml_position marker;  // of the abort marker
};

struct broker_txn_snapshot {
    struct rt_bytes topic;
    // Readers may read up to here. Later entries have to be replayed.
    struct proto_ml_position last_readable;
    const struct broker_aborted_txn *aborted;
    size_t count;
};

void broker_txn_snapshot_encode(const struct broker_txn_snapshot *snapshot, struct rt_buf *out);
// RT_EPROTO
rt_err broker_txn_snapshot_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                  struct broker_txn_snapshot *snapshot);

// THE HEAD of a snapshot with Geminga's own segments (own_segments.h). It begins with a snapshot
// that has no transactions and the position -1:-1. Apache's brokers read no further, so they replay
// the whole log. Then follow the version 1 as a byte, `rest`, the number of digests as a varint,
// and their halves in big-endian. A segment is a snapshot with the same position and an empty topic
// name.
struct broker_txn_digest {
    uint64_t high, low;  // the first 16 bytes of the segment's SHA-256
};
struct broker_txn_head {
    struct broker_txn_snapshot rest;  // has the transactions behind the last segment
    const struct broker_txn_digest *digests;
    size_t count;
};
void broker_txn_head_encode(const struct broker_txn_head *head, struct rt_buf *out);
// Fails with RT_EPROTO if the bytes are no valid head, for example a whole snapshot.
rt_err broker_txn_head_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct broker_txn_head *head);

// WITH transactionBufferSegmentedSnapshotEnabled Apache's brokers store aborted transactions in
// segments of a fixed size, and a record that names them.
struct broker_txn_segment {
    struct rt_bytes topic;
    int64_t number;
    struct proto_ml_position last_marker;  // of the last transaction
    const struct broker_txn_id *aborted;
    size_t count;
};
struct broker_txn_segments {
    struct rt_bytes topic;
    struct proto_ml_position last_readable;  // as above
    const int64_t *numbers;
    size_t count;
    const struct broker_txn_id *more;  // aborted ones that are in no segment yet
    size_t more_count;
};
// RT_EPROTO
rt_err broker_txn_segment_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                 struct broker_txn_segment *segment);
rt_err broker_txn_segments_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                  struct broker_txn_segments *segments);

#endif
