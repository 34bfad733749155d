#include "client/batching.h"

#include <assert.h>
#include <string.h>

#include "proto/protobuf/decode_limit.h"
#include "runtime/codec.h"

enum { SIZE_SIZE = sizeof(uint32_t), NUM_MESSAGES_FIELD = 11 };
enum { ENTRY_HEAD_SIZE = 10 };  // magic, checksum, and the size of the metadata
enum { USUAL_METADATA_MAX = 1024 };

// Limits that apply if plain_max is set: for an entry's decoded metadata, and for the stored
// metadata of a message in a batch. Both are enough for about 50,000 properties.
enum { DECODED_METADATA_MAX = 5 << 20, SINGLE_METADATA_MAX = 512 << 10 };

// BATCHES

static struct proto_pulsar_single_metadata single_metadata_of(const struct client_payload *payload,
                                                              uint64_t sequence_id) {
    return (struct proto_pulsar_single_metadata){
        .partition_key = payload->key,
        .has_partition_key = payload->has_key,
        .partition_key_b64_encoded = payload->key_is_base64,
        .has_partition_key_b64_encoded = payload->key_is_base64,
        .ordering_key = payload->ordering_key,
        .has_ordering_key = payload->has_ordering_key,
        .payload_size = (int32_t)payload->data.size,
        .null_value = payload->is_null,
        .has_null_value = payload->is_null,
        .event_time = payload->event_time_ms,
        .has_event_time = payload->event_time_ms != 0,
        .sequence_id = sequence_id,
        .has_sequence_id = true,
        .properties = payload->properties,
        .properties_count = payload->properties_count};
}

size_t client_batch_cost(const struct client_payload *payload) {
    if (payload->data.size > CLIENT_BODY_MAX) return payload->data.size;
    struct proto_pulsar_single_metadata single = single_metadata_of(payload, UINT64_MAX);
    return SIZE_SIZE + proto_pb_size(&proto_pulsar_single_metadata_message, &single) +
           payload->data.size;
}

// Writes the properties, which are the first field, and removes them from `single`. The
// table-driven encoder would visit each of them twice.
static void properties_write(struct proto_pulsar_single_metadata *single, struct rt_writer *w) {
    enum { FIRST_TEXT = 1 << 3 | 2, SECOND_TEXT = 2 << 3 | 2, TAGS_SIZE = 2 };
    for (size_t i = 0; i < single->properties_count; i++) {
        const struct rt_bytes key = single->properties[i].key, value = single->properties[i].value;
        rt_write_varint(w, FIRST_TEXT);
        rt_write_varint(w, TAGS_SIZE + proto_pb_varint_size(key.size) + key.size +
                               proto_pb_varint_size(value.size) + value.size);
        rt_write_varint(w, FIRST_TEXT);
        rt_write_varint(w, key.size);
        rt_write_bytes(w, key);
        rt_write_varint(w, SECOND_TEXT);
        rt_write_varint(w, value.size);
        rt_write_bytes(w, value);
    }
    single->properties_count = 0;
}

void client_batch_add(struct client_batch *batch, const struct client_payload *payload,
                      uint64_t sequence_id) {
    struct proto_pulsar_single_metadata single = single_metadata_of(payload, sequence_id);
    struct rt_writer w = rt_writer_into(&batch->body);
    if (batch->count == 0) {
        batch->first_sequence = sequence_id;
        batch->has_key = payload->has_key;
        batch->key_is_base64 = payload->key_is_base64;
        batch->has_ordering_key = payload->has_ordering_key;
        rt_buf_append(&batch->key, payload->key);
        rt_buf_append(&batch->ordering_key, payload->ordering_key);
    }
    batch->last_sequence = sequence_id;
    batch->count++;
    const size_t start = batch->body.size;
    rt_write_be32(&w, 0);
    properties_write(&single, &w);
    proto_pb_encode(&proto_pulsar_single_metadata_message, &single, &w);
    struct rt_writer head = rt_writer_over(batch->body.data + start, SIZE_SIZE);
    rt_write_be32(&head, (uint32_t)(batch->body.size - start - SIZE_SIZE));
    rt_write_bytes(&w, payload->data);
}

bool client_batch_has_key(const struct client_batch *batch, const struct client_payload *payload) {
    if (batch->has_ordering_key || payload->has_ordering_key)
        return batch->has_ordering_key == payload->has_ordering_key &&
               rt_bytes_equal(rt_buf_bytes(&batch->ordering_key), payload->ordering_key);
    return batch->has_key == payload->has_key && batch->key_is_base64 == payload->key_is_base64 &&
           rt_bytes_equal(rt_buf_bytes(&batch->key), payload->key);
}

void client_batch_clear(struct client_batch *batch) {
    rt_buf_clear(&batch->body);
    rt_buf_clear(&batch->key);
    rt_buf_clear(&batch->ordering_key);
    batch->count = 0;
}

void client_batch_fini(struct client_batch *batch) {
    rt_buf_fini(&batch->body);
    rt_buf_fini(&batch->key);
    rt_buf_fini(&batch->ordering_key);
}

// ENTRIES

struct proto_pulsar_metadata client_batch_metadata(const struct client_batch *batch) {
    return (struct proto_pulsar_metadata){.sequence_id = batch->first_sequence,
                                          .highest_sequence_id = batch->last_sequence,
                                          .has_highest_sequence_id = true,
                                          .partition_key = rt_buf_bytes(&batch->key),
                                          .has_partition_key = batch->has_key,
                                          .partition_key_b64_encoded = batch->key_is_base64,
                                          .has_partition_key_b64_encoded = batch->key_is_base64,
                                          .ordering_key = rt_buf_bytes(&batch->ordering_key),
                                          .has_ordering_key = batch->has_ordering_key,
                                          .num_messages_in_batch = (int32_t)batch->count,
                                          .has_num_messages_in_batch = true};
}

struct proto_pulsar_metadata client_payload_metadata(const struct client_payload *payload,
                                                     uint64_t sequence_id) {
    return (struct proto_pulsar_metadata){.sequence_id = sequence_id,
                                          .partition_key = payload->key,
                                          .has_partition_key = payload->has_key,
                                          .partition_key_b64_encoded = payload->key_is_base64,
                                          .has_partition_key_b64_encoded = payload->key_is_base64,
                                          .ordering_key = payload->ordering_key,
                                          .has_ordering_key = payload->has_ordering_key,
                                          .properties = payload->properties,
                                          .properties_count = payload->properties_count,
                                          .replicate_to = payload->replicate_to,
                                          .replicate_to_count = payload->replicate_to_count,
                                          .event_time = payload->event_time_ms,
                                          .has_event_time = payload->event_time_ms != 0,
                                          .deliver_at_time = (int64_t)payload->deliver_at_ms,
                                          .has_deliver_at_time = payload->deliver_at_ms != 0,
                                          .null_value = payload->is_null,
                                          .has_null_value = payload->is_null};
}

struct rt_bytes client_compress(enum proto_pulsar_compression compression, struct rt_bytes plain,
                                struct rt_buf *scratch, struct proto_pulsar_metadata *metadata) {
    if (compression == PROTO_PULSAR_COMPRESSION_NONE || plain.size == 0) return plain;
    enum rt_codec codec = (enum rt_codec)compression;  // both enums have the same values
    size_t room = rt_codec_bound(codec, plain.size);
    rt_buf_clear(scratch);
    rt_buf_reserve(scratch, room);
    scratch->size = rt_codec_compress(codec, plain, scratch->data, room);
    if (!scratch->size) return plain;
    metadata->compression = compression;
    metadata->uncompressed_size = (uint32_t)plain.size;
    metadata->has_compression = metadata->has_uncompressed_size = true;
    return rt_buf_bytes(scratch);
}

struct rt_slice client_entry_make(struct rt_slab_pool *pool,
                                  const struct proto_pulsar_metadata *metadata,
                                  struct rt_bytes payload) {
    uint8_t small[USUAL_METADATA_MAX];
    struct rt_buf large = {0};
    struct rt_writer w = rt_writer_over(small, sizeof(small));
    proto_pb_encode(&proto_pulsar_metadata_message, metadata, &w);
    if (rt_writer_failed(&w)) {
        w = rt_writer_into(&large);
        proto_pb_encode(&proto_pulsar_metadata_message, metadata, &w);
    }
    struct rt_bytes encoded = RT_BYTES(large.size ? large.data : small, w.written);
    size_t size = ENTRY_HEAD_SIZE + encoded.size + payload.size;
    struct rt_slab *slab = rt_slab_get(pool, size, NULL);
    w = rt_writer_over(slab->data, size);
    proto_pulsar_entry_head_encode(encoded, payload, &w);
    rt_write_bytes(&w, payload);
    assert(w.written == size);
    struct rt_slice entry = rt_slice_of_slab(slab, 0, size);
    rt_slab_drop(slab);
    rt_buf_fini(&large);
    return entry;
}

// UNPACKING

uint32_t client_entry_messages(struct rt_bytes entry) {
    struct proto_pulsar_entry parts;
    struct proto_pb_item item;
    uint64_t count = 1;
    if (proto_pulsar_entry_decode(entry, &parts)) return 1;
    struct rt_reader r = rt_reader_over(parts.metadata);
    while (proto_pb_next(&r, &item)) {
        if (item.number == NUM_MESSAGES_FIELD && item.wire == PROTO_PB_VARINT) count = item.value;
    }
    return count > 0 && count <= CLIENT_BATCH_MAX ? (uint32_t)count : 1;
}

static bool is_compressed(const struct proto_pulsar_metadata *metadata) {
    return metadata->has_compression && metadata->compression != PROTO_PULSAR_COMPRESSION_NONE;
}

rt_err client_unpack_payload(struct client_unpacking *unpacking, struct rt_slab_pool *pool,
                             struct rt_bytes payload, enum proto_pulsar_validation_error *fault) {
    const struct proto_pulsar_metadata *metadata = &unpacking->metadata;
    unpacking->payload = payload;
    unpacking->index = 0;
    unpacking->count = -1;
    if (metadata->has_num_messages_in_batch) {
        unpacking->count = metadata->num_messages_in_batch;
        if (unpacking->count < 0 || unpacking->count > CLIENT_BATCH_MAX) return RT_EPROTO;
    }
    if (is_compressed(metadata) && metadata->uncompressed_size) {
        *fault = PROTO_PULSAR_INVALID_UNCOMPRESSED_SIZE_CORRUPTION;
        size_t max = unpacking->plain_max ? unpacking->plain_max : CLIENT_BODY_MAX;
        if (metadata->uncompressed_size > max) return RT_ETOOBIG;
        struct rt_slab *slab = rt_slab_get(pool, metadata->uncompressed_size, NULL);
        rt_slice_drop(&unpacking->plain);
        unpacking->plain = rt_slice_of_slab(slab, 0, metadata->uncompressed_size);
        rt_slab_drop(slab);
        *fault = PROTO_PULSAR_INVALID_DECOMPRESSION_ERROR;
        rt_err err = rt_codec_expand((enum rt_codec)metadata->compression, payload, slab->data,
                                     metadata->uncompressed_size);
        if (err) return err;
        unpacking->payload = rt_slice_bytes(unpacking->plain);
    } else if (is_compressed(metadata) && metadata->has_uncompressed_size) {
        unpacking->payload.size = 0;  // Pulsar's clients also compress an empty payload
    }
    unpacking->r = rt_reader_over(unpacking->payload);
    return RT_OK;
}

bool client_unpacking_is_chunk(const struct client_unpacking *unpacking) {
    return unpacking->metadata.has_num_chunks_from_msg &&
           unpacking->metadata.num_chunks_from_msg > 1;
}

bool client_unpacking_is_encrypted(const struct client_unpacking *unpacking) {
    return unpacking->metadata.encryption_keys_count > 0;
}

rt_err client_unpack(struct client_unpacking *unpacking, struct rt_slab_pool *pool,
                     struct rt_slice entry, enum proto_pulsar_validation_error *fault) {
    struct proto_pulsar_entry parts;
    client_unpacking_close(unpacking);
    unpacking->entry = rt_slice_hold(entry);
    *fault = PROTO_PULSAR_INVALID_BATCH_DE_SERIALIZE_ERROR;
    rt_err err = proto_pulsar_entry_decode(rt_slice_bytes(entry), &parts);
    if (err) return err;
    if (!proto_pulsar_entry_is_intact(&parts)) {
        *fault = PROTO_PULSAR_INVALID_CHECKSUM_MISMATCH;
        return RT_ECORRUPT;
    }
    err = proto_pb_decode_within(&proto_pulsar_metadata_message, parts.metadata, &unpacking->arena,
                                 unpacking->plain_max ? DECODED_METADATA_MAX : SIZE_MAX,
                                 &unpacking->metadata);
    if (err) return err;
    if (parts.broker_metadata.data)
        err = proto_pb_decode(&proto_pulsar_broker_metadata_message, parts.broker_metadata,
                              &unpacking->arena, &unpacking->broker);
    if (err) return err;
    unpacking->payload = parts.payload;
    unpacking->is_open = true;
    if (client_unpacking_is_encrypted(unpacking) || client_unpacking_is_chunk(unpacking))
        return RT_OK;
    return client_unpack_payload(unpacking, pool, parts.payload, fault);
}

static void entry_wide_fields_fill(const struct client_unpacking *unpacking,
                                   struct client_message *message) {
    const struct proto_pulsar_metadata *metadata = &unpacking->metadata;
    const struct proto_pulsar_broker_metadata *broker = &unpacking->broker;
    message->slab = unpacking->plain.slab    ? unpacking->plain.slab
                    : unpacking->joined.slab ? unpacking->joined.slab
                                             : unpacking->entry.slab;
    message->entry = rt_slice_bytes(unpacking->entry);
    message->producer_name = metadata->producer_name;
    message->replicated_from = metadata->replicated_from;
    message->schema_version = metadata->schema_version;
    message->publish_time_ms = metadata->publish_time;
    message->broker_time_ms = broker->broker_timestamp;
    message->has_index = broker->has_index;
    message->index = broker->index;
}

static bool unbatched_message_next(struct client_unpacking *unpacking,
                                   struct client_message *message) {
    const struct proto_pulsar_metadata *metadata = &unpacking->metadata;
    if (unpacking->index++ > 0) return false;
    entry_wide_fields_fill(unpacking, message);
    message->id.batch_index = -1;
    message->id.batch_size = 0;
    message->data = unpacking->payload;
    message->key = metadata->partition_key;
    message->has_key = metadata->has_partition_key;
    message->key_is_base64 = metadata->partition_key_b64_encoded;
    message->ordering_key = metadata->ordering_key;
    message->has_ordering_key = metadata->has_ordering_key;
    message->properties = metadata->properties;
    message->properties_count = metadata->properties_count;
    message->event_time_ms = metadata->event_time;
    message->sequence_id = metadata->sequence_id;
    message->is_null = metadata->null_value;
    return true;
}

static bool batch_message_next(struct client_unpacking *unpacking, struct client_message *message) {
    struct proto_pulsar_single_metadata single;
    struct rt_bytes data = {0};
    do {
        rt_arena_clear(&unpacking->message_arena);
        if (unpacking->index >= unpacking->count) return false;
        struct rt_reader ahead = unpacking->r;
        uint32_t size = unpacking->plain_max ? rt_read_be32(&ahead) : 0;
        unpacking->is_too_large = size > SINGLE_METADATA_MAX && size <= rt_reader_left(&ahead);
        if (unpacking->is_too_large) return false;
        unpacking->is_broken =
            !proto_pulsar_batch_next(&unpacking->r, &unpacking->message_arena, &single, &data);
        if (unpacking->is_broken) return false;
        message->id.batch_index = unpacking->index++;
    } while (single.compacted_out);  // left in place of a message that compaction has removed
    entry_wide_fields_fill(unpacking, message);
    message->id.batch_size = unpacking->count;
    message->data = data;
    message->key = single.partition_key;
    message->has_key = single.has_partition_key;
    message->key_is_base64 = single.partition_key_b64_encoded;
    message->ordering_key = single.ordering_key;
    message->has_ordering_key = single.has_ordering_key;
    message->properties = single.properties;
    message->properties_count = single.properties_count;
    message->event_time_ms = single.event_time;
    message->sequence_id =
        single.has_sequence_id ? single.sequence_id : unpacking->metadata.sequence_id;
    message->is_null = single.null_value;
    if (message->has_index)  // the broker's index is that of the last message
        message->index -= (uint64_t)(unpacking->count - 1 - message->id.batch_index);
    return true;
}

bool client_unpack_next(struct client_unpacking *unpacking, struct client_message *message) {
    if (!unpacking->is_open) return false;
    return unpacking->count < 0 ? unbatched_message_next(unpacking, message)
                                : batch_message_next(unpacking, message);
}

void client_unpack_skip_fillers(struct client_unpacking *unpacking) {
    enum { FILLER_METADATA = 4 };  // bytes: an empty payload, and the mark of a removed message
    for (; unpacking->index < unpacking->count; unpacking->index++) {
        struct rt_reader size = unpacking->r, ahead = unpacking->r;
        struct proto_pulsar_single_metadata single;
        struct rt_bytes data;
        if (rt_read_be32(&size) != FILLER_METADATA ||
            !proto_pulsar_batch_next(&ahead, &unpacking->message_arena, &single, &data) ||
            !single.compacted_out)
            return;
        unpacking->r = ahead;
    }
}

void client_unpacking_close(struct client_unpacking *unpacking) {
    rt_slice_drop(&unpacking->entry);
    rt_slice_drop(&unpacking->plain);
    rt_slice_drop(&unpacking->joined);
    rt_arena_clear(&unpacking->arena);
    unpacking->metadata = (struct proto_pulsar_metadata){.sequence_id = 0};
    unpacking->broker = (struct proto_pulsar_broker_metadata){.index = 0};
    unpacking->is_open = unpacking->is_broken = unpacking->is_too_large = false;
}

void client_unpacking_fini(struct client_unpacking *unpacking) {
    client_unpacking_close(unpacking);
    rt_arena_fini(&unpacking->arena);
    rt_arena_fini(&unpacking->message_arena);
}
