// One half of the write cache: entries sorted by ledger and id. Their bodies are copied into large
// memory segments, or stay in the memory of the journal, which is then referenced.
//
// All memory of a half counts towards its limit, not only the bodies. Of referenced memory only
// the bodies count; the journal limits the rest. A put that would exceed the limit is refused,
// except for the first one, so an entry larger than the limit can be stored. While a half is
// flushed it is frozen: workers read it, and the loop only looks up entries and marks deleted
// ledgers.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_WRITE_CACHE_H
#define GEMINGA_BOOKIE_SERVER_STORE_WRITE_CACHE_H

#include "bookie/server/store/index.h"
#include "runtime/slab.h"

struct bookie_cached_entry {
    int64_t entry;
    uint32_t segment, offset, size;
    bool is_placed;  // durable in a direct file (direct.h)
};

struct bookie_cached_run;

struct bookie_cached_ledger {
    int64_t id;
    struct bookie_cached_ledger *hash_next;
    size_t place;                     // index in half->ledgers
    struct bookie_cached_run **runs;  // ascending arrays of entries, none of them empty
    uint32_t run_count, run_capacity;
    uint64_t entry_count;
    bool is_dropped;        // deleted while the half was frozen; written only by the loop
    bool is_skipped;        // `is_dropped` when an attempt to flush began, for its worker
    uint32_t span_max;      // largest span of its extents
    uint64_t placed_count;  // of its entries
    struct rt_buf placed;   // of struct bookie_location: the extents of the placed entries
};

struct bookie_cache_half {
    struct rt_slab_pool *pool;
    struct rt_budget *budget;  // charged for the segments
    size_t limit_bytes, used_bytes, segment_bytes;
    // Part of used_bytes: the first entry above BOOKIE_BULK_BYTES, which takes no room from others.
    // Further ones leave a quarter of the limit.
    size_t large_bytes;
    struct rt_slab **segments;
    size_t segment_count, segment_capacity;
    size_t open_segment, open_used;  // segment and offset for the next body that is copied
    size_t open_left;                // room there
    struct rt_slab **spares;         // unused segments from the last flush
    size_t spare_count;
    struct bookie_cached_ledger **buckets;
    size_t bucket_count;
    struct bookie_cached_ledger **ledgers;  // unsorted until bookie_cache_sort()
    size_t ledger_count, ledger_capacity;
    uint64_t entry_count;
    uint64_t body_bytes;  // of the entries that a flush has to write
    bool is_frozen;
};

void bookie_cache_init(struct bookie_cache_half *half, struct rt_slab_pool *pool,
                       struct rt_budget *budget, size_t limit_bytes);
// Frees all memory and ends the frozen state.
void bookie_cache_clear(struct bookie_cache_half *half);
// Like bookie_cache_clear(), but keeps segments for reuse if no slice references them, because the
// kernel has to zero each page of new memory. Frees spare segments that were not needed since the
// last flush.
void bookie_cache_clear_keeping(struct bookie_cache_half *half);
void bookie_cache_spares_move(struct bookie_cache_half *from, struct bookie_cache_half *to);
void bookie_cache_spares_drop(struct bookie_cache_half *half);
// Not included in used_bytes.
size_t bookie_cache_spare_bytes(const struct bookie_cache_half *half);
bool bookie_cache_is_empty(const struct bookie_cache_half *half);

// Whether the next put, of a body of this size, will succeed.
bool bookie_cache_has_room(const struct bookie_cache_half *half, int64_t ledger, size_t size);
// Adds or replaces an entry, and holds the slab of its body. There must be room.
void bookie_cache_put_shared(struct bookie_cache_half *half, int64_t ledger, int64_t entry,
                             struct rt_slice body);
// Adds or replaces an entry, whose body is the parts in a row. Returns false if there is no room;
// nothing was changed then.
[[nodiscard]]
bool bookie_cache_put(struct bookie_cache_half *half, int64_t ledger, int64_t entry,
                      const struct rt_bytes *parts, unsigned part_count);
// Returns NULL if the ledger has no entries here or was deleted.
struct bookie_cached_ledger *bookie_cache_ledger(const struct bookie_cache_half *half, int64_t id);
const struct bookie_cached_entry *bookie_cache_find(const struct bookie_cached_ledger *ledger,
                                                    int64_t entry);
struct rt_bytes bookie_cache_body(const struct bookie_cache_half *half,
                                  const struct bookie_cached_entry *entry);
int64_t bookie_cache_last(const struct bookie_cached_ledger *ledger);
void bookie_cache_drop(struct bookie_cache_half *half, int64_t ledger);
// Marks the entries of a durable extent as placed if their bodies are still these, and keeps the
// location for the flush. No worker may be reading the half.
void bookie_cache_place(struct bookie_cache_half *half, const struct bookie_location *location,
                        const struct bookie_extent_item *items);
bool bookie_cache_has_unplaced(const struct bookie_cache_half *half);

// Sorts the ledgers by id. Only for a frozen half.
void bookie_cache_sort(struct bookie_cache_half *half);

// Iterates over the entries of a ledger in ascending order.
struct bookie_cache_cursor {
    const struct bookie_cached_ledger *ledger;
    uint32_t run, at;
};
// Returns NULL at the end.
const struct bookie_cached_entry *bookie_cache_next(struct bookie_cache_cursor *cursor);

#endif
