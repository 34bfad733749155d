// Large batch reads take neighbouring extents with one read past the page cache (loads.h).
#include <criterion/criterion.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "bookie/server/store/store_internal.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/sim/sim.h"
#include "runtime/slab.h"
#include "runtime/span_slab.h"
#include "tests/unit/bookie_store/cases.h"
#include "tests/unit/bookie_store/direct_puts.h"

enum { LEDGER = 5, ENTRIES = 256, BODY = 15000, PER_EXTENT = 4, AHEAD = 63 };

static void store_open(struct fixture *fixture, size_t body_size, bool compress) {
    fixture->options.extent_bytes = 64 << 10;
    fixture->options.write_cache_bytes = 16 << 20;
    fixture->options.file_bytes_max = fixture->options.read_cache_bytes = 16 << 20;
    fixture->options.compress = compress;
    fixture->body_size = body_size;
    fixture->ahead = AHEAD;
    fixture_open(fixture);
}

static void fill(struct fixture *fixture, int64_t count) {
    store_open(fixture, BODY, false);
    fixture_put_range(fixture, LEDGER, 0, count - 1);
    fixture_reopen(fixture);
}

static uint64_t disk_calls(const struct fixture *fixture) {
    return rt_sim_disk_calls(fixture->world.node, RT_EIO);
}

// Returns the calls to the disk that reading all entries takes. Each step in the index is one, too.
static uint64_t backlog_read(struct fixture *fixture) {
    uint64_t before = disk_calls(fixture);
    fixture_expect(fixture, LEDGER, 0, ENTRIES - 1, 0);
    cr_assert_leq(fixture_stats(fixture).disk_read_bytes, ENTRIES * (BODY + 100));
    return disk_calls(fixture) - before;
}

SIM_CASE(bookie_store_spans, a_backlog_takes_one_read_for_several_extents) {
    fill(fixture, ENTRIES);
    uint64_t calls = backlog_read(fixture);
    cr_assert_leq(calls, 150, "%llu calls", (unsigned long long)calls);
}

// Each direct write has an extent of its own, with padding behind it.
SIM_CASE(bookie_store_spans, a_span_passes_over_padding_and_over_extents_of_another_file) {
    store_open(fixture, BODY, false);
    for (int64_t entry = 0; entry < ENTRIES; entry += 2) {
        direct_put_range(fixture, LEDGER, entry, entry);
        fixture_put_range(fixture, LEDGER, entry + 1, entry + 1);
    }
    fixture_reopen(fixture);
    uint64_t calls = backlog_read(fixture);
    cr_assert_leq(calls, 320, "%llu calls", (unsigned long long)calls);
}

// On the real machine the file system checks the alignment. The last span ends with the file.
BOTH_CASE(bookie_store_spans, entries_of_all_sizes_are_read_with_and_without_compression) {
    static const size_t sizes[] = {700, 4096, 33001, 65536, 600001};
    for (size_t i = 0; i < 2 * sizeof(sizes) / sizeof(*sizes); i++) {
        const size_t size = sizes[i / 2];
        const int64_t ledger = LEDGER + (int64_t)i, last = (int64_t)((1 << 20) / size);
        store_open(fixture, size, i % 2);
        fixture_put_range(fixture, ledger, 0, last);
        fixture_reopen(fixture);
        fixture->ahead = (unsigned)last + 2;
        fixture_expect(fixture, ledger, 0, last, 0);
        fixture_close(fixture);
    }
}

// Returns the number of entries that have failed with `err`. All others must be right.
static unsigned failures_count(struct fixture *fixture, int64_t count, rt_err err) {
    unsigned failures = 0;
    for (int64_t entry = 0; entry < count; entry++) {
        rt_err result = fixture_read(fixture, LEDGER, entry, 0);
        cr_assert(result ? result == err : fixture->body_is_right, "entry %lld: %s",
                  (long long)entry, rt_err_name(result));
        failures += result != RT_OK;
    }
    return failures;
}

Test(bookie_store_spans, a_flipped_bit_fails_its_extent_and_no_other) {
    unsigned found = 0;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct fixture *fixture = calloc(1, sizeof(*fixture));
        fixture_init_sim(fixture, seed);
        fill(fixture, AHEAD + 1);
        cr_assert(rt_sim_bit_rot(fixture->world.node, "data/ledgers0/current/"));
        unsigned failures = failures_count(fixture, AHEAD + 1, RT_ECORRUPT);
        cr_assert(failures == 0 || failures == PER_EXTENT, "%u failures", failures);
        cr_assert_eq(fixture_stats(fixture).corrupt_extents, failures / PER_EXTENT);
        found += failures > 0;
        fixture_fini(fixture);
        free(fixture);
    }
    cr_assert_geq(found, 6);  // a bit may also lie in the file's header or in padding
}

SIM_CASE(bookie_store_spans, a_failed_call_costs_at_most_one_read) {
    fill(fixture, AHEAD + 1);
    for (uint64_t call = 1;; call++) {
        fixture_release(fixture, fixture_acquire(fixture, LEDGER));
        rt_sim_disk_fail_call(fixture->world.node, disk_calls(fixture) + call, RT_EIO);
        cr_assert_leq(failures_count(fixture, AHEAD + 1, RT_EIO), 1);
        bool has_failed = rt_sim_disk_failed_call(fixture->world.node) != NULL;
        rt_sim_disk_fail_call(fixture->world.node, 0, RT_EIO);
        if (!has_failed) break;
        fixture_reopen(fixture);
    }
}

static struct rt_slice held[ENTRIES];

static void hold_piece(struct fixture *fixture) {
    fixture_done(fixture, bookie_store_try_read(fixture->store, fixture->ledger, fixture->entry,
                                                &held[fixture->entry]));
}

static void drop_piece(struct fixture *fixture) {
    for (size_t i = 0; i < ENTRIES; i++) rt_slice_drop(&held[i]);
    fixture_done(fixture, RT_OK);
}

SIM_CASE(bookie_store_spans, each_extent_is_loaded_once_while_readers_hold_the_whole_cache) {
    fill(fixture, ENTRIES);
    fixture->options.read_cache_bytes = 2 << 20;
    fixture_reopen(fixture);
    for (int64_t entry = 0; entry < ENTRIES; entry++) {
        fixture_expect(fixture, LEDGER, entry, entry, 0);
        struct bookie_ledger *ledger = fixture->ledger = fixture_acquire(fixture, LEDGER);
        fixture->entry = entry;
        fixture_run(fixture, hold_piece);
        fixture_release(fixture, ledger);
    }
    uint64_t reads = fixture_stats(fixture).disk_reads;
    fixture_run(fixture, drop_piece);
    cr_assert_leq(reads, ENTRIES / PER_EXTENT * 9 / 8, "%llu reads", (unsigned long long)reads);
}

enum { WRONG_ENTRY = 41 };
static uint64_t put_ns;

// Puts entries with CRC32C digests. One was changed after its digest was made.
static void digested_put_piece(struct fixture *fixture) {
    const struct proto_ledger_keys keys = {.digest = PROTO_DIGEST_CRC32C};
    static uint8_t body[BODY];
    const struct rt_bytes payload = rt_bytes_skip(RT_BYTES(body, BODY), PROTO_ENTRY_CRC32C_HEAD);
    for (int64_t entry = 0; entry <= AHEAD; entry++) {
        proto_entry_head_encode(&keys, &(struct proto_entry){.ledger = LEDGER, .entry = entry},
                                &payload, 1, body);
        if (entry == WRONG_ENTRY) body[BODY - 1]++;
        cr_assert_eq(
            bookie_store_put(fixture->store, fixture->ledger, entry, -1, &RT_BYTES(body, BODY), 1),
            RT_OK);
    }
    put_ns = rt_loop_now(fixture->store->loop);
    fixture_done(fixture, RT_OK);
}

static void expiry_check_piece(struct fixture *fixture) {
    uint64_t later_ns = rt_loop_now(fixture->store->loop) + RT_SLAB_VERIFIED_MS * RT_NS_PER_MS;
    cr_assert_not(rt_slice_is_verified(held[0], later_ns));
    fixture_done(fixture, RT_OK);
}

BOTH_CASE(bookie_store_spans, only_a_span_whose_digests_all_fit_counts_as_verified_for_a_while) {
    store_open(fixture, BODY, false);
    struct bookie_ledger *ledger = fixture->ledger = fixture_acquire(fixture, LEDGER);
    fixture_run(fixture, digested_put_piece);
    fixture_release(fixture, ledger);
    fixture_reopen(fixture);
    for (int64_t entry = 0; entry <= AHEAD; entry++) {
        cr_assert_eq(fixture_read(fixture, LEDGER, entry, 0), RT_OK);
        ledger = fixture->ledger = fixture_acquire(fixture, LEDGER);
        fixture->entry = entry;
        fixture_run(fixture, hold_piece);
        fixture_release(fixture, ledger);
        cr_assert_eq(fixture->err, RT_OK);
    }
    cr_assert(rt_slice_is_verified(held[0], put_ns));
    cr_assert_not(rt_slice_is_verified(held[WRONG_ENTRY], put_ns));
    fixture_run(fixture, expiry_check_piece);
    fixture_run(fixture, drop_piece);
}

// An extent that stays in the cache keeps the memory of its whole span.
SIM_CASE(bookie_store_spans, a_few_extents_in_use_keep_no_spans_beyond_the_budget) {
    enum { COUNT = 4 * ENTRIES, STEP = 32, CACHE_BYTES = 8 << 20 };
    store_open(fixture, BODY, false);
    fixture->options.extent_bytes = 8 << 10;
    fixture->options.read_cache_bytes = CACHE_BYTES;
    fixture_reopen(fixture);
    fixture_put_range(fixture, LEDGER, 0, COUNT - 1);
    fixture_reopen(fixture);
    for (int64_t first = 0; first < COUNT; first += STEP) {
        for (int64_t entry = first; entry < first + STEP; entry += STEP / 4) {
            fixture->ahead = AHEAD;
            fixture_expect(fixture, LEDGER, entry, entry + STEP / 4 - 1, 0);
            fixture->ahead = 0;
            for (int64_t used = STEP / 2; used < entry; used += STEP)
                fixture_expect(fixture, LEDGER, used, used, 0);
        }
        uint64_t bytes = fixture_stats(fixture).read_cache_bytes;
        cr_assert_leq(bytes, CACHE_BYTES * 3 / 2, "%llu bytes", (unsigned long long)bytes);
    }
}

enum { READERS_MAX = 16 };

static struct {
    struct fixture *fixture;
    struct bookie_read_op ops[READERS_MAX];
    unsigned left;
} readers;

static void reader_done(struct bookie_read_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_slice_drop(&op->body);
    if (--readers.left == 0) fixture_done(readers.fixture, RT_OK);
}

// The first read has a lookup of its own. The others wait for it, and share the next one.
static void readers_piece(struct fixture *fixture) {
    for (unsigned i = 0; i < readers.left; i++) {
        readers.ops[i] = (struct bookie_read_op){.ledger = fixture->ledger,
                                                 .entry = i ? 4 * PER_EXTENT : 0,
                                                 .ahead = PER_EXTENT + 1,
                                                 .done = reader_done};
        bookie_store_read(fixture->store, &readers.ops[i]);
    }
}

// Returns the memory of the cache afterwards. A span has another size than slabs of the pool.
static uint64_t readers_run(struct fixture *fixture, unsigned count) {
    fixture_reopen(fixture);
    readers.fixture = fixture;
    readers.left = count;
    struct bookie_ledger *ledger = fixture->ledger = fixture_acquire(fixture, LEDGER);
    fixture_run(fixture, readers_piece);
    fixture_release(fixture, ledger);
    fixture->ahead = 0;  // waits for the extents that are read ahead
    fixture_expect(fixture, LEDGER, 0, 2 * PER_EXTENT - 1, 0);
    fixture_expect(fixture, LEDGER, 4 * PER_EXTENT, 6 * PER_EXTENT - 1, 0);
    return fixture_stats(fixture).read_cache_bytes;
}

SIM_CASE(bookie_store_spans, small_reads_of_the_same_extents_form_no_span) {
    fill(fixture, AHEAD + 1);
    uint64_t alone = readers_run(fixture, 2);
    cr_assert_eq(readers_run(fixture, READERS_MAX), alone);
}
