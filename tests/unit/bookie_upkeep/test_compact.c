// When compaction frees space: dead files at once, other files by thresholds and intervals.
#include <criterion/criterion.h>

#include "tests/unit/bookie_upkeep/fixture.h"

enum { HOUR_MS = 3600 * 1000, ENTRIES = 30 };

static struct bookie_store_stats stats_of(struct fixture *fixture) {
    return bookie_store_stats(fixture->store);
}

// Creates files of 64 KiB, in which all ledgers have equal shares.
static struct fixture *fixture_with_files(unsigned files, int64_t ledgers) {
    struct fixture *fixture = fixture_new();
    fixture->body_size = 1000;
    for (int64_t ledger = 1; ledger <= ledgers; ledger++) tree_add(&fixture->tree, ledger);
    for (unsigned file = 0; file < files; file++) {
        for (int64_t entry = 0; entry < 64 / ledgers; entry++) {
            for (int64_t ledger = 1; ledger <= ledgers; ledger++)
                cr_assert_eq(fixture_add(fixture, ledger, file * ENTRIES + entry, 0), PROTO_BK_OK);
        }
        fixture_flush(fixture);
    }
    return fixture;
}

Test(bookie_upkeep_compaction, a_ledger_file_without_live_entries_is_removed_after_the_collection) {
    struct fixture *fixture = fixture_with_files(4, 2);
    fixture->options.minor_live = fixture->options.major_live = 0;
    fixture_upkeep_open(fixture);
    uint64_t before = stats_of(fixture).file_bytes;
    tree_remove(&fixture->tree, 1);
    tree_remove(&fixture->tree, 2);
    fixture_force(fixture, false, false);
    cr_assert_lt(stats_of(fixture).file_bytes, before / 2);
    cr_assert_eq(stats_of(fixture).live_bytes, 0);
    cr_assert_gt(fixture_status(fixture).freed_dead_bytes, before / 2);
    fixture_free(fixture);
}

Test(bookie_upkeep_compaction, a_forced_major_compaction_merges_live_entries) {
    struct fixture *fixture = fixture_with_files(6, 4);
    fixture_upkeep_open(fixture);
    uint64_t before = stats_of(fixture).file_bytes;
    for (int64_t ledger = 1; ledger <= 3; ledger++) tree_remove(&fixture->tree, ledger);
    fixture_force(fixture, false, true);
    uint64_t behind_minor = stats_of(fixture).file_bytes;
    fixture_force(fixture, true, false);
    struct bookie_upkeep_status status = fixture_status(fixture);
    cr_assert_eq(status.majors, 1);
    cr_assert_eq(status.minors, 1);
    cr_assert_gt(status.major_ms, 0);
    cr_assert_lt(stats_of(fixture).file_bytes, behind_minor, "a quarter lives in most files");
    cr_assert_lt(stats_of(fixture).file_bytes, before * 6 / 10);
    for (unsigned file = 0; file < 6; file++)
        cr_assert_eq(fixture_read(fixture, 4, file * ENTRIES + 3, 0), PROTO_BK_OK);
    fixture_free(fixture);
}

Test(bookie_upkeep_compaction, compactions_start_at_their_intervals) {
    struct fixture *fixture = fixture_with_files(6, 8);
    fixture->options.gc_wait_ms = 60 * 1000;
    fixture_upkeep_open(fixture);
    for (int64_t ledger = 1; ledger <= 7; ledger++) tree_remove(&fixture->tree, ledger);
    stage_run(&fixture->stage, HOUR_MS / 2);
    cr_assert_eq(fixture_status(fixture).deleted_ledgers, 7);
    cr_assert_geq(fixture_status(fixture).collections, 29);
    cr_assert_eq(fixture_status(fixture).minors, 0);
    uint64_t before = stats_of(fixture).file_bytes;
    stage_run(&fixture->stage, HOUR_MS);
    cr_assert_eq(fixture_status(fixture).minors, 1);
    cr_assert_lt(stats_of(fixture).file_bytes, before / 2);
    fixture_free(fixture);
}

static void full_act(struct stage *stage) {
    bookie_upkeep_on_disks(rt_container_of(stage, struct fixture, stage)->upkeep, true, true);
}

Test(bookie_upkeep_compaction, a_full_disk_is_collected_and_compacted_within_seconds) {
    struct fixture *fixture = fixture_with_files(6, 4);
    fixture->options.gc_wait_ms = HOUR_MS;
    fixture_upkeep_open(fixture);
    stage_act(&fixture->stage, full_act);
    stage_run(&fixture->stage, HOUR_MS / 10);
    uint64_t before = stats_of(fixture).file_bytes;
    for (int64_t ledger = 1; ledger <= 3; ledger++) tree_remove(&fixture->tree, ledger);
    stage_run(&fixture->stage, 10 * 1000);
    cr_assert_lt(stats_of(fixture).file_bytes, before * 6 / 10);
    for (unsigned file = 0; file < 6; file++)
        cr_assert_eq(fixture_read(fixture, 4, file * ENTRIES + 3, 0), PROTO_BK_OK);
    fixture_free(fixture);
}

static void filling_act(struct stage *stage) {
    bookie_upkeep_on_filling(rt_container_of(stage, struct fixture, stage)->upkeep, true);
}

Test(bookie_upkeep_compaction, a_disk_that_is_filling_up_is_compacted_soon_after_deletions) {
    struct fixture *fixture = fixture_with_files(6, 4);
    fixture->options.gc_wait_ms = HOUR_MS;
    fixture_upkeep_open(fixture);
    stage_act(&fixture->stage, filling_act);
    stage_run(&fixture->stage, HOUR_MS / 10);
    cr_assert_eq(fixture_status(fixture).majors, 0);
    uint64_t before = stats_of(fixture).file_bytes;
    for (int64_t ledger = 1; ledger <= 3; ledger++) tree_remove(&fixture->tree, ledger);
    stage_run(&fixture->stage, 60 * 1000);
    cr_assert_lt(stats_of(fixture).file_bytes, before * 6 / 10);
    cr_assert_eq(fixture_status(fixture).majors, 1);
    fixture_free(fixture);
}

static void suspend_act(struct stage *stage) {
    bookie_upkeep_suspend_compaction(rt_container_of(stage, struct fixture, stage)->upkeep, true,
                                     true);
}

static void resume_act(struct stage *stage) {
    bookie_upkeep_resume_compaction(rt_container_of(stage, struct fixture, stage)->upkeep, true,
                                    true);
}

Test(bookie_upkeep_compaction, a_suspended_compaction_waits_until_it_is_resumed) {
    struct fixture *fixture = fixture_with_files(2, 2);
    fixture->options.gc_wait_ms = 600 * 1000;
    fixture_upkeep_open(fixture);
    stage_act(&fixture->stage, suspend_act);
    stage_run(&fixture->stage, 3 * HOUR_MS);
    cr_assert(fixture_status(fixture).is_major_suspended &&
              fixture_status(fixture).is_minor_suspended);
    cr_assert_eq(fixture_status(fixture).minors, 0);
    fixture_force(fixture, false, true);
    cr_assert_eq(fixture_status(fixture).minors, 1, "a person may still ask for it");
    stage_act(&fixture->stage, resume_act);
    stage_run(&fixture->stage, 2 * HOUR_MS);
    cr_assert_gt(fixture_status(fixture).minors, 1);
    fixture_free(fixture);
}
