#include "broker/storage/offload/cache.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

// Limits per store, so that a hanging store cannot take all requests from other stores, or memory
// from producers.
enum { STORE_REQUESTS_MAX = OFFLOAD_REQUESTS_MAX / 2, STORE_BYTES_MAX = 16 << 20 };

enum chunk_state { CHUNK_WAITING, CHUNK_LOADING, CHUNK_COMPLETE, CHUNK_FAILED };

struct offload_chunk {
    struct offload_object *object;
    uint64_t offset;
    size_t size;
    enum chunk_state state;
    struct rt_slice data;
    struct rt_list link;            // of cache->chunks, cache->waiting or cache->ahead
    struct rt_list holds;           // ranges that wait for it
    unsigned users;                 // ranges that hold it
    struct offload_keeper *keeper;  // may be NULL
    struct rt_list kept;            // of keeper->chunks
    struct object_get get;
};

// A range that needs a chunk.
struct offload_hold {
    struct rt_list link;  // of chunk->holds
    struct offload_range *range;
    struct offload_chunk *chunk;
};

void offload_cache_init(struct offload_cache *cache, size_t bytes_max) {
    *cache = (struct offload_cache){.bytes_max = bytes_max};
    rt_list_init(&cache->chunks);
    rt_list_init(&cache->waiting);
    rt_list_init(&cache->ahead);
    rt_list_init(&cache->streams);
}

// CHUNKS

static uint64_t chunk_end(const struct offload_chunk *chunk) {
    return chunk->offset + chunk->size;
}

// Returns the index of the first chunk that ends after the offset, or the chunk count if none does.
static size_t chunk_find(const struct offload_object *object, uint64_t offset) {
    size_t low = 0, high = object->chunk_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (chunk_end(object->chunks[middle]) > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

// Returns the chunk that has the offset. If there is none, returns NULL and cuts `*size` to what a
// new chunk there can cover.
static struct offload_chunk *chunk_at(const struct offload_object *object, uint64_t offset,
                                      size_t *size) {
    size_t at = chunk_find(object, offset);
    uint64_t next = at < object->chunk_count ? object->chunks[at]->offset : object->size;
    assert(offset < object->size);
    if (next <= offset) return object->chunks[at];
    if (*size > object->chunk_size) *size = object->chunk_size;
    if (*size > next - offset) *size = (size_t)(next - offset);
    return NULL;
}

static struct offload_chunk *chunk_new(struct offload_object *object, uint64_t offset,
                                       size_t size) {
    struct offload_chunk *chunk = RT_NEW(struct offload_chunk);
    size_t at = chunk_find(object, offset);
    *chunk = (struct offload_chunk){.object = object, .offset = offset, .size = size};
    rt_list_init(&chunk->holds);
    rt_list_push_back(&object->cache->ahead, &chunk->link);
    if (object->chunk_count == object->chunk_capacity) {
        object->chunk_capacity = 2 * object->chunk_capacity + 4;
        object->chunks =
            rt_realloc(object->chunks, object->chunk_capacity * sizeof(struct offload_chunk *));
    }
    memmove(object->chunks + at + 1, object->chunks + at,
            (object->chunk_count++ - at) * sizeof(struct offload_chunk *));
    object->chunks[at] = chunk;
    return chunk;
}

static void chunk_remove_from_object(const struct offload_chunk *chunk) {
    struct offload_object *object = chunk->object;
    size_t at = chunk_find(object, chunk->offset);
    assert(object->chunks[at] == chunk);
    memmove(object->chunks + at, object->chunks + at + 1,
            (--object->chunk_count - at) * sizeof(struct offload_chunk *));
}

static void chunk_unpin(struct offload_chunk *chunk) {
    chunk->keeper->bytes -= rt_slab_charge_size(chunk->size);
    chunk->object->cache->kept_bytes -= rt_slab_charge_size(chunk->size);
    chunk->keeper = NULL;
    rt_list_remove(&chunk->kept);
}

static void chunk_free(struct offload_chunk *chunk) {
    assert(!chunk->users && !chunk->keeper);
    if (chunk->state != CHUNK_FAILED) chunk_remove_from_object(chunk);
    if (chunk->state == CHUNK_COMPLETE)
        chunk->object->cache->bytes -= rt_slab_charge_size(chunk->size);
    rt_list_remove(&chunk->link);
    rt_slice_drop(&chunk->data);
    rt_free(chunk);
}

static void cache_limit(struct offload_cache *cache) {
    while (cache->bytes > cache->bytes_max && !rt_list_is_empty(&cache->chunks))
        chunk_free(rt_container_of(cache->chunks.next, struct offload_chunk, link));
}

// Caches or frees a chunk that nothing holds and no request loads.
static void chunk_retire_if_unused(struct offload_chunk *chunk) {
    struct offload_cache *cache = chunk->object->cache;
    if (chunk->users || chunk->keeper || chunk->state == CHUNK_LOADING) return;
    if (chunk->state != CHUNK_COMPLETE || chunk->object->closed) return chunk_free(chunk);
    rt_list_push_back(&cache->chunks, &chunk->link);
    cache_limit(cache);
}

static void object_close_if_idle(struct offload_object *object) {
    if (!object->closed || object->loading) return;
    rt_free(object->chunks);
    rt_defer(rt_loop_current(), object->closed);
}

// RANGES

static void range_end(struct offload_range *range) {
    struct offload_hold *holds = range->holds;
    unsigned count = range->hold_count;
    range->done(range, range->err);  // may free the range
    for (unsigned i = 0; i < count; i++) {
        holds[i].chunk->users--;
        chunk_retire_if_unused(holds[i].chunk);
    }
    rt_free(holds);
}

static void on_range_ready(struct rt_task *task) {
    range_end(rt_container_of(task, struct offload_range, task));
}

// REQUESTS

static void requests_start(struct offload_cache *cache);

static rt_err chunk_check(const struct offload_chunk *chunk, struct object_get *get) {
    const struct offload_object *object = chunk->object;
    if (get->object_size == object->size && get->data.size == chunk->size) return RT_OK;
    return rt_why_set(&get->why, RT_ECORRUPT, "%s has %" PRIu64 " bytes instead of %" PRIu64,
                      object->key, get->object_size, object->size);
}

static void on_chunk_loaded(struct object_get *get, rt_err err) {
    struct offload_chunk *chunk = rt_container_of(get, struct offload_chunk, get);
    struct offload_object *object = chunk->object;
    struct offload_cache *cache = object->cache;
    if (!err) err = chunk_check(chunk, get);
    chunk->state = err ? CHUNK_FAILED : CHUNK_COMPLETE;
    if (err) {
        rt_slice_drop(&get->data);
        chunk_remove_from_object(chunk);  // the next read tries again
        if (chunk->keeper) chunk_unpin(chunk);
    } else {
        chunk->data = get->data;
        cache->bytes += rt_slab_charge_size(chunk->size);
        cache->read_bytes += chunk->size;
        if (chunk->offset < object->verified_end && object->verified_begin < chunk_end(chunk))
            object->verified_begin = object->verified_end = 0;
        cache_limit(cache);
    }
    object->loading--;
    unsigned at = 0;
    while (cache->requests[at] != chunk) at++;
    cache->requests[at] = cache->requests[--cache->loading];
    requests_start(cache);
    chunk->users++;  // while ranges end
    while (!rt_list_is_empty(&chunk->holds)) {
        struct offload_hold *hold =
            rt_container_of(rt_list_pop_front(&chunk->holds), struct offload_hold, link);
        struct offload_range *range = hold->range;
        if (err && !range->err) {
            range->err = err;
            range->why = get->why;
        }
        if (--range->missing == 0) range_end(range);
    }
    chunk->users--;
    chunk_retire_if_unused(chunk);
    object_close_if_idle(object);
}

static bool store_is_busy(const struct offload_cache *cache, const struct object_store *store) {
    size_t count = 0, bytes = 0;
    for (unsigned i = 0; i < cache->loading; i++) {
        const struct offload_object *object = cache->requests[i]->object;
        count += object->store == store;
        if (object->store == store) bytes += cache->requests[i]->size;
    }
    return count == STORE_REQUESTS_MAX || bytes >= STORE_BYTES_MAX;
}

static void queue_serve(struct offload_cache *cache, struct rt_list *queue) {
    const struct object_store *busy = NULL;
    rt_list_each_safe (node, queue) {
        struct offload_chunk *chunk = rt_container_of(node, struct offload_chunk, link);
        struct offload_object *object = chunk->object;
        if (cache->loading == OFFLOAD_REQUESTS_MAX) return;
        if (object->store == busy || store_is_busy(cache, object->store)) {
            busy = object->store;
            continue;
        }
        rt_list_remove(node);
        cache->requests[cache->loading++] = chunk;
        object->loading++;
        chunk->state = CHUNK_LOADING;
        chunk->get = (struct object_get){.key = object->key,
                                         .offset = chunk->offset,
                                         .size = chunk->size,
                                         .done = on_chunk_loaded};
        object_get(object->store, &chunk->get);
    }
}

static void requests_start(struct offload_cache *cache) {
    queue_serve(cache, &cache->waiting);
    queue_serve(cache, &cache->ahead);
}

// OBJECTS

void offload_object_open(struct offload_object *object) {
    object->chunks = NULL;
    object->chunk_count = object->chunk_capacity = object->loading = 0;
    object->closed = NULL;
}

void offload_object_close(struct offload_object *object, struct rt_task *closed) {
    for (size_t i = object->chunk_count; i-- > 0;) {
        if (object->chunks[i]->state != CHUNK_LOADING) chunk_free(object->chunks[i]);
    }
    object->closed = closed;
    object_close_if_idle(object);
}

// Copies from chunks that are in memory, to `bytes` unless it is NULL. Returns false if one is
// missing.
static bool range_copy(const struct offload_object *object, uint64_t offset, size_t size,
                       uint8_t *bytes) {
    for (size_t i = chunk_find(object, offset); size > 0; i++) {
        const struct offload_chunk *chunk = i < object->chunk_count ? object->chunks[i] : NULL;
        if (!chunk || chunk->state != CHUNK_COMPLETE || chunk->offset > offset) return false;
        size_t at = (size_t)(offset - chunk->offset);
        size_t part = chunk->size - at < size ? chunk->size - at : size;
        if (bytes) {
            memcpy(bytes, chunk->data.data + at, part);
            bytes += part;
        }
        offset += part;
        size -= part;
    }
    return true;
}

bool offload_object_peek(struct offload_object *object, uint64_t offset, size_t size,
                         uint8_t *bytes) {
    return range_copy(object, offset, size, bytes);
}

bool offload_object_has(struct offload_object *object, uint64_t offset, size_t size,
                        struct rt_slice *bytes) {
    if (!range_copy(object, offset, size, NULL)) return false;
    const struct offload_chunk *chunk = size ? object->chunks[chunk_find(object, offset)] : NULL;
    if (!chunk) {
        *bytes = rt_slice_static(RT_BYTES(NULL, 0));
    } else if (offset + size <= chunk_end(chunk)) {
        *bytes = rt_slice_sub(chunk->data, (size_t)(offset - chunk->offset), size);
    } else {
        struct rt_loop *loop = rt_loop_current();
        struct rt_slab *slab =
            rt_slab_get(rt_loop_slabs(loop), size, &rt_loop_machine(loop)->budget);
        range_copy(object, offset, size, slab->data);
        *bytes = rt_slice_of_slab(slab, 0, size);
        rt_slab_drop(slab);
    }
    return true;
}

// Adds the chunks that the range lacks, and returns how many chunks cover it.
static unsigned range_add_missing_chunks(const struct offload_range *range) {
    unsigned count = 0;
    for (uint64_t at = range->offset, end = at + range->size; at < end; count++) {
        size_t size = (size_t)(end - at);
        const struct offload_chunk *chunk = chunk_at(range->object, at, &size);
        at = chunk_end(chunk ? chunk : chunk_new(range->object, at, size));
    }
    return count;
}

void offload_object_read(struct offload_range *range) {
    struct offload_object *object = range->object;
    range->hold_count = range_add_missing_chunks(range);
    size_t first = chunk_find(object, range->offset);
    range->holds = rt_alloc_zero(range->hold_count, sizeof(struct offload_hold));
    range->missing = 0;
    range->err = RT_OK;
    for (unsigned i = 0; i < range->hold_count; i++) {
        struct offload_chunk *chunk = object->chunks[first + i];
        struct offload_hold *hold = &range->holds[i];
        hold->range = range;
        hold->chunk = chunk;
        rt_list_init(&hold->link);
        if (!chunk->users++) {
            rt_list_remove(&chunk->link);
            if (chunk->state == CHUNK_WAITING)
                rt_list_push_back(&object->cache->waiting, &chunk->link);
        }
        if (chunk->state == CHUNK_COMPLETE) continue;
        rt_list_push_back(&chunk->holds, &hold->link);
        range->missing++;
    }
    requests_start(object->cache);
    if (range->missing) return;
    rt_task_init(&range->task, on_range_ready, "offload.range");
    rt_defer(rt_loop_current(), &range->task);
}

void offload_range_cancel(struct offload_range *range) {
    if (!range->missing) return;
    for (unsigned i = 0; i < range->hold_count; i++) rt_list_remove(&range->holds[i].link);
    range->missing = 0;
    range->err = rt_why_set(&range->why, RT_ECANCELED, "the topic closes");
    rt_task_init(&range->task, on_range_ready, "offload.range");
    rt_defer(rt_loop_current(), &range->task);
}

// KEEPERS

void offload_keeper_init(struct offload_keeper *keeper, struct offload_object *object) {
    *keeper = (struct offload_keeper){.object = object};
    rt_list_init(&keeper->chunks);
}

bool offload_keeper_extend(struct offload_keeper *keeper, uint64_t *offset, size_t size,
                           bool is_announced) {
    struct offload_cache *cache = keeper->object->cache;
    size_t limit = is_announced ? cache->bytes_max : cache->bytes_max / 4 * 3;
    struct offload_chunk *chunk = chunk_at(keeper->object, *offset, &size);
    if (!chunk || !chunk->keeper) {
        size_t charge = rt_slab_charge_size(chunk ? chunk->size : size);
        if (!rt_share_admits(limit, cache->kept_bytes, keeper->bytes, charge)) return false;
        if (!chunk) chunk = chunk_new(keeper->object, *offset, size);
        if (chunk->state == CHUNK_COMPLETE) rt_list_remove(&chunk->link);
        chunk->keeper = keeper;
        rt_list_push_back(&keeper->chunks, &chunk->kept);
        keeper->bytes += charge;
        cache->kept_bytes += charge;
        if (chunk->state == CHUNK_WAITING) requests_start(cache);
    }
    *offset = chunk_end(chunk);
    return true;
}

void offload_keeper_release(struct offload_keeper *keeper, uint64_t offset) {
    while (!rt_list_is_empty(&keeper->chunks)) {
        struct offload_chunk *chunk =
            rt_container_of(keeper->chunks.next, struct offload_chunk, kept);
        if (chunk_end(chunk) > offset) return;
        chunk_unpin(chunk);
        chunk_retire_if_unused(chunk);
    }
}
