// Cache of entries that were recently read from ledgers. If a thousand subscriptions catch up at
// the same time, each entry is read from the bookies once.
#include <string.h>

#include "broker/storage/log/managed_internal.h"
#include "broker/storage/log/prefetched.h"

// READ_CACHE_BYTES_MAX limits how far readers of different speed may be apart and still share
// reads.
enum { READ_CACHE_BYTES_MAX = 16 << 20, PINNED_RATIO_MAX = 4 };
// A request to a bookie costs as much as hundreds of small entries. So a fetch that continues
// cached entries is twice as large as the previous fetch, up to this size.
enum { AHEAD_BYTES = 256 << 10 };
// The size limits of a round of prefetched entries. In a larger round, more entries share an
// extent.
enum { ROUND_BYTES_MAX = 16 << 20, ROUND_BYTES_MIN = 256 << 10 };

struct managed_chunk {
    struct rt_list link;
    struct managed_entry *entries;
    uint64_t first;  // ordinal
    unsigned count;
    size_t bytes;
    bool is_used;  // since the last trim
    // A round of prefetched entries (prefetched.h). They are not consecutive, and `first` is 0.
    bool is_round;
};

static struct managed_chunk *chunk_of(struct rt_list *node) {
    return rt_container_of(node, struct managed_chunk, link);
}

static void chunk_free(struct managed_ledger *ledger, struct managed_chunk *chunk) {
    if (ledger->round == chunk) ledger->round = NULL;
    if (ledger->former_round == chunk) ledger->former_round = NULL;
    ledger->read_cache_bytes -= chunk->bytes;
    managed_tail_charge(&ledger->tail, -(ptrdiff_t)chunk->bytes);
    for (unsigned i = 0; i < chunk->count; i++) rt_slice_drop(&chunk->entries[i].payload);
    rt_list_remove(&chunk->link);
    rt_free(chunk->entries);
    rt_free(chunk);
}

void managed_read_cache_clear(struct managed_ledger *ledger, bool spares_used) {
    rt_list_each_safe (node, &ledger->read_cache) {
        struct managed_chunk *chunk = chunk_of(node);
        if (!spares_used || !chunk->is_used)
            chunk_free(ledger, chunk);
        else
            chunk->is_used = false;
    }
}

// With prefetched entries the limit is that of two rounds.
static bool is_cache_too_large(const struct managed_ledger *ledger) {
    if (ledger->round || ledger->former_round)
        return ledger->read_cache_bytes > 2 * ROUND_BYTES_MAX;
    return ledger->read_cache_bytes > READ_CACHE_BYTES_MAX;
}

void managed_read_cache_limit(struct managed_ledger *ledger) {
    while (!rt_list_is_empty(&ledger->read_cache) &&
           (is_cache_too_large(ledger) || !managed_tail_may_cache(&ledger->tail, 0)))
        chunk_free(ledger, chunk_of(ledger->read_cache.next));
}

// Copies as many entries as the reader has asked for.
static void entries_share(struct managed_read *read, const struct managed_entry *entries,
                          unsigned count) {
    size_t size = 0;
    unsigned taken = 0;
    for (; taken < count && taken < read->count_max; taken++) {
        size += entries[taken].payload.size;
        if (taken && read->size_max && size > read->size_max) break;
    }
    read->entries = rt_alloc(taken * sizeof(*entries));
    read->count = taken;
    for (unsigned i = 0; i < taken; i++) {
        read->entries[i] = entries[i];
        read->entries[i].payload = rt_slice_hold(entries[i].payload);
    }
}

bool managed_read_cache_serve(struct managed_read *read) {
    struct managed_ledger *ledger = read->ledger;
    const struct managed_entry *prefetched =
        read->count_max == 1 ? managed_prefetched_find(ledger, read->first) : NULL;
    if (prefetched) entries_share(read, prefetched, 1);
    if (prefetched || !read->is_shared) return prefetched != NULL;
    for (struct rt_list *node = ledger->read_cache.prev; node != &ledger->read_cache;
         node = node->prev) {
        struct managed_chunk *chunk = chunk_of(node);
        uint64_t first = chunk->first;
        if (chunk->is_round || read->first < first || read->first - first >= chunk->count) continue;
        unsigned skipped = (unsigned)(read->first - first);
        entries_share(read, chunk->entries + skipped, chunk->count - skipped);
        chunk->is_used = true;
        // Moves the chunk to the end, since the least recently used chunk is dropped first.
        rt_list_remove(node);
        rt_list_push_back(&ledger->read_cache, node);
        return true;
    }
    return false;
}

unsigned managed_read_cache_plan(const struct managed_ledger *ledger, uint64_t first,
                                 unsigned count) {
    uint64_t gap = UINT64_MAX;
    rt_list_each (node, &ledger->read_cache) {
        const struct managed_chunk *chunk = chunk_of(node);
        if (chunk->first > first && chunk->first - first < gap) gap = chunk->first - first;
        if (chunk->is_round || chunk->first + chunk->count != first) continue;
        size_t ahead = chunk->bytes < AHEAD_BYTES / 2
                           ? 2 * (size_t)chunk->count
                           : (size_t)chunk->count * AHEAD_BYTES / chunk->bytes;
        if (ahead > count) count = (unsigned)ahead;
    }
    return gap < count ? (unsigned)gap : count;
}

// Size of the slabs that hold the entries. Neighbouring entries often share a slab.
static size_t pinned_bytes(const struct managed_chunk *chunk) {
    const struct rt_slab *last = NULL;
    size_t bytes = 0;
    for (unsigned i = 0; i < chunk->count; i++) {
        const struct rt_slice *payload = &chunk->entries[i].payload;
        if (payload->slab != last && payload->slab) bytes += payload->slab->capacity;
        last = payload->slab;
    }
    return bytes;
}

static bool pins_too_much_slab_memory(const struct managed_chunk *chunk, size_t size) {
    return pinned_bytes(chunk) / PINNED_RATIO_MAX > size;
}

// Copies small entries out of large slabs into one of their own.
static void chunk_compact(struct managed_chunk *chunk, size_t size,
                          const struct managed_ledger *ledger) {
    struct rt_loop *loop = ledger->context->loop;
    struct rt_buf all = {0};
    size_t offset = 0;
    rt_buf_reserve(&all, size);
    for (unsigned i = 0; i < chunk->count; i++)
        rt_buf_append(&all, rt_slice_bytes(chunk->entries[i].payload));
    struct rt_slice copy = rt_slice_copy(
        rt_loop_slabs(loop), rt_flight_budget(loop, ledger->options.account), rt_buf_bytes(&all));
    for (unsigned i = 0; i < chunk->count; i++) {
        struct rt_slice *payload = &chunk->entries[i].payload;
        size_t own = payload->size;
        rt_slice_drop(payload);
        *payload = rt_slice_sub(copy, offset, own);
        offset += own;
    }
    rt_slice_drop(&copy);
    rt_buf_fini(&all);
}

void managed_read_cache_put(struct managed_read *read) {
    struct managed_ledger *ledger = read->ledger;
    struct managed_chunk *chunk = RT_NEW(struct managed_chunk);
    size_t size = 0;
    chunk->entries = read->entries;
    chunk->first = read->first;
    chunk->count = read->count;
    chunk->is_used = true;
    for (unsigned i = 0; i < chunk->count; i++) size += chunk->entries[i].payload.size;
    if (pins_too_much_slab_memory(chunk, size)) chunk_compact(chunk, size, ledger);
    if (pinned_bytes(chunk) > size) size = pinned_bytes(chunk);
    chunk->bytes = sizeof(*chunk) + chunk->count * sizeof(chunk->entries[0]) + size;
    ledger->read_cache_bytes += chunk->bytes;
    managed_tail_charge(&ledger->tail, (ptrdiff_t)chunk->bytes);
    rt_list_push_back(&ledger->read_cache, &chunk->link);
    entries_share(read, chunk->entries, chunk->count);
}

// PREFETCHED ENTRIES

// Two rounds have to fit. They may use the memory that the log's read cache holds now.
size_t managed_prefetched_room(const struct managed_ledger *ledger) {
    const size_t own = ledger->read_cache_bytes;
    for (size_t bytes = ROUND_BYTES_MAX; bytes >= ROUND_BYTES_MIN; bytes -= bytes / 4) {
        if (2 * bytes <= own || managed_tail_may_cache(&ledger->tail, 2 * bytes - own))
            return bytes;
    }
    return 0;
}

void managed_prefetched_begin(struct managed_ledger *ledger) {
    if (ledger->former_round) chunk_free(ledger, ledger->former_round);
    ledger->former_round = ledger->round;
    struct managed_chunk *round = ledger->round = RT_NEW(struct managed_chunk);
    round->is_round = round->is_used = true;
    rt_list_push_back(&ledger->read_cache, &round->link);
}

// Appends a copy of the entry, whose payload follows that of the entry before if the slab has room.
// Returns the memory that this takes.
static size_t round_append(struct managed_chunk *round, const struct managed_entry *entry,
                           const struct managed_ledger *ledger) {
    struct rt_loop *loop = ledger->context->loop;
    const struct rt_slice *before = round->count ? &round->entries[round->count - 1].payload : NULL;
    struct rt_slab *slab = before ? before->slab : NULL;
    size_t size = entry->payload.size;
    size_t offset = slab ? (size_t)(before->data - slab->data) + before->size : 0;
    bool is_new = !slab || size > slab->capacity - offset;
    if (is_new) {
        slab = rt_slab_get(rt_loop_slabs(loop), size > RT_SLAB_16K ? size : RT_SLAB_16K,
                           rt_flight_budget(loop, ledger->options.account));
        offset = 0;
    }
    if (size) memcpy(slab->data + offset, entry->payload.data, size);
    round->entries[round->count++] = (struct managed_entry){entry->ordinal, entry->position,
                                                            rt_slice_of_slab(slab, offset, size)};
    size_t bytes = sizeof(*entry) + (is_new ? slab->capacity : 0);
    if (is_new) rt_slab_drop(slab);
    return bytes;
}

bool managed_prefetched_add(struct managed_ledger *ledger, const struct managed_entry *entries,
                            unsigned count) {
    struct managed_chunk *round = ledger->round;
    size_t bytes = 0;
    if (!round) return false;
    round->entries = rt_realloc(round->entries, (round->count + count + 1) * sizeof(*entries));
    for (unsigned i = 0; i < count; i++) bytes += round_append(round, &entries[i], ledger);
    round->bytes += bytes;
    ledger->read_cache_bytes += bytes;
    managed_tail_charge(&ledger->tail, (ptrdiff_t)bytes);
    bool has_room = round->bytes + bytes <= ROUND_BYTES_MAX;  // for as many again
    managed_read_cache_limit(ledger);
    managed_tenant_on_cached(ledger);
    return has_room;
}

static const struct managed_entry *round_find(struct managed_chunk *round, uint64_t ordinal) {
    if (!round) return NULL;
    unsigned low = 0, high = round->count;
    while (low < high) {
        unsigned middle = low + (high - low) / 2;
        if (round->entries[middle].ordinal < ordinal)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == round->count || round->entries[low].ordinal != ordinal) return NULL;
    round->is_used = true;
    return &round->entries[low];
}

const struct managed_entry *managed_prefetched_find(const struct managed_ledger *ledger,
                                                    uint64_t ordinal) {
    const struct managed_entry *entry = round_find(ledger->former_round, ordinal);
    return entry ? entry : round_find(ledger->round, ordinal);
}
