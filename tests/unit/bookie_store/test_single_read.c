// Scattered reads take only their entry from the disk, if its own digest verifies.
#include <stdlib.h>
#include <string.h>

#include "bookie/server/store/ledger_file.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "tests/unit/bookie_store/cases.h"

#define SINGLE_CASE(name) SIM_CASE(bookie_store_single_read, name)

enum { LEDGER = 3, ENTRIES = 1000, PAYLOAD = 1000, SIZE_MAX_BYTES = PAYLOAD + 64 };

static struct {
    enum proto_digest digest;
    int64_t stride;  // between the ids of the entries
    bool compress;
} written;

static struct rt_bytes entry_make(int64_t entry, uint8_t body[static SIZE_MAX_BYTES]) {
    uint8_t payload[PAYLOAD];
    struct proto_ledger_keys keys;
    const struct proto_entry ids = {.ledger = LEDGER, .entry = entry, .lac = entry - 1};
    fixture_body(LEDGER, entry, 0, payload, PAYLOAD);
    proto_ledger_keys_make(&keys, written.digest, RT_BYTES("", 0));
    size_t head = proto_entry_head_encode(&keys, &ids, &RT_BYTES(payload, PAYLOAD), 1, body);
    memcpy(body + head, payload, PAYLOAD);
    return RT_BYTES(body, head + PAYLOAD);
}

static void fill_piece(struct fixture *fixture) {
    uint8_t memory[SIZE_MAX_BYTES];
    for (int64_t i = 0; i < ENTRIES; i++) {
        const struct rt_bytes body = entry_make(i * written.stride, memory);
        cr_assert_eq(
            bookie_store_put(fixture->store, fixture->ledger, i * written.stride, -1, &body, 1),
            RT_OK);
    }
    fixture_done(fixture, RT_OK);
}

static void fill(struct fixture *fixture, enum proto_digest digest, int64_t stride) {
    written.digest = digest;
    written.stride = stride;
    fixture->options.extent_bytes = 64 << 10;
    fixture->options.file_bytes_max = fixture->options.read_cache_bytes = 4 << 20;
    fixture->options.compress = written.compress;
    fixture_open(fixture);
    struct bookie_ledger *ledger = fixture_acquire(fixture, LEDGER);
    fixture->ledger = ledger;
    fixture_run(fixture, fill_piece);
    fixture_release(fixture, ledger);
    cr_assert_eq(fixture_flush(fixture), RT_OK);
}

static void read_done(struct bookie_read_op *op, rt_err err) {
    uint8_t memory[SIZE_MAX_BYTES];
    cr_assert(err || rt_bytes_equal(rt_slice_bytes(op->body), entry_make(op->entry, memory)));
    rt_slice_drop(&op->body);
    fixture_done(rt_container_of(op, struct fixture, read), err);
}

static void read_piece(struct fixture *fixture) {
    fixture->read = (struct bookie_read_op){.ledger = fixture->ledger,
                                            .entry = fixture->entry,
                                            .ahead = fixture->ahead,
                                            .done = read_done};
    bookie_store_read(fixture->store, &fixture->read);
}

static rt_err entry_read(struct fixture *fixture, int64_t entry) {
    struct bookie_ledger *ledger = fixture_acquire(fixture, LEDGER);
    fixture->ledger = ledger;
    fixture->entry = entry;
    fixture_run(fixture, read_piece);
    rt_err err = fixture->err;
    fixture_release(fixture, ledger);
    return err;
}

// Returns the number of bytes that were read from the disk.
static uint64_t entries_read(struct fixture *fixture, int64_t step) {
    for (int64_t i = 0; i < ENTRIES; i += step)
        cr_assert_eq(entry_read(fixture, i * written.stride), RT_OK);
    return fixture_stats(fixture).disk_read_bytes;
}

SINGLE_CASE(scattered_reads_do_not_load_extents) {
    fill(fixture, PROTO_DIGEST_CRC32C, 1);
    cr_assert_leq(entries_read(fixture, 20), ENTRIES / 20 * SIZE_MAX_BYTES);
}

enum { TOGETHER = 100 };

static struct {
    struct fixture *fixture;
    struct bookie_read_op ops[TOGETHER];
    int64_t entries[TOGETHER];
    unsigned count, left;
} together;

static void together_done(struct bookie_read_op *op, rt_err err) {
    uint8_t memory[SIZE_MAX_BYTES];
    cr_assert_eq(err, op->entry % written.stride ? RT_ENOTFOUND : RT_OK);
    cr_assert(err || rt_bytes_equal(rt_slice_bytes(op->body), entry_make(op->entry, memory)));
    rt_slice_drop(&op->body);
    if (--together.left == 0) fixture_done(together.fixture, RT_OK);
}

static void together_piece(struct fixture *fixture) {
    together.fixture = fixture;
    together.left = together.count;
    for (unsigned i = 0; i < together.count; i++) {
        together.ops[i] = (struct bookie_read_op){
            .ledger = fixture->ledger, .entry = together.entries[i], .done = together_done};
        bookie_store_read(fixture->store, &together.ops[i]);
    }
}

// The first entry has an index lookup of its own, and the others wait for the next one.
static void together_read(struct fixture *fixture, const int64_t *entries, unsigned count) {
    memcpy(together.entries, entries, count * sizeof(*entries));
    together.count = count;
    struct bookie_ledger *ledger = fixture->ledger = fixture_acquire(fixture, LEDGER);
    fixture_run(fixture, together_piece);
    fixture_release(fixture, ledger);
}

static void spread_read(struct fixture *fixture) {
    int64_t entries[TOGETHER];
    for (int64_t i = 0; i < TOGETHER; i++) entries[i] = i * ENTRIES / TOGETHER;
    together_read(fixture, entries, TOGETHER);
}

SINGLE_CASE(many_reads_at_once_take_only_their_entries) {
    fill(fixture, PROTO_DIGEST_CRC32C, 1);
    spread_read(fixture);
    cr_assert_leq(fixture_stats(fixture).disk_read_bytes, TOGETHER * SIZE_MAX_BYTES);
}

SINGLE_CASE(sequential_reads_load_each_extent_once) {
    fill(fixture, PROTO_DIGEST_CRC32C, 1);
    cr_assert_leq(entries_read(fixture, 1), ENTRIES * SIZE_MAX_BYTES * 21 / 20);
    cr_assert_leq(fixture_stats(fixture).disk_reads, 2 * (ENTRIES / 60 + 1));
}

SINGLE_CASE(an_entry_in_a_gap_is_not_found) {
    fill(fixture, PROTO_DIGEST_CRC32C, 2);
    cr_assert_leq(entries_read(fixture, 20), ENTRIES / 20 * SIZE_MAX_BYTES);
    cr_assert_eq(entry_read(fixture, 21), RT_ENOTFOUND);
}

SINGLE_CASE(entries_with_another_digest_come_with_their_extent) {
    fill(fixture, PROTO_DIGEST_DUMMY, 1);
    cr_assert_geq(entries_read(fixture, 20), ENTRIES * PAYLOAD * 9 / 10);
}

static void damage_piece(struct disk_world *world, void *offset) {
    struct rt_file *file = disk_file_open(world, "data/ledgers0/current/0000000000000001.gel");
    disk_file_fill(file, BOOKIE_FILE_HEADER + *(const uint64_t *)offset, 0x5a, 2);
    rt_file_close_now(file);
}

SINGLE_CASE(damage_to_the_entry_is_reported) {
    fill(fixture, PROTO_DIGEST_CRC32C, 1);
    disk_world_run(&fixture->world, damage_piece, &(uint64_t){900});
    cr_assert_eq(entry_read(fixture, 0), RT_ECORRUPT);
    cr_assert_eq(fixture_stats(fixture).corrupt_extents, 1);
}

SINGLE_CASE(damage_to_the_table_of_the_extent_is_reported) {
    fill(fixture, PROTO_DIGEST_CRC32C, 1);
    disk_world_run(&fixture->world, damage_piece, &(uint64_t){56});
    cr_assert_eq(entry_read(fixture, 1), RT_ECORRUPT);
}

// Writes 17 extents of 62 entries.
static void compressed_fill(struct fixture *fixture, int64_t stride) {
    written.compress = true;
    fill(fixture, PROTO_DIGEST_CRC32C, stride);
    written.compress = false;
}

SINGLE_CASE(a_compressed_extent_is_read_only_up_to_the_entry) {
    compressed_fill(fixture, 1);
    for (int64_t entry = 5; entry < ENTRIES; entry += 62)
        cr_assert_eq(entry_read(fixture, entry), RT_OK);
    const struct bookie_store_stats stats = fixture_stats(fixture);
    cr_assert_eq(stats.disk_reads, 17);
    cr_assert_leq(stats.disk_read_bytes, 17 * 10 * PAYLOAD);
}

SINGLE_CASE(entries_are_found_anywhere_in_compressed_extents_with_gaps) {
    compressed_fill(fixture, 2);
    for (int64_t i = 0; i < ENTRIES; i += 66) cr_assert_eq(entry_read(fixture, 2 * i), RT_OK);
    cr_assert_eq(fixture_stats(fixture).disk_reads, 16, "no read has needed the whole extent");
    cr_assert_eq(entry_read(fixture, 21), RT_ENOTFOUND);
}

SINGLE_CASE(reads_in_the_same_compressed_extent_share_a_load) {
    compressed_fill(fixture, 1);
    spread_read(fixture);
    cr_assert_leq(fixture_stats(fixture).disk_reads, 17 + 2);
}

SINGLE_CASE(a_shared_read_of_a_compressed_extent_ends_at_its_last_entry) {
    compressed_fill(fixture, 1);
    together_read(fixture, (const int64_t[]){62, 9, 1, 5}, 4);
    cr_assert_eq(fixture_stats(fixture).disk_reads, 2);
    cr_assert_leq(fixture_stats(fixture).disk_read_bytes, 24 * PAYLOAD);
    const uint64_t hits = fixture_stats(fixture).read_cache_hits;
    cr_assert_eq(entry_read(fixture, 40), RT_OK);
    cr_assert_eq(fixture_stats(fixture).read_cache_hits, hits, "the extent was not cached");
}

SINGLE_CASE(many_reads_in_a_compressed_extent_load_and_cache_it) {
    compressed_fill(fixture, 1);
    together_read(fixture, (const int64_t[]){100, 0, 4, 8, 12, 16, 20, 24, 28, 32, 36}, 11);
    cr_assert_eq(entry_read(fixture, 50), RT_OK);
    cr_assert_eq(fixture_stats(fixture).disk_reads, 2);
}

SINGLE_CASE(a_gap_spares_the_entries_that_share_its_read) {
    compressed_fill(fixture, 2);
    together_read(fixture, (const int64_t[]){300, 2, 21, 40}, 4);
    cr_assert_eq(fixture_stats(fixture).disk_reads, 3, "only the gap needs the whole extent");
}

SINGLE_CASE(a_second_read_in_a_compressed_extent_loads_it) {
    compressed_fill(fixture, 1);
    (void)entries_read(fixture, 10);
    cr_assert_leq(fixture_stats(fixture).disk_reads, 2 * 17);
}

SINGLE_CASE(damage_to_a_compressed_entry_is_reported) {
    compressed_fill(fixture, 1);
    disk_world_run(&fixture->world, damage_piece, &(uint64_t){700});
    cr_assert_eq(entry_read(fixture, 0), RT_ECORRUPT);
    cr_assert_eq(fixture_stats(fixture).corrupt_extents, 1);
}

// The third extent has the damage.
SINGLE_CASE(damage_spares_the_extents_that_are_read_together_with_it) {
    fill(fixture, PROTO_DIGEST_CRC32C, 1);
    disk_world_run(&fixture->world, damage_piece, &(uint64_t){160 << 10});
    fixture->ahead = ENTRIES;
    cr_assert_eq(entry_read(fixture, 0), RT_OK);
    const struct bookie_store_stats stats = fixture_stats(fixture);
    cr_assert_geq(stats.disk_reads, 6, "the neighbours have come with the first extent");
    cr_assert_eq(stats.corrupt_extents, 1);
    cr_assert_eq(entry_read(fixture, 100), RT_OK);
    cr_assert_eq(entry_read(fixture, 220), RT_OK);
    cr_assert_eq(fixture_stats(fixture).read_cache_hits, stats.read_cache_hits + 2);
    cr_assert_eq(entry_read(fixture, 160), RT_ECORRUPT);
}
