#include "broker/storage/log/acks_record.h"

enum { WORD_BITS = 64 };

// SAVING

// Iterates over runs of consecutive acknowledged entries. acked_range_next returns false after the
// last one.
struct run {
    uint64_t first, last;
};

static bool acked_range_next(const struct broker_acks *acks, struct run *run) {
    run->first = broker_acks_next_acked(acks, run->last + 1);
    if (!run->first) return false;
    run->last = broker_acks_next_open(acks, run->first) - 1;
    return true;
}

static void ranges_save(const struct broker_acks *acks,
                        const struct broker_ledger_list *ledger_list, struct rt_arena *arena,
                        struct proto_ml_acks *record) {
    struct run run = {.last = acks->done};
    while (acked_range_next(acks, &run)) record->range_count++;
    struct proto_ml_range *ranges = rt_arena_zero(arena, record->range_count, sizeof(*ranges));
    record->ranges = ranges;
    for (run.last = acks->done; acked_range_next(acks, &run); ranges++) {
        struct proto_ml_position first = broker_position_of(ledger_list, run.first);
        ranges->after = (struct proto_ml_position){first.ledger, first.entry - 1};
        ranges->last = broker_position_of(ledger_list, run.last);
    }
}

// Saves one ledger's acknowledgements as a bitmap. Copies whole words, because an active
// subscription may write a million gaps every second.
static void span_save(const struct broker_acks *acks, const struct broker_ledger_span *span,
                      struct rt_arena *arena, struct proto_ml_ledger_bits *bits) {
    size_t word_count = (size_t)((span->entries + WORD_BITS - 1) / WORD_BITS);
    int64_t *words = rt_arena_zero(arena, word_count, sizeof(*words));
    *bits = (struct proto_ml_ledger_bits){.ledger = span->ledger, .words = words};
    for (size_t i = 0; i < word_count; i++) {
        uint64_t word = broker_acks_word(acks, span->before + 1 + i * WORD_BITS);
        uint64_t left = span->entries - i * WORD_BITS;
        // Clears the bits of the next ledger.
        if (left < WORD_BITS) word &= (UINT64_C(1) << left) - 1;
        words[i] = (int64_t)word;
        if (word) bits->word_count = i + 1;
    }
}

static void bits_save(const struct broker_acks *acks, const struct broker_ledger_list *ledger_list,
                      struct rt_arena *arena, struct proto_ml_acks *record) {
    struct proto_ml_ledger_bits *bits = rt_arena_zero(arena, ledger_list->count, sizeof(*bits));
    record->bits = bits;
    for (size_t i = 0; i < ledger_list->count; i++) {
        const struct broker_ledger_span *span = broker_ledger_list_at(ledger_list, i);
        if (span->before + span->entries <= acks->done) continue;
        span_save(acks, span, arena, &bits[record->bits_count]);
        record->bits_count += bits[record->bits_count].word_count > 0;
    }
}

static void batches_save(const struct broker_acks *acks,
                         const struct broker_ledger_list *ledger_list, struct rt_arena *arena,
                         struct proto_ml_acks *record) {
    size_t count = HASH_COUNT(acks->batches);
    struct proto_ml_batch *batches = rt_arena_zero(arena, count, sizeof(*batches));
    record->batches = batches;
    record->batch_count = count;
    for (struct broker_batch_acks *batch = acks->batches; batch; batch = batch->hh.next) {
        struct rt_bytes words =
            RT_BYTES((const uint8_t *)batch->words, batch->word_count * sizeof(uint64_t));
        *batches++ = (struct proto_ml_batch){
            .position = broker_position_of(ledger_list, batch->ordinal),
            .words = (const int64_t *)(const void *)rt_arena_copy(arena, words).data,
            .word_count = batch->word_count};
    }
}

void broker_acks_save(const struct broker_acks *acks, const struct broker_ledger_list *ledger_list,
                      enum broker_acks_form form, struct rt_arena *arena,
                      struct proto_ml_acks *record) {
    *record = (struct proto_ml_acks){.mark_delete = broker_position_of(ledger_list, acks->done)};
    if (form == BROKER_ACKS_DONE) return;
    if (acks->behind && form == BROKER_ACKS_RANGES) ranges_save(acks, ledger_list, arena, record);
    if (acks->behind && form == BROKER_ACKS_BITS) bits_save(acks, ledger_list, arena, record);
    if (acks->batches) batches_save(acks, ledger_list, arena, record);
}

// LOADING

static void bits_load(struct broker_acks *acks, const struct broker_ledger_list *ledger_list,
                      const struct proto_ml_ledger_bits *bits) {
    const struct broker_ledger_span *span = broker_ledger_list_find(ledger_list, bits->ledger);
    if (!span) return;
    for (size_t i = 0; i < bits->word_count && i * WORD_BITS < span->entries; i++) {
        uint64_t word = (uint64_t)bits->words[i];
        for (; word; word &= word - 1) {
            uint64_t entry = i * WORD_BITS + (unsigned)__builtin_ctzll(word);
            if (entry < span->entries) (void)broker_acks_add(acks, span->before + entry + 1);
        }
    }
}

static void batch_load(struct broker_acks *acks, const struct broker_ledger_list *ledger_list,
                       const struct proto_ml_batch *batch) {
    uint64_t ordinal = broker_ordinal_of(ledger_list, batch->position);
    uint64_t left = 0;
    for (size_t i = 0; i < batch->word_count; i++) left |= (uint64_t)batch->words[i];
    if (!ordinal || !left) return;  // entries without remaining messages are in the other lists
    (void)broker_acks_add_batch(acks, ordinal, (const uint64_t *)batch->words, batch->word_count);
}

void broker_acks_load(struct broker_acks *acks, const struct broker_ledger_list *ledger_list,
                      const struct proto_ml_acks *record) {
    broker_acks_init(acks, broker_ordinal_upto(ledger_list, record->mark_delete));
    for (size_t i = 0; i < record->range_count; i++) {
        uint64_t after = broker_ordinal_upto(ledger_list, record->ranges[i].after);
        uint64_t last = broker_ordinal_upto(ledger_list, record->ranges[i].last);
        if (after < last) (void)broker_acks_add_range(acks, after + 1, last);
    }
    for (size_t i = 0; i < record->bits_count; i++) bits_load(acks, ledger_list, &record->bits[i]);
    for (size_t i = 0; i < record->batch_count; i++)
        batch_load(acks, ledger_list, &record->batches[i]);
}

static void newest_keep(struct proto_ml_position *newest, struct proto_ml_position position) {
    if (position.entry < 0 || position.ledger < newest->ledger) return;
    if (position.ledger > newest->ledger || position.entry > newest->entry) *newest = position;
}

static struct proto_ml_position bits_newest(const struct proto_ml_ledger_bits *bits) {
    size_t count = bits->word_count;
    while (count && !bits->words[count - 1]) count--;
    if (!count) return (struct proto_ml_position){bits->ledger, -1};
    int unused = __builtin_clzll((uint64_t)bits->words[count - 1]);
    return (struct proto_ml_position){bits->ledger, (int64_t)(count * WORD_BITS) - 1 - unused};
}

struct proto_ml_position broker_acks_newest(const struct proto_ml_acks *record) {
    struct proto_ml_position newest = {-1, -1};
    newest_keep(&newest, record->mark_delete);
    for (size_t i = 0; i < record->range_count; i++) newest_keep(&newest, record->ranges[i].last);
    for (size_t i = 0; i < record->bits_count; i++)
        newest_keep(&newest, bits_newest(&record->bits[i]));
    for (size_t i = 0; i < record->batch_count; i++)
        newest_keep(&newest, record->batches[i].position);
    return newest;
}

bool broker_acks_has_unknown_ledger(const struct broker_ledger_list *ledger_list,
                                    const struct proto_ml_acks *record) {
    int64_t last = ledger_list->count
                       ? broker_ledger_list_at(ledger_list, ledger_list->count - 1)->ledger
                       : -1;
    return broker_acks_newest(record).ledger > last;
}
