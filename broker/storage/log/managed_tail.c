// Cache of the newest entries. Consumers that keep up read from it.
//
// The consumers of a busy topic are often a few megabytes behind, and each entry that they miss
// here has to come back from a bookie. So the cache of such a topic grows to twice their lag, as
// long as a quarter of the loop's memory stays free for other topics. It shrinks again within
// about two seconds (managed_tenant.c).
#include "broker/storage/log/managed_tail.h"

#include <string.h>

#include "broker/storage/log/managed_internal.h"
#include "runtime/prefetch.h"

// An entry is copied if its slab is more than PINNED_RATIO_MAX times as large as the entry, unless
// the entries of this topic fill whole slabs, as those of a busy producer do.
enum { CAPACITY_FIRST = 2, PINNED_RATIO_MAX = 4, UNREAD_COUNT_MAX = 16 };
// A topic without readers caches entries above UNREAD_SMALL_BYTES only while the loop's cache stays
// within 1/UNREAD_SHARE of its limit.
enum { UNREAD_SMALL_BYTES = 4 << 10, UNREAD_SHARE = 16 };
// A topic evicts only its own entries, so topics that are idle for this long free their cache.
enum { IDLE_S = 60 };
// A reader whose lag exceeds LAG_FACTOR_MAX times the usual cache size counts as reading a backlog.
enum { LAG_FACTOR_MAX = 16 };
// A slab for copies is about 1/COPY_SLAB_SHARE of the cache, so that little memory is left unused.
enum { COPY_SLAB_SHARE = 16 };

static struct managed_entry *entry_at(const struct managed_tail *tail, size_t index) {
    return &tail->entries[(tail->first + index) & (tail->capacity - 1)];
}

// Whether the entry is much smaller than its slab. Never true in the smallest slab, where a copy
// would save nothing.
static bool is_much_smaller_than_slab(struct rt_slice payload) {
    return payload.slab && payload.slab->capacity > RT_SLAB_1K &&
           payload.slab->capacity / PINNED_RATIO_MAX > payload.size;
}

// Returns the bytes counted towards the loop's limit. An entry counts as its whole slab, but
// neighbours that share a slab count it once: it is added with the first of them and subtracted
// with the last.
static size_t counted_bytes(struct rt_slice payload, const struct managed_entry *neighbour) {
    if (!payload.slab) return payload.size;
    return neighbour && neighbour->payload.slab == payload.slab ? 0 : payload.slab->capacity;
}

void managed_tail_charge(struct managed_tail *tail, ptrdiff_t more) {
    if (tail->all) tail->all->bytes += (size_t)more;
    if (tail->share) tail->share->bytes += (size_t)more;
}

bool managed_tail_may_cache(const struct managed_tail *tail, size_t more) {
    const struct managed_tails *all = tail->all;
    if (!all) return true;
    if (!tail->share) return all->bytes + more <= all->bytes_max;
    return rt_share_admits(all->bytes_max, all->bytes, tail->share->bytes, more) &&
           managed_cache_share_fits(tail->share, more);
}

static size_t counted_bytes_if_added(const struct managed_tail *tail, struct rt_slice payload) {
    return counted_bytes(payload, tail->count ? entry_at(tail, tail->count - 1) : NULL);
}

static void oldest_drop(struct managed_tail *tail) {
    struct managed_entry *entry = entry_at(tail, 0);
    const struct managed_entry *next = tail->count > 1 ? entry_at(tail, 1) : NULL;
    tail->bytes -= entry->payload.size;
    managed_tail_charge(tail, -(ptrdiff_t)counted_bytes(entry->payload, next));
    rt_slice_drop(&entry->payload);
    tail->first = (tail->first + 1) & (tail->capacity - 1);
    tail->count--;
}

static void capacity_set(struct managed_tail *tail, size_t capacity) {
    struct managed_entry *entries = rt_alloc_zero(capacity, sizeof(*entries));
    for (size_t i = 0; i < tail->count; i++) entries[i] = *entry_at(tail, i);
    rt_free(tail->entries);
    tail->entries = entries;
    tail->capacity = capacity;
    tail->first = 0;
}

static size_t limit_bytes(const struct managed_tail *tail) {
    const struct managed_tails *all = tail->all;
    bool may_grow = !all || all->bytes <= all->bytes_max / 4 * 3;
    return may_grow && tail->lag_bytes > tail->bytes_max ? tail->lag_bytes : tail->bytes_max;
}

static bool has_capacity(const struct managed_tail *tail, struct rt_slice payload) {
    const struct managed_tails *all = tail->all;
    if (tail->is_unread && tail->count >= UNREAD_COUNT_MAX) return false;
    if (tail->is_unread && all && payload.size > UNREAD_SMALL_BYTES &&
        all->bytes + payload.size > all->bytes_max / UNREAD_SHARE)
        return false;
    return tail->bytes + payload.size <= limit_bytes(tail) &&
           managed_tail_may_cache(tail, counted_bytes_if_added(tail, payload));
}

static bool room_make_by_eviction(struct managed_tail *tail, struct rt_slice payload) {
    while (!has_capacity(tail, payload)) {
        size_t size = tail->bytes + payload.size;
        bool is_wanted = !tail->is_unread && (size <= tail->bytes_max || size <= tail->lag_bytes);
        if (is_wanted && tail->share) tail->share->is_short = true;
        if (!tail->count) return false;
        oldest_drop(tail);
    }
    return true;
}

// Tracks how much of each slab this topic's payloads fill, to predict that for the next slab.
static void slab_run_record(struct managed_tail *tail, struct rt_slice payload) {
    struct managed_tail_run *run = &tail->run;
    if (payload.slab != run->slab || payload.data < run->end) {
        tail->has_full_slabs = run->slab && run->bytes >= run->slab_size / 2;
        *run = (struct managed_tail_run){.slab = payload.slab,
                                         .slab_size = payload.slab ? payload.slab->capacity : 0};
    }
    run->bytes += payload.size;
    run->end = payload.data + payload.size;
}

// Copies the payload behind the newest entry, or to a new slab.
static struct rt_slice payload_copy(struct managed_tail *tail, struct rt_slice payload,
                                    struct rt_slab_pool *slabs) {
    struct rt_slab *slab;
    if (!payload.size) return (struct rt_slice){0};
    if (tail->count && payload.size <= tail->copy_room) {
        slab = rt_slab_hold(entry_at(tail, tail->count - 1)->payload.slab);
    } else {
        size_t size = tail->bytes / COPY_SLAB_SHARE;
        if (size > RT_SLAB_256K) size = RT_SLAB_256K;
        slab = rt_slab_get(slabs, size > payload.size ? size : payload.size,
                           tail->share ? tail->share->budget : NULL);
        tail->copy_room = slab->capacity;
    }
    uint8_t *copy = slab->data + slab->capacity - tail->copy_room;
    memcpy(copy, payload.data, payload.size);
    tail->copy_room -= payload.size;
    rt_prefetch_next(copy, payload.size, tail->copy_room);
    return (struct rt_slice){slab, copy, payload.size};
}

void managed_tail_put(struct managed_tail *tail, const struct managed_entry *entry,
                      struct rt_slab_pool *slabs) {
    struct rt_slice payload = entry->payload;
    bool pins = is_much_smaller_than_slab(payload);
    tail->idle_since = 0;
    tail->is_used = true;
    slab_run_record(tail, payload);
    if (tail->has_full_slabs) pins = false;
    if (!pins || !payload.size) tail->copy_room = 0;
    payload = pins ? payload_copy(tail, payload, slabs) : rt_slice_hold(payload);
    if (!room_make_by_eviction(tail, payload)) return rt_slice_drop(&payload);
    managed_tail_charge(tail, (ptrdiff_t)counted_bytes_if_added(tail, payload));
    if (tail->count == tail->capacity)
        capacity_set(tail, tail->capacity ? 2 * tail->capacity : CAPACITY_FIRST);
    struct managed_entry *last = entry_at(tail, tail->count++);
    *last = *entry;
    last->payload = payload;
    tail->bytes += payload.size;
}

const struct managed_entry *managed_tail_find(const struct managed_tail *tail, uint64_t ordinal) {
    if (!tail->count) return NULL;
    uint64_t first = entry_at(tail, 0)->ordinal;
    return ordinal >= first && ordinal - first < tail->count
               ? entry_at(tail, (size_t)(ordinal - first))
               : NULL;
}

bool managed_tail_grow(struct managed_tail *tail, uint64_t ordinal) {
    if (!tail->count) return false;
    uint64_t end = entry_at(tail, 0)->ordinal + tail->count;
    size_t entry_bytes = tail->bytes / tail->count + 1, max = LAG_FACTOR_MAX * tail->bytes_max;
    if (ordinal >= end || end - ordinal > max / entry_bytes) return false;
    size_t wanted = 2 * (size_t)(end - ordinal) * entry_bytes;
    if (wanted > tail->lag_bytes) tail->lag_bytes = wanted < max ? wanted : max;
    return tail->lag_bytes > tail->bytes_max;
}

bool managed_tail_shrink(struct managed_tail *tail) {
    tail->lag_bytes -= tail->lag_bytes / 4;
    while (tail->bytes > limit_bytes(tail)) oldest_drop(tail);
    // Also shrinks the ring buffer: no limit counts it, and for small entries it is as large as
    // their payloads.
    size_t capacity = tail->capacity;
    while (capacity > CAPACITY_FIRST && tail->count <= capacity / 4) capacity /= 2;
    if (capacity < tail->capacity) capacity_set(tail, capacity);
    return tail->lag_bytes > tail->bytes_max;
}

void managed_tail_clear(struct managed_tail *tail) {
    while (tail->count) oldest_drop(tail);
    rt_free(tail->entries);
    tail->entries = NULL;
    tail->first = tail->capacity = 0;
}

void managed_caches_expire(struct managed_ledger *ledger) {
    struct managed_tail *tail = &ledger->tail;
    uint64_t now = rt_loop_now(ledger->context->loop);
    if (!tail->idle_since) tail->idle_since = now;
    if (now - tail->idle_since >= IDLE_S * RT_NS_PER_S) managed_tail_clear(tail);
    managed_read_cache_clear(ledger, true);
}

void managed_tail_fini(struct managed_tail *tail) {
    managed_tail_clear(tail);
    if (tail->is_lagging) rt_list_remove(&tail->lagging);
    *tail = (struct managed_tail){0};
}
