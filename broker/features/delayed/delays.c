#include "broker/features/delayed/delays.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/heap.h"

enum { CAPACITY_FIRST = 64 };

void broker_delays_init(struct broker_delays *delays, const struct broker_ledger_list *spans,
                        const struct broker_delay_events *events, size_t run_entries) {
    *delays = (struct broker_delays){.spans = spans, .events = events, .run_entries = run_entries};
    rt_list_init(&delays->runs);
}

void broker_delays_fini(struct broker_delays *delays) {
    rt_list_each_safe (node, &delays->runs)
        delays->events->finished(rt_container_of(node, struct broker_delay_run, link));
    broker_ordinal_set_clear(&delays->later);
    rt_free(delays->heap);
    delays->heap = NULL;
    delays->count = delays->capacity = 0;
}

// THE HEAP

static bool is_before(const void *left, const void *right, const void *) {
    const struct broker_delay *a = left, *b = right;
    return a->at_ms < b->at_ms || (a->at_ms == b->at_ms && a->ordinal < b->ordinal);
}

static const struct rt_pqueue_order order = {.item_size = sizeof(struct broker_delay),
                                             .precedes = is_before};

static void heap_add(struct broker_delays *delays, struct broker_delay item) {
    if (delays->count == delays->capacity) {
        delays->capacity = delays->capacity ? 2 * delays->capacity : CAPACITY_FIRST;
        delays->heap = rt_realloc(delays->heap, delays->capacity * sizeof(item));
    }
    size_t at = delays->count++;
    rt_pqueue_settle(order, delays->heap, delays->count, at, &item);
}

static void heap_drop_first(struct broker_delays *delays) {
    const struct broker_delay last = delays->heap[--delays->count];
    rt_pqueue_settle(order, delays->heap, delays->count, 0, &last);
}

// RUNS

struct broker_delay_run *broker_delay_run_new(struct broker_delays *delays) {
    struct broker_delay_run *run = RT_NEW(struct broker_delay_run);
    run->delays = delays;
    run->items = rt_alloc_zero(BROKER_DELAY_BLOCK_MAX, sizeof(*run->items));
    rt_list_push_back(&delays->runs, &run->link);
    delays->run_count++;
    return run;
}

void broker_delay_run_free(struct broker_delay_run *run) {
    rt_list_remove(&run->link);
    run->delays->run_count--;
    rt_buf_fini(&run->bytes);
    rt_free(run->pieces);
    rt_free(run->items);
    rt_free(run);
}

static int delay_compare(const void *a, const void *b) {
    return is_before(a, b, NULL) ? -1 : is_before(b, a, NULL);
}

// Turns the heap into a run.
static void run_build_from_heap(struct broker_delays *delays) {
    struct broker_delay_run *run = broker_delay_run_new(delays);
    struct rt_writer w = rt_writer_into(&run->bytes);
    size_t count = 0;
    qsort(delays->heap, delays->count, sizeof(*delays->heap), delay_compare);
    run->last_ms = delays->heap[delays->count - 1].at_ms;
    // Leaves out entries that were trimmed meanwhile.
    uint64_t gone = broker_ledger_list_first(delays->spans);
    for (size_t i = 0; i < delays->count; i++) {
        if (delays->heap[i].ordinal > gone) delays->heap[count++] = delays->heap[i];
    }
    run->pieces = rt_alloc_zero(count / BROKER_DELAY_BLOCK_MAX + 1, sizeof(*run->pieces));
    for (size_t i = 0; i < count; i += BROKER_DELAY_BLOCK_MAX) {
        size_t size = count - i < BROKER_DELAY_BLOCK_MAX ? count - i : BROKER_DELAY_BLOCK_MAX;
        struct broker_delay_piece *piece = &run->pieces[run->piece_count++];
        piece->first_ms = delays->heap[i].at_ms;
        piece->offset = run->bytes.size;
        broker_delay_block_encode(&delays->heap[i], size, delays->spans, &w);
        piece->size = run->bytes.size - piece->offset;
    }
    delays->count = 0;
    delays->events->made(run);
}

rt_err broker_delay_run_decode_piece(struct broker_delay_run *run, struct rt_bytes piece) {
    run->next_piece++;
    run->at = 0;
    return broker_delay_block_decode(piece, run->delays->spans, run->items, &run->count);
}

rt_err broker_delay_run_restore_piece(struct broker_delay_run *run, struct rt_bytes piece,
                                      uint64_t now_ms) {
    struct broker_delays *delays = run->delays;
    size_t count = 0, pieces = run->piece_count + 1;
    rt_err err = broker_delay_block_decode(piece, delays->spans, run->items, &count);
    if (err) return err;
    run->pieces = rt_realloc(run->pieces, pieces * sizeof(*run->pieces));
    uint64_t first_ms = count ? run->items[0].at_ms : run->last_ms;
    run->pieces[run->piece_count++] = (struct broker_delay_piece){.first_ms = first_ms};
    if (count) run->last_ms = run->items[count - 1].at_ms;
    if (run->last_ms <= now_ms) run->next_piece = run->piece_count;
    for (size_t i = 0; i < count; i++) {
        if (run->items[i].at_ms > now_ms)
            (void)broker_ordinal_set_add(&delays->later, run->items[i].ordinal);
    }
    return RT_OK;
}

// Returns the next entry of the run if it is due, otherwise NULL.
static const struct broker_delay *run_next_due_entry(struct broker_delay_run *run,
                                                     uint64_t now_ms) {
    while (run->at == run->count) {
        const struct broker_delay_piece *piece = &run->pieces[run->next_piece];
        if (run->next_piece == run->piece_count || piece->first_ms > now_ms) return NULL;
        if (!run->bytes.size) {
            run->delays->events->wanted(run);
            return NULL;
        }
        rt_err err = broker_delay_run_decode_piece(
            run, RT_BYTES(run->bytes.data + piece->offset, piece->size));
        assert(!err);  // this process encoded it
    }
    return run->items[run->at].at_ms <= now_ms ? &run->items[run->at] : NULL;
}

// TIME

void broker_delays_add(struct broker_delays *delays, uint64_t ordinal, uint64_t at_ms) {
    if (!broker_ordinal_set_add(&delays->later, ordinal)) return;
    heap_add(delays, (struct broker_delay){at_ms, ordinal});
    if (delays->count >= delays->run_entries) run_build_from_heap(delays);
}

// Removes entries that were trimmed.
static void trimmed_entries_remove(struct broker_delays *delays) {
    uint64_t gone = broker_ledger_list_first(delays->spans), ordinal;
    while ((ordinal = broker_ordinal_set_next(&delays->later, 1)) && ordinal <= gone)
        (void)broker_ordinal_set_remove(&delays->later, ordinal);
}

size_t broker_delays_take(struct broker_delays *delays, uint64_t now_ms, uint64_t *ordinals,
                          size_t max) {
    size_t count = 0;
    trimmed_entries_remove(delays);
    for (; count < max && delays->count && delays->heap[0].at_ms <= now_ms;
         heap_drop_first(delays)) {
        ordinals[count] = delays->heap[0].ordinal;
        count += broker_ordinal_set_remove(&delays->later, ordinals[count]);
    }
    rt_list_each_safe (node, &delays->runs) {
        struct broker_delay_run *run = rt_container_of(node, struct broker_delay_run, link);
        const struct broker_delay *first = NULL;
        for (; count < max && (first = run_next_due_entry(run, now_ms)); run->at++) {
            ordinals[count] = first->ordinal;
            count += broker_ordinal_set_remove(&delays->later, ordinals[count]);
        }
        if (run->at == run->count && run->next_piece == run->piece_count)
            delays->events->finished(run);
    }
    return count;
}

static uint64_t run_next_ms(const struct broker_delay_run *run) {
    if (run->at < run->count) return run->items[run->at].at_ms;
    return run->next_piece < run->piece_count ? run->pieces[run->next_piece].first_ms : 0;
}

// Finds the first due entry, and its run unless it is in the heap. Returns NULL if there is none,
// or if a piece that is being read may have an earlier one.
static const struct broker_delay *first_due_entry_find(struct broker_delays *delays,
                                                       uint64_t now_ms, bool skips_near,
                                                       struct broker_delay_run **of_run) {
    const struct broker_delay *first =
        delays->count && delays->heap[0].at_ms <= now_ms ? delays->heap : NULL;
    uint64_t unread_ms = UINT64_MAX;
    *of_run = NULL;
    rt_list_each_safe (node, &delays->runs) {
        struct broker_delay_run *run = rt_container_of(node, struct broker_delay_run, link);
        if (skips_near && run->is_near) continue;
        const struct broker_delay *own = run_next_due_entry(run, now_ms);
        if (own && (!first || is_before(own, first, NULL))) {
            first = own;
            *of_run = run;
        } else if (run->at == run->count && run->next_piece == run->piece_count) {
            delays->events->finished(run);
        } else if (run->at == run->count && run_next_ms(run) < unread_ms) {
            unread_ms = run_next_ms(run);
        }
    }
    return first && first->at_ms < unread_ms ? first : NULL;
}

uint64_t broker_delays_pop(struct broker_delays *delays, uint64_t now_ms) {
    struct broker_delay_run *run = NULL;
    trimmed_entries_remove(delays);
    for (const struct broker_delay *first;
         (first = first_due_entry_find(delays, now_ms, false, &run));) {
        const uint64_t ordinal = first->ordinal;
        if (run)
            run->at++;
        else
            heap_drop_first(delays);
        if (broker_ordinal_set_remove(&delays->later, ordinal)) return ordinal;
    }
    return 0;
}

static uint64_t earliest_ms(const struct broker_delays *delays, bool skips_near) {
    uint64_t next_ms = delays->count ? delays->heap[0].at_ms : UINT64_MAX;
    rt_list_each (node, &delays->runs) {
        const struct broker_delay_run *run = rt_container_of(node, struct broker_delay_run, link);
        if (!(skips_near && run->is_near) && run_next_ms(run) < next_ms) next_ms = run_next_ms(run);
    }
    return next_ms;
}

uint64_t broker_delays_next_ms(const struct broker_delays *delays) {
    return earliest_ms(delays, false);
}

// Moves the returned entries to a separate run, so that the other runs can advance to their next
// pieces.
bool broker_delays_pick_for_prefetch(struct broker_delays *delays, uint64_t until_ms, size_t max,
                                     struct broker_ordinal_set *ordinals) {
    struct broker_delay_run *near = broker_delay_run_new(delays), *run = NULL;
    const struct broker_delay *first = NULL;
    near->is_near = true;
    near->pieces = rt_alloc_zero(1, sizeof(*near->pieces));
    while ((first = first_due_entry_find(delays, until_ms, true, &run)) && near->count < max) {
        if (near->count && near->count % BROKER_DELAY_BLOCK_MAX == 0)
            near->items =
                rt_realloc(near->items, (near->count + BROKER_DELAY_BLOCK_MAX) * sizeof(*first));
        near->items[near->count++] = *first;
        (void)broker_ordinal_set_add(ordinals, first->ordinal);
        if (run)
            run->at++;
        else
            heap_drop_first(delays);
    }
    bool is_full = near->count == max;
    if (!near->count) broker_delay_run_free(near);
    return is_full || earliest_ms(delays, true) > until_ms;
}

size_t broker_delays_prefetch_count(const struct broker_delays *delays) {
    size_t count = 0;
    rt_list_each (node, &delays->runs) {
        const struct broker_delay_run *run = rt_container_of(node, struct broker_delay_run, link);
        if (run->is_near) count += run->count - run->at;
    }
    return count;
}

size_t broker_delays_prefetch_jump_count(const struct broker_delays *delays) {
    size_t count = 0;
    rt_list_each (node, &delays->runs) {
        const struct broker_delay_run *run = rt_container_of(node, struct broker_delay_run, link);
        for (size_t i = run->at + 1; run->is_near && i < run->count; i++)
            count += run->items[i].ordinal != run->items[i - 1].ordinal + 1;
    }
    return count;
}

size_t broker_delays_bytes(const struct broker_delays *delays) {
    size_t size =
        delays->capacity * sizeof(*delays->heap) + broker_ordinal_set_bytes(&delays->later);
    rt_list_each (node, &delays->runs) {
        const struct broker_delay_run *run = rt_container_of(node, struct broker_delay_run, link);
        size_t items = run->count > BROKER_DELAY_BLOCK_MAX ? run->count : BROKER_DELAY_BLOCK_MAX;
        size += sizeof(*run) + run->bytes.size + run->piece_count * sizeof(*run->pieces) +
                items * sizeof(*run->items);
    }
    return size;
}
