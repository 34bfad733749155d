#include "cli/apply/document.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "runtime/config/suggest.h"
#include "runtime/mem.h"

bool apply_mistake_record(struct apply_mistake *mistake, size_t line, const char *format, ...) {
    va_list arguments;
    if (mistake->text[0]) return false;
    mistake->line = line;
    va_start(arguments, format);
    vsnprintf(mistake->text, sizeof(mistake->text), format, arguments);
    va_end(arguments);
    return false;
}

// READING

// How much the document grows each time that an alias repeats a node.
struct extent {
    size_t nodes, bytes, depth;
};

struct anchor {
    const struct apply_node *node;
    struct extent extent;
};

struct reader {
    yaml_parser_t parser;
    yaml_event_t event;
    struct rt_bytes text;
    struct rt_arena *arena;
    struct apply_mistake *mistake;
    struct rt_buf anchors;  // struct anchor
    json_t *anchor_numbers;
    struct extent total;  // `depth` is the largest within the current node
};

static bool event_next(struct reader *self) {
    const yaml_parser_t *parser = &self->parser;
    yaml_event_delete(&self->event);
    if (yaml_parser_parse(&self->parser, &self->event)) return true;
    size_t line = parser->problem_mark.line + 1;
    if (parser->error == YAML_READER_ERROR) {
        line = 1;
        for (size_t i = 0; i < parser->problem_offset && i < self->text.size; i++)
            line += self->text.data[i] == '\n';
    }
    if (!parser->context)
        return apply_mistake_record(self->mistake, line, "%s",
                                    parser->problem ? parser->problem : "out of memory");
    return apply_mistake_record(self->mistake, line, "%s, %s from line %zu", parser->problem,
                                parser->context, parser->context_mark.line + 1);
}

static bool size_totals_add_and_check(struct reader *self, size_t line, struct extent extent) {
    self->total.nodes += extent.nodes;
    self->total.bytes += extent.bytes;
    if (extent.depth > self->total.depth) self->total.depth = extent.depth;
    if (extent.depth > APPLY_DEPTH_MAX)
        return apply_mistake_record(self->mistake, line, "values are nested more than %d deep",
                                    APPLY_DEPTH_MAX);
    if (self->total.nodes <= APPLY_NODES_MAX && self->total.bytes <= APPLY_TEXT_BYTES_MAX)
        return true;
    return apply_mistake_record(
        self->mistake, line,
        "with its aliases expanded, the file exceeds %d keys and values, or "
        "%d MiB",
        APPLY_NODES_MAX, APPLY_TEXT_BYTES_MAX >> 20);
}

static bool alias_read(struct reader *self, struct apply_node *node, size_t depth) {
    const size_t line = node->line;
    const json_t *number =
        json_object_get(self->anchor_numbers, (const char *)self->event.data.alias.anchor);
    struct anchor anchor;
    if (!number)
        return apply_mistake_record(self->mistake, line, "the alias has no anchor before it");
    memcpy(&anchor, self->anchors.data + sizeof(anchor) * (size_t)json_integer_value(number),
           sizeof(anchor));
    *node = (struct apply_node){anchor.node->type, line, .text = anchor.node->text,
                                .is_plain = anchor.node->is_plain, .first = anchor.node->first};
    anchor.extent.depth += depth;
    return size_totals_add_and_check(self, line, anchor.extent);
}

static bool scalar_read(struct reader *self, struct apply_node *node) {
    const struct rt_bytes text =
        RT_BYTES(self->event.data.scalar.value, self->event.data.scalar.length);
    node->text = rt_arena_text(self->arena, text);
    node->is_plain = self->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
    if (strlen(node->text) < text.size)
        return apply_mistake_record(self->mistake, node->line, "a text cannot have a NUL");
    return size_totals_add_and_check(self, node->line, (struct extent){.bytes = text.size});
}

static struct apply_node *node_read(struct reader *self, size_t depth);

// Reads a key and its value. `lines` maps the earlier keys to their line numbers.
static struct apply_node *key_value_read(struct reader *self, size_t depth, json_t *lines) {
    const struct apply_node *key = node_read(self, depth);
    if (!key) return NULL;
    const json_t *former = key->text ? json_object_get(lines, key->text) : NULL;
    if (!key->text)
        apply_mistake_record(self->mistake, key->line, "a key must be a text");
    else if (key->is_plain && strcmp(key->text, "<<") == 0)
        apply_mistake_record(self->mistake, key->line, "the merge key << is not supported");
    else if (former)
        apply_mistake_record(self->mistake, key->line, "the key '%.100s' is already in line %lld",
                             key->text, (long long)json_integer_value(former));
    if (self->mistake->text[0] || !event_next(self)) return NULL;
    json_object_set_new_nocheck(lines, key->text, json_integer((json_int_t)key->line));
    struct apply_node *value = node_read(self, depth);
    if (!value) return NULL;
    value->key = key->text;
    value->line = key->line;
    return value;
}

static bool children_read(struct reader *self, struct apply_node *node, size_t depth) {
    json_t *lines = json_object();
    struct apply_node **end = &node->first;
    while (event_next(self) && self->event.type != YAML_MAPPING_END_EVENT &&
           self->event.type != YAML_SEQUENCE_END_EVENT) {
        *end =
            node->type == APPLY_MAP ? key_value_read(self, depth, lines) : node_read(self, depth);
        if (!*end) break;
        end = &(*end)->next;
    }
    json_decref(lines);
    return !self->mistake->text[0];
}

// The current event begins the node.
static struct apply_node *node_read(struct reader *self, size_t depth) {
    const yaml_event_t *event = &self->event;
    struct apply_node *node = rt_arena_zero(self->arena, 1, sizeof(*node));
    const yaml_char_t *label = event->data.scalar.anchor, *tag = event->data.scalar.tag;
    node->line = event->start_mark.line + 1;
    if (event->type == YAML_ALIAS_EVENT) return alias_read(self, node, depth) ? node : NULL;
    if (event->type == YAML_SEQUENCE_START_EVENT) {
        node->type = APPLY_LIST;
        label = event->data.sequence_start.anchor;
        tag = event->data.sequence_start.tag;
    } else if (event->type == YAML_MAPPING_START_EVENT) {
        node->type = APPLY_MAP;
        label = event->data.mapping_start.anchor;
        tag = event->data.mapping_start.tag;
    }
    const char *name = rt_arena_optional_text(self->arena, (const char *)label);
    const struct extent before = self->total;
    self->total.depth = 0;
    if (tag)
        apply_mistake_record(self->mistake, node->line, "tags such as !!str are not supported");
    if (tag ||
        !size_totals_add_and_check(self, node->line, (struct extent){.nodes = 1, .depth = depth}) ||
        !(node->type == APPLY_SCALAR ? scalar_read(self, node)
                                     : children_read(self, node, depth + 1)))
        return NULL;
    const struct anchor anchor = {node,
                                  {self->total.nodes - before.nodes,
                                   self->total.bytes - before.bytes, self->total.depth - depth}};
    if (before.depth > self->total.depth) self->total.depth = before.depth;
    if (!name) return node;
    json_object_set_new(self->anchor_numbers, name,
                        json_integer((json_int_t)(self->anchors.size / sizeof(anchor))));
    rt_buf_append(&self->anchors, RT_BYTES(&anchor, sizeof(anchor)));
    return node;
}

static const struct apply_node *stream_read(struct reader *self) {
    for (int i = 0; i < 2; i++) {  // the starts of the stream and of its document
        if (!event_next(self)) return NULL;
    }
    if (self->event.type != YAML_DOCUMENT_START_EVENT) {
        apply_mistake_record(self->mistake, 1, "the file is empty");
        return NULL;
    }
    const struct apply_node *root = event_next(self) ? node_read(self, 0) : NULL;
    for (int i = 0; i < 2; i++) {
        if (!root || !event_next(self)) return NULL;
    }
    if (self->event.type == YAML_STREAM_END_EVENT) return root;
    apply_mistake_record(self->mistake, self->event.start_mark.line + 1,
                         "a second document begins; a file has only one");
    return NULL;
}

const struct apply_node *apply_document_read(struct rt_bytes text, struct rt_arena *arena,
                                             struct apply_mistake *mistake) {
    struct reader self = {
        .text = text, .arena = arena, .mistake = mistake, .anchor_numbers = json_object()};
    const int is_ready = yaml_parser_initialize(&self.parser);
    assert(is_ready);
    yaml_parser_set_input_string(&self.parser, text.size ? text.data : (const uint8_t *)"",
                                 text.size);
    const struct apply_node *root = stream_read(&self);
    yaml_event_delete(&self.event);
    yaml_parser_delete(&self.parser);
    json_decref(self.anchor_numbers);
    rt_buf_fini(&self.anchors);
    return root;
}

// VALUES

static bool is_one_of(const char *text, const char *const *words) {
    while (*words && strcmp(*words, text) != 0) words++;
    return *words != NULL;
}

bool apply_node_is_null(const struct apply_node *node) {
    static const char *const words[] = {"", "~", "null", "Null", "NULL", NULL};
    return node->is_plain && is_one_of(node->text, words);
}

// Converts a scalar. Numbers and booleans must be spelled as in JSON, so 010 and `no` stay strings.
static json_t *scalar_to_json(const struct apply_node *node) {
    if (apply_node_is_null(node)) return json_null();
    json_t *value = node->is_plain ? json_loads(node->text, JSON_DECODE_ANY, NULL) : NULL;
    if (json_is_number(value) || json_is_boolean(value)) return value;
    json_decref(value);
    return json_string(node->text);
}

static json_t *node_to_json_unchecked(const struct apply_node *node) {
    if (node->type == APPLY_SCALAR) return scalar_to_json(node);
    json_t *value = node->type == APPLY_MAP ? json_object() : json_array();
    for (const struct apply_node *child = node->first; child; child = child->next) {
        if (child->key)
            json_object_set_new(value, child->key, node_to_json_unchecked(child));
        else
            json_array_append_new(value, node_to_json_unchecked(child));
    }
    return value;
}

static void words_join(const char *const *words, size_t count, char *text, size_t size) {
    text[0] = '\0';
    for (size_t i = 0, used = 0; i < count && words[i] && used < size; i++) {
        if (words[i][0])
            used += (size_t)snprintf(text + used, size - used, "%s%s", used ? ", " : "", words[i]);
    }
}

bool apply_key_refuse(const struct apply_node *node, const char *const *known, size_t count,
                      struct apply_mistake *mistake) {
    const char *near = rt_suggested_name(node->key, known, count);
    char all[380];
    // Shows the key only up to ':' or '=': without a space, as in {password:secret}, the value is
    // part of the key.
    const size_t size = strcspn(node->key, ":=");
    const int shown = size < 80 ? (int)size + (node->key[size] != '\0') : 80;
    words_join(known, count, all, sizeof(all));
    if (near)
        return apply_mistake_record(mistake, node->line, "unknown key '%.*s'; did you mean '%s'?",
                                    shown, node->key, near);
    return apply_mistake_record(mistake, node->line, "unknown key '%.*s'; there are: %s", shown,
                                node->key, all);
}

static json_t *wrong_type_error(const struct apply_node *node, const char *wanted,
                                struct apply_mistake *mistake) {
    if (node->key)
        apply_mistake_record(mistake, node->line, "'%.100s' must be %s", node->key, wanted);
    else
        apply_mistake_record(mistake, node->line, "an item of this list must be %s", wanted);
    return NULL;
}

static json_t *text_to_json(const struct apply_node *node, const char *const *choices,
                            struct apply_mistake *mistake) {
    char wanted[300] = "one of ";
    if (!node->text || apply_node_is_null(node)) return wrong_type_error(node, "a text", mistake);
    if (!choices || is_one_of(node->text, choices)) return json_string(node->text);
    const size_t used = strlen(wanted);
    words_join(choices, SIZE_MAX, wanted + used, sizeof(wanted) - used);
    return wrong_type_error(node, wanted, mistake);
}

static json_t *member_to_json(const struct apply_node *node,
                              const struct broker_value_member *members,
                              struct apply_mistake *mistake) {
    enum { MEMBERS_MAX = 16 };
    const char *names[MEMBERS_MAX];
    size_t count = 0;
    for (; members[count].name; count++) {
        assert(count < MEMBERS_MAX);
        names[count] = members[count].name;
        if (strcmp(names[count], node->key) == 0)
            return apply_node_value(node, members[count].shape, mistake);
    }
    apply_key_refuse(node, names, count, mistake);
    return NULL;
}

// Converts a list or a map. If a list's shape has `members`, each item is an object with these
// members.
static json_t *list_or_map_to_json(const struct apply_node *node,
                                   const struct broker_value_shape *shape,
                                   struct apply_mistake *mistake) {
    const struct broker_value_shape item = {BROKER_VALUE_OBJECT, .members = shape->members};
    const bool is_list = shape->kind == BROKER_VALUE_LIST;
    if (node->type != (is_list ? APPLY_LIST : APPLY_MAP))
        return wrong_type_error(node, is_list ? "a list" : "a map of keys and values", mistake);
    if (shape->kind == BROKER_VALUE_OBJECT && !shape->members) return node_to_json_unchecked(node);
    json_t *all = is_list ? json_array() : json_object();
    for (const struct apply_node *child = node->first; child; child = child->next) {
        json_t *value = !shape->members ? text_to_json(child, shape->choices, mistake)
                        : is_list       ? apply_node_value(child, &item, mistake)
                                        : member_to_json(child, shape->members, mistake);
        if (is_list ? json_array_append_new(all, value)
                    : json_object_set_new(all, child->key, value)) {
            json_decref(all);
            return NULL;
        }
    }
    return all;
}

json_t *apply_node_value(const struct apply_node *node, const struct broker_value_shape *shape,
                         struct apply_mistake *mistake) {
    if (shape->kind == BROKER_VALUE_TEXT) return text_to_json(node, shape->choices, mistake);
    if (shape->kind > BROKER_VALUE_TEXT) return list_or_map_to_json(node, shape, mistake);
    json_t *value = node->text ? scalar_to_json(node) : NULL;
    char bounded[64];
    snprintf(bounded, sizeof(bounded), "a whole number from %lld on", (long long)shape->min);
    const char *wanted = NULL;
    if (shape->kind == BROKER_VALUE_BOOL)
        wanted = json_is_boolean(value) ? NULL : "true or false";
    else if (shape->kind == BROKER_VALUE_REAL)
        wanted = json_is_number(value) ? NULL : "a number";
    else if (!json_is_integer(value) ||
             (shape->is_bounded && json_integer_value(value) < shape->min))
        wanted = shape->is_bounded ? bounded : "a whole number";
    if (!wanted) return value;
    json_decref(value);
    return wrong_type_error(node, wanted, mistake);
}

// PRINTING

static int output_append(void *out, unsigned char *data, size_t size) {
    rt_buf_append(out, RT_BYTES(data, size));
    return 1;
}

static void yaml_event_emit(yaml_emitter_t *emitter, int is_made, yaml_event_t *event) {
    const bool is_printed = is_made && yaml_emitter_emit(emitter, event);
    assert(is_printed);
}

static void scalar_print(yaml_emitter_t *emitter, const char *text, bool is_quoted) {
    yaml_event_t event;
    yaml_event_emit(emitter,
                    yaml_scalar_event_initialize(
                        &event, NULL, NULL, (const yaml_char_t *)text, (int)strlen(text), 1, 1,
                        is_quoted ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_PLAIN_SCALAR_STYLE),
                    &event);
}

// Prints a string, quoted if a reader of YAML 1.1 or 1.2 might take it for another type.
static void text_print(yaml_emitter_t *emitter, const char *text) {
    static const char *const words[] = {"null", "true", "false", "yes", "no",
                                        "on",   "off",  "y",     "n"};
    bool is_quoted = (text[0] | 32) < 'a' || (text[0] | 32) > 'z';
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        is_quoted |= strcasecmp(text, words[i]) == 0;
    for (const char *at = text; *at; at++) is_quoted |= (uint8_t)*at < ' ' || (uint8_t)*at > '~';
    scalar_print(emitter, text, is_quoted);
}

static int text_compare(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void value_print(yaml_emitter_t *emitter, const json_t *value);

static void map_print(yaml_emitter_t *emitter, const json_t *map) {
    const char **keys = (const char **)rt_alloc_zero(json_object_size(map) + 1, sizeof(*keys));
    const char *key;
    const json_t *value;
    size_t count = 0;
    yaml_event_t event;
    json_object_foreach((json_t *)map, key, value) keys[count++] = key;
    qsort((void *)keys, count, sizeof(*keys), text_compare);
    yaml_event_emit(
        emitter, yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, YAML_ANY_MAPPING_STYLE),
        &event);
    for (size_t i = 0; i < count; i++) {
        text_print(emitter, keys[i]);
        value_print(emitter, json_object_get(map, keys[i]));
    }
    yaml_event_emit(emitter, yaml_mapping_end_event_initialize(&event), &event);
    rt_free((void *)keys);
}

static void value_print(yaml_emitter_t *emitter, const json_t *value) {
    yaml_event_t event;
    char literal[64] = "";
    if (json_is_object(value)) return map_print(emitter, value);
    if (json_is_string(value)) return text_print(emitter, json_string_value(value));
    if (!json_is_array(value)) {
        json_dumpb(value, literal, sizeof(literal) - 1, JSON_ENCODE_ANY);
        return scalar_print(emitter, literal, false);
    }
    const bool has_maps = json_is_object(json_array_get(value, 0));
    yaml_event_emit(
        emitter,
        yaml_sequence_start_event_initialize(
            &event, NULL, NULL, 1, has_maps ? YAML_BLOCK_SEQUENCE_STYLE : YAML_FLOW_SEQUENCE_STYLE),
        &event);
    for (size_t i = 0; i < json_array_size(value); i++)
        value_print(emitter, json_array_get(value, i));
    yaml_event_emit(emitter, yaml_sequence_end_event_initialize(&event), &event);
}

void apply_document_print(const json_t *value, struct rt_buf *out) {
    yaml_emitter_t emitter;
    yaml_event_t event;
    const int is_ready = yaml_emitter_initialize(&emitter);
    assert(is_ready);
    yaml_emitter_set_output(&emitter, output_append, out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    yaml_event_emit(&emitter, yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING),
                    &event);
    yaml_event_emit(&emitter, yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1),
                    &event);
    value_print(&emitter, value);
    yaml_event_emit(&emitter, yaml_document_end_event_initialize(&event, 1), &event);
    yaml_event_emit(&emitter, yaml_stream_end_event_initialize(&event), &event);
    yaml_emitter_delete(&emitter);
}
