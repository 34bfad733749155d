// Compaction frees space and loses no live entry; verification finds damaged extents.
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/store/compaction.h"
#include "bookie/server/store/store_internal.h"
#include "tests/unit/bookie_store/cases.h"

#define COMPACTION_CASE(name) BOTH_CASE(bookie_store_compaction, name)

static struct {
    struct fixture *fixture;
    struct bookie_compact_op op;
    struct bookie_verify_op verify;
    uint64_t file;
    struct bookie_damage damaged[100];
    size_t damaged_count;
    unsigned ended;
    rt_err ended_err;
} run;

static void compacted(struct bookie_compact_op *op, rt_err err) {
    (void)op;
    fixture_done(run.fixture, err);
}

static void compact_piece(struct fixture *fixture) {
    run.fixture = fixture;
    run.op = (struct bookie_compact_op){.done = compacted};
    bookie_store_compact(fixture->store, &run.op, run.file);
}

static rt_err compact(struct fixture *fixture, uint64_t file) {
    run.file = file;
    fixture_run(fixture, compact_piece);
    return fixture->err;
}

static void pick_piece(struct fixture *fixture) {
    run.file = 0;
    (void)bookie_store_compactable(fixture->store, 60, &run.file, 1);
    fixture_done(fixture, RT_OK);
}

static uint64_t file_to_compact(struct fixture *fixture) {
    fixture_run(fixture, pick_piece);
    return run.file;
}

static void verified(struct bookie_verify_op *op, rt_err err) {
    run.damaged_count = op->damaged.size / sizeof(run.damaged[0]);
    assert(run.damaged_count <= 100);
    if (run.damaged_count > 0) memcpy(run.damaged, op->damaged.data, op->damaged.size);
    rt_buf_fini(&op->damaged);
    fixture_done(run.fixture, err);
}

static void verify_piece(struct fixture *fixture) {
    run.fixture = fixture;
    run.verify = (struct bookie_verify_op){.done = verified};
    bookie_store_verify_file(fixture->store, &run.verify, run.file);
}

static rt_err verify(struct fixture *fixture, uint64_t file) {
    run.file = file;
    fixture_run(fixture, verify_piece);
    return fixture->err;
}

// Files of 200 KiB with entries of five ledgers, of which one is kept.
static void fill(struct fixture *fixture) {
    fixture->options.file_bytes_max = 200 << 10;
    fixture->options.compress = false;
    fixture->body_size = 500;
    fixture_open(fixture);
    for (int64_t round = 0; round < 8; round++) {
        for (int64_t ledger = 0; ledger < 5; ledger++)
            fixture_put_range(fixture, ledger, round * 40, round * 40 + 39);
        cr_assert_eq(fixture_flush(fixture), RT_OK);
    }
}

static void delete_most(struct fixture *fixture) {
    for (int64_t ledger = 0; ledger < 5; ledger++) {
        if (ledger != 3) cr_assert_eq(fixture_delete(fixture, ledger), RT_OK);
    }
}

COMPACTION_CASE(compaction_keeps_live_entries_and_frees_the_other_space) {
    fill(fixture);
    struct bookie_store_stats before = fixture_stats(fixture);
    delete_most(fixture);
    struct bookie_store_stats deleted = fixture_stats(fixture);
    cr_assert_lt(deleted.live_bytes, before.live_bytes / 4);
    cr_assert_eq(deleted.file_bytes, before.file_bytes);
    unsigned count = 0;
    for (uint64_t file; (file = file_to_compact(fixture)) != 0; count++) {
        cr_assert_eq(compact(fixture, file), RT_OK);
        cr_assert_eq(run.op.freed_bytes > run.op.copied_bytes, true);
    }
    cr_assert_geq(count, 3);
    struct bookie_store_stats after = fixture_stats(fixture);
    cr_assert_eq(after.live_bytes, deleted.live_bytes);
    cr_assert_lt(after.file_bytes, before.file_bytes * 3 / 4);
    fixture_expect(fixture, 3, 0, 319, 0);
    fixture_reopen(fixture);
    cr_assert_eq(fixture_stats(fixture).live_bytes, deleted.live_bytes);
    fixture_expect(fixture, 3, 0, 319, 0);
    cr_assert_eq(fixture_read(fixture, 2, 0, 0), RT_ENOTFOUND);
}

COMPACTION_CASE(a_file_without_live_entries_is_removed_without_copying) {
    fill(fixture);
    for (int64_t ledger = 0; ledger < 5; ledger++)
        cr_assert_eq(fixture_delete(fixture, ledger), RT_OK);
    cr_assert_eq(fixture_stats(fixture).live_bytes, 0);
    for (uint64_t file; (file = file_to_compact(fixture)) != 0;) {
        cr_assert_eq(compact(fixture, file), RT_OK);
        cr_assert_eq(run.op.copied_extents, 0);
    }
    cr_assert_eq(fixture_stats(fixture).files, 0, "also the one that was written to");
    fixture_reopen(fixture);
    cr_assert_eq(fixture_stats(fixture).files, 0);
}

// One file that is far from full. Flushes would append to it for a long time, also after a restart.
COMPACTION_CASE(dead_data_is_freed_even_if_few_entries_are_added) {
    fixture->options.compress = false;
    fixture->body_size = 500;
    fixture_open(fixture);
    fixture_put_range(fixture, 1, 0, 399);
    fixture_put_range(fixture, 2, 0, 9);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_reopen(fixture);
    fixture_put_range(fixture, 2, 10, 19);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(file_to_compact(fixture), 0, "it lives");
    cr_assert_eq(fixture_delete(fixture, 1), RT_OK);
    uint64_t file = file_to_compact(fixture);
    cr_assert_neq(file, 0);
    cr_assert_eq(compact(fixture, file), RT_OK);
    cr_assert_lt(fixture_stats(fixture).file_bytes, 30000);
    fixture_expect(fixture, 2, 0, 19, 0);
    fixture_put_range(fixture, 2, 20, 29);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_reopen(fixture);
    fixture_expect(fixture, 2, 0, 29, 0);
}

// Without a compaction: flushes do not append to the mostly dead file.
COMPACTION_CASE(flushes_leave_a_file_that_is_mostly_dead) {
    fixture->options.compress = false;
    fixture->options.file_bytes_max = 64 << 20;
    fixture->body_size = 4000;
    fixture_open(fixture);
    fixture_put_range(fixture, 1, 0, 599);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_stats(fixture).files, 1);
    fixture_put_range(fixture, 2, 0, 9);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_stats(fixture).files, 1, "it lives");
    cr_assert_eq(fixture_delete(fixture, 1), RT_OK);
    fixture_put_range(fixture, 2, 10, 19);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_stats(fixture).files, 2);
    fixture_expect(fixture, 2, 0, 19, 0);
}

COMPACTION_CASE(records_of_deleted_ledgers_are_freed_from_memory) {
    fixture_open(fixture);
    uint64_t before = fixture_stats(fixture).ledgers_in_memory;
    for (int64_t ledger = 0; ledger < 50; ledger++)
        cr_assert_eq(fixture_put(fixture, ledger, 0, 0), RT_OK);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    for (int64_t ledger = 0; ledger < 50; ledger++) {
        cr_assert_eq(fixture_delete(fixture, ledger), RT_OK);
        cr_assert_eq(fixture_read(fixture, ledger, 0, 0), RT_ENOTFOUND);
    }
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_stats(fixture).ledgers_in_memory, before);
}

COMPACTION_CASE(compaction_keeps_the_order_of_extent_versions) {
    fill(fixture);
    cr_assert_eq(fixture_put(fixture, 3, 5, 9), RT_OK);
    cr_assert_eq(fixture_put(fixture, 3, 0, 9), RT_OK);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    delete_most(fixture);
    cr_assert_eq(compact(fixture, 1), RT_OK);  // this file has the older versions
    fixture_expect(fixture, 3, 0, 0, 9);
    fixture_expect(fixture, 3, 5, 5, 9);
    fixture_expect(fixture, 3, 6, 6, 0);
    fixture_reopen(fixture);
    fixture_expect(fixture, 3, 5, 5, 9);
}

COMPACTION_CASE(the_file_that_flushes_append_to_is_not_compacted) {
    fill(fixture);
    struct bookie_store_stats stats = fixture_stats(fixture);
    cr_assert_eq(compact(fixture, stats.files), RT_ENOTFOUND);
    cr_assert_eq(compact(fixture, 4711), RT_ENOTFOUND);
}

static void slow_ended(struct bookie_compact_op *op, rt_err err) {
    (void)op;
    run.ended++;
    run.ended_err = err;
}

static void slow_piece(struct fixture *fixture) {
    run.op = (struct bookie_compact_op){.done = slow_ended, .bytes_per_s = 1};
    bookie_store_compact(fixture->store, &run.op, 1);
    fixture_done(fixture, RT_OK);
}

COMPACTION_CASE(a_throttled_compaction_does_not_delay_closing) {
    fill(fixture);
    delete_most(fixture);
    run.ended = 0;
    fixture_run(fixture, slow_piece);
    fixture_close(fixture);
    cr_assert_eq(run.ended, 1);
    cr_assert_eq(run.ended_err, RT_ECLOSED);
    fixture_open(fixture);
    fixture_expect(fixture, 3, 0, 319, 0);
}

// IN THE SIMULATOR

#define SIM_ONLY(name) SIM_CASE(bookie_store_compaction, name)

static char path[160];

static void damage_piece(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    disk_file_fill(file, 4096 + 56 + 700, 0x5a, 1);  // in the first extent
    disk_file_fill(file, 60000, 0x5a, 40);           // in some later extent
    rt_file_close_now(file);
}

static void damage_one(struct fixture *fixture) {
    snprintf(path, sizeof(path), "%s/current/%016x.gel", fixture->dirs[0], 1);
    disk_world_run(&fixture->world, damage_piece, path);
}

SIM_ONLY(verification_reports_damaged_extents) {
    fill(fixture);
    delete_most(fixture);
    cr_assert_eq(verify(fixture, 1), RT_OK);
    cr_assert_eq(run.damaged_count, 0);
    uint64_t extents = run.verify.extents;
    cr_assert_gt(extents, 10);
    damage_one(fixture);
    cr_assert_eq(verify(fixture, 1), RT_OK);
    cr_assert_geq(run.damaged_count, 2);
    cr_assert_eq(run.damaged[0].offset, 4096);
    cr_assert_gt(run.verify.extents, extents / 2);
}

// DAMAGED FILES. Counts the entries of ledger 3 in the file, by the result of their reads.

static unsigned lost_count(struct fixture *fixture, int64_t last) {
    unsigned lost = 0;
    for (int64_t entry = 0; entry <= last; entry++) {
        rt_err err = fixture_read(fixture, 3, entry, 0);
        cr_assert(err == RT_OK || err == RT_ECORRUPT, "entry %lld: %s", (long long)entry,
                  rt_err_name(err));
        cr_assert(err || fixture->body_is_right);
        lost += err == RT_ECORRUPT;
    }
    return lost;
}

static void header_piece(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    uint64_t offset = *(const uint64_t *)run.fixture->user;
    disk_file_fill(file, offset, 0x5a, 60);  // the whole header of an extent
    rt_file_close_now(file);
}

static void live_find(struct fixture *fixture) {
    static uint64_t offset;
    struct bookie_finder finder;
    struct bookie_location location;
    bool has_begun = false;
    bookie_finder_init(&finder, fixture->store->kv, NULL, 3, 0);
    for (unsigned i = 0; i < 2; i++)
        cr_assert_eq(bookie_finder_each(&finder, &has_begun, &location), RT_OK);
    bookie_finder_fini(&finder);
    cr_assert_eq(location.file, 1);
    offset = location.offset;
    fixture->user = &offset;
    fixture_done(fixture, RT_OK);
}

// Damages the header of the second extent of ledger 3, so that a scan of the file cannot continue
// after it.
static unsigned damage_live(struct fixture *fixture) {
    run.fixture = fixture;
    fixture_run(fixture, live_find);
    snprintf(path, sizeof(path), "%s/current/%016x.gel", fixture->dirs[0], 1);
    disk_world_run(&fixture->world, header_piece, path);
    fixture_reopen(fixture);
    unsigned lost = lost_count(fixture, 319);
    cr_assert(lost > 0 && lost < 100, "%u", lost);
    return lost;
}

SIM_ONLY(compaction_of_a_damaged_file_keeps_its_readable_entries) {
    fill(fixture);
    delete_most(fixture);
    unsigned lost = damage_live(fixture);
    uint64_t before = fixture_stats(fixture).live_bytes;
    cr_assert_eq(compact(fixture, 1), RT_OK);
    cr_assert_eq(run.op.damaged_extents, 1);
    cr_assert_eq(fixture_stats(fixture).live_bytes, before);
    for (unsigned i = 0; i < 3; i++) {
        // Damaged entries are still reported as damaged, and never as missing, after they were
        // moved.
        cr_assert_eq(lost_count(fixture, 319), lost);
        uint64_t file = file_to_compact(fixture);
        if (file != 0) cr_assert_eq(compact(fixture, file), RT_OK);
        fixture_reopen(fixture);
        cr_assert_eq(verify(fixture, 1), RT_OK);
        cr_assert_eq(run.verify.extents, 0);  // the file was removed
    }
}

static void zeroes_piece(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    uint64_t offset = *(const uint64_t *)run.fixture->user;
    cr_assert_neq(offset % RT_FILE_ALIGN, 0);
    disk_file_fill(file, offset, 0, RT_FILE_ALIGN - offset % RT_FILE_ALIGN);
    rt_file_close_now(file);
}

// Each of three pages has one entry of ledger 2 and one of ledger 3. Entry 1 of that becomes
// zeroes.
static void extent_turns_into_padding(struct fixture *fixture) {
    fixture->options.file_bytes_max = 200 << 10;
    fixture->options.compress = false;
    fixture->body_size = 500;
    fixture_open(fixture);
    for (int64_t entry = 0; entry < 3; entry++) {
        fixture_put_range(fixture, 2, entry, entry);
        fixture_put_range(fixture, 3, entry, entry);
        cr_assert_eq(fixture_flush(fixture), RT_OK);
    }
    for (int64_t round = 0; round < 4; round++) {
        fixture_put_range(fixture, 4, round * 200, round * 200 + 199);
        cr_assert_eq(fixture_flush(fixture), RT_OK);
    }
    run.fixture = fixture;
    fixture_run(fixture, live_find);
    snprintf(path, sizeof(path), "%s/current/%016x.gel", fixture->dirs[0], 1);
    disk_world_run(&fixture->world, zeroes_piece, path);
    fixture_reopen(fixture);
    cr_assert_eq(lost_count(fixture, 2), 1);
}

SIM_ONLY(verification_reports_an_extent_that_looks_like_padding) {
    extent_turns_into_padding(fixture);
    cr_assert_eq(verify(fixture, 1), RT_OK);
    cr_assert_eq(run.damaged_count, 1);
    cr_assert(run.damaged[0].ledger == 3 && run.damaged[0].first == 1);
}

static void compaction_keeps_the_damage(struct fixture *fixture, uint64_t damaged) {
    const uint64_t before = fixture_stats(fixture).live_bytes;
    cr_assert_eq(compact(fixture, 1), RT_OK);
    cr_assert_eq(run.op.damaged_extents, damaged);
    cr_assert_eq(fixture_stats(fixture).live_bytes, before);
    fixture_reopen(fixture);
    cr_assert_eq(lost_count(fixture, 2), 1);
    fixture_expect(fixture, 2, 0, 2, 0);
}

SIM_ONLY(compaction_moves_an_extent_that_looks_like_padding) {
    extent_turns_into_padding(fixture);
    cr_assert_eq(fixture_delete(fixture, 4), RT_OK);
    compaction_keeps_the_damage(fixture, 1);
}

SIM_ONLY(compaction_moves_such_an_extent_in_front_of_other_damage) {
    static uint64_t fourth_page = UINT64_C(4) * RT_FILE_ALIGN;
    extent_turns_into_padding(fixture);
    fixture->user = &fourth_page;
    disk_world_run(&fixture->world, header_piece, path);
    compaction_keeps_the_damage(fixture, 2);
}

SIM_ONLY(damage_in_dead_extents_is_ignored) {
    fill(fixture);
    delete_most(fixture);
    snprintf(path, sizeof(path), "%s/current/%016x.gel", fixture->dirs[0], 1);
    disk_world_run(&fixture->world, damage_piece, path);
    unsigned lost = lost_count(fixture, 319);
    cr_assert_eq(compact(fixture, 1), RT_OK);
    cr_assert_eq(lost_count(fixture, 319), lost);
    cr_assert_eq(run.op.damaged_extents > 0, lost > 0);
}

static void forgotten(struct bookie_drop_op *op, rt_err err) {
    (void)op;
    fixture_done(run.fixture, err);
}

static void forget_piece(struct fixture *fixture) {
    static struct bookie_drop_op op;
    run.fixture = fixture;
    op = (struct bookie_drop_op){.damage = run.damaged[0], .done = forgotten};
    for (size_t i = 0; i < run.damaged_count; i++)
        if (run.damaged[i].ledger == 3) op.damage = run.damaged[i];
    bookie_store_drop_extent(fixture->store, &op);
}

SIM_ONLY(entries_that_are_put_again_replace_damaged_ones) {
    fill(fixture);
    delete_most(fixture);
    (void)damage_live(fixture);
    cr_assert_eq(verify(fixture, 1), RT_OK);
    cr_assert_geq(run.damaged_count, 1);
    uint64_t live = fixture_stats(fixture).live_bytes;
    cr_assert_eq(compact(fixture, 1), RT_OK);  // the damage is found in the new file too
    fixture_put_range(fixture, 3, 0, 100);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    uint64_t more = fixture_stats(fixture).live_bytes;
    cr_assert_gt(more, live);
    for (unsigned i = 0; i < 2; i++) {
        fixture_run(fixture, forget_piece);
        cr_assert_eq(fixture->err, RT_OK);
        cr_assert_lt(fixture_stats(fixture).live_bytes, more);
        fixture_expect(fixture, 3, 0, 319, 0);
        fixture_reopen(fixture);
    }
    for (uint64_t file; (file = file_to_compact(fixture)) != 0;) {
        cr_assert_eq(compact(fixture, file), RT_OK);
        cr_assert_eq(run.op.damaged_extents, 0);
    }
}

static void full_piece(struct fixture *fixture) {
    for (unsigned dir = 0; dir < fixture->options.ledger_dir_count; dir++)
        bookie_store_dir_set_full(fixture->store, dir, true);
    fixture_done(fixture, RT_OK);
}

// Otherwise a bookie that is read-only because of a full disk would stay read-only.
COMPACTION_CASE(files_in_full_directories_are_compacted) {
    fill(fixture);
    delete_most(fixture);
    fixture_run(fixture, full_piece);
    uint64_t before = fixture_stats(fixture).file_bytes;
    for (uint64_t file; (file = file_to_compact(fixture)) != 0;)
        cr_assert_eq(compact(fixture, file), RT_OK);
    cr_assert_lt(fixture_stats(fixture).file_bytes, before * 3 / 4);
    fixture_expect(fixture, 3, 0, 319, 0);
}

SIM_ONLY(compaction_without_space_changes_nothing) {
    fill(fixture);
    delete_most(fixture);
    struct bookie_store_stats before = fixture_stats(fixture);
    struct rt_sim_disk disk = rt_sim_disk_get(fixture->world.node);
    uint64_t capacity = disk.capacity_bytes;
    disk.capacity_bytes = before.file_bytes + 60000;
    rt_sim_disk_set(fixture->world.node, &disk);
    cr_assert_eq(compact(fixture, 1), RT_ENOSPACE);
    disk.capacity_bytes = capacity;
    rt_sim_disk_set(fixture->world.node, &disk);
    struct bookie_store_stats after = fixture_stats(fixture);
    cr_assert_eq(after.file_bytes, before.file_bytes);
    cr_assert_eq(after.live_bytes, before.live_bytes);
    cr_assert_eq(fixture->failed, 0);
    cr_assert_eq(compact(fixture, 1), RT_OK);
    fixture_reopen(fixture);
    fixture_expect(fixture, 3, 0, 319, 0);
}

// REMOVAL OF LARGE FILES

enum { LARGE_FILE = 30 << 20 };

static struct rt_disk_space space;

static void space_piece(struct fixture *fixture) {
    fixture_done(fixture, rt_dir_space_now(fixture_machine(fixture), fixture->dirs[0], &space));
}

static uint64_t free_bytes(struct fixture *fixture) {
    fixture_run(fixture, space_piece);
    cr_assert_eq(fixture->err, RT_OK);
    return space.free_bytes;
}

// Returns the free space before the removal of the file begins.
static uint64_t large_file_compact(struct fixture *fixture) {
    fixture_init_sim(fixture, 1);
    fixture->options.ledger_dir_count = 1;
    fixture->options.write_cache_bytes = 4 * (size_t)LARGE_FILE;
    fixture->options.file_bytes_max = LARGE_FILE;
    fixture->options.compress = false;
    fixture->body_size = 1 << 20;
    fixture_open(fixture);
    fixture_put_range(fixture, 1, 0, LARGE_FILE >> 20);
    fixture_put_range(fixture, 2, 0, 0);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_delete(fixture, 1), RT_OK);
    uint64_t before = free_bytes(fixture);
    cr_assert_eq(compact(fixture, file_to_compact(fixture)), RT_OK);
    return before;
}

Test(bookie_store_compaction, a_large_file_is_freed_in_steps) {
    static struct fixture fixture;
    uint64_t before = large_file_compact(&fixture), last = before;
    for (unsigned ms = 0; ms < 2000; ms++) {
        uint64_t now = free_bytes(&fixture);
        cr_assert_leq(now, last + LARGE_FILE / 3);
        last = now;
        rt_sim_run_for(fixture.world.sim, RT_NS_PER_MS);
    }
    cr_assert_gt(last, before + LARGE_FILE * 9 / 10);
    fixture_expect(&fixture, 2, 0, 0, 0);
    fixture_close(&fixture);
    fixture_fini(&fixture);
}

Test(bookie_store_compaction, the_removal_of_a_large_file_is_completed_by_a_restart) {
    static struct fixture fixture;
    for (unsigned crashes = 0; crashes < 2; crashes++) {
        uint64_t before = large_file_compact(&fixture);
        while (free_bytes(&fixture) <= before) rt_sim_run_for(fixture.world.sim, RT_NS_PER_MS);
        if (crashes)
            fixture_crash(&fixture, RT_SIM_POWER_LOSS);
        else
            fixture_close(&fixture);
        fixture_open(&fixture);
        cr_assert_gt(free_bytes(&fixture), before + LARGE_FILE * 9 / 10);
        fixture_expect(&fixture, 2, 0, 0, 0);
        fixture_close(&fixture);
        fixture_fini(&fixture);
    }
}
