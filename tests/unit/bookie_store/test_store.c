// The guarantees of the store on both machines: entries can be read after a put, a flush and a
// restart.
#include "tests/unit/bookie_store/cases.h"

#define STORE_CASE(name) BOTH_CASE(bookie_store, name)

STORE_CASE(entries_can_be_read_before_and_after_a_flush_and_a_restart) {
    fixture_open(fixture);
    fixture_put_range(fixture, 7, 0, 300);
    fixture_expect(fixture, 7, 0, 300, 0);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_expect(fixture, 7, 0, 300, 0);
    fixture_reopen(fixture);
    fixture_expect(fixture, 7, 0, 300, 0);
    cr_assert_eq(fixture_read(fixture, 7, 301, 0), RT_ENOTFOUND);
    cr_assert_eq(fixture_read(fixture, 8, 0, 0), RT_ENOTFOUND);
}

STORE_CASE(a_ledger_record_survives_a_restart) {
    fixture_open(fixture);
    struct bookie_ledger *ledger = fixture_acquire(fixture, 5);
    cr_assert_not(ledger->exists);
    cr_assert_eq(ledger->last_entry, -1);
    fixture_release(fixture, ledger);
    fixture_put_range(fixture, 5, 10, 12);
    fixture_reopen(fixture);
    ledger = fixture_acquire(fixture, 5);
    cr_assert(ledger->exists);
    cr_assert_eq(ledger->last_entry, 12);
    cr_assert_eq(ledger->lac, -1);
    fixture_release(fixture, ledger);
}

STORE_CASE(a_read_of_entry_minus_one_returns_the_last_entry) {
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 40);
    cr_assert_eq(fixture_read(fixture, 5, -1, 0), RT_OK);
    cr_assert_eq(fixture->found, 40);
    fixture_reopen(fixture);
    cr_assert_eq(fixture_read(fixture, 5, -1, 0), RT_OK);
    cr_assert_eq(fixture->found, 40);
    cr_assert(fixture->body_is_right);
    cr_assert_eq(fixture_read(fixture, 6, -1, 0), RT_ENOTFOUND);
}

STORE_CASE(a_deleted_ledger_can_be_created_again) {
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 100);
    fixture_put_range(fixture, 6, 0, 100);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_put_range(fixture, 5, 101, 120);
    cr_assert_eq(fixture_delete(fixture, 5), RT_OK);
    cr_assert_eq(fixture_read(fixture, 5, 0, 0), RT_ENOTFOUND);
    cr_assert_eq(fixture_read(fixture, 5, 110, 0), RT_ENOTFOUND);
    cr_assert_eq(fixture_put(fixture, 5, 50, 1), RT_OK);
    fixture_reopen(fixture);
    cr_assert_eq(fixture_read(fixture, 5, 0, 0), RT_ENOTFOUND);
    fixture_expect(fixture, 5, 50, 50, 1);
    fixture_expect(fixture, 6, 0, 100, 0);
}

STORE_CASE(lists_contain_all_ledgers_and_entries) {
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 10);
    fixture_put_range(fixture, 9, 3, 4);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_put_range(fixture, 5, 11, 12);
    fixture_put_range(fixture, 7, 0, 0);
    cr_assert_eq(fixture_entries(fixture, 5), RT_OK);
    cr_assert_eq(fixture->id_count, 13);
    for (int64_t i = 0; i < 13; i++) cr_assert_eq(fixture->ids[i], i);
    cr_assert_eq(fixture_list(fixture, 0, 100), RT_OK);
    cr_assert_eq(fixture->id_count, 3);
    cr_assert_eq(fixture->ids[1], 7);
    cr_assert_eq(fixture_list(fixture, 6, 1), RT_OK);
    cr_assert_eq(fixture->id_count, 1);
    cr_assert_eq(fixture->ids[0], 7);
}

STORE_CASE(a_full_write_cache_is_flushed_without_losing_entries) {
    fixture->options.write_cache_bytes = 256 << 10;
    fixture_open(fixture);
    fixture_put_range(fixture, 1, 0, 2500);
    cr_assert_geq(fixture->flushed, 2);
    fixture_expect(fixture, 1, 0, 2500, 0);
    fixture_reopen(fixture);
    fixture_expect(fixture, 1, 0, 2500, 0);
}

STORE_CASE(a_large_write_cache_is_flushed_in_several_of_the_largest_chunks) {
    fixture->options.write_cache_bytes = 64 << 20;
    fixture->options.file_bytes_max = 6 << 20;
    fixture->options.compress = false;
    fixture_open(fixture);
    fixture_put_range(fixture, 1, 0, 50000);
    cr_assert_eq(fixture->flushed, 0);
    cr_assert_gt(fixture_stats(fixture).put_bytes, 9 << 20);
    fixture_reopen(fixture);
    fixture_expect(fixture, 1, 0, 50000, 0);
}

enum { REPLAYED = 3000 };

// Fills the cache several times, in the same turn of the loop that opened the store.
static void replay_piece(struct fixture *fixture) {
    struct rt_machine *machine = fixture_machine(fixture);
    struct bookie_ledger *ledger;
    unsigned flushes = 0;
    fixture->options.events = &fixture->events;
    cr_assert_eq(bookie_store_open_now(machine, rt_machine_loop(machine, 0), &fixture->options,
                                       &fixture->store, NULL),
                 RT_OK);
    cr_assert_eq(bookie_ledger_acquire_now(fixture->store, 3, &ledger, NULL), RT_OK);
    for (int64_t entry = 0; entry <= REPLAYED; entry++) {
        fixture->journal_end.offset = (uint64_t)entry + 1;
        rt_err err = fixture_put_now(fixture, ledger, entry, 0);
        if (!err) continue;
        cr_assert_eq(err, RT_EBUSY);
        cr_assert_eq(bookie_store_flush_now(fixture->store, NULL), RT_OK);
        cr_assert_eq(bookie_store_mark(fixture->store, 0).offset, (uint64_t)entry + 1);
        cr_assert_eq(fixture_put_now(fixture, ledger, entry, 0), RT_OK);
        flushes++;
    }
    cr_assert_gt(flushes, 2);
    cr_assert_eq(bookie_store_flush_now(fixture->store, NULL), RT_OK);
    bookie_ledger_release(fixture->store, ledger);
    fixture_done(fixture, RT_OK);
}

STORE_CASE(the_replay_can_flush_before_the_loop_runs) {
    fixture->options.write_cache_bytes = 256 << 10;
    fixture_run(fixture, replay_piece);
    cr_assert_eq(fixture->flushed, 0);
    fixture_expect(fixture, 3, 0, REPLAYED, 0);
    fixture_reopen(fixture);
    fixture_expect(fixture, 3, 0, REPLAYED, 0);
}

static void change_piece(struct fixture *fixture) {
    struct bookie_ledger *ledger = fixture->ledger;
    ledger->exists = ledger->fenced = true;
    ledger->key_size = 3;
    ledger->key[0] = 'k';
    rt_buf_append(&ledger->explicit_lac, RT_BYTES_LITERAL("explicit"));
    fixture->journal_end.offset = 500;
    bookie_ledger_changed(fixture->store, ledger);
    fixture_done(fixture, RT_OK);
}

// A flush with an empty write cache must store ledger records that have no new entries
// (docs/protocols/bookkeeper.md, trap 10).
STORE_CASE(a_fence_without_entries_is_flushed_before_its_mark_advances) {
    fixture_open(fixture);
    fixture_acquire(fixture, 5);
    fixture_run(fixture, change_piece);
    fixture_release(fixture, fixture->ledger);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture->flushed_mark.offset, 500);
    fixture_reopen(fixture);
    cr_assert_eq(bookie_store_mark(fixture->store, 0).offset, 500);
    struct bookie_ledger *ledger = fixture_acquire(fixture, 5);
    cr_assert(ledger->exists && ledger->fenced);
    cr_assert_eq(ledger->last_entry, -1);
    cr_assert_eq(ledger->key_size, 3);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&ledger->explicit_lac), RT_BYTES_LITERAL("explicit")));
    fixture_release(fixture, ledger);
}

STORE_CASE(a_deletion_resets_a_ledger_record_that_is_in_use) {
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 9);
    struct bookie_ledger *ledger = fixture_acquire(fixture, 5);
    fixture_run(fixture, change_piece);
    ledger->user = fixture;
    cr_assert_eq(fixture_delete(fixture, 5), RT_OK);
    cr_assert_not(ledger->exists || ledger->fenced || ledger->limbo);
    cr_assert_eq(ledger->last_entry, -1);
    cr_assert_eq(ledger->lac, -1);
    cr_assert_eq(ledger->key_size, 0);
    cr_assert_eq(ledger->explicit_lac.size, 0);
    cr_assert_eq(ledger->user, fixture);
    ledger->user = NULL;
    fixture_release(fixture, ledger);
    cr_assert_eq(fixture_list(fixture, INT64_MIN, 10), RT_OK);
    cr_assert_eq(fixture->id_count, 0);
}

STORE_CASE(flush_with_nothing_new_writes_nothing) {
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 9);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_stats(fixture).flushes, 1);
}

STORE_CASE(marks_of_all_journals_are_stored_and_never_go_back) {
    fixture_open(fixture);
    fixture->journal_end = (struct bookie_mark){3, 100};
    fixture_put_range(fixture, 5, 0, 0);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture->journal_end = (struct bookie_mark){2, 900};
    fixture_put_range(fixture, 5, 1, 1);
    fixture->options.journal_count = 1;
    fixture_reopen(fixture);
    fixture->options.journal_count = 2;
    fixture_reopen(fixture);
    cr_assert_eq(bookie_store_mark(fixture->store, 0).segment, 3);
    cr_assert_eq(bookie_store_mark(fixture->store, 0).offset, 100);
    cr_assert_eq(bookie_store_mark(fixture->store, 1).segment, 4);
}

STORE_CASE(the_last_entry_is_unchanged_when_lower_ids_are_put_again) {
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 50);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_put(fixture, 5, 0, 1), RT_OK);
    cr_assert_eq(fixture_put(fixture, 5, 20, 1), RT_OK);
    cr_assert_eq(fixture_read(fixture, 5, -1, 0), RT_OK);
    cr_assert_eq(fixture->found, 50);
    fixture_reopen(fixture);
    cr_assert_eq(fixture_read(fixture, 5, -1, 0), RT_OK);
    cr_assert_eq(fixture->found, 50);
    // The new extent begins with the same entry as the old one, and must not hide the other entries
    // of the old one.
    fixture_expect(fixture, 5, 0, 0, 1);
    fixture_expect(fixture, 5, 1, 19, 0);
    fixture_expect(fixture, 5, 20, 20, 1);
    fixture_expect(fixture, 5, 21, 50, 0);
}

STORE_CASE(an_entry_that_is_put_again_replaces_the_cached_one) {
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 20);
    cr_assert_eq(fixture_put(fixture, 5, 7, 1), RT_OK);
    fixture_expect(fixture, 5, 7, 7, 1);
    fixture_reopen(fixture);
    fixture_expect(fixture, 5, 7, 7, 1);  // and its extent is in the read cache now
    cr_assert_eq(fixture_put(fixture, 5, 7, 2), RT_OK);
    fixture_expect(fixture, 5, 7, 7, 2);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_expect(fixture, 5, 7, 7, 2);
    fixture_expect(fixture, 5, 6, 6, 0);
}

STORE_CASE(the_lowest_and_highest_ids_can_be_stored) {
    static const int64_t ledgers[] = {INT64_MIN, -1, 0, INT64_MAX};
    static const int64_t entries[] = {0, 1, INT64_MAX - 1, INT64_MAX};
    fixture_open(fixture);
    for (unsigned i = 0; i < 4; i++) {
        for (unsigned k = 0; k < 4; k++)
            cr_assert_eq(fixture_put(fixture, ledgers[i], entries[k], 0), RT_OK);
    }
    fixture_reopen(fixture);
    for (unsigned i = 0; i < 4; i++) {
        for (unsigned k = 0; k < 4; k++)
            fixture_expect(fixture, ledgers[i], entries[k], entries[k], 0);
        cr_assert_eq(fixture_read(fixture, ledgers[i], INT64_MAX / 2, 0), RT_ENOTFOUND);
    }
    cr_assert_eq(fixture_list(fixture, INT64_MIN, 10), RT_OK);
    cr_assert_eq(fixture->id_count, 4);
    cr_assert_eq(fixture->ids[0], INT64_MIN);
    cr_assert_eq(fixture_delete(fixture, INT64_MAX), RT_OK);
    cr_assert_eq(fixture_delete(fixture, -1), RT_OK);
    fixture_reopen(fixture);
    fixture_expect(fixture, 0, INT64_MAX, INT64_MAX, 0);
    fixture_expect(fixture, INT64_MIN, 0, 0, 0);
    cr_assert_eq(fixture_read(fixture, INT64_MAX, INT64_MAX, 0), RT_ENOTFOUND);
    cr_assert_eq(fixture_read(fixture, -1, 0, 0), RT_ENOTFOUND);
}

// The ensemble is larger than the write quorum, so this bookie gets only every third entry.
STORE_CASE(a_striped_ledger_needs_one_index_record_for_many_entries) {
    fixture->options.extent_bytes = 64 << 10;
    fixture->body_size = 100;
    fixture_open(fixture);
    for (int64_t i = 0; i < 1000; i++) cr_assert_eq(fixture_put(fixture, 5, i * 3, 0), RT_OK);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_leq(fixture_stats(fixture).flushed_extents, 3);
    fixture_reopen(fixture);
    for (int64_t i = 0; i < 1000; i += 7) {
        fixture_expect(fixture, 5, i * 3, i * 3, 0);
        cr_assert_eq(fixture_read(fixture, 5, i * 3 + 1, 0), RT_ENOTFOUND);
    }
    cr_assert_eq(fixture_entries(fixture, 5), RT_OK);
    cr_assert_eq(fixture->id_count, 1000);
    cr_assert_eq(fixture->ids[999], 2997);
}

STORE_CASE(ledger_directories_are_used_in_turn_and_may_be_reordered) {
    fixture->options.ledger_dir_count = 2;
    fixture_open(fixture);
    for (int64_t i = 0; i < 4; i++) {
        fixture_put_range(fixture, i, 0, 50);
        cr_assert_eq(fixture_flush(fixture), RT_OK);
    }
    struct bookie_dir_status dirs[2];
    cr_assert_eq(bookie_store_dirs(fixture->store, dirs, 2), 2);
    cr_assert_gt(dirs[0].file_bytes, 0);
    cr_assert_gt(dirs[1].file_bytes, 0);
    fixture_close(fixture);
    fixture->dir_list[0] = fixture->dirs[1];
    fixture->dir_list[1] = fixture->dirs[0];
    fixture_open(fixture);
    for (int64_t i = 0; i < 4; i++) fixture_expect(fixture, i, 0, 50, 0);
    cr_assert_eq(fixture_delete(fixture, 2), RT_OK);
    fixture_reopen(fixture);
    fixture_expect(fixture, 3, 0, 50, 0);
}

STORE_CASE(an_entry_larger_than_the_write_cache_is_accepted) {
    fixture->options.write_cache_bytes = 64 << 10;
    fixture->body_size = 200 << 10;
    fixture_open(fixture);
    fixture_put_range(fixture, 5, 0, 3);
    fixture_reopen(fixture);
    fixture_expect(fixture, 5, 0, 3, 0);
}

SIM_CASE(bookie_store, steady_adds_reuse_the_memory_of_the_last_flush_and_an_idle_store_frees_it) {
    int64_t entry = 0;
    uint64_t taken = 0;
    fixture->body_size = 32 << 10;
    fixture->options.write_cache_bytes = 8 << 20;
    fixture_open(fixture);
    const struct rt_slab_pool *pool = rt_loop_slabs(rt_machine_loop(fixture_machine(fixture), 0));
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned step = 0; step < 8; step++, entry += 4) {
            fixture_put_range(fixture, 7, entry, entry + 3);
            rt_sim_run_for(fixture->world.sim, 250 * RT_NS_PER_MS);
        }
        cr_assert_eq(fixture_flush(fixture), RT_OK);
        if (round == 0) taken = rt_slab_pool_stats(pool).taken;
    }
    cr_assert_eq(rt_slab_pool_stats(pool).taken, taken);
    rt_sim_run_for(fixture->world.sim, 3 * RT_NS_PER_S);
    cr_assert_eq(rt_slab_pool_stats(pool).in_use_bytes, 0);
}
