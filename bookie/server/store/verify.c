// Verification of one ledger file for the scrubber, a megabyte at a time. It first reads the file
// from start to end. After any damage, or if it has met too few live extents, it also checks every
// extent that the index has in the file, because behind a damaged header extents can be missed or
// not identified.
#include <assert.h>

#include "bookie/server/store/compaction.h"
#include "bookie/server/store/extent_scan.h"
#include "bookie/server/store/loads.h"
#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

enum { STEP_BYTES = 1 << 20, STEP_RECORDS = 10000, DAMAGED_MAX = 1000 };

struct bookie_verification {
    struct bookie_store *store;
    struct bookie_verify_op *op;
    struct bookie_extent_scan scan;
    bool has_walk;
    bool is_opening;        // counted in store->scans
    size_t damaged_before;  // size of op->damaged before the current step
    struct bookie_file_record record;
    struct rt_kv_iter *extents;  // the index search; NULL during the first pass
    uint64_t checked_bytes;
    uint64_t paced_bytes, step_begun_ns;
    struct rt_work work;
    struct rt_timer pause;
    rt_err err;
};

static rt_err begin_now(struct bookie_verification *v) {
    struct bookie_store *store = v->store;
    char *path = bookie_file_path(store->dirs[v->record.dir].path, v->record.id);
    v->has_walk = true;
    rt_err err = bookie_extent_scan_open_now(&v->scan, store->machine, store->kv, path,
                                             store->state.owner, v->record.id, v->record.size);
    rt_free(path);
    return err;
}

static void damage_add(struct bookie_verification *v, const struct bookie_damage *damage) {
    const struct bookie_damage *known = (const void *)v->op->damaged.data;
    size_t count = v->op->damaged.size / sizeof(*known);
    for (size_t i = 0; i < count; i++) {
        if (known[i].offset == damage->offset && known[i].ledger == damage->ledger) return;
    }
    // Repaired extents stay in the file, and must not keep others out of the list.
    if (count < (damage->ledger < 0 ? DAMAGED_MAX / 10 : DAMAGED_MAX))
        rt_buf_append(&v->op->damaged, RT_BYTES(damage, sizeof(*damage)));
}

static void damage_note(struct bookie_verification *v) {
    const struct bookie_extent_head *head = &v->scan.head;
    struct bookie_damage damage = {.ledger = -1, .first = -1, .last = -1, .offset = v->scan.offset};
    // The damaged part may be the header, so its ids are used only if the index has this extent.
    if (v->scan.is_live) {
        damage.ledger = head->ledger;
        damage.first = head->first;
        damage.last = head->last;
        damage.generation = head->generation;
    }
    damage_add(v, &damage);
}

// SECOND PASS: EXTENTS OF THE INDEX

static void extent_look(struct bookie_verification *v, const struct bookie_location *location) {
    struct bookie_extent extent;
    uint8_t *memory = rt_alloc(BOOKIE_EXTENT_HEADER + (size_t)location->plain_size);
    rt_err err = v->scan.file ? bookie_extent_read_now(v->scan.file, location, memory, &extent)
                              : RT_ECORRUPT;
    rt_free(memory);
    v->checked_bytes += BOOKIE_EXTENT_HEADER + location->stored_size;
    if (!err) return;
    const struct bookie_damage damage = {.ledger = location->ledger,
                                         .first = location->first,
                                         .last = location->last,
                                         .generation = location->generation,
                                         .offset = location->offset};
    damage_add(v, &damage);
}

// RT_ENOTFOUND: the end of the index.
static rt_err extents_look(struct bookie_verification *v) {
    uint64_t stop = v->checked_bytes + STEP_BYTES;
    for (unsigned i = 0; i < STEP_RECORDS && v->checked_bytes < stop; i++) {
        struct bookie_location location;
        if (!rt_kv_iter_valid(v->extents)) {
            rt_err err = rt_kv_iter_err(v->extents);
            return err ? err : RT_ENOTFOUND;
        }
        rt_err err = bookie_location_read(rt_kv_iter_key(v->extents), rt_kv_iter_value(v->extents),
                                          &location);
        if (err) return err;
        if (location.file == v->record.id) extent_look(v, &location);
        rt_kv_iter_next(v->extents);
    }
    return RT_OK;
}

// FIRST PASS: THE FILE

static rt_err file_walk(struct bookie_verification *v) {
    uint64_t stop = v->scan.seen_bytes + STEP_BYTES;
    while (v->scan.seen_bytes < stop) {
        rt_err err = bookie_extent_scan_next_now(&v->scan);
        if (err && err != RT_ECORRUPT) return err;
        if (err)
            damage_note(v);
        else
            v->op->extents++;
    }
    return RT_OK;
}

static void verify_run(struct rt_work *work) {
    struct bookie_verification *v = rt_container_of(work, struct bookie_verification, work);
    if (v->extents) {
        v->err = extents_look(v);
    } else {
        v->err = v->has_walk ? RT_OK : begin_now(v);
        if (v->err == RT_ECORRUPT) damage_note(v);
        if (!v->err) v->err = file_walk(v);
        // A read error ends the first pass too.
        bool has_damage = v->op->damaged.size > 0 || v->err == RT_EIO;
        bool has_missed = v->err == RT_ENOTFOUND && v->scan.live_bytes < v->record.live_bytes;
        if (v->err && (has_damage || has_missed)) {
            v->extents = rt_kv_iter_new(v->store->kv, NULL, BOOKIE_COLUMN_EXTENTS);
            rt_kv_iter_first(v->extents);
            v->err = RT_OK;
        }
    }
    v->op->bytes = v->scan.seen_bytes + v->checked_bytes;
}

static void verify_end(struct bookie_verification *v, rt_err err) {
    struct bookie_store *store = v->store;
    struct bookie_verify_op *op = v->op;
    if (v->extents) rt_kv_iter_free(v->extents);
    if (v->has_walk) bookie_extent_scan_close_now(&v->scan);
    rt_timer_cancel(&v->pause);
    rt_free(v);
    store->compacting.verifying = NULL;
    op->done(op, err);
    bookie_store_maybe_close(store);
}

static void verify_ran(struct rt_work *work);

static void verify_go_on(struct rt_timer *timer) {
    struct bookie_verification *v = rt_container_of(timer, struct bookie_verification, pause);
    v->step_begun_ns = rt_loop_clock(v->store->loop);
    v->damaged_before = v->op->damaged.size;
    rt_work_submit(&v->work, v->store->loop, verify_run, verify_ran, "store.verify");
}

static void verify_ran(struct rt_work *work) {
    struct bookie_verification *v = rt_container_of(work, struct bookie_verification, work);
    rt_err err = v->err;
    if (v->is_opening) {
        v->is_opening = false;
        v->store->scans--;
        bookie_files_remove_obsolete(v->store);
    }
    if (v->extents) bookie_index_read_failed(v->store, err);
    // The file was compacted, and its removal shortens it, which looks like damage.
    if (!bookie_files_find(&v->store->files, v->record.id)) {
        v->op->damaged.size = v->damaged_before;
        err = RT_ENOTFOUND;
    }
    if (!err && v->store->closed) err = RT_ECLOSED;
    if (err) {
        verify_end(v, err == RT_ENOTFOUND ? RT_OK : err);
        return;
    }
    uint64_t bytes = v->op->bytes - v->paced_bytes;
    v->paced_bytes = v->op->bytes;
    uint64_t rate = v->op->bytes_per_s;
    uint64_t pause_ns = rate ? bytes * RT_NS_PER_S / rate : 0;
    uint64_t wait_ns = bookie_store_pace_background_work(v->store, v->step_begun_ns);
    rt_timer_after(&v->pause, pause_ns > wait_ns ? pause_ns : wait_ns);
}

uint64_t bookie_store_file_after(const struct bookie_store *store, uint64_t file) {
    size_t low = 0, high = store->files.count;  // sorted by id
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (store->files.items[middle]->record.id <= file)
            low = middle + 1;
        else
            high = middle;
    }
    return low < store->files.count ? store->files.items[low]->record.id : 0;
}

uint64_t bookie_store_file_newest(const struct bookie_store *store) {
    size_t count = store->files.count;
    return count > 0 ? store->files.items[count - 1]->record.id : 0;
}

void bookie_verification_hurry(struct bookie_store *store) {
    struct bookie_verification *v = store->compacting.verifying;
    if (v && rt_timer_is_armed(&v->pause)) rt_timer_after(&v->pause, 0);
}

// A verification takes minutes, so it delays the removal of files only until it has opened its own.
void bookie_store_verify_file(struct bookie_store *store, struct bookie_verify_op *op,
                              uint64_t file) {
    assert(!store->closed && !store->compacting.verifying);
    struct bookie_verification *v = RT_NEW(struct bookie_verification);
    const struct bookie_file *found = bookie_files_find(&store->files, file);
    op->file = file;
    op->extents = op->bytes = 0;
    op->damaged = (struct rt_buf){0};
    v->store = store;
    v->op = op;
    v->err = RT_OK;
    // An unknown file is treated as empty.
    v->record = found ? found->record : (struct bookie_file_record){.id = file};
    v->has_walk = !found;
    rt_timer_init(&v->pause, store->loop, verify_go_on, "store.verify");
    store->compacting.verifying = v;
    v->is_opening = true;
    store->scans++;
    verify_go_on(&v->pause);
}
