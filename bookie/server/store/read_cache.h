// The read cache: uncompressed extents, evicted in least-recently-used order.
//
// Cached extents of a ledger never overlap, so a hit is always the newest version of an entry. An
// extent that is overlapped by a newer one is not added, or is dropped. A miss does not mean that
// the entry is absent.
//
// The memory of an extent is charged to a budget until its last slice is dropped. The cache evicts
// extents while the budget is over its limit, but keeps a quarter of that limit. If slices could
// take all, each entry of a batch read would load its extent again. Extents may share a slab, which
// counts in full until the last of them has left the cache.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_READ_CACHE_H
#define GEMINGA_BOOKIE_SERVER_STORE_READ_CACHE_H

#include "bookie/server/store/extent.h"
#include "runtime/slab.h"

struct bookie_cached_extent {
    struct rt_list lru;
    struct rt_slab *slab;         // the cache holds a reference
    struct bookie_extent extent;  // borrows from the slab
    struct bookie_cached_slab *use;
    struct bookie_extents_of *owner;
};

struct bookie_read_cache {
    struct rt_budget *budget;
    size_t limit_bytes;
    struct rt_list lru;
    struct bookie_extents_of **buckets;
    size_t bucket_count, ledger_count;
    struct bookie_cached_slab *latest;  // the slab that further extents may share
    size_t bytes;  // charged for the slabs
};

void bookie_read_cache_init(struct bookie_read_cache *cache, struct rt_budget *budget,
                            size_t limit_bytes);
void bookie_read_cache_fini(struct bookie_read_cache *cache);
// Finds the extent that contains the entry, or returns NULL. The result is valid until the cache
// changes.
const struct bookie_cached_extent *bookie_read_cache_find(struct bookie_read_cache *cache,
                                                          int64_t ledger, int64_t entry);
bool bookie_read_cache_covers(const struct bookie_read_cache *cache, int64_t ledger, int64_t first,
                              int64_t last);
// Adds an extent and takes a reference to the slab. Drops the extents that it overlaps.
void bookie_read_cache_add(struct bookie_read_cache *cache, const struct bookie_extent *extent,
                           struct rt_slab *slab);
void bookie_read_cache_drop(struct bookie_read_cache *cache, int64_t ledger);

#endif
