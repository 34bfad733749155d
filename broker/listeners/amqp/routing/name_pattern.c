// A lookaround at an end of the name says something about the whole name. So a pattern is a list
// of conditions, each of which is an ordinary pattern that has to match or to differ.
#include "broker/listeners/amqp/routing/name_pattern.h"

#include "broker/listeners/amqp/core/names.h"
#include "runtime/mem.h"
#include "runtime/text/pattern.h"

enum { LOOKAROUNDS_MAX = 8 };

struct amqp_name_pattern {
    size_t count;
    struct {
        struct rt_pattern *whole;
        bool must_match;
    } conditions[LOOKAROUNDS_MAX + 1];
};

static bool begins(struct rt_bytes text, const char *prefix) {
    return rt_bytes_starts_with(text, rt_bytes_of(prefix));
}

// Returns the first character, escape, class or group of the text. Empty: it is not balanced.
static struct rt_bytes first_item(struct rt_bytes text) {
    int depth = 0;
    bool is_in_class = false;
    for (size_t at = 0; at < text.size && depth >= 0; at++) {
        uint8_t c = text.data[at];
        if (c == '\\')
            at++;
        else if (is_in_class || c == '[')
            is_in_class = c != ']';
        else
            depth += (c == '(') - (c == ')');
        if (!depth && !is_in_class && at < text.size) return RT_BYTES(text.data, at + 1);
    }
    return RT_BYTES(NULL, 0);
}

static bool is_lookahead(struct rt_bytes item) {
    return begins(item, "(?!") || begins(item, "(?=");
}

static bool is_lookbehind(struct rt_bytes item) {
    return begins(item, "(?<!") || begins(item, "(?<=");
}

// Whether the text consists of lookbehinds and a $.
static bool is_ending(struct rt_bytes rest) {
    while (is_lookbehind(first_item(rest))) rest = rt_bytes_skip(rest, first_item(rest).size);
    return rt_bytes_equal(rest, RT_BYTES_LITERAL("$"));
}

static rt_err condition_add(struct amqp_name_pattern *pattern, const char *before,
                            struct rt_bytes part, const char *after, struct rt_why *why) {
    struct rt_buf text = {0};
    if (pattern->count > LOOKAROUNDS_MAX) return rt_why_set(why, RT_EINVAL, "too many lookarounds");
    rt_buf_print(&text, "%s(?:%.*s)%s%c", before, AMQP_TEXT(part), after, 0);
    rt_err err =
        rt_pattern_open((const char *)text.data, &pattern->conditions[pattern->count].whole, why);
    if (!err) pattern->conditions[pattern->count++].must_match = true;
    rt_buf_fini(&text);
    return err;
}

static rt_err lookaround_add(struct amqp_name_pattern *pattern, struct rt_bytes item,
                             struct rt_why *why) {
    bool is_ahead = is_lookahead(item);
    size_t opening = strlen(is_ahead ? "(?=" : "(?<=");
    struct rt_bytes inner = RT_BYTES(item.data + opening, item.size - opening - 1);
    rt_err err = condition_add(pattern, is_ahead ? "" : ".*", inner, is_ahead ? ".*" : "", why);
    if (!err) pattern->conditions[pattern->count - 1].must_match = item.data[opening - 1] == '=';
    return err;
}

// Adds the lookarounds as conditions, and appends all other items to `plain`.
static rt_err lookarounds_extract(struct amqp_name_pattern *pattern, struct rt_bytes rest,
                                  struct rt_buf *plain, struct rt_why *why) {
    bool has_alternatives = false;
    while (rest.size) {
        struct rt_bytes item = first_item(rest);
        bool is_at_start = rt_bytes_equal(rt_buf_bytes(plain), RT_BYTES_LITERAL("^"));
        rt_err err = RT_OK;
        if (!item.size) return rt_why_set(why, RT_EINVAL, "a bracket or an escape is incomplete");
        has_alternatives |= item.data[0] == '|';
        if ((is_lookahead(item) && is_at_start) || (is_lookbehind(item) && is_ending(rest)))
            err = lookaround_add(pattern, item, why);
        else if (is_at_start && pattern->count && strchr("*+?{", item.data[0]))
            err = rt_why_set(why, RT_EINVAL, "a lookahead cannot be repeated");
        else
            rt_buf_append(plain, item);
        if (err) return err;
        rest = rt_bytes_skip(rest, item.size);
    }
    if (has_alternatives && pattern->count)
        return rt_why_set(why, RT_EINVAL, "a lookaround in an alternative is not supported");
    return RT_OK;
}

struct amqp_name_pattern *amqp_name_pattern_new(struct rt_bytes text, struct rt_why *why) {
    struct amqp_name_pattern *pattern = RT_NEW(struct amqp_name_pattern);
    struct rt_buf plain = {0};
    rt_err err = RT_OK;
    if (text.size > AMQP_PATTERN_SIZE_MAX || (text.size && memchr(text.data, 0, text.size)))
        err =
            rt_why_set(why, RT_EINVAL, "it has a NUL or more than %d bytes", AMQP_PATTERN_SIZE_MAX);
    if (!err) err = lookarounds_extract(pattern, text, &plain, why);
    if (!err) err = condition_add(pattern, ".*", rt_buf_bytes(&plain), ".*", why);
    rt_buf_fini(&plain);
    if (!err) return pattern;
    amqp_name_pattern_free(pattern);
    return NULL;
}

bool amqp_name_pattern_matches(const struct amqp_name_pattern *pattern, struct rt_bytes name) {
    for (size_t i = 0; i < pattern->count; i++) {
        if (rt_pattern_matches(pattern->conditions[i].whole, name) !=
            pattern->conditions[i].must_match)
            return false;
    }
    return true;
}

size_t amqp_name_pattern_size(const struct amqp_name_pattern *pattern) {
    size_t size = sizeof(*pattern);
    for (size_t i = 0; i < pattern->count; i++)
        size += rt_pattern_size(pattern->conditions[i].whole);
    return size;
}

void amqp_name_pattern_free(struct amqp_name_pattern *pattern) {
    for (size_t i = 0; pattern && i < pattern->count; i++)
        rt_pattern_free(pattern->conditions[i].whole);
    rt_free(pattern);
}
