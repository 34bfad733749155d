// The client library while brokers crash, connections break and partitions move: each message with
// a receipt is stored once and in order, and each stored message arrives.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "client/consumer.h"
#include "client/producer.h"
#include "runtime/backend.h"
#include "tests/lib/seeds.h"
#include "tests/sim/client/brokers.h"

enum { MESSAGES = 400, SLOTS = 50, BIG = 9000, TIMEOUT_S = 600, SEEDS = 200, MEMORY_SPARE = 4096 };
enum { FLUSHED = 5 };  // fewer messages than fill a batch

// State of the client's process. The process never crashes, so the pointers stay valid.
struct world {
    struct fake_world brokers;
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner producer_owner;
    struct client_consumer *consumer;
    struct client_consumer_owner consumer_owner;
    struct slot {
        struct client_send send;
        unsigned number;
        bool is_busy;
    } slots[SLOTS];
    unsigned sent, acknowledged, arrived, repeated;
    bool is_seen[MESSAGES];
    int64_t last_seen[FAKE_PARTITIONS];
    unsigned closed_count;
    struct rt_task closed[3];
    struct client_call flush;
    unsigned flushed;  // messages with a receipt when the flush completed
    struct rt_sim_event trouble;
    size_t memory_after;
};
static struct world world;
static enum proto_pulsar_compression compression;
static bool flushes;  // only a flush sends a batch that is not full

static unsigned messages_wanted(void) {
    return flushes ? FLUSHED : MESSAGES;
}

// Returns the memory in use on the heap of the client's node, without free slabs.
static size_t memory_now(void) {
    struct rt_heap *heap = rt_heap_enter(NULL);
    size_t size = rt_heap_bytes(heap) - rt_slab_pool_stats(rt_loop_slabs(world.loop)).free_bytes;
    rt_heap_enter(heap);
    return size;
}

// PRODUCING

static void send_more(void);

static void sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct slot *slot = rt_container_of(send, struct slot, send);
    (void)id;
    if (result)
        rt_sim_fail(world.brokers.sim, "message %u: %s", slot->number, client_result_name(result));
    world.acknowledged++;
    slot->is_busy = false;
    send_more();
}

static void send_more(void) {
    static uint8_t body[BIG];
    struct rt_random *random = rt_loop_random(world.loop);
    for (unsigned i = 0; i < SLOTS && world.sent < messages_wanted(); i++) {
        struct slot *slot = &world.slots[i];
        if (slot->is_busy) continue;
        size_t size = rt_random_chance(random, 20000) ? BIG : 16 + rt_random_below(random, 300);
        memset(body, 'x', size);
        for (size_t j = 0; compression && j < size; j++)
            body[j] = (uint8_t)rt_random_below(random, 256);
        snprintf((char *)body, 16, "%u", world.sent);
        struct client_payload payload = {.data = RT_BYTES(body, size),
                                         .is_single = compression && world.sent % 7 == 6};
        client_result result = client_producer_send(world.producer, &payload, &slot->send, sent);
        if (result == CLIENT_QUEUE_FULL) return;
        if (result) {
            rt_sim_fail(world.brokers.sim, "a message is refused: %s", client_result_name(result));
            return;
        }
        slot->is_busy = true;
        slot->number = world.sent++;
    }
}

static void flush_done(struct client_call *call, client_result result, const char *why) {
    (void)call;
    if (result) rt_sim_fail(world.brokers.sim, "the flush fails: %s", why);
    world.flushed = world.acknowledged;
}

static void producer_opened(struct client_producer_owner *owner, client_result result,
                            const char *why) {
    (void)owner;
    if (result) rt_sim_fail(world.brokers.sim, "no producer: %s", why);
    if (result) return;
    send_more();
    world.flush.done = flush_done;
    if (flushes) client_producer_flush(world.producer, &world.flush);
}

static void has_room(struct client_producer_owner *owner) {
    (void)owner;
    send_more();
}

// CONSUMING

static void message_seen(const struct client_message *message) {
    unsigned number = (unsigned)strtoul((const char *)message->data.data, NULL, 10);
    int64_t *last = &world.last_seen[message->id.source % FAKE_PARTITIONS];
    if (number >= MESSAGES) {
        rt_sim_fail(world.brokers.sim, "a message that was never sent");
    } else if (world.is_seen[number]) {
        world.repeated++;
    } else {
        if (*last > (int64_t)number)
            rt_sim_fail(world.brokers.sim, "message %u came after %lld", number, (long long)*last);
        *last = number;
        world.is_seen[number] = true;
        world.arrived++;
    }
}

static void arrived(struct client_consumer_owner *owner) {
    const struct client_message *message;
    (void)owner;
    while ((message = client_consumer_take(world.consumer)) != NULL) {
        message_seen(message);
        client_consumer_ack(world.consumer, &message->id);
    }
}

static void consumer_opened(struct client_consumer_owner *owner, client_result result,
                            const char *why) {
    (void)owner;
    if (result) rt_sim_fail(world.brokers.sim, "no consumer: %s", why);
}

// THE CLIENT

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const topics[] = {"t"};
    struct rt_why why = {{0}};
    (void)program;
    world.loop = rt_machine_loop(machine, 0);
    struct client_options options = {
        .service_url = world.brokers.has_two_clusters ? "pulsar://b1" : "pulsar://b1,b2",
        .operation_timeout_ms = TIMEOUT_S * 1000,
        .connect_timeout_ms = 1000,
        .keep_alive_ms = 3000,
        .backoff_max_ms = 1000};
    if (client_open(world.loop, &options, &world.client, &why)) {
        rt_sim_fail(world.brokers.sim, "%s", why.text);
        return;
    }
    world.producer_owner =
        (struct client_producer_owner){.opened = producer_opened, .has_room = has_room};
    world.consumer_owner =
        (struct client_consumer_owner){.opened = consumer_opened, .arrived = arrived};
    struct client_producer_options producing = {.topic = "t",
                                                .chunking = true,
                                                .batch_messages_max = 10,
                                                .compression = compression,
                                                .pending_max = 20,
                                                .send_timeout_ms = RT_NO_TIMEOUT};
    if (flushes) producing.batch_delay_us = UINT64_C(2000000) * TIMEOUT_S;
    struct client_consumer_options consuming = {
        .topics = topics, .topic_count = 1, .subscription = "s", .queue_size = 30};
    consuming.acks_within_batches = rt_random_chance(rt_loop_random(world.loop), 500000);
    world.producer = client_producer_open(world.client, &producing, &world.producer_owner);
    world.consumer = client_consumer_open(world.client, &consuming, &world.consumer_owner);
}

static void closed_run(struct rt_task *task) {
    world.closed_count++;
    if (world.closed_count == 2) client_close(world.client, &world.closed[2]);
    if (world.closed_count == 3) world.memory_after = memory_now();
    (void)task;
}

static void close_run(struct rt_task *task) {
    for (unsigned i = 0; i < 3; i++) rt_task_init(&world.closed[i], closed_run, "test closed");
    (void)task;
    client_producer_close(world.producer, &world.closed[0]);
    client_consumer_close(world.consumer, &world.closed[1]);
}

// FAULTS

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
    default: world.brokers.partitions[rt_random_below(random, FAKE_PARTITIONS)].owner ^= 1;
    }
    if (world.acknowledged < MESSAGES)
        rt_sim_schedule(sim, event, rt_random_below(random, 500) * RT_NS_PER_MS);
}

// The topic migrates to the other cluster, one partition after the other.
static void migration_run(struct rt_sim_event *event, struct rt_sim *sim) {
    struct fake_partition *partitions = world.brokers.partitions;
    bool is_first = partitions[0].owner == 0;
    if (world.acknowledged == MESSAGES) rt_sim_fail(sim, "the topic migrates too late");
    partitions[is_first ? 0 : 1].owner = 1;
    if (is_first) rt_sim_schedule(sim, event, RT_NS_PER_MS);
}

static bool is_over(struct rt_sim_condition *condition) {
    (void)condition;
    return world.acknowledged == messages_wanted() && world.arrived == messages_wanted();
}

static bool is_closed(struct rt_sim_condition *condition) {
    (void)condition;
    return world.closed_count == 3;
}

static void world_run(uint64_t seed, void (*trouble)(struct rt_sim_event *, struct rt_sim *)) {
    struct rt_sim_condition over = {is_over}, closed = {is_closed};
    struct rt_task close;
    memset(&world, 0, sizeof(world));
    world.brokers.has_two_clusters = trouble == migration_run;
    for (unsigned i = 0; i < FAKE_PARTITIONS; i++) world.last_seen[i] = -1;
    world.brokers.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    fake_brokers_start(&world.brokers);
    world.program.boot = boot;
    world.node = rt_sim_node_add(world.brokers.sim, "client", 1, &world.program);
    rt_sim_start(world.node);
    world.trouble = (struct rt_sim_event){.run = trouble, .name = "trouble"};
    if (seed > 1) rt_sim_schedule(world.brokers.sim, &world.trouble, RT_NS_PER_MS);
    bool is_done = rt_sim_run_until(world.brokers.sim, &over, TIMEOUT_S * RT_NS_PER_S);
    if (!is_done)
        rt_sim_fail(world.brokers.sim, "%u sent, %u acknowledged, %u arrived", world.sent,
                    world.acknowledged, world.arrived);
    if (rt_sim_failed(world.brokers.sim)) return;
    rt_task_init(&close, close_run, "test close");
    rt_post(world.loop, &close);
    if (!rt_sim_run_until(world.brokers.sim, &closed, TIMEOUT_S * RT_NS_PER_S))
        rt_sim_fail(world.brokers.sim, "the client does not close");
}

Test(client, client_loses_no_message_and_keeps_their_order_under_faults, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t repeated = 0;
    size_t memory = 0;  // in use after the first seed; faults must not leave more
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        world_run(seed, trouble_run);
        cr_assert(!rt_sim_failed(world.brokers.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.brokers.sim));
        repeated += world.repeated;
        if (!memory) memory = world.memory_after;
        cr_assert(world.memory_after <= memory + MEMORY_SPARE, "seed %llu: %zu bytes are left",
                  (unsigned long long)seed, world.memory_after);
        rt_sim_free(world.brokers.sim);
    }
    cr_assert(seeds.count < 50 || repeated > 0, "no message came twice, so there were no faults");
}

Test(client, a_compressed_message_that_ends_a_batch_keeps_its_own_payload) {
    compression = PROTO_PULSAR_COMPRESSION_LZ4;
    world_run(1, trouble_run);
    cr_assert(!rt_sim_failed(world.brokers.sim), "%s", rt_sim_failure(world.brokers.sim));
    rt_sim_free(world.brokers.sim);
    compression = PROTO_PULSAR_COMPRESSION_NONE;
}

Test(client, a_flush_sends_an_open_batch_and_waits_for_its_receipts) {
    flushes = true;
    world_run(1, trouble_run);
    cr_assert(!rt_sim_failed(world.brokers.sim), "%s", rt_sim_failure(world.brokers.sim));
    cr_assert_eq(world.flushed, FLUSHED);
    rt_sim_free(world.brokers.sim);
    flushes = false;
}

Test(client, producers_and_consumers_follow_a_topic_to_another_cluster) {
    world_run(2, migration_run);
    cr_assert(!rt_sim_failed(world.brokers.sim), "%s", rt_sim_failure(world.brokers.sim));
    rt_sim_free(world.brokers.sim);
}
