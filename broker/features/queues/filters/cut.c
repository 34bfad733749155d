#include "broker/features/queues/filters/cut.h"

#include <assert.h>

#include "broker/features/queues/filters/masks.h"

enum { UNCOMPRESSED_MAX = 4096 };  // a smaller payload is not worth compressing

// Lists the messages that a compaction has left, if the cut batch has placeholders.
static void kept_indexes_write(const struct broker_entry_messages *batch, const uint64_t *layout,
                               struct rt_writer *fields) {
    for (uint32_t i = 0, place = 0; i < batch->count; i++) {
        if (!filter_mask_has(layout, i)) continue;
        if (!batch->items[i].is_removed)
            broker_field_write_number(fields, PROTO_METADATA_COMPACTED_INDEXES, place);
        place++;
    }
}

// Encodes the new batch into `out`. Appends to `fields`, which already has the other new metadata
// fields.
static rt_err batch_encode(const struct broker_entry_messages *batch, struct rt_bytes plain,
                           uint32_t count, struct rt_buf *fields, struct rt_buf *out) {
    struct rt_buf compressed = {0};
    struct rt_writer w = rt_writer_into(fields);
    struct proto_pulsar_entry parts = batch->parts;
    assert(batch->form == BROKER_ENTRY_BATCH);
    parts.payload = plain;
    if (plain.size > UNCOMPRESSED_MAX &&
        broker_payload_compress(batch->compression, parts.payload, &compressed)) {
        parts.payload = rt_buf_bytes(&compressed);
        broker_field_write_number(&w, PROTO_METADATA_COMPRESSION, batch->compression);
    }
    broker_field_write_number(&w, PROTO_METADATA_UNCOMPRESSED_SIZE, plain.size);
    broker_field_write_number(&w, PROTO_METADATA_NUM_MESSAGES, count);
    const struct broker_entry_edit edit = {
        .dropped_fields = BROKER_METADATA_BIT(PROTO_METADATA_COMPRESSION) |
                          BROKER_METADATA_BIT(PROTO_METADATA_UNCOMPRESSED_SIZE) |
                          BROKER_METADATA_BIT(PROTO_METADATA_NUM_MESSAGES) |
                          BROKER_METADATA_BIT(PROTO_METADATA_COMPACTED_INDEXES),
        .fields = rt_buf_bytes(fields)};
    rt_buf_clear(out);
    rt_err err = broker_entry_edit(&parts, &edit, out);
    rt_buf_fini(&compressed);
    return err;
}

rt_err filter_cut_batch(const struct broker_entry_messages *batch, const uint64_t *layout,
                        struct rt_buf *out) {
    struct rt_buf plain = {0}, fields = {0};
    struct rt_writer w = rt_writer_into(&fields);
    bool has_placeholders = false;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (!filter_mask_has(layout, i)) continue;
        rt_buf_append(&plain, batch->items[i].encoded);
        has_placeholders |= batch->items[i].is_removed;
    }
    if (has_placeholders) kept_indexes_write(batch, layout, &w);
    rt_err err = batch_encode(batch, rt_buf_bytes(&plain), filter_mask_size(layout, batch->count),
                              &fields, out);
    rt_buf_fini(&plain);
    rt_buf_fini(&fields);
    return err;
}

// Returns the size of a padded batch: `count` + 1 if possible. The extra filler's bit distinguishes
// its `ack_set` from that of a cut batch.
static uint32_t padded_count(uint32_t count) {
    return count + (count < FILTER_MESSAGES_MAX);
}

rt_err filter_pad_batch(const struct broker_entry_messages *batch, const uint64_t *shown,
                        struct rt_buf *out) {
    static const uint8_t filler[] = {
        0, 0, 0, 4, PROTO_SINGLE_PAYLOAD_SIZE << 3, 0, PROTO_SINGLE_COMPACTED_OUT << 3, 1};
    struct rt_buf plain = {0}, fields = {0};
    uint32_t count = padded_count(batch->count);
    for (uint32_t i = 0; i < count; i++) {
        bool is_shown = i < batch->count && filter_mask_has(shown, i);
        rt_buf_append(&plain,
                      is_shown ? batch->items[i].encoded : RT_BYTES(filler, sizeof(filler)));
    }
    rt_err err = batch_encode(batch, rt_buf_bytes(&plain), count, &fields, out);
    rt_buf_fini(&plain);
    rt_buf_fini(&fields);
    return err;
}
