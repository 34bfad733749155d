// A node is one level of a filter. It points to its child `+`, and to its literal child if it has
// only one. All other literal children are in one hash table, which thus grows with the number of
// filters and not of their levels. A node exists as long as it has a member or a child.
#include "broker/names/mqtt_filters.h"

#include <assert.h>
#include <string.h>

#include "proto/mqtt/names.h"
#include "runtime/digest/siphash.h"
#include "runtime/mem.h"
#include "runtime/resident_size.h"

enum { BUCKETS_MIN = 8, SHRINK_RATIO = 8 };

// Two filters end at a node: `a/b` and `a/b/#`.
enum ending { EXACT, MULTI_LEVEL, ENDING_COUNT };

// Holds its own index within the node, so that its address leads to the node.
struct mqtt_filter {
    uint8_t ending;
};

struct mqtt_filter_node {
    struct mqtt_filter_node *parent, *plus;
    struct mqtt_filter_node *next;  // in the bucket
    struct mqtt_filter_member *members[ENDING_COUNT];
    uintptr_t literal_sum;  // of the addresses of the literal children: that of an only child
    uint32_t hash, literal_count;
    uint16_t size;
    struct mqtt_filter filters[ENDING_COUNT];
    uint8_t text[];
};

static struct mqtt_filter_node *node_of(const struct mqtt_filter *filter) {
    size_t offset = offsetof(struct mqtt_filter_node, filters) + filter->ending;
    return (struct mqtt_filter_node *)((uintptr_t)filter - offset);
}

static size_t node_size(size_t text_size) {
    size_t size = offsetof(struct mqtt_filter_node, text) + text_size;
    return size > sizeof(struct mqtt_filter_node) ? size : sizeof(struct mqtt_filter_node);
}

// THE TABLE OF LITERAL LEVELS

static uint32_t hash_level(const struct mqtt_filters *filters,
                           const struct mqtt_filter_node *parent, struct rt_bytes level) {
    return (uint32_t)rt_siphash(filters->seed, (uintptr_t)parent, level);
}

static struct mqtt_filter_node **bucket_of(const struct mqtt_filters *filters, uint32_t hash) {
    return &filters->buckets[hash & (filters->bucket_count - 1)];
}

static void push_to_bucket(struct mqtt_filters *filters, struct mqtt_filter_node *node) {
    struct mqtt_filter_node **bucket = bucket_of(filters, node->hash);
    node->next = *bucket;
    *bucket = node;
}

static void resize_table(struct mqtt_filters *filters, size_t count) {
    struct mqtt_filter_node **old = filters->buckets;
    size_t old_count = filters->bucket_count;
    filters->buckets = (struct mqtt_filter_node **)rt_alloc_zero(count, sizeof(void *));
    filters->bucket_count = count;
    filters->memory_bytes += count * sizeof(void *);
    filters->memory_bytes -= old_count * sizeof(void *);
    for (size_t i = 0; i < old_count; i++) {
        for (struct mqtt_filter_node *node = old[i], *next; node; node = next) {
            next = node->next;
            push_to_bucket(filters, node);
        }
    }
    rt_free((void *)old);
}

static bool has_text(const struct mqtt_filter_node *node, struct rt_bytes level) {
    return rt_bytes_equal(RT_BYTES(node->text, node->size), level);
}

static struct mqtt_filter_node *only_literal_child(const struct mqtt_filter_node *parent) {
    return parent->literal_count == 1 ? (struct mqtt_filter_node *)parent->literal_sum : NULL;
}

static struct mqtt_filter_node *find_literal(const struct mqtt_filters *filters,
                                             const struct mqtt_filter_node *parent,
                                             struct rt_bytes level) {
    if (!parent->literal_count) return NULL;
    struct mqtt_filter_node *only = only_literal_child(parent);
    if (only) return has_text(only, level) ? only : NULL;
    uint32_t hash = hash_level(filters, parent, level);
    for (struct mqtt_filter_node *node = *bucket_of(filters, hash); node; node = node->next)
        if (node->hash == hash && node->parent == parent && has_text(node, level)) return node;
    return NULL;
}

static void add_to_table(struct mqtt_filters *filters, struct mqtt_filter_node *node) {
    if (filters->literal_count == filters->bucket_count)
        resize_table(filters, filters->bucket_count ? 2 * filters->bucket_count : BUCKETS_MIN);
    node->hash = hash_level(filters, node->parent, RT_BYTES(node->text, node->size));
    push_to_bucket(filters, node);
    filters->literal_count++;
}

static void remove_from_table(struct mqtt_filters *filters, struct mqtt_filter_node *node) {
    struct mqtt_filter_node **link = bucket_of(filters, node->hash);
    while (*link != node) link = &(*link)->next;
    *link = node->next;
    filters->literal_count--;
    if (filters->bucket_count > BUCKETS_MIN &&
        filters->literal_count < filters->bucket_count / SHRINK_RATIO)
        resize_table(filters, filters->bucket_count / 2);
}

static void link_literal(struct mqtt_filters *filters, struct mqtt_filter_node *node) {
    struct mqtt_filter_node *parent = node->parent, *only = only_literal_child(parent);
    if (only) add_to_table(filters, only);
    if (parent->literal_count++) add_to_table(filters, node);
    parent->literal_sum += (uintptr_t)node;
}

static void unlink_literal(struct mqtt_filters *filters, struct mqtt_filter_node *node) {
    struct mqtt_filter_node *parent = node->parent;
    parent->literal_sum -= (uintptr_t)node;
    if (--parent->literal_count) remove_from_table(filters, node);
    if (only_literal_child(parent)) remove_from_table(filters, only_literal_child(parent));
}

// NODES

static struct mqtt_filter_node *find_child(const struct mqtt_filters *filters,
                                           const struct mqtt_filter_node *parent,
                                           struct rt_bytes level) {
    return proto_mqtt_level_is(level, '+') ? parent->plus : find_literal(filters, parent, level);
}

static struct mqtt_filter_node *add_node(struct mqtt_filters *filters,
                                         struct mqtt_filter_node *parent, struct rt_bytes level) {
    assert(level.size <= UINT16_MAX);
    struct mqtt_filter_node *node = rt_alloc_zero(1, node_size(level.size));
    filters->memory_bytes += rt_resident_size(node_size(level.size));
    node->parent = parent;
    node->filters[MULTI_LEVEL].ending = MULTI_LEVEL;
    node->size = (uint16_t)level.size;
    if (level.size) memcpy(node->text, level.data, level.size);
    if (!parent)
        filters->root = node;
    else if (proto_mqtt_level_is(level, '+'))
        parent->plus = node;
    else
        link_literal(filters, node);
    return node;
}

static bool has_members_or_children(const struct mqtt_filter_node *node) {
    return node->members[EXACT] || node->members[MULTI_LEVEL] || node->plus || node->literal_count;
}

static void prune(struct mqtt_filters *filters, struct mqtt_filter_node *node) {
    while (node->parent && !has_members_or_children(node)) {
        struct mqtt_filter_node *parent = node->parent;
        if (parent->plus == node)
            parent->plus = NULL;
        else
            unlink_literal(filters, node);
        filters->memory_bytes -= rt_resident_size(node_size(node->size));
        rt_free(node);
        node = parent;
    }
}

// Frees the node and its descendants, up to the ones that are in the table.
static void free_branch(struct mqtt_filter_node *node) {
    if (node) node->next = NULL;
    while (node) {
        struct mqtt_filter_node *const children[] = {node->plus, only_literal_child(node)};
        struct mqtt_filter_node *rest = node->next;
        for (size_t i = 0; i < 2; i++) {
            if (!children[i]) continue;
            children[i]->next = rest;
            rest = children[i];
        }
        rt_free(node);
        node = rest;
    }
}

void mqtt_filters_init(struct mqtt_filters *filters, uint64_t seed) {
    *filters = (struct mqtt_filters){.seed = seed};
}

void mqtt_filters_fini(struct mqtt_filters *filters) {
    for (size_t i = 0; i < filters->bucket_count; i++) {
        for (struct mqtt_filter_node *node = filters->buckets[i], *next; node; node = next) {
            next = node->next;
            free_branch(node);
        }
    }
    free_branch(filters->root);
    rt_free((void *)filters->buckets);
    mqtt_filters_init(filters, filters->seed);
}

// MEMBERS

static enum ending filter_ending_of(struct rt_bytes text) {
    return text.size && text.data[text.size - 1] == '#' ? MULTI_LEVEL : EXACT;
}

static bool next_node_level(struct proto_mqtt_levels *levels, struct rt_bytes *level) {
    return proto_mqtt_next_level(levels, level) && !proto_mqtt_level_is(*level, '#');
}

size_t mqtt_filter_bytes_max(struct rt_bytes text) {
    size_t level_bytes = rt_resident_size(node_size(1)) + 2 * sizeof(void *);
    return proto_mqtt_level_count(text) * level_bytes + rt_resident_size(text.size);
}

void mqtt_filters_add(struct mqtt_filters *filters, struct rt_bytes text,
                      struct mqtt_filter_member *member) {
    struct mqtt_filter_node *node = filters->root;
    if (!node) node = add_node(filters, NULL, RT_BYTES(NULL, 0));
    struct proto_mqtt_levels levels = {.rest = text};
    for (struct rt_bytes level; next_node_level(&levels, &level);) {
        struct mqtt_filter_node *child = find_child(filters, node, level);
        node = child ? child : add_node(filters, node, level);
    }
    member->filter = &node->filters[filter_ending_of(text)];
    member->link = &node->members[filter_ending_of(text)];
    member->next = *member->link;
    if (member->next) member->next->link = &member->next;
    *member->link = member;
    filters->member_count++;
}

void mqtt_filters_remove(struct mqtt_filters *filters, struct mqtt_filter_member *member) {
    assert(member->filter && *member->link == member);
    *member->link = member->next;
    if (member->next) member->next->link = member->link;
    prune(filters, node_of(member->filter));
    *member = (struct mqtt_filter_member){0};
    if (--filters->member_count) return;
    assert(!filters->literal_count);
    mqtt_filters_fini(filters);
}

const struct mqtt_filter *mqtt_filters_find(const struct mqtt_filters *filters,
                                            struct rt_bytes text) {
    const struct mqtt_filter_node *node = filters->root;
    struct proto_mqtt_levels levels = {.rest = text};
    for (struct rt_bytes level; node && next_node_level(&levels, &level);)
        node = find_child(filters, node, level);
    return node && node->members[filter_ending_of(text)] ? &node->filters[filter_ending_of(text)]
                                                         : NULL;
}

struct mqtt_filter_member *mqtt_filter_members(const struct mqtt_filter *filter) {
    return node_of(filter)->members[filter->ending];
}

// Writes each level with a slash behind it, from the last to the first.
void mqtt_filter_append_text(const struct mqtt_filter *filter, struct rt_buf *text) {
    size_t size = 0;
    for (const struct mqtt_filter_node *node = node_of(filter); node->parent; node = node->parent)
        size += node->size + 1u;
    rt_buf_reserve(text, size + 1);
    text->size += size;
    uint8_t *at = text->data + text->size;
    for (const struct mqtt_filter_node *node = node_of(filter); node->parent; node = node->parent) {
        *--at = '/';
        at -= node->size;
        memcpy(at, node->text, node->size);
    }
    if (filter->ending == MULTI_LEVEL)
        text->data[text->size++] = '#';
    else
        text->size--;
}

// MATCHING

// Visits the nodes that match the first levels of a name, depth first and the literal child before
// `+`. It needs no stack, because both the trie and the name can be walked backwards.
struct walk {
    const struct mqtt_filters *filters;
    const struct mqtt_filter_node *node;
    struct rt_bytes name;
    size_t at;       // where the level below the node begins; beyond name.size if there is none
    size_t pending;  // children `+` of the node's ancestors that are still to be visited
};

static bool wildcards_may_match(const struct walk *walk, const struct mqtt_filter_node *node) {
    return node->parent || walk->name.data[0] != '$';
}

static const struct mqtt_filter_node *plus_child_of(const struct walk *walk,
                                                    const struct mqtt_filter_node *node) {
    return wildcards_may_match(walk, node) ? node->plus : NULL;
}

static bool descend(struct walk *walk) {
    if (walk->at > walk->name.size) return false;
    struct rt_bytes level = RT_BYTES(walk->name.data + walk->at, walk->name.size - walk->at);
    const uint8_t *slash = memchr(level.data, '/', level.size);
    if (slash) level.size = (size_t)(slash - level.data);
    const struct mqtt_filter_node *literal = find_literal(walk->filters, walk->node, level);
    const struct mqtt_filter_node *plus = plus_child_of(walk, walk->node);
    if (!literal && !plus) return false;
    if (literal && plus) walk->pending++;
    walk->node = literal ? literal : plus;
    walk->at += level.size + 1;
    return true;
}

static bool return_to_pending_plus(struct walk *walk) {
    if (!walk->pending) return false;
    walk->pending--;
    for (;; walk->node = walk->node->parent) {
        assert(walk->node->parent);
        const struct mqtt_filter_node *plus = plus_child_of(walk, walk->node->parent);
        if (plus && plus != walk->node) {
            walk->node = plus;
            return true;
        }
        walk->at--;
        while (walk->at && walk->name.data[walk->at - 1] != '/') walk->at--;
    }
}

size_t mqtt_filters_match(const struct mqtt_filters *filters, struct rt_bytes name,
                          mqtt_filter_match_fn *on_match, void *context) {
    if (!filters->root || !name.size) return 0;
    size_t visits = 0;
    struct walk walk = {.filters = filters, .node = filters->root, .name = name};
    do {
        visits++;
        struct mqtt_filter_member *const *members = walk.node->members;
        if (members[MULTI_LEVEL] && wildcards_may_match(&walk, walk.node))
            on_match(members[MULTI_LEVEL], context);
        if (members[EXACT] && walk.at > name.size) on_match(members[EXACT], context);
    } while (descend(&walk) || return_to_pending_plus(&walk));
    return visits;
}
