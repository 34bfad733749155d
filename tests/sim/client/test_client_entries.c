// A replicator sends the entries of a topic to another cluster. There, brokers crash, connections
// break and the topic moves. Each entry is stored in order, with its payload unchanged.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/producer.h"
#include "proto/pulsar/pulsar.h"
#include "runtime/backend.h"
#include "tests/lib/seeds.h"
#include "tests/sim/client/brokers.h"

enum { ENTRIES = 300, SOURCE_LEDGER = 7, TIMEOUT_S = 600, SEEDS = 200, MARKER = 12 };

static struct world {
    struct fake_world brokers;
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_send sends[ENTRIES];
    unsigned sent, done, refused, closed_count;
    struct rt_task closed[2];
    struct rt_sim_event trouble;
    const char *url;  // NULL: both brokers
} world;

// The entries come from two producers with the same sequence ids. Every seventh entry is a marker.
static bool is_marker(unsigned number) {
    return number % 7 == 3;
}

static struct rt_slice entry_make(unsigned number) {
    char payload[32];
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    struct proto_pulsar_metadata metadata = {
        .producer_name = rt_bytes_of(is_marker(number) ? "pulsar.marker"
                                     : number % 2      ? "a"
                                                       : "b"),
        .sequence_id = is_marker(number) ? 0 : number / 2,
        .marker_type = MARKER,
        .has_marker_type = is_marker(number),
        .num_messages_in_batch = 3,
        .has_num_messages_in_batch = number % 5 == 0 && !is_marker(number)};
    snprintf(payload, sizeof(payload), "payload %u", number);
    proto_pulsar_entry_encode(&metadata, rt_bytes_of(payload), &w);
    rt_write_bytes(&w, rt_bytes_of(payload));
    struct rt_slice slice = rt_slice_copy(rt_loop_slabs(world.loop), NULL, rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
    return slice;
}

static void send_more(void);

static void sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)id;
    world.refused += result != CLIENT_OK;
    if (world.brokers.is_strict) return;
    if (send != &world.sends[world.done])
        rt_sim_fail(world.brokers.sim, "entry %u did not complete in order", world.done);
    if (result) rt_sim_fail(world.brokers.sim, "refused: %s", client_result_name(result));
    world.done++;
    send_more();
}

static void send_more(void) {
    while (world.sent < ENTRIES) {
        struct client_entry entry = {.bytes = entry_make(world.sent),
                                     .ledger = SOURCE_LEDGER,
                                     .entry = world.sent,
                                     .replicated_from = RT_BYTES_LITERAL("here")};
        client_result result =
            client_producer_send_entry(world.producer, &entry, &world.sends[world.sent], sent);
        rt_slice_drop(&entry.bytes);
        if (result == CLIENT_QUEUE_FULL) return;
        if (result) {
            rt_sim_fail(world.brokers.sim, "not accepted: %s", client_result_name(result));
            return;
        }
        world.sent++;
    }
}

static void opened(struct client_producer_owner *owner, client_result result, const char *why) {
    (void)owner;
    if (result) rt_sim_fail(world.brokers.sim, "no producer: %s", why);
    if (!result) send_more();
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct rt_why why = {{0}};
    (void)program;
    world.loop = rt_machine_loop(machine, 0);
    struct client_options options = {.service_url = world.url ? world.url : "pulsar://b1,b2",
                                     .operation_timeout_ms = TIMEOUT_S * 1000,
                                     .connect_timeout_ms = 1000,
                                     .keep_alive_ms = 3000,
                                     .backoff_max_ms = 1000,
                                     .is_replicator = true};
    if (client_open(world.loop, &options, &world.client, &why)) {
        rt_sim_fail(world.brokers.sim, "%s", why.text);
        return;
    }
    world.owner = (struct client_producer_owner){.opened = opened};
    struct client_producer_options producing = {.topic = "t-partition-0",
                                                .name = "pulsar.repl.here-->there",
                                                .no_batching = true,
                                                .pending_max = 20,
                                                .send_timeout_ms = RT_NO_TIMEOUT};
    world.producer = client_producer_open(world.client, &producing, &world.owner);
}

// STORED ENTRIES

static unsigned number_of(const struct fake_entry *stored) {
    static struct rt_arena arena;
    struct proto_pulsar_entry entry;
    struct proto_pulsar_metadata metadata;
    unsigned number = ENTRIES;
    char text[32], *end;
    rt_arena_clear(&arena);
    cr_assert(!proto_pulsar_entry_decode(RT_BYTES(world.brokers.bytes + stored->at, stored->size),
                                         &entry));
    cr_assert(!proto_pb_decode(&proto_pulsar_metadata_message, entry.metadata, &arena, &metadata));
    cr_assert(rt_bytes_equal(metadata.replicated_from, RT_BYTES_LITERAL("here")));
    snprintf(text, sizeof(text), "%.*s", (int)entry.payload.size, (const char *)entry.payload.data);
    cr_assert_eq(strncmp(text, "payload ", 8), 0);
    number = (unsigned)strtoul(text + 8, &end, 10);
    cr_assert_eq(*end, '\0');
    cr_assert_eq(metadata.has_marker_type, is_marker(number));
    if (!is_marker(number)) cr_assert_eq(metadata.sequence_id, number / 2);
    return number;
}

// With deduplication each entry is stored once. Without it, entries that were sent again are stored
// again, but the first copies are in order.
static void check_stored(void) {
    const struct fake_partition *partition = &world.brokers.partitions[0];
    unsigned next = 0;
    for (unsigned i = 0; i < partition->entry_count; i++) {
        unsigned number = number_of(&partition->entries[i]);
        if (is_marker(number)) continue;
        while (is_marker(next)) next++;
        if (world.brokers.confirms_positions) cr_assert_eq(number, next);
        cr_assert(number <= next, "entry %u is missing before entry %u", next, number);
        next += number == next;
    }
    while (next < ENTRIES && is_marker(next)) next++;
    cr_assert_eq(next, ENTRIES);
}

// THE RUN

static void closed_run(struct rt_task *task) {
    (void)task;
    if (++world.closed_count == 1) client_close(world.client, &world.closed[1]);
}

static void close_run(struct rt_task *task) {
    (void)task;
    for (unsigned i = 0; i < 2; i++) rt_task_init(&world.closed[i], closed_run, "test closed");
    client_producer_close(world.producer, &world.closed[0]);
}

static void trouble_run(struct rt_sim_event *event, struct rt_sim *sim) {
    struct rt_random *random = rt_sim_random(sim);
    struct fake_broker *broker = &world.brokers.brokers[rt_random_below(random, FAKE_BROKERS)];
    switch (rt_random_below(random, 4)) {
    case 0: rt_sim_reset_connections(sim, broker->node, world.node); break;
    case 1: rt_sim_half_open(sim, broker->node, world.node); break;
    case 2:
        rt_sim_crash(broker->node, RT_SIM_KILL);
        rt_sim_start(broker->node);
        break;
    default: world.brokers.partitions[0].owner ^= 1;
    }
    if (world.done < ENTRIES)
        rt_sim_schedule(sim, event, rt_random_below(random, 20) * RT_NS_PER_MS);
}

static bool is_done(struct rt_sim_condition *condition) {
    (void)condition;
    return world.done == ENTRIES;
}

static bool is_closed(struct rt_sim_condition *condition) {
    (void)condition;
    return world.closed_count == 2;
}

static void world_run(uint64_t seed) {
    struct rt_sim_condition done = {is_done}, closed = {is_closed};
    struct rt_task close;
    memset(&world, 0, sizeof(world));
    world.brokers.confirms_positions = seed % 4 != 0;
    world.brokers.partitions[0].last_source = -1;
    world.brokers.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    fake_brokers_start(&world.brokers);
    world.program.boot = boot;
    world.node = rt_sim_node_add(world.brokers.sim, "replicator", 1, &world.program);
    rt_sim_start(world.node);
    world.trouble = (struct rt_sim_event){.run = trouble_run, .name = "trouble"};
    if (seed > 1) rt_sim_schedule(world.brokers.sim, &world.trouble, RT_NS_PER_MS);
    if (!rt_sim_run_until(world.brokers.sim, &done, TIMEOUT_S * RT_NS_PER_S))
        rt_sim_fail(world.brokers.sim, "%u sent, %u stored", world.sent, world.done);
    if (rt_sim_failed(world.brokers.sim)) return;
    rt_task_init(&close, close_run, "test close");
    rt_post(world.loop, &close);
    if (!rt_sim_run_until(world.brokers.sim, &closed, TIMEOUT_S * RT_NS_PER_S))
        rt_sim_fail(world.brokers.sim, "the client does not close");
}

Test(client_entries, replicated_entries_are_all_stored_in_order_under_faults, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t copies = 0, overtaken = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        world_run(seed);
        cr_assert(!rt_sim_failed(world.brokers.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.brokers.sim));
        check_stored();
        copies += world.brokers.copies;
        overtaken += world.brokers.overtaken;
        rt_sim_free(world.brokers.sim);
    }
    cr_assert(seeds.count < 50 || copies > 0, "no entry was sent twice");
    cr_assert(seeds.count < 50 || overtaken > 0, "no receipt overtook that of a marker");
}

static bool is_refused(struct rt_sim_condition *condition) {
    (void)condition;
    return world.refused > 0;
}

// Otherwise the client would send all entries again and again, without a pause.
Test(client_entries, an_entry_that_is_not_encrypted_fails) {
    struct rt_sim_condition refused = {is_refused};
    memset(&world, 0, sizeof(world));
    world.brokers.confirms_positions = world.brokers.is_strict = true;
    world.brokers.sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    fake_brokers_start(&world.brokers);
    world.program.boot = boot;
    world.node = rt_sim_node_add(world.brokers.sim, "replicator", 1, &world.program);
    rt_sim_start(world.node);
    cr_expect(rt_sim_run_until(world.brokers.sim, &refused, 10 * RT_NS_PER_S));
    cr_expect(!rt_sim_failed(world.brokers.sim), "%s", rt_sim_failure(world.brokers.sim));
    rt_sim_free(world.brokers.sim);
}

static void client_keep(struct rt_task *task) {
    (void)task;
}

static void producer_close_run(struct rt_task *task) {
    (void)task;
    rt_task_init(&world.closed[0], client_keep, "test closed");
    client_producer_close(world.producer, &world.closed[0]);
}

// A producer that stayed would keep the next one with its name out, as long as the connection
// lives.
Test(client_entries, a_producer_that_is_closed_while_it_opens_leaves_nothing_at_the_broker) {
    bool was_open = false;
    for (uint64_t wait_us = 10; !was_open; wait_us += 10) {
        struct rt_task close;
        cr_assert_lt(wait_us, 20000, "the producer does not open");
        memset(&world, 0, sizeof(world));
        world.brokers.is_strict = true;
        world.url = "pulsar://b1";
        world.brokers.partitions[0].owner = 1;  // needs a second connection
        world.brokers.sim = rt_sim_new(&(struct rt_sim_options){.seed = 2});
        fake_brokers_start(&world.brokers);
        world.program.boot = boot;
        world.node = rt_sim_node_add(world.brokers.sim, "replicator", 1, &world.program);
        rt_sim_start(world.node);
        rt_sim_run_for(world.brokers.sim, wait_us * RT_NS_PER_US);
        was_open = world.sent > 0;
        if (world.producer && !was_open) {
            rt_task_init(&close, producer_close_run, "test close");
            rt_post(world.loop, &close);
            rt_sim_run_for(world.brokers.sim, RT_NS_PER_S);
            cr_assert_eq(fake_brokers_attached(&world.brokers), 0, "closed after %llu us",
                         (unsigned long long)wait_us);
        }
        rt_sim_free(world.brokers.sim);
    }
}
