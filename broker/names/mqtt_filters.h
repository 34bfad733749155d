// A trie of topic filters, which finds the subscriptions that match a name. No I/O, no recursion.
//
// Members are embedded in the caller's subscriptions. A level that no other filter shares costs
// about 80 bytes and its text; a final `#` costs nothing.
#ifndef GEMINGA_BROKER_NAMES_MQTT_FILTERS_H
#define GEMINGA_BROKER_NAMES_MQTT_FILTERS_H

#include "runtime/bytes.h"

struct mqtt_filter;  // lives as long as it has a member
struct mqtt_filter_node;

// Must not move while it is in a trie. All fields are read-only.
struct mqtt_filter_member {
    struct mqtt_filter_member *next;  // of the same filter, the newest first; NULL at the end
    struct mqtt_filter_member **link;
    struct mqtt_filter *filter;  // the same for equal filters; NULL after the removal
};

struct mqtt_filters {
    struct mqtt_filter_node *root;      // NULL without members
    struct mqtt_filter_node **buckets;  // literals with siblings, by parent and text
    size_t bucket_count, literal_count;
    size_t member_count;
    size_t memory_bytes;  // without the members
    uint64_t seed;
};

// Allocates nothing. Clients must not know the seed; no order depends on it.
void mqtt_filters_init(struct mqtt_filters *filters, uint64_t seed);
// Does not touch the remaining members, which may have been freed.
void mqtt_filters_fini(struct mqtt_filters *filters);

// About what a filter adds to `memory_bytes` if it shares no level.
size_t mqtt_filter_bytes_max(struct rt_bytes text);
// Copies the text, which is a valid filter.
void mqtt_filters_add(struct mqtt_filters *filters, struct rt_bytes text,
                      struct mqtt_filter_member *member);
void mqtt_filters_remove(struct mqtt_filters *filters, struct mqtt_filter_member *member);

// The filter with exactly this text, or NULL if it has no member.
const struct mqtt_filter *mqtt_filters_find(const struct mqtt_filters *filters,
                                            struct rt_bytes text);
struct mqtt_filter_member *mqtt_filter_members(const struct mqtt_filter *filter);
void mqtt_filter_append_text(const struct mqtt_filter *filter, struct rt_buf *text);

// Gets the first member of a filter, and must not change the trie.
typedef void mqtt_filter_match_fn(struct mqtt_filter_member *first, void *context);

// Calls `on_match` once for each filter that matches the valid name. Returns the number of levels
// that it has visited.
size_t mqtt_filters_match(const struct mqtt_filters *filters, struct rt_bytes name,
                          mqtt_filter_match_fn *on_match, void *context);

#endif
