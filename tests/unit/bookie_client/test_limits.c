// Time limits, memory limits, and the quarantine of failing bookies.
#include <criterion/criterion.h>

#include "tests/unit/bookie_client/stage.h"

Test(bookie_client, requests_to_a_silent_bookie_time_out_and_the_connection_is_replaced) {
    struct stage *stage = stage_new(11);
    stage->options.add_timeout_ms = 1000;
    stage->options.read_timeout_ms = 2000;
    stage_open(stage);
    stage_add(stage, 0, 1, 5, 0, 10);
    stage_read(stage, 1, 1, 5, 0, 0);
    stage_run(stage, 1100);
    stage_expect(stage, "0:TIMED_OUT", NULL);
    stage_run(stage, 1000);
    stage_expect(stage, "1:TIMED_OUT", "1:in; 1:add 5/0 v2; 1:read 5/0 v2;");
    // The client closes a connection that stays silent for another time limit.
    stage_read(stage, 2, 1, 5, 1, 0);
    stage_run(stage, 1000);
    stage_expect(stage, "2:UNREACHABLE", "1:read 5/1 v2;");
    stage_read(stage, 3, 1, 5, 1, 0);
    stage_expect(stage, "", "1:in; 1:read 5/1 v2;");
    fake_answer(&stage->fakes[0], 3, PROTO_BK_OK, false);
    stage_expect(stage, "3:OK(5/1)", "");
    stage_free(stage);
}

Test(bookie_client, an_answer_after_the_time_limit_is_dropped) {
    struct stage *stage = stage_new(12);
    stage->options.add_timeout_ms = stage->options.read_timeout_ms = 1000;
    stage_open(stage);
    stage_read(stage, 0, 1, 5, 0, 0);
    stage_run(stage, 1100);
    fake_answer(&stage->fakes[0], 0, PROTO_BK_OK, true);
    fake_answer(&stage->fakes[0], 0, PROTO_BK_OK, true);  // and the same answer a second time
    stage_expect(stage, "0:TIMED_OUT", NULL);
    stage_read(stage, 1, 1, 5, 1, 0);
    fake_answer(&stage->fakes[0], 0, PROTO_BK_OK, true);
    stage_expect(stage, "", NULL);
    fake_answer(&stage->fakes[0], 1, PROTO_BK_OK, false);
    stage_expect(stage, "1:OK(5/1)", NULL);
    cr_expect_eq(bookies_stats(stage->bookies).disconnects, 0);
    stage_free(stage);
}

Test(bookie_client, a_slow_request_does_not_close_a_working_connection) {
    struct stage *stage = stage_new(13);
    stage->options.add_timeout_ms = stage->options.read_timeout_ms = 1000;
    stage_open(stage);
    stage_read(stage, 0, 1, 5, 0, 0);
    for (unsigned i = 1; i < 30; i++) {
        stage_read(stage, i, 1, 5, i, 0);
        fake_answer(&stage->fakes[0], 1, PROTO_BK_OK, false);
        stage_run(stage, 100);
        cr_expect_eq(stage->ops[i].result, BOOKIES_OK);
    }
    cr_expect_eq(stage->ops[0].result, BOOKIES_TIMED_OUT);
    cr_expect_eq(bookies_stats(stage->bookies).disconnects, 0);
    cr_expect_eq(bookies_stats(stage->bookies).pending_bytes, 0);
    stage_free(stage);
}

Test(bookie_client, a_long_poll_read_has_its_own_time_limit) {
    struct stage *stage = stage_new(14);
    stage->options.read_timeout_ms = 1000;
    stage_open(stage);
    struct bookies_request poll = {.kind = PROTO_BK_READ,
                                   .flags = PROTO_BK_HAS_PREVIOUS_LAC | PROTO_BK_PIGGYBACK,
                                   .ledger = 5,
                                   .entry = -1,
                                   .previous_lac = 3,
                                   .timeout_ms = 3000};
    stage_send(stage, 0, 1, &poll);
    poll.timeout_ms = 500;
    stage_send(stage, 1, 1, &poll);
    stage_run(stage, 1600);
    stage_expect(stage, "1:TIMED_OUT", NULL);
    fake_answer(&stage->fakes[0], 0, PROTO_BK_OK, false);
    stage_expect(stage, "0:OK(5/-1)", NULL);
    stage_free(stage);
}

Test(bookie_client, bytes_of_unanswered_adds_are_limited_for_each_bookie) {
    struct stage *stage = stage_new(15);
    stage->options.pending_bytes_max = 1 << 20;
    stage_open(stage);
    for (unsigned i = 0; i < 10; i++) stage_add(stage, i, 1, 5, i, 100 << 10);
    cr_expect(bookies_is_full(stage->bookies, rt_bytes_of("b1:3181"), 100 << 10));
    cr_expect_not(bookies_is_full(stage->bookies, rt_bytes_of("b1:3181"), 1 << 10));
    stage_add(stage, 10, 1, 5, 10, 100 << 10);
    cr_expect_eq(stage->ops[10].result, BOOKIES_FULL);
    cr_expect_eq(bookies_stats(stage->bookies).refused_full, 1);
    stage_add(stage, 11, 2, 5, 10, 100 << 10);  // the other bookie is below its limit
    cr_expect_eq(stage->ops[11].dones, 0);
    stage_await_room(stage, 12, 1);
    stage_await_room(stage, 13, 2);
    stage_expect(stage, "10:FULL 13:OK", NULL);
    for (unsigned i = 0; i < 4; i++) fake_answer(&stage->fakes[0], 0, PROTO_BK_OK, false);
    stage_expect(stage, "0:OK 1:OK 2:OK 3:OK", NULL);
    fake_answer(&stage->fakes[0], 0, PROTO_BK_OK, false);
    stage_expect(stage, "4:OK 12:OK", NULL);
    stage_free(stage);
}

Test(bookie_client, a_single_add_may_be_larger_than_the_limit) {
    struct stage *stage = stage_new(16);
    stage->options.pending_bytes_max = 1000;
    stage->options.frame_size_max = PROTO_BK_FRAME_MAX;
    stage_open(stage);
    stage->fakes[0].answers = true;
    stage_add(stage, 0, 1, 5, 0, 100 << 10);
    stage_add(stage, 1, 1, 5, 1, bookies_payload_max(stage->bookies));
    stage_run(stage, 100);
    stage_add(stage, 2, 1, 5, 2, bookies_payload_max(stage->bookies) + 40);
    stage_expect(stage, "0:OK 1:OK 2:TOO_BIG", NULL);
    stage_free(stage);
}

Test(bookie_client, operations_can_be_canceled_at_any_time) {
    struct stage *stage = stage_new(17);
    stage->options.pending_bytes_max = 1000;
    stage_open(stage);
    stage_add(stage, 0, 1, 5, 0, 10 << 10);
    stage_await_room(stage, 1, 1);
    stage_cancel(stage, 1);
    stage_cancel(stage, 0);
    stage_cancel(stage, 0);
    stage_expect(stage, "1:CANCELED 0:CANCELED", NULL);
    stage_free(stage);
}

Test(bookie_client, a_failing_bookie_is_quarantined_for_some_time) {
    struct stage *stage = stage_new(18);
    stage->options.quarantine_errors = 3;
    stage->options.quarantine_interval_ms = 1000;
    stage->options.quarantine_ms = 5000;
    stage_open(stage);
    static const enum proto_bk_code codes[] = {PROTO_BK_FENCED, PROTO_BK_NO_ENTRY, PROTO_BK_IO,
                                               PROTO_BK_IO, PROTO_BK_TOO_MANY_REQUESTS};
    for (unsigned i = 0; i < 5; i++) {
        cr_expect(!bookies_is_quarantined(stage->bookies, stage_bookie(1)));
        stage_add(stage, i, 1, 5, i, 10);
        fake_answer(&stage->fakes[0], 0, codes[i], false);
    }
    cr_expect(bookies_is_quarantined(stage->bookies, stage_bookie(1)));
    cr_expect(!bookies_is_quarantined(stage->bookies, stage_bookie(2)));
    stage->fakes[0].answers = true;
    stage_run(stage, 5000);
    stage_read(stage, 9, 1, 5, 0, 0);  // the loop's clock advances only with events
    cr_expect(!bookies_is_quarantined(stage->bookies, stage_bookie(1)));
    stage_free(stage);
}

Test(bookie_client, a_client_that_is_cut_off_from_all_bookies_quarantines_none) {
    struct stage *stage = stage_new(19);
    stage->options.quarantine_errors = 2;
    stage->options.add_timeout_ms = stage->options.read_timeout_ms = 1000;
    stage_open(stage);
    for (unsigned i = 0; i < 6; i++) stage_add(stage, i, 1 + i / 3, 5, i, 10);
    stage_run(stage, 1500);
    cr_expect_eq(bookies_stats(stage->bookies).timeouts, 6);
    cr_expect(!bookies_is_quarantined(stage->bookies, stage_bookie(1)));
    cr_expect(!bookies_is_quarantined(stage->bookies, stage_bookie(2)));
    stage_run(stage, 3000);
    stage->fakes[1].answers = true;
    for (unsigned i = 0; i < 6; i++) stage_add(stage, i, 1 + i / 3, 6, i, 10);
    stage_run(stage, 1500);
    cr_expect(bookies_is_quarantined(stage->bookies, stage_bookie(1)));
    cr_expect(!bookies_is_quarantined(stage->bookies, stage_bookie(2)));
    stage_free(stage);
}
