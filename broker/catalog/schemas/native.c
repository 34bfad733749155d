#include "broker/catalog/schemas/native.h"

#include "proto/protobuf/protobuf.h"
#include "runtime/json/json.h"
#include "runtime/json/size.h"
#include "runtime/text/base64.h"

// Field numbers of descriptor.proto.
enum { SET_FILE = 1, FILE_PACKAGE = 2, FILE_MESSAGE = 4, MESSAGE_NESTED = 3 };
enum { NAME = 1 };  // of files and messages

static struct rt_bytes field_of(struct rt_bytes message, uint32_t number) {
    struct rt_reader r = rt_reader_over(message);
    struct proto_pb_item item;
    struct rt_bytes found = RT_BYTES("", 0);
    while (proto_pb_next(&r, &item)) {
        if (item.number == number && item.wire == PROTO_PB_LENGTH) found = item.bytes;
    }
    return found;
}

// Finds the message with the name `word` among the fields `number` of `parent`.
static bool child_find(struct rt_bytes parent, uint32_t number, struct rt_bytes word,
                       struct rt_bytes *found) {
    struct rt_reader r = rt_reader_over(parent);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number != number || item.wire != PROTO_PB_LENGTH) continue;
        if (!rt_bytes_equal(field_of(item.bytes, NAME), word)) continue;
        *found = item.bytes;
        return true;
    }
    return false;
}

static bool has_message(struct rt_bytes file, struct rt_bytes name) {
    struct rt_bytes package = field_of(file, FILE_PACKAGE), at = file;
    uint32_t number = FILE_MESSAGE;
    if (package.size) {
        if (!rt_bytes_starts_with(name, package) || name.size <= package.size ||
            name.data[package.size] != '.')
            return false;
        name = rt_bytes_skip(name, package.size + 1);
    }
    while (name.size) {
        size_t size = 0;
        while (size < name.size && name.data[size] != '.') size++;
        if (!child_find(at, number, RT_BYTES(name.data, size), &at)) return false;
        name = rt_bytes_skip(name, size + 1);
        number = MESSAGE_NESTED;
    }
    return number == MESSAGE_NESTED;
}

static struct rt_bytes text_of(const json_t *json, const char *name) {
    const json_t *text = json_object_get(json, name);
    return RT_BYTES(json_string_value(text), json_string_length(text));
}

rt_err broker_schema_native_name(struct rt_bytes definition, struct rt_arena *arena,
                                 struct rt_bytes *name, struct rt_why *why) {
    json_t *json = NULL;
    struct rt_buf files = {0};
    struct rt_bytes file;
    bool is_there = !rt_json_is_too_large(definition) && !rt_json_parse(definition, &json, NULL) &&
                    json_is_object(json) &&
                    !rt_base64_decode(text_of(json, "fileDescriptorSet"), &files) &&
                    child_find(rt_buf_bytes(&files), SET_FILE,
                               text_of(json, "rootFileDescriptorName"), &file) &&
                    has_message(file, text_of(json, "rootMessageTypeName"));
    *name = rt_arena_copy(arena, text_of(json, "rootMessageTypeName"));
    json_decref(json);
    rt_buf_fini(&files);
    if (is_there) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "deserialize ProtobufNative Schema failed");
}
