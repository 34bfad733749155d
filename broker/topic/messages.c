#include "broker/topic/messages.h"

#include "broker/forms/to_pulsar.h"
#include "broker/topic/mixed_keys.h"
#include "proto/protobuf/item_inline.h"
#include "runtime/codec.h"

enum { MEMBER_BYTES_MIN = 4 };  // a message in a batch begins with the size of its metadata

// The fields of the entry's own metadata.
struct outside {
    struct broker_entry_message *message;
    uint64_t messages, chunks, chunk;
    bool has_size, is_batch, is_null;
};

static void outer_metadata_field_apply(struct broker_entry_messages *self,
                                       const struct proto_pb_item *item, struct outside *outside) {
    struct broker_entry_message *message = outside->message;
    switch (item->number) {
    case PROTO_METADATA_SEQUENCE_ID: message->sequence = item->value; break;
    case PROTO_METADATA_PUBLISH_TIME: self->publish_ms = item->value; break;
    case PROTO_METADATA_PARTITION_KEY:
        message->key = item->bytes;
        message->has_key = true;
        break;
    case PROTO_METADATA_ORDERING_KEY:
        message->ordering_key = item->bytes;
        message->has_ordering_key = true;
        break;
    case PROTO_METADATA_PARTITION_KEY_IS_BASE64: message->is_base64 = item->value != 0; break;
    case PROTO_METADATA_COMPRESSION: self->compression = (uint32_t)item->value; break;
    case PROTO_METADATA_UNCOMPRESSED_SIZE:
        self->plain_size = (uint32_t)item->value;
        outside->has_size = true;
        break;
    case PROTO_METADATA_NUM_MESSAGES:
        outside->messages = item->value;
        outside->is_batch = true;
        break;
    case PROTO_METADATA_ENCRYPTION_KEYS: self->is_encrypted = true; break;
    case PROTO_METADATA_EVENT_TIME: message->event_time_ms = item->value; break;
    case PROTO_METADATA_NULL_VALUE: outside->is_null = item->value != 0; break;
    case PROTO_METADATA_UUID: self->chunked = item->bytes; break;
    case PROTO_METADATA_NUM_CHUNKS: outside->chunks = item->value; break;
    case PROTO_METADATA_CHUNK_ID: outside->chunk = item->value; break;
    default: break;
    }
}

static bool outer_metadata_read(struct broker_entry_messages *self, struct outside *outside) {
    struct rt_reader r = rt_reader_over(self->parts.metadata);
    struct proto_pb_item item;
    self->compression = self->plain_size = 0;
    self->publish_ms = 0;
    self->is_encrypted = false;
    while (proto_pb_next_inline(&r, &item)) {
        if (item.number != PROTO_METADATA_PROPERTIES)
            outer_metadata_field_apply(self, &item, outside);
    }
    outside->message->properties = broker_entry_properties(&self->parts);
    return !rt_reader_failed(&r);
}

// Returns false if the message cannot be decoded.
RT_ALWAYS_INLINE bool member_read(struct rt_reader *batch, struct broker_entry_message *message) {
    const uint8_t *begin = batch->at;
    struct rt_bytes metadata = rt_read_bytes(batch, rt_read_be32(batch));
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    uint64_t size = 0;
    bool is_null = false;
    message->properties = (struct broker_properties){metadata, PROTO_SINGLE_PROPERTIES};
    while (proto_pb_next_inline(&r, &item)) {
        switch (item.number) {
        case PROTO_SINGLE_PARTITION_KEY:
            message->key = item.bytes;
            message->has_key = true;
            break;
        case PROTO_SINGLE_ORDERING_KEY:
            message->ordering_key = item.bytes;
            message->has_ordering_key = true;
            break;
        case PROTO_SINGLE_PARTITION_KEY_IS_BASE64: message->is_base64 = item.value != 0; break;
        case PROTO_SINGLE_PAYLOAD_SIZE: size = item.value; break;
        case PROTO_SINGLE_COMPACTED_OUT: message->is_removed = item.value != 0; break;
        case PROTO_SINGLE_EVENT_TIME: message->event_time_ms = item.value; break;
        case PROTO_SINGLE_SEQUENCE_ID:
            message->sequence = item.value;
            message->has_sequence = true;
            break;
        case PROTO_SINGLE_NULL_VALUE: is_null = item.value != 0; break;
        default: break;
        }
    }
    message->is_empty = is_null || !size;
    message->value = rt_read_bytes(batch, (size_t)size);
    message->encoded = RT_BYTES(begin, (size_t)(batch->at - begin));
    return !rt_reader_failed(&r) && !rt_reader_failed(batch);
}

static rt_err payload_decompress(struct broker_entry_messages *self, struct rt_bytes *payload) {
    size_t plain_max = self->plain_max ? self->plain_max : BROKER_PLAIN_BYTES_MAX;
    *payload = self->parts.payload;
    if (!self->compression) return RT_OK;
    if (self->compression >= RT_CODEC_COUNT || self->plain_size > plain_max) return RT_EUNSUPPORTED;
    rt_buf_clear(&self->plain);
    rt_buf_reserve(&self->plain, (size_t)self->plain_size + 1);
    self->plain.size = self->plain_size;
    rt_err err = rt_codec_expand((enum rt_codec)self->compression, *payload, self->plain.data,
                                 self->plain_size);
    *payload = rt_buf_bytes(&self->plain);
    return err;
}

static bool batch_read(struct broker_entry_messages *self, const struct outside *outside) {
    uint64_t count = outside->messages;
    uint32_t count_max = self->count_max ? self->count_max : BROKER_BATCH_COUNT_MAX;
    struct rt_bytes payload;
    if (!count || count > count_max || payload_decompress(self, &payload)) return false;
    if (count > payload.size / MEMBER_BYTES_MIN) return false;
    struct rt_reader r = rt_reader_over(payload);
    self->items = rt_arena_zero(&self->arena, (size_t)count, sizeof(*self->items));
    self->count = (uint32_t)count;
    for (uint32_t i = 0; i < count; i++) {
        self->items[i].sequence = outside->message->sequence + i;
        if (!member_read(&r, &self->items[i])) return false;
    }
    return true;
}

// If the records are damaged, the entry stays as it is, and is opaque.
static void entry_convert_to_pulsar(struct broker_entry_messages *self) {
    const struct broker_pulsar_options options = {.is_exact = true};
    struct broker_form_scratch scratch = {0};
    rt_buf_clear(&self->converted);
    self->is_converted =
        !broker_form_to_pulsar(&scratch, &self->parts, &options, &self->converted) &&
        !proto_pulsar_entry_decode(rt_buf_bytes(&self->converted), &self->parts);
    broker_form_scratch_fini(&scratch);
}

rt_err broker_entry_messages_read(struct broker_entry_messages *self, struct rt_bytes entry) {
    struct outside outside = {0};
    rt_err err = proto_pulsar_entry_decode(entry, &self->parts);
    bool needs_conversion = !err && broker_form_needs_conversion(&self->parts);
    self->is_converted = false;
    if (needs_conversion) entry_convert_to_pulsar(self);
    rt_arena_clear(&self->arena);
    outside.message = rt_arena_alloc(&self->arena, sizeof(*outside.message));
    *outside.message = (struct broker_entry_message){0};
    self->chunked = (struct rt_bytes){0};
    if (!err && !outer_metadata_read(self, &outside)) err = RT_EPROTO;
    if (err) return err;
    self->form = !outside.is_batch    ? BROKER_ENTRY_SINGLE
                 : self->is_encrypted ? BROKER_ENTRY_OPAQUE
                                      : BROKER_ENTRY_BATCH;
    if (needs_conversion && !self->is_converted) self->form = BROKER_ENTRY_OPAQUE;
    self->batch_size = (uint32_t)outside.messages;
    self->is_chunk = outside.chunks > 1;
    self->is_first_chunk = self->is_chunk && outside.chunk == 0;
    self->is_last_chunk = self->is_chunk && outside.chunk + 1 == outside.chunks;
    if (self->form == BROKER_ENTRY_BATCH && batch_read(self, &outside)) return RT_OK;
    if (outside.is_batch) self->form = BROKER_ENTRY_OPAQUE;
    size_t size = outside.has_size ? self->plain_size : self->parts.payload.size;
    outside.message->is_empty = outside.is_null || !size;
    self->count = 1;
    self->items = outside.message;
    return RT_OK;
}

bool broker_entry_value(struct broker_entry_messages *messages,
                        const struct broker_entry_message *message, struct rt_bytes *value) {
    *value = message->value;
    if (messages->form == BROKER_ENTRY_BATCH) return true;
    return messages->form == BROKER_ENTRY_SINGLE && !messages->is_chunk &&
           !payload_decompress(messages, value);
}

RT_ALWAYS_INLINE bool is_same_key(const struct broker_entry_facts *a,
                                  const struct broker_entry_message *b) {
    if (a->has_ordering_key != b->has_ordering_key) return false;
    if (a->has_ordering_key) return rt_bytes_equal(a->ordering_key, b->ordering_key);
    return a->is_base64 == b->is_base64 && rt_bytes_equal(a->partition_key, b->key);
}

RT_ALWAYS_INLINE void key_take(struct broker_entry_facts *facts,
                               const struct broker_entry_message *message) {
    facts->has_ordering_key = message->has_ordering_key;
    facts->ordering_key = message->ordering_key;
    facts->has_partition_key = message->has_key;
    facts->partition_key = message->key;
    facts->is_base64 = message->is_base64;
}

// Runs for each published batch, so it keeps no messages, and stops at the second key.
enum broker_batch_keys broker_batch_keys(struct broker_entry_facts *facts,
                                         struct broker_entry_messages *scratch) {
    if (!facts->is_batch || facts->needs_conversion || facts->has_form_mark) return BROKER_KEYS_ONE;
    const enum broker_batch_keys unread =
        facts->messages > 1 ? BROKER_KEYS_HIDDEN : BROKER_KEYS_ONE;
    struct broker_entry_message whole = {0};
    struct rt_bytes payload;
    scratch->parts = facts->parts;
    if (!outer_metadata_read(scratch, &(struct outside){.message = &whole}) ||
        scratch->is_encrypted || payload_decompress(scratch, &payload))
        return unread;
    struct rt_reader r = rt_reader_over(payload);
    bool has_first = false;
    for (uint32_t left = facts->messages; left; left--) {
        struct broker_entry_message message = {0};
        if (!member_read(&r, &message)) return unread;
        if (message.is_removed || !(message.has_ordering_key || message.has_key)) continue;
        if (!has_first)
            key_take(facts, &message);
        else if (!is_same_key(facts, &message))
            return BROKER_KEYS_SEVERAL;
        has_first = true;
    }
    return BROKER_KEYS_ONE;
}

void broker_entry_messages_fini(struct broker_entry_messages *messages) {
    rt_buf_fini(&messages->plain);
    rt_buf_fini(&messages->converted);
    rt_arena_fini(&messages->arena);
}

bool broker_payload_compress(uint32_t compression, struct rt_bytes plain, struct rt_buf *out) {
    rt_buf_clear(out);
    if (!compression || compression >= RT_CODEC_COUNT) return false;
    size_t bound = rt_codec_bound((enum rt_codec)compression, plain.size);
    rt_buf_reserve(out, bound + 1);
    if (bound) out->size = rt_codec_compress((enum rt_codec)compression, plain, out->data, bound);
    return out->size != 0;
}
