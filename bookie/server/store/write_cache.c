// The entries of a ledger are stored in sorted runs of up to RUN_MAX, so an entry that arrives out
// of order moves only a few kilobytes. Nearly all entries are appended at the end.
#include "bookie/server/store/write_cache.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/server/store/extent.h"
#include "runtime/huge_memory.h"
#include "runtime/mem.h"
#include "runtime/prefetch.h"

enum {
    RUN_MIN = 4,
    RUN_MAX = 256,
    SEGMENT_MIN = 16 << 10,
    // With its header a segment is one huge page, which is also a size of the allocator.
    SEGMENT_MAX = RT_HUGE_PAGE - sizeof(struct rt_slab),
    BUCKETS_MIN = 64,
    // Estimated overhead of one heap allocation.
    HEAP_OVERHEAD = 16
};

struct bookie_cached_run {
    uint32_t count, capacity;
    struct bookie_cached_entry entries[];
};

static size_t run_size(uint32_t capacity) {
    return sizeof(struct bookie_cached_run) + capacity * sizeof(struct bookie_cached_entry) +
           HEAP_OVERHEAD;
}

static size_t ledger_size(void) {
    return sizeof(struct bookie_cached_ledger) + sizeof(void *) + 3 * HEAP_OVERHEAD;
}

static size_t segment_size_of(size_t limit_bytes) {
    size_t size = limit_bytes / 16;
    if (size < SEGMENT_MIN) return SEGMENT_MIN;
    return size > SEGMENT_MAX ? SEGMENT_MAX : size;
}

void bookie_cache_init(struct bookie_cache_half *half, struct rt_slab_pool *pool,
                       struct rt_budget *budget, size_t limit_bytes) {
    *half = (struct bookie_cache_half){.pool = pool,
                                       .budget = budget,
                                       .limit_bytes = limit_bytes,
                                       .segment_bytes = segment_size_of(limit_bytes)};
}

static void ledger_free(struct bookie_cached_ledger *ledger) {
    for (uint32_t i = 0; i < ledger->run_count; i++) rt_free(ledger->runs[i]);
    rt_buf_fini(&ledger->placed);
    rt_free(ledger->runs);
    rt_free(ledger);
}

void bookie_cache_spares_drop(struct bookie_cache_half *half) {
    for (size_t i = 0; i < half->spare_count; i++) rt_slab_drop(half->spares[i]);
    rt_free(half->spares);
    half->spares = NULL;
    half->spare_count = 0;
}

void bookie_cache_spares_move(struct bookie_cache_half *from, struct bookie_cache_half *to) {
    bookie_cache_spares_drop(to);
    to->spares = from->spares;
    to->spare_count = from->spare_count;
    from->spares = NULL;
    from->spare_count = 0;
}

size_t bookie_cache_spare_bytes(const struct bookie_cache_half *half) {
    return half->spare_count * rt_slab_charge_size(half->segment_bytes);
}

static bool is_reusable(const struct bookie_cache_half *half, const struct rt_slab *segment) {
    return segment->capacity == half->segment_bytes && !rt_slab_is_shared(segment);
}

void bookie_cache_clear_keeping(struct bookie_cache_half *half) {
    struct bookie_cache_half kept = {.spares = half->segments};
    for (size_t i = 0; i < half->segment_count; i++) {
        struct rt_slab *segment = half->segments[i];
        if (is_reusable(half, segment))
            kept.spares[kept.spare_count++] = segment;
        else
            rt_slab_drop(segment);
    }
    half->segments = NULL;
    half->segment_count = 0;
    bookie_cache_clear(half);
    bookie_cache_spares_move(&kept, half);
}

void bookie_cache_clear(struct bookie_cache_half *half) {
    for (size_t i = 0; i < half->ledger_count; i++) ledger_free(half->ledgers[i]);
    for (size_t i = 0; i < half->segment_count; i++) rt_slab_drop(half->segments[i]);
    bookie_cache_spares_drop(half);
    rt_free(half->ledgers);
    rt_free(half->segments);
    rt_free(half->buckets);
    bookie_cache_init(half, half->pool, half->budget, half->limit_bytes);
}

bool bookie_cache_is_empty(const struct bookie_cache_half *half) {
    return half->ledger_count == 0;
}

// LEDGERS

static size_t bucket_of(const struct bookie_cache_half *half, int64_t id) {
    uint64_t mixed = (uint64_t)id * UINT64_C(0x9e3779b97f4a7c15);
    return (size_t)(mixed >> 32) & (half->bucket_count - 1);
}

static struct bookie_cached_ledger *ledger_find(const struct bookie_cache_half *half, int64_t id) {
    if (half->bucket_count == 0) return NULL;
    struct bookie_cached_ledger *ledger = half->buckets[bucket_of(half, id)];
    while (ledger && ledger->id != id) ledger = ledger->hash_next;
    return ledger;
}

struct bookie_cached_ledger *bookie_cache_ledger(const struct bookie_cache_half *half, int64_t id) {
    struct bookie_cached_ledger *ledger = ledger_find(half, id);
    return ledger && !ledger->is_dropped ? ledger : NULL;
}

static void buckets_grow(struct bookie_cache_half *half) {
    size_t count = half->bucket_count ? half->bucket_count * 2 : BUCKETS_MIN;
    half->used_bytes += (count - half->bucket_count) * sizeof(*half->buckets);
    rt_free(half->buckets);
    half->buckets = rt_alloc_zero(count, sizeof(*half->buckets));
    half->bucket_count = count;
    for (size_t i = 0; i < half->ledger_count; i++) {
        struct bookie_cached_ledger *ledger = half->ledgers[i];
        struct bookie_cached_ledger **bucket = &half->buckets[bucket_of(half, ledger->id)];
        ledger->hash_next = *bucket;
        *bucket = ledger;
    }
}

static struct bookie_cached_ledger *ledger_add(struct bookie_cache_half *half, int64_t id) {
    if (half->ledger_count >= half->bucket_count) buckets_grow(half);
    if (half->ledger_count == half->ledger_capacity) {
        size_t capacity = half->ledger_capacity ? half->ledger_capacity * 2 : BUCKETS_MIN;
        half->used_bytes += (capacity - half->ledger_capacity) * sizeof(*half->ledgers);
        half->ledgers = rt_realloc(half->ledgers, capacity * sizeof(*half->ledgers));
        half->ledger_capacity = capacity;
    }
    struct bookie_cached_ledger *ledger = RT_NEW(struct bookie_cached_ledger);
    ledger->id = id;
    ledger->place = half->ledger_count;
    half->ledgers[half->ledger_count++] = ledger;
    struct bookie_cached_ledger **bucket = &half->buckets[bucket_of(half, id)];
    ledger->hash_next = *bucket;
    *bucket = ledger;
    half->used_bytes += ledger_size();
    return ledger;
}

// The memory of the runs is free at once, the memory of the bodies only after the next flush.
static void ledger_remove(struct bookie_cache_half *half, struct bookie_cached_ledger *ledger) {
    struct bookie_cached_ledger **link = &half->buckets[bucket_of(half, ledger->id)];
    while (*link != ledger) link = &(*link)->hash_next;
    *link = ledger->hash_next;
    half->ledgers[ledger->place] = half->ledgers[--half->ledger_count];
    half->ledgers[ledger->place]->place = ledger->place;
    half->entry_count -= ledger->entry_count;
    half->used_bytes -= ledger_size() + ledger->run_capacity * sizeof(*ledger->runs);
    for (uint32_t i = 0; i < ledger->run_count; i++) {
        half->used_bytes -= run_size(ledger->runs[i]->capacity);
    }
    ledger_free(ledger);
}

void bookie_cache_drop(struct bookie_cache_half *half, int64_t ledger_id) {
    struct bookie_cached_ledger *ledger = ledger_find(half, ledger_id);
    if (!ledger) return;
    if (half->is_frozen) {
        ledger->is_dropped = true;
        return;
    }
    ledger_remove(half, ledger);
    if (bookie_cache_is_empty(half)) bookie_cache_clear(half);
}

static int ledger_compare(const void *a, const void *b) {
    int64_t left = (*(struct bookie_cached_ledger *const *)a)->id;
    int64_t right = (*(struct bookie_cached_ledger *const *)b)->id;
    return left < right ? -1 : left > right;
}

void bookie_cache_sort(struct bookie_cache_half *half) {
    assert(half->is_frozen);
    if (half->ledger_count == 0) return;
    qsort(half->ledgers, half->ledger_count, sizeof(*half->ledgers), ledger_compare);
}

// RUNS

// Returns the run that contains the entry or has to take it: the last one whose first entry is not
// greater.
static uint32_t run_of(const struct bookie_cached_ledger *ledger, int64_t entry) {
    uint32_t low = 0, high = ledger->run_count;
    if (high > 0 && ledger->runs[high - 1]->entries[0].entry <= entry) return high - 1;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (ledger->runs[middle]->entries[0].entry <= entry) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

// Returns the index of the first entry that is not smaller.
static uint32_t place_of(const struct bookie_cached_run *run, int64_t entry) {
    uint32_t low = 0, high = run->count;
    if (run->entries[high - 1].entry < entry) return high;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (run->entries[middle].entry < entry) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct bookie_cached_entry *bookie_cache_find(const struct bookie_cached_ledger *ledger,
                                                    int64_t entry) {
    if (ledger->run_count == 0 || entry < ledger->runs[0]->entries[0].entry) return NULL;
    // Entries without gaps fill their runs, so the id says where one lies.
    uint64_t offset = (uint64_t)(entry - ledger->runs[0]->entries[0].entry);
    const struct bookie_cached_run *run =
        offset / RUN_MAX < ledger->run_count ? ledger->runs[offset / RUN_MAX] : NULL;
    if (run && offset % RUN_MAX < run->count && run->entries[offset % RUN_MAX].entry == entry)
        return &run->entries[offset % RUN_MAX];
    run = ledger->runs[run_of(ledger, entry)];
    uint32_t place = place_of(run, entry);
    if (place == run->count || run->entries[place].entry != entry) return NULL;
    return &run->entries[place];
}

int64_t bookie_cache_last(const struct bookie_cached_ledger *ledger) {
    if (ledger->run_count == 0) return -1;
    const struct bookie_cached_run *run = ledger->runs[ledger->run_count - 1];
    return run->entries[run->count - 1].entry;
}

static struct bookie_cached_run *run_new(struct bookie_cache_half *half, uint32_t capacity) {
    struct bookie_cached_run *run =
        rt_alloc(sizeof(*run) + capacity * sizeof(struct bookie_cached_entry));
    run->count = 0;
    run->capacity = capacity;
    half->used_bytes += run_size(capacity);
    return run;
}

static void run_insert(struct bookie_cache_half *half, struct bookie_cached_ledger *ledger,
                       uint32_t at, struct bookie_cached_run *run) {
    if (ledger->run_count == ledger->run_capacity) {
        uint32_t capacity = ledger->run_capacity ? ledger->run_capacity * 2 : 1;
        half->used_bytes += (capacity - ledger->run_capacity) * sizeof(run);
        ledger->runs = rt_realloc(ledger->runs, capacity * sizeof(run));
        ledger->run_capacity = capacity;
    }
    memmove(&ledger->runs[at + 1], &ledger->runs[at], (ledger->run_count - at) * sizeof(run));
    ledger->runs[at] = run;
    ledger->run_count++;
}

static void run_grow(struct bookie_cache_half *half, struct bookie_cached_run **run) {
    uint32_t capacity = (*run)->capacity * 2;
    half->used_bytes += run_size(capacity) - run_size((*run)->capacity);
    *run = rt_realloc(*run, sizeof(**run) + capacity * sizeof(struct bookie_cached_entry));
    (*run)->capacity = capacity;
}

// Moves the upper half of a full run into a new run, to make room in the middle.
static void run_split(struct bookie_cache_half *half, struct bookie_cached_ledger *ledger,
                      uint32_t at) {
    struct bookie_cached_run *lower = ledger->runs[at], *upper = run_new(half, RUN_MAX);
    upper->count = lower->count / 2;
    lower->count -= upper->count;
    memcpy(upper->entries, &lower->entries[lower->count], upper->count * sizeof(*upper->entries));
    run_insert(half, ledger, at + 1, upper);
}

static void entry_insert(struct bookie_cache_half *half, struct bookie_cached_ledger *ledger,
                         const struct bookie_cached_entry *entry) {
    uint32_t at = 0;
    bool is_behind = entry->entry > bookie_cache_last(ledger);
    if (ledger->run_count == 0) {
        run_insert(half, ledger, 0, run_new(half, RUN_MIN));
    } else {
        at = run_of(ledger, entry->entry);
    }
    struct bookie_cached_run *run = ledger->runs[at];
    if (run->count == RUN_MAX && is_behind) {
        run_insert(half, ledger, ++at, run_new(half, RUN_MIN));
    } else if (run->count == RUN_MAX) {
        run_split(half, ledger, at);
        at = run_of(ledger, entry->entry);
    } else if (run->count == run->capacity) {
        run_grow(half, &ledger->runs[at]);
    }
    run = ledger->runs[at];
    uint32_t place = run->count == 0 ? 0 : place_of(run, entry->entry);
    memmove(&run->entries[place + 1], &run->entries[place],
            (run->count - place) * sizeof(*run->entries));
    run->entries[place] = *entry;
    run->count++;
    ledger->entry_count++;
    half->entry_count++;
}

// BODIES

static bool body_has_place(const struct bookie_cache_half *half, size_t size) {
    return half->open_left > 0 && half->open_left >= size;
}

// A large body gets its own segment, so that the open segment is not wasted.
static size_t segment_for(const struct bookie_cache_half *half, size_t size) {
    return size > half->segment_bytes || size > RT_SLAB_256K ? size : half->segment_bytes;
}

static void segment_push(struct bookie_cache_half *half, struct rt_slab *segment) {
    if (half->segment_count == half->segment_capacity) {
        size_t capacity = half->segment_capacity ? half->segment_capacity * 2 : 16;
        half->used_bytes += (capacity - half->segment_capacity) * sizeof(*half->segments);
        half->segments = rt_realloc(half->segments, capacity * sizeof(*half->segments));
        half->segment_capacity = capacity;
    }
    half->segments[half->segment_count++] = segment;
}

// Under a light load most of the only segment is never touched, so it has small pages.
static struct rt_slab *segment_get(struct bookie_cache_half *half, size_t size) {
    bool is_usual = size == half->segment_bytes;
    if (is_usual && half->spare_count > 0) return half->spares[--half->spare_count];
    if (is_usual && half->used_bytes >= size)
        return rt_slab_get_huge(half->pool, size, half->budget);
    return rt_slab_get(half->pool, size, half->budget);
}

static void segment_add(struct bookie_cache_half *half, size_t size) {
    segment_push(half, segment_get(half, size));
    half->used_bytes += rt_slab_charge_size(size);
}

// Finds memory for the body of the entry, whose size is known.
static void body_place(struct bookie_cache_half *half, struct bookie_cached_entry *entry) {
    if (!body_has_place(half, entry->size)) {
        size_t size = segment_for(half, entry->size);
        segment_add(half, size);
        if (size != half->segment_bytes) {
            entry->segment = (uint32_t)half->segment_count - 1;
            return;
        }
        half->open_segment = half->segment_count - 1;
        half->open_used = 0;
        half->open_left = half->segments[half->open_segment]->capacity;
    }
    entry->segment = (uint32_t)half->open_segment;
    entry->offset = (uint32_t)half->open_used;
    half->open_used += entry->size;
    half->open_left -= entry->size;
}

static void body_copy(struct bookie_cache_half *half, const struct rt_bytes *parts,
                      unsigned part_count, const struct bookie_cached_entry *entry) {
    uint8_t *place = half->segments[entry->segment]->data + entry->offset;
    struct rt_writer w = rt_writer_over(place, entry->size);
    for (unsigned i = 0; i < part_count; i++) rt_write_bytes(&w, parts[i]);
    assert(!rt_writer_failed(&w));
    rt_prefetch_next(place, entry->size, half->open_left);
}

// Uses an upper bound of the memory that a put may allocate: a segment, a ledger, a run, and arrays
// that double.
static bool has_room(const struct bookie_cache_half *half,
                     const struct bookie_cached_ledger *ledger, size_t body_size, bool may_share) {
    size_t need = run_size(RUN_MAX);
    if (!body_has_place(half, body_size))
        need += rt_slab_charge_size(segment_for(half, body_size));
    else if (may_share)
        need += body_size;
    if (half->segment_count == half->segment_capacity)
        need += half->segment_capacity * sizeof(*half->segments);
    if (!ledger) {
        need += ledger_size();
        if (half->ledger_count >= half->bucket_count)
            need += half->bucket_count * sizeof(*half->buckets);
        if (half->ledger_count == half->ledger_capacity)
            need += half->ledger_capacity * sizeof(*half->ledgers);
    } else if (ledger->run_count == ledger->run_capacity) {
        need += ledger->run_capacity * sizeof(*ledger->runs);
    }
    if (body_size > BOOKIE_BULK_BYTES) need += half->limit_bytes / 4;
    return need <= half->limit_bytes &&
           half->used_bytes - half->large_bytes <= half->limit_bytes - need;
}

bool bookie_cache_has_room(const struct bookie_cache_half *half, int64_t ledger, size_t size) {
    return bookie_cache_is_empty(half) || has_room(half, ledger_find(half, ledger), size, true);
}

static void entry_set(struct bookie_cache_half *half, struct bookie_cached_ledger *ledger,
                      const struct bookie_cached_entry *entry) {
    const struct bookie_cached_entry *old = bookie_cache_find(ledger, entry->entry);
    half->body_bytes += entry->size;
    if (old) {
        ledger->placed_count -= old->is_placed;
        // The half is not frozen, so it may be changed.
        *(struct bookie_cached_entry *)(uintptr_t)old = *entry;
    } else {
        entry_insert(half, ledger, entry);
    }
}

void bookie_cache_put_shared(struct bookie_cache_half *half, int64_t ledger_id, int64_t entry,
                             struct rt_slice body) {
    assert(!half->is_frozen && entry >= 0 && body.slab->capacity <= UINT32_MAX);
    struct bookie_cached_ledger *ledger = ledger_find(half, ledger_id);
    if (!ledger) ledger = ledger_add(half, ledger_id);
    if (half->segment_count == 0 || half->segments[half->segment_count - 1] != body.slab)
        segment_push(half, rt_slab_hold(body.slab));
    const struct bookie_cached_entry added = {.entry = entry,
                                              .segment = (uint32_t)half->segment_count - 1,
                                              .offset = (uint32_t)(body.data - body.slab->data),
                                              .size = (uint32_t)body.size};
    half->used_bytes += body.size;
    entry_set(half, ledger, &added);
}

bool bookie_cache_put(struct bookie_cache_half *half, int64_t ledger_id, int64_t entry,
                      const struct rt_bytes *parts, unsigned part_count) {
    size_t size = 0;
    for (unsigned i = 0; i < part_count; i++) size += parts[i].size;
    assert(!half->is_frozen && entry >= 0 && size <= UINT32_MAX);
    struct bookie_cached_ledger *ledger = ledger_find(half, ledger_id);
    if (size > BOOKIE_BULK_BYTES && !half->large_bytes)
        half->large_bytes = rt_slab_charge_size(size);
    else if (!bookie_cache_is_empty(half) && !has_room(half, ledger, size, false))
        return false;
    if (!ledger) ledger = ledger_add(half, ledger_id);
    struct bookie_cached_entry added = {.entry = entry, .size = (uint32_t)size};
    body_place(half, &added);
    body_copy(half, parts, part_count, &added);
    entry_set(half, ledger, &added);
    return true;
}

static bool entry_place(struct bookie_cache_half *half, struct bookie_cached_ledger *ledger,
                        const struct bookie_extent_item *item) {
    const struct bookie_cached_entry *entry = bookie_cache_find(ledger, item->entry);
    if (!entry || entry->size != item->body.size) return false;
    if (bookie_cache_body(half, entry).data != item->body.data) return false;
    assert(!entry->is_placed);
    ((struct bookie_cached_entry *)(uintptr_t)entry)->is_placed = true;
    ledger->placed_count++;
    half->body_bytes -= entry->size;
    return true;
}

void bookie_cache_place(struct bookie_cache_half *half, const struct bookie_location *location,
                        const struct bookie_extent_item *items) {
    struct bookie_cached_ledger *ledger = bookie_cache_ledger(half, location->ledger);
    bool is_needed = false;
    for (uint32_t i = 0; ledger && i < location->count; i++)
        is_needed |= entry_place(half, ledger, &items[i]);
    if (!is_needed) return;
    uint32_t span = (uint32_t)(location->last - location->first);
    if (span > ledger->span_max) ledger->span_max = span;
    rt_buf_append(&ledger->placed, RT_BYTES(location, sizeof(*location)));
}

bool bookie_cache_has_unplaced(const struct bookie_cache_half *half) {
    for (size_t i = 0; i < half->ledger_count; i++) {
        if (half->ledgers[i]->placed_count < half->ledgers[i]->entry_count) return true;
    }
    return false;
}

struct rt_bytes bookie_cache_body(const struct bookie_cache_half *half,
                                  const struct bookie_cached_entry *entry) {
    return RT_BYTES(half->segments[entry->segment]->data + entry->offset, entry->size);
}

const struct bookie_cached_entry *bookie_cache_next(struct bookie_cache_cursor *cursor) {
    if (cursor->run == cursor->ledger->run_count) return NULL;
    const struct bookie_cached_run *run = cursor->ledger->runs[cursor->run];
    const struct bookie_cached_entry *entry = &run->entries[cursor->at];
    if (++cursor->at == run->count) {
        cursor->run++;
        cursor->at = 0;
    }
    return entry;
}
