// The rules of the state machine that writes a ledger, one test for each.
#include <criterion/criterion.h>
#include <string.h>

#include "bookie/client/writer.h"

enum { WRITES = 16 };

struct stage {
    struct ledger_writer writer;
    struct ledger_slot slots[LEDGER_ENSEMBLE_MAX];
    struct ledger_write writes[WRITES];
    uint64_t sent[WRITES];  // slots that each entry was sent to since the last check
    rt_err done[WRITES];
    unsigned done_count;
};

static const struct ledger_writer_options triple = {
    .shape = {3, 3, 2}, .last_entry = -1, .bytes_max = 100, .slot_bytes_max = 200};

static struct stage *stage_new(const struct ledger_writer_options *options) {
    struct stage *stage = RT_NEW(struct stage);
    ledger_writer_init(&stage->writer, options, stage->slots);
    return stage;
}

static void actions_run(struct stage *stage) {
    struct ledger_send send;
    struct ledger_write *write;
    while (ledger_writer_next_send(&stage->writer, &send))
        stage->sent[send.write->entry] |= ledger_slot_bit(send.slot);
    while ((write = ledger_writer_next_done(&stage->writer)))
        stage->done[stage->done_count++] = write->err;
}

static rt_err add(struct stage *stage, size_t size) {
    int64_t entry = stage->writer.next_entry;
    rt_err err = ledger_writer_add(&stage->writer, &stage->writes[entry], size, 0);
    actions_run(stage);
    return err;
}

static void answer(struct stage *stage, int64_t entry, unsigned slot, rt_err err) {
    ledger_writer_answered(&stage->writer, &stage->writes[entry], slot,
                           stage->writer.slots[slot].generation, err);
    actions_run(stage);
}

Test(ledger_writer, adds_complete_in_order_at_the_ack_quorum) {
    struct stage *stage = stage_new(&triple);
    for (int i = 0; i < 2; i++) cr_assert(!add(stage, 10));
    cr_assert_eq(stage->sent[0], 7);
    answer(stage, 1, 0, RT_OK);
    answer(stage, 1, 2, RT_OK);
    answer(stage, 0, 1, RT_OK);
    cr_assert_eq(stage->done_count, 0);
    answer(stage, 0, 0, RT_OK);
    cr_assert_eq(stage->done_count, 2);
    cr_assert_eq(stage->writer.confirmed.last_entry, 1);
    cr_assert_eq(stage->writer.confirmed.length, 20);
    cr_assert(!ledger_write_is_idle(&stage->writes[0]), "one replica has not answered");
    answer(stage, 0, 2, RT_OK);
    cr_assert(ledger_write_is_idle(&stage->writes[0]));
    rt_free(stage);
}

Test(ledger_writer, an_ensemble_change_stops_the_lac_and_sends_pending_entries_again) {
    struct stage *stage = stage_new(&triple);
    struct ledger_change change;
    for (int i = 0; i < 3; i++) cr_assert(!add(stage, 10));
    for (unsigned slot = 0; slot < 3; slot++) answer(stage, 0, slot, RT_OK);
    answer(stage, 1, 2, RT_OK);
    answer(stage, 2, 2, RT_EIO);
    cr_assert(ledger_writer_next_change(&stage->writer, &change));
    cr_assert(change.first_entry == 1 && change.slots == 4);
    answer(stage, 1, 0, RT_OK);
    cr_assert_eq(stage->done_count, 1, "no add completes during an ensemble change");
    memset(stage->sent, 0, sizeof(stage->sent));
    cr_assert(!add(stage, 10));
    cr_assert_eq(stage->sent[3], 3, "a bookie that is being replaced gets no new entry");
    ledger_writer_changed(&stage->writer, 4);
    actions_run(stage);
    cr_assert(stage->sent[1] == 4 && stage->sent[2] == 4 && stage->sent[3] == 7);
    cr_assert_eq(stage->done_count, 1, "the replaced bookie's answers do not count");
    answer(stage, 1, 1, RT_OK);
    cr_assert_eq(stage->done_count, 2);
    rt_free(stage);
}

Test(ledger_writer, a_fenced_writer_fails_all_pending_adds) {
    struct stage *stage = stage_new(&triple);
    for (int i = 0; i < 2; i++) cr_assert(!add(stage, 10));
    answer(stage, 1, 2, RT_ELOCKED);
    cr_assert(stage->done_count == 2 && stage->done[0] == RT_ELOCKED);
    cr_assert_eq(add(stage, 1), RT_ELOCKED);
    cr_assert_eq(stage->writer.acked.last_entry, -1);
    rt_free(stage);
}

Test(ledger_writer, without_a_spare_bookie_adds_succeed_while_an_ack_quorum_is_reachable) {
    struct stage *stage = stage_new(&triple);
    struct ledger_change change;
    cr_assert(!add(stage, 10));
    answer(stage, 0, 0, RT_EUNREACHABLE);
    cr_assert(ledger_writer_next_change(&stage->writer, &change));
    ledger_writer_changed(&stage->writer, 0);
    answer(stage, 0, 1, RT_OK);
    answer(stage, 0, 2, RT_OK);
    cr_assert_eq(stage->writer.acked.last_entry, 0);
    cr_assert(!add(stage, 10));
    answer(stage, 1, 0, RT_EUNREACHABLE);
    cr_assert(!ledger_writer_next_change(&stage->writer, &change),
              "this failure has caused a change already");
    ledger_writer_retry_changes(&stage->writer);
    cr_assert(ledger_writer_next_change(&stage->writer, &change));
    ledger_writer_changed(&stage->writer, 0);
    answer(stage, 1, 1, RT_EUNREACHABLE);
    cr_assert(ledger_writer_next_change(&stage->writer, &change));
    ledger_writer_changed(&stage->writer, 0);
    actions_run(stage);
    cr_assert_eq(stage->done[1], RT_EUNREACHABLE, "two of three bookies are unreachable");
    rt_free(stage);
}

Test(ledger_writer, pending_bytes_are_limited_and_a_slow_bookie_is_replaced) {
    struct stage *stage = stage_new(&triple);
    struct ledger_change change;
    cr_assert(!add(stage, 150), "a single add may be larger than the limit");
    cr_assert_eq(add(stage, 1), RT_EBUSY);
    answer(stage, 0, 0, RT_OK);
    answer(stage, 0, 1, RT_OK);
    cr_assert(!add(stage, 60));
    cr_assert_eq(stage->sent[1], 3, "the third bookie has too many pending bytes");
    cr_assert(ledger_writer_next_change(&stage->writer, &change));
    cr_assert_eq(change.slots, 4);
    rt_free(stage);
}

Test(ledger_writer, a_bookie_that_fails_after_completion_is_replaced_with_the_next_add) {
    struct stage *stage = stage_new(&triple);
    struct ledger_change change;
    cr_assert(!add(stage, 10));
    answer(stage, 0, 0, RT_OK);
    answer(stage, 0, 1, RT_OK);
    answer(stage, 0, 2, RT_ETIMEDOUT);
    cr_assert(!ledger_writer_next_change(&stage->writer, &change));
    cr_assert(!add(stage, 10));
    cr_assert(ledger_writer_next_change(&stage->writer, &change));
    cr_assert(change.slots == 4 && change.first_entry == 1);
    rt_free(stage);
}

Test(ledger_writer, a_delayed_ensemble_change_waits_until_an_add_cannot_complete) {
    struct ledger_writer_options options = triple;
    struct ledger_change change;
    options.delays_changes = true;
    struct stage *stage = stage_new(&options);
    cr_assert(!add(stage, 10));
    answer(stage, 0, 0, RT_ETIMEDOUT);
    cr_assert(!ledger_writer_next_change(&stage->writer, &change));
    answer(stage, 0, 1, RT_ETIMEDOUT);
    cr_assert(ledger_writer_next_change(&stage->writer, &change));
    cr_assert_eq(change.slots, 3);
    rt_free(stage);
}

Test(ledger_writer, the_writer_fails_when_an_add_has_no_ack_quorum_for_too_long) {
    struct ledger_writer_options options = triple;
    options.quorum_timeout_ms = 100;
    struct stage *stage = stage_new(&options);
    cr_assert(!add(stage, 10));
    ledger_writer_tick(&stage->writer, 99);
    cr_assert(!stage->writer.err);
    ledger_writer_tick(&stage->writer, 100);
    actions_run(stage);
    cr_assert_eq(stage->done[0], RT_ETIMEDOUT);
    rt_free(stage);
}
