// Walks BookKeeper's tree of ledger metadata nodes (docs/protocols/bookkeeper.md, 4.2). Does no
// I/O: the caller reads the children of each node.
#ifndef GEMINGA_BOOKIE_SERVER_INTEGRITY_LEDGER_TREE_H
#define GEMINGA_BOOKIE_SERVER_INTEGRITY_LEDGER_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "runtime/arena.h"

enum {
    BOOKIE_LEDGER_DEPTH_MAX = 5,  // levels above a ledger, including the root
    BOOKIE_LEDGER_PATH_SIZE = 64
};

// Returns whether a node with this name can have ledgers below it. Other nodes, like available,
// cookies and idgen, have names that do not consist of digits. Depth 0: children of the root.
bool bookie_ledger_name_is_branch(const char *name, unsigned depth);
// Sorts names by the ledger ids below them: short names first, because ids from 2^31 on have long
// paths.
void bookie_ledger_names_sort(const char **names, size_t count);

// The state of a walk. It keeps the names of one node in each level, never those of all ledgers.
// Zero-initialised; the walk starts with bookie_ledger_walk_enter() for the root.
struct bookie_ledger_walk {
    struct bookie_ledger_level {
        struct rt_arena arena;
        const char *path;  // relative to the root
        const char **names;
        size_t count, at;
    } levels[BOOKIE_LEDGER_DEPTH_MAX + 1];
    unsigned depth;
};
// Adds the children of the node at `path` ("": the root). The names are copied.
void bookie_ledger_walk_enter(struct bookie_ledger_walk *walk, const char *path,
                              const struct rt_bytes *names, size_t count);
enum bookie_ledger_step {
    BOOKIE_LEDGER_WALK_OVER,
    // Call bookie_ledger_walk_enter() with the children of `path`, unless it was deleted.
    BOOKIE_LEDGER_WALK_NAMES,
    BOOKIE_LEDGER_WALK_LEDGER  // `path` is the node of `ledger`
};
enum bookie_ledger_step bookie_ledger_walk_next(struct bookie_ledger_walk *walk,
                                                char path[static BOOKIE_LEDGER_PATH_SIZE],
                                                int64_t *ledger);
void bookie_ledger_walk_fini(struct bookie_ledger_walk *walk);

#endif
