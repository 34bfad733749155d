// Well-formed requests with odd values, for every API and version that the listener offers.
// GEMINGA_TEST_LOG=1 names each request.
#include <stdio.h>
#include <stdlib.h>

#include "proto/kafka/apis.h"
#include "proto/kafka/session.h"
#include "runtime/backend.h"
#include "tests/lib/seeds.h"
#include "tests/sim/kafka/client.h"
#include "tests/sim/kafka/odd_values.h"
#include "tests/lib/kafka_apis.h"

enum { SEEDS = 12, REQUESTS = 600, HELD_MS = 30, HOLDERS = 4, LAST_REQUESTS = 12 };

static const char *const flags[] = {SIM_KAFKA_FLAGS, "--groupInitialRebalanceDelayMs=0", NULL};

static struct odd_run {
    uint64_t seed;
    struct rt_random random;
    struct rt_arena arena;
    const struct proto_kafka_api_versions_response *offer;
    // Each broker gets every request, since only one of them is its leader or coordinator.
    struct sim_kafka_client guide, clients[CLUSTER_BROKERS], holders[HOLDERS];
    unsigned held_count;
} odd;

struct drawn {
    const struct proto_kafka_api *api;
    int16_t version;
    void *request;
};

static unsigned below(size_t bound) {
    return (unsigned)rt_random_below(&odd.random, bound);
}

// A seed prefers a quarter of the APIs, so that their requests build on each other.
static const struct proto_kafka_api_versions_response_api_key *offered_draw(void) {
    for (;;) {
        const struct proto_kafka_api_versions_response_api_key *offered =
            &odd.offer->api_keys[below(odd.offer->api_keys_count)];
        struct rt_random choice;
        rt_random_split(&choice, odd.seed, test_kafka_api_find(offered->api_key)->name);
        if (rt_random_below(&choice, 4) == 0 || below(6) == 0) return offered;
    }
}

static struct drawn request_draw(void) {
    const struct proto_kafka_api_versions_response_api_key *offered = offered_draw();
    struct drawn drawn = {.api = test_kafka_api_find(offered->api_key)};
    drawn.version = (int16_t)rt_random_between(&odd.random, (uint64_t)offered->min_version,
                                               (uint64_t)offered->max_version);
    drawn.request = odd_request(drawn.api, drawn.version);
    if (getenv("GEMINGA_TEST_LOG"))
        fprintf(stderr, "REQUEST %s %d\n", drawn.api->name, drawn.version);
    return drawn;
}

// These wait for as long as clients have asked for.
static bool may_be_held(const struct proto_kafka_api *api) {
    return strcmp(api->name, "Fetch") == 0 || strcmp(api->name, "ShareFetch") == 0 ||
           strcmp(api->name, "JoinGroup") == 0 || strcmp(api->name, "SyncGroup") == 0;
}

// The request waits during the next ones, until its client is used again.
static void *held_call(unsigned broker, struct drawn drawn) {
    struct sim_kafka_client *holder = &odd.holders[odd.held_count++ % HOLDERS];
    sim_kafka_close(holder);
    holder->broker = broker;
    sim_kafka_send(holder, drawn.api, drawn.version, drawn.request);
    cluster_pass_ms(HELD_MS);
    return sim_kafka_has_response(holder) ? sim_kafka_receive(holder) : NULL;
}

// The broker may close the connection in place of a response.
static void *prompt_call(struct sim_kafka_client *client, struct drawn drawn) {
    sim_kafka_send(client, drawn.api, drawn.version, drawn.request);
    if (below(30) == 0) {
        rt_sim_run_for(cluster.world.sim, below(1000) * RT_NS_PER_US);
        sim_kafka_close(client);
    }
    void *response = sim_kafka_receive(client);
    cr_assert_neq(client->why, RT_ETIMEDOUT, "seed %u: %s %d gets no response", (unsigned)odd.seed,
                  drawn.api->name, drawn.version);
    return response;
}

static unsigned requests_send(void) {
    unsigned answered = 0;
    for (unsigned i = 0; i < REQUESTS; i++) {
        struct drawn drawn = request_draw();
        for (unsigned b = 0; b < CLUSTER_BROKERS; b++) {
            void *response =
                may_be_held(drawn.api) ? held_call(b, drawn) : prompt_call(&odd.clients[b], drawn);
            if (response) odd_values_learn(drawn.api->response, response);
            answered += response != NULL;
        }
        if (below(100) == 0) cluster_pass_ms(below(8000));
    }
    return answered;
}

static void memory_measure(void *bytes) {
    struct rt_machine *machine = rt_loop_machine(rt_loop_current());
    struct rt_heap *heap = rt_heap_enter(NULL);
    rt_heap_enter(heap);
    *(size_t *)bytes = rt_heap_bytes(heap);
    for (unsigned i = 0; i < CLUSTER_LOOPS; i++)
        *(size_t *)bytes -=
            rt_slab_pool_stats(rt_loop_slabs(rt_machine_loop(machine, i))).free_bytes;
}

// Returns the memory that the broker has not freed.
static size_t broker_stop_amid_requests(unsigned broker, unsigned count) {
    struct rt_loop *loop = cluster_service(broker, 0)->loop;
    size_t bytes = 0;
    for (unsigned i = 0; i < count; i++) {
        struct drawn drawn = request_draw();
        sim_kafka_send(&odd.clients[broker], drawn.api, drawn.version, drawn.request);
    }
    rt_sim_run_for(cluster.world.sim, below(3000) * RT_NS_PER_US);
    cluster_close_broker(broker);
    cluster_pass_ms(HELD_MS);
    cluster_run(loop, memory_measure, &bytes);
    cluster_kill(broker);
    return bytes;
}

static void run_open(uint64_t seed) {
    odd = (struct odd_run){.seed = seed, .clients = {{.broker = 0}, {.broker = 1}}};
    rt_random_split(&odd.random, seed, "requests");
    odd_values_begin(seed, &odd.arena);
    cluster_open(seed, flags);
    odd.offer = SIM_KAFKA_CALL(&odd.guide, api_versions, 0,
                               PROTO_KAFKA_NEW(&odd.arena, api_versions_request, 1));
    sim_kafka_find_leader(&odd.guide, (struct sim_kafka_partition){"t", 0});
    sim_kafka_find_coordinator(&odd.guide, SIM_KAFKA_OF_GROUP, "g");
    sim_kafka_find_coordinator(&odd.guide, SIM_KAFKA_OF_TRANSACTION, "x");
    odd_values_learn(
        &proto_kafka_metadata_response_table,
        SIM_KAFKA_CALL(&odd.guide, metadata, 12, sim_kafka_metadata(&odd.arena, "t", false)));
}

static void run_close(void) {
    sim_kafka_close(&odd.guide);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) sim_kafka_close(&odd.clients[i]);
    for (unsigned i = 0; i < HOLDERS; i++) sim_kafka_close(&odd.holders[i]);
    rt_arena_fini(&odd.arena);
    cluster_close();
}

// Returns the memory of the simulated machine, which outlasts a broker.
static size_t machine_measure(void) {
    cluster_open(1, flags);
    rt_random_seed(&odd.random, 1);
    size_t bytes = broker_stop_amid_requests(0, 0);
    cluster_close();
    return bytes;
}

Test(sim_kafka_odd_requests, a_broker_neither_crashes_nor_hangs_nor_leaks, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    size_t machine_bytes = machine_measure();
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        run_open(seed);
        unsigned answered = requests_send();
        cr_assert_gt(answered, REQUESTS, "seed %u: only %u responses", (unsigned)seed, answered);
        for (unsigned b = 0; b < CLUSTER_BROKERS; b++) {
            size_t bytes = broker_stop_amid_requests(b, LAST_REQUESTS);
            cr_assert_leq(bytes, machine_bytes, "seed %u: %zu bytes have leaked", (unsigned)seed,
                          bytes - machine_bytes);
        }
        run_close();
    }
}
