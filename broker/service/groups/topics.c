#include "broker/service/groups/topics.h"

#include "broker/service/groups/groups.h"

void coord_lookup_start(struct coord_groups *groups, struct coord_lookup *lookup) {
    lookup->groups = groups;
    lookup->topics = rt_arena_zero(lookup->arena, lookup->count + 1, sizeof(*lookup->topics));
    groups->protocol.lookup_start(groups, lookup);
}

void coord_lookup_end(struct coord_lookup *lookup) {
    lookup->groups = NULL;
    lookup->done(lookup);
}

void coord_lookup_abandon(struct coord_lookup *lookup) {
    if (lookup->groups) lookup->groups->protocol.lookup_abandon(lookup);
    lookup->groups = NULL;
}

bool coord_topic_has_id(const struct coord_topic *topic, const struct coord_topic_id *id) {
    return topic->presence == COORD_TOPIC_EXISTS && memcmp(&topic->id, id, sizeof(*id)) == 0;
}

struct rt_bytes coord_topic_partition_name(const struct coord_topic *topic, uint32_t partition,
                                           struct rt_arena *arena) {
    if (!topic->is_partitioned) return rt_arena_copy(arena, topic->full);
    return rt_bytes_of(rt_arena_print(arena, "%.*s-partition-%u", (int)topic->full.size,
                                      (const char *)topic->full.data, partition));
}

struct rt_bytes coord_offset_topic_name(const char *space, struct rt_bytes given) {
    const struct rt_bytes rest = rt_bytes_skip(given, strlen(space));
    bool is_in_space = rt_bytes_starts_with(given, rt_bytes_of(space)) &&
                       rt_bytes_starts_with(rest, RT_BYTES_LITERAL("/"));
    return is_in_space ? rt_bytes_skip(rest, 1) : given;
}

struct rt_bytes coord_mirror_name(enum broker_mirror_family family, const char *space,
                                  struct rt_bytes group, struct rt_bytes topic,
                                  struct rt_arena *arena) {
    struct rt_buf name = {0};
    rt_buf_append(&name, rt_bytes_of(broker_mirror_traits(family)->prefix));
    if (memchr(topic.data, '/', topic.size)) rt_buf_print(&name, "%s/", space);
    rt_buf_append(&name, group);
    const struct rt_bytes kept = rt_arena_copy(arena, rt_buf_bytes(&name));
    rt_buf_fini(&name);
    return kept;
}
