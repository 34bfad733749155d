// Reads the tail of a direct file (direct.h): the batches that the index does not contain yet.
// Blocks; for the start of the store and for command-line tools.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_DIRECT_TAIL_H
#define GEMINGA_BOOKIE_SERVER_STORE_DIRECT_TAIL_H

#include "bookie/server/store/extent_scan.h"

struct bookie_direct_tail {
    struct rt_machine *machine;
    struct rt_kv *kv;
    uint64_t owner;
    // Gets each valid extent, borrowed, in the order of the file. May be NULL. An error ends the
    // walk and is returned.
    rt_err (*each)(struct bookie_direct_tail *tail, const struct bookie_extent *extent,
                   struct rt_why *why);
    // Result: the offset at which a torn or damaged last batch fails verification, or 0 if there is
    // no such batch.
    uint64_t dropped_at;
};

// Reads the tail. Fails with RT_ECORRUPT if it is damaged before its last batch, or before
// `durable_end`, which is 0 if it is not known.
rt_err bookie_direct_tail_read_now(struct bookie_direct_tail *tail, const char *path,
                                   const struct bookie_file_record *record, uint64_t durable_end,
                                   struct rt_why *why);
// Checks whether a file unknown to the index has direct writes newer than `generation`, the index's
// generation. If so, the index has lost data, because a direct file is always indexed before its
// first write.
rt_err bookie_direct_tail_is_newer_now(const struct bookie_direct_tail *tail, const char *path,
                                       uint64_t file, uint64_t generation, bool *is_newer);

#endif
