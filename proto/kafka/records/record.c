#include "proto/kafka/records/record.h"

// Maximum varint sizes in bytes. Clients refuse longer ones for 32-bit numbers.
enum { INT32_SIZE_MAX = 5, INT64_SIZE_MAX = 10 };

// DECODING. The broker reads every produced record, so this is inlined to keep the reader in
// registers.

RT_ALWAYS_INLINE int64_t signed_of(uint64_t zigzag) {
    return (int64_t)(zigzag >> 1 ^ -(zigzag & 1));
}

RT_ALWAYS_INLINE int64_t number_read(struct rt_reader *r, unsigned size_max) {
    if (__builtin_expect(r->at < r->end && *r->at < 0x80, 1)) return signed_of(*r->at++);
    if (__builtin_expect(rt_reader_left(r) >= 2 && r->at[1] < 0x80, 1)) {
        r->at += 2;
        return signed_of((r->at[-2] & 0x7fU) | (unsigned)r->at[-1] << 7);
    }
    uint64_t bits = 0;
    for (unsigned i = 0; i < size_max && r->at < r->end; i++) {
        uint8_t byte = *r->at++;
        if (i == INT64_SIZE_MAX - 1 && byte > 1) break;
        bits |= (uint64_t)(byte & 0x7f) << 7 * i;
        if (byte < 0x80) return signed_of(bits);
    }
    rt_reader_fail(r);
    return 0;
}

RT_ALWAYS_INLINE uint32_t count_read(struct rt_reader *r) {
    int64_t count = number_read(r, INT32_SIZE_MAX);
    if (count >= 0 && count <= INT32_MAX) return (uint32_t)count;
    rt_reader_fail(r);
    return 0;
}

RT_ALWAYS_INLINE struct rt_bytes nullable_read(struct rt_reader *r) {
    int64_t size = number_read(r, INT32_SIZE_MAX);
    return size == -1 ? RT_BYTES(NULL, 0) : rt_read_bytes(r, (size_t)size);
}

RT_ALWAYS_INLINE struct proto_kafka_record_header header_read(struct rt_reader *r) {
    struct rt_bytes name = rt_read_bytes(r, count_read(r));
    return (struct proto_kafka_record_header){name, nullable_read(r)};
}

bool proto_kafka_record_header_next(struct rt_reader *headers,
                                    struct proto_kafka_record_header *header) {
    if (!rt_reader_left(headers)) return false;
    *header = header_read(headers);
    return !rt_reader_failed(headers);
}

bool proto_kafka_record_next(struct rt_reader *records, struct proto_kafka_record *record) {
    const uint8_t *begin = records->at;
    if (!rt_reader_left(records)) return false;
    struct rt_reader r = rt_reader_over(rt_read_bytes(records, count_read(records)));
    record->encoded = RT_BYTES(begin, (size_t)(records->at - begin));
    (void)rt_read_u8(&r);  // unused
    record->timestamp_delta = number_read(&r, INT64_SIZE_MAX);
    record->offset_delta = (int32_t)count_read(&r);
    record->key = nullable_read(&r);
    record->value = nullable_read(&r);
    record->header_count = count_read(&r);
    record->headers = RT_BYTES(r.at, rt_reader_left(&r));
    for (uint32_t i = 0; i < record->header_count && !rt_reader_failed(&r); i++)
        (void)header_read(&r);
    if (!rt_reader_done(&r)) rt_reader_fail(records);
    return !rt_reader_failed(records);
}

// ENCODING

static size_t number_size(int64_t number) {
    size_t size = 1;
    for (uint64_t rest = (uint64_t)(number < 0 ? ~number : number) >> 6; rest; rest >>= 7) size++;
    return size;
}

// Null takes one byte, like empty.
static size_t nullable_size(struct rt_bytes bytes) {
    return number_size((int64_t)bytes.size) + bytes.size;
}

static void nullable_write(struct rt_writer *w, struct rt_bytes bytes) {
    rt_write_signed_varint(w, bytes.data ? (int64_t)bytes.size : -1);
    if (bytes.data) rt_write_bytes(w, bytes);
}

void proto_kafka_record_encode(const struct proto_kafka_record *record, struct rt_buf *out) {
    size_t size = 1 + number_size(record->timestamp_delta) + number_size(record->offset_delta) +
                  nullable_size(record->key) + nullable_size(record->value) +
                  number_size(record->header_count) + record->headers.size;
    rt_buf_reserve(out, INT64_SIZE_MAX + size);
    struct rt_writer w = rt_writer_over(out->data + out->size, INT64_SIZE_MAX + size);
    rt_write_signed_varint(&w, (int64_t)size);
    rt_write_u8(&w, 0);
    rt_write_signed_varint(&w, record->timestamp_delta);
    rt_write_signed_varint(&w, record->offset_delta);
    nullable_write(&w, record->key);
    nullable_write(&w, record->value);
    rt_write_signed_varint(&w, record->header_count);
    rt_write_bytes(&w, record->headers);
    out->size += w.written;
}

void proto_kafka_record_header_encode(struct proto_kafka_record_header header, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_signed_varint(&w, (int64_t)header.name.size);
    rt_write_bytes(&w, header.name);
    nullable_write(&w, header.value);
}
