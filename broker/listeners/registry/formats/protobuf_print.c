// Prints the tree of a file as a .proto file. Nested messages and the entries of maps keep their
// order, since records name their message by its index. The tree may be from any descriptor, so no
// text of it is printed unchecked.
#include "broker/listeners/registry/formats/protobuf.h"

struct printer {
    struct rt_buf *out;
    struct rt_buf name;
    bool is_proto3;
    int depth;
    const char *problem;  // NULL: none
};

static void put(struct printer *self, const char *text) {
    rt_buf_append(self->out, rt_bytes_of(text));
}

static void line_begin(struct printer *self, const char *text) {
    rt_buf_print(self->out, "%*s%s", 2 * self->depth, "", text);
}

static void word_put(struct printer *self, const json_t *node, const char *member) {
    static const char signs[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.+-";
    const char *word = rt_json_text_of(node, member);
    if (!*word || word[strspn(word, signs)]) self->problem = "a name or value that is not valid";
    put(self, word);
}

// `is_escaped`: backslashes in the text begin escapes already.
static void text_put(struct printer *self, const json_t *value, bool is_escaped) {
    put(self, "\"");
    for (const char *at = json_string_value(value); *at; at++) {
        const uint8_t c = (uint8_t)*at;
        if (c == '\\' && is_escaped && at[1] >= ' ')
            rt_buf_print(self->out, "\\%c", *++at);
        else if (c == '"' || c == '\\')
            rt_buf_print(self->out, "\\%c", c);
        else
            rt_buf_print(self->out, c < ' ' ? "\\%03o" : "%c", c);
    }
    put(self, "\"");
}

static void block_open(struct printer *self, const char *keyword, const json_t *node,
                       const char *member) {
    line_begin(self, keyword);
    word_put(self, node, member);
    put(self, " {\n");
    self->depth++;
}

static void block_close(struct printer *self) {
    self->depth--;
    line_begin(self, "}\n");
}

// OPTIONS

static void option_put(struct printer *self, const struct registry_pb_member *member,
                       const json_t *value) {
    const uint64_t number = (uint64_t)json_integer_value(value);
    rt_buf_print(self->out, "%s = ", member->name);
    if (member->kind == PB_IS_TEXT)
        text_put(self, value, false);
    else if (member->kind == PB_IS_BOOL)
        put(self, json_is_true(value) ? "true" : "false");
    else if (number < sizeof(member->words) / sizeof(member->words[0]) && member->words[number])
        put(self, member->words[number]);
    else
        self->problem = "an option with an unknown value";
}

static const json_t *custom_options_of(const json_t *owner) {
    return json_object_get(json_object_get(owner, "options"), "custom");
}

static void option_lines_put(struct printer *self, const json_t *owner,
                             const struct registry_pb_member *members) {
    for (; members->name; members++) {
        const json_t *value = json_object_get(json_object_get(owner, "options"), members->name);
        if (!value) continue;
        line_begin(self, "option ");
        option_put(self, members, value);
        put(self, ";\n");
    }
    for (size_t i = 0; i < json_array_size(custom_options_of(owner)); i++) {
        line_begin(self, "option ");
        put(self, json_string_value(json_array_get(custom_options_of(owner), i)));
        put(self, ";\n");
    }
}

static void option_list_continue(struct printer *self, bool *is_open, const char *text) {
    rt_buf_print(self->out, "%s%s", *is_open ? ", " : " [", text);
    *is_open = true;
}

// Prints the custom options, and the end of the statement.
static void option_list_end(struct printer *self, const json_t *node, bool is_open) {
    for (size_t i = 0; i < json_array_size(custom_options_of(node)); i++)
        option_list_continue(self, &is_open,
                             json_string_value(json_array_get(custom_options_of(node), i)));
    put(self, is_open ? "];\n" : ";\n");
}

// Prints a field or a value of an enum from its name on.
static void name_number_options_put(struct printer *self, const json_t *node,
                                    const struct registry_pb_member *members) {
    const json_t *json_name = json_object_get(node, "json_name");
    const json_t *preset = json_object_get(node, "default_value");
    const json_int_t type = pb_int(node, "type");
    bool is_open = false;
    word_put(self, node, "name");
    rt_buf_print(self->out, " = %" JSON_INTEGER_FORMAT, pb_int(node, "number"));
    if (preset) option_list_continue(self, &is_open, "default = ");
    if (preset && (type == PB_STRING || type == PB_BYTES))
        text_put(self, preset, type == PB_BYTES);
    else if (preset)
        word_put(self, node, "default_value");
    rt_buf_clear(&self->name);
    registry_pb_camel_case(rt_json_text_of(node, "name"), false, &self->name);
    if (json_name &&
        !rt_bytes_equal(rt_buf_bytes(&self->name), rt_bytes_of(json_string_value(json_name)))) {
        option_list_continue(self, &is_open, "json_name = ");
        text_put(self, json_name, false);
    }
    for (; members->name; members++) {
        const json_t *value = json_object_get(json_object_get(node, "options"), members->name);
        if (!value) continue;
        option_list_continue(self, &is_open, "");
        option_put(self, members, value);
    }
    option_list_end(self, node, is_open);
}

// RANGES AND ENUMS

static void ranges_put(struct printer *self, const char *keyword, const json_t *ranges,
                       bool is_of_enum) {
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        const json_t *range = json_array_get(ranges, i);
        const json_int_t start = pb_int(range, "start"), end = pb_int(range, "end") - !is_of_enum;
        line_begin(self, keyword);
        rt_buf_print(self->out, "%" JSON_INTEGER_FORMAT, start);
        if (end != start && end >= (is_of_enum ? INT32_MAX : REGISTRY_PB_NUMBER_MAX))
            put(self, " to max");
        else if (end != start)
            rt_buf_print(self->out, " to %" JSON_INTEGER_FORMAT, end);
        option_list_end(self, range, false);
    }
}

static void reserved_put(struct printer *self, const json_t *node, bool is_of_enum) {
    const json_t *names = json_object_get(node, "reserved_name");
    ranges_put(self, "reserved ", json_object_get(node, "reserved_range"), is_of_enum);
    for (size_t i = 0; i < json_array_size(names); i++) {
        line_begin(self, "reserved ");
        text_put(self, json_array_get(names, i), false);
        put(self, ";\n");
    }
}

static void enums_put(struct printer *self, const json_t *parent) {
    const json_t *enums = json_object_get(parent, "enum_type");
    for (size_t i = 0; i < json_array_size(enums); i++) {
        const json_t *node = json_array_get(enums, i), *values = json_object_get(node, "value");
        block_open(self, "enum ", node, "name");
        option_lines_put(self, node, registry_pb_enum_options);
        reserved_put(self, node, true);
        for (size_t k = 0; k < json_array_size(values); k++) {
            line_begin(self, "");
            name_number_options_put(self, json_array_get(values, k), registry_pb_value_options);
        }
        block_close(self);
    }
}

// FIELDS

static void type_put(struct printer *self, const json_t *field) {
    const json_int_t type = pb_int(field, "type");
    if (type < 0 || type >= PB_TYPES || type == PB_GROUP)
        self->problem = "a group, or a field of an unknown type; these are not supported";
    else if (registry_pb_scalars[type])
        put(self, registry_pb_scalars[type]);
    else
        word_put(self, field, "type_name");
}

static void field_put(struct printer *self, const json_t *field, bool is_in_oneof) {
    const json_int_t label = pb_int(field, "label");
    const bool says_optional = self->is_proto3 ? pb_is(field, "proto3_optional") : !is_in_oneof;
    line_begin(self, label == PB_REPEATED   ? "repeated "
                     : label == PB_REQUIRED ? "required "
                     : says_optional        ? "optional "
                                            : "");
    type_put(self, field);
    put(self, " ");
    name_number_options_put(self, field, registry_pb_field_options);
}

static void map_put(struct printer *self, const json_t *field, const json_t *entry) {
    line_begin(self, "map<");
    type_put(self, json_array_get(json_object_get(entry, "field"), 0));
    put(self, ", ");
    type_put(self, json_array_get(json_object_get(entry, "field"), 1));
    put(self, "> ");
    name_number_options_put(self, field, registry_pb_field_options);
}

static void extensions_put(struct printer *self, const json_t *parent) {
    const json_t *fields = json_object_get(parent, "extension");
    for (size_t i = 0; i < json_array_size(fields); i++) {
        block_open(self, "extend ", json_array_get(fields, i), "extendee");
        field_put(self, json_array_get(fields, i), false);
        block_close(self);
    }
}

// MESSAGES

static void message_put(struct printer *self, const json_t *message);

// Returns the index of a map's entry among the nested messages, or -1 if the field is no map.
static json_int_t map_entry_index(struct printer *self, const json_t *field,
                                  const json_t *entries) {
    const char *type = rt_json_text_of(field, "type_name"), *dot = strrchr(type, '.');
    const char *last = dot ? dot + 1 : type;
    rt_buf_clear(&self->name);
    registry_pb_camel_case(rt_json_text_of(field, "name"), true, &self->name);
    const bool is_map = pb_int(field, "label") == PB_REPEATED && json_object_get(entries, last) &&
                        rt_bytes_equal(rt_buf_bytes(&self->name), rt_bytes_of(last));
    return is_map ? pb_int(entries, last) : -1;
}

// The parser refuses a second block of a oneof, so its options are printed only once.
static void oneof_open(struct printer *self, const json_t *oneof, json_t *opened) {
    const char *name = rt_json_text_of(oneof, "name");
    block_open(self, "oneof ", oneof, "name");
    if (!json_object_get(opened, name)) option_lines_put(self, oneof, registry_pb_no_options);
    json_object_set_new(opened, name, json_true());
}

static void members_put(struct printer *self, const json_t *message) {
    const json_t *fields = json_object_get(message, "field");
    const json_t *nested = json_object_get(message, "nested_type"), *open = NULL;
    json_t *entries = json_object(), *opened = json_object();
    size_t next = 0;
    for (size_t i = 0; i < json_array_size(nested); i++) {
        if (!pb_is_map_entry(json_array_get(nested, i))) continue;
        json_object_set_new(entries, rt_json_text_of(json_array_get(nested, i), "name"),
                            json_integer((json_int_t)i));
    }
    for (size_t i = 0; i < json_array_size(fields); i++) {
        const json_t *field = json_array_get(fields, i), *oneof = NULL;
        if (json_object_get(field, "oneof_index") && !pb_is(field, "proto3_optional"))
            oneof = json_array_get(json_object_get(message, "oneof_decl"),
                                   (size_t)pb_int(field, "oneof_index"));
        if (open && open != oneof) block_close(self);
        if (oneof && open != oneof) oneof_open(self, oneof, opened);
        open = oneof;
        const json_int_t entry = oneof ? -1 : map_entry_index(self, field, entries);
        if (entry < (json_int_t)next) {
            field_put(self, field, oneof != NULL);
            continue;
        }
        for (; next < (size_t)entry; next++) message_put(self, json_array_get(nested, next));
        map_put(self, field, json_array_get(nested, next++));
    }
    if (open) block_close(self);
    for (; next < json_array_size(nested); next++) message_put(self, json_array_get(nested, next));
    json_decref(entries);
    json_decref(opened);
}

static void message_put(struct printer *self, const json_t *message) {
    block_open(self, "message ", message, "name");
    option_lines_put(self, message, registry_pb_message_options);
    reserved_put(self, message, false);
    members_put(self, message);
    enums_put(self, message);
    ranges_put(self, "extensions ", json_object_get(message, "extension_range"), false);
    extensions_put(self, message);
    block_close(self);
}

// THE FILE

static void service_put(struct printer *self, const json_t *service) {
    const json_t *methods = json_object_get(service, "method");
    block_open(self, "service ", service, "name");
    option_lines_put(self, service, registry_pb_service_options);
    for (size_t i = 0; i < json_array_size(methods); i++) {
        const json_t *method = json_array_get(methods, i);
        line_begin(self, "rpc ");
        word_put(self, method, "name");
        put(self, pb_is(method, "client_streaming") ? "(stream " : "(");
        word_put(self, method, "input_type");
        put(self, pb_is(method, "server_streaming") ? ") returns (stream " : ") returns (");
        word_put(self, method, "output_type");
        put(self, ") {\n");
        self->depth++;
        option_lines_put(self, method, registry_pb_method_options);
        block_close(self);
    }
    block_close(self);
}

static void imports_put(struct printer *self, const json_t *file) {
    const json_t *imports = json_object_get(file, "dependency");
    const json_t *publics = json_object_get(file, "public_dependency");
    for (size_t i = 0, next = 0; i < json_array_size(imports); i++) {
        const json_t *index = json_array_get(publics, next);
        const bool is_public = index && json_integer_value(index) == (json_int_t)i;
        next += is_public;
        put(self, is_public ? "import public " : "import ");
        text_put(self, json_array_get(imports, i), false);
        put(self, ";\n");
    }
}

rt_err registry_pb_print(const json_t *file, struct rt_buf *out, struct rt_why *why) {
    struct printer printer = {.out = out, .is_proto3 = pb_is_proto3(file)}, *self = &printer;
    const json_t *messages = json_object_get(file, "message_type");
    const json_t *services = json_object_get(file, "service");
    const char *syntax = rt_json_text_of(file, "syntax");
    if (*syntax && !self->is_proto3 && strcmp(syntax, "proto2") != 0)
        self->problem = "another syntax than proto2 and proto3; editions are not supported";
    rt_buf_print(out, "syntax = \"proto%d\";\n", self->is_proto3 ? 3 : 2);
    if (*rt_json_text_of(file, "package")) {
        put(self, "package ");
        word_put(self, file, "package");
        put(self, ";\n");
    }
    imports_put(self, file);
    option_lines_put(self, file, registry_pb_file_options);
    put(self, "\n");
    for (size_t i = 0; i < json_array_size(messages); i++)
        message_put(self, json_array_get(messages, i));
    enums_put(self, file);
    extensions_put(self, file);
    for (size_t i = 0; i < json_array_size(services); i++)
        service_put(self, json_array_get(services, i));
    rt_buf_fini(&self->name);
    if (!self->problem) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "The descriptor has %s", self->problem);
}
