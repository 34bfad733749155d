#include "broker/listeners/registry/formats/json_text.h"

#include "runtime/json/size.h"
#include "runtime/text/base64.h"

json_t *registry_json_parse(struct rt_bytes text, struct rt_why *why) {
    const size_t flags = JSON_DECODE_ANY | JSON_ALLOW_NUL;
    const char *data = text.size ? (const char *)text.data : "";
    json_error_t error;
    if (rt_json_is_too_large(text)) {
        rt_why_write(why, "The schema has more than %d JSON values", RT_JSON_VALUES_MAX);
        return NULL;
    }
    json_t *value = json_loadb(data, text.size, flags, &error);
    if (!value && json_error_code(&error) == json_error_numeric_overflow)
        value = json_loadb(data, text.size, flags | JSON_DECODE_INT_AS_REAL, &error);
    if (!value)
        rt_why_write(why, "malformed JSON at line %d, column %d: %s", error.line, error.column,
                     error.text);
    return value;
}

// Returns 0 if no comment begins here, and SIZE_MAX if it has no end.
static size_t comment_size(struct rt_bytes rest) {
    if (rest.size < 2 || rest.data[0] != '/' || (rest.data[1] != '/' && rest.data[1] != '*'))
        return 0;
    const bool is_line = rest.data[1] == '/';
    for (size_t i = 2; i < rest.size; i++) {
        if (is_line && (rest.data[i] == '\n' || rest.data[i] == '\r')) return i;
        if (!is_line && i > 2 && rest.data[i - 1] == '*' && rest.data[i] == '/') return i + 1;
    }
    return is_line ? rest.size : SIZE_MAX;
}

void registry_json_blank_comments(struct rt_bytes text, struct rt_buf *out) {
    const size_t start = out->size;
    bool is_quoted = false;
    rt_buf_append(out, text);
    for (size_t i = 0; i < text.size;) {
        const size_t size = is_quoted ? 0 : comment_size(rt_bytes_skip(text, i));
        if (size == SIZE_MAX) return;  // the parser refuses it
        if (!size) {
            if (text.data[i] == '"') is_quoted = !is_quoted;
            i += text.data[i] == '\\' ? 2 : 1;
        }
        for (const size_t end = i + size; i < end; i++) {
            if (text.data[i] != '\n') out->data[start + i] = ' ';
        }
    }
}

json_t *registry_json_base64(struct rt_bytes bytes) {
    struct rt_buf text = {0};
    rt_base64_encode(bytes, false, &text);
    json_t *value = rt_json_text(rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return value;
}
