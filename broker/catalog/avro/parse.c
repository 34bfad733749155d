// Parses definitions into trees, as Avro's Java library does when it does not validate defaults.
#include <string.h>

#include "broker/catalog/avro/avro.h"
#include "runtime/json/size.h"
#include "runtime/sort.h"

static const char *const kind_names[] = {
    [BROKER_AVRO_NULL] = "null",   [BROKER_AVRO_BOOLEAN] = "boolean",
    [BROKER_AVRO_INT] = "int",     [BROKER_AVRO_LONG] = "long",
    [BROKER_AVRO_FLOAT] = "float", [BROKER_AVRO_DOUBLE] = "double",
    [BROKER_AVRO_BYTES] = "bytes", [BROKER_AVRO_STRING] = "string",
    [BROKER_AVRO_ARRAY] = "array", [BROKER_AVRO_MAP] = "map",
    [BROKER_AVRO_UNION] = "union", [BROKER_AVRO_ENUM] = "enum",
    [BROKER_AVRO_FIXED] = "fixed", [BROKER_AVRO_RECORD] = "record"};
enum { PLAIN_KINDS = BROKER_AVRO_STRING + 1, KINDS = sizeof(kind_names) / sizeof(kind_names[0]) };

struct parser {
    struct broker_avro_schema *schema;
    struct rt_why *why;
    struct rt_bytes space;                        // the enclosing namespace
    struct broker_avro_type *plain[PLAIN_KINDS];  // shared by all types that are only a name
    struct rt_buf name;
    unsigned depth;
};

static struct broker_avro_type *parse_type(struct parser *parser, const json_t *json);

static void *refuse(struct parser *parser, const char *what, struct rt_bytes about) {
    enum { SHOWN_MAX = 100 };
    RT_IGNORE(rt_why_set(parser->why, RT_EINVAL, "%s: %.*s", what,
                         (int)(about.size < SHOWN_MAX ? about.size : SHOWN_MAX),
                         (const char *)about.data));  // the caller returns it
    return NULL;
}

// TEXTS AND NAMES

static struct rt_bytes text_of(const json_t *json) {
    return json_is_string(json) ? RT_BYTES(json_string_value(json), json_string_length(json))
                                : RT_BYTES(NULL, 0);
}

static struct rt_bytes member_text(const json_t *object, const char *name) {
    return text_of(json_object_get(object, name));
}

// Returns a text that occurs twice; NULL: none. Sorts the texts.
static const struct rt_bytes *duplicate_find(struct rt_bytes *texts, size_t count) {
    if (count) qsort(texts, count, sizeof(*texts), rt_order_bytes);
    for (size_t i = 1; i < count; i++) {
        if (rt_bytes_equal(texts[i - 1], texts[i])) return &texts[i];
    }
    return NULL;
}

static bool is_letter(uint8_t c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c >= 0x80;
}

static bool is_name(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (!is_letter(text.data[i]) && (i == 0 || text.data[i] < '0' || text.data[i] > '9'))
            return false;
    }
    return text.size > 0;
}

struct rt_bytes broker_avro_simple_name(struct rt_bytes full) {
    size_t at = full.size;
    while (at && full.data[at - 1] != '.') at--;
    return rt_bytes_skip(full, at);
}

// Returns the full name, with the name's own namespace or with `space`. Valid until the next call.
static bool full_name_build(struct parser *parser, struct rt_bytes name, struct rt_bytes space,
                            struct rt_bytes *full) {
    struct rt_bytes last = broker_avro_simple_name(name);
    rt_buf_clear(&parser->name);
    if (!is_name(last) || name.size + space.size > BROKER_AVRO_NAME_MAX) return false;
    if (last.size + 1 == name.size) {
        name = last;  // ".name" has no namespace
    } else if (last.size == name.size && space.size) {
        rt_buf_append(&parser->name, space);
        rt_buf_append(&parser->name, RT_BYTES_LITERAL("."));
    }
    rt_buf_append(&parser->name, name);
    *full = rt_buf_bytes(&parser->name);
    return true;
}

static struct broker_avro_type *named_find(const struct parser *parser, struct rt_bytes full) {
    struct broker_avro_type *found = NULL;
    HASH_FIND(hh, parser->schema->named, full.data, full.size, found);
    return found;
}

// TYPES

static struct broker_avro_type *type_new(struct parser *parser, enum broker_avro_kind kind,
                                         const json_t *json) {
    struct broker_avro_schema *schema = parser->schema;
    struct broker_avro_type *type = rt_arena_zero(&schema->arena, 1, sizeof(*type));
    *type = (struct broker_avro_type){.kind = kind,
                                      .index = schema->count++,
                                      .json = json,
                                      .name = rt_bytes_of(kind_names[kind])};
    type->reads_as = type->name;
    *schema->last = type;
    schema->last = &type->next;
    return type;
}

// Returns the built-in kind with this name; KINDS: none.
static unsigned kind_of(struct rt_bytes word) {
    unsigned kind = 0;
    while (kind < KINDS && !rt_bytes_equal(rt_bytes_of(kind_names[kind]), word)) kind++;
    if (rt_bytes_equal(word, RT_BYTES_LITERAL("error"))) return BROKER_AVRO_RECORD;
    return kind;
}

static struct broker_avro_type *parse_type_name(struct parser *parser, struct rt_bytes word) {
    unsigned kind = kind_of(word);
    struct rt_bytes full;
    struct broker_avro_type *found = NULL;
    if (kind < PLAIN_KINDS) {
        if (!parser->plain[kind]) parser->plain[kind] = type_new(parser, kind, NULL);
        return parser->plain[kind];
    }
    if (full_name_build(parser, word, parser->space, &full)) found = named_find(parser, full);
    if (!found && full_name_build(parser, word, RT_BYTES(NULL, 0), &full))
        found = named_find(parser, full);
    return found ? found : refuse(parser, "Undefined name", word);
}

static struct broker_avro_type *parse_union(struct parser *parser, const json_t *json) {
    struct rt_arena *arena = &parser->schema->arena;
    size_t count = json_array_size(json);
    struct broker_avro_type *type = type_new(parser, BROKER_AVRO_UNION, NULL);
    struct rt_bytes *names = rt_arena_zero(arena, count, sizeof(*names));
    type->types = rt_arena_zero(arena, count, sizeof(struct broker_avro_type *));
    for (; type->count < count; type->count++) {
        struct broker_avro_type *branch = parse_type(parser, json_array_get(json, type->count));
        if (!branch) return NULL;
        if (branch->kind == BROKER_AVRO_UNION) return refuse(parser, "Nested union", type->name);
        type->types[type->count] = branch;
        names[type->count] = branch->name;
    }
    const struct rt_bytes *twice = duplicate_find(names, count);
    return twice ? refuse(parser, "Duplicate type in union", *twice) : type;
}

// ENUMS AND FIXED

static bool parse_enum(struct parser *parser, struct broker_avro_type *type) {
    const json_t *default_value = json_object_get(type->json, "default");
    type->symbols = json_object_get(type->json, "symbols");
    type->default_value = json_is_string(default_value) ? default_value : NULL;
    if (!json_is_array(type->symbols)) return refuse(parser, "Enum has no symbols", type->name);
    size_t count = json_array_size(type->symbols);
    struct rt_bytes *symbols = rt_arena_zero(&parser->schema->arena, count, sizeof(*symbols));
    bool is_there = !type->default_value;
    for (size_t i = 0; i < count; i++) {
        symbols[i] = text_of(json_array_get(type->symbols, i));
        if (!is_name(symbols[i])) return refuse(parser, "Illegal enum symbol", symbols[i]);
        type->symbols_size += symbols[i].size + BROKER_AVRO_STEP_BYTES / 4;
        is_there |= rt_bytes_equal(symbols[i], text_of(type->default_value));
    }
    const struct rt_bytes *twice = duplicate_find(symbols, count);
    if (twice) return refuse(parser, "Duplicate enum symbol", *twice);
    return is_there || refuse(parser, "The default of the enum is not one of its symbols",
                              text_of(type->default_value));
}

static bool parse_fixed(struct parser *parser, struct broker_avro_type *type) {
    const json_t *size = json_object_get(type->json, "size");
    type->size = json_integer_value(size);
    return (json_is_integer(size) && type->size >= 0 && type->size <= INT32_MAX) ||
           refuse(parser, "Missing or invalid size of fixed type", type->name);
}

// RECORDS

static bool default_is_number(const json_t *default_value) {
    static const char *const words[] = {"NaN", "Infinity", "-Infinity"};
    json_t *number = NULL;
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (rt_bytes_equal(text_of(default_value), rt_bytes_of(words[i]))) return true;
    }
    bool is_number =
        !rt_json_parse(text_of(default_value), &number, NULL) && json_is_number(number);
    json_decref(number);
    return is_number;
}

static bool parse_field(struct parser *parser, const json_t *json,
                        struct broker_avro_field *field) {
    const json_t *type = json_object_get(json, "type"), *aliases = json_object_get(json, "aliases");
    *field = (struct broker_avro_field){.name = member_text(json, "name"),
                                        .json = json,
                                        .default_value = json_object_get(json, "default")};
    field->reads_as = field->name;
    if (!is_name(field->name)) return refuse(parser, "Missing or invalid field name", field->name);
    if (!type) return refuse(parser, "Missing type of field", field->name);
    if (aliases && !json_is_array(aliases))
        return refuse(parser, "Aliases are not an array", field->name);
    parser->schema->has_aliases |= json_array_size(aliases) > 0;
    field->type = parse_type(parser, type);
    if (!field->type) return false;
    bool is_real =
        field->type->kind == BROKER_AVRO_FLOAT || field->type->kind == BROKER_AVRO_DOUBLE;
    if (is_real && json_is_string(field->default_value) && !default_is_number(field->default_value))
        return refuse(parser, "The default is not a number", field->name);
    return true;
}

static bool parse_record(struct parser *parser, struct broker_avro_type *type) {
    struct rt_arena *arena = &parser->schema->arena;
    const json_t *fields = json_object_get(type->json, "fields");
    if (!json_is_array(fields)) return refuse(parser, "Record without fields", type->name);
    size_t count = json_array_size(fields);
    struct rt_bytes *names = rt_arena_zero(arena, count, sizeof(*names));
    type->fields = rt_arena_zero(arena, count, sizeof(*type->fields));
    type->by_name = rt_arena_zero(arena, count, sizeof(struct broker_avro_field *));
    for (; type->count < count; type->count++) {
        struct broker_avro_field *field = &type->fields[type->count];
        if (!parse_field(parser, json_array_get(fields, type->count), field)) return false;
        names[type->count] = field->name;
        type->by_name[type->count] = field;
    }
    const struct rt_bytes *twice = duplicate_find(names, count);
    return !twice || refuse(parser, "Duplicate field in record", *twice);
}

// NAMED TYPES are registered before their parts are parsed, so that they may be recursive

static bool aliases_are_valid(struct parser *parser, const struct broker_avro_type *type) {
    const json_t *aliases = json_object_get(type->json, "aliases");
    if (aliases && !json_is_array(aliases))
        return refuse(parser, "Aliases are not an array", type->name);
    parser->schema->has_aliases |= json_array_size(aliases) > 0;
    for (size_t i = 0; i < json_array_size(aliases); i++) {
        if (!is_name(broker_avro_simple_name(text_of(json_array_get(aliases, i)))))
            return refuse(parser, "Invalid alias of", type->name);
    }
    return true;
}

static struct broker_avro_type *parse_named(struct parser *parser, const json_t *json,
                                            enum broker_avro_kind kind) {
    const json_t *space = json_object_get(json, "namespace");
    struct rt_bytes name = member_text(json, "name"), outer = parser->space, full;
    if (!full_name_build(parser, name, json_is_string(space) ? text_of(space) : outer, &full))
        return refuse(parser, "Missing or invalid name", name);
    if (named_find(parser, full)) return refuse(parser, "Can't redefine", full);
    struct broker_avro_type *type = type_new(parser, kind, json);
    type->reads_as = type->name = rt_arena_copy(&parser->schema->arena, full);
    HASH_ADD_KEYPTR(hh, parser->schema->named, type->name.data, type->name.size, type);
    size_t last = broker_avro_simple_name(type->name).size;
    parser->space = RT_BYTES(type->name.data, type->name.size - last);
    if (parser->space.size) parser->space.size--;  // the dot
    bool is_fine = kind == BROKER_AVRO_RECORD  ? parse_record(parser, type)
                   : kind == BROKER_AVRO_FIXED ? parse_fixed(parser, type)
                                               : parse_enum(parser, type);
    parser->space = outer;
    return is_fine && aliases_are_valid(parser, type) ? type : NULL;
}

static struct broker_avro_type *parse_container(struct parser *parser, const json_t *json,
                                                enum broker_avro_kind kind) {
    const json_t *inner = json_object_get(json, kind == BROKER_AVRO_ARRAY ? "items" : "values");
    struct broker_avro_type *type = type_new(parser, kind, json);
    if (!inner) return refuse(parser, "Missing type of items or values in", type->name);
    type->types = rt_arena_zero(&parser->schema->arena, 1, sizeof(struct broker_avro_type *));
    type->types[0] = parse_type(parser, inner);
    type->count = 1;
    return type->types[0] ? type : NULL;
}

static struct broker_avro_type *parse_object(struct parser *parser, const json_t *json) {
    struct rt_bytes word = member_text(json, "type"), full;
    unsigned kind = kind_of(word);
    if (kind < PLAIN_KINDS) return type_new(parser, kind, json);
    if (kind == BROKER_AVRO_ARRAY || kind == BROKER_AVRO_MAP)
        return parse_container(parser, json, kind);
    if (kind < KINDS && kind != BROKER_AVRO_UNION) return parse_named(parser, json, kind);
    struct broker_avro_type *found =
        full_name_build(parser, word, parser->space, &full) ? named_find(parser, full) : NULL;
    return found ? found : refuse(parser, "Type not supported", word);
}

static struct broker_avro_type *parse_type(struct parser *parser, const json_t *json) {
    struct broker_avro_type *type = NULL;
    if (++parser->depth > BROKER_AVRO_DEPTH_MAX)
        return refuse(parser, "The schema is nested too deeply",
                      RT_BYTES_LITERAL("more than 200 levels"));
    if (json_is_string(json))
        type = parse_type_name(parser, text_of(json));
    else if (json_is_object(json))
        type = parse_object(parser, json);
    else if (json_is_array(json))
        type = parse_union(parser, json);
    else
        refuse(parser, "A type must be a name, an object or an array", RT_BYTES_LITERAL(""));
    parser->depth--;
    return type;
}

rt_err broker_avro_parse(struct rt_bytes definition, struct broker_avro_schema *schema,
                         struct rt_why *why) {
    json_error_t error;
    struct parser parser = {.schema = schema, .why = why};
    *schema = (struct broker_avro_schema){.last = &schema->all};
    if (definition.size > BROKER_AVRO_SIZE_MAX)
        return rt_why_set(why, RT_EINVAL, "The schema is larger than %d bytes",
                          BROKER_AVRO_SIZE_MAX);
    if (rt_json_is_too_large(definition))
        return rt_why_set(why, RT_EINVAL, "The schema has more than %d JSON values",
                          RT_JSON_VALUES_MAX);
    // Defaults of bytes may contain zero bytes.
    schema->json = json_loadb((const char *)definition.data, definition.size,
                              JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    if (!schema->json)
        return rt_why_set(why, RT_EINVAL, "malformed JSON at line %d, column %d: %s", error.line,
                          error.column, error.text);
    schema->root = parse_type(&parser, schema->json);
    rt_buf_fini(&parser.name);
    return schema->root ? RT_OK : RT_EINVAL;
}

void broker_avro_fini(struct broker_avro_schema *schema) {
    HASH_CLEAR(hh, schema->named);
    json_decref(schema->json);
    rt_arena_fini(&schema->arena);
    *schema = (struct broker_avro_schema){0};
}
