// The keys of an issuer that fails and rotates them, in a process with several loops and no broker.
#include <criterion/criterion.h>
#include <inttypes.h>

#include "broker/auth/auth.h"
#include "runtime/fetch.h"
#include "runtime/sim/sim.h"
#include "runtime/text/base64.h"
#include "runtime/tls/tls_keys.h"
#include "tests/lib/seeds.h"

#define ISSUER "https://issuer"
enum { LOOPS = 3, PAUSE_S = 10, REFRESH_S = 300, EXPIRATION_S = 1000, CROWD = 300 };
enum { MODULUS_AT = 33, MODULUS_SIZE = 256 };  // in the DER of a public key with 2048 bits
enum health { HEALTHY, REFUSES, FAILS, SLOW, HANGS, BABBLES, HEALTHS };

static struct rt_buf private_key, modulus;  // All ids name this key, which saves making others.
static struct world {
    struct rt_sim *sim;
    struct rt_sim_program program;
    struct rt_sim_web web;
    struct rt_machine *machine;
    struct broker_config config;
    struct broker_auth *auth;
    enum health health;
    unsigned newest_key, requests;  // The issuer publishes its two newest keys.
    struct rt_task stop;
    bool has_stopped;
} world;

// THE ISSUER

static void issuer_answer(struct rt_sim_web *web, const struct rt_fetch *fetch,
                          struct rt_sim_reply *reply) {
    (void)web;
    world.requests++;
    reply->status = world.health == FAILS ? 500 : 200;
    reply->err = world.health == REFUSES ? RT_EREFUSED
                 : world.health == HANGS ? RT_ETIMEDOUT
                                         : RT_OK;
    if (world.health == SLOW) reply->delay_ns = RT_NS_PER_S;
    if (world.health == HANGS) reply->delay_ns = fetch->timeout_ms * RT_NS_PER_MS;
    if (world.health == BABBLES) return rt_buf_print(&reply->body, "<html>");
    if (strcmp(fetch->url, ISSUER "/.well-known/openid-configuration") == 0)
        return rt_buf_print(&reply->body, "{\"issuer\":\"%s\",\"jwks_uri\":\"%s/keys\"}", ISSUER,
                            ISSUER);
    cr_assert_str_eq(fetch->url, ISSUER "/keys");
    for (unsigned i = 0; i < 2; i++)
        rt_buf_print(&reply->body,
                     "%s{\"kty\":\"RSA\",\"kid\":\"%u\",\"e\":\"AQAB\",\"n\":\"%.*s\"}%s",
                     i ? "," : "{\"keys\":[", world.newest_key - i, (int)modulus.size,
                     (const char *)modulus.data, i ? "]}" : "");
}

static void token_print(unsigned key, struct rt_buf *token) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "{\"alg\":\"RS256\",\"kid\":\"%u\"}", key);
    rt_base64_encode_url(rt_buf_bytes(&text), token);
    rt_buf_print(token, ".");
    rt_base64_encode_url(
        RT_BYTES_LITERAL("{\"iss\":\"" ISSUER
                         "\",\"sub\":\"ann\",\"aud\":\"a\",\"iat\":1,\"exp\":9999999999}"),
        token);
    rt_buf_clear(&text);
    cr_assert(!rt_key_sign(rt_buf_bytes(&private_key), false, 256, rt_buf_bytes(token), &text));
    rt_buf_print(token, ".");
    rt_base64_encode_url(rt_buf_bytes(&text), token);
    rt_buf_fini(&text);
}

// THE PROCESS

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const flags[] = {"--authenticationEnabled=true",
                                        "--authenticationProviders=AuthenticationProviderOpenID",
                                        ("--openIDAllowedTokenIssuers=" ISSUER),
                                        "--openIDAllowedAudiences=a",
                                        "--openIDCacheRefreshAfterWriteSeconds=300",
                                        "--openIDCacheExpirationSeconds=1000"};
    const struct rt_config_source source = {.argc = sizeof(flags) / sizeof(flags[0]),
                                            .argv = flags};
    struct rt_config_report report = {0};
    (void)program;
    world.machine = machine;
    cr_assert(!rt_config_load(&broker_options, &world.config, &source, &report, NULL, NULL));
    rt_config_report_fini(&report);
    cr_assert(!broker_auth_open(machine, &world.config, &world.auth, NULL));
    broker_auth_start(world.auth);
}

static void pass_s(uint64_t seconds) {
    rt_sim_run_for(world.sim, seconds * RT_NS_PER_S);
}

static void world_open(uint64_t seed, enum health health) {
    if (!private_key.size) {
        struct rt_buf public_key = {0};
        cr_assert(!rt_key_pair_generate(&private_key, &public_key));
        rt_base64_encode_url(RT_BYTES(public_key.data + MODULUS_AT, MODULUS_SIZE), &modulus);
        rt_buf_fini(&public_key);
    }
    world = (struct world){.sim = rt_sim_new(&(struct rt_sim_options){.seed = seed}),
                           .program.boot = boot,
                           .web.answer = issuer_answer,
                           .health = health,
                           .newest_key = 1};
    rt_sim_web_set(world.sim, &world.web);
    rt_sim_start(rt_sim_node_add(world.sim, "process", LOOPS, &world.program));
    pass_s(1);
}

static void on_stopped(struct rt_task *task) {
    (void)task;
    broker_auth_close(world.auth);
    rt_config_fini(&broker_options, &world.config);
    world.has_stopped = true;
}

static void stop_run(struct rt_task *task) {
    rt_task_init(task, on_stopped, "test.stopped");
    broker_auth_stop(world.auth, task);
}

static void world_close(void) {
    rt_task_init(&world.stop, stop_run, "test.stop");
    rt_post(rt_machine_loop(world.machine, 0), &world.stop);
    pass_s(1);
    cr_assert(world.has_stopped);
    unsigned requests = world.requests;
    pass_s(EXPIRATION_S);
    cr_assert_eq(world.requests, requests);
    rt_sim_free(world.sim);
}

// CLIENTS

struct client {
    struct rt_task start;
    struct broker_key_wait wait;
    struct rt_bytes token;
    bool has_waited, is_done;
    rt_err err;
};

static void on_keys(struct broker_key_wait *wait);

static void identify(struct rt_task *task) {
    struct client *client = rt_container_of(task, struct client, start);
    const struct broker_credentials credentials = {RT_BYTES_LITERAL("token"), client->token, "",
                                                   client->has_waited};
    struct broker_identity identity;
    struct rt_arena arena = {0};
    client->err = broker_auth_identify(world.auth, &credentials, &arena, &identity, NULL);
    rt_arena_fini(&arena);
    client->is_done = client->err != RT_EAGAIN;
    cr_assert(client->is_done || !client->has_waited);
    if (!client->is_done) broker_auth_await_keys(world.auth, &client->wait, client->token, on_keys);
}

static void on_keys(struct broker_key_wait *wait) {
    struct client *client = rt_container_of(wait, struct client, wait);
    client->has_waited = true;
    identify(&client->start);
}

static void client_start(struct client *client, struct rt_bytes token, unsigned loop) {
    *client = (struct client){.token = token};
    rt_task_init(&client->start, identify, "test.identify");
    rt_post(rt_machine_loop(world.machine, loop), &client->start);
}

static struct client login(unsigned key, unsigned loop) {
    struct client client;
    struct rt_buf token = {0};
    uint64_t began_ns = rt_sim_now(world.sim);
    token_print(key, &token);
    client_start(&client, rt_buf_bytes(&token), loop);
    while (!client.is_done) cr_assert(rt_sim_step(world.sim));
    cr_assert_lt(rt_sim_now(world.sim) - began_ns, 9 * RT_NS_PER_S);
    rt_buf_fini(&token);
    return client;
}

Test(issuers, keys_serve_through_an_outage_until_they_expire) {
    world_open(1, HEALTHY);
    world.health = REFUSES;
    pass_s(EXPIRATION_S - 10);
    for (unsigned loop = 0; loop < LOOPS; loop++) cr_assert_eq(login(1, loop).err, RT_OK);
    cr_assert_lt(world.requests, 40, "failed fetches are repeated too often");
    pass_s(10);
    cr_assert_eq(login(1, 2).err, RT_EUNREACHABLE);
    world.health = HEALTHY;
    pass_s(1);
    cr_assert_eq(login(1, 1).err, RT_OK);
    world_close();
}

Test(issuers, a_withdrawn_key_is_refused_after_the_next_fetch) {
    world_open(2, HEALTHY);
    world.newest_key = 5;
    cr_assert_eq(login(1, 1).err, RT_OK);
    pass_s(REFRESH_S);
    for (unsigned loop = 0; loop < LOOPS; loop++) cr_assert_eq(login(1, loop).err, RT_EACCESS);
    world_close();
}

Test(issuers, a_key_that_is_newer_than_the_fetch_under_way_causes_another) {
    world_open(3, SLOW);
    rt_sim_run_for(world.sim, RT_NS_PER_S / 2);  // the answer with the old keys is on its way
    cr_assert_eq(login(++world.newest_key, 2).err, RT_OK);
    world_close();
}

Test(issuers, a_crowd_shares_one_fetch_and_only_a_part_of_it_waits) {
    static struct client crowd[CROWD];
    struct rt_buf token = {0};
    unsigned refused = 0;
    world_open(4, HEALTHY);
    world.health = HANGS;
    world.requests = 0;
    token_print(7, &token);
    for (unsigned i = 0; i < CROWD; i++) client_start(&crowd[i], rt_buf_bytes(&token), 1);
    pass_s(1);
    for (unsigned i = 0; i < CROWD; i++) refused += crowd[i].is_done;
    cr_assert_eq(refused, CROWD - 256);
    cr_assert_eq(login(1, 1).err, RT_OK);
    pass_s(8);
    for (unsigned i = 0; i < CROWD; i++) cr_assert_eq(crowd[i].err, RT_EUNREACHABLE);
    cr_assert_eq(world.requests, 1);
    rt_buf_fini(&token);
    world_close();  // while the fetch still hangs
}

// What the test may expect of the process.
struct history {
    unsigned known_key;  // A client was accepted with it; 0: none.
    uint64_t healthy_since_ns, unknown_key_ns;
};

static void step_run(uint64_t seed, struct history *history) {
    struct rt_random *random = rt_sim_random(world.sim);
    uint64_t now_ns = rt_sim_now(world.sim), choice = rt_random_below(random, 8);
    unsigned loop = (unsigned)rt_random_below(random, LOOPS);
    bool is_calm = world.health == HEALTHY &&
                   now_ns - history->healthy_since_ns > 25 * RT_NS_PER_S &&
                   now_ns - history->unknown_key_ns > (PAUSE_S + 25) * RT_NS_PER_S;
    if (choice == 0) {
        world.health = world.health ? HEALTHY : (enum health)rt_random_below(random, HEALTHS);
        history->healthy_since_ns = now_ns;
    } else if (choice == 1) {
        world.newest_key++;
    } else if (choice == 2) {
        rt_err err = login(world.newest_key + 1000, loop).err;
        cr_assert(err == RT_EACCESS || (err == RT_EUNREACHABLE && !is_calm), "seed %" PRIu64 ": %s",
                  seed, rt_err_name(err));
        history->unknown_key_ns = now_ns;
    } else if (choice <= 4) {
        struct client client = login(world.newest_key, loop);
        cr_assert(!client.err || !is_calm, "seed %" PRIu64 ": a new key is refused", seed);
        if (!client.err) history->known_key = world.newest_key;
        if (client.has_waited) history->unknown_key_ns = now_ns;
    } else if (history->known_key && history->known_key + 1 >= world.newest_key) {
        struct client client = login(history->known_key, loop);
        cr_assert(!client.err && !client.has_waited, "seed %" PRIu64 ": a known key is not", seed);
    }
    rt_sim_run_for(world.sim,
                   rt_random_between(random, RT_NS_PER_MS, (choice % 2 ? 30 : 1) * RT_NS_PER_S));
}

Test(issuers, a_key_that_one_loop_knows_is_accepted_by_all_whatever_the_issuer_does,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(25, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        struct history history = {0};
        world_open(seed, (enum health)(seed % HEALTHS));
        while (rt_sim_now(world.sim) < (EXPIRATION_S - 100) * RT_NS_PER_S) step_run(seed, &history);
        world_close();
    }
}
