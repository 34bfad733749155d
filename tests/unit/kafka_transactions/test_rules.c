// The record of a transactional id, and the decisions that real clients seldom reach.
#include <criterion/criterion.h>

#include "broker/listeners/kafka/transactions/rules.h"
#include "proto/kafka/errors.h"

static struct rt_arena arena;
static struct rt_bytes names[2];
static struct kafka_txn_state state;

static void state_open(void) {
    names[0] = kafka_txn_group_member(rt_bytes_of("a"), &arena);
    names[1] = kafka_txn_group_member(rt_bytes_of("b"), &arena);
    state = (struct kafka_txn_state){.exists = true,
                                     .record = {.producer = {7, 3},
                                                .former = {7, 2},
                                                .status = KAFKA_STATUS_OPEN,
                                                .timeout_ms = 256,
                                                .began_ms = 4,
                                                .changed_ms = 5,
                                                .txn = {1, 6},
                                                .members = {names, 2}}};
}

static void arena_free(void) {
    rt_arena_fini(&arena);
}

TestSuite(kafka_txn, .init = state_open, .fini = arena_free);

// Returns the effect, and stores its record. A request has the present producer unless it names
// one.
static struct kafka_txn_decision run(struct kafka_txn_input input) {
    if (!input.producer.id) input.producer = state.record.producer;
    const struct kafka_txn_decision decision = kafka_txn_decide(&state, &input, &arena);
    if (decision.effect == KAFKA_EFFECT_COMMIT) {
        state.is_committing = true;
        state.successor = decision.next.producer;
    } else if (decision.next.producer.id) {
        state = (struct kafka_txn_state){.exists = true, .record = decision.next};
    }
    return decision;
}
#define RUN(name, ...) run((struct kafka_txn_input){.verb = KAFKA_VERB_##name, __VA_ARGS__})

Test(kafka_txn, a_record_has_its_golden_bytes_and_no_truncation_is_accepted) {
    const struct rt_bytes golden = RT_BYTES_LITERAL(
        "\1\1\0\0\0\0\0\0\0\7\0\3\0\0\0\0\0\0\0\7\0\2\0\0\1\0\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\5"
        "\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\6\2\0\7group:a\6\1b");
    struct kafka_txn_record decoded;
    struct rt_buf out = {0};
    kafka_txn_record_encode(&state.record, &out);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&out), golden));
    for (size_t size = 0; size < golden.size; size++)
        cr_assert(kafka_txn_record_decode(RT_BYTES(golden.data, size), &arena, &decoded));
    cr_assert(!kafka_txn_record_decode(golden, &arena, &decoded));
    rt_buf_clear(&out);
    kafka_txn_record_encode(&decoded, &out);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&out), golden));
    rt_buf_fini(&out);
}

Test(kafka_txn, only_an_abort_that_was_not_asked_for_raises_the_epoch) {
    RUN(OUTCOME, .txn = {1, 6});
    cr_assert_eq(RUN(ADD, .producer = {7, 3}).error, PROTO_KAFKA_PRODUCER_FENCED);
    state_open();
    RUN(END, .commits = false);
    RUN(OUTCOME, .txn = {1, 6});
    cr_assert(state.record.status == KAFKA_STATUS_ABORTED && state.record.producer.epoch == 3);
}

Test(kafka_txn, the_outcome_of_another_transaction_changes_nothing) {
    cr_assert_eq(RUN(OUTCOME, .txn = {1, 5}).effect, KAFKA_EFFECT_ANSWER);
    cr_assert_eq(RUN(OUTCOME, .txn = {2, 6}).effect, KAFKA_EFFECT_ANSWER);
}

Test(kafka_txn, the_next_transaction_waits_until_the_former_has_ended_everywhere) {
    RUN(OUTCOME, .txn = {1, 6}, .commits = true);
    cr_assert_eq(RUN(END, .commits = true).effect, KAFKA_EFFECT_WAIT);
    cr_assert_eq(RUN(ADD, .members = {names, 1}).effect, KAFKA_EFFECT_WAIT);
    state.is_settled = true;
    cr_assert_eq(RUN(ADD, .members = {names, 1}).effect, KAFKA_EFFECT_JOIN);
    cr_assert_eq(state.record.members.count, 1);
}

Test(kafka_txn, a_group_is_not_refused_while_a_fenced_transaction_may_still_commit) {
    RUN(INIT, .producer = {-1, -1});
    cr_assert_eq(RUN(CHECK, .producer = {7, 3}, .members = {names, 1}).effect, KAFKA_EFFECT_WAIT);
    cr_assert_eq(RUN(OUTCOME, .txn = {1, 6}, .commits = true).next.status, KAFKA_STATUS_COMMITTED);
    cr_assert_eq(RUN(CHECK, .producer = {7, 3}).error, PROTO_KAFKA_PRODUCER_FENCED);
}

Test(kafka_txn, the_last_epoch_is_fenced_and_followed_by_a_new_producer_id) {
    state.record.producer.epoch = INT16_MAX - 1;
    RUN(OUTCOME, .txn = {1, 6});
    state.is_settled = true;
    cr_assert_eq(RUN(ADD, .producer = {7, INT16_MAX}).error, PROTO_KAFKA_PRODUCER_FENCED);
    RUN(INIT, .producer = {-1, -1}, .unused_id = 9);
    cr_assert(state.record.producer.id == 9 && state.record.producer.epoch == 0);
}

Test(kafka_txn, an_open_or_recent_id_does_not_expire) {
    cr_assert_eq(RUN(EXPIRE, .unchanged_since_ms = 5).effect, KAFKA_EFFECT_ANSWER);
    RUN(OUTCOME, .txn = {1, 6});
    cr_assert_eq(RUN(EXPIRE, .unchanged_since_ms = 4).effect, KAFKA_EFFECT_ANSWER);
    cr_assert_eq(RUN(EXPIRE, .unchanged_since_ms = 5).effect, KAFKA_EFFECT_DELETE);
}

Test(kafka_txn, members_count_once_up_to_their_limit) {
    struct kafka_txn_members more = {rt_arena_zero(&arena, KAFKA_TXN_MEMBERS_MAX, sizeof(*names)),
                                     0};
    while (more.count < KAFKA_TXN_MEMBERS_MAX) {
        more.items[more.count] = rt_bytes_of(rt_arena_print(&arena, "p%zu", more.count));
        more.count++;
    }
    more.items[0] = more.items[1] = names[0];
    kafka_txn_members_sort(&more);
    cr_assert_eq(RUN(ADD, .members = more).next.members.count, KAFKA_TXN_MEMBERS_MAX);
    cr_assert_eq(RUN(ADD, .members = {&RT_BYTES_LITERAL("q"), 1}).error,
                 PROTO_KAFKA_POLICY_VIOLATION);
}

// AFTER A RECOVERY

Test(kafka_txn, a_retired_id_refuses_every_former_producer_and_gives_a_new_one_another_id) {
    kafka_txn_retire_producer(&state.record);
    for (unsigned has_ended = 0; has_ended < 2; has_ended++) {
        for (int16_t epoch = 2; epoch < 6; epoch++) {
            const int16_t fenced = PROTO_KAFKA_PRODUCER_FENCED;
            cr_assert_eq(RUN(INIT, .producer = {7, epoch}).error, fenced);
            cr_assert_eq(RUN(ADD, .producer = {7, epoch}, .members = {names, 1}).error, fenced);
            cr_assert_eq(RUN(END, .producer = {7, epoch}, .commits = true).error, fenced);
        }
        RUN(OUTCOME, .txn = {1, 6});
        cr_assert_eq(state.record.status, KAFKA_STATUS_ABORTED);
    }
    state.is_settled = true;
    RUN(INIT, .producer = {-1, -1}, .unused_id = 9);
    cr_assert(state.record.producer.id == 9 && state.record.producer.epoch == 0);
}

Test(kafka_txn, a_retired_id_completes_a_commit_that_was_decided_before_the_cut) {
    kafka_txn_retire_producer(&state.record);
    cr_assert_eq(RUN(CHECK, .producer = {7, 3}, .members = {names, 1}).effect, KAFKA_EFFECT_WAIT);
    cr_assert_eq(RUN(INIT, .producer = {-1, -1}).effect, KAFKA_EFFECT_WAIT);
    cr_assert_eq(RUN(OUTCOME, .txn = {1, 6}, .commits = true).effect, KAFKA_EFFECT_FINISH);
    cr_assert_eq(state.record.status, KAFKA_STATUS_COMMITTED);
    cr_assert_eq(RUN(ADD, .producer = {7, 3}).error, PROTO_KAFKA_PRODUCER_FENCED);
}

// VERSION 2

#define END_2(...) RUN(END, .renews = true, .unused_id = 9, .commits = __VA_ARGS__)

static bool is_confirmed(struct kafka_txn_decision decision) {
    return decision.effect == KAFKA_EFFECT_ANSWER && !decision.error;
}

static void outcome_settle(bool commits) {
    RUN(OUTCOME, .txn = {1, 6}, .commits = commits);
    state.is_settled = true;
}

Test(kafka_txn, each_end_renews_the_epoch_once_and_the_last_one_the_producer_id) {
    for (int i = 0; i < 4; i++) {
        bool commits = i % 2, is_last = i / 2;
        const struct kafka_txn_producer old = {7, is_last ? INT16_MAX - 1 : 3};
        state_open();
        state.record.producer = old;
        END_2(commits, .producer = old);
        cr_assert_eq(END_2(commits, .producer = old).effect, KAFKA_EFFECT_WAIT);
        outcome_settle(commits);
        cr_assert(is_confirmed(END_2(commits, .producer = old)));
        cr_assert(END_2(!commits, .producer = old).error);
        cr_assert_eq(state.record.producer.id, is_last ? 9 : 7);
        cr_assert_eq(state.record.producer.epoch, is_last ? 0 : 4);
        cr_assert(RUN(ADD, .producer = old, .members = {names, 1}).error);
        cr_assert_eq(RUN(ADD, .members = {names, 1}).effect, KAFKA_EFFECT_JOIN);
        cr_assert(END_2(commits, .producer = old).error);
        cr_assert(state.record.status == KAFKA_STATUS_OPEN && !state.is_committing);
    }
}

Test(kafka_txn, a_commit_whose_coordinator_has_moved_renews_the_epoch_when_it_comes_again) {
    state.record.former.id = -1;
    outcome_settle(true);
    cr_assert_eq(END_2(false).error, PROTO_KAFKA_INVALID_TXN_STATE);
    cr_assert_eq(END_2(true).effect, KAFKA_EFFECT_RENEW);
    state.is_settled = true;
    cr_assert(is_confirmed(END_2(true, .producer = {7, 3})));
    cr_assert(is_confirmed(RUN(END, .commits = true, .producer = {7, 3})));
    cr_assert_eq(END_2(true, .producer = {7, 4}).error, PROTO_KAFKA_INVALID_TXN_STATE);
}

Test(kafka_txn, an_abort_without_a_transaction_renews_the_epoch) {
    END_2(true);
    outcome_settle(true);
    cr_assert_eq(END_2(false).effect, KAFKA_EFFECT_RENEW);
    cr_assert(is_confirmed(END_2(false, .producer = {7, 4})));
    cr_assert_eq(END_2(true, .producer = {7, 4}).error, PROTO_KAFKA_PRODUCER_FENCED);
    cr_assert_eq(state.record.producer.epoch, 5);
}

Test(kafka_txn, a_producer_that_has_timed_out_may_abort_but_one_that_was_replaced_may_not) {
    END_2(true);
    outcome_settle(false);
    cr_assert_eq(END_2(true, .producer = {7, 3}).error, PROTO_KAFKA_PRODUCER_FENCED);
    cr_assert(is_confirmed(END_2(false, .producer = {7, 3})));
    RUN(INIT, .producer = {-1, -1});
    cr_assert_eq(END_2(false, .producer = {7, 4}).error, PROTO_KAFKA_PRODUCER_FENCED);
    cr_assert(END_2(false, .producer = {-1, -1}).error);
}
