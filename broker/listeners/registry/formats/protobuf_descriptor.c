// Converts between the tree of a file and its FileDescriptorProto.
#include "broker/listeners/registry/formats/protobuf.h"
#include "broker/listeners/registry/formats/protobuf_tokens.h"

const char *const registry_pb_scalars[PB_TYPES] = {
    [PB_DOUBLE] = "double",     [PB_FLOAT] = "float",   [PB_INT64] = "int64",
    [PB_UINT64] = "uint64",     [PB_INT32] = "int32",   [PB_FIXED64] = "fixed64",
    [PB_FIXED32] = "fixed32",   [PB_BOOL] = "bool",     [PB_STRING] = "string",
    [PB_BYTES] = "bytes",       [PB_UINT32] = "uint32", [PB_SFIXED32] = "sfixed32",
    [PB_SFIXED64] = "sfixed64", [PB_SINT32] = "sint32", [PB_SINT64] = "sint64"};

// THE TABLES

#define ONE(text, at, of) .name = (text), .number = (at), .kind = PB_IS_##of
#define MANY(text, at, of) ONE(text, at, of), .is_list = true
#define NODES(text, at, table) MANY(text, at, NODE), .members = (table)
#define OPTIONS(at, table, of) \
    ONE("options", at, OPTIONS), .members = (table), .message = ".google.protobuf." of "Options"

const struct registry_pb_member registry_pb_file_options[] = {
    {ONE("java_package", 1, TEXT)},
    {ONE("java_outer_classname", 8, TEXT)},
    {ONE("optimize_for", 9, INT), .words = {NULL, "SPEED", "CODE_SIZE", "LITE_RUNTIME"}},
    {ONE("java_multiple_files", 10, BOOL)},
    {ONE("go_package", 11, TEXT)},
    {ONE("cc_generic_services", 16, BOOL)},
    {ONE("java_generic_services", 17, BOOL)},
    {ONE("py_generic_services", 18, BOOL)},
    {ONE("java_generate_equals_and_hash", 20, BOOL)},
    {ONE("deprecated", 23, BOOL)},
    {ONE("java_string_check_utf8", 27, BOOL)},
    {ONE("cc_enable_arenas", 31, BOOL)},
    {ONE("objc_class_prefix", 36, TEXT)},
    {ONE("csharp_namespace", 37, TEXT)},
    {ONE("swift_prefix", 39, TEXT)},
    {ONE("php_class_prefix", 40, TEXT)},
    {ONE("php_namespace", 41, TEXT)},
    {ONE("php_metadata_namespace", 44, TEXT)},
    {ONE("ruby_package", 45, TEXT)},
    {0}};
const struct registry_pb_member registry_pb_message_options[] = {
    {ONE("no_standard_descriptor_accessor", 2, BOOL)},
    {ONE("deprecated", 3, BOOL)},
    {ONE("map_entry", 7, BOOL)},
    {0}};
const struct registry_pb_member registry_pb_field_options[] = {
    {ONE("ctype", 1, INT), .words = {"STRING", "CORD", "STRING_PIECE"}},
    {ONE("packed", 2, BOOL)},
    {ONE("deprecated", 3, BOOL)},
    {ONE("lazy", 5, BOOL)},
    {ONE("jstype", 6, INT), .words = {"JS_NORMAL", "JS_STRING", "JS_NUMBER"}},
    {ONE("debug_redact", 16, BOOL)},
    {0}};
const struct registry_pb_member registry_pb_enum_options[] = {
    {ONE("allow_alias", 2, BOOL)}, {ONE("deprecated", 3, BOOL)}, {0}};
const struct registry_pb_member registry_pb_value_options[] = {{ONE("deprecated", 1, BOOL)}, {0}};
const struct registry_pb_member registry_pb_service_options[] = {{ONE("deprecated", 33, BOOL)},
                                                                 {0}};
const struct registry_pb_member registry_pb_method_options[] = {
    {ONE("deprecated", 33, BOOL)},
    {ONE("idempotency_level", 34, INT),
     .words = {"IDEMPOTENCY_UNKNOWN", "NO_SIDE_EFFECTS", "IDEMPOTENT"}},
    {0}};
const struct registry_pb_member registry_pb_no_options[] = {{0}};

static const struct registry_pb_member range_members[] = {
    {ONE("start", 1, INT)}, {ONE("end", 2, INT)}, {0}};
static const struct registry_pb_member extension_range_members[] = {
    {ONE("start", 1, INT)},
    {ONE("end", 2, INT)},
    {OPTIONS(3, registry_pb_no_options, "ExtensionRange")},
    {0}};
static const struct registry_pb_member field_members[] = {
    {ONE("name", 1, TEXT)},
    {ONE("extendee", 2, TEXT)},
    {ONE("number", 3, INT)},
    {ONE("label", 4, INT)},
    {ONE("type", 5, INT)},
    {ONE("type_name", 6, TEXT)},
    {ONE("default_value", 7, TEXT)},
    {OPTIONS(8, registry_pb_field_options, "Field")},
    {ONE("oneof_index", 9, INT)},
    {ONE("json_name", 10, TEXT)},
    {ONE("proto3_optional", 17, BOOL)},
    {0}};
static const struct registry_pb_member value_members[] = {
    {ONE("name", 1, TEXT)},
    {ONE("number", 2, INT)},
    {OPTIONS(3, registry_pb_value_options, "EnumValue")},
    {0}};
static const struct registry_pb_member enum_members[] = {
    {ONE("name", 1, TEXT)},
    {NODES("value", 2, value_members)},
    {OPTIONS(3, registry_pb_enum_options, "Enum")},
    {NODES("reserved_range", 4, range_members)},
    {MANY("reserved_name", 5, TEXT)},
    {0}};
static const struct registry_pb_member oneof_members[] = {
    {ONE("name", 1, TEXT)}, {OPTIONS(2, registry_pb_no_options, "Oneof")}, {0}};
static const struct registry_pb_member message_members[] = {
    {ONE("name", 1, TEXT)},
    {NODES("field", 2, field_members)},
    {NODES("nested_type", 3, message_members)},
    {NODES("enum_type", 4, enum_members)},
    {NODES("extension_range", 5, extension_range_members)},
    {NODES("extension", 6, field_members)},
    {OPTIONS(7, registry_pb_message_options, "Message")},
    {NODES("oneof_decl", 8, oneof_members)},
    {NODES("reserved_range", 9, range_members)},
    {MANY("reserved_name", 10, TEXT)},
    {0}};
static const struct registry_pb_member method_members[] = {
    {ONE("name", 1, TEXT)},
    {ONE("input_type", 2, TEXT)},
    {ONE("output_type", 3, TEXT)},
    {OPTIONS(4, registry_pb_method_options, "Method")},
    {ONE("client_streaming", 5, BOOL)},
    {ONE("server_streaming", 6, BOOL)},
    {0}};
static const struct registry_pb_member service_members[] = {
    {ONE("name", 1, TEXT)},
    {NODES("method", 2, method_members)},
    {OPTIONS(3, registry_pb_service_options, "Service")},
    {0}};
const struct registry_pb_member registry_pb_file_members[] = {
    {ONE("name", 1, TEXT)},
    {ONE("package", 2, TEXT)},
    {MANY("dependency", 3, TEXT)},
    {NODES("message_type", 4, message_members)},
    {NODES("enum_type", 5, enum_members)},
    {NODES("service", 6, service_members)},
    {NODES("extension", 7, field_members)},
    {OPTIONS(8, registry_pb_file_options, "File")},
    {MANY("public_dependency", 10, INT)},
    {ONE("syntax", 12, TEXT)},
    {0}};

// TREES

json_t *registry_pb_append(json_t *node, const char *member, json_t *item) {
    if (!json_object_get(node, member)) json_object_set_new(node, member, json_array());
    json_array_append_new(json_object_get(node, member), item);
    return item;
}

void registry_pb_camel_case(const char *name, bool is_entry, struct rt_buf *out) {
    for (bool is_upper = is_entry; *name; name++) {
        const bool changes = is_upper && *name >= 'a' && *name <= 'z';
        is_upper = *name == '_';
        if (!is_upper) rt_buf_print(out, "%c", changes ? *name - 'a' + 'A' : *name);
    }
    rt_buf_print(out, "%s", is_entry ? "Entry" : "");
}

// READING

struct reading {
    struct rt_buf *custom;
    struct rt_buf owner;  // the full name of what has the member that is being read
    unsigned depth;
};

static json_t *node_read(struct reading *self, const struct registry_pb_member *members,
                         struct rt_bytes bytes, bool is_options);

static json_t *value_read(struct reading *self, const struct registry_pb_member *member,
                          const struct proto_pb_item *item) {
    const bool is_number = member->kind == PB_IS_INT || member->kind == PB_IS_BOOL;
    if (item->wire != (is_number ? PROTO_PB_VARINT : PROTO_PB_LENGTH)) return NULL;
    if (member->kind == PB_IS_INT) return json_integer((int32_t)item->value);
    if (member->kind == PB_IS_BOOL) return json_boolean(item->value);
    if (member->kind != PB_IS_TEXT)
        return node_read(self, member->members, item->bytes, member->kind == PB_IS_OPTIONS);
    if (!item->bytes.size) return json_string("");
    if (memchr(item->bytes.data, 0, item->bytes.size)) return NULL;
    return json_stringn((const char *)item->bytes.data, item->bytes.size);
}

static void custom_option_add(json_t *options, struct rt_bytes encoded) {
    struct rt_buf text = {0};
    pb_text_print(encoded, false, &text);
    registry_pb_append(options, "custom", pb_bytes_json(rt_buf_bytes(&text)));
    rt_buf_fini(&text);
}

static json_t *node_read(struct reading *self, const struct registry_pb_member *members,
                         struct rt_bytes bytes, bool is_options) {
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_pb_item item;
    json_t *node = json_object();
    const size_t outer = self->owner.size;
    struct rt_buf encoded = {0};
    if (++self->depth > REGISTRY_PB_DEPTH_MAX + 4) rt_reader_fail(&r);
    for (const uint8_t *start = r.at; proto_pb_next(&r, &item); start = r.at) {
        const struct registry_pb_member *member = members;
        while (member->name && member->number != item.number) member++;
        if (!member->name && is_options) {
            rt_buf_print(self->custom, "\n");
            if (!encoded.size) rt_buf_append(self->custom, rt_buf_bytes(&self->owner));
            rt_buf_print(self->custom, " ");
            rt_buf_append(self->custom, RT_BYTES(start, (size_t)(r.at - start)));
            rt_buf_append(&encoded, RT_BYTES(start, (size_t)(r.at - start)));
        }
        if (!member->name) continue;
        // The name of a file is no part of the schema. Names that are too long are refused later.
        if (member->members && self->depth > 1 && outer <= REGISTRY_PB_NAME_MAX)
            rt_buf_print(&self->owner, ".%.*s", REGISTRY_PB_NAME_MAX,
                         rt_json_text_of(node, "name"));
        json_t *value = value_read(self, member, &item);
        self->owner.size = outer;
        if (!value)
            rt_reader_fail(&r);
        else if (member->is_list)
            registry_pb_append(node, member->name, value);
        else
            json_object_set_new(node, member->name, value);
    }
    self->depth--;
    if (encoded.size) custom_option_add(node, rt_buf_bytes(&encoded));
    rt_buf_fini(&encoded);
    if (!rt_reader_failed(&r)) return node;
    json_decref(node);
    return NULL;
}

rt_err registry_pb_descriptor_read(struct rt_bytes bytes, json_t **file, struct rt_buf *custom,
                                   struct rt_why *why) {
    struct reading self = {.custom = custom};
    *file = node_read(&self, registry_pb_file_members, bytes, false);
    rt_buf_fini(&self.owner);
    if (*file) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "The schema is neither a .proto file nor a FileDescriptorProto in Base64 "
                      "with at most %d levels of messages",
                      REGISTRY_PB_DEPTH_MAX);
}

// WRITING

static void node_write(const struct registry_pb_member *members, const json_t *node,
                       struct rt_buf *out);

void registry_pb_item_write(const struct proto_pb_item *item, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_varint(&w, (uint64_t)item->number << 3 | item->wire);
    if (item->wire == PROTO_PB_FIXED64) return rt_write_le64(&w, item->value);
    if (item->wire == PROTO_PB_FIXED32) return rt_write_le32(&w, (uint32_t)item->value);
    if (item->wire == PROTO_PB_VARINT) return rt_write_varint(&w, item->value);
    rt_write_varint(&w, item->bytes.size);
    rt_write_bytes(&w, item->bytes);
}

static void value_write(const struct registry_pb_member *member, const json_t *value,
                        struct rt_buf *out) {
    struct rt_buf inner = {0};
    const bool is_number = member->kind == PB_IS_INT || member->kind == PB_IS_BOOL;
    if (member->members) node_write(member->members, value, &inner);
    const struct proto_pb_item item = {
        .number = member->number,
        .wire = is_number ? PROTO_PB_VARINT : PROTO_PB_LENGTH,
        .value = json_is_true(value) ? 1 : (uint64_t)json_integer_value(value),
        .bytes = member->kind == PB_IS_TEXT ? pb_bytes_of(value) : rt_buf_bytes(&inner)};
    registry_pb_item_write(&item, out);
    rt_buf_fini(&inner);
}

static void node_write(const struct registry_pb_member *members, const json_t *node,
                       struct rt_buf *out) {
    for (; members->name; members++) {
        const json_t *value = json_object_get(node, members->name);
        if (value && !members->is_list) value_write(members, value, out);
        for (size_t i = 0; i < json_array_size(value); i++)
            value_write(members, json_array_get(value, i), out);
    }
    rt_buf_append(out, pb_bytes_of(json_object_get(node, "encoded")));
}

void registry_pb_descriptor_write(const json_t *file, struct rt_buf *out) {
    node_write(registry_pb_file_members, file, out);
}
