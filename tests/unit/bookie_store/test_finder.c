// A finder gives the same answers as a search through all extents, whatever it has searched before.
#include "bookie/server/store/store_internal.h"
#include "runtime/random.h"
#include "tests/unit/bookie_store/cases.h"

enum { LEDGER = 3, ENTRIES = 600, FLUSHES = 60, EXTENTS_MAX = 1000, SEARCHES = 20000 };

static struct bookie_location all[EXTENTS_MAX];
static size_t all_count;

// Returns the span_max of the ledger.
static uint32_t all_list(struct rt_kv *kv) {
    struct rt_kv_iter *iter = rt_kv_iter_new(kv, NULL, BOOKIE_COLUMN_EXTENTS);
    uint32_t span_max = 0;
    all_count = 0;
    for (rt_kv_iter_seek(iter, RT_BYTES("", 0)); rt_kv_iter_valid(iter); rt_kv_iter_next(iter)) {
        struct bookie_location *at = &all[all_count];
        cr_assert_eq(bookie_location_read(rt_kv_iter_key(iter), rt_kv_iter_value(iter), at), RT_OK);
        if (at->ledger != LEDGER) continue;
        if (at->last - at->first > span_max) span_max = (uint32_t)(at->last - at->first);
        cr_assert_lt(++all_count, EXTENTS_MAX);
    }
    rt_kv_iter_free(iter);
    return span_max;
}

// Returns the newest extent below the generation `before` that overlaps these entries, or NULL.
static const struct bookie_location *newest_of(int64_t first, int64_t last, uint64_t before) {
    const struct bookie_location *newest = NULL;
    for (const struct bookie_location *at = all; at < all + all_count; at++) {
        if (at->first > last || at->last < first || at->generation >= before) continue;
        if (!newest || at->generation > newest->generation) newest = at;
    }
    return newest;
}

static void search_check(struct bookie_finder *finder, int64_t entry, uint64_t before) {
    const struct bookie_location *expected = newest_of(entry, entry, before);
    struct bookie_location found;
    bool is_covered = false;
    rt_err err = bookie_finder_find(finder, entry, before, &found);
    cr_assert_eq(err, expected ? RT_OK : RT_ENOTFOUND);
    if (!expected) return;
    cr_assert(found.first == expected->first && found.generation == expected->generation);
    if (entry % 2) return;
    cr_assert_eq(bookie_finder_is_covered(finder, &found, &is_covered), RT_OK);
    cr_assert_eq(is_covered,
                 newest_of(found.first, found.last, UINT64_MAX)->generation > found.generation);
}

static void search_piece(struct fixture *fixture) {
    struct rt_random *random = fixture->user;
    struct bookie_finder finder;
    int64_t entry = 0;
    bookie_finder_init(&finder, fixture->store->kv, NULL, LEDGER, all_list(fixture->store->kv));
    cr_assert_geq(all_count, FLUSHES);
    for (unsigned i = 0; i < SEARCHES; i++) {
        // Steps of every size in both directions, also beyond the last extent.
        const uint64_t reach = UINT64_C(1) << rt_random_below(random, 9);
        entry += (int64_t)rt_random_below(random, 3 * reach) - (int64_t)reach;
        entry = (entry + 2 * ENTRIES) % (2 * ENTRIES);
        search_check(&finder, entry, i % 4 ? UINT64_MAX : rt_random_below(random, FLUSHES));
    }
    bookie_finder_fini(&finder);
    fixture_done(fixture, RT_OK);
}

SIM_CASE(bookie_store_finder, searches_in_any_order_find_the_newest_of_overlapping_extents) {
    struct rt_random random;
    rt_random_seed(&random, 1);
    fixture_open(fixture);
    fixture_put_range(fixture, LEDGER - 1, 0, 10);
    fixture_put_range(fixture, LEDGER + 1, 0, 10);
    for (unsigned i = 0; i < FLUSHES; i++) {
        // Half of them crowd the beginning, where a search passes more extents than a window has.
        const int64_t first = (int64_t)rt_random_below(&random, i % 2 ? ENTRIES : 40);
        fixture_put_range(fixture, LEDGER, first, first + (int64_t)rt_random_below(&random, 30));
        cr_assert_eq(fixture_flush(fixture), RT_OK);
    }
    fixture->user = &random;
    fixture_run(fixture, search_piece);
}
