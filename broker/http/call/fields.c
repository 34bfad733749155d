#include "broker/http/call/fields.h"

#include <inttypes.h>
#include <string.h>

#include "runtime/json/json.h"
#include "runtime/text/time_text.h"

void field_int(json_t *object, const char *key, uint64_t value) {
    json_object_set_new(object, key, json_integer(value > INT64_MAX ? INT64_MAX : (int64_t)value));
}

void field_real(json_t *object, const char *key, double value) {
    json_object_set_new(object, key, json_real(value));
}

void field_bool(json_t *object, const char *key, bool value) {
    json_object_set_new(object, key, json_boolean(value));
}

// Replaces each NUL by '?'. Other brokers and the CLI read answers with rt_json_parse, which
// refuses a NUL.
json_t *field_text_json(struct rt_bytes value) {
    struct rt_buf plain = {0};
    if (value.size && memchr(value.data, 0, value.size)) rt_buf_append(&plain, value);
    for (size_t i = 0; i < plain.size; i++) {
        if (!plain.data[i]) plain.data[i] = '?';
    }
    json_t *text = rt_json_text(plain.size ? rt_buf_bytes(&plain) : value);
    rt_buf_fini(&plain);
    return text;
}

void field_text(json_t *object, const char *key, struct rt_bytes value) {
    json_object_set_new(object, key, field_text_json(value));
}

void field_position(json_t *object, const char *key, struct proto_ml_position position) {
    json_object_set_new(object, key,
                        json_sprintf("%" PRId64 ":%" PRId64, position.ledger, position.entry));
}

const char *field_time(struct rt_arena *arena, uint64_t ms) {
    return rt_time_print(ms, rt_arena_alloc(arena, RT_TIME_TEXT_SIZE));
}
