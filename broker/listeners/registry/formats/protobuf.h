// Protobuf schemas. A file is a tree of JSON values whose members are named as in Google's
// descriptor.proto. Private to this folder. Pure.
//
// An option is custom if the tables of protobuf_descriptor.c lack it. Beside its other options, the
// "options" of a node have:
//   written  the custom options of a text, each as it is written there
//   encoded  the custom options of a descriptor as Protobuf's fields; once they are linked, those
//            of a text, too. It is a string of any bytes.
//   custom   what the printer prints for them, one string for each option
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_PROTOBUF_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_PROTOBUF_H

#include "broker/listeners/registry/formats/schema.h"
#include "proto/protobuf/protobuf.h"

enum {
    REGISTRY_PB_DEPTH_MAX = 32,  // of messages in a schema, and of the parts of a package's name
    REGISTRY_PB_NAME_MAX = 512,
    REGISTRY_PB_RANGES_MAX = 1000,  // of one message or enum
    REGISTRY_PB_NUMBER_MAX = (1 << 29) - 1
};

// The numbers of descriptor.proto.
enum registry_pb_type {
    PB_DOUBLE = 1,
    PB_FLOAT,
    PB_INT64,
    PB_UINT64,
    PB_INT32,
    PB_FIXED64,
    PB_FIXED32,
    PB_BOOL,
    PB_STRING,
    PB_GROUP,
    PB_MESSAGE,
    PB_BYTES,
    PB_UINT32,
    PB_ENUM,
    PB_SFIXED32,
    PB_SFIXED64,
    PB_SINT32,
    PB_SINT64,
    PB_TYPES
};
enum registry_pb_label { PB_OPTIONAL = 1, PB_REQUIRED, PB_REPEATED };

static inline json_int_t pb_int(const json_t *node, const char *member) {
    return json_integer_value(json_object_get(node, member));
}
static inline bool pb_is(const json_t *node, const char *member) {
    return json_is_true(json_object_get(node, member));
}
static inline bool pb_is_map_entry(const json_t *message) {
    return pb_is(json_object_get(message, "options"), "map_entry");
}
static inline bool pb_is_proto3(const json_t *file) {
    return strcmp(rt_json_text_of(file, "syntax"), "proto3") == 0;
}

static inline json_t *pb_bytes_json(struct rt_bytes bytes) {
    return json_stringn_nocheck(bytes.size ? (const char *)bytes.data : "", bytes.size);
}
static inline struct rt_bytes pb_bytes_of(const json_t *string) {
    return RT_BYTES(string ? json_string_value(string) : "", json_string_length(string));
}
static inline enum proto_pb_wire pb_wire_of(json_int_t type) {
    if (type == PB_DOUBLE || type == PB_FIXED64 || type == PB_SFIXED64) return PROTO_PB_FIXED64;
    if (type == PB_FLOAT || type == PB_FIXED32 || type == PB_SFIXED32) return PROTO_PB_FIXED32;
    const bool has_length = type == PB_STRING || type == PB_BYTES || type == PB_MESSAGE;
    return has_length ? PROTO_PB_LENGTH : PROTO_PB_VARINT;
}
// Reads a number of a packed list.
static inline uint64_t pb_packed_read(struct rt_reader *r, enum proto_pb_wire wire) {
    if (wire == PROTO_PB_FIXED64) return rt_read_le64(r);
    return wire == PROTO_PB_FIXED32 ? rt_read_le32(r) : rt_read_varint(r);
}
static inline double pb_real_of(uint64_t bits, bool is_double) {
    const uint32_t low = (uint32_t)bits;
    double wide = 0;
    float narrow = 0;
    memcpy(&wide, &bits, sizeof(wide));
    memcpy(&narrow, &low, sizeof(narrow));
    return is_double ? wide : (double)narrow;
}

// protobuf_descriptor.c

enum registry_pb_kind { PB_IS_TEXT, PB_IS_INT, PB_IS_BOOL, PB_IS_NODE, PB_IS_OPTIONS };
struct registry_pb_member {
    const char *name;  // NULL ends a table
    uint32_t number;
    enum registry_pb_kind kind;
    bool is_list;
    const struct registry_pb_member *members;
    const char *words[4];  // of an option that is an enum, by value
    const char *message;   // of PB_IS_OPTIONS: the full name of their type
};
extern const struct registry_pb_member registry_pb_file_members[];
extern const struct registry_pb_member registry_pb_file_options[], registry_pb_message_options[],
    registry_pb_field_options[], registry_pb_enum_options[], registry_pb_value_options[],
    registry_pb_service_options[], registry_pb_method_options[], registry_pb_no_options[];
extern const char *const registry_pb_scalars[PB_TYPES];  // NULL: the type is no scalar

// Takes `item`, and returns it.
json_t *registry_pb_append(json_t *node, const char *member, json_t *item);
// Appends "fooBar" for "foo_bar", or "FooBarEntry".
void registry_pb_camel_case(const char *name, bool is_entry, struct rt_buf *out);
void registry_pb_item_write(const struct proto_pb_item *item, struct rt_buf *out);
// Reads a FileDescriptorProto. Custom options are appended to `custom`, for the schema's identity,
// and are printed as one string of bytes. Only the types of the members are checked. The caller
// releases `file` in either case.
rt_err registry_pb_descriptor_read(struct rt_bytes bytes, json_t **file, struct rt_buf *custom,
                                   struct rt_why *why);
void registry_pb_descriptor_write(const json_t *file, struct rt_buf *out);

// protobuf_parse.c. Like registry_pb_descriptor_read, for the text of a .proto file. Names of types
// stay as they are given. `is_printed` means that the text was printed from a descriptor, so an
// option may be a string of bytes.
rt_err registry_pb_parse(struct rt_bytes text, bool is_printed, json_t **file,
                         struct rt_buf *custom, struct rt_why *why);
// protobuf_print.c. Fails with RT_EINVAL if the tree is from a descriptor that no text can express.
rt_err registry_pb_print(const json_t *file, struct rt_buf *out, struct rt_why *why);

// protobuf_link.c

// Any type overrides a built-in file's type of the same name. Other duplicate names are an error
// only in the schema's own file.
enum registry_pb_origin { PB_BUILT_IN, PB_REFERENCED, PB_OWN };
// Checks a parsed file, adds its messages and enums to `types` by their full names with a leading
// dot, and resolves its fields' type names to that form. Extensions are added to `types`, too.
rt_err registry_pb_link(json_t *file, json_t *types, enum registry_pb_origin origin,
                        struct rt_why *why);
// Adds the fields of `other` to the indexes of a linked message, which may be NULL. Skips numbers
// that it has already.
void registry_pb_fields_add(json_t *message, const json_t *other);
// Returns the extension that a name means in a scope such as ".package.Message"; NULL: none.
const json_t *registry_pb_extension_named(const json_t *types, struct rt_bytes scope,
                                          struct rt_bytes name);
// Returns a field or an extension of the message with this full name; NULL: none.
const json_t *registry_pb_field_numbered(const json_t *types, const char *message,
                                         json_int_t number);
// Returns the field of a linked message, or the value of an enum; NULL: none.
const json_t *registry_pb_find_by_number(const json_t *node, json_int_t number);

// protobuf_option_encode.c. Appends the field that protoc makes of "NAME = VALUE" in options of the
// type `message`. Returns false, and appends nothing, if the linked types do not define the option.
bool registry_pb_option_encode(const json_t *types, const char *message, struct rt_bytes scope,
                               struct rt_bytes text, struct rt_buf *out);

// protobuf_options.c. Sets "custom" and the defaults of a linked file to texts that depend only on
// their values. Options that `types` do not define are left out of "custom", and are listed in the
// file's "undefined_options".
void registry_pb_options_link(json_t *file, const json_t *types);
void registry_pb_texts_sort(json_t *texts);  // a list of strings

// protobuf_meaning.c, as in struct registry_format
void registry_pb_describe(const struct registry_schema *schema, struct registry_meaning *meaning);

// The .proto files from system packages, in a source file that CMakeLists.txt generates.
struct registry_pb_file {
    const char *name;  // NULL ends the list
    const char *text;
};
extern const struct registry_pb_file registry_pb_packaged_files[];

// protobuf_compare.c and protobuf_value.c, as in struct registry_format
rt_err registry_pb_can_read(struct registry_schema *reader, struct registry_schema *writer,
                            struct rt_why *why);
json_t *registry_pb_decode(const struct registry_schema *schema, struct rt_bytes data);

#endif
