// The stream's grammar is in the Java Object Serialization Specification, chapter 6. The decoder
// supports only objects of numbers, strings and hash maps, and executes nothing that it reads.
#include "broker/http/functions/package_metadata.h"

#include <assert.h>

#include "runtime/utf8.h"

#define STREAM_MAGIC UINT32_C(0xaced0005)
enum {
    TAG_NULL = 0x70,
    TAG_REFERENCE = 0x71,
    TAG_CLASS = 0x72,
    TAG_OBJECT = 0x73,
    TAG_STRING = 0x74,
    TAG_BLOCK = 0x77,
    TAG_BLOCK_END = 0x78,
    FLAG_WRITES_MORE = 1,
    FLAG_SERIALIZABLE = 2,
    FIRST_HANDLE = 0x7e0000,
    DEPTH_MAX = 8,
    REPEATED_SIZE_MAX = 1 << 20
};

// JSON

static bool is_map_of_texts(json_t *map) {
    for (void *at = json_object_iter(map); at; at = json_object_iter_next(map, at)) {
        const json_t *value = json_object_iter_value(at);
        if (!json_is_string(value) && !json_is_null(value)) return false;
    }
    return true;
}

// Releases `given`.
static json_t *members_parse(json_t *given) {
    static const struct {
        const char *name;
        json_type type;
    } members[] = {{"description", JSON_STRING},
                   {"contact", JSON_STRING},
                   {"createTime", JSON_INTEGER},
                   {"modificationTime", JSON_INTEGER},
                   {"properties", JSON_OBJECT}};
    json_t *metadata = json_object();
    bool is_valid = json_is_object(given) && is_map_of_texts(json_object_get(given, "properties"));
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]) && is_valid; i++) {
        json_t *value = json_object_get(given, members[i].name);
        if (value && !json_is_null(value)) {
            is_valid = json_typeof(value) == members[i].type;
            json_object_set(metadata, members[i].name, value);
        } else if (members[i].type == JSON_INTEGER) {
            json_object_set_new(metadata, members[i].name, json_integer(0));
        }
    }
    json_decref(given);
    if (!is_valid) json_decref(metadata);
    return is_valid ? metadata : NULL;
}

json_t *package_metadata_parse(struct rt_bytes json) {
    json_t *given = NULL;
    struct rt_why why = {{0}};
    if (json.size > PACKAGE_METADATA_SIZE_MAX || rt_json_parse(json, &given, &why)) return NULL;
    return members_parse(given);
}

// DECODING. Functions return new references, and JSON's null after a failure of the reader.

struct decoder {
    struct rt_reader r;
    json_t *handles;       // strings and classes in the stream's order; null for an object
    size_t repeated_size;  // of the strings that references have named
};

static json_t *decoding_fail(struct decoder *d) {
    rt_reader_fail(&d->r);
    return json_null();
}

// Java encodes each UTF-16 unit by itself, in one to three bytes.
static uint32_t utf16_unit_read(struct rt_reader *r) {
    uint32_t unit = rt_read_u8(r);
    if (unit < 0x80) return unit;
    if (unit >= 0xe0)
        unit = (unit & 0x0f) << 6 | (rt_read_u8(r) & 0x3fU);
    else
        unit &= 0x1f;
    return unit << 6 | (rt_read_u8(r) & 0x3fU);
}

static uint32_t code_point_read(struct rt_reader *r) {
    uint32_t unit = utf16_unit_read(r);
    if (unit >> 11 != 0xd800 >> 11) return unit;
    struct rt_reader ahead = *r;
    uint32_t low = utf16_unit_read(&ahead);
    if (unit >= 0xdc00 || low >> 10 != 0xdc00 >> 10) return '?';
    *r = ahead;
    return 0x10000 + ((unit & 0x3ff) << 10 | (low & 0x3ff));
}

static json_t *text_read(struct decoder *d) {
    struct rt_reader r = rt_reader_over(rt_read_bytes(&d->r, rt_read_be16(&d->r)));
    struct rt_buf text = {0};
    while (rt_reader_left(&r)) {
        uint8_t bytes[RT_UTF8_SIZE_MAX];
        rt_buf_append(&text, RT_BYTES(bytes, rt_utf8_encode(code_point_read(&r), bytes)));
    }
    json_t *value = json_stringn(text.size ? (const char *)text.data : "", text.size);
    rt_buf_fini(&text);
    return value;
}

static json_t *reference_read(struct decoder *d, json_type type) {
    json_t *value = json_array_get(d->handles, (uint32_t)(rt_read_be32(&d->r) - FIRST_HANDLE));
    d->repeated_size += json_string_length(value);
    if (!value || json_typeof(value) != type || d->repeated_size > REPEATED_SIZE_MAX)
        return decoding_fail(d);
    return json_incref(value);
}

static json_t *value_read(struct decoder *d, uint8_t tag, unsigned depth);

// A class is [flags, [[type, name], ...], superclass].
static json_t *class_read(struct decoder *d, unsigned depth) {
    uint8_t tag = rt_read_u8(&d->r);
    if (tag == TAG_NULL) return json_null();
    if (tag == TAG_REFERENCE) return reference_read(d, JSON_ARRAY);
    if (tag != TAG_CLASS || depth > DEPTH_MAX) return decoding_fail(d);
    json_decref(text_read(d));
    rt_read_be64(&d->r);  // serialVersionUID
    size_t handle = json_array_size(d->handles);
    json_array_append_new(d->handles, json_null());
    int flags = rt_read_u8(&d->r);
    json_t *fields = json_array();
    for (unsigned left = rt_read_be16(&d->r); left && !rt_reader_failed(&d->r); left--) {
        int type = rt_read_u8(&d->r);
        json_array_append_new(fields, json_pack("[io]", type, text_read(d)));
        if (type == 'L') json_decref(value_read(d, rt_read_u8(&d->r), depth + 1));  // its class
    }
    if (rt_read_u8(&d->r) != TAG_BLOCK_END) rt_reader_fail(&d->r);
    json_t *class = json_pack("[ioo]", flags, fields, class_read(d, depth + 1));
    json_array_set(d->handles, handle, class);
    return class;
}

// Reads what a hash map writes after its fields: a block with its size, then keys and values.
static void entries_read(struct decoder *d, json_t *object, unsigned depth) {
    for (uint8_t tag; (tag = rt_read_u8(&d->r)) != TAG_BLOCK_END && !rt_reader_failed(&d->r);) {
        if (tag == TAG_BLOCK) {
            rt_read_bytes(&d->r, rt_read_u8(&d->r));
            continue;
        }
        json_t *key = value_read(d, tag, depth), *value = value_read(d, rt_read_u8(&d->r), depth);
        if (json_is_string(key))
            json_object_setn(object, json_string_value(key), json_string_length(key), value);
        json_decref(key);
        json_decref(value);
    }
}

// Keeps only long and object fields. The others are the internals of a map.
static void fields_read(struct decoder *d, const json_t *class, json_t *object, unsigned depth) {
    if (depth > DEPTH_MAX) rt_reader_fail(&d->r);
    if (!json_is_array(class) || rt_reader_failed(&d->r)) return;
    fields_read(d, json_array_get(class, 2), object, depth + 1);
    const json_t *fields = json_array_get(class, 1);
    for (size_t i = 0; i < json_array_size(fields) && !rt_reader_failed(&d->r); i++) {
        const json_t *field = json_array_get(fields, i);
        const char *name = json_string_value(json_array_get(field, 1));
        json_t *value = NULL;
        switch (json_integer_value(json_array_get(field, 0))) {
        case 'J': value = json_integer((json_int_t)rt_read_be64(&d->r)); break;
        case 'L': value = value_read(d, rt_read_u8(&d->r), depth + 1); break;
        case 'F':
        case 'I': rt_read_be32(&d->r); break;
        case 'Z': rt_read_u8(&d->r); break;
        default: rt_reader_fail(&d->r);
        }
        if (value) json_object_set_new(object, name, value);
    }
    if (json_integer_value(json_array_get(class, 0)) & FLAG_WRITES_MORE)
        entries_read(d, object, depth + 1);
}

static json_t *value_read(struct decoder *d, uint8_t tag, unsigned depth) {
    if (tag == TAG_NULL) return json_null();
    if (tag == TAG_REFERENCE) return reference_read(d, JSON_STRING);
    if (tag == TAG_STRING) {
        json_t *text = text_read(d);
        json_array_append(d->handles, text);
        return text;
    }
    if (tag != TAG_OBJECT) return decoding_fail(d);
    json_t *class = class_read(d, depth), *object = json_object();
    json_array_append_new(d->handles, json_null());
    fields_read(d, class, object, depth);
    json_decref(class);
    return object;
}

json_t *package_metadata_decode(struct rt_bytes stored) {
    struct decoder d = {.r = rt_reader_over(stored)};
    if (rt_read_be32(&d.r) != STREAM_MAGIC) return package_metadata_parse(stored);
    d.handles = json_array();
    json_t *metadata = members_parse(value_read(&d, rt_read_u8(&d.r), 0));
    json_decref(d.handles);
    if (rt_reader_done(&d.r)) return metadata;
    json_decref(metadata);
    return NULL;
}

// ENCODING

static void utf16_unit_append(struct rt_buf *out, uint32_t unit) {
    struct rt_writer w = rt_writer_into(out);
    if (unit && unit < 0x80) return rt_write_u8(&w, (uint8_t)unit);
    if (unit >= 0x800) rt_write_u8(&w, (uint8_t)(0xe0 | unit >> 12));
    rt_write_u8(&w, (uint8_t)((unit >= 0x800 ? 0x80 : 0xc0) | (unit >> 6 & 0x3f)));
    rt_write_u8(&w, (uint8_t)(0x80 | (unit & 0x3f)));
}

// Writes a byte that says what the text is, and the text.
static void text_write(struct rt_writer *w, uint8_t kind, struct rt_bytes text) {
    struct rt_buf units = {0};
    uint32_t code = 0;
    for (size_t size; (size = rt_utf8_decode(text, &code)); text = rt_bytes_skip(text, size)) {
        if (code >= 0x10000) utf16_unit_append(&units, 0xd800 | (code - 0x10000) >> 10);
        utf16_unit_append(&units, code >= 0x10000 ? 0xdc00 | (code & 0x3ff) : code);
    }
    assert(units.size <= UINT16_MAX);
    rt_write_u8(w, kind);
    rt_write_be16(w, (uint16_t)units.size);
    rt_write_bytes(w, rt_buf_bytes(&units));
    rt_buf_fini(&units);
}

static void string_write(struct rt_writer *w, const json_t *value) {
    if (!json_is_string(value)) return rt_write_u8(w, TAG_NULL);
    text_write(w, TAG_STRING, RT_BYTES(json_string_value(value), json_string_length(value)));
}

static void class_begin(struct rt_writer *w, const char *name, uint64_t version, uint8_t flags,
                        uint16_t field_count) {
    text_write(w, TAG_CLASS, rt_bytes_of(name));
    rt_write_be64(w, version);
    rt_write_u8(w, flags);
    rt_write_be16(w, field_count);
}

// A LinkedHashMap, as in Apache's files. Java computes the size of its table anew when it reads.
static void properties_write(struct rt_writer *w, json_t *map) {
    if (!map) return rt_write_u8(w, TAG_NULL);
    rt_write_u8(w, TAG_OBJECT);
    class_begin(w, "java.util.LinkedHashMap", 0x34c04e5c106cc0fb, FLAG_SERIALIZABLE, 1);
    text_write(w, 'Z', RT_BYTES_LITERAL("accessOrder"));
    rt_write_u8(w, TAG_BLOCK_END);
    class_begin(w, "java.util.HashMap", 0x0507dac1c31660d1, FLAG_SERIALIZABLE | FLAG_WRITES_MORE,
                2);
    text_write(w, 'F', RT_BYTES_LITERAL("loadFactor"));
    text_write(w, 'I', RT_BYTES_LITERAL("threshold"));
    rt_write_u8(w, TAG_BLOCK_END);
    rt_write_u8(w, TAG_NULL);
    rt_write_be32(w, 0x3f400000);  // loadFactor, 0.75
    rt_write_be32(w, 12);          // threshold
    rt_write_u8(w, TAG_BLOCK);
    rt_write_u8(w, 2 * sizeof(uint32_t));
    rt_write_be32(w, 16);  // buckets
    rt_write_be32(w, (uint32_t)json_object_size(map));
    for (void *at = json_object_iter(map); at; at = json_object_iter_next(map, at)) {
        text_write(w, TAG_STRING, RT_BYTES(json_object_iter_key(at), json_object_iter_key_len(at)));
        string_write(w, json_object_iter_value(at));
    }
    rt_write_u8(w, TAG_BLOCK_END);
    rt_write_u8(w, 0);  // accessOrder
}

void package_metadata_encode(json_t *metadata, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_be32(&w, STREAM_MAGIC);
    rt_write_u8(&w, TAG_OBJECT);
    class_begin(&w, "org.apache.pulsar.packages.management.core.common.PackageMetadata",
                0xcea2f906f4f34086, FLAG_SERIALIZABLE, 5);
    text_write(&w, 'J', RT_BYTES_LITERAL("createTime"));
    text_write(&w, 'J', RT_BYTES_LITERAL("modificationTime"));
    text_write(&w, 'L', RT_BYTES_LITERAL("contact"));
    text_write(&w, TAG_STRING, RT_BYTES_LITERAL("Ljava/lang/String;"));
    text_write(&w, 'L', RT_BYTES_LITERAL("description"));
    rt_write_u8(&w, TAG_REFERENCE);
    rt_write_be32(&w, FIRST_HANDLE + 1);
    text_write(&w, 'L', RT_BYTES_LITERAL("properties"));
    text_write(&w, TAG_STRING, RT_BYTES_LITERAL("Ljava/util/Map;"));
    rt_write_u8(&w, TAG_BLOCK_END);
    rt_write_u8(&w, TAG_NULL);
    rt_write_be64(&w, (uint64_t)json_integer_value(json_object_get(metadata, "createTime")));
    rt_write_be64(&w, (uint64_t)json_integer_value(json_object_get(metadata, "modificationTime")));
    string_write(&w, json_object_get(metadata, "contact"));
    string_write(&w, json_object_get(metadata, "description"));
    properties_write(&w, json_object_get(metadata, "properties"));
}
