// A compaction run: compacts the files with few live bytes one after the other, lowest percentage
// first. Private to bookie/server/upkeep. Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_UPKEEP_COMPACT_H
#define GEMINGA_BOOKIE_SERVER_UPKEEP_COMPACT_H

#include "bookie/server/upkeep/upkeep.h"

enum bookie_run_kind {
    BOOKIE_RUN_EMPTY,  // files that are less than 1 % live
    BOOKIE_RUN_MINOR,
    BOOKIE_RUN_MAJOR
};

enum { BOOKIE_RUN_FILES = 4096 };  // maximum for one run; the next run continues

// Embedded in its owner; zero-initialised except for `options`, `loop` and `done`.
struct bookie_compactor {
    const struct bookie_upkeep_options *options;
    struct rt_loop *loop;
    void (*done)(struct bookie_compactor *compactor);
    bool is_running;
    bool stops;  // stop after the current file
    enum bookie_run_kind kind;
    uint64_t *files;
    unsigned count, next;
    struct bookie_compact_op op;
    struct rt_timer retirement;  // waits for the flush after which direct files can be compacted
    unsigned retirement_waits;
    bool is_last_pass;
    // Since the start of the bookie.
    uint64_t freed_bytes, freed_dead_bytes;
    // In this run.
    uint64_t run_files, run_freed_bytes, unreadable;
};

void bookie_compactor_start(struct bookie_compactor *compactor, enum bookie_run_kind kind);
void bookie_compactor_stop(struct bookie_compactor *compactor);  // may call `done` at once
void bookie_compactor_fini(struct bookie_compactor *compactor);

#endif
