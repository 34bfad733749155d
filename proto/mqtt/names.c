#include "proto/mqtt/names.h"

#include "proto/mqtt/fields.h"

bool proto_mqtt_has_wildcard(struct rt_bytes text) {
    return text.size && (memchr(text.data, '+', text.size) || memchr(text.data, '#', text.size));
}

size_t proto_mqtt_level_count(struct rt_bytes text) {
    size_t count = 1;
    for (size_t i = 0; i < text.size; i++) count += text.data[i] == '/';
    return count;
}

bool proto_mqtt_next_level(struct proto_mqtt_levels *levels, struct rt_bytes *level) {
    if (levels->has_ended) return false;
    struct rt_bytes rest = levels->rest;
    const uint8_t *slash = rest.size ? memchr(rest.data, '/', rest.size) : NULL;
    *level = RT_BYTES(rest.data, slash ? (size_t)(slash - rest.data) : rest.size);
    levels->rest = slash ? RT_BYTES(slash + 1, rest.size - level->size - 1) : RT_BYTES(NULL, 0);
    levels->has_ended = !slash;
    return true;
}

bool proto_mqtt_name_is_valid(struct rt_bytes name) {
    return name.size && proto_mqtt_string_is_valid(name) && !proto_mqtt_has_wildcard(name);
}

bool proto_mqtt_filter_is_valid(struct rt_bytes filter) {
    if (!filter.size || !proto_mqtt_string_is_valid(filter)) return false;
    for (size_t i = 0; i < filter.size; i++) {
        uint8_t c = filter.data[i];
        if (c != '+' && c != '#') continue;
        if (i > 0 && filter.data[i - 1] != '/') return false;
        if (i + 1 < filter.size && (c == '#' || filter.data[i + 1] != '/')) return false;
    }
    return true;
}

static bool is_dollar_topic_excluded(struct rt_bytes text, struct rt_bytes filter) {
    return text.size && text.data[0] == '$' && filter.size && filter.data[0] != '$';
}

// Whether a filter that ends in `#` also matches its parent, as `a/#` matches `a`. `#` and `/#`
// have no valid parent.
static bool filter_can_match_parent_level(struct rt_bytes filter) {
    return filter.size > strlen("/#");
}

static bool rest_is_multi_level(const struct proto_mqtt_levels *levels) {
    return proto_mqtt_level_is(levels->rest, '#');
}

bool proto_mqtt_filter_covers(struct rt_bytes wide, struct rt_bytes narrow) {
    if (is_dollar_topic_excluded(narrow, wide)) return false;
    struct proto_mqtt_levels wides = {.rest = wide}, narrows = {.rest = narrow};
    for (struct rt_bytes level, other; proto_mqtt_next_level(&wides, &level);) {
        if (proto_mqtt_level_is(level, '#')) return true;
        if (!proto_mqtt_next_level(&narrows, &other)) return false;
        bool takes_any = proto_mqtt_level_is(level, '+');
        if (proto_mqtt_level_is(other, '#'))
            return takes_any && rest_is_multi_level(&wides) &&
                   !filter_can_match_parent_level(narrow);
        if (!takes_any && !rt_bytes_equal(level, other)) return false;
    }
    return narrows.has_ended;
}

// A name is a filter that matches only itself.
bool proto_mqtt_filter_matches(struct rt_bytes filter, struct rt_bytes name) {
    return proto_mqtt_filter_covers(filter, name);
}

bool proto_mqtt_filters_overlap(struct rt_bytes a, struct rt_bytes b) {
    if (is_dollar_topic_excluded(a, b) || is_dollar_topic_excluded(b, a)) return false;
    struct proto_mqtt_levels of_a = {.rest = a}, of_b = {.rest = b};
    struct rt_bytes x, y;
    while (!of_b.has_ended && proto_mqtt_next_level(&of_a, &x) &&
           proto_mqtt_next_level(&of_b, &y)) {
        if (proto_mqtt_level_is(x, '#') || proto_mqtt_level_is(y, '#')) return true;
        if (proto_mqtt_level_is(x, '+') || proto_mqtt_level_is(y, '+')) continue;
        if (!rt_bytes_equal(x, y)) return false;
    }
    if (!of_a.has_ended) return rest_is_multi_level(&of_a) && filter_can_match_parent_level(a);
    return of_b.has_ended || (rest_is_multi_level(&of_b) && filter_can_match_parent_level(b));
}

bool proto_mqtt_filter_split(struct rt_bytes text, struct rt_bytes *group,
                             struct rt_bytes *filter) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL("$share/");
    *group = RT_BYTES(NULL, 0);
    *filter = text;
    if (!rt_bytes_starts_with(text, prefix)) return proto_mqtt_filter_is_valid(text);
    struct proto_mqtt_levels levels = {.rest = rt_bytes_skip(text, prefix.size)};
    proto_mqtt_next_level(&levels, group);
    *filter = levels.rest;
    return proto_mqtt_name_is_valid(*group) && proto_mqtt_filter_is_valid(*filter);
}
