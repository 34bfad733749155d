// Puts, and closing.
#include "bookie/server/store/store.h"

#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

struct bookie_mark bookie_store_mark(const struct bookie_store *store, unsigned journal) {
    assert(journal < BOOKIE_JOURNALS_MAX);
    return store->state.marks[journal];
}

// PUTS

// Starts a flush, which gives an empty cache half. Not at start-up, when the loop does not run:
// there the caller has to flush.
static bool halves_switch(struct bookie_store *store) {
    if (store->is_booting || bookie_flush_is_under_way(store)) return false;
    bookie_flush_start(store);
    return true;
}

static bool cache_put(struct bookie_store *store, int64_t ledger, int64_t entry,
                      const struct rt_bytes *parts, unsigned part_count) {
    if (store->is_booting && store->ledgers.dirty_count >= BOOKIE_DIRTY_LEDGERS_MAX) return false;
    if (bookie_cache_put(bookie_store_active(store), ledger, entry, parts, part_count)) return true;
    if (!halves_switch(store)) return false;
    return bookie_cache_put(bookie_store_active(store), ledger, entry, parts, part_count);
}

static void put_note(struct bookie_store *store, struct bookie_ledger *ledger, int64_t entry,
                     int64_t lac, size_t size) {
    store->direct.other_puts++;
    ledger->exists = true;
    ledger->run = NULL;
    if (entry > ledger->last_entry) ledger->last_entry = entry;
    if (lac > ledger->lac) ledger->lac = lac;
    bookie_ledger_changed(store, ledger);
    store->stats.puts++;
    store->stats.put_bytes += size;
}

rt_err bookie_store_put(struct bookie_store *store, struct bookie_ledger *ledger, int64_t entry,
                        int64_t lac, const struct rt_bytes *parts, unsigned part_count) {
    size_t size = 0;
    for (unsigned i = 0; i < part_count; i++) size += parts[i].size;
    assert(ledger->holds > 0 && entry >= 0);
    if (store->failure) return RT_EFAILED;
    if (size > BOOKIE_BODY_MAX) return RT_ETOOBIG;
    if (!cache_put(store, ledger->id, entry, parts, part_count)) {
        store->wants_room = true;
        return RT_EBUSY;
    }
    put_note(store, ledger, entry, lac, size);
    return RT_OK;
}

rt_err bookie_store_put_direct(struct bookie_store *store, struct bookie_ledger *ledger,
                               int64_t entry, int64_t lac, const struct rt_bytes parts[static 2],
                               struct bookie_journal_op *op) {
    struct bookie_direct_run *run = ledger->run;
    if (store->failure || store->is_starved || store->is_booting || store->closed) return RT_EAGAIN;
    if (entry <= ledger->last_entry || ledger->is_unstored) return RT_EAGAIN;
    if (!bookie_direct_has_capacity(store, parts[0].size + parts[1].size)) return RT_EAGAIN;
    rt_err err = bookie_store_put(store, ledger, entry, lac, parts, 2);
    if (err) return err;
    store->direct.other_puts--;
    bookie_direct_add(store, run, ledger, entry, op);
    return RT_OK;
}

bool bookie_store_make_room(struct bookie_store *store, const struct bookie_ledger *ledger,
                            size_t size) {
    if (store->failure || store->is_booting || size > BOOKIE_BODY_MAX) return false;
    return bookie_cache_has_room(bookie_store_active(store), ledger->id, size) ||
           halves_switch(store);
}

void bookie_store_put_shared(struct bookie_store *store, struct bookie_ledger *ledger,
                             int64_t entry, int64_t lac, struct rt_slice body) {
    const struct rt_bytes bytes = rt_slice_bytes(body);
    struct bookie_cache_half *half = bookie_store_active(store);
    assert(ledger->holds > 0);
    if (body.slab)
        bookie_cache_put_shared(half, ledger->id, entry, body);
    else if (!bookie_cache_put(half, ledger->id, entry, &bytes, 1))
        rt_panic("the write cache has no room although room was made");
    put_note(store, ledger, entry, lac, body.size);
}

// CLOSING: waits for operations in progress, flushes, then closes the files and the index.

static void close_run(struct rt_work *work) {
    struct bookie_store *store = rt_container_of(work, struct bookie_store, close_work);
    for (unsigned i = 0; i < store->dir_count; i++) {
        if (store->dirs[i].file) rt_file_close_now(store->dirs[i].file);
        store->dirs[i].file = NULL;
    }
    bookie_direct_fini(store);
    bookie_files_fini(&store->files);
    bookie_flush_fini(store);
    if (store->ends_cleanly) bookie_store_end_cleanly_now(store);
    rt_kv_close_now(store->kv);
    store->kv = NULL;
}

static void close_ran(struct rt_work *work) {
    struct bookie_store *store = rt_container_of(work, struct bookie_store, close_work);
    struct rt_task *closed = store->closed;
    struct rt_loop *loop = store->loop;
    bookie_store_free(store);
    rt_defer(loop, closed);
}

static bool is_flushing(const struct bookie_store *store) {
    return bookie_flush_is_under_way(store) && !bookie_flush_waits_for_space(store);
}

static bool is_quiet(const struct bookie_store *store) {
    return !is_flushing(store) && !store->flush_asked && bookie_reading_is_quiet(store) &&
           bookie_deleting_is_quiet(store) && bookie_compaction_is_quiet(store) &&
           !bookie_ledgers_are_loading(store) && store->scans == 0 && store->closings == 0 &&
           !store->is_removing && bookie_direct_is_idle(store);
}

static void close_go_on(struct bookie_store *store) {
    if (store->close_work.run || store->flush.is_now || !is_quiet(store)) return;
    if (!store->has_flushed_last) {
        store->has_flushed_last = true;
        bookie_direct_files_end(store);
        bookie_flush_soon(store);
        return;
    }
    store->ends_cleanly = !store->failure && !bookie_flush_waits_for_space(store);
    if (bookie_flush_waits_for_space(store)) {
        rt_log_warn("store", "closed without a flush: no space; the journal has what was not");
    }
    rt_timer_cancel(&store->flush.pause);
    rt_work_submit(&store->close_work, store->loop, close_run, close_ran, "store.close");
}

static void closed_begin(struct rt_task *task) {
    bookie_store_maybe_close(rt_container_of(task, struct bookie_store, started));
}

void bookie_store_close(struct bookie_store *store, struct rt_task *closed) {
    assert(!store->closed && rt_loop_is_current(store->loop));
    store->closed = closed;
    store->close_go_on = close_go_on;
    rt_timer_cancel(&store->flush_timer);
    rt_timer_cancel(&store->spares_timer);
    bookie_compaction_hurry(store);
    if (store->is_booting) return;  // on_started() continues
    rt_task_init(&store->started, closed_begin, "store.close");
    rt_defer(store->loop, &store->started);
}

struct bookie_store_stats bookie_store_stats(const struct bookie_store *store) {
    struct bookie_store_stats stats = store->stats;
    stats.ledgers_in_memory = store->ledgers.count;
    stats.read_cache_bytes = rt_budget_used(&store->read_budget);
    stats.files = store->files.count;
    for (unsigned i = 0; i < 2; i++) {
        stats.write_cache_bytes += store->halves[i].used_bytes;
        stats.write_cache_entries += store->halves[i].entry_count;
    }
    for (size_t i = 0; i < store->files.count; i++) {
        stats.file_bytes += store->files.items[i]->record.size;
        stats.live_bytes += store->files.items[i]->record.live_bytes;
    }
    return stats;
}
