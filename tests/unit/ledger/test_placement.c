// How the client chooses bookies for an ensemble: spread over racks and regions, weighted by free
// space, and the error if too few bookies are available.
#include <criterion/criterion.h>
#include <string.h>

#include "bookie/client/placement.h"

enum { BOOKIES = 12, SEEDS = 300 };

struct fixture {
    struct placement_bookie bookies[BOOKIES];
    struct placement placement;
    struct rt_random random;
    int chosen[LEDGER_ENSEMBLE_MAX];
    struct rt_why why;
};

static struct fixture fixture_of(enum placement_policy policy, struct ledger_shape shape,
                                 const char *const *locations, unsigned location_count) {
    struct fixture f = {.placement = {.policy = policy, .shape = shape, .racks_min = 2}};
    for (unsigned i = 0; i < BOOKIES && location_count; i++)
        f.bookies[i].location = rt_bytes_of(locations[i % location_count]);
    return f;
}

static rt_err choose(struct fixture *f, uint64_t seed) {
    f->placement.bookies = f->bookies;
    f->placement.count = BOOKIES;
    for (unsigned i = 0; i < LEDGER_ENSEMBLE_MAX; i++) f->chosen[i] = PLACEMENT_NONE;
    rt_random_seed(&f->random, seed);
    rt_err err = placement_choose(&f->placement, &f->random, f->chosen, &f->why);
    for (unsigned i = 0; !err && i < f->placement.shape.ensemble_size; i++) {
        for (unsigned j = 0; j < i; j++) cr_assert_neq(f->chosen[i], f->chosen[j]);
    }
    return err;
}

Test(ledger_placement, every_write_quorum_is_spread_over_racks) {
    static const char *const racks[] = {"/a", "/a", "/a", "/b"};
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct fixture f =
            fixture_of(PLACEMENT_RACKAWARE, (struct ledger_shape){6, 3, 2}, racks, 4);
        f.placement.enforces_racks = true;
        cr_assert_eq(choose(&f, seed), RT_OK, "seed %d: %s", (int)seed, f.why.text);
        cr_assert(placement_is_spread(&f.placement, f.chosen));
    }
}

Test(ledger_placement, replicas_are_spread_over_regions_before_racks) {
    static const char *const racks[] = {"/east/1", "/east/2", "/west/1", "/west/2", "/north/1"};
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct fixture f =
            fixture_of(PLACEMENT_REGIONAWARE, (struct ledger_shape){3, 3, 2}, racks, 5);
        cr_assert_eq(choose(&f, seed), RT_OK);
        char seen[3];
        for (unsigned i = 0; i < 3; i++) seen[i] = (char)f.bookies[f.chosen[i]].location.data[1];
        cr_assert(seen[0] != seen[1] && seen[1] != seen[2] && seen[0] != seen[2]);
    }
}

Test(ledger_placement, read_only_and_excluded_bookies_are_never_chosen) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct fixture f =
            fixture_of((enum placement_policy)(seed % 4), (struct ledger_shape){4, 2, 2}, NULL, 0);
        for (unsigned i = 0; i < 4; i++) f.bookies[i].is_read_only = true;
        for (unsigned i = 4; i < 7; i++) f.bookies[i].is_excluded = true;
        f.bookies[7].is_quarantined = true;
        cr_assert_eq(choose(&f, seed), RT_OK);
        for (unsigned i = 0; i < 4; i++) cr_assert(f.chosen[i] >= 8);
        f.placement.shape.ensemble_size = 5;
        cr_assert_eq(choose(&f, seed), RT_OK, "a quarantined bookie is chosen if no other is left");
    }
}

Test(ledger_placement, a_quarantined_bookie_is_chosen_if_enforced_racks_need_it) {
    static const char *const racks[] = {"/a", "/b"};
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct fixture f =
            fixture_of(PLACEMENT_RACKAWARE, (struct ledger_shape){2, 2, 2}, racks, 2);
        for (unsigned i = 1; i < BOOKIES; i += 2) f.bookies[i].is_quarantined = true;
        cr_assert_eq(choose(&f, seed), RT_OK);
        cr_assert(f.chosen[0] % 2 == 0 && f.chosen[1] % 2 == 0);
        f.placement.enforces_racks = f.bookies[0].is_quarantined = true;
        cr_assert_eq(choose(&f, seed), RT_OK, "%s", f.why.text);
        cr_assert(f.chosen[0] != 0 && f.chosen[1] != 0);
        cr_assert(placement_is_spread(&f.placement, f.chosen));
    }
}

Test(ledger_placement, a_replacement_keeps_the_ensemble_spread_over_racks) {
    static const char *const racks[] = {"/a", "/b", "/c"};
    struct fixture f = fixture_of(PLACEMENT_RACKAWARE, (struct ledger_shape){3, 3, 2}, racks, 3);
    f.placement.bookies = f.bookies;
    f.placement.count = BOOKIES;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        int chosen[LEDGER_ENSEMBLE_MAX] = {0, PLACEMENT_NONE, 2};
        f.bookies[1].is_excluded = true;
        rt_random_seed(&f.random, seed);
        cr_assert_eq(placement_choose(&f.placement, &f.random, chosen, NULL), RT_OK);
        cr_assert(chosen[0] == 0 && chosen[2] == 2 && chosen[1] != 1 && chosen[1] % 3 == 1);
    }
}

// Spreads an ensemble that consists of the first bookies, which are all in rack /a. Returns how
// many bookies were replaced.
static unsigned spread(struct ledger_shape shape, const char *const racks[BOOKIES], uint64_t seed) {
    struct fixture f = fixture_of(PLACEMENT_RACKAWARE, shape, racks, BOOKIES);
    f.placement.bookies = f.bookies;
    f.placement.count = BOOKIES;
    rt_random_seed(&f.random, seed);
    for (unsigned i = 0; i < shape.ensemble_size; i++) f.chosen[i] = (int)i;
    uint64_t replaced = placement_spread(&f.placement, &f.random, f.chosen);
    cr_assert_eq(placement_is_spread(&f.placement, f.chosen), replaced != 0);
    for (unsigned i = 0; i < shape.ensemble_size; i++)
        cr_assert_eq(f.chosen[i] == (int)i, !(replaced & ledger_slot_bit(i)));
    return ledger_slot_count(replaced);
}

Test(ledger_placement, an_ensemble_in_one_rack_is_spread_with_few_changes) {
    static const char *const two[BOOKIES] = {"/a", "/a", "/a", "/a", "/b", "/b",
                                             "/b", "/b", "/b", "/b", "/b", "/b"};
    static const char *const three[BOOKIES] = {"/a", "/a", "/a", "/a", "/b", "/b",
                                               "/b", "/b", "/c", "/c", "/c", "/c"};
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        cr_assert_eq(spread((struct ledger_shape){2, 2, 2}, two, seed), 1);
        cr_assert_eq(spread((struct ledger_shape){3, 3, 2}, two, seed), 1);
        cr_assert_eq(spread((struct ledger_shape){4, 2, 2}, two, seed), 2);
        cr_assert_eq(spread((struct ledger_shape){3, 2, 2}, three, seed), 2);
        cr_assert_eq(spread((struct ledger_shape){3, 2, 2}, two, seed), 0,
                     "three bookies that share entries in pairs need three racks");
    }
}

Test(ledger_placement, the_error_says_why_there_is_no_ensemble) {
    static const char *const racks[] = {"/a"};
    struct fixture f = fixture_of(PLACEMENT_RACKAWARE, (struct ledger_shape){3, 3, 2}, racks, 1);
    cr_assert_eq(choose(&f, 1), RT_OK, "one rack is enough unless racks are enforced");
    f.placement.enforces_racks = true;
    cr_assert_eq(choose(&f, 1), RT_EUNREACHABLE);
    cr_assert(strstr(f.why.text, "2 racks"), "%s", f.why.text);
    for (unsigned i = 0; i < 10; i++) f.bookies[i].is_read_only = true;
    cr_assert_eq(choose(&f, 1), RT_EUNREACHABLE);
    cr_assert(strstr(f.why.text, "needs 3 writable bookies; 12 are registered, 10"), "%s",
              f.why.text);
}

Test(ledger_placement, bookies_with_more_free_space_are_chosen_more_often) {
    unsigned taken[BOOKIES] = {0};
    struct fixture f = fixture_of(PLACEMENT_RANDOM, (struct ledger_shape){1, 1, 1}, NULL, 0);
    f.placement.is_weighted = true;
    f.placement.weight_factor = 3;
    for (unsigned i = 0; i < BOOKIES; i++) f.bookies[i].free_bytes = UINT64_C(100) << 30;
    f.bookies[0].free_bytes = UINT64_C(10) << 30;
    f.bookies[1].free_bytes = UINT64_C(9000) << 30;
    for (uint64_t seed = 1; seed <= 14000; seed++) {
        cr_assert_eq(choose(&f, seed), RT_OK);
        taken[f.chosen[0]]++;
    }
    cr_assert(taken[0] < 200 && taken[1] > 2500 && taken[1] < 3600 && taken[2] > 700, "%u %u %u",
              taken[0], taken[1], taken[2]);
}

Test(ledger_placement, policies_are_named_as_in_bookkeeper) {
    enum placement_policy policy;
    cr_assert(placement_policy_parse(
        rt_bytes_of("org.apache.bookkeeper.client.RegionAwareEnsemblePlacementPolicy"), &policy));
    cr_assert_eq(policy, PLACEMENT_REGIONAWARE);
    cr_assert(!placement_policy_parse(rt_bytes_of("ZoneawareEnsemblePlacementPolicy"), &policy));
}
