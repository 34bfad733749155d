#include "broker/storage/log/ledger_list.h"

#include <assert.h>
#include <string.h>

#include "runtime/mem.h"

enum { CAPACITY_FIRST = 2 };

void broker_ledger_list_fini(struct broker_ledger_list *ledger_list) {
    rt_free(ledger_list->items);
    *ledger_list = (struct broker_ledger_list){0};
}

static void capacity_grow(struct broker_ledger_list *ledger_list) {
    if (ledger_list->first + ledger_list->count < ledger_list->capacity) return;
    if (ledger_list->first > ledger_list->count) {  // more than half of it was trimmed
        memmove(ledger_list->items, ledger_list->items + ledger_list->first,
                ledger_list->count * sizeof(*ledger_list->items));
        ledger_list->moved += ledger_list->first;
        ledger_list->first = 0;
        return;
    }
    ledger_list->capacity = ledger_list->capacity ? 2 * ledger_list->capacity : CAPACITY_FIRST;
    ledger_list->items =
        rt_realloc(ledger_list->items, ledger_list->capacity * sizeof(*ledger_list->items));
}

void broker_ledger_list_begin(struct broker_ledger_list *ledger_list,
                              struct broker_span_filler *filler) {
    assert(!ledger_list->items);
    // Allocates for all spans; untouched memory costs nothing.
    size_t capacity = filler->count + filler->count / 8 + CAPACITY_FIRST;
    *ledger_list =
        (struct broker_ledger_list){.items = rt_alloc_zero(capacity, sizeof(*ledger_list->items)),
                                    .count = filler->count,
                                    .capacity = capacity,
                                    .filler = filler};
}

void broker_ledger_list_append(struct broker_ledger_list *ledger_list, int64_t ledger,
                               uint64_t entries) {
    uint64_t before = broker_ledger_list_last(ledger_list);
    assert(!ledger_list->count ||
           broker_ledger_list_at(ledger_list, ledger_list->count - 1)->ledger < ledger);
    capacity_grow(ledger_list);
    ledger_list->items[ledger_list->first + ledger_list->count++] =
        (struct broker_ledger_span){ledger, before, entries};
}

void broker_ledger_list_grow(struct broker_ledger_list *ledger_list, uint64_t entries) {
    assert(ledger_list->count);
    ledger_list->items[ledger_list->first + ledger_list->count - 1].entries += entries;
}

void broker_ledger_list_trim(struct broker_ledger_list *ledger_list, size_t count) {
    assert(count <= ledger_list->count);
    if (count == ledger_list->count) ledger_list->trimmed = broker_ledger_list_last(ledger_list);
    ledger_list->first += count;
    ledger_list->count -= count;
}

void broker_ledger_list_drop_empty(struct broker_ledger_list *ledger_list) {
    if (!ledger_list->count || broker_ledger_list_at(ledger_list, ledger_list->count - 1)->entries)
        return;
    if (ledger_list->count == 1) ledger_list->trimmed = broker_ledger_list_last(ledger_list);
    ledger_list->count--;
}

const struct broker_ledger_span *broker_ledger_list_at(const struct broker_ledger_list *ledger_list,
                                                       size_t index) {
    assert(index < ledger_list->count);
    const struct broker_ledger_span *span = &ledger_list->items[ledger_list->first + index];
    struct broker_span_filler *filler = ledger_list->filler;
    size_t number = ledger_list->moved + ledger_list->first + index;
    if (!span->entries && filler && number < filler->count)
        filler->fill(filler, number, ledger_list->items, ledger_list->moved);
    return span;
}

uint64_t broker_ledger_list_first(const struct broker_ledger_list *ledger_list) {
    return ledger_list->count ? broker_ledger_list_at(ledger_list, 0)->before
                              : ledger_list->trimmed;
}

uint64_t broker_ledger_list_last(const struct broker_ledger_list *ledger_list) {
    if (!ledger_list->count) return ledger_list->trimmed;
    const struct broker_ledger_span *last =
        broker_ledger_list_at(ledger_list, ledger_list->count - 1);
    return last->before + last->entries;
}

static size_t index_of(const struct broker_ledger_list *ledger_list, size_t number, size_t max) {
    size_t gone = ledger_list->moved + ledger_list->first;
    return number <= gone ? 0 : number - gone < max ? number - gone : max;
}

// Narrows a search range, initially 0 to *high, to one group: the last that begins before `ordinal`
// and whose ledger id is at most `ledger`.
static void range_narrow(const struct broker_ledger_list *ledger_list, int64_t ledger,
                         uint64_t ordinal, size_t *low, size_t *high) {
    const struct broker_span_filler *filler = ledger_list->filler;
    if (!filler) return;
    size_t begun = 0, limit = filler->group_count + 1;
    while (begun < limit) {
        size_t middle = begun + (limit - begun) / 2;
        if (filler->groups[middle].ledger <= ledger && filler->groups[middle].before < ordinal)
            begun = middle + 1;
        else
            limit = middle;
    }
    if (begun) *low = index_of(ledger_list, filler->groups[begun - 1].number, *high);
    if (begun <= filler->group_count)
        *high = index_of(ledger_list, filler->groups[begun].number, *high);
}

// The number of ledgers whose id is at most `ledger`.
static size_t count_upto(const struct broker_ledger_list *ledger_list, int64_t ledger) {
    size_t low = 0, high = ledger_list->count;
    range_narrow(ledger_list, ledger, UINT64_MAX, &low, &high);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (broker_ledger_list_at(ledger_list, middle)->ledger <= ledger)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct broker_ledger_span *broker_ledger_list_find(
    const struct broker_ledger_list *ledger_list, int64_t ledger) {
    size_t count = count_upto(ledger_list, ledger);
    if (!count) return NULL;
    const struct broker_ledger_span *span = broker_ledger_list_at(ledger_list, count - 1);
    return span->ledger == ledger ? span : NULL;
}

uint64_t broker_ordinal_of(const struct broker_ledger_list *ledger_list,
                           struct proto_ml_position position) {
    const struct broker_ledger_span *span = broker_ledger_list_find(ledger_list, position.ledger);
    if (!span || position.entry < 0 || (uint64_t)position.entry >= span->entries) return 0;
    return span->before + (uint64_t)position.entry + 1;
}

uint64_t broker_ordinal_upto(const struct broker_ledger_list *ledger_list,
                             struct proto_ml_position position) {
    size_t count = count_upto(ledger_list, position.ledger);
    if (!count) return broker_ledger_list_first(ledger_list);
    const struct broker_ledger_span *span = broker_ledger_list_at(ledger_list, count - 1);
    if (span->ledger != position.ledger || position.entry >= (int64_t)span->entries)
        return span->before + span->entries;
    return span->before + (position.entry < 0 ? 0 : (uint64_t)position.entry + 1);
}

struct proto_ml_position broker_position_of(const struct broker_ledger_list *ledger_list,
                                            uint64_t ordinal) {
    if (!ledger_list->count) return (struct proto_ml_position){-1, -1};
    // Searches the first ledger whose last ordinal is at least `ordinal`.
    size_t low = 0, high = ledger_list->count - 1;
    range_narrow(ledger_list, INT64_MAX, ordinal, &low, &high);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct broker_ledger_span *span = broker_ledger_list_at(ledger_list, middle);
        if (span->before + span->entries >= ordinal)
            high = middle;
        else
            low = middle + 1;
    }
    const struct broker_ledger_span *span = broker_ledger_list_at(ledger_list, low);
    if (ordinal <= span->before) return (struct proto_ml_position){span->ledger, -1};
    uint64_t entry = ordinal - span->before;
    if (entry > span->entries) entry = span->entries;
    return (struct proto_ml_position){span->ledger, (int64_t)entry - 1};
}

struct proto_ml_position broker_ledger_list_end(const struct broker_ledger_list *ledger_list) {
    return broker_position_of(ledger_list, broker_ledger_list_last(ledger_list));
}
