// A parsed schema of any format, together with the schemas that it references. Pure. Schemas come
// from clients, so the cost of each function has a limit; it is still too high for an event loop.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_SCHEMA_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_SCHEMA_H

#include "runtime/json/json.h"

enum {
    REGISTRY_SCHEMA_BYTES_MAX = 256 << 10,  // to register; another spelling may be longer
    REGISTRY_SOURCES_MAX = 256,             // a schema and all that it references, directly or not
    REGISTRY_SOURCES_BYTES_MAX = 1000000,
    REGISTRY_VALUES_MAX = 100000  // of a decoded message
};

struct registry_source {
    const char *name;  // by which others reference it
    struct rt_bytes text;
    // May be NULL. If earlier sources share a name, the record's "guid" and the "name" and "guid"
    // of its "references" tell which is meant. A record with an "id" is stored, and so was checked
    // before.
    const json_t *record;
};

struct registry_schema {
    const struct registry_format *format;
    // Equal for schemas that differ only in layout, comments, the order of JSON members, the
    // spelling of a type's name, or in being Protobuf's text or its descriptor. Guids are made of
    // it, so it must not change between releases. It is empty for a stored Avro schema, whose
    // record has the guid.
    struct rt_buf identity;

    struct broker_avro_schema *avro;  // private from here
    json_t *root, *index, *documents;
};

// Equal for all spellings that Avro's Java library, protoc and Confluent's clients make of a
// schema. Unlike the identity, it may change between releases.
enum { REGISTRY_DETAIL_INDEXES, REGISTRY_DETAIL_OPTIONS, REGISTRY_DETAILS };
struct registry_meaning {
    struct rt_buf core;
    // Details that can be lost when the registry or a client prints the schema. A lost detail is
    // empty.
    struct rt_buf details[REGISTRY_DETAILS];
};

struct registry_format {
    const char *name;  // Confluent's schemaType
    // Each source follows the sources that it references, so the schema itself is the last.
    rt_err (*load)(struct registry_schema *schema, const struct registry_source *sources,
                   size_t count, struct rt_why *why);
    // After an error `why` says what keeps the reader from reading the writer's data.
    rt_err (*can_read)(struct registry_schema *reader, struct registry_schema *writer,
                       struct rt_why *why);
    // `data` is what follows the id in a record. Returns NULL if it does not match the schema.
    json_t *(*decode)(const struct registry_schema *schema, struct rt_bytes data);
    // Fills a zeroed meaning.
    void (*describe)(const struct registry_schema *schema, struct registry_meaning *meaning);
};
extern const struct registry_format registry_avro, registry_json, registry_protobuf;

// schema.c

const struct registry_format *registry_format_named(const char *name);  // NULL: unknown
// On RT_EINVAL, `why` has a text for the client. Call registry_schema_fini in either case.
rt_err registry_schema_load(struct registry_schema *schema, const struct registry_format *format,
                            const struct registry_source *sources, size_t count,
                            struct rt_why *why);
void registry_schema_fini(struct registry_schema *schema);  // accepts a zeroed one
void registry_meaning_fini(struct registry_meaning *meaning);
// Appends the text to store for a valid schema: JSON loses its white space and comments.
void registry_text_compact(const struct registry_format *format, struct rt_bytes text,
                           struct rt_buf *out);

// protobuf_schema.c

// Whether the text is a descriptor in Base64, and not that of a .proto file.
bool registry_protobuf_is_serialized(struct rt_bytes text);
// Appends a loaded Protobuf schema in one of these two forms. Options that no imported file
// defines are left out.
void registry_protobuf_render(const struct registry_schema *schema, bool is_serialized,
                              struct rt_buf *out);

// protobuf_tokens.c. Confluent's Java client parses a .proto text and prints it anew.

// Appends the text as the client reads it: an escaped byte above 127 is the character with that
// code, and \u is the letter u.
void registry_protobuf_escapes_misread(struct rt_bytes text, struct rt_buf *out);
// Appends a text that the client has printed, and adds the quotes that it omits around the defaults
// of bytes fields.
void registry_protobuf_quote_bytes_defaults(struct rt_bytes text, struct rt_buf *out);

#endif
