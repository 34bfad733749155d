// Removes secrets from the answers of servers. In doubt it removes too much.
#include <string.h>

#include "cli/status/bundle.h"

#define MASK "***"

static const char *word_end(const char *at, const char *end) {
    while (at < end && *at != ' ' && *at != '\n') at++;
    return at;
}

static void span_append(struct rt_buf *out, const char *from, const char *to) {
    rt_buf_append(out, RT_BYTES(from, (size_t)(to - from)));
}

// Masks the login and the query of the URL that continues at `at`, and returns its end. A password
// may contain any character, so the login reaches to the last @ of the text.
static const char *url_mask(const char *at, const char *end, struct rt_buf *out) {
    const char *login_end = memrchr(at, '@', (size_t)(end - at));
    const char *url_end = word_end(login_end ? login_end : at, end);
    const char *query = memchr(at, '?', (size_t)(url_end - at));
    if (login_end) {
        rt_buf_print(out, MASK);
        if (query && query < login_end) return url_end;
        at = login_end;
    }
    span_append(out, at, query ? query : url_end);
    if (query) rt_buf_print(out, "?" MASK);
    return url_end;
}

static void text_mask(const char *at, const char *end, struct rt_buf *out) {
    static const char topic[] = "persistent";
    const size_t size = strlen(topic);
    for (const char *mark; at < end && (mark = memmem(at, (size_t)(end - at), "://", 3));) {
        const bool is_topic = (size_t)(mark - at) >= size && memcmp(mark - size, topic, size) == 0;
        span_append(out, at, mark + 3);
        at = is_topic ? mark + 3 : url_mask(mark + 3, end, out);
    }
    span_append(out, at, end);
}

// Masks each value of a label separately.
void bundle_mask_metrics(struct rt_bytes text, struct rt_buf *out) {
    const char *from = (const char *)text.data;
    for (size_t i = 0, start = 0; i < text.size; i++) {
        if (from[i] == '\\' && i + 2 < text.size) {
            i++;
        } else if (from[i] == '"' || from[i] == '\n' || i + 1 == text.size) {
            const bool is_delimiter = from[i] == '"' || from[i] == '\n';
            text_mask(from + start, from + i + !is_delimiter, out);
            span_append(out, from + i, from + i + is_delimiter);
            start = i + 1;
        }
    }
}

static bool is_secret_name(const char *name) {
    static const char *const parts[] = {"passw", "secret",      "credential",
                                        "param", "superDigest", "basicAuthConf"};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (strcasestr(name, parts[i])) return true;
    }
    return false;
}

// Whether a setting is only off, on or unset.
static bool is_boolean_or_unset(const json_t *value) {
    const char *text = json_string_value(value);
    return text ? !text[0] || strcmp(text, "true") == 0 || strcmp(text, "false") == 0
                : json_is_null(value) || json_is_boolean(value);
}

// Whether the text looks like a secret: a key in place of its file's name, or USER:PASSWORD@HOST
// without a scheme.
static bool looks_secret(const char *text) {
    const char *colon = strchr(text, ':');
    return strncmp(text, "data:", strlen("data:")) == 0 || strstr(text, "-----BEGIN") ||
           (colon && strchr(colon, '@') && !strstr(text, "://") && !strchr(text, ' '));
}

static json_t *string_mask(const json_t *value) {
    const char *text = json_string_value(value);
    struct rt_buf out = {0};
    if (looks_secret(text)) return json_string(MASK);
    text_mask(text, text + json_string_length(value), &out);
    json_t *masked = json_stringn(out.size ? (const char *)out.data : "", out.size);
    rt_buf_fini(&out);
    return masked;
}

json_t *bundle_mask_json(json_t *value) {
    const char *name;
    json_t *item;
    size_t i = 0;
    if (json_is_string(value)) return string_mask(value);
    if (!json_is_array(value) && !json_is_object(value)) return json_incref(value);
    json_t *copy = json_is_array(value) ? json_array() : json_object();
    json_array_foreach(value, i, item) json_array_append_new(copy, bundle_mask_json(item));
    json_object_foreach(value, name, item) {
        const bool is_secret = is_secret_name(name) && !is_boolean_or_unset(item);
        json_object_set_new(copy, name, is_secret ? json_string(MASK) : bundle_mask_json(item));
    }
    return copy;
}
