// What is done about a record, from what is there.
#include <criterion/criterion.h>

#include "broker/cluster/owners/claim.h"

static const struct broker_claim_view nothing = {0}, foreign = {.is_there = true},
                                      former = {.is_there = true, .is_former = true},
                                      own = {.is_there = true, .is_own = true, .is_current = true},
                                      stale = {.is_there = true, .is_own = true};

static void expect(bool is_wanted, const struct broker_claim_view *view,
                   enum broker_claim_move move, enum broker_claim_state wanted) {
    enum broker_claim_state state = BROKER_CLAIM_OPEN;
    cr_expect_eq(broker_claim_next_action(is_wanted, view, &state), move);
    cr_expect_eq(state, wanted);
}

Test(broker_claim, who_wants_a_record_makes_it_unless_somebody_else_has_it) {
    expect(true, &nothing, CLAIM_CREATES, BROKER_CLAIM_OPEN);
    expect(true, &foreign, CLAIM_RESTS, BROKER_CLAIM_TAKEN);
    expect(true, &own, CLAIM_RESTS, BROKER_CLAIM_HELD);
}

Test(broker_claim, what_a_former_session_has_would_go_with_it_and_is_made_anew) {
    expect(true, &former, CLAIM_DELETES, BROKER_CLAIM_OPEN);
    expect(false, &former, CLAIM_DELETES, BROKER_CLAIM_GONE);
}

Test(broker_claim, a_record_that_says_something_old_is_ours_all_the_same) {
    expect(true, &stale, CLAIM_WRITES, BROKER_CLAIM_HELD);
}

Test(broker_claim, who_gives_a_record_up_deletes_only_his_own) {
    expect(false, &own, CLAIM_DELETES, BROKER_CLAIM_GONE);
    expect(false, &foreign, CLAIM_RESTS, BROKER_CLAIM_GONE);
    expect(false, &nothing, CLAIM_RESTS, BROKER_CLAIM_GONE);
}
