#include <float.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/listeners/registry/decoding.h"

#include "broker/listeners/registry/call.h"
#include "runtime/text/base64.h"

enum { HEADER_SIZE = 5, HEADER_LETTERS = 8, TEXT_BYTES_MAX = 1 << 20, ANSWER_BYTES_MAX = 8 << 20 };

// The names of a message's JSON members: one set for its value, and one for its key.
static const struct part {
    const char *bytes, *size, *id, *type, *decoded, *fault, *unknown_id;
} parts[] = {
    {"payload", "size", "schemaId", "schemaType", "decoded", "decodeFault", "unknownSchemaId"},
    {"key", "keySize", "keySchemaId", "keySchemaType", "decodedKey", "keyDecodeFault",
     "unknownKeySchemaId"},
};
enum { PARTS = sizeof(parts) / sizeof(parts[0]) };

// Returns the schema id of a value or key, or 0 if it is in another format, as with a Pulsar
// schema.
static json_int_t id_of(const json_t *message, const struct part *part) {
    const json_t *text = json_object_get(message, part->bytes);
    struct rt_buf header = {0};
    if (json_object_get(message, "schemaVersion") || json_string_length(text) < HEADER_LETTERS ||
        rt_base64_decode(RT_BYTES(json_string_value(text), HEADER_LETTERS), &header))
        return 0;
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&header));
    const json_int_t id = rt_read_u8(&r) ? 0 : rt_read_be32(&r);
    rt_buf_fini(&header);
    return id;
}

// ON THE WORKER. `body` has the messages, `answer` counts the bytes added to them, and `pending`
// has the remaining schema ids. `sources` belongs to the last of these ids.

static int text_append(const char *text, size_t size, void *out) {
    rt_buf_append(out, RT_BYTES(text, size));
    return ((struct rt_buf *)out)->size > TEXT_BYTES_MAX ? -1 : 0;
}

// Returns the size of the text's next token: a string, a number, or any other byte.
static size_t token_size(const char *text) {
    size_t size = 1;
    if (*text == '-' || (*text >= '0' && *text <= '9')) return strspn(text, "0123456789+-.e");
    if (*text != '"') return 1;
    while (text[size] != '"') size += text[size] == '\\' ? 2 : 1;
    return size + 1;
}

// Jansson prints each real with 17 digits, as 0.10000000000000001. Returns the JSON text with the
// fewest digits that stand for the same doubles.
static json_t *json_floats_shorten(struct rt_buf *text) {
    struct rt_buf out = {0};
    rt_buf_append(text, RT_BYTES("", 1));
    for (const char *at = (const char *)text->data; *at; at += token_size(at)) {
        struct rt_bytes token = RT_BYTES(at, token_size(at));
        const bool is_real = *at != '"' && memchr(at, '.', token.size);
        char shorter[32];
        for (int digits = DBL_DIG; is_real && digits < DBL_DECIMAL_DIG; digits++) {
            const double value = strtod(at, NULL);
            (void)snprintf(shorter, sizeof(shorter), "%.*g", digits, value);
            if (strtod(shorter, NULL) != value) continue;
            if (strpbrk(shorter, ".e")) token = rt_bytes_of(shorter);
            break;
        }
        rt_buf_append(&out, token);
    }
    json_t *result = rt_json_text(rt_buf_bytes(&out));
    rt_buf_fini(&out);
    return result;
}

// Decodes a message's value or key. Returns NULL, or why it is not decoded.
static const char *part_decode(struct registry_call *call, json_t *message,
                               const struct part *part) {
    const size_t flags = JSON_COMPACT | JSON_ENCODE_ANY;
    const json_int_t added = json_integer_value(call->answer);
    struct rt_buf bytes = {0}, text = {0};
    const char *fault = NULL;
    json_t *value = NULL;
    if (call->err) return "Its schema cannot be read.";
    if (added > ANSWER_BYTES_MAX) return "The answer is too large to decode it, too.";
    if (rt_base64_decode(rt_bytes_of(rt_json_text_of(message, part->bytes)), &bytes) ||
        (json_int_t)bytes.size < registry_int(message, part->size))
        fault = "Only a part of it was asked for.";
    else if (!(value = call->schema.format->decode(
                   &call->schema, rt_bytes_skip(rt_buf_bytes(&bytes), HEADER_SIZE))))
        fault = "It does not match its schema, or has more than 100,000 values.";
    else if (json_dump_callback(value, text_append, &text, flags))
        fault = "Its text has more than 1 MiB.";
    else
        json_object_set_new(message, part->decoded, json_floats_shorten(&text));
    json_integer_set(call->answer, added + (json_int_t)text.size);
    json_decref(value);
    rt_buf_fini(&bytes);
    rt_buf_fini(&text);
    return fault;
}

static void last_pending_id_decode(struct registry_call *call) {
    const size_t last = json_array_size(call->pending) - 1;
    const json_int_t id = json_integer_value(json_array_get(call->pending, last));
    json_t *message;
    size_t i;
    json_array_remove(call->pending, last);
    call->err = registry_sources_load(call->sources, &call->schema, NULL);
    json_array_foreach(call->body, i, message) {
        for (const struct part *part = parts; part < parts + PARTS; part++) {
            if (id_of(message, part) != id) continue;
            json_object_set_new(message, part->id, json_integer(id));
            json_object_set_new(message, part->type, json_string(call->schema.format->name));
            const char *fault = part_decode(call, message, part);
            if (fault) json_object_set_new(message, part->fault, json_string(fault));
        }
    }
    registry_schema_fini(&call->schema);
}

// ON THE LOOP

// An unknown id is no fault: other bytes may begin with a 0, too.
static void unknown_ids_mark(json_t *messages) {
    for (size_t i = 0; i < json_array_size(messages) * PARTS; i++) {
        json_t *message = json_array_get(messages, i / PARTS);
        const struct part *part = &parts[i % PARTS];
        const json_int_t id = id_of(message, part);
        if (id && !json_object_get(message, part->id))
            json_object_set_new(message, part->unknown_id, json_integer(id));
    }
}

static void next_id_decode(struct registry_call *call) {
    for (size_t left = json_array_size(call->pending); left; left--) {
        const json_int_t id = json_integer_value(json_array_get(call->pending, left - 1));
        json_t *schema = registry_schema_by_id(call->model, id);
        json_decref(call->sources);
        call->sources = schema && registry_uses_of(call->model, id)
                            ? registry_sources_of(call->model, schema, NULL)
                            : NULL;
        if (call->sources)
            return registry_work_submit(call, last_pending_id_decode, next_id_decode);
        json_array_remove(call->pending, left - 1);
    }
    unknown_ids_mark(call->body);
    registry_answer(call, json_incref(call->body));
}

static json_t *ids_list(const json_t *messages) {
    json_t *ids = json_array(), *seen = json_object();
    for (size_t i = 0; i < json_array_size(messages) * PARTS; i++) {
        const json_int_t id = id_of(json_array_get(messages, i / PARTS), &parts[i % PARTS]);
        if (!id || json_object_getn(seen, (const char *)&id, sizeof(id))) continue;
        json_object_setn_nocheck(seen, (const char *)&id, sizeof(id), json_true());
        json_array_append_new(ids, json_integer(id));
    }
    json_decref(seen);
    return ids;
}

static void decoding_begin(struct registry_call *call) {
    call->pending = ids_list(call->body);
    call->answer = json_integer(0);
    next_id_decode(call);
}

void registry_decoding_start(struct broker_operator_door *door,
                             struct broker_operator_call *passed) {
    json_t *ids = ids_list(passed->body);
    const bool has_ids = json_array_size(ids) > 0;
    json_decref(ids);
    if (!has_ids) return passed->done(passed, BROKER_MANAGE_OK, NULL, NULL);
    struct registry_call *call =
        registry_call_for_operator(rt_container_of(door, struct registry_server, door), passed);
    call->body = json_deep_copy(passed->body);
    registry_call_start(call, REGISTRY_SYNCED, decoding_begin);
}
