// Collects records in batches and writes one batch at a time.
//
// When no write is in progress, the next one begins at the end of the turn, so that all records of
// the turn are written together. Records that arrive during a write form the next batch. A full
// batch is written without waiting for the end of the turn, and a small one may wait longer
// (group_wait.h).
#include <stdio.h>
#include <string.h>

#include "bookie/server/journal/journal_internal.h"
#include "runtime/digest/crc32c.h"
#include "runtime/planted.h"
#include "runtime/prefetch.h"

// Records whose appends complete before the sync (deferred ones, or all with journalSyncData=false)
// are synced after this time.
static const uint64_t sync_ns = RT_NS_PER_S;

enum { WHAT_SIZE = 256 };

static struct journal_batch *batch_at(struct rt_list *link) {
    return rt_container_of(link, struct journal_batch, link);
}

// BATCHES

static struct journal_batch *batch_new(struct bookie_journal *journal) {
    if (!journal->idle_count) {
        struct journal_batch *batch = RT_NEW(struct journal_batch);
        rt_list_init(&batch->link);
        return batch;
    }
    struct journal_batch *batch = journal->idle[--journal->idle_count];
    uint8_t *own = batch->own;
    size_t own_capacity = batch->own_capacity;
    *batch = (struct journal_batch){.own = own, .own_capacity = own_capacity};
    rt_list_init(&batch->link);
    return batch;
}

void bookie_journal_batch_free(struct journal_batch *batch) {
    rt_free(batch->own);
    rt_free(batch);
}

static void batch_put_away(struct bookie_journal *journal, struct journal_batch *batch) {
    bool is_usual = !batch->own || batch->own_capacity == journal->batch_bytes;
    if (batch->place.area) rt_slab_drop(batch->place.area);
    if (is_usual && journal->idle_count < JOURNAL_IDLE_MAX) {
        journal->idle[journal->idle_count++] = batch;
    } else {
        bookie_journal_batch_free(batch);
    }
}

static size_t larger(size_t a, size_t b) {
    return a > b ? a : b;
}

// Finds memory for a batch that is expected to reach `size` bytes.
static struct journal_place place_find(struct bookie_journal *journal, struct journal_batch *batch,
                                       size_t size) {
    if (size >= JOURNAL_SHARED_MIN) {
        struct journal_place place = bookie_journal_areas_find_place(&journal->areas, size);
        if (place.area) return place;
    }
    if (batch->own_capacity < batch->capacity) {
        rt_free(batch->own);
        batch->own = rt_alloc_aligned(RT_FILE_ALIGN, batch->capacity);
        batch->own_capacity = batch->capacity;
    }
    return (struct journal_place){.memory = batch->own, .room = batch->own_capacity};
}

static void batch_reserve(struct bookie_journal *journal, struct journal_batch *batch,
                          size_t size) {
    size += JOURNAL_BATCH_HEADER_SIZE;
    batch->capacity = larger((size_t)bookie_journal_page_up(size), journal->batch_bytes);
    batch->place = place_find(journal, batch, larger(size, journal->expected_size));
    batch->size = JOURNAL_BATCH_HEADER_SIZE;
    journal->expected_size /= 2;
    journal->queue_memory += batch->capacity;
}

// Moves a batch that has outgrown the rest of its area. References to its records stay valid.
static void batch_move(struct bookie_journal *journal, struct journal_batch *batch) {
    const struct journal_place old = batch->place;
    batch->place = place_find(journal, batch, batch->capacity);
    memcpy(batch->place.memory, old.memory, batch->size);
    rt_slab_drop(old.area);
}

void bookie_journal_last_batch(struct bookie_journal *journal) {
    struct journal_batch *batch = batch_new(journal);
    rt_list_push_back(&journal->queue, &batch->link);
    batch->is_forced = true;
    batch->is_last = true;
}

struct journal_batch *bookie_journal_open_batch(struct bookie_journal *journal) {
    if (!rt_list_is_empty(&journal->queue)) return batch_at(journal->queue.prev);
    struct journal_batch *batch = batch_new(journal);
    rt_list_push_back(&journal->queue, &batch->link);
    return batch;
}

static bool batch_takes(const struct journal_batch *batch, size_t size) {
    return batch->size == 0 || size <= batch->capacity - batch->size;
}

static struct journal_batch *batch_for(struct bookie_journal *journal, size_t size) {
    struct journal_batch *batch = bookie_journal_open_batch(journal);
    if (!batch_takes(batch, size)) {
        batch = batch_new(journal);
        rt_list_push_back(&journal->queue, &batch->link);
    }
    if (batch->size == 0) {
        batch_reserve(journal, batch, size);
        batch->since_ns = rt_loop_now(journal->loop);
    }
    if (size > batch->place.room - batch->size) batch_move(journal, batch);
    return batch;
}

void bookie_journal_op_add(struct journal_batch *batch, struct bookie_journal_op *op) {
    op->next = NULL;
    if (batch->ops.last) {
        batch->ops.last->next = op;
    } else {
        batch->ops.first = op;
    }
    batch->ops.last = op;
}

// ADDING RECORDS

// An empty queue accepts a record of any size, or a record above the limit would never be written.
static bool is_full(const struct bookie_journal *journal, size_t size) {
    size_t limit = journal->queue_bytes_max;
    if (journal->queue_bytes == 0) return false;
    if (size > limit || journal->queue_bytes > limit - size) return true;
    bool needs_more =
        rt_list_is_empty(&journal->queue) || !batch_takes(batch_at(journal->queue.prev), size);
    return needs_more && journal->queue_memory > limit + BOOKIE_JOURNAL_BATCH;
}

static void batch_put(struct bookie_journal *journal, struct journal_batch *batch,
                      const struct journal_record *record, size_t size) {
    uint8_t *begin = batch->place.memory + batch->size;
    size_t body_size = size - JOURNAL_RECORD_HEADER_SIZE;
    struct rt_writer w = rt_writer_over(begin, batch->place.room - batch->size);
    rt_write_be32(&w, (uint32_t)body_size);
    assert(size <= batch->place.room - batch->size);
    uint32_t crc = rt_crc32c(batch->body_crc, RT_BYTES(begin, JOURNAL_RECORD_HEADER_SIZE));
    struct rt_bytes body = RT_BYTES(begin + JOURNAL_RECORD_HEADER_SIZE, body_size);
    uint8_t *to = begin + JOURNAL_RECORD_HEADER_SIZE;
    for (unsigned i = 0; i < record->part_count; to += record->parts[i++].size) {
        if (!record->crc32c) crc = rt_crc32c(crc, record->parts[i]);
        rt_copy_uncached(to, record->parts[i]);
    }
    batch->body_crc = record->crc32c ? rt_crc32c_join(crc, *record->crc32c, body_size) : crc;
    batch->size += size;
    batch->count++;
    rt_prefetch_next(begin, size, batch->place.room - batch->size);
    if (batch->place.area)
        bookie_journal_areas_mark_used(&journal->areas, &batch->place, batch->size);
    if (batch->size <= journal->batch_bytes)
        journal->expected_size = larger(journal->expected_size, batch->size);
    journal->last_record = (struct rt_slice){batch->place.area, body.data, body.size};
}

rt_err bookie_journal_gather(struct bookie_journal *journal, struct bookie_journal_op *op,
                             const struct journal_record *record) {
    if (journal->failed) return RT_EFAILED;
    if (journal->is_closing) return RT_ECLOSED;
    assert(journal->is_replayed);
    size_t size = JOURNAL_RECORD_HEADER_SIZE;
    for (unsigned i = 0; i < record->part_count; i++) {
        assert(record->parts[i].size <= JOURNAL_RECORD_HEADER_SIZE + JOURNAL_RECORD_MAX - size);
        size += record->parts[i].size;
    }
    if (is_full(journal, size)) {
        journal->is_full = true;
        return RT_EBUSY;
    }
    struct journal_batch *batch = batch_for(journal, size);
    batch_put(journal, batch, record, size);
    if (!record->is_deferred) batch->has_plain = true;
    bookie_journal_op_add(batch, op);
    journal->queue_bytes += size;
    journal->stats.appends++;
    journal->group_wait.arrived_ns = rt_loop_now(journal->loop);
    rt_flush_later(journal->loop, &journal->flush);
    return RT_OK;
}

bool bookie_journal_has_room(const struct bookie_journal *journal, size_t size) {
    return !is_full(journal, JOURNAL_RECORD_HEADER_SIZE + size);
}

bool bookie_journal_may_share(const struct bookie_journal *journal, size_t size) {
    return journal->areas.count_max && larger(size, journal->expected_size) >= JOURNAL_SHARED_MIN;
}

struct rt_slice bookie_journal_last_record(const struct bookie_journal *journal) {
    return journal->last_record;
}

// COMPLETING BATCHES

static void ops_complete(struct journal_ops *ops, rt_err err) {
    while (ops->first) {
        struct bookie_journal_op *op = ops->first;
        ops->first = op->next;
        op->next = NULL;
        op->done(op, err);
    }
    ops->last = NULL;
}

static size_t batch_queued(const struct journal_batch *batch) {
    return batch->size ? batch->size - JOURNAL_BATCH_HEADER_SIZE : 0;
}

static void batch_end(struct bookie_journal *journal, struct journal_batch *batch, rt_err err) {
    journal->queue_bytes -= batch_queued(batch);
    if (batch->size) journal->queue_memory -= batch->capacity;
    struct journal_ops ops = batch->ops;
    batch_put_away(journal, batch);
    ops_complete(&ops, err);
}

// Operations fail in their order, so the write in progress must have ended.
void bookie_journal_queue_fail(struct bookie_journal *journal) {
    assert(journal->failed);
    assert(journal->state == JOURNAL_IDLE && !journal->writing);
    while (!rt_list_is_empty(&journal->queue))
        batch_end(journal, batch_at(rt_list_pop_front(&journal->queue)), RT_EFAILED);
}

static void maybe_drained(struct bookie_journal *journal) {
    if (!journal->is_full || journal->queue_bytes > journal->queue_bytes_max / 2) return;
    journal->is_full = false;
    if (!journal->is_closing) journal->events->drained(journal->events);
}

// WRITING

static size_t padded_size(const struct journal_batch *batch) {
    return (size_t)bookie_journal_page_up(batch->size);
}

// The first batch of a segment may be larger than the segment, whose file then grows.
static bool fits(const struct bookie_journal *journal, const struct journal_batch *batch) {
    const struct journal_segment *tail = journal->tail;
    if (tail->end == JOURNAL_PAGE) return true;
    return tail->end < tail->size && padded_size(batch) <= tail->size - tail->end;
}

static bool has_bytes(const struct journal_batch *batch) {
    return batch->size > 0;
}

bool bookie_journal_is_waiting(const struct bookie_journal *journal) {
    if (journal->state != JOURNAL_IDLE || rt_list_is_empty(&journal->queue)) return false;
    const struct journal_batch *batch = batch_at(journal->queue.next);
    return has_bytes(batch) && !fits(journal, batch);
}

static bool wants_sync(const struct bookie_journal *journal, const struct journal_batch *batch) {
    if (batch->is_forced) return true;
    return journal->sync && (batch->has_plain || journal->unsynced_bytes >= JOURNAL_UNSYNCED_MAX);
}

static void batch_seal(struct bookie_journal *journal, struct journal_batch *batch) {
    const struct journal_segment *tail = journal->tail;
    struct journal_batch_header header = {
        .body_crc = batch->body_crc,
        .size = (uint32_t)batch->size,
        .count = batch->count,
        .at = {tail->header.number, tail->end},
        .before = journal->written,
        .durable = journal->durable,
    };
    bookie_journal_batch_encode(&header, tail->seed, batch->place.memory);
    memset(batch->place.memory + batch->size, 0, padded_size(batch) - batch->size);
}

// The space of a new segment is only reserved. The first write to a block then changes metadata of
// the file system, which makes the sync of a small batch two or three times as slow. So a small
// batch that reaches such blocks takes some zeroes along, and the following batches overwrite them.
// Filling a whole segment in advance would delay all syncs on the disk while it lasts.
static struct rt_bytes zeroes_after(struct bookie_journal *journal, size_t batch_size) {
    struct journal_segment *tail = journal->tail;
    uint64_t end = tail->end + batch_size;
    bool is_small = batch_size <= JOURNAL_ZEROES / 4;
    if (!is_small || end <= tail->written_size || end >= tail->size) return (struct rt_bytes){0};
    if (!journal->zeroes) {
        journal->zeroes = rt_alloc_aligned(RT_FILE_ALIGN, JOURNAL_ZEROES);
        memset(journal->zeroes, 0, JOURNAL_ZEROES);
    }
    tail->written_size = tail->size - end < JOURNAL_ZEROES ? tail->size : end + JOURNAL_ZEROES;
    return RT_BYTES(journal->zeroes, (size_t)(tail->written_size - end));
}

static void op_ended(struct rt_file_op *op, rt_err err);

static void write_begin(struct bookie_journal *journal, struct journal_batch *batch) {
    rt_list_remove(&batch->link);
    journal->writing = batch;
    journal->state = JOURNAL_WRITING;
    journal->syncs = wants_sync(journal, batch);
    batch_seal(journal, batch);
    journal->parts[0] = RT_BYTES(batch->place.memory, padded_size(batch));
    journal->parts[1] = zeroes_after(journal, padded_size(batch));
    journal->begun_ns = rt_loop_clock(journal->loop);
    rt_timer_cancel(&journal->group_timer);
    bookie_group_wait_record_write(&journal->group_wait, rt_loop_now(journal->loop));
    if (journal->wait_times && batch->since_ns)
        rt_histogram_record(journal->wait_times, journal->begun_ns - batch->since_ns);
    rt_file_write(&journal->op, journal->tail->file, journal->tail->end, journal->parts,
                  journal->parts[1].size ? 2 : 1,
                  journal->syncs && !rt_planted(journal->planted_no_sync), op_ended);
}

static void sync_begin(struct bookie_journal *journal) {
    journal->state = JOURNAL_SYNCING;
    journal->begun_ns = rt_loop_clock(journal->loop);
    rt_file_sync(&journal->op, journal->tail->file, op_ended);
}

// Makes the next segment the tail. All records of the old tail are durable.
static void next_segment_start(struct bookie_journal *journal) {
    assert(journal->next && !journal->old_file && !journal->unsynced_bytes);
    struct journal_segment *old = journal->tail;
    journal->old_file = old->file;
    old->file = NULL;
    journal->tail = journal->next;
    journal->next = NULL;
    rt_list_push_back(&journal->segments, &journal->tail->link);
    journal->segment_count++;
    bookie_journal_upkeep_start(journal);
}

// Makes sure that the batch fits into the tail. Returns false if a sync or an upkeep job has to end
// first.
static bool room_find(struct bookie_journal *journal, struct journal_batch *batch) {
    if (fits(journal, batch)) return true;
    if (journal->unsynced_bytes) {
        sync_begin(journal);
        return false;
    }
    if (!journal->next || journal->old_file) {
        bookie_journal_upkeep_start(journal);
        return false;
    }
    next_segment_start(journal);
    return true;
}

// Prepares the last batch of a journal that is being closed, if the tail has records and room. No
// new segment is started for it.
static void last_prepare(struct bookie_journal *journal, struct journal_batch *batch) {
    const struct journal_segment *tail = journal->tail;
    bool is_needed = tail->end > JOURNAL_PAGE && !batch->size;
    if (is_needed && tail->end + JOURNAL_PAGE <= tail->size) batch_reserve(journal, batch, 0);
}

static bool waits_for_group(struct bookie_journal *journal, const struct journal_batch *batch) {
    if (batch->is_forced || !batch->has_plain || batch->link.next != &journal->queue) return false;
    uint64_t until_ns = bookie_group_wait_deadline(&journal->group_wait, rt_loop_now(journal->loop),
                                                   batch->count, batch->size);
    if (until_ns && !rt_timer_is_armed(&journal->group_timer))
        rt_timer_at(&journal->group_timer, until_ns);
    return until_ns != 0;
}

static void write_next(struct bookie_journal *journal) {
    while (!journal->failed && journal->state == JOURNAL_IDLE &&
           !rt_list_is_empty(&journal->queue)) {
        struct journal_batch *batch = batch_at(journal->queue.next);
        if (batch->is_last && !journal->unsynced_bytes) last_prepare(journal, batch);
        if (has_bytes(batch)) {
            if (waits_for_group(journal, batch) || !room_find(journal, batch)) return;
            write_begin(journal, batch);
        } else if (batch->is_forced && journal->unsynced_bytes) {
            sync_begin(journal);
        } else {
            rt_list_remove(&batch->link);
            batch_end(journal, batch, RT_OK);
        }
    }
}

void bookie_journal_flush(struct rt_flush *flush) {
    struct bookie_journal *journal = rt_container_of(flush, struct bookie_journal, flush);
    write_next(journal);
    bookie_journal_maybe_close(journal);
}

void bookie_journal_group_fire(struct rt_timer *timer) {
    struct bookie_journal *journal = rt_container_of(timer, struct bookie_journal, group_timer);
    rt_flush_later(journal->loop, &journal->flush);
}

void bookie_journal_sync_fire(struct rt_timer *timer) {
    struct bookie_journal *journal = rt_container_of(timer, struct bookie_journal, sync_timer);
    if (!journal->unsynced_bytes || journal->failed || journal->is_closing) return;
    bookie_journal_open_batch(journal)->is_forced = true;
    rt_flush_later(journal->loop, &journal->flush);
}

// AFTER A WRITE

static void queue_stats_update(struct bookie_journal *journal) {
    uint64_t took_ns = rt_loop_clock(journal->loop) - journal->begun_ns;
    bool has_synced = journal->syncs || journal->state == JOURNAL_SYNCING;
    if (journal->sync_times && has_synced) rt_histogram_record(journal->sync_times, took_ns);
}

static void failed(struct bookie_journal *journal, struct journal_batch *batch, rt_err err) {
    char what[WHAT_SIZE];
    snprintf(what, sizeof(what), "cannot %s %s: %s", batch ? "write" : "sync", journal->tail->path,
             rt_err_text(err));
    if (batch) rt_list_push_front(&journal->queue, &batch->link);
    if (!journal->failed) {
        bookie_journal_fail(journal, err, what);
    } else {
        bookie_journal_queue_fail(journal);
        bookie_journal_maybe_close(journal);
    }
}

static void all_durable(struct bookie_journal *journal) {
    journal->durable = journal->written;
    journal->unsynced_bytes = 0;
    rt_timer_cancel(&journal->sync_timer);
}

static void batch_written(struct bookie_journal *journal, const struct journal_batch *batch) {
    struct journal_segment *tail = journal->tail;
    size_t size = padded_size(batch);
    tail->end += size;
    if (tail->size < tail->end) tail->size = tail->end;
    journal->written = (struct bookie_mark){tail->header.number, tail->end};
    journal->stats.batches++;
    journal->stats.bytes += size;
    if (journal->syncs) {
        all_durable(journal);
        return;
    }
    journal->unsynced_bytes += size;
    if (!rt_timer_is_armed(&journal->sync_timer)) rt_timer_after(&journal->sync_timer, sync_ns);
}

// Full batches are written at once. The last one can still grow, so it waits for the end of the
// turn.
static void go_on(struct bookie_journal *journal) {
    bool has_full =
        !rt_list_is_empty(&journal->queue) && journal->queue.next != journal->queue.prev;
    if (has_full && has_bytes(batch_at(journal->queue.next))) write_next(journal);
    if (!rt_list_is_empty(&journal->queue)) rt_flush_later(journal->loop, &journal->flush);
}

static void op_ended(struct rt_file_op *op, rt_err err) {
    struct bookie_journal *journal = rt_container_of(op, struct bookie_journal, op);
    struct journal_batch *batch = journal->writing;
    queue_stats_update(journal);
    journal->writing = NULL;
    journal->state = JOURNAL_IDLE;
    if (err || journal->failed) {
        failed(journal, batch, err);
        return;
    }
    if (batch) {
        batch_written(journal, batch);
    } else {
        all_durable(journal);
    }
    // The empty batch of a journal that is closed holds nothing that could be lost.
    if (!journal->unsynced_bytes && (!batch || batch->count) && journal->events->synced)
        journal->events->synced(journal->events, journal->durable);
    go_on(journal);
    if (batch) batch_end(journal, batch, RT_OK);
    maybe_drained(journal);
    bookie_journal_maybe_close(journal);
}
