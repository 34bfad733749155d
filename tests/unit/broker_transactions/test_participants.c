#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/coordinators/transactions/participants.h"
#include "runtime/backoff.h"
#include "tests/lib/hand_machine.h"

enum { NOTICES = 40, LIMIT = 10 };

// A transport whose requests stay under way until the test answers them.
static struct {
    struct hand_machine hand;
    struct txn_transport transport;
    struct txn_participants *participants;
    struct txn_notice notices[NOTICES];
    struct txn_sending sendings[NOTICES];
    unsigned sent, under_way, done, made;
} world;

static struct txn_sending *send(struct txn_transport *transport, struct txn_notice *notice) {
    struct txn_sending *sending = &world.sendings[notice->sequence];
    (void)transport;
    sending->notice = notice;
    world.sent++;
    world.under_way++;
    return sending;
}

static void cancel(struct txn_transport *transport, struct txn_sending *sending) {
    (void)transport;
    sending->notice = NULL;
    world.under_way--;
}

static void on_done(struct txn_notice *notice) {
    (void)notice;
    world.done++;
}

static void tell(const char *topic) {
    struct txn_notice *notice = &world.notices[world.made];
    *notice = (struct txn_notice){.sequence = world.made++, .topic = topic, .done = on_done};
    txn_participants_notify(world.participants, notice);
}

// Answers the requests to a topic that are under way now.
static void answer(const char *topic, const char *failure) {
    struct txn_notice *notices[NOTICES];
    unsigned count = 0;
    for (unsigned i = 0; i < world.made; i++) {
        struct txn_notice *notice = world.sendings[i].notice;
        if (!notice || notice->topic != topic) continue;
        world.sendings[i].notice = NULL;
        notices[count++] = notice;
    }
    for (unsigned i = 0; i < count; i++) {
        world.under_way--;
        txn_sending_done(notices[i], failure);
    }
}

static void (*body)(void);

static void run(struct rt_task *task) {
    (void)task;
    body();
}

static void turn(void (*next)(void)) {
    struct rt_task task;
    body = next;
    hand_in_turn(&world.hand, run, &task);
    hand_settle(&world.hand);
}

static const char bad[] = "bad", good[] = "good";

static void begin(void) {
    world.transport = (struct txn_transport){.send = send, .cancel = cancel};
    world.participants = txn_participants_new(hand_loop(&world.hand, 0), &world.transport, LIMIT);
    for (unsigned i = 0; i < NOTICES / 2; i++) tell(bad);
}

static void tell_good(void) {
    for (unsigned i = 0; i < NOTICES / 2; i++) tell(good);
}

static void fail_bad(void) {
    answer(bad, "away");
}

static void answer_good(void) {
    while (world.done < NOTICES / 2) answer(good, NULL);
}

static void answer_bad(void) {
    answer(bad, NULL);
}

static void finish(void) {
    for (unsigned i = 0; i < NOTICES; i++) txn_notice_cancel(&world.notices[i]);
    cr_expect_eq(txn_participants_counts(world.participants).pending, 0);
    txn_participants_free(world.participants);
}

Test(broker_transactions, a_bad_participant_does_not_hold_up_others) {
    hand_machine_init(&world.hand, 1);
    turn(begin);
    cr_expect_eq(world.under_way, LIMIT);
    turn(fail_bad);
    cr_expect_eq(world.under_way, 0, "a failed request gives its place back");
    world.hand.now_ns += rt_backoff_max_ns(RT_RETRY_SHORT, 1);
    hand_settle(&world.hand);
    cr_expect_eq(world.under_way, 1, "a participant that has failed gets one request at a time");
    turn(tell_good);
    cr_expect_eq(world.under_way, LIMIT);
    turn(answer_good);
    cr_expect_eq(world.done, NOTICES / 2);
    cr_expect_eq(world.under_way, 1);
    turn(answer_bad);
    cr_expect_eq(world.done, NOTICES / 2 + 1);
    cr_expect_eq(world.under_way, LIMIT, "all are sent once it answers again");
    turn(finish);
    cr_expect_eq(world.under_way, 0);
    hand_machine_fini(&world.hand);
}

static void tell_one(void) {
    world.transport = (struct txn_transport){.send = send, .cancel = cancel};
    world.participants = txn_participants_new(hand_loop(&world.hand, 0), &world.transport, LIMIT);
    tell(bad);
}

static void check_trouble(void) {
    cr_expect_str_eq(txn_notice_last_error(&world.notices[0]), "away");
    finish();
}

Test(broker_transactions, delays_between_requests_grow_to_five_seconds) {
    enum { MINUTES = 10 };
    hand_machine_init(&world.hand, 1);
    turn(tell_one);
    for (unsigned s = 0; s < MINUTES * 60; s++) {
        turn(fail_bad);
        world.hand.now_ns += RT_NS_PER_S;
        hand_settle(&world.hand);
    }
    cr_expect(world.sent >= MINUTES * 60 / 6 && world.sent <= MINUTES * 60 / 4 + 8, "%u",
              world.sent);
    turn(check_trouble);
    hand_machine_fini(&world.hand);
}
