// Parses a .proto file of proto2 or proto3 into the tree that protoc would make of it.
#include <inttypes.h>

#include "broker/listeners/registry/formats/protobuf.h"
#include "broker/listeners/registry/formats/protobuf_tokens.h"

struct parser {
    struct pb_tokens in;
    struct rt_buf *custom;
    struct rt_buf text;
    struct rt_buf scope;  // the names of the open messages, enums and services
    const uint8_t *kept_end;  // of the last token of a custom option
    bool is_proto3, is_printed;
    unsigned depth;
};

static bool token_accept(struct parser *self, const char *token) {
    return pb_tokens_accept(&self->in, token);
}

static void expect(struct parser *self, const char *token) {
    pb_tokens_expect(&self->in, token);
}

static void fail(struct parser *self, const char *problem) {
    pb_tokens_fail(&self->in, problem);
}

// Skips empty statements. Returns false behind the closing brace, and after an error.
static bool block_has_next_statement(struct parser *self) {
    while (token_accept(self, ";")) {
    }
    if (self->in.kind == PB_END) expect(self, "}");
    return !self->in.has_failed && !token_accept(self, "}");
}

// VALUES. After an error these functions return some value of the right type.

static json_t *text_buffer_take_as_json(struct parser *self) {
    const struct rt_buf *text = &self->text;
    json_t *value = NULL;
    if (text->size && !memchr(text->data, 0, text->size))
        value = json_stringn((const char *)text->data, text->size);
    if (text->size && !value) fail(self, "a string must be UTF-8 without NUL");
    rt_buf_clear(&self->text);
    return value ? value : json_string("");
}

static json_t *text_read(struct parser *self) {
    pb_tokens_text(&self->in, &self->text);
    return text_buffer_take_as_json(self);
}

// If `dots_max` is 0, only a simple name is valid.
static json_t *name_read(struct parser *self, unsigned dots_max) {
    const struct rt_bytes word = self->in.token;
    bool is_valid = self->in.kind == PB_WORD && word.size <= REGISTRY_PB_NAME_MAX;
    for (size_t i = 0; is_valid && i < word.size; i++) {
        if (word.data[i] == '.')
            is_valid = dots_max-- && i + 1 < word.size && word.data[i + 1] > '9';
    }
    if (is_valid)
        rt_buf_append(&self->text, word);
    else
        fail(self, "a name of up to 512 bytes is expected");
    pb_tokens_next(&self->in);
    return text_buffer_take_as_json(self);
}

static json_t *type_name_read(struct parser *self) {
    return name_read(self, REGISTRY_PB_NAME_MAX);
}

static json_int_t integer_read(struct parser *self, json_int_t least, json_int_t most) {
    const bool is_negative = token_accept(self, "-");
    uint64_t digits = 0;
    const bool is_read = pb_tokens_unsigned(&self->in, &digits) && digits <= UINT32_MAX;
    const json_int_t value = !is_read ? 0 : is_negative ? -(json_int_t)digits : (json_int_t)digits;
    if (!is_read || value < least || value > most)
        fail(self, "a number is missing or out of range");
    return value;
}

// Adds a node with the next token as its name.
static json_t *named_node_add(struct parser *self, json_t *parent, const char *member) {
    return registry_pb_append(parent, member, json_pack("{s:o}", "name", name_read(self, 0)));
}

// Opens the block of a node. Returns the size to which `scope` is reset after the block.
static size_t scope_open(struct parser *self, const json_t *node) {
    const size_t size = self->scope.size;
    if (size < REGISTRY_PB_NAME_MAX)  // longer full names are refused later
        rt_buf_print(&self->scope, ".%s", rt_json_text_of(node, "name"));
    expect(self, "{");
    return size;
}

// OPTIONS

static void token_copy(struct parser *self) {
    rt_buf_append(self->custom, self->in.token);
    rt_buf_print(self->custom, " ");
    self->kept_end = self->in.token.data + self->in.token.size;
    pb_tokens_next(&self->in);
}

static json_t *options_of(json_t *owner) {
    if (!json_object_get(owner, "options")) json_object_set_new(owner, "options", json_object());
    return json_object_get(owner, "options");
}

static void encoded_options_read(struct parser *self, json_t *owner) {
    pb_tokens_text(&self->in, &self->text);
    json_object_set_new(options_of(owner), "encoded", pb_bytes_json(rt_buf_bytes(&self->text)));
    rt_buf_clear(&self->text);
}

// Only the text of a custom option is kept, since its meaning is in other files.
static void custom_option_read(struct parser *self, json_t *owner) {
    const uint8_t *start = self->in.token.data;
    size_t braces = 0;
    if (self->is_printed && self->in.kind == PB_TEXT) return encoded_options_read(self, owner);
    rt_buf_print(self->custom, "\n%s", rt_json_text_of(owner, "name"));
    rt_buf_append(self->custom, rt_buf_bytes(&self->scope));
    rt_buf_print(self->custom, " ");
    if (self->in.kind != PB_WORD && !pb_tokens_are_at(&self->in, "("))
        fail(self, "the name of an option is expected");
    while (self->in.kind == PB_WORD || pb_tokens_are_at(&self->in, "(") ||
           pb_tokens_are_at(&self->in, ")"))
        token_copy(self);
    expect(self, "=");
    if (pb_tokens_are_at(&self->in, "-") || pb_tokens_are_at(&self->in, "+")) token_copy(self);
    do {
        braces += pb_tokens_are_at(&self->in, "{");
        if (self->in.kind == PB_END || (!braces && self->in.kind == PB_SIGN))
            return fail(self, "the value of an option is expected");
        braces -= pb_tokens_are_at(&self->in, "}");
        token_copy(self);
    } while (braces || self->in.kind == PB_TEXT);
    registry_pb_append(options_of(owner), "written",
                       pb_bytes_json(RT_BYTES(start, (size_t)(self->kept_end - start))));
}

static json_t *option_value_read(struct parser *self, const struct registry_pb_member *member) {
    if (member->kind == PB_IS_TEXT) return text_read(self);
    if (member->kind == PB_IS_BOOL && token_accept(self, "true")) return json_true();
    if (member->kind == PB_IS_BOOL && token_accept(self, "false")) return json_false();
    for (size_t i = 0; i < sizeof(member->words) / sizeof(member->words[0]); i++) {
        if (member->words[i] && token_accept(self, member->words[i]))
            return json_integer((json_int_t)i);
    }
    fail(self, "the option has no such value");
    return json_false();
}

static void option_read(struct parser *self, json_t *owner,
                        const struct registry_pb_member *members) {
    while (members->name && !token_accept(self, members->name)) members++;
    if (!members->name) return custom_option_read(self, owner);
    expect(self, "=");
    json_object_set_new(options_of(owner), members->name, option_value_read(self, members));
}

static bool option_statement_accept(struct parser *self, json_t *owner,
                                    const struct registry_pb_member *members) {
    if (!token_accept(self, "option")) return false;
    option_read(self, owner, members);
    expect(self, ";");
    return true;
}

// A descriptor has bytes with the escapes of C.
static json_t *bytes_default_read(struct parser *self) {
    struct rt_buf bytes = {0};
    pb_tokens_text(&self->in, &bytes);
    for (size_t i = 0; i < bytes.size; i++) {
        const uint8_t c = bytes.data[i];
        const bool is_plain = c >= ' ' && c <= '~' && c != '"' && c != '\'' && c != '\\';
        rt_buf_print(&self->text, is_plain ? "%c" : "\\%03o", c);
    }
    rt_buf_fini(&bytes);
    return text_buffer_take_as_json(self);
}

static json_t *default_read(struct parser *self, json_int_t type) {
    uint64_t number = 0;
    if (self->is_proto3) fail(self, "proto3 has no defaults");
    if (type == PB_STRING) return text_read(self);
    if (type == PB_BYTES) return bytes_default_read(self);
    if (token_accept(self, "-")) rt_buf_print(&self->text, "-");
    if (pb_tokens_unsigned(&self->in, &number)) {
        rt_buf_print(&self->text, "%" PRIu64, number);
    } else if (self->in.kind == PB_WORD || self->in.kind == PB_NUMBER) {
        rt_buf_append(&self->text, self->in.token);
        pb_tokens_next(&self->in);
    } else {
        fail(self, "a default value is expected");
    }
    return text_buffer_take_as_json(self);
}

// Reads [a = b, c = d] if it is there, and the end of the statement.
static void option_list_read(struct parser *self, json_t *owner,
                             const struct registry_pb_member *members) {
    const bool is_field = members == registry_pb_field_options;
    if (!token_accept(self, "[")) return expect(self, ";");
    do {
        if (is_field && token_accept(self, "default")) {
            expect(self, "=");
            json_object_set_new(owner, "default_value", default_read(self, pb_int(owner, "type")));
        } else if (is_field && token_accept(self, "json_name")) {
            expect(self, "=");
            json_object_set_new(owner, "json_name", text_read(self));
        } else {
            option_read(self, owner, members);
        }
    } while (token_accept(self, ","));
    expect(self, "]");
    expect(self, ";");
}

// RANGES. A message's range excludes its end, and an enum's range includes it.

// Copies a statement's options to each of its ranges, up to COPIES_MAX.
static void range_options_read(struct parser *self, json_t *owner, size_t first) {
    enum { COPIES_MAX = 16 };
    const json_t *ranges = json_object_get(owner, "extension_range");
    json_t *holder = json_pack("{s:O}", "name", json_object_get(owner, "name"));
    option_list_read(self, holder, registry_pb_no_options);
    const json_t *options = json_object_get(holder, "options");
    for (size_t i = first; options && i < json_array_size(ranges) && i < first + COPIES_MAX; i++)
        json_object_set_new(json_array_get(ranges, i), "options", json_deep_copy(options));
    json_decref(holder);
}

static void ranges_read(struct parser *self, json_t *owner, const char *member, bool is_of_enum) {
    const size_t first = json_array_size(json_object_get(owner, "extension_range"));
    const json_int_t most = is_of_enum ? INT32_MAX : REGISTRY_PB_NUMBER_MAX;
    do {
        const json_int_t start = integer_read(self, is_of_enum ? INT32_MIN : 1, most);
        json_int_t end = start;
        if (token_accept(self, "to"))
            end = token_accept(self, "max") ? most : integer_read(self, start, most);
        registry_pb_append(owner, member,
                           json_pack("{s:I, s:I}", "start", start, "end", end + !is_of_enum));
        if (json_array_size(json_object_get(owner, member)) > REGISTRY_PB_RANGES_MAX)
            fail(self, "there are more than 1000 ranges");
    } while (token_accept(self, ","));
    range_options_read(self, owner, first);
}

static void reserved_read(struct parser *self, json_t *owner, bool is_of_enum) {
    if (self->in.kind != PB_TEXT) return ranges_read(self, owner, "reserved_range", is_of_enum);
    do {
        registry_pb_append(owner, "reserved_name", text_read(self));
    } while (token_accept(self, ","));
    expect(self, ";");
}

// FIELDS

static void type_read(struct parser *self, json_t *field) {
    if (pb_tokens_are_at(&self->in, "group")) fail(self, "groups are not supported");
    for (unsigned type = 0; type < PB_TYPES; type++) {
        if (!registry_pb_scalars[type] || !token_accept(self, registry_pb_scalars[type])) continue;
        json_object_set_new(field, "type", json_integer(type));
        return;
    }
    json_object_set_new(field, "type_name", type_name_read(self));
}

static void field_name_number_options_read(struct parser *self, json_t *field) {
    json_object_set_new(field, "name", name_read(self, 0));
    expect(self, "=");
    json_object_set_new(field, "number",
                        json_integer(integer_read(self, 1, REGISTRY_PB_NUMBER_MAX)));
    option_list_read(self, field, registry_pb_field_options);
}

static json_t *field_add(json_t *parent, const char *member, enum registry_pb_label label) {
    return registry_pb_append(parent, member, json_pack("{s:i}", "label", (int)label));
}

static json_t *field_read(struct parser *self, json_t *parent, const char *member) {
    const bool is_optional = token_accept(self, "optional");
    enum registry_pb_label label = PB_OPTIONAL;
    if (!is_optional && token_accept(self, "repeated"))
        label = PB_REPEATED;
    else if (!is_optional && token_accept(self, "required"))
        label = PB_REQUIRED;
    else if (!is_optional && !self->is_proto3)
        fail(self, "a field of proto2 must be required, optional or repeated");
    if (label == PB_REQUIRED && self->is_proto3) fail(self, "proto3 has no required fields");
    json_t *field = field_add(parent, member, label);
    if (is_optional && self->is_proto3) json_object_set_new(field, "proto3_optional", json_true());
    type_read(self, field);
    field_name_number_options_read(self, field);
    return field;
}

// A map is a repeated message with a key and a value.
static void map_read(struct parser *self, json_t *message) {
    json_t *entry = registry_pb_append(message, "nested_type",
                                       json_pack("{s:{s:b}}", "options", "map_entry", 1));
    json_t *field = field_add(message, "field", PB_REPEATED);
    for (int number = 1; number <= 2; number++) {
        json_t *part = field_add(entry, "field", PB_OPTIONAL);
        json_object_set_new(part, "name", json_string(number == 1 ? "key" : "value"));
        json_object_set_new(part, "number", json_integer(number));
        expect(self, number == 1 ? "<" : ",");
        type_read(self, part);
    }
    expect(self, ">");
    field_name_number_options_read(self, field);
    registry_pb_camel_case(rt_json_text_of(field, "name"), true, &self->text);
    json_object_set_new(entry, "name", text_buffer_take_as_json(self));
    json_object_set(field, "type_name", json_object_get(entry, "name"));
}

static json_t *oneof_next_index(const json_t *message) {
    return json_integer((json_int_t)json_array_size(json_object_get(message, "oneof_decl")));
}

static void oneof_read(struct parser *self, json_t *message) {
    json_t *index = oneof_next_index(message), *field = NULL;
    json_t *oneof = named_node_add(self, message, "oneof_decl");
    expect(self, "{");
    while (block_has_next_statement(self)) {
        if (option_statement_accept(self, oneof, registry_pb_no_options)) continue;
        field = field_add(message, "field", PB_OPTIONAL);
        json_object_set(field, "oneof_index", index);
        type_read(self, field);
        field_name_number_options_read(self, field);
    }
    if (!field) fail(self, "the oneof before this has no field");
    json_decref(index);
}

// Each optional field of proto3 has a oneof of its own, behind the declared ones.
static void optional_oneofs_add(json_t *message) {
    size_t i;
    json_t *field;
    json_array_foreach(json_object_get(message, "field"), i, field) {
        if (!pb_is(field, "proto3_optional")) continue;
        json_object_set_new(field, "oneof_index", oneof_next_index(message));
        registry_pb_append(message, "oneof_decl",
                           json_pack("{s:s+}", "name", "_", rt_json_text_of(field, "name")));
    }
}

static void extend_read(struct parser *self, json_t *parent) {
    json_t *extendee = type_name_read(self);
    expect(self, "{");
    while (block_has_next_statement(self))
        json_object_set(field_read(self, parent, "extension"), "extendee", extendee);
    json_decref(extendee);
}

// DEFINITIONS

static void enum_read(struct parser *self, json_t *parent) {
    json_t *node = named_node_add(self, parent, "enum_type");
    const size_t outer = scope_open(self, node);
    while (block_has_next_statement(self)) {
        if (option_statement_accept(self, node, registry_pb_enum_options)) continue;
        if (token_accept(self, "reserved")) {
            reserved_read(self, node, true);
            continue;
        }
        json_t *value = named_node_add(self, node, "value");
        expect(self, "=");
        json_object_set_new(value, "number",
                            json_integer(integer_read(self, INT32_MIN, INT32_MAX)));
        option_list_read(self, value, registry_pb_value_options);
    }
    if (!json_object_get(node, "value")) fail(self, "the enum before this has no value");
    self->scope.size = outer;
}

static void message_read(struct parser *self, json_t *parent, const char *member) {
    json_t *message = named_node_add(self, parent, member);
    if (++self->depth > REGISTRY_PB_DEPTH_MAX)
        fail(self, "messages are nested over 32 levels deep");
    const size_t outer = scope_open(self, message);
    while (block_has_next_statement(self)) {
        if (token_accept(self, "message"))
            message_read(self, message, "nested_type");
        else if (token_accept(self, "enum"))
            enum_read(self, message);
        else if (token_accept(self, "oneof"))
            oneof_read(self, message);
        else if (token_accept(self, "map"))
            map_read(self, message);
        else if (token_accept(self, "reserved"))
            reserved_read(self, message, false);
        else if (token_accept(self, "extensions"))
            ranges_read(self, message, "extension_range", false);
        else if (token_accept(self, "extend"))
            extend_read(self, message);
        else if (!option_statement_accept(self, message, registry_pb_message_options))
            field_read(self, message, "field");
    }
    optional_oneofs_add(message);
    self->scope.size = outer;
    self->depth--;
}

static void rpc_message_type_read(struct parser *self, json_t *method, const char *type,
                                  const char *streaming) {
    expect(self, "(");
    if (token_accept(self, "stream")) json_object_set_new(method, streaming, json_true());
    json_object_set_new(method, type, type_name_read(self));
    expect(self, ")");
}

static void service_read(struct parser *self, json_t *file) {
    json_t *service = named_node_add(self, file, "service");
    const size_t outer = scope_open(self, service);
    while (block_has_next_statement(self)) {
        if (option_statement_accept(self, service, registry_pb_service_options)) continue;
        expect(self, "rpc");
        json_t *method = named_node_add(self, service, "method");
        rpc_message_type_read(self, method, "input_type", "client_streaming");
        expect(self, "returns");
        rpc_message_type_read(self, method, "output_type", "server_streaming");
        if (token_accept(self, ";")) continue;
        expect(self, "{");
        while (block_has_next_statement(self)) {
            if (!option_statement_accept(self, method, registry_pb_method_options))
                expect(self, "option");
        }
    }
    self->scope.size = outer;
}

// THE FILE

static void syntax_read(struct parser *self, json_t *file) {
    if (pb_tokens_are_at(&self->in, "edition")) fail(self, "editions are not supported");
    if (!token_accept(self, "syntax")) return;
    expect(self, "=");
    json_object_set_new(file, "syntax", text_read(self));
    self->is_proto3 = pb_is_proto3(file);
    if (!self->is_proto3 && strcmp(rt_json_text_of(file, "syntax"), "proto2") != 0)
        fail(self, "the syntax must be proto2 or proto3; editions are not supported");
    expect(self, ";");
}

static void import_read(struct parser *self, json_t *file) {
    const size_t index = json_array_size(json_object_get(file, "dependency"));
    if (token_accept(self, "public"))
        registry_pb_append(file, "public_dependency", json_integer((json_int_t)index));
    else
        token_accept(self, "weak");
    registry_pb_append(file, "dependency", text_read(self));
    expect(self, ";");
}

static void package_read(struct parser *self, json_t *file) {
    if (json_object_get(file, "package") || rt_bytes_starts_with(self->in.token, rt_bytes_of(".")))
        fail(self, "a file has one package, whose name begins with a letter");
    json_object_set_new(file, "package", name_read(self, REGISTRY_PB_DEPTH_MAX - 1));
    expect(self, ";");
}

rt_err registry_pb_parse(struct rt_bytes text, bool is_printed, json_t **file,
                         struct rt_buf *custom, struct rt_why *why) {
    struct parser parser = {.custom = custom, .is_printed = is_printed}, *self = &parser;
    *file = json_object();
    pb_tokens_start(&self->in, text, why);
    syntax_read(self, *file);
    while (self->in.kind != PB_END) {
        if (token_accept(self, "message"))
            message_read(self, *file, "message_type");
        else if (token_accept(self, "enum"))
            enum_read(self, *file);
        else if (token_accept(self, "import"))
            import_read(self, *file);
        else if (token_accept(self, "package"))
            package_read(self, *file);
        else if (token_accept(self, "service"))
            service_read(self, *file);
        else if (token_accept(self, "extend"))
            extend_read(self, *file);
        else if (!token_accept(self, ";") &&
                 !option_statement_accept(self, *file, registry_pb_file_options))
            fail(self, "a message, an enum or another statement of a file is expected");
    }
    rt_buf_fini(&self->text);
    rt_buf_fini(&self->scope);
    return self->in.has_failed ? RT_EINVAL : RT_OK;
}
