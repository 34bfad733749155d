#include "broker/features/queues/halves/table.h"

#include <assert.h>

enum { MS_PER_S = 1000 };

void half_table_fini(struct half_table *table) {
    half_items_clear(&table->items);
}

size_t half_table_unfinished_count(const struct half_table *table) {
    return table->counts[HALF_OPEN] + table->counts[HALF_PARKED] + table->counts[HALF_MOVING] +
           table->arriving;
}

static bool has_append_in_flight(const struct half_item *item) {
    return item->stores_message || item->stores_verdict || item->stores_copy;
}

// JUDGING

static enum half_judgement prepare_request_classify(const struct half_item *item, bool is_full,
                                                    enum half_kind *kind) {
    if (item->stores_message || item->stores_verdict) return HALF_WAITS;
    if (item->state != HALF_UNKNOWN && item->state != HALF_EARLY_COMMIT) return HALF_DUPLICATE;
    *kind = item->state == HALF_UNKNOWN ? HALF_RECORD_PREPARED : HALF_RECORD_LATE;
    return is_full ? HALF_FULL : HALF_STORE;
}

// A verdict need not wait until its half message is stored, since it follows that message in the
// log.
static enum half_judgement verdict_request_classify(const struct half_item *item, bool commits,
                                                    enum half_kind *kind) {
    if (item->stores_verdict) return HALF_WAITS;
    if (item->state != HALF_UNKNOWN && !half_item_is_open(item)) {
        *kind = HALF_RECORD_REPEAT;
        return commits == (item->state != HALF_ROLLED_BACK) ? HALF_STORE : HALF_LOSES;
    }
    *kind = half_item_is_open(item) ? HALF_RECORD_COMMIT : HALF_RECORD_EARLY_COMMIT;
    if (!commits) *kind = HALF_RECORD_ROLLBACK;
    return HALF_STORE;
}

enum half_judgement half_table_classify_request(const struct half_table *table,
                                                enum half_request request, size_t unfinished_max,
                                                struct half_record *record) {
    static const struct half_item unknown = {.state = HALF_UNKNOWN};
    const struct half_item *item = half_items_find(&table->items, record->key);
    if (!item) item = &unknown;
    if (request == HALF_PREPARE)
        return prepare_request_classify(item, half_table_unfinished_count(table) >= unfinished_max,
                                        &record->kind);
    return verdict_request_classify(item, request == HALF_COMMIT, &record->kind);
}

// APPLYING. A record may meet an older state than the one that it was judged against, because the
// stored cursor lags and a replay sees ids that were already moved and forgotten. The record then
// overrides the state.

static void item_set_state(struct half_table *table, struct half_item *item, enum half_state state,
                           enum half_line line, uint64_t rank) {
    if (item->state != HALF_UNKNOWN) table->counts[item->state]--;
    if (state != HALF_UNKNOWN) table->counts[state]++;
    item->state = state & 7;
    half_items_set_queue(&table->items, item, line, rank);
}

static void ordinal_replace(uint64_t *ordinal, uint64_t next, struct half_settled *settled) {
    assert(settled->count < 2);
    if (*ordinal) settled->ordinals[settled->count++] = *ordinal;
    *ordinal = next;
}

static struct half_item *item_get_or_add(struct half_table *table, struct half_key key) {
    struct half_item *item = half_items_find(&table->items, key);
    return item ? item : half_items_add(&table->items, key);
}

static void message_apply(struct half_table *table, const struct half_record *record,
                          uint64_t ordinal, struct half_settled *settled) {
    struct half_item *item = item_get_or_add(table, record->key);
    ordinal_replace(&item->message, ordinal, settled);
    item->prepared_s = (uint32_t)(record->at_ms / MS_PER_S);
    item->checks = record->checks;
    item->intervals = 0;
    if (!half_item_is_open(item)) item->has_letter = false;
    item->has_early_commit = record->kind == HALF_RECORD_LATE;
    if (item->has_early_commit)
        return item_set_state(table, item, HALF_MOVING, HALF_LINE_MOVES, ordinal);
    ordinal_replace(&item->verdict, 0, settled);
    if (record->kind == HALF_RECORD_PARKED)
        item_set_state(table, item, HALF_PARKED, HALF_LINE_NONE, 0);
    else
        item_set_state(table, item, HALF_OPEN, HALF_LINE_CHECKS, record->due_ms);
}

static void verdict_apply(struct half_table *table, const struct half_record *record,
                          uint64_t ordinal, struct half_settled *settled) {
    struct half_item *item = item_get_or_add(table, record->key);
    item->has_early_commit = record->kind == HALF_RECORD_EARLY_COMMIT;
    if (half_item_is_open(item) && (item->has_early_commit || record->kind == HALF_RECORD_COMMIT)) {
        ordinal_replace(&item->verdict, ordinal, settled);
        return item_set_state(table, item, HALF_MOVING, HALF_LINE_MOVES, ordinal);
    }
    enum half_state state = item->has_early_commit ? HALF_EARLY_COMMIT : HALF_COMMITTED;
    if (record->kind == HALF_RECORD_ROLLBACK) state = HALF_ROLLED_BACK;
    ordinal_replace(&item->message, 0, settled);
    ordinal_replace(&item->verdict, ordinal, settled);
    item_set_state(table, item, state, HALF_LINE_OUTCOMES, record->at_ms);
}

static void dead_letter_record_apply(struct half_table *table, const struct half_record *record) {
    struct half_item *item = half_items_find(&table->items, record->key);
    if (item) item->has_letter = true;
}

static bool record_carries_message(const struct half_record *record) {
    return record->kind <= HALF_RECORD_LATE;
}

static bool changes_state(const struct half_record *record) {
    return record->kind < HALF_RECORD_REPEAT;
}

struct half_settled half_table_apply(struct half_table *table, const struct half_record *record,
                                     uint64_t ordinal) {
    struct half_settled settled = {0};
    if (record_carries_message(record))
        message_apply(table, record, ordinal, &settled);
    else if (changes_state(record))
        verdict_apply(table, record, ordinal, &settled);
    else if (record->kind == HALF_RECORD_REPEAT)
        settled.ordinals[settled.count++] = ordinal;
    else
        dead_letter_record_apply(table, record);
    return settled;
}

// STORING

void half_table_begin_append(struct half_table *table, const struct half_record *record,
                             bool is_copy) {
    if (!changes_state(record)) return;
    struct half_item *item = item_get_or_add(table, record->key);
    // A copy that follows a verdict in the log would open the id again.
    assert(!item->stores_verdict);
    if (is_copy) {
        assert(half_item_is_open(item) && !item->stores_copy);
        item->stores_copy = true;
    } else if (record_carries_message(record)) {
        item->stores_message = true;
        table->arriving++;
    } else {
        item->stores_verdict = true;
    }
}

struct half_settled half_table_end_append(struct half_table *table,
                                          const struct half_record *record, bool is_copy,
                                          uint64_t ordinal) {
    struct half_item *item =
        changes_state(record) ? half_items_find(&table->items, record->key) : NULL;
    if (item && is_copy) {
        item->stores_copy = false;
    } else if (item && record_carries_message(record)) {
        item->stores_message = false;
        table->arriving--;
    } else if (item) {
        item->stores_verdict = false;
    }
    if (ordinal) return half_table_apply(table, record, ordinal);
    if (item && item->state == HALF_UNKNOWN && !has_append_in_flight(item))
        half_items_remove(&table->items, item);
    return (struct half_settled){0};
}

struct half_settled half_table_mark_moved(struct half_table *table, struct half_item *item,
                                          uint64_t now_ms) {
    struct half_settled settled = {0};
    assert(item->state == HALF_MOVING);
    ordinal_replace(&item->message, 0, &settled);
    item_set_state(table, item, HALF_COMMITTED, HALF_LINE_OUTCOMES, now_ms);
    return settled;
}

bool half_table_forget(struct half_table *table, uint64_t since_ms, size_t count_max,
                       struct half_settled *settled) {
    struct half_item *item = half_items_first(&table->items, HALF_LINE_OUTCOMES);
    *settled = (struct half_settled){0};
    // Keeps the outcome while a record for the id is being stored: its half message was judged
    // against this outcome, and the next verdict must be, too.
    if (!item || has_append_in_flight(item)) return false;
    if (item->rank >= since_ms &&
        half_items_line_length(&table->items, HALF_LINE_OUTCOMES) <= count_max)
        return false;
    ordinal_replace(&item->verdict, 0, settled);
    item_set_state(table, item, HALF_UNKNOWN, HALF_LINE_NONE, 0);
    half_items_remove(&table->items, item);
    return true;
}
