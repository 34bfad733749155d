// Runs the model of a ledger with random faults. With planted bugs, the model has to find a
// violation.
#include <criterion/criterion.h>

#include "tests/unit/ledger/model.h"

// With a sanitizer each run takes ten times as long.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SEEDS = 500, SEEDS_PLANTED = 20000 };
#else
enum { SEEDS = 4000, SEEDS_PLANTED = 20000 };
#endif

static const struct ledger_shape shapes[] = {{3, 3, 2}, {5, 3, 2}, {3, 2, 2}, {5, 5, 3},
                                             {4, 3, 3}, {5, 4, 2}, {3, 3, 3}, {2, 2, 1}};
enum { SHAPES = sizeof(shapes) / sizeof(shapes[0]) };

Test(ledger_model, acknowledged_entries_survive_crashes_of_writers_recoveries_and_bookies) {
    unsigned acked = 0, changes = 0, recovered = 0, closed = 0, closed_by_writers = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        const struct model_options options = {.shape = shapes[seed % SHAPES],
                                              .delays_changes = seed % 3 == 0,
                                              .loses_reads = seed % 5 == 0,
                                              .writer_closes = seed % 4 == 0};
        struct model *model = model_run(seed, &options);
        cr_assert(!model->failure[0], "seed %llu: %s", (unsigned long long)seed, model->failure);
        acked += model->acked_count;
        changes += model->change_count;
        recovered += model->recovered_count;
        closed += model->metadata.state == CLOSED;
        closed_by_writers += model->writer_closes;
        model_free(model);
    }
    cr_assert(acked > SEEDS && changes > SEEDS / 4 && recovered > SEEDS / 2,
              "%u acknowledged, %u changes, %u recovered", acked, changes, recovered);
    cr_assert(closed > SEEDS * 9 / 10 && closed_by_writers > SEEDS / 100,
              "%u closed, %u of them by their writers", closed, closed_by_writers);
}

static void assert_found(struct model_options options, const char *bug) {
    for (uint64_t seed = 1; seed <= SEEDS_PLANTED; seed++) {
        options.shape = shapes[seed % SHAPES];
        struct model *model = model_run(seed, &options);
        bool is_found = model->failure[0];
        model_free(model);
        if (is_found) return;
    }
    cr_assert(false, "no run has detected the planted bug: %s", bug);
}

Test(ledger_model, completing_an_add_too_early_is_detected) {
    assert_found((struct model_options){.writer_bugs = LEDGER_BUG_ACK_EARLY}, "early");
}

Test(ledger_model, an_ensemble_change_that_forgets_pending_adds_is_detected) {
    assert_found((struct model_options){.writer_bugs = LEDGER_BUG_FORGET_IN_FLIGHT}, "forgets");
}

Test(ledger_model, a_lac_that_advances_during_an_ensemble_change_is_detected) {
    assert_found((struct model_options){.writer_bugs = LEDGER_BUG_LAC_MOVES}, "moves");
}

Test(ledger_model, a_recovery_that_advances_the_lac_is_detected) {
    assert_found((struct model_options){.writer_bugs = LEDGER_BUG_RECOVERY_CONFIRMS}, "confirms");
}

Test(ledger_model, a_recovery_that_ends_a_ledger_because_one_bookie_lacks_an_entry_is_detected) {
    assert_found((struct model_options){.recovery_bugs = LEDGER_BUG_STOP_AT_MISSING}, "stops");
}

Test(ledger_model, recovery_reads_that_do_not_fence_are_detected) {
    assert_found(
        (struct model_options){.recovery_bugs = LEDGER_BUG_READ_UNFENCED, .loses_reads = true},
        "unfenced");
}

Test(ledger_model, a_recovery_that_begins_before_the_last_segment_is_detected) {
    assert_found((struct model_options){.recovery_bugs = LEDGER_BUG_LAC_BEHIND_SEGMENT}, "behind");
}

Test(ledger_model, a_recovery_that_overwrites_the_result_of_another_is_detected) {
    assert_found((struct model_options){.closes_blindly = true}, "blindly");
}
