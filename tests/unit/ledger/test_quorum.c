// Write sets of entries, quorum coverage, and the search for an entry on its replicas.
#include <criterion/criterion.h>

#include "bookie/client/search.h"

Test(ledger_quorum, entries_are_striped_around_the_ensemble) {
    const struct ledger_shape shape = {5, 3, 2};
    cr_assert_eq(ledger_write_set(&shape, 0), 0x07);
    cr_assert_eq(ledger_write_set(&shape, 3), 0x19);
    cr_assert_eq(ledger_write_set(&shape, 4), 0x13);
    cr_assert_eq(ledger_write_set(&shape, (INT64_C(1) << 33) + 3), 0x07,
                 "entry ids have more than 32 bits");
    const struct ledger_shape largest = {64, 64, 1};
    cr_assert_eq(ledger_write_set(&largest, 7), UINT64_MAX);
}

Test(ledger_quorum, invalid_quorum_sizes_are_refused) {
    struct rt_why why;
    cr_assert_eq(ledger_shape_check(&(struct ledger_shape){3, 3, 2}, &why), RT_OK);
    cr_assert_eq(ledger_shape_check(&(struct ledger_shape){2, 3, 2}, &why), RT_EINVAL);
    cr_assert_eq(ledger_shape_check(&(struct ledger_shape){3, 2, 3}, &why), RT_EINVAL);
    cr_assert_eq(ledger_shape_check(&(struct ledger_shape){3, 2, 0}, &why), RT_EINVAL);
    cr_assert_eq(ledger_shape_check(&(struct ledger_shape){65, 2, 1}, &why), RT_EINVAL);
}

// The definition of quorum coverage, by trying all combinations: every ack quorum of every write
// set contains a slot in `known`.
static bool is_covered(const struct ledger_shape *shape, uint64_t known) {
    for (uint64_t quorum = 0; quorum <= ledger_slots_all(shape); quorum++) {
        if (ledger_slot_count(quorum) != shape->ack_quorum || (quorum & known)) continue;
        for (int64_t entry = 0; entry < shape->ensemble_size; entry++) {
            if (!(quorum & ~ledger_write_set(shape, entry))) return false;
        }
    }
    return true;
}

Test(ledger_quorum, answers_cover_a_ledger_if_every_ack_quorum_contains_an_answer) {
    for (uint32_t e = 1; e <= 6; e++) {
        for (uint32_t w = 1; w <= e; w++) {
            for (uint32_t a = 1; a <= w; a++) {
                const struct ledger_shape shape = {e, w, a};
                for (uint64_t known = 0; known <= ledger_slots_all(&shape); known++)
                    cr_assert_eq(ledger_is_covered(&shape, known), is_covered(&shape, known));
            }
        }
    }
}

static const struct ledger_shape triple = {3, 3, 2};

Test(ledger_search, a_search_asks_replicas_in_turn_and_avoided_bookies_last) {
    struct ledger_search search;
    unsigned slot;
    ledger_search_init(&search, &triple, 1, 2, false);
    cr_assert(ledger_search_next(&search, &slot) && slot == 2);
    cr_assert(ledger_search_next(&search, &slot) && slot == 0);
    cr_assert(ledger_search_next(&search, &slot) && slot == 1);
    cr_assert(!ledger_search_next(&search, &slot));
    cr_assert_eq(ledger_search_answered(&search, RT_ECORRUPT), LEDGER_SEARCHING);
    cr_assert_eq(ledger_search_answered(&search, RT_OK), LEDGER_FOUND);
    cr_assert_eq(ledger_search_answered(&search, RT_EIO), LEDGER_FOUND,
                 "answers after the entry was found change nothing");
}

Test(ledger_search, a_search_asks_near_replicas_first_unless_they_are_avoided) {
    struct ledger_search search;
    unsigned slot;
    ledger_search_init(&search, &triple, 0, 2, false);
    search.near = 2 | 4;
    cr_assert(ledger_search_next(&search, &slot) && slot == 2);
    cr_assert(ledger_search_next(&search, &slot) && slot == 0);
    cr_assert(ledger_search_next(&search, &slot) && slot == 1);
}

static enum ledger_search_state ask(struct ledger_search *search, rt_err answer) {
    unsigned slot;
    cr_assert(ledger_search_next(search, &slot));
    return ledger_search_answered(search, answer);
}

Test(ledger_search, errors_are_no_evidence_that_an_entry_is_absent) {
    struct ledger_search search;
    ledger_search_init(&search, &triple, 0, 0, true);
    cr_assert_eq(ask(&search, RT_ENOTFOUND), LEDGER_SEARCHING);
    cr_assert_eq(ask(&search, RT_ETIMEDOUT), LEDGER_SEARCHING);
    cr_assert_eq(ask(&search, RT_ENOTFOUND), LEDGER_ABSENT);
    ledger_search_init(&search, &triple, 0, 0, true);
    ask(&search, RT_ENOTFOUND);
    ask(&search, RT_ETIMEDOUT);
    cr_assert_eq(ask(&search, RT_EUNREACHABLE), LEDGER_LOST);
    cr_assert_eq(search.err, RT_ETIMEDOUT, "the error is never RT_ENOTFOUND");
}

Test(ledger_search, a_recovery_hears_every_replica_that_is_not_avoided) {
    const struct ledger_shape pair = {2, 2, 2};
    struct ledger_search search;
    unsigned slot;
    ledger_search_init(&search, &pair, 0, 0, true);
    cr_assert_eq(ask(&search, RT_ENOTFOUND), LEDGER_SEARCHING);
    cr_assert_eq(ask(&search, RT_OK), LEDGER_FOUND);
    ledger_search_init(&search, &pair, 0, 0, true);
    cr_assert(ledger_search_next(&search, &slot));
    cr_assert_eq(ask(&search, RT_ENOTFOUND), LEDGER_SEARCHING, "the first has not answered");
    cr_assert_eq(ledger_search_answered(&search, RT_EUNREACHABLE), LEDGER_ABSENT);
    ledger_search_init(&search, &pair, 0, 1, true);
    cr_assert_eq(ask(&search, RT_ENOTFOUND), LEDGER_ABSENT);
}

static rt_err search_result(rt_err first, rt_err second, rt_err third) {
    struct ledger_search search;
    ledger_search_init(&search, &triple, 0, 0, false);
    ledger_search_answered(&search, first);
    ledger_search_answered(&search, second);
    cr_assert_eq(ledger_search_answered(&search, third), LEDGER_LOST);
    return search.err;
}

Test(ledger_search, an_entry_is_corrupt_only_if_no_replica_can_be_intact) {
    cr_expect_eq(search_result(RT_ECORRUPT, RT_EUNREACHABLE, RT_ENOTFOUND), RT_EUNREACHABLE);
    cr_expect_eq(search_result(RT_EUNREACHABLE, RT_ECORRUPT, RT_ECORRUPT), RT_EUNREACHABLE);
    cr_expect_eq(search_result(RT_ECORRUPT, RT_ETIMEDOUT, RT_EUNREACHABLE), RT_ETIMEDOUT);
    cr_expect_eq(search_result(RT_ENOTFOUND, RT_ECORRUPT, RT_ENOTFOUND), RT_ECORRUPT);
}

Test(ledger_search, a_read_asks_all_replicas_before_it_fails) {
    struct ledger_search search;
    ledger_search_init(&search, &triple, 0, 0, false);
    cr_assert_eq(ledger_search_answered(&search, RT_ENOTFOUND), LEDGER_SEARCHING);
    cr_assert_eq(ledger_search_answered(&search, RT_ENOTFOUND), LEDGER_SEARCHING);
    cr_assert_eq(ledger_search_answered(&search, RT_ENOTFOUND), LEDGER_LOST);
    cr_assert_eq(search.err, RT_ENOTFOUND);
}
