#include "broker/features/idempotence/table.h"

#include <assert.h>
#include <string.h>

#include "runtime/text/base64.h"

static struct broker_idempotent *producer_of(const struct rt_list *node) {
    return rt_container_of(node, struct broker_idempotent, link);
}

// Tries the last writer first, which usually writes again. With thousands of partitions each step
// through the hash table misses the CPU cache.
static struct broker_idempotent *producer_find(const struct broker_idempotents *table, int64_t id) {
    struct broker_idempotent *producer = NULL;
    if (!rt_list_is_empty(&table->by_age) && producer_of(table->by_age.prev)->id == id)
        return producer_of(table->by_age.prev);
    HASH_FIND(hh, table->by_id, &id, sizeof(id), producer);
    return producer;
}

static struct broker_idempotent *producer_add(struct broker_idempotents *table,
                                              const struct broker_idempotent *state) {
    struct broker_idempotent *producer = rt_alloc(sizeof(*producer));
    *producer = *state;
    rt_list_init(&producer->link);
    HASH_ADD(hh, table->by_id, id, sizeof(producer->id), producer);
    return producer;
}

static struct broker_idempotent *producer_new(struct broker_idempotents *table, int64_t id) {
    return producer_add(table, &(struct broker_idempotent){.id = id, .txn_offset = -1});
}

static void producer_forget(struct broker_idempotents *table, struct broker_idempotent *producer) {
    assert(table->by_id && !producer->pending);
    rt_list_remove(&producer->link);
    HASH_DEL(table->by_id, producer);
    rt_free(producer);
}

void broker_idempotents_init(struct broker_idempotents *table) {
    *table = (struct broker_idempotents){0};
    rt_list_init(&table->by_age);
}

void broker_idempotents_clear(struct broker_idempotents *table) {
    rt_list_each_safe (node, &table->by_age) producer_forget(table, producer_of(node));
    assert(!table->by_id);
}

void broker_idempotents_forget_idle(struct broker_idempotents *table, uint64_t since_ms) {
    rt_list_each_safe (node, &table->by_age) {
        struct broker_idempotent *oldest = producer_of(node);
        bool is_surplus = HASH_COUNT(table->by_id) > BROKER_IDEMPOTENT_PRODUCERS_MAX;
        if (!is_surplus && oldest->written_ms >= since_ms) return;
        if (oldest->pending) return;  // it moves to the end soon
        producer_forget(table, oldest);
    }
}

void broker_idempotents_expire(struct broker_idempotents *table, uint64_t now_ms) {
    bool has_begun = now_ms >= BROKER_IDEMPOTENT_EXPIRY_MS;
    broker_idempotents_forget_idle(table, has_begun ? now_ms - BROKER_IDEMPOTENT_EXPIRY_MS + 1 : 0);
}

bool broker_idempotents_have(const struct broker_idempotents *table, int64_t id) {
    return producer_find(table, id) != NULL;
}

size_t broker_idempotents_count(const struct broker_idempotents *table) {
    return HASH_COUNT(table->by_id);
}

// JUDGING

static int32_t range_end(const struct broker_sequence_range *range) {
    return broker_sequence_add(range->first, range->count);
}

static const struct broker_sequence_range *duplicate_batch_find(
    const struct broker_idempotent *producer, const struct broker_sequenced *batch) {
    for (size_t i = 0; batch->epoch == producer->epoch && i < producer->batch_count; i++) {
        const struct broker_sequence_range *range = &producer->batches[i];
        if (range->first == batch->range.first && range->count == batch->range.count) return range;
    }
    return NULL;
}

static bool predates_recovery(const struct broker_idempotents *table,
                              const struct broker_idempotent *producer) {
    const int64_t offset = producer->batches[0].offset;
    return offset >= 0 && offset < table->offset_floor;
}

// An unknown producer may begin at any sequence, since its state may have expired. But not with a
// batch that directly follows another on its connection (`is_sequel`): the failed earlier batch
// would then be out of order for ever. A batch resent on its own is not a sequel.
static enum broker_sequence_verdict sequence_verdict_of(const struct broker_idempotents *table,
                                                        const struct broker_idempotent *producer,
                                                        const struct broker_sequenced *batch) {
    int32_t first = batch->range.first;
    if (!producer) return batch->is_sequel ? BROKER_SEQUENCE_TOO_EARLY : BROKER_SEQUENCE_NEXT;
    if (producer->pending) {
        bool follows = batch->epoch == producer->pending_epoch && first == producer->pending_end;
        return follows ? BROKER_SEQUENCE_NEXT : BROKER_SEQUENCE_UNDECIDED;
    }
    if (batch->epoch < producer->epoch) return BROKER_SEQUENCE_OLD_EPOCH;
    if (first == (batch->epoch == producer->epoch ? range_end(&producer->batches[0]) : 0))
        return BROKER_SEQUENCE_NEXT;
    if (batch->is_sequel) return BROKER_SEQUENCE_TOO_EARLY;
    uint32_t distance = ((uint32_t)first - (uint32_t)range_end(&producer->batches[0])) & INT32_MAX;
    bool is_ahead = batch->epoch > producer->epoch || distance < INT32_MAX / 2;
    bool may_skip = producer->is_elsewhere || predates_recovery(table, producer);
    return may_skip && is_ahead ? BROKER_SEQUENCE_NEXT : BROKER_SEQUENCE_OUT_OF_ORDER;
}

void broker_idempotents_admit(struct broker_idempotents *table, struct broker_sequenced *batch) {
    struct broker_idempotent *producer = producer_find(table, batch->producer_id);
    const struct broker_sequence_range *original =
        producer ? duplicate_batch_find(producer, batch) : NULL;
    batch->verdict =
        original ? BROKER_SEQUENCE_DUPLICATE : sequence_verdict_of(table, producer, batch);
    if (original) batch->range = *original;
    if (batch->verdict != BROKER_SEQUENCE_NEXT) return;
    if (!producer) producer = producer_new(table, batch->producer_id);
    producer->pending++;
    producer->pending_epoch = batch->epoch;
    producer->pending_end = range_end(&batch->range);
}

// OUTCOMES

static void batch_record(struct broker_idempotents *table, struct broker_idempotent *producer,
                         const struct broker_sequenced *batch, uint64_t written_ms) {
    bool continues_txn = producer->txn_offset >= 0 && producer->txn.most == batch->txn.most &&
                         producer->txn.least == batch->txn.least;
    if (!batch->has_txn || !continues_txn)
        producer->txn_offset = batch->has_txn ? batch->range.offset : -1;
    producer->txn = batch->txn;
    producer->is_elsewhere = false;
    if (producer->epoch != batch->epoch) producer->batch_count = 0;
    if (producer->batch_count < BROKER_IDEMPOTENT_BATCHES) producer->batch_count++;
    memmove(producer->batches + 1, producer->batches,
            sizeof(producer->batches) - sizeof(*producer->batches));
    producer->batches[0] = batch->range;
    producer->epoch = batch->epoch;
    producer->written_ms = written_ms;
    rt_list_remove(&producer->link);
    rt_list_push_back(&table->by_age, &producer->link);
    broker_idempotents_expire(table, written_ms);
}

void broker_idempotents_confirm(struct broker_idempotents *table,
                                const struct broker_sequenced *batch, uint64_t now_ms) {
    struct broker_idempotent *producer = producer_find(table, batch->producer_id);
    assert(producer && producer->pending);
    producer->pending--;
    batch_record(table, producer, batch, now_ms);
}

void broker_idempotents_undo_admit(struct broker_idempotents *table,
                                   const struct broker_sequenced *batch) {
    struct broker_idempotent *producer = producer_find(table, batch->producer_id);
    assert(producer && producer->pending);
    bool is_newest = producer->pending_end == range_end(&batch->range);
    producer->pending_end = is_newest ? batch->range.first : -1;
    if (!--producer->pending && !producer->batch_count) producer_forget(table, producer);
}

void broker_idempotents_replay(struct broker_idempotents *table,
                               const struct broker_sequenced *batch, uint64_t written_ms) {
    struct broker_idempotent *producer = producer_find(table, batch->producer_id);
    batch_record(table, producer ? producer : producer_new(table, batch->producer_id), batch,
                 written_ms);
}

// SNAPSHOTS. The value of a number is the time of the producer's last write. Its name is the base64
// of these varints:
//
//   version, producer id, epoch, first offset of the transaction + 1, the two halves of its id
//   for each batch, the newest first: first sequence, count, offset, timestamp + 1
//
// The version is 2 if the newest batch is a copy.

enum { SNAPSHOT_VERSION = 1, ELSEWHERE_VERSION = 2 };

static void producer_encode(const struct broker_idempotent *producer, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_varint(&w, producer->is_elsewhere ? ELSEWHERE_VERSION : SNAPSHOT_VERSION);
    rt_write_varint(&w, (uint64_t)producer->id);
    rt_write_varint(&w, (uint16_t)producer->epoch);
    rt_write_varint(&w, (uint64_t)producer->txn_offset + 1);
    rt_write_varint(&w, producer->txn.most);
    rt_write_varint(&w, producer->txn.least);
    for (size_t i = 0; i < producer->batch_count; i++) {
        const struct broker_sequence_range *range = &producer->batches[i];
        rt_write_varint(&w, (uint32_t)range->first);
        rt_write_varint(&w, range->count);
        rt_write_varint(&w, (uint64_t)range->offset);
        rt_write_varint(&w, (uint64_t)range->timestamp + 1);
    }
}

static bool producer_decode(struct rt_bytes bytes, struct broker_idempotent *producer) {
    struct rt_reader r = rt_reader_over(bytes);
    uint64_t version = rt_read_varint(&r);
    if (version != SNAPSHOT_VERSION && version != ELSEWHERE_VERSION) return false;
    producer->is_elsewhere = version == ELSEWHERE_VERSION;
    producer->id = (int64_t)rt_read_varint(&r);
    producer->epoch = (int16_t)rt_read_varint(&r);
    producer->txn_offset = (int64_t)(rt_read_varint(&r) - 1);
    producer->txn.most = rt_read_varint(&r);
    producer->txn.least = rt_read_varint(&r);
    do {
        struct broker_sequence_range *range = &producer->batches[producer->batch_count++];
        range->first = (int32_t)rt_read_varint(&r);
        range->count = (uint32_t)rt_read_varint(&r);
        range->offset = (int64_t)rt_read_varint(&r);
        range->timestamp = (int64_t)(rt_read_varint(&r) - 1);
    } while (rt_reader_left(&r) && producer->batch_count < BROKER_IDEMPOTENT_BATCHES);
    return rt_reader_done(&r);
}

struct proto_ml_number *broker_idempotents_save(const struct broker_idempotents *table,
                                                struct rt_arena *arena, size_t *count) {
    struct proto_ml_number *numbers =
        rt_arena_zero(arena, HASH_COUNT(table->by_id) + 1, sizeof(*numbers));
    struct rt_buf bytes = {0}, text = {0};
    *count = 0;
    rt_list_each (node, &table->by_age) {
        rt_buf_clear(&bytes);
        rt_buf_clear(&text);
        producer_encode(producer_of(node), &bytes);
        rt_base64_encode(rt_buf_bytes(&bytes), false, &text);
        numbers[(*count)++] =
            (struct proto_ml_number){.name = rt_arena_copy(arena, rt_buf_bytes(&text)),
                                     .value = (int64_t)producer_of(node)->written_ms};
    }
    rt_buf_fini(&bytes);
    rt_buf_fini(&text);
    return numbers;
}

bool broker_idempotents_load(struct broker_idempotents *table,
                             const struct proto_ml_number *number) {
    struct broker_idempotent state = {.written_ms = (uint64_t)number->value};
    struct rt_buf bytes = {0};
    bool is_new = !rt_base64_decode(number->name, &bytes) &&
                  producer_decode(rt_buf_bytes(&bytes), &state) && !producer_find(table, state.id);
    rt_buf_fini(&bytes);
    if (is_new) rt_list_push_back(&table->by_age, &producer_add(table, &state)->link);
    return is_new;
}
