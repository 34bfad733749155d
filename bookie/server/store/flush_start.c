// Decides when a flush begins (after flushInterval, on request, or because the write cache is full)
// and what it contains.
#include <assert.h>
#include <string.h>

#include "bookie/server/store/store_internal.h"

static bool mark_is_after(struct bookie_mark mark, struct bookie_mark other) {
    if (mark.segment != other.segment) return mark.segment > other.segment;
    return mark.offset > other.offset;
}

bool bookie_flush_is_needed(const struct bookie_store *store) {
    if (!bookie_cache_is_empty(&store->halves[store->active])) return true;
    if (!rt_list_is_empty(&store->ledgers.dirty) || bookie_direct_needs_flush(store)) return true;
    for (unsigned i = 0; i < store->journal_count; i++) {
        struct bookie_mark mark = store->events->journal_end(store->events, i);
        if (mark_is_after(mark, store->state.marks[i])) return true;
    }
    return false;
}

static void journal_marks_snapshot(struct bookie_flush *flush) {
    struct bookie_store *store = flush->store;
    memcpy(flush->marks, store->state.marks, sizeof(flush->marks));
    for (unsigned i = 0; i < store->journal_count; i++) {
        struct bookie_mark mark = store->events->journal_end(store->events, i);
        if (mark_is_after(mark, flush->marks[i])) flush->marks[i] = mark;
    }
}

void bookie_flush_begin(struct bookie_flush *flush, bool is_now) {
    struct bookie_store *store = flush->store;
    assert(flush->step == BOOKIE_FLUSH_IDLE && !store->failure);
    flush->is_now = is_now;
    flush->started_ns = rt_loop_clock(store->loop);
    flush->generation = store->direct.has_entries[store->active]
                            ? bookie_direct_generation_after(store->state.generation)
                            : store->state.generation + 1;
    flush->file_count = 0;
    rt_buf_clear(&flush->locations);
    rt_list_splice(&flush->ops, &store->flush_ops);
    journal_marks_snapshot(flush);
    bookie_ledgers_turn(store);
    bookie_cache_spares_move(bookie_store_active(store), bookie_store_frozen(store));
    store->halves[store->active].is_frozen = true;
    store->active ^= 1;
    assert(bookie_cache_is_empty(bookie_store_active(store)));
    bool has_runs = store->direct.run_count[store->active ^ 1] > 0;
    flush->step = has_runs ? BOOKIE_FLUSH_DIRECT : bookie_flush_write_begin(flush);
}

void bookie_flush_start(struct bookie_store *store) {
    rt_timer_cancel(&store->flush_timer);
    bookie_flush_begin(&store->flush, false);
    bookie_flush_step_start(&store->flush);
}

static void spare_buffers_free(struct bookie_store *store) {
    bookie_cache_spares_drop(bookie_store_active(store));
    bookie_direct_memory_free(store);
    bookie_appender_chunk_free(&store->flush.appender);
}

void bookie_flush_arm_spares_timer(struct bookie_store *store) {
    store->spares_seen = bookie_store_active(store)->spare_count;
    rt_timer_after(&store->spares_timer, RT_NS_PER_S);
}

// Frees the write cache's spare segments, unless adds have taken one in the last second.
static void on_spares_timer(struct rt_timer *timer) {
    struct bookie_store *store = rt_container_of(timer, struct bookie_store, spares_timer);
    if (bookie_flush_is_under_way(store)) return;
    if (bookie_store_active(store)->spare_count < store->spares_seen)
        bookie_flush_arm_spares_timer(store);
    else
        spare_buffers_free(store);
}

static void on_flush_task(struct rt_task *task) {
    struct bookie_store *store = rt_container_of(task, struct bookie_store, flush_task);
    store->flush_asked = false;
    if (bookie_flush_is_under_way(store)) {  // the end of that flush checks again
        bookie_store_maybe_close(store);
        return;
    }
    if (store->failure || !bookie_flush_is_needed(store)) {
        spare_buffers_free(store);
        struct rt_list ops;
        rt_list_init(&ops);
        rt_list_splice(&ops, &store->flush_ops);
        bookie_flush_ops_answer(&ops, store->failure);
        bookie_store_maybe_close(store);
        return;
    }
    bookie_flush_start(store);
}

static void on_flush_timer(struct rt_timer *timer) {
    struct bookie_store *store = rt_container_of(timer, struct bookie_store, flush_timer);
    rt_timer_after(&store->flush_timer, store->flush_ms * RT_NS_PER_MS);
    bookie_flush_soon(store);
}

void bookie_store_flush(struct bookie_store *store, struct bookie_flush_op *op) {
    assert(rt_loop_is_current(store->loop) && !store->closed);
    rt_list_push_back(&store->flush_ops, &op->link);
    bookie_flush_soon(store);
}

void bookie_flush_start_init(struct bookie_store *store) {
    rt_list_init(&store->flush_ops);
    rt_task_init(&store->flush_task, on_flush_task, "store.flush");
    rt_timer_init(&store->flush_timer, store->loop, on_flush_timer, "store.flush");
    rt_timer_init(&store->spares_timer, store->loop, on_spares_timer, "store.spares");
}
