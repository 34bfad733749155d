// The retained topics of one namespace on one shard, ordered level by level. A search for a filter
// jumps over the names that cannot match. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_INDEX_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_INDEX_H

#include "broker/listeners/mqtt/feed/feed.h"

struct mqtt_retained_value {
    struct mqtt_payload *payload;  // NULL: a deletion
    uint64_t source;               // with `position`, as in struct mqtt_offer
    struct mqtt_position position;
    uint64_t published_ms;
    uint64_t deadline_ms;  // UINT64_MAX: never; 0: the topic is forgotten at once
    uint8_t qos;
    // These and `published_ms` form the value's version (broker/forms/version.h). Origin 0: no
    // version.
    uint16_t microseconds;
    uint32_t origin;
};

// A node of a treap.
struct mqtt_retained_topic {
    struct mqtt_retained_value value;
    struct mqtt_retained_topic *children[2];
    uint32_t priority;
    uint16_t name_size;
    uint8_t pass;  // the last checkpoint that has its value, as an image or a record
    uint8_t name[];
};

struct mqtt_retained_index {
    struct mqtt_retained_topic *root;
};

static inline struct rt_bytes mqtt_retained_name(const struct mqtt_retained_topic *topic) {
    return RT_BYTES(topic->name, topic->name_size);
}

// The name must not be in the index yet. `priority` is a random number. The new topic's value is
// zeroed.
struct mqtt_retained_topic *mqtt_retained_insert(struct mqtt_retained_index *index,
                                                 struct rt_bytes name, uint32_t priority);
void mqtt_retained_remove(struct mqtt_retained_index *index, struct mqtt_retained_topic *topic);

// These return NULL if there is no such topic.
struct mqtt_retained_topic *mqtt_retained_find(const struct mqtt_retained_index *index,
                                               struct rt_bytes name);
// The first topic that is not before `name`, which need not be valid.
struct mqtt_retained_topic *mqtt_retained_at_or_after(const struct mqtt_retained_index *index,
                                                      struct rt_bytes name);
struct mqtt_retained_topic *mqtt_retained_after(const struct mqtt_retained_index *index,
                                                struct rt_bytes name);

// The index must not change during a search. A later search continues from the name of `next`.
struct mqtt_retained_search {
    const struct mqtt_retained_index *index;
    struct rt_bytes filter;            // valid, or empty for all names
    struct mqtt_retained_topic *next;  // NULL: the search has ended
    size_t visits_left;
    struct rt_buf *scratch;
};
// Returns the next topic that matches, or NULL at the end or when the visits are used up.
struct mqtt_retained_topic *mqtt_retained_search_next(struct mqtt_retained_search *search);

#endif
