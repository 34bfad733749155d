// Lists the live extents of a damaged ledger file from the index, because a walk through the file
// can miss extents after damage. This has to search all extents of the index, so it is done in
// steps. Runs on a worker; private to bookie/server/store.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_LIVE_EXTENTS_H
#define GEMINGA_BOOKIE_SERVER_STORE_LIVE_EXTENTS_H

#include "bookie/server/store/index.h"

struct bookie_live_extents {
    struct rt_kv_iter *iter;  // NULL once the search has ended
    uint64_t file;
    struct rt_buf locations;  // of struct bookie_location; sorted by offset after the search
    size_t next;
    bool has_begun;
};

void bookie_live_extents_begin(struct bookie_live_extents *live, struct rt_kv *kv, uint64_t file);
// Returns the next extent, borrowed. Fails with RT_EAGAIN if the search has not ended (call again),
// RT_ENOTFOUND if there are no more, and RT_EIO or RT_ECORRUPT for errors of the index.
rt_err bookie_live_extents_next_now(struct bookie_live_extents *live,
                                    const struct bookie_location **location);
void bookie_live_extents_fini(
    struct bookie_live_extents *live);  // also if bookie_live_extents_begin() was not called

#endif
