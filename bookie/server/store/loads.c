#include "bookie/server/store/loads.h"

#include <assert.h>

#include "bookie/server/store/compaction.h"
#include "runtime/mem.h"
#include "runtime/span_slab.h"

// More would not keep the workers busier. They would only take new memory instead of that of loads
// that have just ended, and make flushes wait longer for a worker.
enum { SUBMITTED_MAX = 32 };
// A single read from the page cache costs less than the trip to a worker, so several share one.
// A lookup still gives work to eight workers, which a disk needs to be busy.
enum { CHAIN_MAX = BOOKIE_TARGETS_MAX / 8 };
// So do consecutive extents with entries of this size: their reader needs longer for them than one
// worker does.
enum { SMALL_ENTRY_BYTES = 512 };
// So do neighbours in a file, which the kernel fetches together, up to this size.
enum { NEIGHBOURS_BYTES = 512 << 10 };
// A batch read of this size forms spans. A smaller one would wait for the disk too often.
enum { BULK_BYTES = 256 << 10 };
// A smaller span costs more than a copy from the page cache. Larger ones would keep too much memory
// for one entry, and leave too few reads for a disk that works on several at once.
enum { SPAN_BYTES_MIN = 32 << 10, SPAN_BYTES_MAX = 512 << 10 };
// Smaller entries are mostly copied for their readers, who then have to verify the digests anyway.
enum { DIGESTED_ENTRY_BYTES = 4096 };

// With this many trips under way the disk is busy. Further spans of a ledger then share a trip,
// which saves wake-ups.
enum { BUSY_TRIPS = 4 };

struct bookie_span {
    uint64_t offset;  // in the file; like the size and the memory, aligned to pages
    size_t size;
    uint8_t *memory;
    struct rt_slab *slab;
    struct bookie_load *last;
    uint64_t begun_ns;
    struct rt_file *handle, *opened;  // as those of a load, but past the page cache
};

static uint64_t end_of(const struct bookie_location *location) {
    return location->offset + BOOKIE_EXTENT_HEADER + location->stored_size;
}

// READING FROM DISK, on a worker

static rt_err compressed_read(struct rt_file *file, const struct bookie_location *location,
                              size_t size, uint8_t *memory, struct bookie_extent *extent) {
    uint8_t *stored = rt_alloc(size);
    size_t got = 0;
    rt_err err = rt_file_read_now(file, location->offset, stored, size, &got);
    if (!err) err = bookie_extent_open(RT_BYTES(stored, got), memory, extent);
    rt_free(stored);
    return err;
}

static bool head_is(const struct bookie_extent_head *head, const struct bookie_location *location) {
    return head->ledger == location->ledger && head->first == location->first &&
           head->last == location->last && head->generation == location->generation &&
           head->count == location->count && head->plain_size == location->plain_size;
}

rt_err bookie_extent_read_now(struct rt_file *file, const struct bookie_location *location,
                              uint8_t *memory, struct bookie_extent *extent) {
    size_t size = BOOKIE_EXTENT_HEADER + (size_t)location->stored_size, got = 0;
    rt_err err;
    if (location->stored_size < location->plain_size) {
        err = compressed_read(file, location, size, memory, extent);
    } else {
        err = rt_file_read_now(file, location->offset, memory, size, &got);
        if (!err) err = bookie_extent_open(RT_BYTES(memory, got), NULL, extent);
    }
    if (err) return err;
    return head_is(&extent->head, location) ? RT_OK : RT_ECORRUPT;
}

static char *path_of(const struct bookie_load *load) {
    const struct bookie_file_record *record = &load->file->record;
    return bookie_file_path(load->store->dirs[record->dir].path, record->id);
}

// Returns NULL after an error, which is then that of the load.
static struct rt_file *handle_get_now(struct bookie_load *load) {
    struct bookie_store *store = load->store;
    if (load->handle) return load->handle;
    char *path = path_of(load);
    load->err = bookie_file_open_read_now(store->machine, path, store->state.owner,
                                          load->file->record.id, &load->opened);
    rt_free(path);
    // The index names the file, so it must exist.
    if (load->err == RT_ENOTFOUND) load->err = RT_ECORRUPT;
    if (!load->err) load->handle = load->opened;
    return load->handle;
}

static void load_read_now(struct bookie_load *load) {
    struct rt_file *handle = handle_get_now(load);
    if (!handle) return;
    if (load->single < 0)
        load->err = bookie_extent_read_now(handle, &load->location, load->memory, &load->extent);
    else
        bookie_singles_read_now(&load->singles, handle, &load->location);
}

static bool span_has_large_entries(const struct bookie_load *first) {
    size_t count = 0;
    for (const struct bookie_load *at = first; at != first->span->last->chained; at = at->chained)
        count += at->location.count;
    return first->span->size / count >= DIGESTED_ENTRY_BYTES;
}

// Returns whether it has read and verified all extents.
static bool span_read_now(struct bookie_load *first) {
    struct bookie_span *span = first->span;
    if (!handle_get_now(first)) return false;  // it has checked the header of the file
    if (!span->handle) {
        char *path = path_of(first);
        if (!rt_file_open_now(first->store->machine, path, RT_FILE_READ | RT_FILE_DIRECT,
                              &span->handle, NULL))
            span->opened = span->handle;
        rt_free(path);
        if (!span->opened) return false;
    }
    size_t got = 0;
    if (rt_file_read_now(span->handle, span->offset, span->memory, span->size, &got)) return false;
    bool digests_fit = span_has_large_entries(first);
    for (struct bookie_load *load = first; load != span->last->chained; load = load->chained) {
        const struct bookie_location *at = &load->location;
        size_t start = at->offset - span->offset, end = end_of(at) - span->offset;
        struct rt_bytes stored = RT_BYTES(span->memory + start, end - start);
        struct bookie_extent_head head;
        // The header comes first, because its sizes decide how much is written to the memory.
        if (end > got || bookie_extent_head_decode(stored, &head) || !head_is(&head, at))
            return false;
        digests_fit = digests_fit && bookie_extent_open_with_digests(stored, &load->extent);
        if (!digests_fit && bookie_extent_open(stored, load->memory, &load->extent)) return false;
    }
    if (digests_fit) rt_slab_mark_verified(span->slab, span->begun_ns);
    return true;
}

// After any failure of a span, each of its extents is read by itself. So one bad sector fails only
// the extent that it belongs to.
static void chain_run(struct rt_work *work) {
    struct bookie_load *load = rt_container_of(work, struct bookie_load, work);
    for (; load; load = load->chained) {
        if (load->span && span_read_now(load))
            load = load->span->last;
        else
            load_read_now(load);
    }
}

// STARTING AND ENDING A LOAD

static bool damage_is_new(struct bookie_store *store, const struct bookie_location *location) {
    struct bookie_reading *reading = &store->reading;
    unsigned known =
        reading->damaged_count < BOOKIE_DAMAGE_MAX ? reading->damaged_count : BOOKIE_DAMAGE_MAX;
    for (unsigned i = 0; i < known; i++) {
        const struct bookie_damaged *damaged = &reading->damaged[i];
        if (damaged->file == location->file && damaged->offset == location->offset) return false;
    }
    reading->damaged[reading->damaged_count++ % BOOKIE_DAMAGE_MAX] =
        (struct bookie_damaged){location->file, location->offset};
    return true;
}

static void damage_report(struct bookie_store *store, const struct bookie_location *location) {
    const struct bookie_damage damage = {.ledger = location->ledger,
                                         .first = location->first,
                                         .last = location->last,
                                         .generation = location->generation,
                                         .offset = location->offset};
    if (store->events->damaged) store->events->damaged(store->events, &damage);
}

// Damage is logged once for each extent. Read errors are logged each time, because the next read
// may succeed.
static void failure_log(const struct bookie_load *load) {
    struct bookie_store *store = load->store;
    const struct bookie_location *location = &load->location;
    bool is_damage = load->err == RT_ECORRUPT, is_new = damage_is_new(store, location);
    if (is_new && (is_damage || load->err == RT_EIO)) damage_report(store, location);
    if (is_damage && !is_new) return;
    if (is_damage) store->stats.corrupt_extents++;
    rt_log_error("store",
                 "extent not read ledger=%lld first=%lld count=%u file=%016llx "
                 "offset=%llu err=%s",
                 (long long)location->ledger, (long long)location->first, location->count,
                 (unsigned long long)location->file, (unsigned long long)location->offset,
                 rt_err_name(load->err));
}

static void load_free(struct bookie_load *load) {
    rt_list_remove(&load->link);
    if (load->slab) rt_slab_drop(load->slab);
    rt_buf_fini(&load->singles.bodies);
    rt_free(load);
}

static void file_unuse(struct bookie_store *store, struct bookie_file *file) {
    assert(file->uses > 0);
    if (--file->uses == 0 && file->is_removed) bookie_files_remove_obsolete(store);
}

static void handle_keep(struct bookie_load *load, struct rt_file *opened, bool is_direct) {
    if (!opened) return;
    struct rt_file *extra =
        bookie_files_give_handle(&load->store->files, load->file, opened, is_direct);
    if (extra) bookie_handle_close_later(load->store, extra);
}

static void load_end(struct bookie_load *load) {
    struct bookie_store *store = load->store;
    handle_keep(load, load->opened, false);
    if (load->span) {
        handle_keep(load, load->span->opened, true);
        rt_slab_drop(load->span->slab);
        rt_free(load->span);
    }
    bookie_files_touch(&store->files, load->file);
    file_unuse(store, load->file);
    store->reading.load_bytes -= load->charge;
    store->stats.disk_reads++;
    if (load->err) {
        failure_log(load);
    } else if (load->single >= 0) {
        store->stats.disk_read_bytes += load->singles.read_bytes;
    } else {
        store->stats.disk_read_bytes += BOOKIE_EXTENT_HEADER + load->location.stored_size;
        if (!load->is_covered) bookie_read_cache_add(&store->read_cache, &load->extent, load->slab);
    }
    rt_list_remove(&load->link);
    bookie_reads_loaded(load);
    load_free(load);
}

static void chain_ran(struct rt_work *work) {
    struct bookie_load *load = rt_container_of(work, struct bookie_load, work), *next;
    struct bookie_store *store = load->store;
    for (; load; load = next) {
        next = load->chained;
        load_end(load);
    }
    store->reading.jobs--;
    store->reading.load_count--;
    bookie_loads_submit(store);
    bookie_store_maybe_close(store);
}

// Returns the first queued load, or NULL if there is none or its memory would exceed the limit.
static struct bookie_load *load_peek(const struct bookie_reading *reading) {
    if (rt_list_is_empty(&reading->queued)) return NULL;
    struct bookie_load *load =
        rt_container_of(reading->queued.next, struct bookie_load, queue_link);
    size_t bytes = reading->load_bytes;
    return bytes == 0 || bytes + load->charge <= reading->load_bytes_max ? load : NULL;
}

static void load_dequeue(struct bookie_load *load) {
    struct bookie_store *store = load->store;
    rt_list_remove(&load->queue_link);
    load->is_queued = false;
    store->reading.load_bytes += load->charge;
    load->handle = load->file->handle;
}

// The slab has room for the header, which is read with an uncompressed payload.
static void slab_give(struct bookie_load *load) {
    struct bookie_store *store = load->store;
    size_t size = BOOKIE_EXTENT_HEADER + (size_t)load->location.plain_size;
    load->slab = rt_slab_get(rt_loop_slabs(store->loop), size, &store->read_budget);
    load->memory = load->slab->data;
}

// SPANS

// A read past the page cache holds the lock of its file, which a direct write would wait for.
static bool gets_adds(const struct bookie_store *store, const struct bookie_file *file) {
    if (bookie_pace_is_idle(&store->pace, rt_loop_now(store->loop))) return false;
    rt_list_each (link, &store->direct.files) {
        if (rt_container_of(link, struct bookie_direct_file, link)->id == file->record.id)
            return true;
    }
    return false;
}

// Extents of a span may have the padding of a page between them.
static bool continues_span(const struct bookie_load *first, const struct bookie_load *last,
                           const struct bookie_load *next) {
    uint64_t end = end_of(&last->location), offset = next->location.offset;
    return offset >= end && offset - end < RT_FILE_ALIGN &&
           end_of(&next->location) - first->location.offset <= SPAN_BYTES_MAX;
}

// Chains the queued loads of the span that begins with `first`. Returns its last load, or NULL if
// it would be too small. The extents of a ledger may alternate between two files, so loads of other
// files are passed over.
static struct bookie_load *span_find(struct bookie_load *first) {
    const struct bookie_reading *reading = &first->store->reading;
    if (!first->is_bulk || gets_adds(first->store, first->file)) return NULL;
    struct bookie_load *last = first;
    size_t bytes = reading->load_bytes + first->charge;
    for (struct rt_list *link = first->queue_link.next; link != &reading->queued;
         link = link->next) {
        struct bookie_load *next = rt_container_of(link, struct bookie_load, queue_link);
        if (next->reads != first->reads || !next->is_bulk) break;
        if (next->file != first->file) continue;
        bytes += next->charge;
        if (bytes > reading->load_bytes_max || !continues_span(first, last, next)) break;
        last = last->chained = next;
    }
    if (end_of(&last->location) - first->location.offset >= SPAN_BYTES_MIN) return last;
    for (struct bookie_load *load = first, *next; load; load = next) {
        next = load->chained;
        load->chained = NULL;
    }
    return NULL;
}

static struct bookie_span *span_new(const struct bookie_load *first, struct bookie_load *last) {
    struct bookie_store *store = first->store;
    struct bookie_span *span = RT_NEW(struct bookie_span);
    const size_t page = RT_FILE_ALIGN;
    span->offset = first->location.offset / page * page;
    span->size = (end_of(&last->location) - span->offset + page - 1) / page * page;
    span->slab = rt_slab_get_span(rt_loop_slabs(store->loop), span->size + page);
    rt_slab_recharge(span->slab, NULL, &store->read_budget);
    span->memory = span->slab->data + -(uintptr_t)span->slab->data % page;
    span->last = last;
    span->begun_ns = rt_loop_now(store->loop);
    span->handle = first->file->direct_handle;
    return span;
}

// An uncompressed extent stays where the span has put it, and is charged for its part of the slab.
static void span_begin(struct bookie_load *first, struct bookie_load *last) {
    struct bookie_span *span = first->span = span_new(first, last);
    size_t begin = 0;
    for (struct bookie_load *load = first; load; load = load->chained) {
        const struct bookie_location *at = &load->location;
        size_t end = load == last ? span->slab->capacity : end_of(at) - span->offset;
        if (at->stored_size < at->plain_size) {
            slab_give(load);
        } else {
            load->slab = rt_slab_hold(span->slab);
            load->memory = span->memory + (at->offset - span->offset);
            load->charge = end - begin;
        }
        begin = end;
        load_dequeue(load);
    }
}

// CHAINS: the loads of one trip to a worker

static bool shares_trip(const struct bookie_load *load) {
    return load->single >= 0 ||
           load->location.plain_size <= (uint64_t)load->location.count * SMALL_ENTRY_BYTES;
}

static bool is_neighbour(const struct bookie_location *last, const struct bookie_location *next) {
    return next->file == last->file && next->offset == end_of(last);
}

static bool may_follow(const struct bookie_load *first, const struct bookie_load *last,
                       const struct bookie_load *next, size_t bytes) {
    if (last->single >= 0 || next->single >= 0) return last->single >= 0 && next->single >= 0;
    if (next->reads != last->reads || next->location.first - 1 != last->location.last) return false;
    return (shares_trip(first) && shares_trip(next)) ||
           (is_neighbour(&last->location, &next->location) &&
            bytes + next->location.plain_size <= NEIGHBOURS_BYTES);
}

static void plain_chain(struct bookie_load *first) {
    struct bookie_store *store = first->store;
    struct bookie_load *last = first;
    load_dequeue(first);
    size_t bytes = first->location.plain_size;
    for (unsigned count = 1; count < CHAIN_MAX; count++) {
        struct bookie_load *next = load_peek(&store->reading);
        if (!next || !may_follow(first, last, next, bytes)) break;
        bytes += next->location.plain_size;
        load_dequeue(next);
        last = last->chained = next;
    }
    for (struct bookie_load *load = first; load; load = load->chained) {
        if (load->single < 0) slab_give(load);
    }
}

// Returns false if no span begins with this load.
static bool spans_chain(struct bookie_load *first) {
    const struct bookie_reading *reading = &first->store->reading;
    struct bookie_load *last = NULL;
    for (struct bookie_load *next = first; next && next->reads == first->reads;) {
        struct bookie_load *end = span_find(next);
        if (!end) break;
        span_begin(next, end);
        if (last) last->chained = next;
        last = end;
        next = reading->load_count >= BUSY_TRIPS ? load_peek(reading) : NULL;
    }
    return last != NULL;
}

static void chain_submit(struct bookie_load *first) {
    struct bookie_store *store = first->store;
    if (!spans_chain(first)) plain_chain(first);
    store->reading.jobs++;
    store->reading.load_count++;
    rt_work_submit(&first->work, store->loop, chain_run, chain_ran, "store.read");
}

void bookie_loads_submit(struct bookie_store *store) {
    while (store->reading.load_count < SUBMITTED_MAX) {
        struct bookie_load *load = load_peek(&store->reading);
        if (!load) return;
        chain_submit(load);
    }
}

rt_err bookie_load_start(struct bookie_reads *reads, const struct bookie_location *location,
                         bool is_covered, int64_t single, struct bookie_load **started) {
    struct bookie_store *store = reads->store;
    struct bookie_file *file = bookie_files_find(&store->files, location->file);
    if (!file) return store->files.removals == reads->removals ? RT_ECORRUPT : RT_EAGAIN;
    struct bookie_load *load = RT_NEW(struct bookie_load);
    load->store = store;
    load->reads = reads;
    load->location = *location;
    load->is_covered = is_covered;
    load->single = single;
    if (single >= 0) (void)bookie_singles_add(&load->singles, single);
    load->is_bulk = single < 0 && reads->batch_bytes >= BULK_BYTES;
    load->file = file;
    load->charge = rt_slab_charge_size(BOOKIE_EXTENT_HEADER + (size_t)location->plain_size);
    file->uses++;
    rt_list_init(&load->ops);
    rt_list_push_back(&reads->loads, &load->link);
    load->is_queued = true;
    rt_list_push_back(&store->reading.queued, &load->queue_link);
    *started = load;
    return RT_OK;
}
