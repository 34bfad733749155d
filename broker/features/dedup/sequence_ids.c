#include "broker/features/dedup/dedup_table.h"
#include "broker/topic/marker_entry.h"
#include "broker/features/dedup/move_mark.h"
#include "broker/topic/entry.h"
#include "broker/topic/entry_properties.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/codec.h"

// Fields of the entry's own metadata, outside the batch.
struct outside {
    uint64_t compression, plain_size, messages, chunk, chunks;
    bool is_encrypted;
};

// Returns the highest sequence id in a batch, but at least `last`. Stops at data that cannot be
// decoded.
static int64_t batch_last_sequence(struct rt_bytes batch, int64_t last) {
    struct rt_reader r = rt_reader_over(batch);
    while (rt_reader_left(&r)) {
        uint64_t payload_size = 0;
        struct proto_pb_item item;
        struct rt_reader single = rt_reader_over(rt_read_bytes(&r, rt_read_be32(&r)));
        while (proto_pb_next(&single, &item)) {
            if (item.number == PROTO_SINGLE_PAYLOAD_SIZE) payload_size = item.value;
            if (item.number == PROTO_SINGLE_SEQUENCE_ID && (int64_t)item.value > last)
                last = (int64_t)item.value;
        }
        if (rt_reader_failed(&single)) break;
        rt_read_bytes(&r, (size_t)payload_size);
    }
    return last;
}

static int64_t compressed_last_sequence(struct rt_bytes payload, const struct outside *outside,
                                        int64_t last) {
    if (outside->compression >= RT_CODEC_COUNT ||
        outside->plain_size > PROTO_PULSAR_MESSAGE_SIZE_MAX)
        return last;
    size_t size = (size_t)outside->plain_size;
    uint8_t *plain = rt_alloc(size + 1);
    if (!rt_codec_expand((enum rt_codec)outside->compression, payload, plain, size))
        last = batch_last_sequence(RT_BYTES(plain, size), last);
    rt_free(plain);
    return last;
}

static void metadata_field_read(const struct proto_pb_item *item, struct outside *outside) {
    switch (item->number) {
    case PROTO_METADATA_COMPRESSION: outside->compression = item->value; break;
    case PROTO_METADATA_UNCOMPRESSED_SIZE: outside->plain_size = item->value; break;
    case PROTO_METADATA_NUM_MESSAGES: outside->messages = item->value; break;
    case PROTO_METADATA_ENCRYPTION_KEYS: outside->is_encrypted = true; break;
    case PROTO_METADATA_NUM_CHUNKS: outside->chunks = item->value; break;
    case PROTO_METADATA_CHUNK_ID: outside->chunk = item->value; break;
    default: break;
    }
}

// Reads Geminga's own fields in the property with the position; client/replicated_entry.c writes
// them.
static struct broker_source_history history_of(struct rt_bytes metadata) {
    enum { HISTORY_FIRST = 1001, HISTORY_COUNT = 4 };
    int64_t numbers[HISTORY_COUNT] = {0};
    bool is_known = false;
    struct proto_pb_item item, feature;
    struct rt_reader r = rt_reader_over(metadata);
    while (proto_pb_next(&r, &item)) {
        if (item.number != PROTO_METADATA_PROPERTIES || item.wire != PROTO_PB_LENGTH) continue;
        const struct rt_bytes key = broker_property_decode(item.bytes).key;
        if (!rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_SOURCE_PROPERTY))) continue;
        struct rt_reader pair = rt_reader_over(item.bytes);
        is_known = false;  // the last position counts
        while (proto_pb_next(&pair, &feature)) {
            if (feature.number < HISTORY_FIRST || feature.number >= HISTORY_FIRST + HISTORY_COUNT)
                continue;
            numbers[feature.number - HISTORY_FIRST] = (int64_t)feature.value;
            is_known = true;
        }
    }
    return (struct broker_source_history){
        is_known && numbers[1] < INT64_MAX, {numbers[0], numbers[1]}, {numbers[2], numbers[3]}};
}

// Each entry of the source topic has its own position, so chunks need no exception.
static bool source_ids_read(struct rt_bytes metadata, struct rt_bytes cluster,
                            struct broker_sequence_ids *sequence_ids) {
    struct proto_ml_position source;
    if (!broker_entry_dated_source(metadata, &source, &sequence_ids->dates.ledger_ms)) return false;
    sequence_ids->producer = cluster;
    sequence_ids->ledger = source.ledger;
    sequence_ids->first = sequence_ids->last = source.entry;
    sequence_ids->is_replicated = true;
    sequence_ids->is_counted |= sequence_ids->is_stand_in;
    sequence_ids->history = history_of(metadata);
    return true;
}

// The low bits of the sequence id number the pieces of a batch that this topic splits. An unsplit
// entry gets the highest piece number.
static bool move_mark_apply(struct broker_move_mark mark, struct broker_sequence_ids *ids) {
    if (!mark.producer.size || mark.sequence >= INT64_MAX / BROKER_PIECES_MAX) return false;
    uint32_t index = ids->piece.count ? ids->piece.index : BROKER_PIECES_MAX - 1;
    ids->producer = mark.producer;
    ids->first = ids->last = (int64_t)mark.sequence * BROKER_PIECES_MAX + index % BROKER_PIECES_MAX;
    ids->is_moved = true;
    return true;
}

rt_err broker_sequence_ids_of(struct rt_bytes entry, struct broker_sequence_ids *sequence_ids) {
    struct proto_pulsar_entry parts;
    struct proto_pb_item item;
    struct outside outside = {0};
    struct rt_bytes origin = {0};
    struct broker_move_mark move = {0};
    bool says_last = false;
    *sequence_ids = (struct broker_sequence_ids){.is_counted = true};
    rt_err err = proto_pulsar_entry_decode(entry, &parts);
    if (err) return err;
    struct rt_reader r = rt_reader_over(parts.metadata);
    while (proto_pb_next(&r, &item)) {
        metadata_field_read(&item, &outside);
        if (item.number == PROTO_METADATA_PRODUCER_NAME) sequence_ids->producer = item.bytes;
        if (item.number == PROTO_METADATA_PUBLISH_TIME) sequence_ids->dates.publish_ms = item.value;
        if (item.number == PROTO_METADATA_REPLICATED_FROM) origin = item.bytes;
        if (item.number == PROTO_METADATA_SEQUENCE_ID) sequence_ids->first = (int64_t)item.value;
        if (item.number == PROTO_METADATA_HIGHEST_SEQUENCE_ID)
            sequence_ids->last = (int64_t)item.value;
        if (item.number == PROTO_METADATA_MARKER_TYPE) {
            sequence_ids->is_counted = false;
            sequence_ids->is_stand_in = item.value == BROKER_STAND_IN_MARKER;
        }
        if (item.number == BROKER_PIECE_FIELD)
            sequence_ids->piece = broker_piece_mark_decode(item.bytes);
        if (item.number == BROKER_MOVE_FIELD) move = broker_move_mark_decode(item.bytes);
        says_last |= item.number == PROTO_METADATA_HIGHEST_SEQUENCE_ID;
    }
    if (rt_reader_failed(&r)) return RT_EPROTO;
    if (origin.size && source_ids_read(parts.metadata, origin, sequence_ids)) return RT_OK;
    if (origin.size && sequence_ids->piece.tie == BROKER_PIECE_TIED_TO_SOURCE) {
        sequence_ids->producer = origin;
        sequence_ids->is_replicated = true;
        sequence_ids->is_counted = false;
        return RT_OK;
    }
    bool is_unnumbered = (uint64_t)sequence_ids->last == PROTO_METADATA_UNNUMBERED;
    if (is_unnumbered && !origin.size && move_mark_apply(move, sequence_ids)) return RT_OK;
    if (is_unnumbered) sequence_ids->is_counted = false;
    if (sequence_ids->last < sequence_ids->first) sequence_ids->last = sequence_ids->first;
    sequence_ids->is_partial = outside.chunk + 1 < outside.chunks;
    if (says_last || outside.messages < 2 || outside.is_encrypted) return RT_OK;
    sequence_ids->last = outside.compression
                             ? compressed_last_sequence(parts.payload, &outside, sequence_ids->last)
                             : batch_last_sequence(parts.payload, sequence_ids->last);
    return RT_OK;
}
