#include <assert.h>

#include "proto/pulsar/pulsar.h"
#include "runtime/digest/crc32c.h"

// An entry without these magics begins with its metadata's size, whose upper 16 bits never equal
// them.
enum { MAGIC_SUM = 0x0e01, MAGIC_BROKER = 0x0e02, MAGIC_SIZE = 2 };

static bool magic_skip_if_present(struct rt_reader *r, struct rt_bytes bytes, unsigned magic) {
    size_t at = bytes.size - rt_reader_left(r);
    if (rt_reader_left(r) < MAGIC_SIZE) return false;
    if (((unsigned)bytes.data[at] << 8 | bytes.data[at + 1]) != magic) return false;
    (void)rt_read_be16(r);
    return true;
}

static struct rt_bytes size_prefixed_bytes_read(struct rt_reader *r) {
    uint32_t size = rt_read_be32(r);
    if (size > rt_reader_left(r)) rt_reader_fail(r);
    return rt_reader_failed(r) ? (struct rt_bytes){0} : rt_read_bytes(r, size);
}

static struct rt_bytes rest_of(const struct rt_reader *r, struct rt_bytes bytes) {
    return rt_bytes_skip(bytes, bytes.size - rt_reader_left(r));
}

rt_err proto_pulsar_entry_decode(struct rt_bytes bytes, struct proto_pulsar_entry *entry) {
    struct rt_reader r = rt_reader_over(bytes);
    *entry = (struct proto_pulsar_entry){0};
    if (magic_skip_if_present(&r, bytes, MAGIC_BROKER))
        entry->broker_metadata = size_prefixed_bytes_read(&r);
    if (rt_reader_failed(&r)) return RT_EPROTO;
    entry->message = rest_of(&r, bytes);
    entry->has_checksum = magic_skip_if_present(&r, bytes, MAGIC_SUM);
    if (entry->has_checksum) entry->checksum = rt_read_be32(&r);
    if (rt_reader_failed(&r)) return RT_EPROTO;
    entry->summed = rest_of(&r, bytes);
    entry->metadata = size_prefixed_bytes_read(&r);
    if (rt_reader_failed(&r)) return RT_EPROTO;
    entry->payload = rest_of(&r, bytes);
    return RT_OK;
}

bool proto_pulsar_entry_is_intact(const struct proto_pulsar_entry *entry) {
    return !entry->has_checksum || rt_crc32c(0, entry->summed) == entry->checksum;
}

uint32_t proto_pulsar_entry_crc32c(const struct proto_pulsar_entry *entry) {
    struct rt_bytes head = RT_BYTES(entry->message.data, entry->message.size - entry->summed.size);
    assert(entry->has_checksum);
    return rt_crc32c_join(rt_crc32c(0, head), entry->checksum, entry->summed.size);
}

static uint32_t entry_checksum_compute(const struct proto_pulsar_metadata *metadata, size_t size,
                                       struct rt_bytes payload) {
    struct rt_buf head = {0};
    struct rt_writer w = rt_writer_into(&head);
    rt_write_be32(&w, (uint32_t)size);
    proto_pb_encode(&proto_pulsar_metadata_message, metadata, &w);
    uint32_t crc = rt_crc32c(rt_crc32c(0, rt_buf_bytes(&head)), payload);
    rt_buf_fini(&head);
    return crc;
}

void proto_pulsar_entry_encode(const struct proto_pulsar_metadata *metadata,
                               struct rt_bytes payload, struct rt_writer *w) {
    size_t size = proto_pb_size(&proto_pulsar_metadata_message, metadata);
    assert(size <= UINT32_MAX);
    rt_write_be16(w, MAGIC_SUM);
    rt_write_be32(w, entry_checksum_compute(metadata, size, payload));
    rt_write_be32(w, (uint32_t)size);
    proto_pb_encode(&proto_pulsar_metadata_message, metadata, w);
}

void proto_pulsar_entry_head_encode(struct rt_bytes metadata, struct rt_bytes payload,
                                    struct rt_writer *w) {
    uint32_t size = (uint32_t)metadata.size;
    uint8_t size_bytes[] = {(uint8_t)(size >> 24), (uint8_t)(size >> 16), (uint8_t)(size >> 8),
                            (uint8_t)size};
    assert(metadata.size <= UINT32_MAX);
    uint32_t crc = rt_crc32c(0, RT_BYTES(size_bytes, sizeof(size_bytes)));
    rt_write_be16(w, MAGIC_SUM);
    rt_write_be32(w, rt_crc32c(rt_crc32c(crc, metadata), payload));
    rt_write_be32(w, size);
    rt_write_bytes(w, metadata);
}

void proto_pulsar_checksum_encode(struct rt_bytes summed, struct rt_writer *w) {
    rt_write_be16(w, MAGIC_SUM);
    rt_write_be32(w, rt_crc32c(0, summed));
}

bool proto_pulsar_batch_next(struct rt_reader *r, struct rt_arena *arena,
                             struct proto_pulsar_single_metadata *metadata,
                             struct rt_bytes *payload) {
    if (rt_reader_left(r) == 0) return false;
    struct rt_bytes head = size_prefixed_bytes_read(r);
    if (rt_reader_failed(r)) return false;
    rt_err err = proto_pb_decode(&proto_pulsar_single_metadata_message, head, arena, metadata);
    if (err || metadata->payload_size < 0 || (size_t)metadata->payload_size > rt_reader_left(r)) {
        rt_reader_fail(r);
        return false;
    }
    *payload = rt_read_bytes(r, (size_t)metadata->payload_size);
    return true;
}
