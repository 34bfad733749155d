// Scheduled messages on two whole brokers, under faults that are drawn from a seed.
#include <string.h>

#include "broker/features/delayed/delaying.h"
#include "broker/features/queues/shared/stats.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/halves/shop.h"

#define PLAIN "__delay.t.all.0123456789abcdef"
#define OF_PARTITION "__delay.t.1.0123456789abcdef"
#define FULL(local) "persistent://public/default/" local
#define PATH(local) "/admin/v2/persistent/public/default/" local

enum { MESSAGES_MAX = 400, MINUTE_MS = 60000, DAY_MS = 24 * 60 * MINUTE_MS };
enum { SKEW_MS = 100 };  // between the clocks of two nodes, at most

static struct state {
    struct message {
        struct client_send send;
        uint64_t due_ms, stored_ms;
        unsigned deliveries, turn;
    } messages[MESSAGES_MAX];
    unsigned count, sending, turns;
    const char *staging, *target;
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner producing;
    struct client_consumer *reader;
    struct client_consumer_owner reading;
    struct rt_task closed;
    bool is_done;
} state;

static unsigned draw(unsigned below) {
    return (unsigned)rt_random_below(rt_sim_random(cluster.world.sim), below);
}

static uint64_t wall_ms(void) {
    return rt_machine_wall_ns(rt_loop_machine(cluster.user_loop)) / RT_NS_PER_MS;
}

// CLIENTS

static void step_run(void (*body)(void *argument)) {
    state.is_done = false;
    cluster_run(cluster.user_loop, body, NULL);
    cluster_await(&state.is_done);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    state.is_done = true;
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    (void)owner;
    cr_assert(!result, "seed %u: %s", (unsigned)cluster.world.options.seed, why);
    state.is_done = true;
}

static void on_reader(struct client_consumer_owner *owner, client_result result, const char *why) {
    (void)owner;
    on_producer(NULL, result, why);
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;
    for (const struct client_message *got; (got = client_consumer_take(state.reader));) {
        unsigned number;
        SHOP_ASSERT(got->data.size == sizeof(number), "");
        memcpy(&number, got->data.data, sizeof(number));
        SHOP_ASSERT(number < state.count && wall_ms() + SKEW_MS >= state.messages[number].due_ms,
                    "");
        if (!state.messages[number].deliveries++) state.messages[number].turn = ++state.turns;
    }
}

static void client_begin(void *argument) {
    const struct client_options options = {.service_url = "pulsar://x1:6650,x2:6650",
                                           .backoff_max_ms = 1000};
    (void)argument;
    cr_assert(!client_open(cluster.user_loop, &options, &state.client, NULL));
    rt_task_init(&state.closed, on_closed, "test.closed");
}

static void producer_open(void *argument) {
    const struct client_producer_options options = {.topic = state.staging,
                                                    .send_timeout_ms = RT_NO_TIMEOUT};
    (void)argument;
    state.producing.opened = on_producer;
    state.producer = client_producer_open(state.client, &options, &state.producing);
}

// A reader gets each stored entry once, and at once even if it has a delivery time.
static void reader_open(void *argument) {
    const struct client_consumer_options options = {
        .topics = &state.target, .topic_count = 1, .start = CLIENT_EARLIEST};
    (void)argument;
    state.reading = (struct client_consumer_owner){.opened = on_reader, .arrived = on_arrived};
    state.reader = client_consumer_open(state.client, &options, &state.reading);
}

static void close_one(void *argument) {
    (void)argument;
    if (state.producer) {
        client_producer_close(state.producer, &state.closed);
        state.producer = NULL;
    } else if (state.reader) {
        client_consumer_close(state.reader, &state.closed);
        state.reader = NULL;
    } else {
        client_close(state.client, &state.closed);
        state.client = NULL;
    }
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)id;
    SHOP_ASSERT(!result, "");
    rt_container_of(send, struct message, send)->stored_ms = wall_ms();
    state.sending--;
}

static void message_send(void *argument) {
    const unsigned number = state.count++;
    struct message *message = &state.messages[number];
    message->due_ms = wall_ms() + *(const uint64_t *)argument;
    const struct client_payload payload = {.data = RT_BYTES(&number, sizeof(number)),
                                           .deliver_at_ms = message->due_ms};
    state.sending++;
    cr_assert(!client_producer_send(state.producer, &payload, &message->send, on_sent));
}

static void send_after(uint64_t delay_ms) {
    cluster_run(cluster.user_loop, message_send, &delay_ms);
}

// From now on no client knows the staging topic.
static void producer_leave(void) {
    AWAIT(!state.sending);
    step_run(close_one);
}

// THE WORLD

static void admin(const char *method, const char *path, const char *body) {
    const int status = shop_admin(method, path, body);
    cr_assert(status / 100 == 2, "seed %u: %s %s: %d", (unsigned)cluster.world.options.seed, method,
              path, status);
}

// Runs of the index are so short that they reach ledgers.
static void world_open(uint64_t seed, bool is_partitioned, const char *flag) {
    static const char *flags[] = {"--delayedDeliveryMinIndexCountPerBucket=16",
                                  "--backlogQuotaCheckIntervalInSeconds=1",
                                  "--brokerDeleteInactiveTopicsFrequencySeconds=5", NULL, NULL};
    flags[3] = flag;
    state = (struct state){.staging = is_partitioned ? FULL(OF_PARTITION) : FULL(PLAIN),
                           .target = is_partitioned ? FULL("t-partition-1") : FULL("t")};
    cluster_open(seed, flags);
    admin("PUT", is_partitioned ? PATH("t/partitions") : PATH("t"), is_partitioned ? "2" : NULL);
    cluster_run(cluster.user_loop, client_begin, NULL);
    step_run(producer_open);
}

static void target_keep(void) {
    admin("PUT", PATH("t/subscription/keeps"), NULL);
}

static void world_close(void) {
    while (state.client) step_run(close_one);
    cluster_close();
}

static uint64_t statistic(enum broker_stat which) {
    const struct broker_topic *topic = shop_topic(state.staging);
    struct broker_feature_stats stats;
    return topic && broker_feature_stats_collect(topic, NULL, &stats) ? stats.values[which]
                                                                      : UINT64_MAX;
}

static bool waits(uint64_t count) {
    return statistic(BROKER_STAT_SCHEDULED_WAITING) == count;
}

static void each_arrived_once(unsigned from) {
    AWAIT(state.turns >= state.count - from);
    cluster_pass_ms(2000);
    for (unsigned i = 0; i < state.count; i++)
        cr_assert_eq(state.messages[i].deliveries, i >= from, "seed %u: message %u came %u times",
                     (unsigned)cluster.world.options.seed, i, state.messages[i].deliveries);
}

static void fault_inject(void) {
    const unsigned broker = draw(CLUSTER_BROKERS), bookie = draw(CLUSTER_BOOKIES);
    switch (draw(6)) {
    case 0: return (void)shop_admin("PUT", PATH("t/unload"), NULL);
    case 1: return (void)shop_admin("PUT", SPACE_PATH "/unload", NULL);
    case 2:
        rt_sim_crash(cluster.world.sim_nodes[bookie], RT_SIM_POWER_LOSS);
        cluster_pass_ms(draw(3000));
        return rt_sim_start(cluster.world.sim_nodes[bookie]);
    case 3:  // it may outlast its session, and then goes on as a former owner
        rt_sim_pause(cluster.brokers[broker].sim_node);
        cluster_pass_ms(draw(9000));
        return rt_sim_resume(cluster.brokers[broker].sim_node);
    default:
        cluster_kill(broker);
        cluster_pass_ms(draw(2) ? draw(500) : draw(9000));
        cluster_start(broker);
    }
}

// Waits until a move is under way, so that the fault meets one of its steps.
static void next_due_await(void) {
    AWAIT(shop_topic(state.staging));
    const struct rt_machine *owner = rt_loop_machine(shop_topic(state.staging)->loop);
    const uint64_t now_ms = rt_machine_wall_ns(owner) / RT_NS_PER_MS;
    uint64_t first_ms = UINT64_MAX;
    for (unsigned i = 0; i < state.count; i++) {
        const uint64_t due_ms = state.messages[i].due_ms;
        if (due_ms > now_ms && due_ms < first_ms) first_ms = due_ms;
    }
    if (first_ms != UINT64_MAX) cluster_pass_ms(first_ms - now_ms + draw(12));
}

// A message that was stored only after its time comes as soon as possible.
static void order_check(void) {
    for (unsigned i = 0; i < state.count; i++) {
        const struct message *one = &state.messages[i];
        for (unsigned k = 0; k < state.count && one->stored_ms + SKEW_MS < one->due_ms; k++) {
            const struct message *other = &state.messages[k];
            if (one->due_ms < other->due_ms || (one->due_ms == other->due_ms && i < k))
                cr_assert(one->turn < other->turn, "seed %u: %u came behind %u",
                          (unsigned)cluster.world.options.seed, i, k);
        }
    }
}

// Without deduplication the client itself would repeat messages that a fault meets.
static void drill_run(uint64_t seed) {
    static const uint64_t delays_ms[] = {1000, 5000, 30000, 100000};
    const bool deduplicates = seed % 2;
    world_open(seed, seed % 3, deduplicates ? "--brokerDeduplicationEnabled=true" : NULL);
    target_keep();
    step_run(reader_open);
    for (unsigned i = 0; i < 150; i++) {
        send_after(draw(4) ? delays_ms[draw(4)] : 1000 + draw(110000));
        cluster_pass_ms(draw(2) ? 0 : draw(100));
        if (draw(25)) continue;
        AWAIT(deduplicates || !state.sending);
        fault_inject();
    }
    producer_leave();
    if (seed % 3 == 1) admin("POST", PATH("t/partitions"), "4");
    for (unsigned i = 0; i < 12; i++) {
        next_due_await();
        fault_inject();
    }
    AWAIT(waits(0));
    fault_inject();
    AWAIT(waits(0));
    each_arrived_once(0);
    order_check();
    world_close();
}

Test(sim_scheduled, each_message_arrives_once_in_order_and_never_early,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    uint64_t seed = 0;
    while (test_seeds_next(&seeds, &seed)) drill_run(seed);
}

Test(sim_scheduled, long_timers_lie_in_ledgers_and_hold_no_earlier_message_back) {
    world_open(1, true, NULL);
    step_run(reader_open);
    for (unsigned i = 0; i < 200; i++) send_after(3 * (uint64_t)DAY_MS);
    AWAIT(!state.sending);
    AWAIT(managed_ledger_property(shop_topic(state.staging)->log, BROKER_DELAY_PROPERTY).size);
    admin("PUT", PATH(OF_PARTITION "/unload"), NULL);
    send_after(3000);
    each_arrived_once(200);
    SHOP_ASSERT(waits(200) && !statistic(BROKER_STAT_SCHEDULED_STUCK), "");
    world_close();
}

Test(sim_scheduled, no_policy_drops_a_waiting_message_or_its_unused_target) {
    for (unsigned is_partitioned = 0; is_partitioned < 2; is_partitioned++) {
        world_open(1, is_partitioned, "--brokerDeleteInactiveTopicsMaxInactiveDurationSeconds=30");
        admin("POST", SPACE_PATH "/messageTTL", "20");
        admin("POST", SPACE_PATH "/subscriptionExpirationTime", "1");
        admin("POST", SPACE_PATH "/backlogQuota",
              "{\"limitSize\":10,\"policy\":\"consumer_backlog_eviction\"}");
        for (unsigned i = 0; i < 30; i++) send_after(4 * (uint64_t)MINUTE_MS);
        producer_leave();
        cluster_pass_ms(4 * MINUTE_MS - 10000);
        SHOP_ASSERT(waits(30), "");
        admin("POST", SPACE_PATH "/autoTopicCreation", "{\"allowAutoTopicCreation\":false}");
        AWAIT(statistic(BROKER_STAT_SCHEDULED_DELIVERED) == 30);
        step_run(reader_open);
        each_arrived_once(0);
        world_close();
    }
}

Test(sim_scheduled, messages_wait_while_their_target_refuses_and_say_so) {
    world_open(1, false, NULL);
    target_keep();
    step_run(reader_open);
    for (unsigned i = 0; i < 20; i++) send_after(5000);
    producer_leave();
    admin("POST", SPACE_PATH "/encryptionRequired", "true");
    AWAIT(statistic(BROKER_STAT_SCHEDULED_STUCK) == 20);
    admin("POST", SPACE_PATH "/encryptionRequired", "false");
    each_arrived_once(0);
    order_check();
    SHOP_ASSERT(!statistic(BROKER_STAT_SCHEDULED_STUCK), "");
    world_close();
}

Test(sim_scheduled, a_deleted_target_takes_its_messages_along_and_its_successor_gets_none) {
    for (unsigned kind = 0; kind < 4; kind++) {
        const bool is_partitioned = kind % 2, has_successor = kind / 2;
        const char *path = is_partitioned ? PATH("t/partitions") : PATH("t");
        world_open(1, is_partitioned, NULL);
        cluster_pass_ms(3000);
        send_after(3000);
        send_after(DAY_MS);
        producer_leave();
        admin("DELETE", path, NULL);
        if (has_successor) admin("PUT", path, is_partitioned ? "2" : NULL);
        if (has_successor) step_run(reader_open);
        AWAIT(!shop_topic(state.staging));
        cluster_pass_ms(30000);
        SHOP_ASSERT(!state.turns && !shop_topic(state.staging), "");
        SHOP_ASSERT(has_successor || !shop_topic(state.target), "");
        world_close();
    }
}

static void on_unbound(struct managed_op *op, rt_err err) {
    (void)op;
    SHOP_ASSERT(!err, "");
    state.is_done = true;
}

static void unbind(void *argument) {
    static struct managed_op op;
    (void)argument;
    managed_ledger_set_property(shop_topic(state.staging)->log, &op,
                                RT_BYTES_LITERAL("geminga.delayTarget"),
                                RT_BYTES_LITERAL("of another cluster"), on_unbound);
}

// As after a promotion or a restore.
Test(sim_scheduled, messages_wait_for_a_target_that_this_cluster_never_had) {
    world_open(1, false, NULL);
    cluster_pass_ms(3000);
    send_after(MINUTE_MS);
    producer_leave();
    state.is_done = false;
    cluster_run(shop_topic(state.staging)->loop, unbind, NULL);
    cluster_await(&state.is_done);
    admin("DELETE", PATH("t"), NULL);
    admin("PUT", PATH(PLAIN "/unload"), NULL);
    cluster_pass_ms(65 * (uint64_t)MINUTE_MS);
    SHOP_ASSERT(statistic(BROKER_STAT_SCHEDULED_STUCK) == 1, "");
    admin("PUT", PATH("t"), NULL);
    step_run(reader_open);
    each_arrived_once(0);
    world_close();
}
