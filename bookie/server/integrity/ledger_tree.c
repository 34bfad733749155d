#include "bookie/server/integrity/ledger_tree.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/bookkeeper/ledger_metadata.h"

bool bookie_ledger_name_is_branch(const char *name, unsigned depth) {
    size_t size = strspn(name, "0123456789");
    if (size == 0 || name[size] != '\0') return false;
    return depth > 0 ? size == 4 : size == 2 || size == 3;
}

static int name_compare(const void *a, const void *b) {
    const char *left = *(const char *const *)a, *right = *(const char *const *)b;
    size_t left_size = strlen(left), right_size = strlen(right);
    if (left_size != right_size) return left_size < right_size ? -1 : 1;
    return strcmp(left, right);
}

void bookie_ledger_names_sort(const char **names, size_t count) {
    qsort(names, count, sizeof(names[0]), name_compare);
}

// WALKING

void bookie_ledger_walk_enter(struct bookie_ledger_walk *walk, const char *path,
                              const struct rt_bytes *names, size_t count) {
    assert(walk->depth <= BOOKIE_LEDGER_DEPTH_MAX);
    struct bookie_ledger_level *level = &walk->levels[walk->depth++];
    *level = (struct bookie_ledger_level){.count = count};
    level->path = rt_arena_print(&level->arena, "%s", path);
    level->names = rt_arena_zero(&level->arena, count + 1, sizeof(const char *));
    for (size_t i = 0; i < count; i++) level->names[i] = rt_arena_text(&level->arena, names[i]);
    bookie_ledger_names_sort(level->names, count);
}

enum bookie_ledger_step bookie_ledger_walk_next(struct bookie_ledger_walk *walk,
                                                char path[static BOOKIE_LEDGER_PATH_SIZE],
                                                int64_t *ledger) {
    while (walk->depth > 0) {
        struct bookie_ledger_level *level = &walk->levels[walk->depth - 1];
        if (level->at == level->count) {
            rt_arena_fini(&level->arena);
            walk->depth--;
            continue;
        }
        const char *name = level->names[level->at++];
        snprintf(path, BOOKIE_LEDGER_PATH_SIZE, "%s/%.40s", level->path, name);
        if (name[0] == 'L' && proto_ledger_path_parse(rt_bytes_of(path), ledger))
            return BOOKIE_LEDGER_WALK_LEDGER;
        if (bookie_ledger_name_is_branch(name, walk->depth - 1) &&
            walk->depth <= BOOKIE_LEDGER_DEPTH_MAX)
            return BOOKIE_LEDGER_WALK_NAMES;
    }
    return BOOKIE_LEDGER_WALK_OVER;
}

void bookie_ledger_walk_fini(struct bookie_ledger_walk *walk) {
    while (walk->depth > 0) rt_arena_fini(&walk->levels[--walk->depth].arena);
}
