#include "bookie/client/search.h"

#include <assert.h>

void ledger_search_init(struct ledger_search *search, const struct ledger_shape *shape,
                        int64_t entry, uint64_t avoided, bool recovers) {
    *search = (struct ledger_search){.shape = *shape,
                                     .entry = entry,
                                     .unasked = ledger_write_set(shape, entry),
                                     .avoided = avoided,
                                     .recovers = recovers};
}

// The first of `slots` at or after the slot where the entry's write set begins, wrapping around.
static unsigned first_from(const struct ledger_search *search, uint64_t slots) {
    unsigned start = (unsigned)((uint64_t)search->entry % search->shape.ensemble_size);
    uint64_t behind = slots >> start << start;
    return ledger_slot_lowest(behind ? behind : slots);
}

bool ledger_search_next(struct ledger_search *search, unsigned *slot) {
    if (search->state != LEDGER_SEARCHING || !search->unasked) return false;
    uint64_t preferred = search->unasked & ~search->avoided;
    if (preferred & search->near) preferred &= search->near;
    *slot = first_from(search, preferred ? preferred : search->unasked);
    search->unasked &= ~ledger_slot_bit(*slot);
    return true;
}

// Ranks errors by how little they say about the entry. The search reports the highest, so
// RT_ENOTFOUND means that no replica has the entry, and RT_ECORRUPT that no replica has it
// undamaged. After any other error a replica that did not answer may still have it.
static unsigned weight(rt_err err) {
    switch (err) {
    case RT_OK: return 0;
    case RT_ENOTFOUND: return 1;
    case RT_ECORRUPT: return 2;
    case RT_EUNREACHABLE: return 3;
    default: return 4;
    }
}

static bool is_absent(const struct ledger_search *search) {
    const struct ledger_shape *shape = &search->shape;
    bool awaits_answer = search->answers + ledger_slot_count(search->unasked) < shape->write_quorum;
    return search->absent > shape->write_quorum - shape->ack_quorum && !awaits_answer &&
           !(search->unasked & ~search->avoided);
}

enum ledger_search_state ledger_search_answered(struct ledger_search *search, rt_err err) {
    const struct ledger_shape *shape = &search->shape;
    if (search->state != LEDGER_SEARCHING) return search->state;
    search->answers++;
    assert(search->answers <= shape->write_quorum);
    if (!err) return search->state = LEDGER_FOUND;
    if (err == RT_ENOTFOUND) search->absent++;
    if (weight(err) > weight(search->err)) search->err = err;
    if (search->recovers && is_absent(search)) return search->state = LEDGER_ABSENT;
    if (search->answers == shape->write_quorum) search->state = LEDGER_LOST;
    return search->state;
}
