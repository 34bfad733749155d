// Gives each custom option one spelling. The options of a text are first encoded as in a
// descriptor. They are then printed as Protobuf's parsers would see them: fields ascend by number,
// the last value of a single field counts, messages are merged, and the entries of a map are
// sorted.
#include <inttypes.h>
#include <stdlib.h>

#include "broker/listeners/registry/formats/protobuf.h"
#include "broker/listeners/registry/formats/protobuf_tokens.h"
#include "runtime/mem.h"

// A short encoding can expand to many long field names. Options beyond this much text count as
// undefined.
enum { TEXT_BYTES_MAX = 512 << 10 };
enum { RETENTION = 17, RETENTION_SOURCE = 2, UNINTERPRETED_OPTION = 999 };  // of descriptor.proto

struct linking {
    const json_t *types;
    json_t *undefined;    // a list: the path of a node, and its options that are not defined
    struct rt_buf scope;  // the package and the open messages
    struct rt_buf path;   // the names of all open nodes
    size_t text_bytes;
    unsigned depth;
};

// ITEMS

struct item {
    struct proto_pb_item of;
    size_t place;
};
struct items {
    const struct item *at, *end;
};

static int item_compare(const void *one, const void *other) {
    const struct item *a = one, *b = other;
    if (a->of.number != b->of.number) return a->of.number < b->of.number ? -1 : 1;
    return a->place < b->place ? -1 : 1;
}

// Sorts the fields of a message into `memory`. Returns false if they are malformed.
static bool items_read(struct rt_bytes bytes, struct rt_buf *memory, struct items *items) {
    struct rt_reader r = rt_reader_over(bytes);
    struct item item = {0};
    rt_buf_reserve(memory, sizeof(item));
    for (; proto_pb_next(&r, &item.of); item.place++)
        rt_buf_append(memory, RT_BYTES(&item, sizeof(item)));
    qsort(memory->data, item.place, sizeof(item), item_compare);
    items->at = (const void *)memory->data;
    items->end = items->at + item.place;
    return !rt_reader_failed(&r);
}

// Takes the first items, which have this number.
static struct items items_with_number(struct items *items, uint32_t number) {
    const struct item *first = items->at;
    while (items->at < items->end && items->at->of.number == number) items->at++;
    return (struct items){first, items->at};
}

// VALUES. A function returns false if the bytes do not match the types, or exceed a limit.

static bool message_print(struct linking *self, const char *message, struct rt_bytes bytes,
                          struct rt_buf *out);

static void number_print(const struct linking *self, const json_t *field, uint64_t bits,
                         struct rt_buf *out) {
    const json_int_t type = pb_int(field, "type");
    const json_t *named = registry_pb_find_by_number(
        json_object_get(self->types, rt_json_text_of(field, "type_name")), (int32_t)bits);
    if (type == PB_DOUBLE || type == PB_FLOAT)
        return pb_real_print(pb_real_of(bits, type == PB_DOUBLE), type == PB_DOUBLE, out);
    if (type == PB_BOOL) return rt_buf_print(out, "%s", bits ? "true" : "false");
    if (named) return rt_buf_print(out, "%s", rt_json_text_of(named, "name"));
    if (type == PB_UINT32 || type == PB_SINT32) bits = (uint32_t)bits;
    if (type == PB_SINT32 || type == PB_SINT64) bits = (bits >> 1) ^ (0 - (bits & 1));
    if (type == PB_INT32 || type == PB_SFIXED32 || type == PB_ENUM)
        rt_buf_print(out, "%" PRId32, (int32_t)bits);
    else if (type == PB_UINT64 || type == PB_FIXED64)
        rt_buf_print(out, "%" PRIu64, bits);
    else
        rt_buf_print(out, "%" PRId64, (int64_t)bits);
}

static bool text_charge_within_limit(struct linking *self, size_t size) {
    self->text_bytes += size;
    return self->text_bytes <= TEXT_BYTES_MAX;
}

static bool value_add(struct linking *self, const json_t *field, const struct proto_pb_item *item,
                      json_t *texts) {
    const json_int_t type = pb_int(field, "type");
    struct rt_buf text = {0};
    bool is_valid = type && item->wire == pb_wire_of(type);
    if (is_valid && type == PB_MESSAGE)
        is_valid = message_print(self, rt_json_text_of(field, "type_name"), item->bytes, &text);
    else if (is_valid && item->wire == PROTO_PB_LENGTH)
        pb_text_print(item->bytes, type == PB_STRING, &text);
    else if (is_valid)
        number_print(self, field, item->value, &text);
    json_array_append_new(texts, pb_bytes_json(rt_buf_bytes(&text)));
    is_valid = is_valid && text_charge_within_limit(self, type == PB_MESSAGE ? 1 : text.size);
    rt_buf_fini(&text);
    return is_valid;
}

static bool repeated_add(struct linking *self, const json_t *field,
                         const struct proto_pb_item *item, json_t *texts) {
    struct proto_pb_item number = {.wire = pb_wire_of(pb_int(field, "type"))};
    if (item->wire != PROTO_PB_LENGTH || number.wire == PROTO_PB_LENGTH)
        return value_add(self, field, item, texts);
    struct rt_reader r = rt_reader_over(item->bytes);
    while (rt_reader_left(&r)) {
        number.value = pb_packed_read(&r, number.wire);
        if (rt_reader_failed(&r) || !value_add(self, field, &number, texts)) return false;
    }
    return true;
}

static int text_compare(const void *a, const void *b) {
    return rt_bytes_compare(pb_bytes_of(*(json_t *const *)a), pb_bytes_of(*(json_t *const *)b));
}

void registry_pb_texts_sort(json_t *texts) {
    const size_t count = json_array_size(texts);
    json_t **sorted = (json_t **)rt_alloc_zero(count + 1, sizeof(json_t *));
    for (size_t i = 0; i < count; i++) sorted[i] = json_incref(json_array_get(texts, i));
    qsort((void *)sorted, count, sizeof(json_t *), text_compare);
    for (size_t i = 0; i < count; i++) json_array_set_new(texts, i, sorted[i]);
    rt_free((void *)sorted);
}

// Adds the values of one field to `texts`. With `keeps_zero`, an absent field has one, too.
static bool field_add(struct linking *self, const json_t *field, struct items items,
                      bool keeps_zero, json_t *texts) {
    const json_int_t type = pb_int(field, "type");
    struct proto_pb_item last = {.wire = pb_wire_of(type), .bytes = RT_BYTES_LITERAL("")};
    struct rt_buf merged = {0};
    bool is_valid = field != NULL;
    if (pb_int(field, "label") == PB_REPEATED) {
        for (; is_valid && items.at < items.end; items.at++)
            is_valid = repeated_add(self, field, &items.at->of, texts);
        if (pb_is_map_entry(json_object_get(self->types, rt_json_text_of(field, "type_name"))))
            registry_pb_texts_sort(texts);
        return is_valid;
    }
    for (; is_valid && items.at < items.end; items.at++) {
        is_valid = items.at->of.wire == last.wire;
        last = items.at->of;
        if (is_valid && type == PB_MESSAGE) rt_buf_append(&merged, last.bytes);
    }
    if (merged.size) last.bytes = rt_buf_bytes(&merged);
    const bool is_zero = last.wire == PROTO_PB_LENGTH ? !last.bytes.size : !last.value;
    if (is_valid && (keeps_zero || type == PB_MESSAGE || !is_zero || !pb_is(field, "omits_zero")))
        is_valid = value_add(self, field, &last, texts);
    rt_buf_fini(&merged);
    return is_valid;
}

// `brackets` are put around the name of an extension. It gets a leading dot only if it needs one.
static bool name_print(struct linking *self, const json_t *field, const char *brackets,
                       struct rt_buf *out) {
    const char *full = rt_json_text_of(field, "full_name");
    const struct rt_bytes scope = rt_buf_bytes(&self->scope);
    const size_t size = out->size;
    if (!*full)
        rt_buf_print(out, "%s", rt_json_text_of(field, "name"));
    else if (registry_pb_extension_named(self->types, scope, rt_bytes_of(full + 1)) == field)
        rt_buf_print(out, "%c%s%c", brackets[0], full + 1, brackets[1]);
    else if (registry_pb_extension_named(self->types, scope, rt_bytes_of(full)) == field)
        rt_buf_print(out, "%c%s%c", brackets[0], full, brackets[1]);
    return out->size > size && text_charge_within_limit(self, out->size - size);
}

static bool member_print(struct linking *self, const json_t *field, const json_t *texts,
                         struct rt_buf *out) {
    const bool is_list = pb_int(field, "label") == PB_REPEATED;
    if (!json_array_size(texts)) return true;
    rt_buf_print(out, "%s", out->size > 1 ? ", " : " ");
    if (!name_print(self, field, "[]", out)) return false;
    rt_buf_print(out, ": %s", is_list ? "[" : "");
    for (size_t i = 0; i < json_array_size(texts); i++)
        rt_buf_print(out, "%s%s", i ? ", " : "", json_string_value(json_array_get(texts, i)));
    rt_buf_print(out, "%s", is_list ? "]" : "");
    return true;
}

// `out` is empty. The entry of a map always gets its key and its value.
static bool message_print(struct linking *self, const char *message, struct rt_bytes bytes,
                          struct rt_buf *out) {
    const bool is_entry = pb_is_map_entry(json_object_get(self->types, message));
    struct rt_buf memory = {0};
    struct items items;
    json_t *texts = json_array();
    bool is_valid = items_read(bytes, &memory, &items) && self->depth + 1 < REGISTRY_PB_DEPTH_MAX;
    self->depth++;
    rt_buf_print(out, "{");
    for (uint32_t number = 0; is_valid && (items.at < items.end || (is_entry && number < 2));) {
        number = is_entry ? number + 1 : items.at->of.number;
        const json_t *field = registry_pb_field_numbered(self->types, message, number);
        json_array_clear(texts);
        is_valid = field_add(self, field, items_with_number(&items, number), is_entry, texts) &&
                   member_print(self, field, texts, out);
    }
    rt_buf_print(out, "%s}", out->size > 1 ? " " : "");
    self->depth--;
    json_decref(texts);
    rt_buf_fini(&memory);
    return is_valid;
}

// THE OPTIONS OF A NODE

// Appends the tokens, without the punctuation that the text format does not need.
static void tokens_print(struct rt_bytes text, struct rt_buf *out) {
    struct pb_tokens in;
    struct rt_buf string = {0};
    for (pb_tokens_start(&in, text, NULL); in.kind != PB_END;) {
        if (pb_tokens_accept(&in, ",") || pb_tokens_accept(&in, ";") || pb_tokens_accept(&in, ":"))
            continue;
        rt_buf_clear(&string);
        if (in.kind == PB_TEXT) {
            pb_tokens_text(&in, &string);
            pb_text_print(rt_buf_bytes(&string), false, out);
            continue;
        }
        rt_buf_append(out, in.token);
        rt_buf_print(out, " ");
        pb_tokens_next(&in);
    }
    if (in.has_failed) rt_buf_append(out, text);
    rt_buf_fini(&string);
}

// Whether an option has source retention. protoc leaves such an option out of a descriptor, so it
// counts as undefined. The options of the field that defines it may not be linked yet.
static bool has_source_retention(const json_t *field) {
    const json_t *options = json_object_get(field, "options");
    struct rt_reader r = rt_reader_over(pb_bytes_of(json_object_get(options, "encoded")));
    struct proto_pb_item item;
    struct pb_tokens in;
    json_t *written;
    size_t i;
    while (proto_pb_next(&r, &item)) {
        if (item.number == RETENTION) return item.value == RETENTION_SOURCE;
    }
    json_array_foreach(json_object_get(options, "written"), i, written) {
        pb_tokens_start(&in, pb_bytes_of(written), NULL);
        if (pb_tokens_accept(&in, "retention") && pb_tokens_accept(&in, "="))
            return pb_tokens_are_at(&in, "RETENTION_SOURCE");
    }
    return false;
}

// Adds the lines of one option. Java's parser takes no list here, so each value gets its own line.
static bool option_add(struct linking *self, const char *message, struct items items,
                       json_t *lines) {
    const uint32_t number = items.at->of.number;
    json_t *field = (json_t *)registry_pb_field_numbered(self->types, message, number);
    struct rt_buf line = {0};
    json_t *texts = json_array();
    if (field && !json_object_get(field, "is_stripped"))
        json_object_set_new(field, "is_stripped", json_boolean(has_source_retention(field)));
    bool is_valid = number != UNINTERPRETED_OPTION && !pb_is(field, "is_stripped") &&
                    field_add(self, field, items, true, texts);
    for (size_t i = 0; is_valid && i < json_array_size(texts); i++) {
        rt_buf_clear(&line);
        is_valid = name_print(self, field, "()", &line);
        rt_buf_print(&line, " = %s", json_string_value(json_array_get(texts, i)));
        json_array_set_new(texts, i, pb_bytes_json(rt_buf_bytes(&line)));
    }
    if (is_valid) json_array_extend(lines, texts);
    json_decref(texts);
    rt_buf_fini(&line);
    return is_valid;
}

static void undefined_options_add(struct linking *self, struct rt_bytes options) {
    struct rt_buf text = {0};
    rt_buf_append(&text, rt_buf_bytes(&self->path));
    rt_buf_print(&text, " %zu ", options.size);
    rt_buf_append(&text, options);
    json_array_append_new(self->undefined, pb_bytes_json(rt_buf_bytes(&text)));
    rt_buf_fini(&text);
}

static void custom_options_normalize(struct linking *self, json_t *options, const char *message) {
    struct rt_buf encoded = {0}, undefined = {0}, memory = {0};
    struct items items;
    json_t *lines = json_array(), *written;
    size_t i;
    rt_buf_append(&encoded, pb_bytes_of(json_object_get(options, "encoded")));
    json_array_foreach(json_object_get(options, "written"), i, written) {
        if (!registry_pb_option_encode(self->types, message, rt_buf_bytes(&self->scope),
                                       pb_bytes_of(written), &encoded))
            tokens_print(pb_bytes_of(written), &undefined);
    }
    items_read(rt_buf_bytes(&encoded), &memory, &items);  // they were read or written before
    while (items.at < items.end) {
        struct items option = items_with_number(&items, items.at->of.number);
        if (option_add(self, message, option, lines)) continue;
        for (; option.at < option.end; option.at++)
            registry_pb_item_write(&option.at->of, &undefined);
    }
    if (undefined.size) undefined_options_add(self, rt_buf_bytes(&undefined));
    json_object_set_new(options, "custom", lines);
    json_object_set_new(options, "encoded", pb_bytes_json(rt_buf_bytes(&encoded)));
    rt_buf_fini(&encoded);
    rt_buf_fini(&undefined);
    rt_buf_fini(&memory);
}

// THE FILE

// The parser has made integers decimal already.
static void default_value_normalize(json_t *field) {
    const json_int_t type = pb_int(field, "type");
    const char *given = rt_json_text_of(field, "default_value");
    struct rt_buf text = {0};
    struct pb_tokens in;
    double value = 0;
    if (!*given || type == PB_ENUM || pb_wire_of(type) == PROTO_PB_LENGTH) return;
    pb_tokens_start(&in, rt_bytes_of(given), NULL);
    if (type != PB_DOUBLE && type != PB_FLOAT)
        rt_buf_print(&text, "%s", strcmp(given, "-0") == 0 ? "0" : given);
    else if (pb_tokens_real(&in, &value))
        pb_real_print(value, type == PB_DOUBLE, &text);
    if (text.size) json_object_set_new(field, "default_value", pb_bytes_json(rt_buf_bytes(&text)));
    rt_buf_fini(&text);
}

// As in protoc, the names in a message's own options are looked for outside of it.
static void node_options_normalize(struct linking *self, const struct registry_pb_member *members,
                                   json_t *node) {
    const size_t scope_size = self->scope.size, path_size = self->path.size;
    const char *name = rt_json_text_of(node, "name");
    json_t *options = json_object_get(node, "options"), *part;
    size_t i;
    rt_buf_print(&self->path, ".%s", name);
    if (!*name) rt_buf_print(&self->path, "%" JSON_INTEGER_FORMAT, pb_int(node, "start"));
    default_value_normalize(node);
    for (const struct registry_pb_member *at = members; options && at->name; at++) {
        if (at->kind == PB_IS_OPTIONS) custom_options_normalize(self, options, at->message);
    }
    if (json_object_get(node, "by_number") && !json_object_get(node, "value"))
        rt_buf_print(&self->scope, ".%s", name);
    for (; members->name; members++) {
        if (members->kind != PB_IS_NODE) continue;
        json_array_foreach(json_object_get(node, members->name), i, part)
            node_options_normalize(self, members->members, part);
    }
    self->scope.size = scope_size;
    self->path.size = path_size;
}

void registry_pb_options_link(json_t *file, const json_t *types) {
    struct linking self = {.types = types, .undefined = json_array()};
    const char *package = rt_json_text_of(file, "package");
    rt_buf_print(&self.scope, "%s%s", *package ? "." : "", package);
    node_options_normalize(&self, registry_pb_file_members, file);
    json_object_set_new(file, "undefined_options", self.undefined);
    rt_buf_fini(&self.scope);
    rt_buf_fini(&self.path);
}
