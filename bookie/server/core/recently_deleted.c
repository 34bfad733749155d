#include "bookie/server/core/recently_deleted.h"

#include <assert.h>
#include <string.h>

#include "runtime/loop.h"
#include "runtime/mem.h"

enum { CAPACITY_MIN = 64, DAY_S = 24 * 60 * 60 };

static uint64_t day_of(uint64_t now_ns) {
    return now_ns / (DAY_S * RT_NS_PER_S);
}

static size_t slot_of(const struct bookie_recently_deleted_day *day, int64_t ledger) {
    uint64_t hash = (uint64_t)ledger * UINT64_C(0x9e3779b97f4a7c15);
    size_t at = (size_t)(hash >> 32) & (day->capacity - 1);
    while (day->slots[at] != ledger && day->slots[at] >= 0) at = (at + 1) & (day->capacity - 1);
    return at;
}

static void day_fini(struct bookie_recently_deleted *set, struct bookie_recently_deleted_day *day) {
    set->count -= day->count;
    rt_free(day->slots);
    *day = (struct bookie_recently_deleted_day){0};
}

// Drops sets that are at least eight days old, so that every id is kept for a full week.
static void expired_days_drop(struct bookie_recently_deleted *set, uint64_t today) {
    for (unsigned i = 0; i < BOOKIE_RECENTLY_DELETED_DAYS; i++) {
        struct bookie_recently_deleted_day *day = &set->days[i];
        if (day->count && today - day->day >= BOOKIE_RECENTLY_DELETED_DAYS) day_fini(set, day);
    }
}

static void day_grow(struct bookie_recently_deleted_day *day) {
    struct bookie_recently_deleted_day old = *day;
    day->capacity = old.capacity ? 2 * old.capacity : CAPACITY_MIN;
    day->slots = rt_alloc(day->capacity * sizeof(*day->slots));
    memset(day->slots, 0xff, day->capacity * sizeof(*day->slots));
    for (size_t i = 0; i < old.capacity; i++) {
        if (old.slots[i] >= 0) day->slots[slot_of(day, old.slots[i])] = old.slots[i];
    }
    rt_free(old.slots);
}

void bookie_recently_deleted_fini(struct bookie_recently_deleted *set) {
    for (unsigned i = 0; i < BOOKIE_RECENTLY_DELETED_DAYS; i++) day_fini(set, &set->days[i]);
    assert(set->count == 0);
}

void bookie_recently_deleted_add(struct bookie_recently_deleted *set, int64_t ledger,
                                 uint64_t now_ns) {
    uint64_t today = day_of(now_ns);
    struct bookie_recently_deleted_day *day = &set->days[today % BOOKIE_RECENTLY_DELETED_DAYS];
    assert(ledger >= 0);
    expired_days_drop(set, today);
    day->day = today;
    if (4 * (day->count + 1) > 3 * day->capacity) day_grow(day);
    int64_t *slot = &day->slots[slot_of(day, ledger)];
    if (*slot == ledger) return;
    *slot = ledger;
    day->count++;
    set->count++;
}

bool bookie_recently_deleted_has(struct bookie_recently_deleted *set, int64_t ledger,
                                 uint64_t now_ns) {
    if (set->count == 0) return false;
    expired_days_drop(set, day_of(now_ns));
    for (unsigned i = 0; i < BOOKIE_RECENTLY_DELETED_DAYS; i++) {
        const struct bookie_recently_deleted_day *day = &set->days[i];
        if (day->count && day->slots[slot_of(day, ledger)] == ledger) return true;
    }
    return false;
}
