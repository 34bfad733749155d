#include "broker/listeners/kafka/core/sets.h"

#include <stdlib.h>

#include "runtime/sort.h"

// PARTITIONS

static int partition_compare(const void *a, const void *b) {
    const struct kafka_partition_id *left = a, *right = b;
    int order = memcmp(&left->topic, &right->topic, sizeof(left->topic));
    return order ? order : (left->index > right->index) - (left->index < right->index);
}

bool kafka_partitions_have_same_topic(const struct kafka_partition_id *a,
                                      const struct kafka_partition_id *b) {
    return memcmp(&a->topic, &b->topic, sizeof(a->topic)) == 0;
}

struct kafka_partition_set kafka_partition_set_new(size_t capacity, struct rt_arena *arena) {
    return (struct kafka_partition_set){
        .items = rt_arena_zero(arena, capacity, sizeof(struct kafka_partition_id))};
}

void kafka_partition_set_sort(struct kafka_partition_set *set) {
    set->items_count =
        rt_sort_unique(set->items, set->items_count, sizeof(*set->items), partition_compare);
}

const struct kafka_partition_id *kafka_partition_set_find(struct kafka_partition_set set,
                                                          const struct kafka_partition_id *id) {
    if (!set.items_count) return NULL;
    return bsearch(id, set.items, set.items_count, sizeof(*id), partition_compare);
}

bool kafka_partition_set_has(struct kafka_partition_set set, const struct kafka_partition_id *id) {
    return kafka_partition_set_find(set, id) != NULL;
}

size_t kafka_partition_set_count_common(struct kafka_partition_set a,
                                        struct kafka_partition_set b) {
    size_t count = 0;
    for (size_t i = 0; i < a.items_count; i++) count += kafka_partition_set_has(b, &a.items[i]);
    return count;
}

bool kafka_partition_set_equals(struct kafka_partition_set a, struct kafka_partition_set b) {
    return rt_bytes_equal(RT_BYTES(a.items, a.items_count * sizeof(*a.items)),
                          RT_BYTES(b.items, b.items_count * sizeof(*b.items)));
}

struct kafka_partition_set kafka_partition_set_union(struct kafka_partition_set a,
                                                     struct kafka_partition_set b,
                                                     struct rt_arena *arena) {
    struct kafka_partition_set all = kafka_partition_set_new(a.items_count + b.items_count, arena);
    for (size_t i = 0; i < a.items_count; i++) all.items[all.items_count++] = a.items[i];
    for (size_t i = 0; i < b.items_count; i++) all.items[all.items_count++] = b.items[i];
    if (a.items_count && b.items_count) kafka_partition_set_sort(&all);
    return all;
}

struct kafka_partition_set kafka_partition_set_without(struct kafka_partition_set set,
                                                       struct kafka_partition_set removed,
                                                       struct rt_arena *arena) {
    struct kafka_partition_set rest = kafka_partition_set_new(set.items_count, arena);
    for (size_t i = 0; i < set.items_count; i++) {
        if (!kafka_partition_set_has(removed, &set.items[i]))
            rest.items[rest.items_count++] = set.items[i];
    }
    return rest;
}

struct kafka_partition_set kafka_partition_set_from_topics(
    const struct proto_kafka_topic_id_partitions *topics, size_t count, struct rt_arena *arena) {
    if (!topics) return (struct kafka_partition_set){0};
    size_t total = 0;
    for (size_t t = 0; t < count; t++) total += topics[t].partitions_count;
    struct kafka_partition_set set = kafka_partition_set_new(total, arena);
    for (size_t t = 0; t < count; t++) {
        for (size_t i = 0; i < topics[t].partitions_count; i++)
            set.items[set.items_count++] =
                (struct kafka_partition_id){topics[t].topic_id, topics[t].partitions[i]};
    }
    kafka_partition_set_sort(&set);
    return set;
}

struct proto_kafka_topic_id_partitions *kafka_partition_set_to_topics(
    struct kafka_partition_set set, size_t *count, struct rt_arena *arena) {
    struct proto_kafka_topic_id_partitions *topics =
        rt_arena_zero(arena, set.items_count, sizeof(*topics));
    int32_t *indexes = rt_arena_zero(arena, set.items_count, sizeof(*indexes));
    *count = 0;
    for (size_t i = 0; i < set.items_count; i++) {
        if (!i || !kafka_partitions_have_same_topic(&set.items[i - 1], &set.items[i]))
            topics[(*count)++] = (struct proto_kafka_topic_id_partitions){
                .topic_id = set.items[i].topic, .partitions = &indexes[i]};
        indexes[i] = set.items[i].index;
        topics[*count - 1].partitions_count++;
    }
    return topics;
}

// NAMES

struct kafka_name_set kafka_name_set_from(const struct rt_bytes *names, size_t count,
                                          struct rt_arena *arena) {
    if (!names) return (struct kafka_name_set){0};
    struct rt_bytes *items = rt_arena_zero(arena, count, sizeof(*items));
    for (size_t i = 0; i < count; i++) items[i] = rt_arena_copy(arena, names[i]);
    return (struct kafka_name_set){items,
                                   rt_sort_unique(items, count, sizeof(*items), rt_order_bytes)};
}

const struct rt_bytes *kafka_name_set_find(struct kafka_name_set set, struct rt_bytes name) {
    if (!set.items_count) return NULL;
    return bsearch(&name, set.items, set.items_count, sizeof(name), rt_order_bytes);
}

bool kafka_name_set_has(struct kafka_name_set set, struct rt_bytes name) {
    return kafka_name_set_find(set, name) != NULL;
}

bool kafka_name_set_equals(struct kafka_name_set a, struct kafka_name_set b) {
    if (a.items_count != b.items_count) return false;
    for (size_t i = 0; i < a.items_count; i++) {
        if (!rt_bytes_equal(a.items[i], b.items[i])) return false;
    }
    return true;
}
