#include "meta/server/node/admin_json.h"

#include <assert.h>
#include <string.h>

enum { TEXT_MAX = 32 << 20, NUMBER_SIZE = 20, PUNCTUATION_SIZE = 4 };

bool meta_json_is_long(const struct meta_json *json) {
    return json->size > TEXT_MAX;
}

static void add(struct meta_json *json, struct rt_bytes key, json_t *value) {
    json_t *parent = json->open[json->depth];
    json->size += key.size + PUNCTUATION_SIZE +
                  (json_is_number(value) ? NUMBER_SIZE : json_string_length(value));
    if (json_is_array(parent))
        json_array_append_new(parent, value);
    else
        rt_json_set(parent, key, value);
}

static struct rt_bytes key_of(const char *key) {
    return rt_bytes_of(key ? key : "");
}

void meta_json_begin(struct meta_json *json, struct rt_http_request *request) {
    *json = (struct meta_json){.open = {json_object()}, .request = request};
}

void meta_json_send(struct rt_http_request *request, int status, json_t *value) {
    struct rt_buf text = {0};
    rt_json_print_indented(value, &text);
    json_decref(value);
    rt_buf_print(&text, "\n");
    rt_http_reply(request, status, "application/json", rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

void meta_json_reply(struct meta_json *json) {
    assert(json->depth == 0);
    meta_json_send(json->request, json->status ? json->status : 200, json->open[0]);
}

void meta_json_open_bytes(struct meta_json *json, struct rt_bytes key, char bracket) {
    assert(json->depth + 1 < META_JSON_DEPTH_MAX);
    json_t *inner = bracket == '[' ? json_array() : json_object();
    add(json, key, inner);
    json->open[++json->depth] = inner;
}

void meta_json_open(struct meta_json *json, const char *key, char bracket) {
    meta_json_open_bytes(json, key_of(key), bracket);
}

void meta_json_close(struct meta_json *json) {
    assert(json->depth > 0);
    json->depth--;
}

void meta_json_text(struct meta_json *json, const char *key, struct rt_bytes value) {
    add(json, key_of(key), rt_json_text(value));
}

void meta_json_number(struct meta_json *json, const char *key, int64_t value) {
    add(json, key_of(key), json_integer(value));
}

void meta_json_bool(struct meta_json *json, const char *key, bool value) {
    add(json, key_of(key), json_boolean(value));
}

void meta_json_null(struct meta_json *json, const char *key) {
    add(json, key_of(key), json_null());
}

// Long numbers, which parsers may round, and texts such as the hexadecimal 1e5 stay strings.
void meta_json_value(struct meta_json *json, struct rt_bytes key, struct rt_bytes value) {
    json_t *number = NULL;
    bool is_plain = value.size < 19;
    for (size_t i = 0; is_plain && i < value.size; i++)
        is_plain = memchr("-.0123456789", value.data[i], 12) != NULL;
    add(json, key,
        is_plain && !rt_json_parse(value, &number, NULL) && number ? number : rt_json_text(value));
}
