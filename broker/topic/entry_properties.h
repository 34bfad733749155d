// The properties of a message, read in place, and copies of an entry with other properties. Pure.
#ifndef GEMINGA_BROKER_TOPIC_ENTRY_PROPERTIES_H
#define GEMINGA_BROKER_TOPIC_ENTRY_PROPERTIES_H

#include "proto/pulsar/metadata_fields.h"
#include "proto/pulsar/pulsar.h"

// Borrows the encoded metadata of an entry, or of a message in a batch (messages.h).
struct broker_properties {
    struct rt_bytes metadata;
    uint32_t field;  // the number of the field that holds the properties
};

// The properties in the entry's own metadata. They say nothing about the messages of a batch: some
// clients copy those of the first message there, and others none.
struct broker_properties broker_entry_properties(const struct proto_pulsar_entry *entry);

// Returns false if the message has no such property. If a name occurs twice, the last one counts,
// as in clients.
bool broker_property_find(struct broker_properties properties, struct rt_bytes name,
                          struct rt_bytes *value);
// Removes the first property from `rest`. Returns false at the end, and at bytes that cannot be
// decoded.
bool broker_property_next(struct broker_properties *rest, struct proto_pulsar_property *property);

// Decodes one property from the bytes of its field.
struct proto_pulsar_property broker_property_decode(struct rt_bytes encoded);

// The property in which a replicator names the position of an entry in its source topic.
#define BROKER_SOURCE_PROPERTY "__MSG_PROP_REPL_SOURCE_POSITION"

// For broker_entry_edit.dropped_fields.
#define BROKER_METADATA_BIT(field) (UINT64_C(1) << (field))

// Changes to the entry's own metadata. The messages within a batch stay as they are.
struct broker_entry_edit {
    // Added properties replace those of the same name. They go before the other properties, because
    // a replicator's position has to remain the last one.
    const struct proto_pulsar_property *added;
    size_t added_count;
    const struct rt_bytes *removed;  // names of properties
    size_t removed_count;
    uint64_t dropped_fields;  // BROKER_METADATA_BIT(PROTO_METADATA_DELIVER_AT_TIME) | ...
    struct rt_bytes fields;   // encoded fields of MessageMetadata, which are appended
    bool drops_broker_metadata;
};

// Appends the changed entry to `out`, with a new checksum. Fields that this broker does not know
// are kept. Fails with RT_EPROTO if the metadata cannot be decoded; `out` is then unchanged.
rt_err broker_entry_edit(const struct proto_pulsar_entry *entry,
                         const struct broker_entry_edit *edit, struct rt_buf *out);

// Like broker_entry_edit, but turns the last chunk of a message into an entry with the payloads of
// all chunks.
rt_err broker_entry_join_chunks(struct proto_pulsar_entry last, struct rt_bytes payloads,
                                struct rt_buf *out);

// Encode one field of a message in Protocol Buffers, as for broker_entry_edit.fields.
void broker_field_write_number(struct rt_writer *w, uint32_t field, uint64_t value);
void broker_field_write_bytes(struct rt_writer *w, uint32_t field, struct rt_bytes value);

// The entry's broker entry metadata as they are stored, with magic and size. Empty: it has none.
struct rt_bytes broker_entry_prefix(const struct proto_pulsar_entry *entry);

#endif
