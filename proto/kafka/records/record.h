// The records within a batch (batch.h), once they are expanded. Pure.
//
// A RECORD is: size of the rest, an unused byte, timestamp delta, offset delta, key, value, number
// of headers, and name and value of each header. Numbers are zigzag varints. Keys, values and names
// have their size in front, which is -1 for null.
#ifndef GEMINGA_PROTO_KAFKA_RECORDS_RECORD_H
#define GEMINGA_PROTO_KAFKA_RECORDS_RECORD_H

#include "runtime/bytes.h"

// In both structs null is `data` NULL, and empty bytes have a pointer.
struct proto_kafka_record {
    int64_t timestamp_delta;
    int32_t offset_delta;
    uint32_t header_count;
    struct rt_bytes key, value;
    struct rt_bytes headers;  // encoded, without their number
    struct rt_bytes encoded;  // the whole record; only set by decoding
};

struct proto_kafka_record_header {
    struct rt_bytes name, value;  // a name is never null, and may repeat
};

// Both return false at the end, and at malformed bytes, which rt_reader_failed reports. The headers
// of a decoded record are well-formed.
bool proto_kafka_record_next(struct rt_reader *records, struct proto_kafka_record *record);
bool proto_kafka_record_header_next(struct rt_reader *headers,
                                    struct proto_kafka_record_header *header);

void proto_kafka_record_encode(const struct proto_kafka_record *record, struct rt_buf *out);
void proto_kafka_record_header_encode(struct proto_kafka_record_header header, struct rt_buf *out);

#endif
