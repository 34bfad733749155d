// A lookaround at an end of the name says something about the whole name. So a pattern is a list
// of conditions, each of which is an ordinary pattern that has to match or to differ.
#include "runtime/text/search.h"

#include <string.h>

#include "runtime/mem.h"
#include "runtime/text/pattern.h"

#define ANY "[\\s\\S]*"

enum { LOOKAROUNDS_MAX = 8 };

struct rt_search {
    size_t count;
    bool is_pcre, looks_behind;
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

static rt_err condition_add(struct rt_search *pattern, const char *before, struct rt_bytes part,
                            const char *after, struct rt_why *why) {
    struct rt_buf text = {0};
    if (pattern->count > LOOKAROUNDS_MAX) return rt_why_set(why, RT_EINVAL, "too many lookarounds");
    rt_buf_print(&text, "%s(?:%.*s)%s%c", before, (int)part.size,
                 part.size ? (const char *)part.data : "", after, 0);
    rt_err err = (pattern->is_pcre ? rt_pattern_open_pcre : rt_pattern_open)(
        (const char *)text.data, &pattern->conditions[pattern->count].whole, NULL);
    if (!err) pattern->conditions[pattern->count++].must_match = true;
    if (err)
        err = rt_why_set(why, err, "it is invalid, too large, or has an unsupported construct");
    rt_buf_fini(&text);
    return err;
}

static rt_err lookaround_add(struct rt_search *pattern, struct rt_bytes item, struct rt_why *why) {
    bool is_ahead = is_lookahead(item);
    size_t opening = strlen(is_ahead ? "(?=" : "(?<=");
    struct rt_bytes inner = RT_BYTES(item.data + opening, item.size - opening - 1);
    rt_err err = condition_add(pattern, is_ahead ? "" : ANY, inner, is_ahead ? ANY : "", why);
    pattern->looks_behind |= !is_ahead;
    if (!err) pattern->conditions[pattern->count - 1].must_match = item.data[opening - 1] == '=';
    return err;
}

// Adds the lookarounds as conditions, and appends all other items to `plain`.
static rt_err lookarounds_extract(struct rt_search *pattern, struct rt_bytes rest,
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

static struct rt_search *search_new(struct rt_bytes text, bool is_pcre, struct rt_why *why) {
    struct rt_search *pattern = RT_NEW(struct rt_search);
    struct rt_buf plain = {0};
    rt_err err = RT_OK;
    pattern->is_pcre = is_pcre;
    if (text.size > RT_SEARCH_SIZE_MAX || (text.size && memchr(text.data, 0, text.size)))
        err = rt_why_set(why, RT_EINVAL, "it has a NUL or more than %d bytes", RT_SEARCH_SIZE_MAX);
    if (!err) err = lookarounds_extract(pattern, text, &plain, why);
    if (!err) err = condition_add(pattern, ANY, rt_buf_bytes(&plain), ANY, why);
    rt_buf_fini(&plain);
    if (!err) return pattern;
    rt_search_free(pattern);
    return NULL;
}

struct rt_search *rt_search_new(struct rt_bytes text, struct rt_why *why) {
    return search_new(text, false, why);
}

struct rt_search *rt_search_new_pcre(struct rt_bytes text, struct rt_why *why) {
    return search_new(text, true, why);
}

bool rt_search_matches(const struct rt_search *pattern, struct rt_bytes name) {
    // Before a final LF, $ has two places, and a lookbehind is a condition for only one.
    if (pattern->looks_behind && name.size && name.data[name.size - 1] == '\n') return false;
    for (size_t i = 0; i < pattern->count; i++) {
        if (rt_pattern_matches(pattern->conditions[i].whole, name) !=
            pattern->conditions[i].must_match)
            return false;
    }
    return true;
}

size_t rt_search_size(const struct rt_search *pattern) {
    size_t size = sizeof(*pattern);
    for (size_t i = 0; i < pattern->count; i++)
        size += rt_pattern_size(pattern->conditions[i].whole);
    return size;
}

size_t rt_search_repeated_bytes(const struct rt_search *pattern) {
    size_t bytes = 0;
    for (size_t i = 0; i < pattern->count; i++)
        bytes += rt_pattern_repeated_bytes(pattern->conditions[i].whole);
    return bytes;
}

void rt_search_free(struct rt_search *pattern) {
    for (size_t i = 0; pattern && i < pattern->count; i++)
        rt_pattern_free(pattern->conditions[i].whole);
    rt_free(pattern);
}
