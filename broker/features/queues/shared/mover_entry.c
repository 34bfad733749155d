#include "broker/features/queues/shared/mover_entry.h"

#include "broker/forms/form.h"
#include "broker/names/internal_clients.h"
#include "broker/features/dedup/move_mark.h"
#include "broker/topic/messages.h"
#include "broker/topic/pieces.h"
#include "runtime/mem.h"

// A batch that would exceed this size with the new properties keeps its old ones.
enum { BATCH_BYTES_MAX = 4 << 20 };
enum { USUAL_FIELDS_BYTES = 256 };  // of the new fields of a copy
enum { TOTAL_CHUNK_SIZE = 28 };  // field of MessageMetadata

struct rt_bytes queue_entry_field(const struct broker_entry_facts *facts, uint32_t number) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    struct rt_bytes found = {0};
    while (proto_pb_next(&r, &item)) {
        if (item.number == number && item.wire == PROTO_PB_LENGTH) found = item.bytes;
    }
    return found;
}

void queue_entry_add_origin_to_replicate_to(const struct broker_entry_facts *facts,
                                            struct rt_buf *fields) {
    if (!facts->is_replicated) return;
    const struct rt_bytes origin = queue_entry_field(facts, PROTO_METADATA_REPLICATED_FROM);
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    bool has_list = false;
    while (proto_pb_next(&r, &item)) {
        if (item.number != PROTO_METADATA_REPLICATE_TO || item.wire != PROTO_PB_LENGTH) continue;
        if (rt_bytes_equal(item.bytes, origin)) return;
        has_list = true;
    }
    struct rt_writer w = rt_writer_into(fields);
    if (has_list) broker_field_write_bytes(&w, PROTO_METADATA_REPLICATE_TO, origin);
}

// MESSAGES OF A BATCH

static bool is_replaced(const struct queue_move_edit *edit, struct rt_bytes name) {
    for (size_t i = 0; i < edit->added_count; i++) {
        if (rt_bytes_equal(name, edit->added[i].key)) return true;
    }
    for (const char *const *removed = edit->removed; removed && *removed; removed++) {
        if (rt_bytes_equal(name, rt_bytes_of(*removed))) return true;
    }
    return false;
}

// Returns the encoded field with the exact headers of a message in a batch, or empty bytes if it
// has none.
static struct rt_bytes headers_field(struct rt_bytes encoded) {
    struct rt_reader head = rt_reader_over(encoded);
    const uint32_t size = rt_read_be32(&head);
    struct rt_reader r = rt_reader_over(RT_BYTES(head.at, size));
    struct proto_pb_item item;
    for (const uint8_t *begin = r.at; proto_pb_next(&r, &item); begin = r.at) {
        if (item.number == BROKER_FORM_HEADERS_FIELD)
            return RT_BYTES(begin, (size_t)(r.at - begin));
    }
    return RT_BYTES(NULL, 0);
}

static bool message_edit(struct rt_bytes encoded, const struct queue_move_edit *edit,
                         struct rt_arena *arena, struct rt_writer *w) {
    struct rt_reader r = rt_reader_over(encoded);
    struct proto_pulsar_single_metadata single = {0};
    struct rt_bytes value = {0};
    size_t count = 0;
    if (!proto_pulsar_batch_next(&r, arena, &single, &value)) return false;
    struct proto_pulsar_property *properties =
        rt_arena_zero(arena, single.properties_count + edit->added_count + 1, sizeof(*properties));
    for (size_t i = 0; i < single.properties_count; i++) {
        if (!is_replaced(edit, single.properties[i].key))
            properties[count++] = single.properties[i];
    }
    for (size_t i = 0; i < edit->added_count; i++) properties[count++] = edit->added[i];
    single.properties = properties;
    single.properties_count = count;
    const struct rt_bytes headers =
        edit->keeps_headers ? headers_field(encoded) : RT_BYTES(NULL, 0);
    const size_t size = proto_pb_size(&proto_pulsar_single_metadata_message, &single);
    rt_write_be32(w, (uint32_t)(size + headers.size));
    proto_pb_encode(&proto_pulsar_single_metadata_message, &single, w);
    rt_write_bytes(w, headers);
    rt_write_bytes(w, value);
    return true;
}

// Makes the payload with the edited messages, compressed as before. Returns its uncompressed size,
// or 0 if the batch stays as it is.
static size_t batch_edit(struct rt_bytes entry, const struct queue_move_edit *edit,
                         struct rt_buf *payload) {
    struct broker_entry_messages messages = {0};
    struct rt_arena arena = {0};
    struct rt_buf plain = {0};
    struct rt_writer w = rt_writer_into(&plain);
    bool is_made =
        !broker_entry_messages_read(&messages, entry) && messages.form == BROKER_ENTRY_BATCH;
    if (edit->keeps_one)
        is_made = is_made && edit->kept_index < messages.count &&
                  message_edit(messages.items[edit->kept_index].encoded, edit, &arena, &w);
    for (uint32_t i = 0; is_made && !edit->keeps_one && i < messages.count; i++) {
        is_made = message_edit(messages.items[i].encoded, edit, &arena, &w) &&
                  plain.size <= BATCH_BYTES_MAX;
        rt_arena_clear(&arena);
    }
    if (is_made && messages.compression)
        is_made = broker_payload_compress(messages.compression, rt_buf_bytes(&plain), payload);
    else if (is_made)
        rt_buf_append(payload, rt_buf_bytes(&plain));
    size_t size = is_made ? plain.size : 0;
    rt_buf_fini(&plain);
    rt_arena_fini(&arena);
    broker_entry_messages_fini(&messages);
    return size;
}

// THE ENTRY'S OWN METADATA

struct new_fields {
    struct rt_buf encoded;
    uint64_t replaced;  // a bit for each of them
};

static void number_set(struct new_fields *fields, uint32_t field, uint64_t value) {
    struct rt_writer w = rt_writer_into(&fields->encoded);
    broker_field_write_number(&w, field, value);
    fields->replaced |= BROKER_METADATA_BIT(field);
}

static void bytes_set(struct new_fields *fields, uint32_t field, struct rt_bytes value) {
    struct rt_writer w = rt_writer_into(&fields->encoded);
    broker_field_write_bytes(&w, field, value);
    fields->replaced |= BROKER_METADATA_BIT(field);
}

static void uuid_extend(struct new_fields *fields, const struct broker_entry_facts *facts,
                        const char *suffix) {
    struct rt_buf uuid = {0};
    rt_buf_append(&uuid, queue_entry_field(facts, PROTO_METADATA_UUID));
    rt_buf_append(&uuid, rt_bytes_of(suffix));
    bytes_set(fields, PROTO_METADATA_UUID, rt_buf_bytes(&uuid));
    rt_buf_fini(&uuid);
}

// Returns the payload of the chunk.
static struct rt_bytes chunk_payload_slice(struct new_fields *fields, struct rt_bytes payload,
                                           const struct queue_move_edit *edit) {
    const size_t begin = payload.size * edit->chunk.index / edit->chunk.count;
    const size_t end = payload.size * (edit->chunk.index + 1) / edit->chunk.count;
    bytes_set(fields, PROTO_METADATA_UUID, rt_bytes_of(edit->chunk.uuid));
    number_set(fields, PROTO_METADATA_NUM_CHUNKS, edit->chunk.count);
    number_set(fields, TOTAL_CHUNK_SIZE, payload.size);
    number_set(fields, PROTO_METADATA_CHUNK_ID, edit->chunk.index);
    return RT_BYTES(payload.data + begin, end - begin);
}

// Returns whether the copy gets the mover's producer name and sequence id. Batches do not, because
// a target that splits a batch would count the sequence ids within it.
static bool replaces_producer(const struct queue_move_stamp *stamp,
                              const struct broker_entry_facts *facts) {
    return stamp->producer.size && !stamp->is_mark && !facts->is_batch;
}

static void stamp_fields_set(struct new_fields *fields, const struct queue_move_stamp *stamp,
                             const struct broker_entry_facts *facts) {
    bool is_numbered = replaces_producer(stamp, facts);
    if (stamp->is_mark) {
        struct rt_writer w = rt_writer_into(&fields->encoded);
        broker_move_mark_write(&(struct broker_move_mark){stamp->producer, stamp->sequence}, &w);
    }
    number_set(fields, PROTO_METADATA_PUBLISH_TIME, stamp->publish_ms);
    if (queue_entry_field(facts, PROTO_METADATA_SCHEMA_VERSION).size)
        fields->replaced |= BROKER_METADATA_BIT(PROTO_METADATA_SCHEMA_VERSION);
    if (stamp->schema_version.size)
        bytes_set(fields, PROTO_METADATA_SCHEMA_VERSION, stamp->schema_version);
    if (!is_numbered)
        return number_set(fields, PROTO_METADATA_HIGHEST_SEQUENCE_ID, PROTO_METADATA_UNNUMBERED);
    bytes_set(fields, PROTO_METADATA_PRODUCER_NAME, stamp->producer);
    number_set(fields, PROTO_METADATA_SEQUENCE_ID, stamp->sequence);
    fields->replaced |= BROKER_METADATA_BIT(PROTO_METADATA_HIGHEST_SEQUENCE_ID);
}

// Prefixes the name of one of the broker's own producers, since a topic accepts such a name only
// from that producer.
static void own_producer_replace(struct new_fields *fields, struct rt_bytes producer) {
    struct rt_buf name = {0};
    if (!broker_label_is_own(producer)) return;
    rt_buf_append(&name, RT_BYTES_LITERAL("copy-of-"));
    rt_buf_append(&name, producer);
    bytes_set(fields, PROTO_METADATA_PRODUCER_NAME, rt_buf_bytes(&name));
    rt_buf_fini(&name);
}

// Copies the metadata without the fields that do not apply to the copy: the mark of a split batch's
// piece, the mark of a Kafka producer, the mark of an earlier move, and, unless `keeps_headers`,
// Kafka's headers, which would hide the new properties.
static rt_err write_without_marks(struct rt_bytes metadata, bool keeps_headers,
                                  struct rt_buf *out) {
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    rt_buf_reserve(out, metadata.size);
    for (const uint8_t *begin = r.at; proto_pb_next(&r, &item); begin = r.at) {
        if (item.number != BROKER_PIECE_FIELD && item.number != BROKER_FORM_MARK_FIELD &&
            (keeps_headers || item.number != BROKER_FORM_HEADERS_FIELD) &&
            item.number != BROKER_MOVE_FIELD)
            rt_buf_append(out, RT_BYTES(begin, (size_t)(r.at - begin)));
    }
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}

static struct rt_bytes *removed_names(const struct queue_move_edit *edit, size_t *count) {
    size_t own = 0;
    while (edit->removed && edit->removed[own]) own++;
    struct rt_bytes *names = rt_alloc_zero(own + 1, sizeof(*names));
    for (size_t i = 0; i < own; i++) names[i] = rt_bytes_of(edit->removed[i]);
    names[own] = RT_BYTES_LITERAL("__MSG_PROP_REPL_SOURCE_POSITION");
    *count = own + 1;
    return names;
}

rt_err queue_move_copy(const struct broker_entry_facts *facts, const struct queue_move_edit *edit,
                       const struct queue_move_stamp *stamp, struct rt_buf *out) {
    struct proto_pulsar_entry parts = facts->parts;
    struct new_fields fields = {.replaced = BROKER_METADATA_BIT(PROTO_METADATA_REPLICATED_FROM) |
                                            BROKER_METADATA_BIT(PROTO_METADATA_TXN_LEAST) |
                                            BROKER_METADATA_BIT(PROTO_METADATA_TXN_MOST)};
    struct rt_buf payload = {0}, metadata = {0};
    // Verifies the old checksum first, since the copy's new checksum would hide damage.
    if (!proto_pulsar_entry_is_intact(&parts)) return RT_ECORRUPT;
    rt_buf_reserve(&fields.encoded, USUAL_FIELDS_BYTES);
    size_t plain_size = facts->is_batch ? batch_edit(parts.message, edit, &payload) : 0;
    if (plain_size) {
        parts.payload = rt_buf_bytes(&payload);
        number_set(&fields, PROTO_METADATA_UNCOMPRESSED_SIZE, plain_size);
    }
    if (plain_size && edit->keeps_one) {
        number_set(&fields, PROTO_METADATA_NUM_MESSAGES, 1);
        fields.replaced |= BROKER_METADATA_BIT(PROTO_METADATA_COMPACTED_INDEXES);
    }
    if (edit->chunk.count > 1) parts.payload = chunk_payload_slice(&fields, parts.payload, edit);
    if (edit->removes_delay) fields.replaced |= BROKER_METADATA_BIT(PROTO_METADATA_DELIVER_AT_TIME);
    if (edit->producer.size && !replaces_producer(stamp, facts))
        bytes_set(&fields, PROTO_METADATA_PRODUCER_NAME, edit->producer);
    else if (!replaces_producer(stamp, facts))
        own_producer_replace(&fields, facts->producer);
    if (facts->is_chunk && edit->uuid_suffix) uuid_extend(&fields, facts, edit->uuid_suffix);
    queue_entry_add_origin_to_replicate_to(facts, &fields.encoded);
    stamp_fields_set(&fields, stamp, facts);
    struct broker_entry_edit changes = {.added = edit->added,
                                        .added_count = edit->added_count,
                                        .dropped_fields = fields.replaced,
                                        .fields = rt_buf_bytes(&fields.encoded),
                                        .drops_broker_metadata = true};
    struct rt_bytes *removed = removed_names(edit, &changes.removed_count);
    changes.removed = removed;
    rt_err err = write_without_marks(parts.metadata, edit->keeps_headers, &metadata);
    parts.metadata = rt_buf_bytes(&metadata);
    if (!err) err = broker_entry_edit(&parts, &changes, out);
    rt_buf_fini(&metadata);
    rt_free(removed);
    rt_buf_fini(&fields.encoded);
    rt_buf_fini(&payload);
    return err;
}
