// Java properties in the environment, which ZooKeeper's start scripts pass to Java.
#include <stdlib.h>
#include <string.h>

#include "meta/server/node/zoo_config.h"

static const char *const variables[] = {
    "SERVER_JVMFLAGS=", "JVMFLAGS=", "OPTS=", "PULSAR_EXTRA_OPTS="};

static bool starts_with(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

// Returns the key as in zoo.cfg, or NULL if the property is not for the server.
static const char *key_of(const char *property) {
    static const char prefix[] = "zookeeper.";
    static const char *const others[] = {"jute.maxbuffer=", "readonlymode.enabled=", "znode.",
                                         "java.security.auth.login.config="};
    if (starts_with(property, prefix)) return property + strlen(prefix);
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (starts_with(property, others[i])) return property;
    }
    return NULL;
}

// Converts hexadecimal numbers (0x...), which Java accepts.
static const char *variable_print(struct rt_arena *arena, const char *key, size_t size) {
    const char *value = (const char *)memchr(key, '=', size) + 1;
    if (strncmp(value, "0x", 2) != 0)
        return rt_arena_print(arena, "PULSAR_PREFIX_%.*s", (int)size, key);
    return rt_arena_print(arena, "PULSAR_PREFIX_%.*s%llu", (int)(value - key), key,
                          strtoull(value, NULL, 16));
}

// Appends the properties of a variable to the list, if it is given. Returns their number.
static size_t properties_collect(const char *flags, const char **list, struct rt_arena *arena) {
    size_t count = 0;
    while (*flags) {
        flags += strspn(flags, " \t\n");
        size_t size = strcspn(flags, " \t\n");
        const char *key = starts_with(flags, "-D") ? key_of(flags + 2) : NULL;
        if (key && memchr(key, '=', size - (size_t)(key - flags))) {
            if (list) list[count] = variable_print(arena, key, size - (size_t)(key - flags));
            count++;
        }
        flags += size;
    }
    return count;
}

static size_t variables_collect(const char *const *environment, const char **list,
                                struct rt_arena *arena) {
    size_t count = 0;
    for (size_t i = 0; environment[i]; i++) {
        for (size_t v = 0; v < sizeof(variables) / sizeof(variables[0]); v++) {
            if (!starts_with(environment[i], variables[v])) continue;
            const char *flags = environment[i] + strlen(variables[v]);
            count += properties_collect(flags, list ? list + count : NULL, arena);
        }
    }
    return count;
}

// Puts properties first, so that Geminga's own variables override them.
const char *const *meta_zoo_environment(const char *const *environment, struct rt_arena *arena) {
    size_t size = 0, count = environment ? variables_collect(environment, NULL, arena) : 0;
    if (count == 0) return environment;
    while (environment[size]) size++;
    const char **list = rt_arena_zero(arena, count + size + 1, sizeof(list[0]));
    variables_collect(environment, list, arena);
    memcpy(list + count, environment, size * sizeof(list[0]));
    return list;
}
