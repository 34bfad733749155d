#include "broker/features/transactions/ack_record.h"
#include "broker/storage/log/record_writer.h"

#include "proto/protobuf/protobuf.h"
#include "runtime/mem.h"

struct stored_entry {
    int64_t ledger, entry;
    const int64_t *ack_set;
    size_t ack_set_count;
    int32_t batch_size;
    bool has_batch_size;
};
static const struct proto_pb_field entry_fields[] = {
    PROTO_PB_MUST(struct stored_entry, ledger, 1, "ledgerId", INT64),
    PROTO_PB_MUST(struct stored_entry, entry, 2, "entryId", INT64),
    PROTO_PB_LIST(struct stored_entry, ack_set, ack_set_count, 3, "ack_set", INT64),
    PROTO_PB_MAY(struct stored_entry, batch_size, 4, "batch_size", INT32),
};
static const struct proto_pb_message entry_message =
    PROTO_PB_MESSAGE_OF(struct stored_entry, entry_fields);

struct stored_record {
    int32_t op, ack_type;
    uint64_t least, most;
    const struct stored_entry *entries;
    size_t entry_count;
    bool has_op, has_ack_type;
};
static const struct proto_pb_field record_fields[] = {
    PROTO_PB_MAY(struct stored_record, op, 1, "pending_ack_op", INT32),
    PROTO_PB_MAY(struct stored_record, ack_type, 2, "ack_type", INT32),
    PROTO_PB_ALWAYS(struct stored_record, least, 3, "txnid_least_bits", UINT64),
    PROTO_PB_ALWAYS(struct stored_record, most, 4, "txnid_most_bits", UINT64),
    PROTO_PB_LIST(struct stored_record, entries, entry_count, 5, "pending_ack_metadata", MESSAGE,
                  .message = &entry_message),
};
static const struct proto_pb_message record_message =
    PROTO_PB_MESSAGE_OF(struct stored_record, record_fields);

void broker_ack_record_encode(const struct broker_ack_record *record, struct rt_buf *out) {
    struct stored_entry *entries = rt_alloc_zero(record->count + 1, sizeof(*entries));
    struct rt_writer w = rt_writer_into(out);
    for (size_t i = 0; i < record->count; i++) {
        const struct broker_acked_entry *entry = &record->entries[i];
        entries[i] = (struct stored_entry){.ledger = entry->position.ledger,
                                           .entry = entry->position.entry,
                                           .ack_set = (const int64_t *)entry->words,
                                           .ack_set_count = entry->word_count,
                                           .batch_size = (int32_t)entry->batch_size,
                                           .has_batch_size = !record->is_cumulative};
    }
    const struct stored_record stored = {.op = (int32_t)record->op,
                                         .ack_type = record->is_cumulative,
                                         .least = record->id.least,
                                         .most = record->id.most,
                                         .entries = entries,
                                         .entry_count = record->count,
                                         .has_op = true,
                                         .has_ack_type = true};
    proto_pb_encode(&record_message, &stored, &w);
    rt_free(entries);
}

struct broker_ack_records broker_ack_records_of(struct rt_bytes entry) {
    static const uint8_t head[MANAGED_BATCH_HEAD] = {
        MANAGED_BATCH_MAGIC >> 8, MANAGED_BATCH_MAGIC & 0xff, 0, MANAGED_BATCH_VERSION};
    bool is_batch = rt_bytes_starts_with(entry, RT_BYTES(head, sizeof(head)));
    return (struct broker_ack_records){
        rt_reader_over(is_batch ? rt_bytes_skip(entry, MANAGED_BATCH_HEAD) : entry), is_batch,
        false};
}

static rt_err record_decode(struct rt_bytes bytes, struct rt_arena *arena,
                            struct broker_ack_record *record) {
    struct stored_record stored;
    rt_err err = proto_pb_decode(&record_message, bytes, arena, &stored);
    if (err) return err;
    if (stored.op < BROKER_ACK_OP_ACK || stored.op > BROKER_ACK_OP_ABORT) return RT_EPROTO;
    struct broker_acked_entry *entries =
        rt_arena_zero(arena, stored.entry_count + 1, sizeof(*entries));
    for (size_t i = 0; i < stored.entry_count; i++)
        entries[i] = (struct broker_acked_entry){
            {stored.entries[i].ledger, stored.entries[i].entry},
            (const uint64_t *)stored.entries[i].ack_set,
            stored.entries[i].ack_set_count,
            stored.entries[i].batch_size > 0 ? (uint32_t)stored.entries[i].batch_size : 0};
    *record = (struct broker_ack_record){(enum broker_ack_op)stored.op,
                                         stored.ack_type == 1,
                                         {stored.most, stored.least},
                                         entries,
                                         stored.entry_count};
    return RT_OK;
}

rt_err broker_ack_records_next(struct broker_ack_records *self, struct rt_arena *arena,
                               struct broker_ack_record *record) {
    struct proto_pb_item item;
    if (self->is_done) return RT_ENOTFOUND;
    if (!self->is_batch) {
        self->is_done = true;
        return record_decode(rt_read_bytes(&self->reader, rt_reader_left(&self->reader)), arena,
                             record);
    }
    while (proto_pb_next(&self->reader, &item)) {
        if (item.number == 1 && item.wire == PROTO_PB_LENGTH)
            return record_decode(item.bytes, arena, record);
    }
    self->is_done = true;
    return rt_reader_failed(&self->reader) ? RT_EPROTO : RT_ENOTFOUND;
}
