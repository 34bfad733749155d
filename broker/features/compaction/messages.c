#include "broker/features/compaction/messages.h"

#include <assert.h>
#include <string.h>

#include "broker/forms/form.h"

// Stands for a removed message: the size of its metadata, then payload_size 0 and compacted_out.
#define PLACEHOLDER RT_BYTES_LITERAL("\0\0\0\4\x18\0\x20\1")

// READING

size_t broker_remaining_messages(struct rt_bytes metadata, uint64_t words[BROKER_REMAINING_WORDS]) {
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    size_t count = 0, size = 0;
    memset(words, 0, BROKER_REMAINING_WORDS * sizeof(*words));
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_NUM_MESSAGES) size = (size_t)item.value;
        if (item.number != PROTO_METADATA_COMPACTED_INDEXES || item.wire != PROTO_PB_VARINT)
            continue;
        if (item.value >= BROKER_REMAINING_WORDS * UINT64_C(64)) return 0;
        words[item.value / 64] |= UINT64_C(1) << item.value % 64;
        count++;
    }
    return count && size <= BROKER_REMAINING_WORDS * UINT64_C(64) ? (size + 63) / 64 : 0;
}

// WRITING

static rt_err batch_write(struct broker_entry_messages *self, const bool *kept, bool keeps_indexes,
                          struct rt_buf *out) {
    struct proto_pulsar_metadata metadata;
    struct rt_buf plain = {0}, compressed = {0};
    struct rt_writer w = rt_writer_into(out);
    int32_t *indexes = rt_arena_zero(&self->arena, self->count, sizeof(*indexes));
    size_t count = 0;
    assert(self->form == BROKER_ENTRY_BATCH);
    rt_err err = proto_pb_decode(&proto_pulsar_metadata_message, self->parts.metadata, &self->arena,
                                 &metadata);
    if (err) return err;
    for (uint32_t i = 0; i < self->count; i++) {
        if (kept[i]) indexes[count++] = (int32_t)i;
        if (kept[i] || keeps_indexes)
            rt_buf_append(&plain, kept[i] ? self->items[i].encoded : PLACEHOLDER);
    }
    struct rt_bytes payload = rt_buf_bytes(&plain);
    metadata.uncompressed_size = (uint32_t)payload.size;
    metadata.has_uncompressed_size = true;
    metadata.compacted_batch_indexes = indexes;
    metadata.compacted_batch_indexes_count = keeps_indexes ? count : 0;
    if (!keeps_indexes) metadata.num_messages_in_batch = (int32_t)count;
    if (broker_payload_compress(self->compression, payload, &compressed))
        payload = rt_buf_bytes(&compressed);
    else if (self->compression)
        metadata.has_compression = false;
    rt_buf_append(out, broker_entry_prefix(&self->parts));
    proto_pulsar_entry_encode(&metadata, payload, &w);
    rt_buf_append(out, payload);
    rt_buf_fini(&plain);
    rt_buf_fini(&compressed);
    return RT_OK;
}

rt_err broker_entry_messages_write(struct broker_entry_messages *self, const bool *kept,
                                   struct rt_buf *out) {
    return batch_write(self, kept, true, out);
}

bool broker_entry_pack(struct rt_bytes entry, uint32_t skipped, struct rt_buf *out) {
    struct broker_entry_messages messages = {.plain_max = BROKER_FORM_PLAIN_MAX,
                                             .count_max = BROKER_FORM_RECORDS_MAX};
    uint32_t left = 1;
    if (!broker_entry_messages_read(&messages, entry) && messages.form == BROKER_ENTRY_BATCH) {
        bool *kept = rt_arena_zero(&messages.arena, messages.count, sizeof(*kept));
        left = 0;
        for (uint32_t i = skipped; i < messages.count; i++) {
            kept[i] = !messages.items[i].is_removed;
            left += kept[i];
        }
        if (left && left < messages.count)
            RT_IGNORE(batch_write(&messages, kept, false, out));  // then it stays whole
    }
    broker_entry_messages_fini(&messages);
    return left > 0;
}

// COMPACTED LEDGERS

void broker_compacted_encode(struct proto_ml_position position, int32_t partition,
                             struct rt_bytes message, struct rt_buf *out) {
    const struct proto_pulsar_id id = {.ledger_id = (uint64_t)position.ledger,
                                       .entry_id = (uint64_t)position.entry,
                                       .partition = partition,
                                       .has_partition = true};
    struct rt_writer w = rt_writer_into(out);
    rt_write_be32(&w, (uint32_t)proto_pb_size(&proto_pulsar_id_message, &id));
    proto_pb_encode(&proto_pulsar_id_message, &id, &w);
    rt_write_be32(&w, (uint32_t)message.size);
    rt_write_bytes(&w, message);
}

rt_err broker_compacted_decode(struct rt_bytes bytes, struct proto_ml_position *position,
                               struct rt_bytes *message) {
    struct rt_reader r = rt_reader_over(bytes);
    struct rt_reader id = rt_reader_over(rt_read_bytes(&r, rt_read_be32(&r)));
    struct proto_pb_item item;
    enum { LEDGER_ID = 1, ENTRY_ID = 2 };
    *position = (struct proto_ml_position){-1, -1};
    while (proto_pb_next(&id, &item)) {
        if (item.number == LEDGER_ID) position->ledger = (int64_t)item.value;
        if (item.number == ENTRY_ID) position->entry = (int64_t)item.value;
    }
    *message = rt_read_bytes(&r, rt_read_be32(&r));
    bool is_valid = !rt_reader_failed(&r) && !rt_reader_failed(&id) && position->ledger >= 0 &&
                    position->entry >= 0;
    return is_valid ? RT_OK : RT_ECORRUPT;
}
