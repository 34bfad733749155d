// Repair of damaged and missing entries: which repair jobs a bookie starts, and how it uses their
// results. The jobs themselves are tested with whole bookies (tests/sim).
#include <criterion/criterion.h>
#include <stdio.h>

#include "runtime/file.h"
#include "tests/unit/bookie_upkeep/fixture.h"

enum { ENTRIES = 60, MINUTE_MS = 60000 };

static void damage_act(struct stage *stage) {
    struct fixture *fixture = rt_container_of(stage, struct fixture, stage);
    struct rt_machine *machine = rt_loop_machine(stage->loop);
    char path[64];
    struct rt_file *file;
    snprintf(path, sizeof(path), "ledgers/current/%016llx.gel",
             (unsigned long long)bookie_store_file_after(fixture->store, 0));
    cr_assert_eq(rt_file_open_now(machine, path, RT_FILE_WRITE, &file, NULL), RT_OK);
    cr_assert_eq(rt_file_write_now(file, 20000, RT_BYTES_LITERAL("?")), RT_OK);
    rt_file_close_now(file);
}

static struct fixture *fixture_damaged(void) {
    struct fixture *fixture = fixture_new();
    fixture->body_size = 3000;
    fixture->options.repairer = &fixture->repairer;
    for (int64_t entry = 0; entry < ENTRIES; entry++) {
        cr_assert_eq(fixture_add(fixture, 5, entry, 0), PROTO_BK_OK);
        if (entry % 20 == 19) fixture_flush(fixture);
    }
    stage_act(&fixture->stage, damage_act);
    fixture_upkeep_open(fixture);
    return fixture;
}

static void scrub_act(struct stage *stage) {
    bookie_upkeep_scrub(rt_container_of(stage, struct fixture, stage)->upkeep);
}

static void scrub(struct fixture *fixture) {
    uint64_t scrubs = fixture_status(fixture).scrubs;
    stage_act(&fixture->stage, scrub_act);
    for (unsigned i = 0; i < 10000 && fixture_status(fixture).scrubs == scrubs; i++)
        stage_run(&fixture->stage, 10);
    cr_assert_eq(fixture_status(fixture).scrubs, scrubs + 1);
}

static unsigned unread_count(struct fixture *fixture) {
    unsigned unread = 0;
    for (int64_t entry = 0; entry < ENTRIES; entry++) {
        enum proto_bk_code code = fixture_read(fixture, 5, entry, 0);
        cr_assert(code == PROTO_BK_OK || code == PROTO_BK_IO);
        unread += code == PROTO_BK_IO;
    }
    return unread;
}

Test(bookie_upkeep_repair, damaged_entries_are_replaced_by_copies_of_other_bookies) {
    struct fixture *fixture = fixture_damaged();
    scrub(fixture);
    struct bookie_repair_request repair_request = *fixture_repair_request(fixture);
    cr_assert(repair_request.ledger == 5 && repair_request.replaces && !repair_request.in_limbo);
    cr_assert(repair_request.first >= 0 && repair_request.last < 20);
    cr_assert_eq(unread_count(fixture), repair_request.last - repair_request.first + 1);
    for (int64_t entry = repair_request.first; entry <= repair_request.last; entry++)
        cr_assert_eq(fixture_add(fixture, 5, entry, PROTO_BK_RECOVERY), PROTO_BK_OK);
    fixture_repair_request_end(fixture, RT_OK);
    for (unsigned i = 0; i < 1000 && !fixture_status(fixture).mended_ranges; i++)
        stage_run(&fixture->stage, 10);
    cr_assert_eq(fixture_status(fixture).mended_ranges, 1);
    cr_assert_eq(fixture_status(fixture).damaged_ranges, 0);
    cr_assert_eq(unread_count(fixture), 0);
    scrub(fixture);
    // The damaged extent still exists in the file, but the index no longer uses it.
    size_t count;
    const struct bookie_damage *known = bookie_upkeep_damages(fixture->upkeep, &count);
    for (size_t i = 0; i < count; i++) cr_assert_eq(known[i].ledger, -1);
    fixture_no_repair_request(fixture, 2 * MINUTE_MS);
    fixture_free(fixture);
}

Test(bookie_upkeep_repair, a_read_of_damaged_entries_starts_their_repair) {
    struct fixture *fixture = fixture_damaged();
    cr_assert_gt(unread_count(fixture), 0);
    cr_assert_eq(fixture_repair_request(fixture)->ledger, 5);
    fixture_free(fixture);  // while the repair job is running
}

Test(bookie_upkeep_repair, a_failed_repair_is_tried_again_after_growing_pauses) {
    struct fixture *fixture = fixture_damaged();
    scrub(fixture);
    for (unsigned i = 0; i < 3; i++) {
        fixture_repair_request_end(fixture, i % 2 ? RT_EAGAIN : RT_EUNREACHABLE);
        fixture_no_repair_request(fixture, UINT64_C(1500) << i);
        cr_assert_eq(fixture_repair_request(fixture)->ledger, 5);
    }
    cr_assert_eq(fixture_status(fixture).damaged_ranges, 1);
    fixture_repair_request_end(fixture, RT_ENOTFOUND);
    fixture_no_repair_request(fixture, 2 * MINUTE_MS);
    cr_assert_eq(fixture_status(fixture).lost_ranges, 1);
    cr_assert_gt(unread_count(fixture), 0, "lost is not absent");
    fixture_free(fixture);
}

// AFTER POSSIBLE LOSSES

static void doubt_act(struct stage *stage) {
    struct fixture *fixture = rt_container_of(stage, struct fixture, stage);
    struct bookie_ledger *ledger = bookie_ledger_try_acquire(fixture->store, 2);
    ledger->limbo = true;
    bookie_ledger_changed(fixture->store, ledger);
    bookie_ledger_release(fixture->store, ledger);
    bookie_store_set_flags(fixture->store, BOOKIE_STORE_IN_DOUBT);
}

static struct fixture *fixture_in_doubt(void) {
    struct fixture *fixture = fixture_new();
    fixture->options.repairer = &fixture->repairer;
    fixture_fill(fixture, 1, 3);
    stage_act(&fixture->stage, doubt_act);
    cr_assert_eq(fixture_read(fixture, 2, 1, 0), PROTO_BK_UNKNOWN_LEDGER_STATE);
    fixture_upkeep_open(fixture);
    return fixture;
}

static bool is_in_doubt(struct fixture *fixture) {
    stage_run(&fixture->stage, 1000);
    bool in_doubt = fixture_status(fixture).is_in_doubt;
    cr_assert_eq(in_doubt, (bookie_store_flags(fixture->store) & BOOKIE_STORE_IN_DOUBT) != 0);
    return in_doubt;
}

Test(bookie_upkeep_repair, after_possible_losses_every_ledger_is_checked_and_leaves_limbo) {
    struct fixture *fixture = fixture_in_doubt();
    for (int64_t ledger = 1; ledger <= 3; ledger++) {
        const struct bookie_repair_request *repair_request = fixture_repair_request(fixture);
        cr_assert(repair_request->ledger == ledger && !repair_request->replaces);
        cr_assert(repair_request->first == 0 && repair_request->last == INT64_MAX);
        cr_assert_eq(repair_request->in_limbo, ledger == 2);
        cr_assert(is_in_doubt(fixture));
        fixture_repair_request_end(fixture, RT_OK);
    }
    fixture_no_repair_request(fixture, 2 * MINUTE_MS);
    cr_assert_not(is_in_doubt(fixture));
    cr_assert_eq(fixture_read(fixture, 2, 1, 0), PROTO_BK_NO_ENTRY);
    fixture_free(fixture);
}

Test(bookie_upkeep_repair, the_check_for_losses_is_repeated_if_a_ledger_stays_incomplete) {
    struct fixture *fixture = fixture_in_doubt();
    fixture_repair_request_end(fixture, RT_OK);
    fixture_repair_request_end(fixture, RT_EUNREACHABLE);
    fixture_repair_request_end(
        fixture, RT_ENOTFOUND);  // a ledger that no bookie has completely stays incomplete
    for (unsigned i = 0; i < 2; i++) {
        fixture_no_repair_request(fixture, 1500);
        cr_assert(is_in_doubt(fixture));
        cr_assert_eq(fixture_read(fixture, 2, 1, 0), PROTO_BK_UNKNOWN_LEDGER_STATE);
        cr_assert_eq(fixture_repair_request(fixture)->ledger, 2);
        fixture_repair_request_end(fixture, i ? RT_OK : RT_EUNREACHABLE);
    }
    fixture_no_repair_request(fixture, 2 * MINUTE_MS);
    cr_assert_not(is_in_doubt(fixture));
    cr_assert_eq(fixture_status(fixture).lost_ranges, 1);
    fixture_free(fixture);
}

static void unsure_act(struct stage *stage) {
    struct fixture *fixture = rt_container_of(stage, struct fixture, stage);
    struct bookie_ledger *ledger = bookie_ledger_try_acquire(fixture->store, 1);
    bookie_ledger_set_unsure(fixture->store, ledger);
    bookie_ledger_release(fixture->store, ledger);
    bookie_store_set_flags(fixture->store, BOOKIE_STORE_IN_DOUBT | BOOKIE_STORE_UNSURE);
}

// The first check finds the ledger open, and a recovery closes it while its other replica is away.
Test(bookie_upkeep_repair, an_unsure_ledger_is_checked_again_after_it_has_caught_up) {
    struct fixture *fixture = fixture_new();
    fixture->options.repairer = &fixture->repairer;
    fixture_fill(fixture, 1, 1);
    stage_act(&fixture->stage, unsure_act);
    fixture_upkeep_open(fixture);
    while (fixture_repair_request(fixture)->catches_up)
        fixture_repair_request_end(fixture, RT_EUNREACHABLE);
    fixture_repair_request_end(fixture, RT_OK);
    cr_assert(fixture_repair_request(fixture)->catches_up);
    fixture_repair_request_end(fixture, RT_OK);
    for (unsigned i = 0; i < 2; i++) {
        cr_assert_not(fixture_repair_request(fixture)->catches_up);
        cr_assert(is_in_doubt(fixture));
        fixture_repair_request_end(fixture, i ? RT_OK : RT_EUNREACHABLE);
    }
    fixture_no_repair_request(fixture, 2 * MINUTE_MS);
    cr_assert_not(is_in_doubt(fixture));
    fixture_free(fixture);
}

static void accept_act(struct stage *stage) {
    struct fixture *fixture = rt_container_of(stage, struct fixture, stage);
    cr_assert_eq(bookie_upkeep_accept_loss(fixture->upkeep), fixture_status(fixture).is_in_doubt);
}

// All bookies of a ledger may have lost entries, so none can determine its last entry until an
// operator accepts the loss.
Test(bookie_upkeep_repair, an_operator_can_end_limbo_by_accepting_the_loss) {
    struct fixture *fixture = fixture_in_doubt();
    fixture_repair_request_end(fixture, RT_OK);
    fixture_repair_request_end(fixture, RT_EUNREACHABLE);
    fixture_repair_request_end(fixture, RT_OK);
    fixture_no_repair_request(fixture, 1000);
    cr_assert_eq(fixture_read(fixture, 2, 1, 0), PROTO_BK_UNKNOWN_LEDGER_STATE);
    stage_act(&fixture->stage, accept_act);
    const struct bookie_repair_request *repair_request = fixture_repair_request(fixture);
    cr_assert(repair_request->ledger == 2 && !repair_request->in_limbo &&
              repair_request->accepts_loss);
    cr_assert_eq(fixture_read(fixture, 2, 1, 0), PROTO_BK_NO_ENTRY);
    fixture_repair_request_end(fixture, RT_OK);
    fixture_no_repair_request(fixture, 2 * MINUTE_MS);
    cr_assert_not(is_in_doubt(fixture));
    stage_act(&fixture->stage, accept_act);
    fixture_free(fixture);
}

// After an operator has accepted the loss, permanent errors end the check of a ledger; a time-out
// does not.
Test(bookie_upkeep_repair,
     after_an_accepted_loss_only_ledgers_with_temporary_errors_are_checked_again) {
    struct fixture *fixture = fixture_in_doubt();
    fixture_repair_request_end(fixture, RT_ECORRUPT);
    fixture_repair_request_end(fixture, RT_EUNSUPPORTED);
    fixture_repair_request_end(fixture, RT_ETIMEDOUT);
    fixture_no_repair_request(fixture, 1000);
    stage_act(&fixture->stage, accept_act);
    fixture_repair_request_end(fixture, RT_ECORRUPT);
    fixture_repair_request_end(fixture, RT_EUNSUPPORTED);
    fixture_repair_request_end(fixture, RT_ETIMEDOUT);
    cr_assert(is_in_doubt(fixture));
    const struct bookie_repair_request *repair_request = fixture_repair_request(fixture);
    cr_assert(repair_request->ledger == 3 && repair_request->accepts_loss);
    fixture_repair_request_end(fixture, RT_OK);
    fixture_no_repair_request(fixture, 2 * MINUTE_MS);
    cr_assert_not(is_in_doubt(fixture));
    cr_assert_eq(fixture_status(fixture).lost_ranges, 2);
    fixture_free(fixture);
}
