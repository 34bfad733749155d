// Batches that are split while their broker is killed, and the ids of their messages.
#include <stdio.h>
#include <string.h>

#include "broker/features/queues/split/piece_search.h"
#include "broker/storage/log/managed_internal.h"
#include "broker/topic/entry_properties.h"
#include "tests/lib/batches.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/split/driver.h"

enum { BATCHES = 6, MESSAGES = 25 };  // a ledger has ten entries

static const char queue[] = "{\"queue.mode\":\"true\"}";

// How a producer numbers its messages.
enum style {
    CONSECUTIVE,
    BY_KEY,  // the ids of two batches are interleaved
    FALLING,
    ONE_FOR_ALL,
    REPLICATED,
    STYLES
};

static uint64_t sequence_of(enum style style, unsigned batch, unsigned index) {
    if (style == BY_KEY) return batch / 2 * 2 * MESSAGES + 2 * index + batch % 2;
    if (style == FALLING) return (batch + 1) * MESSAGES - 1 - index;
    return style == ONE_FOR_ALL ? batch : batch * MESSAGES + index;
}

// Its payloads are the numbers from batch * MESSAGES on.
static struct driver_send *batch_send(enum style style, unsigned batch) {
    char text[32];
    struct rt_buf plain = {0};
    for (unsigned i = 0; i < MESSAGES; i++) {
        snprintf(text, sizeof(text), "%u", batch * MESSAGES + i);
        test_batch_add(
            &plain,
            (struct proto_pulsar_single_metadata){.sequence_id = sequence_of(style, batch, i),
                                                  .has_sequence_id = style != ONE_FOR_ALL},
            rt_bytes_of(text));
    }
    snprintf(text, sizeof(text), "5:%u", batch);
    const struct proto_pulsar_property source = {RT_BYTES_LITERAL(BROKER_SOURCE_PROPERTY),
                                                 rt_bytes_of(text)};
    const struct proto_pulsar_metadata outside = {.producer_name = RT_BYTES_LITERAL("p"),
                                                  .sequence_id = sequence_of(style, batch, 0),
                                                  .publish_time = 1000 + batch,
                                                  .compression = PROTO_PULSAR_COMPRESSION_LZ4,
                                                  .properties = &source,
                                                  .properties_count = style == REPLICATED,
                                                  .replicated_from = RT_BYTES_LITERAL("west"),
                                                  .has_replicated_from = style == REPLICATED};
    struct rt_buf entry = test_entry_make(outside, MESSAGES, rt_buf_bytes(&plain));
    struct driver_send *send = driver_send(rt_buf_bytes(&entry));
    rt_buf_fini(&plain);
    rt_buf_fini(&entry);
    return send;
}

static uint64_t stored_count(void) {
    return broker_ledger_list_last(managed_ledger_spans(driver.topic->log));
}

// Sends all batches from `confirmed` on, and returns the new number of confirmed batches.
static unsigned attempt(enum style style, unsigned confirmed, bool is_disturbed) {
    driver_produce(style == REPLICATED ? "pulsar.repl.west-->c" : "p");
    for (unsigned batch = confirmed; batch < BATCHES; batch++) (void)batch_send(style, batch);
    uint64_t fatal = stored_count() + 1 + driver_chance(40);
    const bool *is_done = &driver.sends[driver.send_count - 1].is_done;
    while (!*is_done && !(is_disturbed && stored_count() >= fatal))
        cr_assert(rt_sim_step(cluster.world.sim));
    if (is_disturbed && driver_chance(3)) driver_kill();
    // A second owner has only the snapshot, and nothing to replay.
    if (is_disturbed && (driver.is_producing || driver_chance(2))) driver_unload();
    for (unsigned i = 0; i < driver.send_count && driver.sends[i].is_done && !driver.sends[i].err;
         i++)
        confirmed++;
    return confirmed;
}

Test(sim_split, a_batch_that_was_stored_in_part_leaves_no_copy_and_no_gap, .timeout = 600,
     .description = TEST_SEEDED) {
    static const char *const flags[] = {"--brokerDeduplicationEnabled=true",
                                        "--brokerDeduplicationEntriesInterval=7", NULL};
    struct test_seeds seeds = test_seeds_begin(20, NULL, 0);
    unsigned torn = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        enum style style = (enum style)(seed % STYLES);
        unsigned confirmed = 0;
        driver_open(seed, queue, style == REPLICATED && seed % 2 ? NULL : flags);
        for (unsigned round = 0; round < 3 && confirmed < BATCHES; round++) {
            confirmed = attempt(style, confirmed, true);
            torn += stored_count() % MESSAGES != 0;
        }
        cr_assert_eq(attempt(style, 0, false), BATCHES, "seed %llu: a send failed", driver.seed);
        cr_assert_eq(stored_count(), BATCHES * MESSAGES, "seed %llu: %llu entries", driver.seed,
                     (unsigned long long)stored_count());
        driver_consume(BROKER_SUB_EXCLUSIVE);
        driver_flow(1000);
        driver_await_deliveries(BATCHES * MESSAGES);
        for (unsigned i = 0; i < BATCHES * MESSAGES; i++)
            cr_assert_eq(driver.deliveries[i].number, i, "seed %llu: message %u", driver.seed, i);
        driver_close();
    }
    cr_expect(torn || seeds.count < 5, "no batch was ever stored in part");
}

// The log has room for a part of the batch, and then for the small entry behind it.
Test(sim_split, nothing_is_stored_behind_a_piece_that_has_failed) {
    static const char *const flags[] = {"--brokerDeduplicationEnabled=true", NULL};
    struct rt_buf small = test_entry_make(
        (struct proto_pulsar_metadata){.producer_name = RT_BYTES_LITERAL("p"), .sequence_id = 99},
        0, RT_BYTES(NULL, 0));
    driver_open(1, queue, flags);
    driver_produce("p");
    driver.topic->log->options.pending_bytes_max = 300;
    const struct driver_send *batch = batch_send(CONSECUTIVE, 0);
    driver.topic->log->options.pending_bytes_max = 1 << 20;
    const struct driver_send *later = driver_send(rt_buf_bytes(&small));
    cluster_await(&later->is_done);
    cr_expect(batch->err == RT_EBUSY && later->err == RT_EAGAIN);
    uint64_t part = stored_count();
    cr_expect(part > 0 && part < MESSAGES);
    driver_unload();
    driver_produce("p");
    cr_expect_eq(driver.producer.last_sequence, (int64_t)part - 1);
    batch = batch_send(CONSECUTIVE, 0);
    cluster_await(&batch->is_done);
    cr_expect(!batch->err && stored_count() == MESSAGES);
    cr_expect_eq(
        broker_ordinal_of(managed_ledger_spans(driver.topic->log), batch->publish.position),
        part + 1);
    driver_close();
    rt_buf_fini(&small);
}

// IDS

static struct lookup {
    struct broker_piece_search search;
    struct proto_ml_position position;
    uint32_t index;
    bool is_done;
} lookup;

static void on_found(struct broker_piece_search *search, rt_err err) {
    (void)search;
    cr_assert_eq(err, RT_OK);
    lookup.is_done = true;
}

static void search_start(void *argument) {
    (void)argument;
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(driver.topic->log), lookup.position);
    broker_piece_search(driver.topic, &lookup.search, ordinal, lookup.index, on_found);
}

// Returns 0 if there is no such piece.
static uint64_t piece_find(struct proto_ml_position position, uint32_t index) {
    lookup = (struct lookup){.position = position, .index = index};
    cluster_run(driver.topic->loop, search_start, NULL);
    cluster_await(&lookup.is_done);
    return lookup.search.result == BROKER_PIECE_FOUND ? lookup.search.ordinal : 0;
}

Test(sim_split, the_id_of_a_producer_is_found_across_ledgers_and_duplicates_have_none) {
    static const char *const flags[] = {"--brokerDeduplicationEnabled=true", NULL};
    driver_open(1, queue, flags);
    driver_produce("p");
    (void)batch_send(CONSECUTIVE, 0);
    const struct driver_send *second = batch_send(CONSECUTIVE, 1);
    const struct driver_send *again = batch_send(CONSECUTIVE, 1);
    cluster_await(&again->is_done);
    cr_expect(!again->err && again->publish.position.ledger == -1);
    for (uint32_t i = 0; i < MESSAGES; i++)
        cr_expect_eq(piece_find(second->publish.position, i), MESSAGES + 1 + i);
    cr_expect_eq(piece_find(second->publish.position, MESSAGES), 0);
    driver_close();
}

// Another feature has dropped piece 1, and has let other entries come between the rest.
Test(sim_split, a_piece_is_found_among_other_entries) {
    static const struct broker_piece_mark marks[] = {{.index = 0, .count = 5, .batch = 7},
                                                     {.index = 2, .count = 5, .batch = 7},
                                                     {.index = 3, .count = 5, .batch = 8},
                                                     {.index = 4, .count = 5, .batch = 8},
                                                     {.index = 3, .count = 5, .batch = 7}};
    struct rt_buf plain = test_entry_make((struct proto_pulsar_metadata){0}, 0, RT_BYTES(NULL, 0));
    struct proto_pulsar_entry parts;
    cr_assert_eq(proto_pulsar_entry_decode(rt_buf_bytes(&plain), &parts), RT_OK);
    driver_open(1, queue, NULL);
    driver_produce("p");
    for (size_t i = 0; i < sizeof(marks) / sizeof(marks[0]); i++) {
        struct rt_buf field = {0}, entry = {0};
        struct rt_writer w = rt_writer_into(&field);
        broker_piece_mark_write(&marks[i], &w);
        cr_assert(!broker_entry_edit(
            &parts, &(struct broker_entry_edit){.fields = rt_buf_bytes(&field)}, &entry));
        cluster_await(&driver_send(rt_buf_bytes(&entry))->is_done);
        rt_buf_fini(&field);
        rt_buf_fini(&entry);
    }
    static const uint64_t expected[] = {1, 0, 2, 5, 0};
    for (uint32_t i = 0; i < 5; i++)
        cr_expect_eq(piece_find(driver.sends[0].publish.position, i), expected[i], "index %u", i);
    driver_close();
    rt_buf_fini(&plain);
}

// Each batch has a few hundred bytes, and its pieces take 4 MiB.
Test(sim_split, batches_that_expand_wait_for_memory_and_keep_their_order, .timeout = 120) {
    enum { COUNT = 12, PIECES = 1000, VALUE_BYTES = 4000 };
    static const char *const flags[] = {"--managedLedgerMaxEntriesPerLedger=50000", NULL};
    static const uint8_t value[VALUE_BYTES];
    struct rt_buf plain = {0};
    for (unsigned i = 0; i < PIECES; i++)
        test_batch_add(&plain, (struct proto_pulsar_single_metadata){0},
                       RT_BYTES(value, sizeof(value)));
    struct rt_buf entry = test_entry_make(
        (struct proto_pulsar_metadata){.producer_name = RT_BYTES_LITERAL("p"),
                                       .compression = PROTO_PULSAR_COMPRESSION_ZSTD},
        PIECES, rt_buf_bytes(&plain));
    driver_open(1, queue, flags);
    driver_produce("p");
    for (unsigned i = 0; i < COUNT; i++) (void)driver_send(rt_buf_bytes(&entry));
    cr_expect(driver.producer.is_held_back);
    cluster_await(&driver.sends[COUNT - 1].is_done);
    for (unsigned i = 0; i < COUNT; i++) {
        cr_assert_eq(driver.sends[i].err, RT_OK);
        cr_expect_eq(broker_ordinal_of(managed_ledger_spans(driver.topic->log),
                                       driver.sends[i].publish.position),
                     i * PIECES + 1);
    }
    driver_close();
    rt_buf_fini(&plain);
    rt_buf_fini(&entry);
}
