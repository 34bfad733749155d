// The fields of Pulsar's metadata that the conversions read and write. For this folder only. Pure.
#ifndef GEMINGA_BROKER_FORMS_METADATA_H
#define GEMINGA_BROKER_FORMS_METADATA_H

#include "broker/forms/form.h"
#include "proto/pulsar/metadata_fields.h"

#define FORM_PROPERTY \
    ((struct proto_pulsar_property){RT_BYTES_LITERAL("entry.format"), RT_BYTES_LITERAL("kafka")})

// One message of Pulsar. Bytes that are absent have `data` NULL.
struct form_message {
    struct rt_bytes metadata;
    uint32_t properties_field;
    struct rt_bytes key, ordering_key, exact_headers, value;
    int64_t timestamp;
    bool has_timestamp, has_properties, is_base64, has_null_key, has_null_value, is_removed;
};

// What an entry's own metadata say.
struct form_metadata {
    struct form_message message;  // if it is no batch; without its value
    struct rt_bytes mark;         // BROKER_FORM_MARK_FIELD
    int64_t publish_ms;
    uint64_t compression, plain_size, chunks, chunk;
    uint32_t count;
    bool is_batch, is_marker, is_replicated, is_encrypted, has_form_property;
};

struct form_metadata form_metadata_read(const struct proto_pulsar_entry *entry);
// Decompresses a Pulsar payload into scratch->plain. Returns false if it is damaged or exceeds a
// limit.
bool form_payload_expand(const struct form_metadata *metadata, struct broker_form_scratch *scratch,
                         struct rt_bytes *payload);
// Reads the next message of a batch. Returns false if it is malformed.
bool form_message_next(struct rt_reader *payload, struct form_message *message);
int64_t form_message_timestamp(const struct form_message *message,
                               const struct form_metadata *entry);
// The key and value are never null.
struct proto_pulsar_property form_property_decode(struct rt_bytes encoded);
bool form_is_property_of_form(const struct proto_pb_item *field);

void form_write_number(struct rt_writer *w, uint32_t field, uint64_t value);
void form_write_bytes(struct rt_writer *w, uint32_t field, struct rt_bytes value);
void form_write_property(struct rt_writer *w, uint32_t field,
                         struct proto_pulsar_property property);
// Writes the entry's broker entry metadata as they are stored, if it has any.
void form_write_prefix(struct rt_writer *w, const struct proto_pulsar_entry *entry);
// These two put a 4-byte size in front of what is appended between the calls. Pass the first one's
// result as `start`.
size_t form_sized_begin(struct rt_buf *out);
void form_sized_end(struct rt_buf *out, size_t start);

#endif
