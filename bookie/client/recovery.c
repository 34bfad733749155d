#include "bookie/client/recovery.h"

#include "runtime/planted.h"
#include <assert.h>
#include <stddef.h>
#include <string.h>

enum { WINDOW_AT_FIRST_MAX = 16, WINDOW_BYTES = 8 << 20, WORD_BITS = 64 };

void ledger_recovery_init(struct ledger_recovery *recovery, const struct ledger_shape *shape,
                          int64_t segment_first) {
    memset(recovery, 0, offsetof(struct ledger_recovery, searches));
    recovery->shape = *shape;
    recovery->segment_first = segment_first;
    recovery->unasked = ledger_slots_all(shape);
    recovery->lac = recovery->last = -1;
    recovery->end = INT64_MAX;
}

static void fail(struct ledger_recovery *recovery, rt_err err) {
    recovery->state = LEDGER_RECOVERY_FAILED;
    recovery->err = err;
}

static struct ledger_search *search_of(struct ledger_recovery *recovery, int64_t entry) {
    return &recovery->searches[entry % LEDGER_RECOVERY_WINDOW];
}

static void want_ask(struct ledger_recovery *recovery, int64_t entry) {
    unsigned place = (unsigned)(entry % LEDGER_RECOVERY_WINDOW);
    recovery->wants_ask[place / WORD_BITS] |= UINT64_C(1) << place % WORD_BITS;
}

// The next search that needs a replica to ask. NULL: none.
static struct ledger_search *next_wanted(struct ledger_recovery *recovery) {
    for (unsigned i = 0; i < LEDGER_RECOVERY_WINDOW / WORD_BITS; i++) {
        uint64_t *word = &recovery->wants_ask[i];
        if (!*word) continue;
        unsigned bit = ledger_slot_lowest(*word);
        *word &= *word - 1;
        return &recovery->searches[i * WORD_BITS + bit];
    }
    return NULL;
}

// FENCING

// The entries of earlier segments are complete, so the reads never start below the last segment,
// however low the LAC is.
static void start_reads(struct ledger_recovery *recovery) {
    bool is_behind = recovery->lac < recovery->segment_first - 1;
    if (is_behind && !rt_planted(recovery->planted_bugs & LEDGER_BUG_LAC_BEHIND_SEGMENT))
        recovery->lac = recovery->segment_first - 1;
    recovery->next = recovery->begun = recovery->lac + 1;
    recovery->window = WINDOW_AT_FIRST_MAX;
    if (recovery->last < recovery->lac) recovery->last = recovery->lac;
    if (recovery->last - recovery->lac < WINDOW_AT_FIRST_MAX)
        recovery->window = (unsigned)(recovery->last - recovery->lac) + 1;
    recovery->state = LEDGER_RECOVERY_READING;
}

void ledger_recovery_fenced(struct ledger_recovery *recovery, rt_err err, unsigned slot,
                            int64_t lac, int64_t last) {
    if (recovery->state != LEDGER_RECOVERY_FENCING) return;
    recovery->fence_answers++;
    if (err == RT_EACCESS) {
        fail(recovery, err);
        return;
    }
    if (!err && lac > recovery->lac) recovery->lac = lac;
    if (!err && last > recovery->last) recovery->last = last;
    if (!err || err == RT_ENOTFOUND || err == RT_ECORRUPT) {
        recovery->known |= ledger_slot_bit(slot);
    } else {
        recovery->err = err;
    }
    if (err == RT_ETIMEDOUT) recovery->timed_out |= ledger_slot_bit(slot);
    if (recovery->fence_answers < recovery->shape.ensemble_size) return;
    if (ledger_is_covered(&recovery->shape, recovery->known)) {
        recovery->err = RT_OK;
        start_reads(recovery);
    } else {
        fail(recovery, recovery->err);
    }
}

// READING

static bool next_fence(struct ledger_recovery *recovery, struct ledger_recovery_ask *ask) {
    if (!recovery->unasked) return false;
    *ask = (struct ledger_recovery_ask){-1, ledger_slot_lowest(recovery->unasked), true};
    recovery->unasked &= recovery->unasked - 1;
    return true;
}

static void begin_searches(struct ledger_recovery *recovery) {
    while (recovery->begun < recovery->next + recovery->window && recovery->begun < recovery->end) {
        int64_t entry = recovery->begun++;
        ledger_search_init(search_of(recovery, entry), &recovery->shape, entry, recovery->timed_out,
                           true);
        want_ask(recovery, entry);
    }
}

bool ledger_recovery_next_ask(struct ledger_recovery *recovery, struct ledger_recovery_ask *ask) {
    if (recovery->state == LEDGER_RECOVERY_FENCING) return next_fence(recovery, ask);
    if (recovery->state != LEDGER_RECOVERY_READING) return false;
    begin_searches(recovery);
    for (struct ledger_search *search; (search = next_wanted(recovery)) != NULL;) {
        if (search->entry >= recovery->end || !ledger_search_next(search, &ask->slot)) continue;
        ask->entry = search->entry;
        ask->fences = !rt_planted(recovery->planted_bugs & LEDGER_BUG_READ_UNFENCED);
        return true;
    }
    return false;
}

static void fit_window(struct ledger_recovery *recovery, size_t size) {
    size_t max = WINDOW_BYTES / (size + 1);
    if (max < 1) max = 1;
    if (max > LEDGER_RECOVERY_WINDOW) max = LEDGER_RECOVERY_WINDOW;
    recovery->window = recovery->window < max ? recovery->window + 1 : (unsigned)max;
}

void ledger_recovery_read(struct ledger_recovery *recovery, int64_t entry, rt_err err,
                          size_t size) {
    struct ledger_search *search = search_of(recovery, entry);
    if (!ledger_recovery_wants(recovery, entry)) return;
    enum ledger_search_state state = ledger_search_answered(search, err);
    bool is_hasty = rt_planted(recovery->planted_bugs & LEDGER_BUG_STOP_AT_MISSING);
    if (is_hasty && err == RT_ENOTFOUND) state = search->state = LEDGER_ABSENT;
    if (state == LEDGER_SEARCHING) want_ask(recovery, entry);
    if (state == LEDGER_FOUND) fit_window(recovery, size);
    if (state == LEDGER_ABSENT && entry < recovery->end) recovery->end = entry;
}

bool ledger_recovery_wants(const struct ledger_recovery *recovery, int64_t entry) {
    const struct ledger_search *search = &recovery->searches[entry % LEDGER_RECOVERY_WINDOW];
    return recovery->state == LEDGER_RECOVERY_READING && search->entry == entry &&
           search->state == LEDGER_SEARCHING;
}

void ledger_recovery_hurry(struct ledger_recovery *recovery) {
    if (recovery->state != LEDGER_RECOVERY_READING || recovery->next >= recovery->begun) return;
    if (search_of(recovery, recovery->next)->state == LEDGER_SEARCHING)
        want_ask(recovery, recovery->next);
}

// False while a search goes on that may show where the ledger ends. Fails the recovery if an entry
// below the end is lost.
static bool is_end_known(struct ledger_recovery *recovery) {
    const struct ledger_search *lost = NULL;
    for (int64_t entry = recovery->next; entry < recovery->begun && entry < recovery->end;
         entry++) {
        const struct ledger_search *search = search_of(recovery, entry);
        if (search->state == LEDGER_SEARCHING) return false;
        if (search->state == LEDGER_LOST && !lost) lost = search;
    }
    if (lost) fail(recovery, lost->err);
    return !lost;
}

// Entries above one that was never acknowledged were not acknowledged either. So only the next
// entry in order decides: a lost entry further on may be above the end.
bool ledger_recovery_next_found(struct ledger_recovery *recovery, int64_t *entry) {
    if (recovery->state != LEDGER_RECOVERY_READING) return false;
    if (recovery->has_lossy_bookie && !is_end_known(recovery)) return false;
    if (recovery->next == recovery->end) {
        recovery->state = LEDGER_RECOVERY_COMPLETE;
        return false;
    }
    if (recovery->next >= recovery->begun) return false;
    const struct ledger_search *search = search_of(recovery, recovery->next);
    assert(search->entry == recovery->next);
    if (search->state == LEDGER_LOST) fail(recovery, search->err);
    if (search->state != LEDGER_FOUND) return false;
    *entry = recovery->next++;
    return true;
}
