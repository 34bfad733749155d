// Paths of Pulsar's first API. They have no version, use other words for a few resources, and have
// a cluster before the namespace:
//
//     /admin/v2/namespaces/:tenant/:namespace/topics
//     /admin/namespaces/:tenant/:cluster/:namespace/destinations
//
// They have the same handlers as the new paths, and admin_param returns "cluster/namespace" for
// :namespace.
#include <stdio.h>
#include <string.h>

#include "broker/http/call/call.h"

enum { PATTERN_SIZE = 256 };

static void pattern_replace_text(char pattern[PATTERN_SIZE], const char *old, const char *new) {
    char *at = strstr(pattern, old);
    size_t size = strlen(pattern) + 1, old_size = strlen(old), new_size = strlen(new);
    if (!at || size - old_size + new_size > PATTERN_SIZE) return;
    memmove(at + new_size, at + old_size, size - (size_t)(at - pattern) - old_size);
    memcpy(at, new, new_size);
}

static size_t pattern_variants_make(char text[PATTERN_SIZE], const char *word,
                                    const char *const words[2], struct rt_arena *arena,
                                    const char *old[2]) {
    for (size_t i = 0; i < 2; i++) {
        char one[PATTERN_SIZE];
        memcpy(one, text, sizeof(one));
        pattern_replace_text(one, word, words[i]);
        old[i] = rt_arena_text(arena, rt_bytes_of(one));
    }
    return 2;
}

size_t admin_old_paths(const char *pattern, struct rt_arena *arena, const char *old[2]) {
    static const char *const domains[] = {"/persistent/", "/non-persistent/"};
    static const char *const topics[] = {"/destinations", "/topics"};
    static const char own[] = "/admin/v2/", lookup[] = "/lookup/v2/topic/";
    bool is_lookup = strncmp(pattern, lookup, sizeof(lookup) - 1) == 0;
    char text[PATTERN_SIZE] = {0};
    if (!is_lookup && strncmp(pattern, own, sizeof(own) - 1) != 0) return 0;
    snprintf(text, sizeof(text), "%s", pattern);
    if (is_lookup) pattern_replace_text(text, "/topic/", "/destination/");
    pattern_replace_text(text, "/admin/v2/tenants", "/admin/v2/properties");
    pattern_replace_text(text, "/admin/v2/", "/admin/");
    pattern_replace_text(text, "/:tenant/:namespace", "/:tenant/:cluster/:namespace");
    // The domains are written out, because :domain would also match other words, such as v2.
    bool has_domain = !is_lookup && strstr(text, "/:domain/");
    if (has_domain) return pattern_variants_make(text, "/:domain/", domains, arena, old);
    if (strstr(text, "/:namespace/topics"))
        return pattern_variants_make(text, "/topics", topics, arena, old);
    old[0] = rt_arena_text(arena, rt_bytes_of(text));
    return 1;
}

bool admin_path_is_old(const struct admin_call *call) {
    return strstr(rt_http_matched(call->http)->pattern, "/:cluster/:namespace") != NULL;
}
