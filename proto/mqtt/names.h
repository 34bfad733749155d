// Topic names and topic filters. No function allocates or recurses, and all take linear time.
#ifndef GEMINGA_PROTO_MQTT_NAMES_H
#define GEMINGA_PROTO_MQTT_NAMES_H

#include "runtime/bytes.h"

// Both include the rules of strings, and refuse the empty text.
bool proto_mqtt_name_is_valid(struct rt_bytes name);
bool proto_mqtt_filter_is_valid(struct rt_bytes filter);  // `$share` is an ordinary level here

bool proto_mqtt_has_wildcard(struct rt_bytes text);
size_t proto_mqtt_level_count(struct rt_bytes text);

// Yields the levels of a name or filter, including empty ones. Begin with `{.rest = text}`.
struct proto_mqtt_levels {
    struct rt_bytes rest;
    bool has_ended;
};
bool proto_mqtt_next_level(struct proto_mqtt_levels *levels, struct rt_bytes *level);

static inline bool proto_mqtt_level_is(struct rt_bytes level, char wildcard) {
    return level.size == 1 && level.data[0] == (uint8_t)wildcard;
}

// These take valid names and filters. A wildcard in the first level matches no name with a leading
// `$`.
bool proto_mqtt_filter_matches(struct rt_bytes filter, struct rt_bytes name);
// Whether `wide` matches every name that `narrow` matches.
bool proto_mqtt_filter_covers(struct rt_bytes wide, struct rt_bytes narrow);
// Whether a name exists that both match.
bool proto_mqtt_filters_overlap(struct rt_bytes a, struct rt_bytes b);

// Splits `$share/GROUP/FILTER`. For another text the group is empty and the filter is the text.
// Returns false if the group or the filter is not valid.
bool proto_mqtt_filter_split(struct rt_bytes text, struct rt_bytes *group, struct rt_bytes *filter);

#endif
