// Direct writes: durable without a flush, written once, replayed, and what errors and damage do.
#include <string.h>

#include "bookie/server/store/compaction.h"
#include "bookie/server/store/rebuild.h"
#include "bookie/server/store/store_internal.h"
#include "bookie/server/store/view.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "tests/unit/bookie_store/cases.h"
#include "tests/unit/bookie_store/direct_puts.h"

#define DIRECT_CASE(name) SIM_CASE(bookie_store_direct, name)

// An entry of this size is one batch of two pages.
enum { BODY = 8000, BATCH = 8192 };

static const char first_file[] = "data/ledgers0/current/0000000000000001.gel";

static void open_plain(struct fixture *fixture) {
    fixture->options.compress = false;
    fixture->body_size = BODY;
    fixture_open(fixture);
}

static void power_cycle(struct fixture *fixture) {
    disk_world_losses(&fixture->world, 1000000, 0);
    fixture_crash(fixture, RT_SIM_POWER_LOSS);
    fixture_open(fixture);
}

static size_t file_size(struct fixture *fixture, const char *path) {
    struct rt_buf content = {0};
    cr_assert_eq(disk_world_read(&fixture->world, path, &content), RT_OK);
    size_t size = content.size;
    rt_buf_fini(&content);
    return size;
}

// WRITING

DIRECT_CASE(an_entry_is_written_once_and_the_flush_only_indexes_it) {
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 99);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    struct bookie_store_stats stats = fixture_stats(fixture);
    cr_assert_eq(stats.direct_bytes, 100 * BATCH);
    cr_assert_eq(stats.file_bytes, stats.files * BOOKIE_FILE_HEADER + stats.direct_bytes);
    cr_assert_eq(stats.write_cache_entries, 0);
    power_cycle(fixture);
    cr_assert_eq(fixture_stats(fixture).replayed_direct_entries, 0);
    fixture_expect(fixture, 1, 0, 99, 0);
}

DIRECT_CASE(entries_of_a_ledger_that_wait_together_share_an_extent) {
    struct direct_put puts[40];
    fixture->options.extent_bytes = 64 << 10;
    open_plain(fixture);
    fixture->body_size = 500;
    direct_put_range(fixture, 9, 0, 0);
    struct rt_sim_disk disk = rt_sim_disk_get(fixture->world.node);
    disk.sync_min_ns = disk.sync_max_ns = RT_NS_PER_S;
    rt_sim_disk_set(fixture->world.node, &disk);
    for (int i = 0; i < 40; i++) {
        puts[i] = (struct direct_put){.ledger_id = i % 2, .entry = i / 2};
        cr_assert_eq(direct_put_start(fixture, &puts[i]), RT_OK);
    }
    for (int i = 0; i < 40; i++) cr_assert_eq(direct_put_wait(&puts[i]), RT_OK);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_expect(fixture, 0, 0, 19, 0);
    fixture_expect(fixture, 1, 0, 19, 0);
    cr_assert_leq(fixture_stats(fixture).disk_reads, 3);
}

DIRECT_CASE(compressible_entries_are_compressed) {
    fixture->body_size = BODY * 8;
    fixture_open(fixture);
    direct_put_range(fixture, 1, 0, 9);
    cr_assert_lt(fixture_stats(fixture).direct_bytes, 10 * BODY * 8 * 7 / 8);
    power_cycle(fixture);
    fixture_expect(fixture, 1, 0, 9, 0);
}

DIRECT_CASE(only_an_entry_above_the_last_one_is_written_directly) {
    struct direct_put put = {.ledger_id = 1, .entry = 5};
    open_plain(fixture);
    direct_put_range(fixture, 1, 5, 5);
    cr_assert_eq(direct_put_start(fixture, &put), RT_EAGAIN);
    put.entry = 4;
    cr_assert_eq(direct_put_start(fixture, &put), RT_EAGAIN);
}

DIRECT_CASE(a_later_put_replaces_a_direct_entry_of_the_same_flush) {
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 2);
    cr_assert_eq(fixture_put(fixture, 1, 1, 1), RT_OK);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    power_cycle(fixture);
    fixture_expect(fixture, 1, 0, 0, 0);
    fixture_expect(fixture, 1, 1, 1, 1);
    fixture_expect(fixture, 1, 2, 2, 0);
}

DIRECT_CASE(no_flushed_extent_spans_a_direct_entry) {
    open_plain(fixture);
    fixture->body_size = 100;
    for (int64_t entry = 0; entry < 10; entry += 2) {
        fixture_put_range(fixture, 1, entry, entry);
        direct_put_range(fixture, 1, entry + 1, entry + 1);
    }
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    for (int round = 0; round < 2; round++) fixture_expect(fixture, 1, 0, 9, 0);
    cr_assert_eq(fixture_stats(fixture).disk_reads, 10);
}

DIRECT_CASE(files_keep_to_their_size) {
    fixture->options.file_bytes_max = 64 << 10;
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 199);
    fixture_reopen(fixture);
    for (size_t i = 0; i < fixture->store->files.count; i++)
        cr_assert_leq(fixture->store->files.items[i]->record.size, 64 << 10);
    fixture_expect(fixture, 1, 0, 199, 0);
}

// REPLAY

DIRECT_CASE(entries_survive_power_losses_before_their_flush) {
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 19);
    for (int round = 0; round < 2; round++) {
        power_cycle(fixture);
        cr_assert_eq(fixture_stats(fixture).replayed_direct_entries, 20);
        fixture_expect(fixture, 1, 0, 19, 0);
    }
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(file_size(fixture, first_file), BOOKIE_FILE_HEADER);
    power_cycle(fixture);
    cr_assert_eq(fixture_stats(fixture).replayed_direct_entries, 0);
    fixture_expect(fixture, 1, 0, 19, 0);
}

DIRECT_CASE(a_tail_larger_than_the_write_cache_is_replayed) {
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 199);
    fixture->options.write_cache_bytes = 256 << 10;
    for (int round = 0; round < 2; round++) {
        power_cycle(fixture);
        cr_assert_gt(fixture_stats(fixture).flushes, 5);
        fixture_expect(fixture, 1, 0, 199, 0);
    }
}

DIRECT_CASE(the_replay_finds_the_highest_lac_of_its_entries) {
    int64_t highest = -1;
    for (int64_t entry = 0; entry <= 9; entry++) {
        uint8_t body[BODY];
        struct proto_entry_ids ids;
        fixture_body(1, entry, 0, body, BODY);
        if (!proto_entry_ids_read(RT_BYTES(body, BODY), &ids) && ids.lac > highest)
            highest = ids.lac;
    }
    cr_assert_geq(highest, 0);
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 9);
    power_cycle(fixture);
    struct bookie_ledger *ledger = fixture_acquire(fixture, 1);
    cr_assert_eq(ledger->lac, highest);
    fixture_release(fixture, ledger);
}

// Starts the store with an error in the disk call `number`. Returns false if there are fewer calls.
static bool start_with_failed_call(struct fixture *fixture, uint64_t number, rt_err *err) {
    struct rt_sim_node *node = fixture->world.node;
    fixture_crash(fixture, RT_SIM_POWER_LOSS);
    rt_sim_disk_fail_call(node, rt_sim_disk_calls(node, RT_EIO) + number, RT_EIO);
    *err = fixture_try_open(fixture);
    bool has_failed = rt_sim_disk_failed_call(node) != NULL;
    rt_sim_disk_fail_call(node, 0, RT_EIO);
    return has_failed;
}

DIRECT_CASE(a_disk_error_during_the_replay_is_not_the_end_of_the_tail) {
    rt_err err;
    uint64_t number = 1;
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 2);
    for (; start_with_failed_call(fixture, number, &err); number++) {
        if (!err) fixture_expect(fixture, 1, 0, 2, 0);
    }
    cr_assert(!err && number > 3);
    cr_assert_eq(fixture_stats(fixture).replayed_direct_entries, 3);
    fixture_expect(fixture, 1, 0, 2, 0);
}

struct damage {
    uint64_t offset;
    uint8_t byte;
    size_t size;
};

static void damage_piece(struct disk_world *world, void *argument) {
    const struct damage *damage = argument;
    struct rt_file *file = disk_file_open(world, first_file);
    disk_file_fill(file, BOOKIE_FILE_HEADER + damage->offset, damage->byte, damage->size);
    disk_file_sync(file);
    rt_file_close_now(file);
}

static void fill_and_damage(struct fixture *fixture, struct damage damage) {
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 9);
    fixture_crash(fixture, RT_SIM_POWER_LOSS);
    disk_world_run(&fixture->world, damage_piece, &damage);
}

static void expect_refusal(struct fixture *fixture) {
    cr_assert_eq(fixture_try_open(fixture), RT_ECORRUPT);
    cr_assert_not_null(strstr(fixture->why.text, "acknowledged entries are damaged"));
    cr_assert_not_null(strstr(fixture->why.text, first_file), "%s", fixture->why.text);
    cr_assert_eq(file_size(fixture, first_file), BOOKIE_FILE_HEADER + 10 * BATCH);
}

DIRECT_CASE(a_torn_last_batch_is_dropped) {
    fill_and_damage(fixture, (struct damage){9 * BATCH + 5000, 0, 512});
    fixture_open(fixture);
    fixture_expect(fixture, 1, 0, 8, 0);
    cr_assert_eq(fixture_read(fixture, 1, 9, 0), RT_ENOTFOUND);
}

DIRECT_CASE(a_damaged_entry_before_the_last_batch_stops_the_start) {
    fill_and_damage(fixture, (struct damage){8 * BATCH + 5000, 0x5a, 2});
    expect_refusal(fixture);
}

DIRECT_CASE(zeroes_in_place_of_whole_batches_stop_the_start) {
    fill_and_damage(fixture, (struct damage){2 * BATCH, 0, 3 * BATCH});
    expect_refusal(fixture);
}

DIRECT_CASE(a_disk_error_does_not_hide_the_batch_that_proves_damage) {
    rt_err err;
    fill_and_damage(fixture, (struct damage){8 * BATCH + 5000, 0x5a, 2});
    for (uint64_t number = 1; start_with_failed_call(fixture, number, &err); number++)
        cr_assert_neq(err, RT_OK);
    cr_assert_eq(err, RT_ECORRUPT);
}

// COMMAND-LINE TOOLS

static void rebuild_piece(struct fixture *fixture) {
    struct bookie_rebuild *rebuild = fixture->user;
    const struct bookie_mark marks[2] = {{0, 0}, {0, 0}};
    rt_err err = bookie_rebuild_open_now(fixture_machine(fixture), fixture->dir_list, 1,
                                         "data/index/index", rebuild, &fixture->why);
    if (!err) err = bookie_rebuild_ledgers_now(rebuild, &fixture->why);
    if (!err) err = bookie_rebuild_finish_now(rebuild, marks, 2, &fixture->why);
    bookie_rebuild_close_now(rebuild);
    fixture_done(fixture, err);
}

static bool rebuild_finds_damage(struct fixture *fixture) {
    struct bookie_rebuild rebuild;
    fixture->user = &rebuild;
    fixture_run(fixture, rebuild_piece);
    cr_assert_eq(fixture->err, RT_OK, "%s", fixture->why.text);
    fixture_open(fixture);
    return rebuild.in_limbo;
}

DIRECT_CASE(a_rebuilt_index_has_the_tails_and_the_latest_versions) {
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 9);
    cr_assert_eq(fixture_put(fixture, 1, 9, 1), RT_OK);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    direct_put_range(fixture, 1, 10, 19);
    fixture_crash(fixture, RT_SIM_POWER_LOSS);
    cr_assert_not(rebuild_finds_damage(fixture));
    fixture_expect(fixture, 1, 9, 9, 1);
    cr_assert_eq(fixture_put(fixture, 1, 19, 1), RT_OK);
    fixture_reopen(fixture);
    fixture_expect(fixture, 1, 10, 18, 0);
    fixture_expect(fixture, 1, 19, 19, 1);
}

DIRECT_CASE(a_rebuilt_index_lets_a_store_with_a_damaged_tail_open_in_doubt) {
    fill_and_damage(fixture, (struct damage){4 * BATCH + 5000, 0x5a, 2});
    cr_assert(rebuild_finds_damage(fixture));
    fixture_expect(fixture, 1, 0, 3, 0);
    fixture_expect(fixture, 1, 5, 9, 0);
    cr_assert(bookie_store_flags(fixture->store) & BOOKIE_STORE_IN_DOUBT);
}

static void view_piece(struct fixture *fixture) {
    struct bookie_view view;
    struct rt_buf body = {0};
    rt_err err = bookie_view_open_now(fixture_machine(fixture), fixture->dir_list, 1,
                                      fixture->index, &view, &fixture->why);
    cr_assert_eq(err, RT_OK);
    fixture->found = view.state.direct_count;
    err = bookie_view_entry_now(&view, 1, fixture->entry, &body, &fixture->why);
    fixture->body_is_right = fixture_body_is(rt_buf_bytes(&body), 1, fixture->entry, 0, BODY);
    rt_buf_fini(&body);
    bookie_view_close_now(&view);
    fixture_done(fixture, err);
}

static rt_err view_read(struct fixture *fixture, int64_t entry) {
    fixture->entry = entry;
    fixture_run(fixture, view_piece);
    return fixture->err;
}

DIRECT_CASE(the_view_finds_entries_in_a_tail_and_reports_its_damage) {
    fill_and_damage(fixture, (struct damage){4 * BATCH + 5000, 0x5a, 2});
    cr_assert_eq(view_read(fixture, 3), RT_OK);
    cr_assert(fixture->body_is_right);
    cr_assert_eq(view_read(fixture, 4), RT_ECORRUPT);
}

// THE FORMAT

DIRECT_CASE(a_store_that_was_closed_lists_no_direct_file) {
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 99);
    fixture_crash(fixture, RT_SIM_KILL);
    cr_assert_eq(view_read(fixture, 99), RT_OK);
    cr_assert_gt(fixture->found, 0);
    fixture_open(fixture);
    direct_put_range(fixture, 1, 100, 199);
    fixture_close(fixture);
    cr_assert_eq(view_read(fixture, 199), RT_OK);
    cr_assert_eq(fixture->found, 0);
}

Test(bookie_store_direct, the_state_has_version_2_only_with_direct_files) {
    static const char golden[] =
        "\2"
        "\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\6\0\0\0\0\0\0\0\5"
        "\1\0\0\0\0\0\0\0\4\0\0\0\0\0\0\x10\0"
        "\2\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3";
    enum { SIZE = sizeof(golden) - 1, SIZE_1 = SIZE - 17 };
    struct bookie_state state = {7, 6, 5, {{4, 4096}}, 1, {2, 3}, 2}, read;
    struct rt_buf value = {0};
    bookie_state_write(&state, &value);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&value), RT_BYTES(golden, SIZE)));
    for (size_t size = 0; size < SIZE; size++)
        cr_assert_eq(bookie_state_read(RT_BYTES(golden, size), &read), RT_ECORRUPT);
    cr_assert_eq(bookie_state_read(RT_BYTES(golden, SIZE), &read), RT_OK);
    cr_assert(read.direct_count == 2 && bookie_state_lists(&read, 2) &&
              bookie_state_lists(&read, 3));
    state.direct_count = 0;
    rt_buf_clear(&value);
    bookie_state_write(&state, &value);
    cr_assert(value.size == SIZE_1 && value.data[0] == 1);
    cr_assert_arr_eq(value.data + 1, golden + 1, SIZE_1 - 1);
    rt_buf_fini(&value);
}

Test(bookie_store_direct, the_generation_of_a_batch_has_golden_bits) {
    uint64_t flush = bookie_direct_generation_after(5);
    cr_assert_eq(flush, 0x1ffffff);
    cr_assert_eq(bookie_direct_generation_after(flush), 0x2ffffff);
    cr_assert_eq(bookie_direct_generation(flush, 7, 2, 4096), 0x1fb4bf6);
    cr_assert(bookie_direct_generation_matches_batch(0x1fb4bf6 + 1, 7, 2, 4096));
    cr_assert_not(bookie_direct_generation_matches_batch(0x1fb4bf6, 7, 2, 8192));
}

// ERRORS AND SPACE

DIRECT_CASE(after_a_failed_write_a_flush_makes_the_entry_durable) {
    struct direct_put put = {.ledger_id = 1, .entry = 5};
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 4);
    struct rt_sim_node *node = fixture->world.node;
    rt_sim_disk_fail_call(node, rt_sim_disk_calls(node, RT_EIO) + 1, RT_EIO);
    cr_assert_eq(direct_put_start(fixture, &put), RT_OK);
    cr_assert_eq(direct_put_wait(&put), RT_OK);
    cr_assert_not_null(rt_sim_disk_failed_call(node));
    cr_assert_eq(fixture_stats(fixture).direct_entries, 5);
    cr_assert_eq(fixture->failed, 0);
    power_cycle(fixture);
    fixture_expect(fixture, 1, 0, 5, 0);
}

DIRECT_CASE(on_a_full_disk_a_write_fails_and_the_store_goes_on_with_space) {
    struct direct_put put = {.ledger_id = 1, .entry = 5};
    open_plain(fixture);
    direct_put_range(fixture, 1, 0, 4);
    struct rt_sim_disk disk = rt_sim_disk_get(fixture->world.node), full = disk;
    full.capacity_bytes = 1;
    rt_sim_disk_set(fixture->world.node, &full);
    cr_assert_eq(direct_put_start(fixture, &put), RT_OK);
    cr_assert_eq(direct_put_wait(&put), RT_ENOSPACE);
    cr_assert(fixture->is_starved && !fixture->failed);
    fixture_expect(fixture, 1, 0, 4, 0);
    rt_sim_disk_set(fixture->world.node, &disk);
    rt_sim_run_for(fixture->world.sim, 10 * RT_NS_PER_S);
    direct_put_range(fixture, 1, 6, 9);
    power_cycle(fixture);
    fixture_expect(fixture, 1, 0, 9, 0);
}

static void compacted(struct bookie_compact_op *op, rt_err err);
static struct {
    struct bookie_compact_op op;
    struct fixture *fixture;
} compaction = {.op.done = compacted};

static void compacted(struct bookie_compact_op *op, rt_err err) {
    (void)op;  // there is only one
    fixture_done(compaction.fixture, err);
}

static void compact_piece(struct fixture *fixture) {
    uint64_t file;
    compaction.fixture = fixture;
    if (!bookie_store_compactable(fixture->store, 50, &file, 1))
        return fixture_done(fixture, RT_ENOTFOUND);
    bookie_store_compact(fixture->store, &compaction.op, file);
}

DIRECT_CASE(the_space_of_a_deleted_ledger_comes_back_from_a_file_that_is_still_written) {
    open_plain(fixture);
    for (int64_t i = 0; i < 10; i++) {
        direct_put_range(fixture, 1, 4 * i, 4 * i + 3);
        direct_put_range(fixture, 2, i, i);
    }
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    cr_assert_eq(fixture_delete(fixture, 1), RT_OK);
    fixture_run(fixture, compact_piece);
    rt_sim_run_for(fixture->world.sim, RT_NS_PER_S);
    fixture_run(fixture, compact_piece);
    cr_assert_eq(fixture->err, RT_OK);
    cr_assert_leq(fixture_stats(fixture).file_bytes, 11 * BATCH);
    power_cycle(fixture);
    fixture_expect(fixture, 2, 0, 9, 0);
}
