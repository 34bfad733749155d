#include "broker/forms/to_kafka.h"

#include "broker/forms/kafka_entry.h"
#include "broker/forms/records.h"
#include "runtime/text/base64.h"

// A batch that expands beyond this size is compressed again, since clients limit the size of a
// response.
enum { UNCOMPRESSED_MAX = 16 << 20 };

// A replicator adds this property to the entry. It does not belong to the application.
#define SOURCE_PROPERTY RT_BYTES_LITERAL("__MSG_PROP_REPL_SOURCE_POSITION")

struct conversion {
    struct broker_form_scratch *scratch;
    const struct proto_pulsar_entry *entry;
    struct form_metadata metadata;
    struct proto_kafka_builder builder;
};

// ONE MESSAGE

static struct rt_bytes key_of(const struct form_message *message, struct rt_buf *decoded) {
    if (!message->key.data || message->has_null_key) return message->ordering_key;
    rt_buf_clear(decoded);
    if (!message->is_base64 || rt_base64_decode(message->key, decoded)) return message->key;
    return decoded->size ? rt_buf_bytes(decoded) : RT_BYTES_LITERAL("");
}

// Takes the record's headers from BROKER_FORM_HEADERS_FIELD. Validates them, because any client can
// send that field.
static bool kafka_headers_restore(struct rt_bytes headers, struct proto_kafka_record *record) {
    struct rt_reader r = rt_reader_over(headers);
    struct proto_kafka_record_header header;
    uint32_t count = 0;
    while (proto_kafka_record_header_next(&r, &header)) count++;
    if (!count || rt_reader_failed(&r)) return false;
    record->headers = headers;
    record->header_count = count;
    return true;
}

static void properties_to_headers(struct conversion *self, const struct form_message *message,
                                  struct proto_kafka_record *record) {
    struct rt_buf *headers = &self->scratch->headers;
    struct rt_reader r = rt_reader_over(message->metadata);
    struct proto_pb_item item;
    rt_buf_clear(headers);
    while (proto_pb_next(&r, &item)) {
        if (item.number != message->properties_field || item.wire != PROTO_PB_LENGTH) continue;
        struct proto_pulsar_property property = form_property_decode(item.bytes);
        if (!self->metadata.is_batch && rt_bytes_equal(property.key, SOURCE_PROPERTY)) continue;
        proto_kafka_record_header_encode(
            (struct proto_kafka_record_header){property.key, property.value}, headers);
        record->header_count++;
    }
    record->headers = rt_buf_bytes(headers);
}

static void message_add(struct conversion *self, const struct form_message *message,
                        uint32_t index) {
    struct proto_kafka_record record = {.offset_delta = (int32_t)index,
                                        .key = key_of(message, &self->scratch->text)};
    if (!message->has_null_value)
        record.value = message->value.size ? message->value : RT_BYTES_LITERAL("");
    if (!kafka_headers_restore(message->exact_headers, &record) && message->has_properties)
        properties_to_headers(self, message, &record);
    proto_kafka_builder_add(&self->builder, form_message_timestamp(message, &self->metadata),
                            record);
}

// THE MESSAGES OF AN ENTRY

// Returns false if the messages cannot be read. Some may have been added.
static bool messages_add(struct conversion *self, struct rt_bytes payload) {
    struct form_message message = self->metadata.message;
    if (!form_payload_expand(&self->metadata, self->scratch, &payload)) return false;
    if (!self->metadata.is_batch) {
        message.value = payload;
        message_add(self, &message, 0);
        return true;
    }
    struct rt_reader r = rt_reader_over(payload);
    for (uint32_t i = 0; i < self->metadata.count; i++) {
        if (!form_message_next(&r, &message)) return false;
        if (!message.is_removed) message_add(self, &message, i);
    }
    return true;
}

// Makes the entry, with this payload, the value of the only record.
static void opaque_record_add(struct conversion *self, struct rt_bytes payload,
                              const char *reason) {
    struct broker_form_scratch *scratch = self->scratch;
    struct proto_kafka_builder *builder = &self->builder;
    struct form_message message = self->metadata.message;
    struct rt_writer w = rt_writer_into(&scratch->plain);
    builder->out->size = builder->start;
    *builder = proto_kafka_builder_begin(builder->out, builder->batch.base_offset);

    rt_buf_clear(&scratch->plain);
    proto_pulsar_entry_head_encode(self->entry->metadata, payload, &w);
    rt_write_bytes(&w, payload);
    message.value = rt_buf_bytes(&scratch->plain);
    message.has_null_value = false;

    const struct proto_kafka_record_header header = {RT_BYTES_LITERAL(BROKER_OPAQUE_HEADER),
                                                     rt_bytes_of(reason)};
    rt_buf_clear(&scratch->headers);
    proto_kafka_record_header_encode(header, &scratch->headers);
    message.exact_headers = rt_buf_bytes(&scratch->headers);
    // Drops the key of a batch, which is at best the key of one of its messages.
    if (self->metadata.is_batch) message.key = message.ordering_key = RT_BYTES(NULL, 0);
    message_add(self, &message, self->metadata.count - 1);
}

static void payload_add(struct conversion *self, struct rt_bytes payload) {
    if (self->metadata.is_encrypted)
        opaque_record_add(self, payload, "encrypted");
    else if (!messages_add(self, payload))
        opaque_record_add(self, payload, "unreadable");
}

// THE BATCH

static void batch_compress(struct conversion *self) {
    struct proto_kafka_builder *builder = &self->builder;
    builder->batch.attributes |= PROTO_KAFKA_LZ4;
    form_batch_pack(self->scratch, &builder->batch, builder->batch.records);
    builder->out->size = builder->start;
    proto_kafka_batch_head_append(&builder->batch, builder->out);
    rt_buf_append(builder->out, builder->batch.records);
}

static void batch_end(struct conversion *self) {
    struct proto_kafka_batch *batch = &self->builder.batch, sent;
    if (!batch->count) {
        self->builder.out->size = self->builder.start;
        return;
    }
    if (form_mark_of(&self->metadata, &sent)) {
        batch->attributes =
            sent.attributes & (PROTO_KAFKA_BATCH_APPEND_TIME | PROTO_KAFKA_BATCH_TRANSACTIONAL);
        batch->producer_id = sent.producer_id;
        batch->producer_epoch = sent.producer_epoch;
        batch->base_sequence = sent.base_sequence;
    }
    batch->last_offset_delta = (int32_t)self->metadata.count - 1;
    proto_kafka_builder_end(&self->builder);
    if (self->metadata.compression && batch->records.size > UNCOMPRESSED_MAX) batch_compress(self);
}

struct rt_bytes broker_form_to_kafka(struct broker_form_scratch *scratch,
                                     const struct proto_pulsar_entry *entry, int64_t base_offset,
                                     struct rt_buf *out) {
    struct conversion self = {
        .scratch = scratch, .entry = entry, .metadata = form_metadata_read(entry)};
    struct proto_kafka_batch stored;
    if (form_batch_of(entry, &self.metadata, &stored)) {
        stored.base_offset = base_offset;
        stored.leader_epoch = PROTO_KAFKA_ABSENT;
        proto_kafka_batch_head_append(&stored, out);
        return stored.records;
    }
    if (self.metadata.is_marker) return RT_BYTES(NULL, 0);
    self.builder = proto_kafka_builder_begin(out, base_offset);
    if (self.metadata.chunks <= 1)
        payload_add(&self, entry->payload);
    else if (self.metadata.chunk + 1 >= self.metadata.chunks)
        opaque_record_add(&self, entry->payload, "chunk");
    batch_end(&self);
    return RT_BYTES(NULL, 0);
}

void broker_form_chunks_to_kafka(struct broker_form_scratch *scratch,
                                 const struct proto_pulsar_entry *last, struct rt_bytes payload,
                                 int64_t offset, struct rt_buf *out) {
    struct conversion self = {.scratch = scratch,
                              .entry = last,
                              .metadata = form_metadata_read(last),
                              .builder = proto_kafka_builder_begin(out, offset)};
    self.metadata.is_batch = false;
    self.metadata.count = 1;
    payload_add(&self, payload);
    batch_end(&self);
}
