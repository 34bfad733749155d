#include "broker/features/dedup/source_gaps.h"

#include <string.h>

bool broker_source_is_before(struct proto_ml_position a, struct proto_ml_position b) {
    return a.ledger != b.ledger ? a.ledger < b.ledger : a.entry < b.entry;
}

static bool is_empty(struct broker_source_gap gap) {
    if (!broker_source_is_before(gap.after, gap.before)) return true;
    return gap.after.ledger == gap.before.ledger && gap.after.entry == gap.before.entry - 1;
}

static void gap_remove(struct broker_source_gaps *gaps, unsigned at) {
    gaps->count--;
    memmove(&gaps->items[at], &gaps->items[at + 1], (gaps->count - at) * sizeof(gaps->items[0]));
}

// Returns the index of the gap that has the position, or `gaps->count` if there is none.
static unsigned gap_find(const struct broker_source_gaps *gaps, struct proto_ml_position position) {
    unsigned at = 0;
    while (at < gaps->count && !(broker_source_is_before(gaps->items[at].after, position) &&
                                 broker_source_is_before(position, gaps->items[at].before)))
        at++;
    return at;
}

// Returns the index of the oldest gap of this kind, or `gaps->count` if there is none.
static unsigned oldest_of(const struct broker_source_gaps *gaps, enum broker_gap_kind kind) {
    unsigned at = 0;
    while (at < gaps->count && gaps->items[at].kind != kind) at++;
    return at;
}

static void gaps_shrink(struct broker_source_gaps *gaps) {
    unsigned at = oldest_of(gaps, BROKER_GAP_UNSENT);
    if (at < gaps->count) return gap_remove(gaps, at);
    gaps->has_overflowed = true;
    at = oldest_of(gaps, BROKER_GAP_UNKNOWN);
    if (at < gaps->count) return gap_remove(gaps, at);
    gaps->items[1].after = gaps->items[0].after;
    gap_remove(gaps, 0);
}

bool broker_source_gaps_add(struct broker_source_gaps *gaps, struct broker_source_gap gap) {
    if (is_empty(gap)) return false;
    unsigned at = gaps->count++;
    for (; at && broker_source_is_before(gap.after, gaps->items[at - 1].after); at--)
        gaps->items[at] = gaps->items[at - 1];
    gaps->items[at] = gap;
    if (gaps->count > BROKER_SOURCE_GAPS_MAX) gaps_shrink(gaps);
    return true;
}

bool broker_source_gaps_have(const struct broker_source_gaps *gaps,
                             struct proto_ml_position position) {
    return gap_find(gaps, position) < gaps->count;
}

void broker_source_gaps_fill(struct broker_source_gaps *gaps, struct proto_ml_position position,
                             bool keeps_front) {
    unsigned at = gap_find(gaps, position);
    if (at == gaps->count) return;
    const struct broker_source_gap whole = gaps->items[at];
    gap_remove(gaps, at);
    if (keeps_front)
        (void)broker_source_gaps_add(gaps,
                                     (struct broker_source_gap){whole.after, position, whole.kind});
    (void)broker_source_gaps_add(gaps,
                                 (struct broker_source_gap){position, whole.before, whole.kind});
}

void broker_source_gaps_clear(struct broker_source_gaps *gaps, struct proto_ml_position after,
                              struct proto_ml_position last) {
    for (unsigned at = gaps->count; at--;) {
        struct broker_source_gap *gap = &gaps->items[at];
        if (broker_source_is_before(gap->after, after)) continue;
        if (broker_source_is_before(gap->after, last)) gap->after = last;
        if (is_empty(*gap)) gap_remove(gaps, at);
    }
}

bool broker_source_gaps_have_lost(const struct broker_source_gaps *gaps) {
    return oldest_of(gaps, BROKER_GAP_LOST) < gaps->count;
}
