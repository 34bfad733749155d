#include "broker/http/stats/stats_merge.h"

#include <string.h>

#include "runtime/digest/siphash.h"

// THE INDEX finds an object's member by key, and a producer or consumer by name. An object or array
// is indexed only when it is first searched, since most never are.

struct slot {
    const struct stats_value *parent;  // NULL: the slot is free
    struct rt_bytes name;
    struct stats_value *value;
};

struct stats_sum {
    struct stats_value *root;
    uint64_t secret;
    struct slot *slots;
    size_t capacity, count;  // The capacity is a power of 2, and at least twice the count.
};

// Returns the slot with this name, or the free one in which it belongs.
static struct slot *slot_find(const struct stats_sum *sum, const struct stats_value *parent,
                              struct rt_bytes name) {
    for (size_t at = rt_siphash(sum->secret, (uintptr_t)parent, name);; at++) {
        struct slot *slot = &sum->slots[at & (sum->capacity - 1)];
        if (!slot->parent || (slot->parent == parent && rt_bytes_equal(slot->name, name)))
            return slot;
    }
}

static void slots_grow(struct stats_sum *sum) {
    enum { CAPACITY_MIN = 512 };
    const struct slot *old = sum->slots;
    const size_t old_capacity = sum->capacity;
    sum->capacity = old_capacity ? 2 * old_capacity : CAPACITY_MIN;
    sum->slots = rt_arena_zero(sum->root->arena, sum->capacity, sizeof(*sum->slots));
    for (size_t i = 0; i < old_capacity; i++) {
        if (old[i].parent) *slot_find(sum, old[i].parent, old[i].name) = old[i];
    }
}

// Of several consumers with one name, the first stays in the index.
static void index_add(struct stats_sum *sum, struct slot added) {
    if (2 * sum->count == sum->capacity) slots_grow(sum);
    struct slot *slot = slot_find(sum, added.parent, added.name);
    if (slot->parent) return;
    *slot = added;
    sum->count++;
}

// Returns the name of a producer or consumer, or NULL. It identifies one client across partitions.
static const struct rt_bytes *producer_or_consumer_name(const struct stats_value *item) {
    if (item->kind != STATS_OBJECT) return NULL;
    stats_each (member, item) {
        if (member->kind == STATS_TEXT &&
            (strcmp(member->key, "producerName") == 0 || strcmp(member->key, "consumerName") == 0))
            return &member->text;
    }
    return NULL;
}

static void item_index(struct stats_sum *sum, const struct stats_value *parent,
                       struct stats_value *item) {
    if (item->key)
        index_add(sum, (struct slot){parent, rt_bytes_of(item->key), item});
    else if (producer_or_consumer_name(item))
        index_add(sum, (struct slot){parent, *producer_or_consumer_name(item), item});
}

static struct stats_value *item_find(struct stats_sum *sum, struct stats_value *parent,
                                     struct rt_bytes name) {
    if (!parent->is_indexed) {
        stats_each (item, parent) item_index(sum, parent, item);
        parent->is_indexed = true;
    }
    return slot_find(sum, parent, name)->value;
}

// NUMBERS. The key decides how they are added.

enum { RULE_UNKNOWN, RULE_SUM, RULE_GREATEST, RULE_EARLIEST };

static bool ends_with_any_case(const char *text, const char *end) {
    size_t size = strlen(text), end_size = strlen(end);
    return size >= end_size && strcasecmp(text + size - end_size, end) == 0;
}

// For timestamps, limits and ids the sum has no meaning, so the greatest value is kept.
static uint8_t merge_rule_of(const char *key) {
    if (ends_with_any_case(key, "timestamp") || strstr(key, "Limit") ||
        ends_with_any_case(key, "Id") || ends_with_any_case(key, "Permits") ||
        strcmp(key, "oldestBacklogMessageAgeSeconds") == 0)
        return RULE_GREATEST;
    return strncmp(key, "earliest", 8) == 0 ? RULE_EARLIEST : RULE_SUM;
}

static bool is_number(const struct stats_value *value) {
    return value && (value->kind == STATS_INTEGER || value->kind == STATS_REAL);
}

static double real_of(const struct stats_value *value) {
    if (!is_number(value)) return 0;
    return value->kind == STATS_REAL ? value->real : (double)value->integer;
}

static void number_add(struct stats_value *into, const struct stats_value *from) {
    if (into->kind == STATS_REAL || from->kind == STATS_REAL) {
        into->real = real_of(into) + real_of(from);
        into->kind = STATS_REAL;
        return;
    }
    const int64_t x = into->integer, y = from->integer;
    if (into->rule == RULE_UNKNOWN) into->rule = merge_rule_of(into->key);
    if (into->rule == RULE_GREATEST)
        into->integer = x > y ? x : y;
    else if (into->rule == RULE_EARLIEST)  // 0: not known
        into->integer = x && (x < y || !y) ? x : y;
    else if (__builtin_add_overflow(x, y, &into->integer))
        into->integer = INT64_MAX;
}

// COPYING what the sum does not have yet

static void item_copy(struct stats_sum *sum, struct stats_value *parent,
                      const struct stats_value *from);

// `into` must still be null.
static void value_copy(struct stats_sum *sum, struct stats_value *into,
                       const struct stats_value *from) {
    into->kind = from->kind;
    if (from->kind == STATS_BOOL) into->is_true = from->is_true;
    if (from->kind == STATS_INTEGER) into->integer = from->integer;
    if (from->kind == STATS_REAL) into->real = from->real;
    if (from->kind == STATS_TEXT) into->text = rt_arena_copy(sum->root->arena, from->text);
    if (from->kind != STATS_OBJECT && from->kind != STATS_ARRAY) return;
    stats_each (item, from) item_copy(sum, into, item);
}

static void item_copy(struct stats_sum *sum, struct stats_value *parent,
                      const struct stats_value *from) {
    struct stats_value *copy = from->has_copied_key ? stats_add_named(parent, from->key, STATS_NULL)
                                                    : stats_add(parent, from->key, STATS_NULL);
    value_copy(sum, copy, from);
    if (parent->is_indexed) item_index(sum, parent, copy);
}

// MERGING

static void object_merge(struct stats_sum *sum, struct stats_value *into,
                         const struct stats_value *from);

static void list_merge(struct stats_sum *sum, struct stats_value *into,
                       const struct stats_value *from) {
    if (!from->first || from->first->kind != STATS_OBJECT) return;
    stats_each (item, from) {
        const struct rt_bytes *name = producer_or_consumer_name(item);
        struct stats_value *same = name ? item_find(sum, into, *name) : NULL;
        if (same)
            object_merge(sum, same, item);
        else
            item_copy(sum, into, item);
    }
}

static void value_merge(struct stats_sum *sum, struct stats_value *into,
                        const struct stats_value *from) {
    if (is_number(into) && is_number(from)) return number_add(into, from);
    if (into->kind == STATS_NULL) return value_copy(sum, into, from);
    if (into->kind != from->kind) return;
    if (into->kind == STATS_OBJECT) object_merge(sum, into, from);
    if (into->kind == STATS_ARRAY) list_merge(sum, into, from);
    if (into->kind == STATS_BOOL) into->is_true |= from->is_true;
}

// Partitions mostly have the same members in the same order, so the index is seldom needed.
static void object_merge(struct stats_sum *sum, struct stats_value *into,
                         const struct stats_value *from) {
    struct stats_value *expected = into->first;
    stats_each (member, from) {
        struct stats_value *same = expected;
        if (!same || (same->key != member->key && strcmp(same->key, member->key) != 0))
            same = item_find(sum, into, rt_bytes_of(member->key));
        if (same) {
            value_merge(sum, same, member);
            expected = same->next;
        } else {
            item_copy(sum, into, member);
        }
    }
}

struct stats_sum *stats_sum_new(struct rt_arena *arena, uint64_t secret) {
    struct stats_sum *sum = rt_arena_alloc(arena, sizeof(*sum));
    *sum = (struct stats_sum){.root = stats_new(arena), .secret = secret};
    slots_grow(sum);
    return sum;
}

void stats_sum_add(struct stats_sum *sum, const struct stats_value *partition) {
    object_merge(sum, sum->root, partition);
}

// MEMBERS THAT ARE NO SUMS

static void average_set(struct stats_value *object) {
    struct stats_value *average = stats_find(object, "averageMsgSize");
    const double messages = real_of(stats_find(object, "msgRateIn"));
    if (!is_number(average)) return;
    average->kind = STATS_REAL;
    average->real = messages > 0 ? real_of(stats_find(object, "msgThroughputIn")) / messages : 0;
}

// Skips offsetJumps: offsets are per partition.
static bool applies_to_whole_topic(void *context, const char *key) {
    (void)context;
    return strcmp(key, "offsetJumps") != 0;
}

struct stats_value *stats_sum_finish(struct stats_sum *sum) {
    const struct stats_value *publishers = stats_find(sum->root, "publishers");
    stats_filter(sum->root, applies_to_whole_topic, NULL);
    average_set(sum->root);
    if (!publishers || publishers->kind != STATS_ARRAY) return sum->root;
    stats_each (publisher, publishers) {
        if (publisher->kind == STATS_OBJECT) average_set(publisher);
    }
    return sum->root;
}
