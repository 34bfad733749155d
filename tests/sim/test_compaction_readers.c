// Readers of compacted topics that take their messages slowly, while the topic is compacted and
// trimmed.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/storage/log/thinning.h"
#include "tests/lib/seeds.h"
#include "tests/sim/compaction/world.h"

static const char replay[] = "GEMINGA_SEED=%llu build/tests/sim/sim_compaction";
static struct compacted_world world;

// THE READER. At random it takes nothing until the test goes on.

static struct broker_consumer reader;
static bool is_stuck, pauses;
static struct proto_ml_position last;
static unsigned seen[COMPACTED_KEYS], received;

enum { MESSAGES_MAX = 2000 };
static struct message {
    struct proto_ml_position position;
    bool is_held, is_acked;  // held: it was delivered on the present connection
} messages[MESSAGES_MAX];    // by value

static void step(bool is_done) {
    cr_assert(!rt_sim_failed(world.base.sim), "%s", rt_sim_failure(world.base.sim));
    cr_assert(is_done);
}

static uint64_t chance(uint64_t limit) {
    return rt_random_below(rt_sim_random(world.base.sim), limit);
}

static unsigned number_of(struct rt_bytes text) {
    unsigned number = 0;
    for (size_t i = 0; i < text.size; i++) number = number * 10 + text.data[i] - '0';
    return number;
}

static void deliver(struct broker_consumer *consumer, const struct broker_delivery *delivery) {
    struct proto_ml_position position = delivery->entry->position;
    const struct broker_entry_id id = {.position = position};
    cr_assert_gt(broker_position_compare(position, last), 0, "delivered twice");
    last = position;
    received++;
    seen[number_of(delivery->facts->partition_key)] = number_of(delivery->facts->parts.payload);
    const unsigned value = (unsigned)delivery->facts->sequence;  // also of a tombstone
    cr_assert(!messages[value].is_acked, "%u was acknowledged", value);
    messages[value] = (struct message){position, .is_held = true};
    if (pauses && !chance(3)) broker_consumer_ack_upto(consumer, &id);
    is_stuck = pauses && !chance(5);
}

static bool is_full(const struct broker_consumer *consumer) {
    (void)consumer;
    return is_stuck;
}

static void activated(struct broker_consumer *consumer, bool is_active) {
    (void)consumer;
    (void)is_active;
}

static void reader_join(struct broker_subscription *subscription) {
    static const struct broker_consumer_events events = {
        .deliver = deliver, .is_full = is_full, .activated = activated};
    reader = (struct broker_consumer){
        .events = &events, .name = RT_BYTES_LITERAL("slow"), .reads_compacted = true};
    cr_assert_eq(broker_subscription_join(subscription, &reader, BROKER_SUB_EXCLUSIVE), RT_OK);
    world.is_over = true;
}

static void join(struct proto_ml_position start) {
    const struct broker_ledger_list *spans = managed_ledger_spans(world.topic->log);
    struct broker_subscription *subscription = broker_topic_subscribe_reader(
        world.topic, RT_BYTES_LITERAL("slow"), broker_ledger_list_first(spans));
    broker_subscription_begin_at(subscription, start);
    reader_join(subscription);
}

static void join_at_first(struct rt_task *task) {
    (void)task;
    join((struct proto_ml_position){0});
}

static void join_at_end(struct rt_task *task) {
    (void)task;
    join((struct proto_ml_position){INT64_MAX, INT64_MAX});  // as Java clients send it
}

static void go_on(struct rt_task *task) {
    (void)task;
    is_stuck = false;
    broker_consumer_flow(&reader, 1000);
    world.is_over = true;
}

static void reader_begin(uint64_t seed) {
    compacted_world_open(&world, seed, replay);
    memset(seen, 0, sizeof(seen));
    memset(messages, 0, sizeof(messages));
    reader.subscription = NULL;
    last = (struct proto_ml_position){-1, -1};
    received = 0;
    is_stuck = pauses = false;
}

// TESTS

static void step_any(void) {
    switch (chance(6)) {
    case 0: return step(compacted_compact(&world));
    case 1: return step(compacted_trim(&world));
    case 2: return step(compacted_step(go_on));
    case 3: return rt_sim_run_for(world.base.sim, chance(3000) * RT_NS_PER_MS);
    default: return step(compacted_publish(&world, 1 + (unsigned)chance(25)));
    }
}

// A key may keep its last value if it was deleted and compacted while the reader paused.
Test(sim_compaction, a_slow_reader_gets_the_last_value_of_each_key, .timeout = 600,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(40, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        reader_begin(seed);
        pauses = true;
        step(compacted_publish(&world, 30));
        step(compacted_compact(&world));
        step(compacted_step(join_at_first));
        for (unsigned i = 0; i < 25; i++) step_any();
        pauses = false;
        step(compacted_step(go_on));
        rt_sim_run_for(world.base.sim, 5 * RT_NS_PER_S);
        for (unsigned i = 0; i < COMPACTED_KEYS; i++)
            cr_assert(!world.values[i] || seen[i] == world.values[i],
                      "seed %llu, key %u: %u instead of %u", (unsigned long long)seed, i, seen[i],
                      world.values[i]);
        rt_sim_free(world.base.sim);
    }
}

Test(sim_compaction, a_reader_at_the_end_gets_what_was_compacted_before_its_first_message) {
    reader_begin(1);
    step(compacted_step(join_at_end));
    step(compacted_publish(&world, 5));
    step(compacted_compact(&world));
    step(compacted_step(go_on));
    rt_sim_run_for(world.base.sim, RT_NS_PER_S);
    cr_expect_eq(received, 5, "%u", received);
    rt_sim_free(world.base.sim);
}

// SKIPS. They also count for entries that only the compacted ledger has, or will have.

enum { SKIPPED = 21, LATER = 3 };  // three full ledgers

static struct broker_subscription *table(void) {
    return broker_topic_subscription(world.topic, RT_BYTES_LITERAL("table"));
}

static void on_table(struct broker_wait *wait, rt_err err) {
    (void)wait;
    cr_assert_eq(err, RT_OK);
    world.is_over = true;
}

static void table_create(struct rt_task *task) {
    (void)task;
    world.wait = (struct broker_wait){.done = on_table};
    broker_topic_subscribe(world.topic, RT_BYTES_LITERAL("table"),
                           broker_ledger_list_first(managed_ledger_spans(world.topic->log)),
                           &world.wait);
}

static void on_table_stored(struct managed_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    world.is_over = true;
}

static void table_store(struct rt_task *task) {
    static struct managed_op op;
    (void)task;
    managed_cursor_flush(table()->cursor, &op, on_table_stored);
}

static void table_skip(struct rt_task *task) {
    (void)broker_subscription_skip(table(), UINT64_MAX);
    table_store(task);
}

static void table_join(struct rt_task *task) {
    (void)task;
    reader_join(table());
}

static void log_compact_and_trim(void) {
    step(compacted_compact(&world));
    rt_sim_run_for(world.base.sim, 2 * RT_NS_PER_S);
    step(compacted_trim(&world));
    const struct broker_ledger_list *spans = managed_ledger_spans(world.topic->log);
    cr_assert_eq(broker_ledger_list_first(spans), broker_ledger_list_last(spans));
}

static void only_later_messages_expect(void) {
    step(compacted_publish(&world, LATER));
    step(compacted_step(go_on));
    rt_sim_run_for(world.base.sim, RT_NS_PER_S);
    cr_expect_eq(received, LATER, "%u", received);
    rt_sim_free(world.base.sim);
}

Test(sim_compaction, a_skip_before_the_first_consumer_lasts_when_the_log_is_trimmed) {
    for (unsigned restarts = 0; restarts < 2; restarts++) {
        reader_begin(1);
        step(compacted_step(table_create));
        step(compacted_publish(&world, SKIPPED));
        step(compacted_step(table_skip));
        if (restarts) compacted_restart(&world);
        log_compact_and_trim();
        step(compacted_step(table_join));
        only_later_messages_expect();
    }
}

Test(sim_compaction, a_skip_includes_messages_that_only_the_compacted_ledger_has) {
    for (unsigned is_connected = 0; is_connected < 2; is_connected++) {
        reader_begin(1);
        step(compacted_publish(&world, SKIPPED));
        log_compact_and_trim();
        step(compacted_step(table_create));
        if (is_connected) step(compacted_step(table_join));
        step(compacted_step(table_skip));
        if (!is_connected) step(compacted_step(table_join));
        only_later_messages_expect();
    }
}

// The admin API does this for a message id with the index of a batch.
static void table_reset(struct rt_task *task) {
    (void)task;
    broker_subscription_reset(table(),
                              broker_ledger_list_first(managed_ledger_spans(world.topic->log)));
    world.is_over = true;
}

Test(sim_compaction, a_reset_to_the_first_entry_of_the_log_undoes_a_skip) {
    reader_begin(1);
    step(compacted_step(table_create));
    step(compacted_publish(&world, LATER));
    step(compacted_step(table_skip));
    step(compacted_step(table_reset));
    step(compacted_step(table_join));
    step(compacted_step(go_on));
    rt_sim_run_for(world.base.sim, RT_NS_PER_S);
    cr_expect_eq(received, LATER, "%u", received);
    rt_sim_free(world.base.sim);
}

// INDIVIDUAL ACKNOWLEDGEMENTS. `deliver` fails at a message that was acknowledged.

static unsigned spared;  // the value that table_ack leaves unacknowledged
static bool acks_some;

static void table_ack(struct rt_task *task) {
    for (unsigned value = 0; value <= world.last; value++) {
        struct message *message = &messages[value];
        if (!message->is_held || value == spared || (acks_some && chance(2))) continue;
        broker_consumer_ack(&reader, &(struct broker_entry_id){.position = message->position});
        message->is_held = false;
        message->is_acked = true;
    }
    table_store(task);
}

static void table_rejoin(struct rt_task *task) {
    broker_subscription_leave(&reader);
    for (unsigned value = 0; value <= world.last; value++) messages[value].is_held = false;
    last = (struct proto_ml_position){-1, -1};
    received = 0;
    table_join(task);
    broker_consumer_flow(&reader, MESSAGES_MAX);
}

// Fails unless the consumer then holds each key's last value that it has not acknowledged.
static void table_reconnect(void) {
    step(compacted_step(table_rejoin));
    rt_sim_run_for(world.base.sim, 2 * RT_NS_PER_S);
    for (unsigned key = 0; key < COMPACTED_KEYS; key++) {
        const unsigned value = world.values[key];
        cr_assert(!value || messages[value].is_held || messages[value].is_acked, "%u is skipped",
                  value);
    }
}

static void broker_restart(void) {
    compacted_restart(&world);
    reader.subscription = NULL;
}

static void table_seek_to_first(struct rt_task *task) {
    broker_subscription_leave(&reader);
    broker_subscription_begin_at(table(), (struct proto_ml_position){0});
    broker_subscription_reset(table(),
                              broker_ledger_list_first(managed_ledger_spans(world.topic->log)));
    memset(messages, 0, sizeof(messages));
    table_store(task);
}

// The table holds the compacted messages, whose originals are gone, and spares the first.
static void trimmed_table_begin(uint64_t seed) {
    reader_begin(seed);
    step(compacted_publish(&world, SKIPPED));
    log_compact_and_trim();
    step(compacted_step(table_create));
    table_reconnect();
    acks_some = false;
    for (spared = 1; !messages[spared].is_held;) spared++;
}

static void topic_unload(struct rt_task *task) {
    (void)task;
    broker_subscription_leave(&reader);
    broker_topic_close(world.topic);
    world.is_over = true;
}

// After a reconnection, after a crash, and after an unload.
static void only_spared_expect(void) {
    table_reconnect();
    cr_expect_eq(received, 1, "%u", received);
    broker_restart();
    table_reconnect();
    cr_expect_eq(received, 1, "%u", received);
    step(compacted_step(topic_unload));
    rt_sim_run_for(world.base.sim, 2 * RT_NS_PER_S);
    broker_restart();
    table_reconnect();
    cr_expect_eq(received, 1, "%u", received);
    cr_expect(messages[spared].is_held);
    rt_sim_free(world.base.sim);
}

Test(sim_compaction, acknowledgements_of_messages_without_originals_last) {
    trimmed_table_begin(1);
    step(compacted_step(table_ack));
    only_spared_expect();
}

Test(sim_compaction, acknowledgements_outlast_their_originals) {
    trimmed_table_begin(1);
    spared = 10;  // no value below replaces it
    step(compacted_publish(&world, 7));
    step(compacted_step(go_on));
    rt_sim_run_for(world.base.sim, RT_NS_PER_S);
    step(compacted_step(table_ack));
    log_compact_and_trim();
    only_spared_expect();
}

static void table_rejoin_and_ack_spared(struct rt_task *task) {
    table_rejoin(task);
    broker_consumer_ack(&reader, &(struct broker_entry_id){.position = messages[spared].position});
}

Test(sim_compaction, an_acknowledgement_counts_before_its_message_is_dispatched_again) {
    trimmed_table_begin(1);
    step(compacted_step(table_ack));
    step(compacted_step(table_rejoin_and_ack_spared));
    rt_sim_run_for(world.base.sim, RT_NS_PER_S);
    cr_expect_eq(received, 0, "%u", received);
    only_later_messages_expect();
}

// Acknowledges positions that never had a message, behind the last one.
static void table_ack_scattered(struct rt_task *task) {
    for (int64_t i = 0; i < 100000; i++) {
        const struct broker_entry_id id = {.position = {last.ledger, 100 + 2 * i}};
        broker_consumer_ack(&reader, &id);
    }
    table_ack(task);
}

// Their state is too large for the cursor's record.
Test(sim_compaction, the_lowest_acknowledgements_last_if_there_are_too_many) {
    trimmed_table_begin(1);
    step(compacted_step(table_ack_scattered));
    const struct proto_ml_position low = {last.ledger, 100}, high = {last.ledger, 200000};
    cr_expect(broker_place_has_acked(table(), low) && !broker_place_has_acked(table(), high));
    only_spared_expect();
}

static bool is_second_ledger(struct managed_thinning *thinning,
                             const struct broker_ledger_span *span) {
    return span->before + span->entries == thinning->last;
}

static void second_ledger_drop(struct rt_task *task) {
    static struct managed_thinning thinning = {.last = 14, .is_consumed = is_second_ledger};
    (void)task;
    managed_ledger_thin(world.topic->log, &thinning, on_table_stored);
}

// The table holds the compacted messages, and spares the first. Its original was in a gap.
static void thinned_table_begin(void) {
    reader_begin(1);
    step(compacted_step(table_create));
    step(compacted_publish(&world, 35));
    step(compacted_compact(&world));
    step(compacted_step(second_ledger_drop));
    cr_assert(managed_ledger_last_before_gap(world.topic->log));
    broker_restart();
    table_reconnect();
    const struct broker_ledger_list *spans = managed_ledger_spans(world.topic->log);
    for (spared = 1; !messages[spared].is_held;) spared++;
    cr_assert(!broker_ordinal_of(spans, messages[spared].position));
    acks_some = false;
}

Test(sim_compaction, a_message_from_a_gap_of_the_log_stays_when_its_neighbours_are_acknowledged) {
    thinned_table_begin();
    step(compacted_step(table_ack));
    only_spared_expect();
}

// Acknowledges the entries behind the gap one by one, which leaves the first ledger open.
static void table_ack_behind_gap(struct rt_task *task) {
    const struct broker_ledger_list *spans = managed_ledger_spans(world.topic->log);
    for (uint64_t ordinal = managed_ledger_last_before_gap(world.topic->log) + 1;
         ordinal <= broker_ledger_list_last(spans); ordinal++)
        (void)broker_subscription_ack(table(), ordinal, NULL, 0);
    table_store(task);
}

static void table_skip_to_gap(struct rt_task *task) {
    (void)broker_subscription_skip(table(), managed_ledger_last_before_gap(world.topic->log));
    table_store(task);
}

Test(sim_compaction, a_message_from_a_gap_of_the_log_stays_when_earlier_ones_are_skipped) {
    thinned_table_begin();
    step(compacted_step(table_ack_behind_gap));
    step(compacted_step(table_skip_to_gap));
    step(compacted_step(table_rejoin));
    rt_sim_run_for(world.base.sim, RT_NS_PER_S);
    cr_expect(messages[spared].is_held);
    rt_sim_free(world.base.sim);
}

static void table_step_any(void) {
    switch (chance(12)) {
    case 0:
    case 1: return step(compacted_compact(&world));
    case 2:
    case 3: return step(compacted_trim(&world));
    case 4: return table_reconnect();
    case 5: broker_restart(); return table_reconnect();
    case 6:
        if (!chance(3)) step(compacted_step(table_seek_to_first));
        if (!chance(3)) broker_restart();
        return table_reconnect();
    case 7:
    case 8:
        step(compacted_publish(&world, 1 + (unsigned)chance(12)));
        return step(compacted_step(go_on));
    default: return step(compacted_step(table_ack));
    }
}

Test(sim_compaction, a_table_gets_exactly_what_it_has_not_acknowledged, .timeout = 600,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(40, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        trimmed_table_begin(seed);
        for (unsigned i = 0; i < 50; i++) {
            acks_some = chance(2);
            if (!chance(8)) spared = (unsigned)chance(world.last);
            table_step_any();
        }
        acks_some = false;
        spared = 0;
        table_reconnect();
        step(compacted_step(table_ack));
        rt_sim_run_for(world.base.sim, RT_NS_PER_S);
        cr_expect_eq(broker_subscription_backlog(table()), 0);
        rt_sim_free(world.base.sim);
    }
}
