// Rebuilding a lost index from the ledger files, and the read-only view for command-line tools.
#include <stdio.h>
#include <string.h>

#include "bookie/server/store/rebuild.h"
#include "bookie/server/store/salvage.h"
#include "bookie/server/store/store_internal.h"
#include "bookie/server/store/view.h"
#include "tests/unit/bookie_store/cases.h"

#define REBUILD_CASE(name) BOTH_CASE(bookie_store_rebuild, name)

static struct {
    struct bookie_rebuild result;
    int64_t named;  // id of a ledger that exists in the metadata; -1: none
    char path[160];
    bool reads_fail;  // while the ledger files are read
} run;

static void reads_fail_set(struct fixture *fixture, bool fail) {
    struct rt_sim_disk disk = rt_sim_disk_get(fixture->world.node);
    disk.read_fail_per_million = fail ? 1000000 : 0;
    rt_sim_disk_set(fixture->world.node, &disk);
    run.reads_fail = fail;
}

// Rebuilds in place, because the directories of the fixture are new.
static void rebuild_piece(struct fixture *fixture) {
    const struct bookie_mark marks[2] = {{0, 0}, {0, 0}};
    snprintf(run.path, sizeof(run.path), "%s/index", fixture->index);
    fixture->why = (struct rt_why){0};
    rt_err err = bookie_rebuild_open_now(fixture_machine(fixture), fixture->dir_list,
                                         fixture->options.ledger_dir_count, run.path, &run.result,
                                         &fixture->why);
    if (run.reads_fail) reads_fail_set(fixture, false);
    if (!err) err = bookie_rebuild_ledgers_now(&run.result, &fixture->why);
    if (!err && run.named >= 0)
        err = bookie_rebuild_ledger_now(&run.result, run.named, &fixture->why);
    if (!err) err = bookie_rebuild_finish_now(&run.result, marks, 2, &fixture->why);
    bookie_rebuild_close_now(&run.result);
    fixture_done(fixture, err);
}

static rt_err rebuild(struct fixture *fixture, int64_t named) {
    run.named = named;
    fixture_run(fixture, rebuild_piece);
    return fixture->err;
}

static void fill(struct fixture *fixture) {
    fixture->options.ledger_dir_count = FIXTURE_DIRS;
    fixture_open(fixture);
    for (int64_t round = 0; round < 3; round++) {
        for (int64_t ledger = 1; ledger <= 4; ledger++)
            fixture_put_range(fixture, ledger, round * 60, round * 60 + 59);
        cr_assert_eq(fixture_flush(fixture), RT_OK);
    }
}

static void expect_ledger(struct fixture *fixture, int64_t id, int64_t last_entry, bool limbo) {
    struct bookie_ledger *ledger = fixture_acquire(fixture, id);
    cr_assert(ledger->exists && ledger->fenced);
    cr_assert_eq(ledger->limbo, limbo);
    cr_assert_eq(ledger->last_entry, last_entry);
    fixture_release(fixture, ledger);
}

REBUILD_CASE(a_rebuilt_index_has_all_entries_and_fences_all_ledgers) {
    fill(fixture);
    cr_assert_eq(fixture_put(fixture, 2, 30, 1), RT_OK);  // written once more, with other bytes
    struct bookie_store_stats before = fixture_stats(fixture);
    fixture_close(fixture);
    cr_assert_eq(rebuild(fixture, 77), RT_OK, "%s", fixture->why.text);
    cr_assert_eq(run.result.ledgers, 5);
    cr_assert_eq(run.result.damages, 0);
    fixture_open(fixture);
    for (int64_t ledger = 1; ledger <= 4; ledger++) {
        expect_ledger(fixture, ledger, 179, false);
        if (ledger != 2) fixture_expect(fixture, ledger, 0, 179, 0);
    }
    fixture_expect(fixture, 2, 29, 29, 0);
    fixture_expect(fixture, 2, 30, 30, 1);
    expect_ledger(fixture, 77, -1, false);
    cr_assert_geq(fixture_stats(fixture).live_bytes, before.live_bytes);
    cr_assert_eq(fixture_read(fixture, 1, 180, 0), RT_ENOTFOUND);
}

REBUILD_CASE(a_store_accepts_entries_after_a_rebuild) {
    fill(fixture);
    fixture_close(fixture);
    cr_assert_eq(rebuild(fixture, -1), RT_OK);
    fixture_open(fixture);
    fixture_put_range(fixture, 3, 180, 240);
    cr_assert_eq(fixture_put(fixture, 3, 10, 1), RT_OK);
    cr_assert_eq(fixture_delete(fixture, 1), RT_OK);
    fixture_reopen(fixture);
    fixture_expect(fixture, 3, 11, 240, 0);
    fixture_expect(fixture, 3, 10, 10, 1);
    cr_assert_eq(fixture_read(fixture, 1, 0, 0), RT_ENOTFOUND);
}

REBUILD_CASE(rebuilding_from_an_empty_directory_gives_an_empty_index) {
    fixture_open(fixture);
    fixture_close(fixture);
    cr_assert_eq(rebuild(fixture, -1), RT_OK);
    cr_assert_eq(run.result.ledgers, 0);
    fixture_open(fixture);
    fixture_put_range(fixture, 1, 0, 3);
}

SIM_CASE(bookie_store_rebuild, unreadable_files_count_as_damage_and_keep_their_bytes) {
    fill(fixture);
    fixture_close(fixture);
    reads_fail_set(fixture, true);
    cr_assert_eq(rebuild(fixture, -1), RT_OK, "%s", fixture->why.text);
    cr_expect_gt(run.result.damages, 0);
    fixture_open(fixture);
    fixture_close(fixture);
    cr_assert_eq(rebuild(fixture, -1), RT_OK, "%s", fixture->why.text);
    fixture_open(fixture);
    for (int64_t ledger = 1; ledger <= 4; ledger++) fixture_expect(fixture, ledger, 0, 179, 0);
}

// AN ENTRY THAT CONTAINS AN EXTENT

static struct {
    size_t at, size;  // the bytes of the first extent's header that are inverted
    struct bookie_salvage salvage;
} imitation;

static void imitation_put(struct fixture *fixture) {
    const struct bookie_extent_item item = {0, RT_BYTES_LITERAL("not what the client has stored")};
    struct rt_buf body = {0}, scratch = {0};
    (void)bookie_extent_encode(2, 1000, &item, 1, false, &scratch, &body);
    const struct rt_bytes part = rt_buf_bytes(&body);
    rt_err err = bookie_store_put(fixture->store, fixture->ledger, 0, -1, &part, 1);
    rt_buf_fini(&body);
    fixture_done(fixture, err);
}

static void imitation_salvage(struct fixture *fixture) {
    struct rt_machine *machine = fixture_machine(fixture);
    struct rt_file *file;
    uint8_t bytes[BOOKIE_EXTENT_HEADER];
    size_t got = 0;
    snprintf(run.path, sizeof(run.path), "%s/current/0000000000000001.gel", fixture->dirs[0]);
    cr_assert_not(rt_file_open_now(machine, run.path, RT_FILE_READ | RT_FILE_WRITE, &file, NULL));
    cr_assert_not(rt_file_read_now(file, BOOKIE_FILE_HEADER, bytes, sizeof(bytes), &got));
    for (size_t i = 0; i < imitation.size; i++) bytes[imitation.at + i] ^= 0xff;
    cr_assert_not(rt_file_write_now(file, BOOKIE_FILE_HEADER, RT_BYTES(bytes, got)));
    rt_file_close_now(file);
    snprintf(run.path, sizeof(run.path), "%s/index", fixture->index);
    cr_assert_not(rt_path_remove_tree_now(machine, run.path));
    fixture_done(fixture, bookie_store_salvage_now(machine, &fixture->options, &imitation.salvage,
                                                   &fixture->why));
}

static void imitation_run(struct fixture *fixture, size_t at, size_t size) {
    fixture->options.compress = false;
    fixture_open(fixture);
    struct bookie_ledger *ledger = fixture->ledger = fixture_acquire(fixture, 1);
    fixture_run(fixture, imitation_put);
    fixture_release(fixture, ledger);
    fixture_put_range(fixture, 3, 0, 3);
    fixture_close(fixture);
    imitation.at = at;
    imitation.size = size;
    fixture_run(fixture, imitation_salvage);
    cr_assert_eq(fixture->err, RT_OK, "%s", fixture->why.text);
    cr_assert_gt(imitation.salvage.damages, 0);
    fixture_open(fixture);
    cr_assert_eq(fixture_read(fixture, 2, 0, 0), RT_ENOTFOUND);
}

SIM_CASE(bookie_store_rebuild, the_other_size_in_a_damaged_header_leads_past_an_imitation) {
    imitation_run(fixture, 55, 1);
    fixture_expect(fixture, 3, 0, 3, 0);
}

SIM_CASE(bookie_store_rebuild, an_imitation_behind_a_destroyed_header_is_left_out) {
    imitation_run(fixture, 0, BOOKIE_EXTENT_HEADER);
}

// A LONG LEDGER

enum { LONG_EXTENTS = 2049, LONG_COUNT = BOOKIE_EXTENT_SPAN_MAX + 1 };

// A list reads only the index, unless extents have gaps.
static void locations_put(struct fixture *fixture) {
    struct rt_kv_batch *batch = rt_kv_batch_new(fixture->store->kv);
    for (int64_t i = 0; i < LONG_EXTENTS; i++)
        bookie_index_put_extent(batch, &(struct bookie_location){.ledger = 1,
                                                                 .first = i * LONG_COUNT,
                                                                 .last = (i + 1) * LONG_COUNT - 1,
                                                                 .generation = 1,
                                                                 .count = LONG_COUNT,
                                                                 .plain_size = 4 * LONG_COUNT,
                                                                 .stored_size = 4 * LONG_COUNT,
                                                                 .file = 1,
                                                                 .offset = BOOKIE_FILE_HEADER});
    rt_err err = rt_kv_write_now(fixture->store->kv, batch, RT_KV_LAZY);
    rt_kv_batch_free(batch);
    fixture_done(fixture, err);
}

SIM_CASE(bookie_store_rebuild, a_ledger_with_more_than_33_million_entries_is_listed) {
    fixture_open(fixture);
    fixture_put_range(fixture, 1, 0, 3);
    fixture_run(fixture, locations_put);
    cr_assert_eq(fixture_entries(fixture, 1), RT_OK);
    cr_assert_eq(fixture->found, (int64_t)LONG_EXTENTS * LONG_COUNT - 1);
}

// A VIEW

static struct {
    int64_t entry;
    rt_err found;
    bool body_is_right;
    uint64_t entries;
} seen;

static void view_piece(struct fixture *fixture) {
    struct bookie_view view;
    struct rt_buf body = {0};
    fixture->why = (struct rt_why){0};
    rt_err err = bookie_view_open_now(fixture_machine(fixture), fixture->dir_list,
                                      fixture->options.ledger_dir_count, fixture->index, &view,
                                      &fixture->why);
    if (!err) {
        seen.found = bookie_view_entry_now(&view, 2, seen.entry, &body, &fixture->why);
        seen.body_is_right = fixture_body_is(rt_buf_bytes(&body), 2, seen.entry, 0, 0);
        rt_buf_fini(&body);
        err = bookie_view_tally_now(&view, &fixture->why);
        seen.entries = 0;
        for (size_t i = 0; i < view.file_count; i++) seen.entries += view.files[i].entries;
        bookie_view_close_now(&view);
    }
    fixture_done(fixture, err);
}

REBUILD_CASE(a_view_reads_the_entries_of_a_closed_store) {
    fixture_run(fixture, view_piece);
    cr_assert_eq(fixture->err, RT_ENOTFOUND);
    cr_assert_not_null(strstr(fixture->why.text, "rebuild-index"));
    fill(fixture);
    fixture_close(fixture);
    seen.entry = 42;
    fixture_run(fixture, view_piece);
    cr_assert_eq(fixture->err, RT_OK, "%s", fixture->why.text);
    cr_assert_eq(seen.found, RT_OK);
    cr_assert(seen.body_is_right);
    cr_assert_eq(seen.entries, 4 * 180);
    seen.entry = 180;
    fixture_run(fixture, view_piece);
    cr_assert_eq(seen.found, RT_ENOTFOUND);
}

// VERSIONS

static void later_version_piece(struct fixture *fixture) {
    struct rt_buf value = {0};
    struct rt_kv *kv;
    snprintf(run.path, sizeof(run.path), "%s/index", fixture->index);
    rt_err err = bookie_index_open_now(fixture_machine(fixture), run.path, 1 << 20, &kv, NULL);
    if (!err) err = rt_kv_get_now(kv, NULL, 0, rt_bytes_of("state"), &value);
    if (!err) {
        struct rt_kv_batch *batch = rt_kv_batch_new(kv);
        value.data[0] = 3;
        rt_kv_put(batch, 0, rt_bytes_of("state"), rt_buf_bytes(&value));
        err = rt_kv_write_now(kv, batch, RT_KV_DURABLE);
        rt_kv_batch_free(batch);
        rt_kv_close_now(kv);
    }
    rt_buf_fini(&value);
    fixture_done(fixture, err);
}

REBUILD_CASE(a_store_of_a_later_version_is_refused_and_not_changed) {
    fill(fixture);
    fixture_close(fixture);
    fixture_run(fixture, later_version_piece);
    cr_assert_eq(fixture->err, RT_OK);
    cr_assert_eq(fixture_try_open(fixture), RT_EUNSUPPORTED);
    cr_assert_not_null(strstr(fixture->why.text, "later version of geminga"));
}

// DAMAGE

static void damage_piece(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    disk_file_fill(file, 4096 + 56 + 20, 0x5a, 1);  // in the first extent
    rt_file_close_now(file);
}

SIM_CASE(bookie_store_rebuild, a_rebuild_from_damaged_files_makes_no_entry_absent) {
    static char path[160];
    fill(fixture);
    fixture_close(fixture);
    snprintf(path, sizeof(path), "%s/current/%016x.gel", fixture->dirs[0], 1);
    disk_world_run(&fixture->world, damage_piece, path);
    cr_assert_eq(rebuild(fixture, -1), RT_OK, "%s", fixture->why.text);
    cr_assert_geq(run.result.damages, 1);
    fixture_open(fixture);
    expect_ledger(fixture, 4, 179, true);
    fixture_expect(fixture, 4, 60, 179, 0);
}

// Returns the offset behind the first `count` extents, which must not have padding between them.
static uint64_t offset_behind(struct rt_file *file, unsigned count) {
    uint64_t at = BOOKIE_FILE_HEADER;
    uint8_t bytes[BOOKIE_EXTENT_HEADER];
    struct bookie_extent_head head;
    size_t got = 0;
    for (unsigned i = 0; i < count; i++, at += sizeof(bytes) + head.stored_size) {
        cr_assert_eq(rt_file_read_now(file, at, bytes, sizeof(bytes), &got), RT_OK);
        cr_assert_eq(bookie_extent_head_decode(RT_BYTES(bytes, got), &head), RT_OK);
    }
    return at;
}

static void second_header_zero(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    disk_file_fill(file, offset_behind(file, 1), 0, BOOKIE_EXTENT_HEADER);
    rt_file_close_now(file);
}

// Each of two pages has one entry of each of three ledgers.
static void small_extents_damage(struct fixture *fixture,
                                 void (*damage)(struct disk_world *, void *)) {
    static char path[160];
    fixture->body_size = 500;
    fixture_open(fixture);
    for (int64_t entry = 0; entry < 2; entry++) {
        for (int64_t ledger = 1; ledger <= 3; ledger++)
            fixture_put_range(fixture, ledger, entry, entry);
        cr_assert_eq(fixture_flush(fixture), RT_OK);
    }
    fixture_close(fixture);
    snprintf(path, sizeof(path), "%s/current/%016x.gel", fixture->dirs[0], 1);
    disk_world_run(&fixture->world, damage, path);
}

SIM_CASE(bookie_store_rebuild, a_header_of_zeroes_is_not_taken_for_padding) {
    small_extents_damage(fixture, second_header_zero);
    cr_assert_eq(rebuild(fixture, -1), RT_OK, "%s", fixture->why.text);
    cr_assert_eq(run.result.damages, 1);
    fixture_open(fixture);
    expect_ledger(fixture, 2, 1, true);
    fixture_expect(fixture, 3, 0, 1, 0);
}

static void first_magic_spoil(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    disk_file_fill(file, BOOKIE_FILE_HEADER, 0x5a, 1);
    rt_file_close_now(file);
}

// The uncompressed size of the first extent leads into the padding behind the second one.
SIM_CASE(bookie_store_rebuild, a_compressed_extent_with_a_damaged_header_costs_no_other_one) {
    static char path[160];
    fixture_open(fixture);
    fixture->body_size = 3000;
    fixture_put_range(fixture, 1, 0, 0);
    fixture->body_size = 30;
    fixture_put_range(fixture, 2, 0, 0);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
    fixture_put_range(fixture, 2, 1, 1);
    fixture_close(fixture);
    snprintf(path, sizeof(path), "%s/current/%016x.gel", fixture->dirs[0], 1);
    disk_world_run(&fixture->world, first_magic_spoil, path);
    cr_assert_eq(rebuild(fixture, -1), RT_OK, "%s", fixture->why.text);
    fixture_open(fixture);
    fixture_expect(fixture, 2, 0, 1, 0);
}

static void padding_spoil(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    disk_file_fill(file, BOOKIE_FILE_HEADER + RT_FILE_ALIGN - 1, 0x5a, 1);
    rt_file_close_now(file);
}

SIM_CASE(bookie_store_rebuild, wrong_padding_costs_no_extent) {
    small_extents_damage(fixture, padding_spoil);
    imitation.size = 0;  // only the salvage
    fixture_run(fixture, imitation_salvage);
    fixture_open(fixture);
    for (int64_t ledger = 1; ledger <= 3; ledger++) fixture_expect(fixture, ledger, 0, 1, 0);
}

// Read as a header, the padding then has a size that leads into the padding of the next page.
static void padding_spoil_at_size(struct disk_world *world, void *argument) {
    struct rt_file *file = disk_file_open(world, argument);
    disk_file_fill(file, offset_behind(file, 3) + BOOKIE_EXTENT_HEADER - 2, RT_FILE_ALIGN >> 8, 1);
    rt_file_close_now(file);
}

SIM_CASE(bookie_store_rebuild, wrong_padding_is_not_taken_for_a_size) {
    small_extents_damage(fixture, padding_spoil_at_size);
    cr_assert_eq(rebuild(fixture, -1), RT_OK, "%s", fixture->why.text);
    fixture_open(fixture);
    for (int64_t ledger = 1; ledger <= 3; ledger++) fixture_expect(fixture, ledger, 0, 1, 0);
}
