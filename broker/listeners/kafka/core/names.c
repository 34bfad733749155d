#include "broker/listeners/kafka/core/names.h"

#include <ctype.h>

#include "broker/names/kafka.h"

enum { LOCAL_NAME_MAX = 249 };

bool kafka_topic_name_is_legal(struct rt_bytes local) {
    if (local.size > LOCAL_NAME_MAX || rt_bytes_starts_with(RT_BYTES_LITERAL(".."), local))
        return false;
    for (size_t i = 0; i < local.size; i++) {
        uint8_t c = local.data[i];
        if (!isalnum(c) && c != '.' && c != '_' && c != '-') return false;
    }
    return true;
}

bool kafka_topic_name_resolve(const char *space, struct rt_bytes given, struct rt_arena *arena,
                              struct broker_name *name) {
    if (!given.size || given.size > BROKER_NAME_MAX || memchr(given.data, 0, given.size))
        return false;
    bool has_space = memchr(given.data, '/', given.size) != NULL;
    if (!has_space && strlen(space) + given.size > BROKER_NAME_MAX) return false;
    char *full = rt_arena_print(arena, "persistent://%s%s%.*s", has_space ? "" : space,
                                has_space ? "" : "/", (int)given.size, (const char *)given.data);
    if (broker_name_parse(rt_bytes_of(full), name) || !kafka_topic_name_is_legal(name->local) ||
        broker_namespace_cluster(name->space).size || broker_name_is_system(name))
        return false;
    broker_kafka_name_escape(full, name->full.size);
    name->partition = -1;
    return true;
}

bool kafka_namespace_is_legal(struct rt_bytes space) {
    struct rt_arena arena = {0};
    struct broker_name name;
    bool is_legal = broker_label_is_valid(space) &&
                    kafka_topic_name_resolve(rt_arena_text(&arena, space), RT_BYTES_LITERAL("t"),
                                             &arena, &name);
    rt_arena_fini(&arena);
    return is_legal;
}
