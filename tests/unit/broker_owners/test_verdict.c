// Which brokers serve, by their reports.
#include <criterion/criterion.h>

#include "broker/service/reach/verdict.h"

enum { BROKERS_MAX = 4 };

// All are sets of bits. Broker `from` does not reach `to` if cuts has the bit from * count + to.
struct situation {
    unsigned count, cuts, lacking, aside;
};

static bool has(unsigned bits, unsigned index) {
    return bits >> index & 1;
}

static bool is_cut(const struct situation *at, unsigned from, unsigned to) {
    return from != to && has(at->cuts, from * at->count + to);
}

// Each broker has its own report first. Returns the brokers that step aside.
static unsigned verdicts(const struct situation *at) {
    static const char *const ids[BROKERS_MAX] = {"a", "b", "c", "d"};
    struct reach_report reports[2 * BROKERS_MAX];
    json_t *lists = json_array();
    unsigned aside = 0;
    for (unsigned from = 0; from < at->count; from++) {
        json_t *list = json_array();
        for (unsigned to = 0; to < at->count; to++) {
            if (is_cut(at, from, to)) json_array_append_new(list, json_string(ids[to]));
        }
        json_array_append_new(lists, list);
        reports[from] = reports[from + at->count] =
            (struct reach_report){ids[from], list, has(at->lacking, from), has(at->aside, from), 0};
    }
    for (unsigned i = 0; i < at->count; i++)
        aside |= (unsigned)(reach_verdict_of(&reports[i], at->count) != REACH_SERVES) << i;
    json_decref(lists);
    return aside;
}

static bool is_sound(const struct situation *at) {
    unsigned all = (1u << at->count) - 1, serving = all & ~at->aside;
    bool is_right = serving && (at->lacking == all || !(serving & at->lacking));
    for (unsigned from = 0; from < at->count; from++) {
        for (unsigned to = 0; to < at->count; to++)
            is_right &= !(has(serving, from) && has(serving, to) && is_cut(at, from, to));
    }
    return is_right;
}

// No broker steps aside if only one of four would be left.
static bool is_outage_of_all(const struct situation *at) {
    bool are_all_cut = at->count == BROKERS_MAX && !at->aside;
    for (unsigned from = 0; from < at->count; from++) {
        for (unsigned to = 0; to < from; to++)
            are_all_cut &= is_cut(at, from, to) || is_cut(at, to, from);
    }
    return are_all_cut;
}

// Returns whether the brokers come to rest in a sound state, and never are all aside.
static bool settles(struct situation at) {
    for (unsigned round = 0; round < 4; round++) {
        unsigned next = verdicts(&at);
        if (next == at.aside) return is_sound(&at) || is_outage_of_all(&at);
        if (next == (1u << at.count) - 1) return false;
        at.aside = next;
    }
    return false;
}

Test(reach_verdict, three_brokers_settle_from_every_situation) {
    for (unsigned bits = 0; bits < 1u << 15; bits++) {
        const struct situation at = {3, bits & 0777, bits >> 9 & 7, bits >> 12};
        bool has_self_cut = at.cuts & 0421;
        if (!has_self_cut && !settles(at)) cr_assert_fail("situation %#o", bits);
    }
}

Test(reach_verdict, four_brokers_settle_after_every_set_of_cuts) {
    for (unsigned cuts = 0; cuts < 1u << 16; cuts++) {
        bool has_self_cut = cuts & 0x8421;
        if (!has_self_cut && !settles((struct situation){.count = 4, .cuts = cuts}))
            cr_assert_fail("cuts %#x", cuts);
    }
}

Test(reach_verdict, the_broker_with_most_cut_links_steps_aside_whoever_dials) {
    cr_expect_eq(verdicts(&(struct situation){.count = 3, .cuts = 0006}), 1);  // a reaches none
    cr_expect_eq(verdicts(&(struct situation){.count = 3, .cuts = 0110}), 1);  // none reaches a
}

Test(reach_verdict, one_broker_does_not_take_the_work_of_four) {
    cr_expect_eq(verdicts(&(struct situation){.count = 4, .cuts = 0x7bde}), 0);
    cr_expect_eq(verdicts(&(struct situation){.count = 4, .cuts = 0x7bde, .lacking = 8}), 14);
}

Test(reach_verdict, brokers_do_not_swap_their_roles) {
    cr_expect_eq(verdicts(&(struct situation){.count = 2, .cuts = 6}), 2);
    cr_expect_eq(verdicts(&(struct situation){.count = 2, .cuts = 6, .aside = 1}), 1);
}

Test(reach_verdict, a_stalled_broker_steps_aside_only_for_one_that_reaches_more_bookies) {
    struct reach_report reports[] = {{.id = "a", .lacks_bookies = true, .silent_bookies = 1},
                                     {.id = "b", .silent_bookies = 1},
                                     {.id = "c"}};
    cr_assert_eq(reach_verdict_of(reports, 2), REACH_SERVES);
    cr_assert_eq(reach_verdict_of(reports, 3), REACH_NO_BOOKIES);
}
