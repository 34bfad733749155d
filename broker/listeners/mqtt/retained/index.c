#include "broker/listeners/mqtt/retained/index.h"

#include <assert.h>

#include "proto/mqtt/names.h"

// Compares names with "/" sorted before every other byte, so that a topic is followed by all topics
// below it.
static int name_compare(struct rt_bytes a, struct rt_bytes b) {
    size_t common = a.size < b.size ? a.size : b.size, i = 0;
    while (i < common && a.data[i] == b.data[i]) i++;
    if (i == common) return (a.size > b.size) - (a.size < b.size);
    return (a.data[i] == '/' ? -1 : a.data[i]) - (b.data[i] == '/' ? -1 : b.data[i]);
}

static bool sorts_after(struct rt_bytes name, const struct mqtt_retained_topic *topic) {
    return name_compare(name, mqtt_retained_name(topic)) > 0;
}

// CHANGES

struct mqtt_retained_topic *mqtt_retained_insert(struct mqtt_retained_index *index,
                                                 struct rt_bytes name, uint32_t priority) {
    struct mqtt_retained_topic *topic = rt_alloc_zero(1, sizeof(*topic) + name.size);
    struct mqtt_retained_topic **at = &index->root;
    assert(name.size && name.size <= UINT16_MAX);
    topic->priority = priority;
    topic->name_size = (uint16_t)name.size;
    memcpy(topic->name, name.data, name.size);
    while (*at && (*at)->priority > priority) at = &(*at)->children[sorts_after(name, *at)];
    // Splits the subtree that the new topic replaces into the topic's two children.
    struct mqtt_retained_topic **ends[] = {&topic->children[0], &topic->children[1]};
    for (struct mqtt_retained_topic *rest = *at; rest;) {
        bool goes_right = !sorts_after(name, rest);
        *ends[goes_right] = rest;
        ends[goes_right] = &rest->children[!goes_right];
        rest = *ends[goes_right];
    }
    *ends[0] = *ends[1] = NULL;
    *at = topic;
    return topic;
}

void mqtt_retained_remove(struct mqtt_retained_index *index, struct mqtt_retained_topic *topic) {
    struct mqtt_retained_topic **at = &index->root, **halves = topic->children;
    while (*at != topic) at = &(*at)->children[sorts_after(mqtt_retained_name(topic), *at)];
    while (halves[0] && halves[1]) {
        bool takes_right = halves[1]->priority > halves[0]->priority;
        *at = halves[takes_right];
        at = &(*at)->children[!takes_right];
        halves[takes_right] = *at;
    }
    *at = halves[0] ? halves[0] : halves[1];
    rt_free(topic);
}

// LOOKING UP

static struct mqtt_retained_topic *topic_seek(const struct mqtt_retained_index *index,
                                              struct rt_bytes name, bool takes_equal) {
    struct mqtt_retained_topic *found = NULL;
    for (struct mqtt_retained_topic *at = index->root; at;) {
        int order = name_compare(name, mqtt_retained_name(at));
        if (!order && takes_equal) return at;
        if (order < 0) found = at;
        at = at->children[order >= 0];
    }
    return found;
}

struct mqtt_retained_topic *mqtt_retained_at_or_after(const struct mqtt_retained_index *index,
                                                      struct rt_bytes name) {
    return topic_seek(index, name, true);
}

struct mqtt_retained_topic *mqtt_retained_after(const struct mqtt_retained_index *index,
                                                struct rt_bytes name) {
    return topic_seek(index, name, false);
}

struct mqtt_retained_topic *mqtt_retained_find(const struct mqtt_retained_index *index,
                                               struct rt_bytes name) {
    struct mqtt_retained_topic *topic = topic_seek(index, name, true);
    return topic && rt_bytes_equal(mqtt_retained_name(topic), name) ? topic : NULL;
}

// SEARCHING

static struct mqtt_retained_topic *topic_seek_concatenated(
    const struct mqtt_retained_search *search, struct rt_bytes head, struct rt_bytes tail) {
    rt_buf_clear(search->scratch);
    rt_buf_append(search->scratch, head);
    rt_buf_append(search->scratch, tail);
    return topic_seek(search->index, rt_buf_bytes(search->scratch), true);
}

// Given a `name` that does not match, returns the next topic that might.
static struct mqtt_retained_topic *next_possible_match_seek(
    const struct mqtt_retained_search *search, struct rt_bytes name) {
    struct proto_mqtt_levels names = {.rest = name}, filters = {.rest = search->filter};
    struct rt_bytes level, wanted;
    if (name.data[0] == '$' && proto_mqtt_has_wildcard(RT_BYTES(search->filter.data, 1)))
        return topic_seek(search->index, RT_BYTES_LITERAL("%"), true);  // the character behind `$`
    for (size_t at = 0; proto_mqtt_next_level(&names, &level); at += level.size + 1) {
        int order = 1;
        if (proto_mqtt_next_level(&filters, &wanted))
            order = proto_mqtt_level_is(wanted, '+') ? 0 : name_compare(level, wanted);
        if (order < 0) return topic_seek_concatenated(search, RT_BYTES(name.data, at), wanted);
        if (order > 0 && !at) return NULL;
        // Appending the byte 0 to the parent seeks past all topics below it.
        if (order > 0)
            return topic_seek_concatenated(search, RT_BYTES(name.data, at - 1), RT_BYTES("", 1));
    }
    return topic_seek(search->index, name, false);
}

struct mqtt_retained_topic *mqtt_retained_search_next(struct mqtt_retained_search *search) {
    while (search->next && search->visits_left) {
        struct mqtt_retained_topic *topic = search->next;
        const struct rt_bytes name = mqtt_retained_name(topic);
        bool matches = !search->filter.size || proto_mqtt_filter_matches(search->filter, name);
        search->visits_left--;
        search->next = matches ? topic_seek(search->index, name, false)
                               : next_possible_match_seek(search, name);
        if (matches) return topic;
    }
    return NULL;
}
