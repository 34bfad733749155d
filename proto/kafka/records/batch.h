// Kafka's record batches, magic 2. Compression is left to the caller. Pure.
//
// A BATCH is, big-endian:
//    0  base offset, 8 bytes          27  base timestamp, 8
//    8  size of the rest, 4           35  largest timestamp, 8
//   12  leader epoch, 4               43  producer id, 8
//   16  magic, 1                      51  producer epoch, 2
//   17  CRC32C of the rest, 4         53  base sequence, 4
//   21  attributes, 2                 57  number of records, 4
//   23  last offset delta, 4          61  the records (record.h), which may be compressed
#ifndef GEMINGA_PROTO_KAFKA_RECORDS_BATCH_H
#define GEMINGA_PROTO_KAFKA_RECORDS_BATCH_H

#include "proto/kafka/records/record.h"

enum {
    PROTO_KAFKA_BATCH_HEAD_SIZE = 61,
    PROTO_KAFKA_GAP_BATCH_SIZE = 78,
    PROTO_KAFKA_ABSENT = -1,  // no producer id, epoch, sequence or timestamp
};

enum proto_kafka_compression {
    PROTO_KAFKA_UNCOMPRESSED,
    PROTO_KAFKA_GZIP,
    PROTO_KAFKA_SNAPPY,
    PROTO_KAFKA_LZ4,
    PROTO_KAFKA_ZSTD,
};

// Attributes.
enum {
    PROTO_KAFKA_BATCH_COMPRESSION = 7,       // a mask
    PROTO_KAFKA_BATCH_APPEND_TIME = 1 << 3,  // all records have the largest timestamp
    PROTO_KAFKA_BATCH_TRANSACTIONAL = 1 << 4,
    PROTO_KAFKA_BATCH_CONTROL = 1 << 5,
    PROTO_KAFKA_BATCH_DELETE_HORIZON = 1 << 6,
};

struct proto_kafka_batch {
    int64_t base_offset, base_timestamp, max_timestamp, producer_id;
    int32_t leader_epoch, last_offset_delta, base_sequence;
    int32_t count;  // less than last_offset_delta + 1 after a compaction
    int16_t producer_epoch;
    uint16_t attributes;
    struct rt_bytes records;
    // The CRC32C that `records` have if the batch is intact. It lets the other fields change
    // without a pass over the records.
    uint32_t records_crc;
};

// Removes the first batch from `rest`, and reads only its head. Fails with RT_EUNSUPPORTED if it
// has another magic, and with RT_ECORRUPT if it is cut short.
rt_err proto_kafka_batch_decode(struct rt_bytes *rest, struct proto_kafka_batch *batch);
bool proto_kafka_batch_is_intact(const struct proto_kafka_batch *batch);
// Writes the bytes in front of the records.
void proto_kafka_batch_head_encode(const struct proto_kafka_batch *batch,
                                   uint8_t head[PROTO_KAFKA_BATCH_HEAD_SIZE]);
void proto_kafka_batch_head_append(const struct proto_kafka_batch *batch, struct rt_buf *out);
// Removes producer id, epoch, sequence and the transactional attribute.
void proto_kafka_batch_clear_producer(struct proto_kafka_batch *batch);
// Sets `records` and `records_crc`.
void proto_kafka_batch_set_records(struct proto_kafka_batch *batch, struct rt_bytes records);
int64_t proto_kafka_batch_timestamp(const struct proto_kafka_batch *batch,
                                    const struct proto_kafka_record *record);

// Appends a batch of at most PROTO_KAFKA_GAP_BATCH_SIZE that moves a consumer to `last_offset` + 1.
// It is an empty batch, or with `is_marker` a commit marker of an unused producer id. Kafka sends
// both kinds. Some clients stall at an empty batch, and others hand a marker to the application.
void proto_kafka_gap_batch_encode(int64_t last_offset, bool is_marker, struct rt_buf *out);

// Appends one uncompressed batch to a buffer.
struct proto_kafka_builder {
    // The batch has no producer at first. Until proto_kafka_builder_end the caller may change the
    // fields of the producer and the attributes, and raise last_offset_delta.
    struct proto_kafka_batch batch;
    struct rt_buf *out;
    size_t start;
};

struct proto_kafka_builder proto_kafka_builder_begin(struct rt_buf *out, int64_t base_offset);
// Offset deltas must ascend. The record's timestamp_delta is ignored.
void proto_kafka_builder_add(struct proto_kafka_builder *builder, int64_t timestamp,
                             struct proto_kafka_record record);
void proto_kafka_builder_end(struct proto_kafka_builder *builder);

#endif
