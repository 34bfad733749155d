// Reads of entries: from the caches at once, else an index lookup by a worker, and then a load of
// the extent. Each ledger has one lookup at a time, for up to BOOKIE_TARGETS_MAX entries.
#include <assert.h>
#include <string.h>

#include "bookie/server/store/loads.h"
#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

static void group_go_on(struct bookie_reads *reads);

// READING FROM THE CACHES

// An entry in a cache, valid until that cache changes.
struct hit {
    struct rt_slab *slab;
    struct rt_bytes body;
    uint64_t *counter;
};

static bool half_find(struct bookie_store *store, struct bookie_cache_half *half, int64_t ledger,
                      int64_t entry, struct hit *hit) {
    const struct bookie_cached_ledger *cached = bookie_cache_ledger(half, ledger);
    const struct bookie_cached_entry *found = cached ? bookie_cache_find(cached, entry) : NULL;
    if (!found) return false;
    *hit = (struct hit){half->segments[found->segment], bookie_cache_body(half, found),
                        &store->stats.write_cache_hits};
    return true;
}

// `*extent` is that of the entry before, or NULL. Cached extents do not overlap.
static rt_err hit_find(struct bookie_store *store, const struct bookie_ledger *ledger,
                       int64_t entry, const struct bookie_cached_extent **extent, struct hit *hit) {
    assert(ledger->holds > 0);
    if (entry < 0 || entry > ledger->last_entry) return RT_ENOTFOUND;
    if (half_find(store, bookie_store_active(store), ledger->id, entry, hit)) return RT_OK;
    if (half_find(store, bookie_store_frozen(store), ledger->id, entry, hit)) return RT_OK;
    // This is safe because a flush updates stored_last before it clears the frozen half.
    if (ledger->is_unstored || entry > ledger->stored_last) return RT_ENOTFOUND;
    if (!*extent || entry > (*extent)->extent.head.last)
        *extent = bookie_read_cache_find(&store->read_cache, ledger->id, entry);
    if (!*extent || !bookie_extent_find(&(*extent)->extent, entry, &hit->body)) return RT_EAGAIN;
    hit->slab = (*extent)->slab;
    hit->counter = &store->stats.read_cache_hits;
    return RT_OK;
}

rt_err bookie_store_try_read(struct bookie_store *store, struct bookie_ledger *ledger,
                             int64_t entry, struct rt_slice *body) {
    const struct bookie_cached_extent *extent = NULL;
    struct hit hit;
    *body = (struct rt_slice){0};
    rt_err err = hit_find(store, ledger, entry, &extent, &hit);
    if (err) return err;
    *body = bookie_store_slice(store, hit.slab, hit.body);
    ++*hit.counter;
    return RT_OK;
}

unsigned bookie_store_try_read_small(struct bookie_store *store, struct bookie_ledger *ledger,
                                     int64_t first, unsigned count_max, struct rt_slice *bodies) {
    const struct bookie_cached_extent *extent = NULL;
    struct hit hits[BOOKIE_SMALL_COUNT];
    unsigned count = 0;
    size_t size = 0, offset = 0;
    assert(first >= 0 && count_max <= BOOKIE_SMALL_COUNT);
    while (count < count_max && count <= ledger->last_entry - first &&
           !hit_find(store, ledger, first + count, &extent, &hits[count]) &&
           hits[count].body.size <= BOOKIE_SMALL_BYTES)
        size += hits[count++].body.size;
    if (!count) return 0;
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(store->loop), size, &store->machine->budget);
    for (unsigned i = 0; i < count; offset += hits[i++].body.size) {
        memcpy(slab->data + offset, hits[i].body.data, hits[i].body.size);
        ++*hits[i].counter;
    }
    offset = 0;  // a second pass, since an atomic count would wait for each copy
    for (unsigned i = 0; i < count; offset += hits[i++].body.size)
        bodies[i] = rt_slice_of_slab(slab, offset, hits[i].body.size);
    rt_slab_drop(slab);
    return count;
}

// COMPLETING READS

static void completed_run(struct rt_task *task) {
    struct bookie_reading *reading = rt_container_of(task, struct bookie_reading, completed_task);
    struct bookie_store *store = rt_container_of(reading, struct bookie_store, reading);
    struct rt_list completed;
    reading->is_completing = false;
    rt_list_init(&completed);
    rt_list_splice(&completed, &reading->completed);
    for (struct rt_list *link; (link = rt_list_pop_front(&completed));) {
        struct bookie_read_op *op = rt_container_of(link, struct bookie_read_op, link);
        reading->count--;
        op->done(op, op->err);
    }
    bookie_store_maybe_close(store);
}

// Completes the read in a later turn of the loop, never inside the call that started it.
static void op_complete(struct bookie_store *store, struct bookie_read_op *op, rt_err err) {
    op->err = err;
    op->reads = NULL;
    if (!store->reading.is_completing) rt_defer(store->loop, &store->reading.completed_task);
    store->reading.is_completing = true;
    rt_list_push_back(&store->reading.completed, &op->link);
}

// An entry that was not found on disk may have been put into a cache since.
static void op_not_found(struct bookie_store *store, struct bookie_read_op *op) {
    rt_err err = bookie_store_try_read(store, op->ledger, op->found, &op->body);
    op_complete(store, op, err == RT_EAGAIN ? RT_ENOTFOUND : err);
}

// READS OF ONE LEDGER

static struct bookie_reads *group_of(struct bookie_store *store, struct bookie_ledger *ledger) {
    if (ledger->reads) return ledger->reads;
    struct bookie_reads *reads = RT_NEW(struct bookie_reads);
    reads->store = store;
    reads->ledger = ledger;
    reads->ledger_id = ledger->id;
    rt_list_init(&reads->waiting);
    rt_list_init(&reads->loads);
    rt_list_push_back(&store->reading.groups, &reads->link);
    ledger->reads = reads;
    ledger->holds++;
    return reads;
}

static void group_maybe_free(struct bookie_reads *reads) {
    bool is_idle = rt_list_is_empty(&reads->waiting) && rt_list_is_empty(&reads->loads);
    if (!is_idle || reads->is_looking) return;
    reads->ledger->reads = NULL;
    bookie_ledger_release(reads->store, reads->ledger);
    rt_list_remove(&reads->link);
    rt_free(reads);
}

static struct bookie_load *load_covering(struct bookie_reads *reads,
                                         const struct bookie_read_op *op) {
    rt_list_each (link, &reads->loads) {
        struct bookie_load *load = rt_container_of(link, struct bookie_load, link);
        const struct bookie_location *location = &load->location;
        bool covers = location->first <= op->found && location->last >= op->found;
        if (covers && load->single < 0 && !load->is_covered && location->generation < op->before)
            return load;
    }
    return NULL;
}

// INDEX LOOKUP, on a worker

static rt_err target_look(struct bookie_finder *finder, struct bookie_target *target) {
    rt_err err = bookie_finder_find(finder, target->entry, target->before, &target->location);
    if (err) return err;
    target->is_single = target->is_single && bookie_single_read_is_cheaper(&target->location);
    // Nothing is cached. A compressed extent may still be loaded whole (target_load).
    if (target->is_single && !bookie_location_is_compressed(&target->location)) return RT_OK;
    // The search has seen every extent that overlaps this one.
    target->is_covered = false;
    if (target->before == UINT64_MAX && target->location.first == target->location.last)
        return RT_OK;
    return bookie_finder_is_covered(finder, &target->location, &target->is_covered);
}

static bool is_behind(const struct bookie_location *at, const struct bookie_location *other) {
    return at->first != other->first ? at->first > other->first
                                     : at->generation > other->generation;
}

// Adds the extents that a sequential reader needs next, with one pass over the index. Small ones,
// which direct writes may have left, and those within the size of the request are taken beyond the
// usual count. Returns whether it has seen that no other extent overlaps any of them.
static bool ahead_list(struct bookie_reads *reads, struct bookie_finder *finder,
                       const struct bookie_target *target) {
    enum { USUAL_COUNT = 8, SMALL_BYTES = 16 << 10 };
    struct bookie_location at, last = target->location;
    int64_t reach = target->entry <= INT64_MAX - target->ahead
                        ? target->entry + (int64_t)target->ahead
                        : INT64_MAX;
    int64_t end = -1;  // of all extents so far
    size_t bytes = last.plain_size;
    bool are_apart = true;
    rt_err err = bookie_finder_near(finder, last.first, INT64_MAX, true, &at);
    for (; !err; err = bookie_finder_near(finder, last.first, INT64_MAX, false, &at)) {
        bool follows = is_behind(&at, &target->location);
        if (follows && at.first <= end) are_apart = false;
        if (at.last > end) end = at.last;
        if (!follows) continue;
        bool is_enough = reads->ahead_count >= USUAL_COUNT && last.plain_size > SMALL_BYTES &&
                         bytes >= target->ahead_bytes;
        if (is_enough || reads->ahead_count == BOOKIE_AHEAD_MAX || last.last >= reach ||
            at.first > reach)
            return are_apart;
        reads->ahead[reads->ahead_count++] = (struct bookie_ahead){.location = at};
        bytes += at.plain_size;
        last = at;
    }
    return are_apart && err == RT_ENOTFOUND;
}

// After an error fewer extents are read ahead.
static void ahead_look(struct bookie_reads *reads, struct bookie_finder *finder,
                       const struct bookie_target *target) {
    unsigned first = reads->ahead_count;
    if (first == BOOKIE_AHEAD_MAX || target->location.last - target->entry >= target->ahead ||
        ahead_list(reads, finder, target))
        return;
    for (unsigned i = first; i < reads->ahead_count; i++) {
        struct bookie_ahead *ahead = &reads->ahead[i];
        if (bookie_finder_is_covered(finder, &ahead->location, &ahead->is_covered))
            reads->ahead_count = i;
    }
}

static bool is_batch(const struct bookie_target *target) {
    return !target->err && target->ahead > 1;
}

// Several batch reads may need the same extent. It counts once.
static size_t batch_bytes_sum(const struct bookie_reads *reads) {
    const struct bookie_location *all[BOOKIE_TARGETS_MAX + BOOKIE_AHEAD_MAX];
    unsigned count = 0;
    size_t bytes = 0;
    for (unsigned i = 0; i < reads->target_count; i++) {
        if (is_batch(&reads->targets[i])) all[count++] = &reads->targets[i].location;
    }
    for (unsigned i = 0; i < reads->ahead_count; i++) all[count++] = &reads->ahead[i].location;
    for (unsigned i = 0; i < count; i++) {
        unsigned first = 0;
        while (all[first]->offset != all[i]->offset || all[first]->file != all[i]->file) first++;
        if (first == i) bytes += all[i]->stored_size;
    }
    return bytes;
}

static void look_run(struct rt_work *work) {
    struct bookie_reads *reads = rt_container_of(work, struct bookie_reads, work);
    struct bookie_finder finder;
    bookie_finder_init(&finder, reads->store->kv, NULL, reads->ledger_id, reads->span_max);
    reads->ahead_count = 0;
    for (unsigned i = 0; i < reads->target_count; i++) {
        struct bookie_target *target = &reads->targets[i];
        target->err = target_look(&finder, target);
        if (is_batch(target)) ahead_look(reads, &finder, target);
    }
    reads->batch_bytes = batch_bytes_sum(reads);
    bookie_finder_fini(&finder);
}

static void op_wait(struct bookie_reads *reads, struct bookie_read_op *op) {
    op->reads = reads;
    rt_list_push_back(&reads->waiting, &op->link);
}

static struct bookie_load *load_of(struct bookie_reads *reads,
                                   const struct bookie_location *location) {
    rt_list_each (link, &reads->loads) {
        struct bookie_load *load = rt_container_of(link, struct bookie_load, link);
        if (load->single < 0 && load->location.file == location->file &&
            load->location.offset == location->offset)
            return load;
    }
    return NULL;
}

// Adds the target to a single read of the same compressed extent that has not begun, and returns
// that load, or NULL. It takes the whole extent if the target needs that, or is one too many.
static struct bookie_load *single_join(struct bookie_reads *reads,
                                       const struct bookie_target *target) {
    const struct bookie_location *location = &target->location;
    if (!bookie_location_is_compressed(location)) return NULL;
    rt_list_each (link, &reads->loads) {
        struct bookie_load *load = rt_container_of(link, struct bookie_load, link);
        if (!load->is_queued || load->location.file != location->file ||
            load->location.offset != location->offset)
            continue;
        if (!target->is_single || !bookie_singles_add(&load->singles, target->entry))
            load->single = -1;
        return load;
    }
    return NULL;
}

static void target_load(struct bookie_reads *reads, const struct bookie_target *target) {
    struct bookie_read_op *op = target->op;
    struct bookie_load *load = load_of(reads, &target->location);
    if (!load) load = single_join(reads, target);
    rt_err err = RT_OK;
    int64_t single = target->is_single ? target->entry : -1;
    if (!load && single >= 0 && bookie_location_is_compressed(&target->location) &&
        !bookie_neighbourhoods_record_extent(&reads->store->reading.recent, &target->location))
        single = -1;
    if (!load) err = bookie_load_start(reads, &target->location, target->is_covered, single, &load);
    if (err == RT_EAGAIN) {
        op_wait(reads, op);
    } else if (err) {
        rt_log_error("store",
                     "the index refers to a ledger file that is missing ledger=%lld first=%lld",
                     (long long)target->location.ledger, (long long)target->location.first);
        op_complete(reads->store, op, err);
    } else {
        op->reads = reads;
        rt_list_push_back(&load->ops, &op->link);
    }
}

static void target_looked(struct bookie_reads *reads, const struct bookie_target *target) {
    struct bookie_store *store = reads->store;
    struct bookie_read_op *op = target->op;
    if (!op) return;
    if (reads->is_outdated) {
        op_wait(reads, op);
    } else if (target->err == RT_ENOTFOUND) {
        op_not_found(store, op);
    } else if (target->err) {
        rt_log_error("store", "cannot read the index ledger=%lld entry=%lld err=%s",
                     (long long)reads->ledger_id, (long long)target->entry,
                     rt_err_name(target->err));
        bookie_index_read_failed(store, target->err);
        op_complete(store, op, target->err);
    } else {
        // Another read may have loaded the extent during the lookup.
        rt_err err = bookie_store_try_read(store, op->ledger, op->found, &op->body);
        if (err != RT_EAGAIN && op->before == UINT64_MAX) {
            op_complete(store, op, err);
            return;
        }
        rt_slice_drop(&op->body);
        target_load(reads, target);
    }
}

// The memory of the ledger's loads that `load_bytes` does not count yet.
static size_t queued_bytes(const struct bookie_reads *reads) {
    size_t bytes = 0;
    rt_list_each (link, &reads->loads) {
        const struct bookie_load *load = rt_container_of(link, struct bookie_load, link);
        if (load->is_queued && load->single < 0) bytes += load->charge;
    }
    return bytes;
}

static void ahead_load(struct bookie_reads *reads, const struct bookie_ahead *ahead) {
    struct bookie_store *store = reads->store;
    const struct bookie_location *location = &ahead->location;
    if (ahead->is_covered || load_of(reads, location)) return;
    if (bookie_read_cache_covers(&store->read_cache, reads->ledger_id, location->first,
                                 location->last))
        return;
    size_t charge = rt_slab_charge_size(BOOKIE_EXTENT_HEADER + (size_t)location->plain_size);
    size_t loading = store->reading.load_bytes + queued_bytes(reads);
    if (loading + charge > store->reading.load_bytes_max / 2) return;
    struct bookie_load *load;
    // Read-ahead: an error does not matter.
    RT_IGNORE(bookie_load_start(reads, location, false, -1, &load));
}

static void look_ran(struct rt_work *work) {
    struct bookie_reads *reads = rt_container_of(work, struct bookie_reads, work);
    struct bookie_store *store = reads->store;
    store->reading.jobs--;
    reads->is_looking = false;
    bool was_outdated = reads->is_outdated;
    for (unsigned i = 0; i < reads->target_count; i++) target_looked(reads, &reads->targets[i]);
    reads->is_outdated = false;
    for (unsigned i = 0; i < reads->ahead_count && !was_outdated; i++) {
        ahead_load(reads, &reads->ahead[i]);
    }
    bookie_loads_submit(store);
    group_go_on(reads);
    bookie_store_maybe_close(store);
}

// Adds waiting reads to loads of the same extent, and starts an index lookup for the others.
static void group_go_on(struct bookie_reads *reads) {
    if (reads->is_looking) return;
    struct bookie_store *store = reads->store;
    reads->target_count = 0;
    while (!rt_list_is_empty(&reads->waiting) && reads->target_count < BOOKIE_TARGETS_MAX) {
        struct bookie_read_op *op =
            rt_container_of(rt_list_pop_front(&reads->waiting), struct bookie_read_op, link);
        struct bookie_load *load = load_covering(reads, op);
        if (load) {
            rt_list_push_back(&load->ops, &op->link);
            continue;
        }
        if (reads->ledger->is_unstored) {
            op_not_found(store, op);
            continue;
        }
        rt_list_init(&op->link);
        reads->targets[reads->target_count++] =
            (struct bookie_target){.op = op,
                                   .entry = op->found,
                                   .before = op->before,
                                   .ahead = op->ahead,
                                   .ahead_bytes = op->ahead_bytes,
                                   .is_single = op->is_scattered};
    }
    if (reads->target_count == 0) {
        group_maybe_free(reads);
        return;
    }
    reads->is_looking = true;
    reads->is_outdated = false;
    reads->span_max = reads->ledger->span_max;
    reads->removals = store->files.removals;
    store->reading.jobs++;
    rt_work_submit(&reads->work, store->loop, look_run, look_ran, "store.look");
}

// AFTER A LOAD

static void op_loaded(struct bookie_load *load, struct bookie_read_op *op) {
    struct bookie_store *store = load->store;
    struct rt_bytes body = bookie_singles_find(&load->singles, op->found);
    if (load->err) {
        op_complete(store, op, load->err);
    } else if (body.size > 0) {
        op->body = rt_slice_copy(rt_loop_slabs(store->loop), &store->machine->budget, body);
        op_complete(store, op, RT_OK);
    } else if (load->single >= 0) {
        op->is_scattered = false;
        op_wait(load->reads, op);
    } else if (bookie_extent_find(&load->extent, op->found, &body)) {
        op->body = bookie_store_slice(store, load->slab, body);
        op_complete(store, op, RT_OK);
    } else {
        // The entry is in a gap of this extent, so an older extent may contain it.
        op->before = load->location.generation;
        op_wait(load->reads, op);
    }
}

void bookie_reads_loaded(struct bookie_load *load) {
    struct bookie_reads *reads = load->reads;
    for (struct rt_list *link; (link = rt_list_pop_front(&load->ops));) {
        op_loaded(load, rt_container_of(link, struct bookie_read_op, link));
    }
    if (!reads->is_looking) group_go_on(reads);
}

void bookie_reads_outdate(struct bookie_store *store, struct bookie_ledger *ledger) {
    struct bookie_reads *reads = ledger->reads;
    (void)store;
    if (!reads) return;
    reads->is_outdated = reads->is_looking;
    rt_list_each (link, &reads->loads) {
        rt_container_of(link, struct bookie_load, link)->is_covered = true;
    }
}

// STARTING AND CANCELLING READS

void bookie_store_read(struct bookie_store *store, struct bookie_read_op *op) {
    assert(rt_loop_is_current(store->loop) && !store->closed && op->ledger->holds > 0);
    op->found = op->entry == -1 ? op->ledger->last_entry : op->entry;
    op->body = (struct rt_slice){0};
    op->before = UINT64_MAX;
    op->reads = NULL;
    rt_list_init(&op->link);
    store->reading.count++;
    if (store->reading.count > BOOKIE_READS_MAX) {
        op_complete(store, op, RT_EBUSY);
        return;
    }
    rt_err err = bookie_store_try_read(store, op->ledger, op->found, &op->body);
    if (err != RT_EAGAIN) {
        op_complete(store, op, err);
        return;
    }
    op->is_scattered = op->ahead == 0 && bookie_neighbourhoods_record_entry(
                                             &store->reading.recent, op->ledger->id, op->found);
    struct bookie_reads *reads = group_of(store, op->ledger);
    op_wait(reads, op);
    group_go_on(reads);
}

void bookie_store_read_cancel(struct bookie_store *store, struct bookie_read_op *op) {
    struct bookie_reads *reads = op->reads;
    assert(store->reading.count > 0);
    store->reading.count--;
    rt_slice_drop(&op->body);
    if (rt_list_is_linked(&op->link)) {
        rt_list_remove(&op->link);
        return;
    }
    for (unsigned i = 0; reads && i < reads->target_count; i++) {
        if (reads->targets[i].op == op) reads->targets[i].op = NULL;
    }
}

// LIFE

void bookie_reading_init(struct bookie_store *store, size_t read_cache_bytes) {
    struct bookie_reading *reading = &store->reading;
    rt_budget_init(&store->read_budget, "read cache", read_cache_bytes);
    bookie_read_cache_init(&store->read_cache, &store->read_budget, read_cache_bytes);
    reading->load_bytes_max = read_cache_bytes / 2;  // part of the same budget
    rt_list_init(&reading->groups);
    rt_list_init(&reading->queued);
    rt_list_init(&reading->completed);
    rt_task_init(&reading->completed_task, completed_run, "store.reads");
}

bool bookie_reading_is_quiet(const struct bookie_store *store) {
    const struct bookie_reading *reading = &store->reading;
    return reading->count == 0 && reading->jobs == 0 && rt_list_is_empty(&reading->groups);
}
