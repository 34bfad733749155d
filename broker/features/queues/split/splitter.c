#include "broker/features/queues/split/splitter.h"

#include "broker/forms/form.h"
#include "broker/topic/entry.h"
#include "broker/topic/messages.h"
#include "runtime/digest/crc32c.h"
#include "runtime/mem.h"

// Smaller values gain too little from being compressed alone. Java clients have the same limit.
enum { COMPRESSED_MIN = 4096 };

// Fields of a batch that describe its layout or its first message.
#define NOT_INHERITED                                              \
    (BROKER_METADATA_BIT(PROTO_METADATA_SEQUENCE_ID) |             \
     BROKER_METADATA_BIT(PROTO_METADATA_PROPERTIES) |              \
     BROKER_METADATA_BIT(PROTO_METADATA_PARTITION_KEY) |           \
     BROKER_METADATA_BIT(PROTO_METADATA_COMPRESSION) |             \
     BROKER_METADATA_BIT(PROTO_METADATA_UNCOMPRESSED_SIZE) |       \
     BROKER_METADATA_BIT(PROTO_METADATA_NUM_MESSAGES) |            \
     BROKER_METADATA_BIT(PROTO_METADATA_EVENT_TIME) |              \
     BROKER_METADATA_BIT(PROTO_METADATA_PARTITION_KEY_IS_BASE64) | \
     BROKER_METADATA_BIT(PROTO_METADATA_ORDERING_KEY) |            \
     BROKER_METADATA_BIT(PROTO_METADATA_HIGHEST_SEQUENCE_ID) |     \
     BROKER_METADATA_BIT(PROTO_METADATA_NULL_VALUE) |              \
     BROKER_METADATA_BIT(PROTO_METADATA_PARTITION_KEY_IS_NULL) |   \
     BROKER_METADATA_BIT(PROTO_METADATA_COMPACTED_INDEXES) |       \
     BROKER_METADATA_BIT(PROTO_METADATA_ENTRY_HASH_MIN) |          \
     BROKER_METADATA_BIT(PROTO_METADATA_ENTRY_HASH_MAX))

// The field of MessageMetadata for a field of SingleMessageMetadata, apart from the properties.
static const struct {
    uint32_t number;
    enum proto_pb_wire wire;
} moved_fields[] = {
    [PROTO_SINGLE_PARTITION_KEY] = {PROTO_METADATA_PARTITION_KEY, PROTO_PB_LENGTH},
    [PROTO_SINGLE_EVENT_TIME] = {PROTO_METADATA_EVENT_TIME, PROTO_PB_VARINT},
    [PROTO_SINGLE_PARTITION_KEY_IS_BASE64] = {PROTO_METADATA_PARTITION_KEY_IS_BASE64,
                                              PROTO_PB_VARINT},
    [PROTO_SINGLE_ORDERING_KEY] = {PROTO_METADATA_ORDERING_KEY, PROTO_PB_LENGTH},
    [PROTO_SINGLE_NULL_VALUE] = {PROTO_METADATA_NULL_VALUE, PROTO_PB_VARINT},
    [PROTO_SINGLE_PARTITION_KEY_IS_NULL] = {PROTO_METADATA_PARTITION_KEY_IS_NULL, PROTO_PB_VARINT}};

struct splitter {
    struct broker_entry_facts facts;
    struct broker_entry_messages messages;
    // Inherited fields before and behind the properties. Replicators rely on this order.
    struct rt_buf front, back;
    struct rt_bytes source;  // the encoded property with a replicator's position; empty: none
    int64_t highest;         // sequence id of the batch
    bool is_unnumbered;
    struct rt_buf metadata, compressed;  // of the piece being made
};

// THE BATCH

static bool is_source_property(struct rt_bytes pair) {
    return rt_bytes_equal(broker_property_decode(pair).key,
                          RT_BYTES_LITERAL(BROKER_SOURCE_PROPERTY));
}

static void outer_metadata_read(struct splitter *self) {
    struct rt_reader r = rt_reader_over(self->facts.parts.metadata);
    struct proto_pb_item item;
    struct proto_ml_position position;
    bool has_source =
        self->facts.is_replicated && broker_entry_source(self->facts.parts.metadata, &position);
    self->highest = (int64_t)self->facts.sequence;
    for (const uint8_t *begin = r.at; proto_pb_next(&r, &item); begin = r.at) {
        if (item.number == PROTO_METADATA_PROPERTIES && has_source &&
            is_source_property(item.bytes))
            self->source = item.bytes;
        if (item.number == PROTO_METADATA_HIGHEST_SEQUENCE_ID) {
            self->is_unnumbered = item.value == PROTO_METADATA_UNNUMBERED;
            if ((int64_t)item.value > self->highest) self->highest = (int64_t)item.value;
        }
        if (item.number == BROKER_PIECE_FIELD || item.number == BROKER_FORM_MARK_FIELD) continue;
        if (item.number < 64 && NOT_INHERITED & BROKER_METADATA_BIT(item.number)) continue;
        rt_buf_append(item.number < PROTO_METADATA_PROPERTIES ? &self->front : &self->back,
                      RT_BYTES(begin, (size_t)(r.at - begin)));
    }
}

// Old Go clients spend one sequence id on a whole batch.
static int64_t sequence_of(const struct splitter *self, uint32_t index) {
    const struct broker_entry_message *message = &self->messages.items[index];
    return (int64_t)(message->has_sequence ? message->sequence : self->facts.sequence);
}

// Chooses how the pieces are tied to their batch for deduplication. Also raises `highest` to the
// messages' sequence ids.
static enum broker_piece_tie sequence_mode_choose(struct splitter *self) {
    uint32_t count = self->messages.count;
    bool is_consecutive = true;
    for (uint32_t i = 0; i < count; i++) {
        int64_t sequence = sequence_of(self, i);
        if (sequence > self->highest) self->highest = sequence;
        is_consecutive &= (uint64_t)sequence == (uint64_t)sequence_of(self, 0) + i;
    }
    if (self->source.size) return BROKER_PIECE_TIED_TO_SOURCE;
    is_consecutive &= sequence_of(self, count - 1) == self->highest;
    return is_consecutive || self->is_unnumbered ? BROKER_PIECE_FREE : BROKER_PIECE_TIED;
}

// Returns a checksum that identifies the batch. The entry's own checksum cannot, since a replicator
// adds other fields when it resends the entry.
static uint32_t batch_checksum(const struct splitter *self) {
    uint8_t sequence[sizeof(uint64_t)];
    struct rt_writer w = rt_writer_over(sequence, sizeof(sequence));
    rt_write_be64(&w, self->facts.sequence);
    uint32_t crc = rt_crc32c(0, rt_buf_bytes(&self->front));
    return rt_crc32c(rt_crc32c(crc, RT_BYTES(sequence, sizeof(sequence))),
                     self->facts.parts.payload);
}

// A PIECE

// Copies a message's properties. Leaves out a source position from an earlier replication, which
// deduplication would mistake for the current one.
static void properties_write(const struct splitter *self, struct rt_bytes single,
                             struct rt_writer *w) {
    struct rt_reader r = rt_reader_over(single);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number != PROTO_SINGLE_PROPERTIES || item.wire != PROTO_PB_LENGTH) continue;
        if (self->facts.is_replicated && is_source_property(item.bytes)) continue;
        broker_field_write_bytes(w, PROTO_METADATA_PROPERTIES, item.bytes);
    }
}

static void own_fields_write(struct rt_bytes single, struct rt_writer *w) {
    struct rt_reader r = rt_reader_over(single);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number == BROKER_FORM_HEADERS_FIELD)
            broker_field_write_bytes(w, item.number, item.bytes);
        if (item.number == BROKER_FORM_TIMESTAMP_FIELD)
            broker_field_write_number(w, item.number, item.value);
        if (item.number >= sizeof(moved_fields) / sizeof(moved_fields[0])) continue;
        uint32_t number = moved_fields[item.number].number;
        if (!number || item.wire != moved_fields[item.number].wire) continue;
        if (item.wire == PROTO_PB_LENGTH)
            broker_field_write_bytes(w, number, item.bytes);
        else
            broker_field_write_number(w, number, item.value);
    }
}

// Only the last piece may raise the producer's sequence id to that of the batch. Otherwise the rest
// of a batch that was stored in part would count as duplicates.
static void highest_sequence_write(const struct splitter *self,
                                   const struct broker_piece_mark *mark, struct rt_writer *w) {
    int64_t sequence = sequence_of(self, mark->index);
    bool is_last = mark->index + 1 == mark->count;
    bool is_early = sequence >= self->highest || mark->tie == BROKER_PIECE_TIED_TO_SOURCE;
    if (self->is_unnumbered || (!is_last && is_early))
        broker_field_write_number(w, PROTO_METADATA_HIGHEST_SEQUENCE_ID, PROTO_METADATA_UNNUMBERED);
    else if (is_last && sequence < self->highest)
        broker_field_write_number(w, PROTO_METADATA_HIGHEST_SEQUENCE_ID, (uint64_t)self->highest);
}

static struct rt_bytes payload_compress(struct splitter *self, struct rt_bytes value,
                                        struct rt_writer *w) {
    uint32_t codec = self->messages.compression;
    broker_field_write_number(w, PROTO_METADATA_UNCOMPRESSED_SIZE, value.size);
    if (value.size < COMPRESSED_MIN || !broker_payload_compress(codec, value, &self->compressed) ||
        self->compressed.size >= value.size)
        return value;
    broker_field_write_number(w, PROTO_METADATA_COMPRESSION, codec);
    return rt_buf_bytes(&self->compressed);
}

static void piece_write(struct splitter *self, const struct broker_piece_mark *mark,
                        struct rt_buf *out) {
    const struct broker_entry_message *message = &self->messages.items[mark->index];
    struct rt_writer w = rt_writer_into(&self->metadata);
    rt_buf_clear(&self->metadata);
    rt_write_bytes(&w, rt_buf_bytes(&self->front));
    broker_field_write_number(&w, PROTO_METADATA_SEQUENCE_ID,
                              (uint64_t)sequence_of(self, mark->index));
    properties_write(self, message->properties.metadata, &w);
    if (self->source.size && mark->index + 1 == mark->count)
        broker_field_write_bytes(&w, PROTO_METADATA_PROPERTIES, self->source);
    rt_write_bytes(&w, rt_buf_bytes(&self->back));
    own_fields_write(message->properties.metadata, &w);
    highest_sequence_write(self, mark, &w);
    struct rt_bytes payload = payload_compress(self, message->value, &w);
    broker_piece_mark_write(mark, &w);
    w = rt_writer_into(out);
    proto_pulsar_entry_head_encode(rt_buf_bytes(&self->metadata), payload, &w);
    rt_write_bytes(&w, payload);
}

// ALL PIECES

static bool pieces_write(struct splitter *self, struct broker_split_batch *split,
                         size_t piece_max) {
    uint32_t count = self->messages.count;
    outer_metadata_read(self);
    // Limits the growth: each piece repeats the inherited fields, whose size the producer chooses.
    if (self->front.size + self->back.size > self->messages.plain_max / count) return false;
    split->mark = (struct broker_piece_mark){
        .count = count, .batch = batch_checksum(self), .tie = sequence_mode_choose(self)};
    split->ends = rt_alloc_zero(count, sizeof(*split->ends));
    for (struct broker_piece_mark mark = split->mark; mark.index < count; mark.index++) {
        size_t begin = split->bytes.size;
        if (self->messages.items[mark.index].is_removed) return false;
        piece_write(self, &mark, &split->bytes);
        if (split->bytes.size - begin > piece_max) return false;
        split->ends[mark.index] = split->bytes.size;
    }
    return true;
}

// Kafka's sequence numbers recognise only a whole batch, so it must not be stored in part.
static bool has_kafka_producer(const struct broker_entry_facts *facts) {
    return (facts->needs_conversion || facts->has_form_mark) &&
           broker_form_summarize(&facts->parts).producer_id >= 0;
}

bool broker_split_batch_build(struct broker_split_batch *split, struct rt_bytes batch,
                              size_t message_size_max) {
    enum { METADATA_ROOM = 1024 };  // within the padding that clients add to the limit of a frame
    struct splitter self = {.messages = {.plain_max = message_size_max > BROKER_PLAIN_BYTES_MAX
                                                          ? message_size_max
                                                          : BROKER_PLAIN_BYTES_MAX,
                                         .count_max = BROKER_PIECES_MAX}};
    *split = (struct broker_split_batch){0};
    bool is_split = !broker_entry_facts(batch, &self.facts) && !self.facts.is_chunk &&
                    !has_kafka_producer(&self.facts) &&
                    !broker_entry_messages_read(&self.messages, batch) &&
                    self.messages.form == BROKER_ENTRY_BATCH &&
                    pieces_write(&self, split, message_size_max + METADATA_ROOM);
    broker_entry_messages_fini(&self.messages);
    rt_buf_fini(&self.front);
    rt_buf_fini(&self.back);
    rt_buf_fini(&self.metadata);
    rt_buf_fini(&self.compressed);
    if (!is_split) broker_split_batch_fini(split);
    return is_split;
}

void broker_split_batch_fini(struct broker_split_batch *split) {
    rt_buf_fini(&split->bytes);
    rt_free(split->ends);
    *split = (struct broker_split_batch){0};
}
