// Clients register schemas at both brokers at once, while brokers and the metadata service are
// killed, stopped and cut off.
#include <stdio.h>
#include <stdlib.h>

#include "runtime/http/http_client.h"
#include "tests/lib/seeds.h"
#include "tests/sim/service/cluster.h"

enum { CLIENTS = 4, NAMES = 400, FAULTS = 12, CLIENT_PAUSE_MS = 300 };

static const char *const flags[] = {"--geminga.schemaRegistryPort=8081", NULL};

static struct run {
    struct registrant {
        struct rt_http_client http;
        struct rt_timer pause;
        unsigned name;
        bool is_idle;
    } clients[CLIENTS];
    json_int_t ids[NAMES];  // as they were answered; 0: none was
    unsigned seed, next_name, answered;
    bool is_ending;
    struct rt_http_client reader;
    bool has_read;
} run;

static unsigned chance(unsigned count) {
    return (unsigned)(rt_random_u64(rt_sim_random(cluster.world.sim)) % count);
}

static void request_start(struct rt_http_client *http, unsigned broker, const char *path,
                          const char *body) {
    const char *method = !*body ? "GET" : strstr(path, "/config") ? "PUT" : "POST";
    const struct rt_http_client_request request = {.method = method,
                                                   .url =
                                                       broker ? "http://x2:8081" : "http://x1:8081",
                                                   .target = path,
                                                   .body = rt_bytes_of(body),
                                                   .timeout_ms = 40000};
    rt_http_client_start(http, cluster.user_loop, &request);
}

// Returns NULL unless the request has succeeded.
static json_t *answer_take(struct rt_http_client *http, rt_err err) {
    json_t *answer = NULL;
    const int status = err ? 0 : http->response.status;
    cr_assert(!status || status == 200 || status >= 500, "seed %u: %s", run.seed,
              rt_http_response_text(&http->response));
    if (status == 200) cr_assert(!rt_json_parse(rt_buf_bytes(&http->response.body), &answer, NULL));
    rt_http_response_fini(&http->response);
    return answer;
}

// CLIENTS

static void on_registered(struct rt_http_client *http, rt_err err) {
    struct registrant *self = rt_container_of(http, struct registrant, http);
    json_t *answer = answer_take(http, err);
    const json_int_t id = json_integer_value(json_object_get(answer, "id"));
    for (unsigned name = 0; answer && name < NAMES; name++)
        cr_assert(!run.ids[name] || (run.ids[name] == id) == (name == self->name),
                  "seed %u: schema %u has got the id %d, and schema %u has %d", run.seed,
                  self->name, (int)id, name, (int)run.ids[name]);
    if (answer) run.ids[self->name] = id;
    run.answered += answer != NULL;
    json_decref(answer);
    // All clients wake at the same moments, so that their writes meet.
    const uint64_t period_ns = CLIENT_PAUSE_MS * RT_NS_PER_MS;
    rt_timer_after(&self->pause, period_ns - rt_loop_now(cluster.user_loop) % period_ns);
}

// A schema is new, or one that another client has just asked for.
static void on_paused(struct rt_timer *timer) {
    struct registrant *self = rt_container_of(timer, struct registrant, pause);
    char body[128];
    self->is_idle = run.is_ending;
    if (self->is_idle) return;
    run.next_name += chance(2);
    self->name = run.next_name % NAMES;
    snprintf(body, sizeof(body),
             "{\"schema\":\"{\\\"type\\\":\\\"int\\\",\\\"tag\\\":\\\"%u\\\"}\"}", self->name);
    request_start(&self->http, chance(CLUSTER_BROKERS), "/subjects/s/versions", body);
}

static void clients_start(void *unused) {
    (void)unused;
    for (struct registrant *client = run.clients; client < run.clients + CLIENTS; client++) {
        client->http.done = on_registered;
        rt_timer_init(&client->pause, cluster.user_loop, on_paused, "test.client");
        rt_timer_after(&client->pause, 0);
    }
}

// FAULTS

// Waits for the clients' next round, and then for a part of the time that its writes take.
static void writes_await(void) {
    const unsigned before = run.answered;
    for (unsigned ms = 0; ms < 2 * CLIENT_PAUSE_MS && run.answered == before; ms++)
        cluster_pass_ms(1);
    rt_sim_run_for(cluster.world.sim, chance(3000) * (RT_NS_PER_MS / 1000));
}

static void fault_cause(void) {
    struct rt_sim *sim = cluster.world.sim;
    const unsigned broker = chance(CLUSTER_BROKERS), kind = chance(5);
    struct rt_sim_node *node = cluster.brokers[broker].sim_node;
    struct rt_sim_node *meta = cluster.world.service.sim_node;
    writes_await();
    if (kind == 0) {
        cluster_kill(broker);
        cluster_start(broker);
    } else if (kind == 1) {
        cluster_stop(broker);
        cluster_start(broker);
    } else if (kind == 2) {
        rt_sim_crash(meta, RT_SIM_POWER_LOSS);
        rt_sim_start(meta);
    } else {
        rt_sim_cut(sim, meta, node);  // writes arrive, and their answers get lost
        cluster_pass_ms(kind == 3 ? chance(20) : chance(9000));
        rt_sim_reset_connections(sim, meta, node);
        rt_sim_heal_all(sim);
    }
    cluster_pass_ms(chance(2000));
}

// THE END

static void on_read(struct rt_http_client *http, rt_err err) {
    json_t *versions = answer_take(http, err), *version;
    json_int_t stored[NAMES] = {0};
    size_t i;
    cr_assert(versions, "seed %u: the registry does not answer", run.seed);
    json_array_foreach(versions, i, version) {
        const char *text = strstr(rt_json_text_of(version, "schema"), "\"tag\":\"");
        const unsigned long name = strtoul(text + strlen("\"tag\":\""), NULL, 10);
        const json_int_t id = json_integer_value(json_object_get(version, "id"));
        cr_assert(!stored[name] && id == (json_int_t)i + 1 &&
                      json_integer_value(json_object_get(version, "version")) == id,
                  "seed %u: schema %lu is stored twice, or a number is left out", run.seed, name);
        stored[name] = id;
    }
    for (i = 0; i < NAMES; i++)
        cr_assert(!run.ids[i] || run.ids[i] == stored[i], "seed %u: the id %d is lost", run.seed,
                  (int)run.ids[i]);
    json_decref(versions);
    run.has_read = true;
}

static void read_start(void *unused) {
    (void)unused;
    run.reader.done = on_read;
    request_start(&run.reader, chance(CLUSTER_BROKERS), "/schemas", "");
}

Test(sim_registry, an_answered_id_stays_with_its_schema, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(25, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        run = (struct run){.seed = (unsigned)seed};
        cluster_open(seed, flags);
        cluster_run(cluster.user_loop, clients_start, NULL);
        for (unsigned i = 0; i < FAULTS; i++) fault_cause();
        cluster_pass_ms(10000);
        run.is_ending = true;
        for (unsigned i = 0; i < CLIENTS; i++) cluster_await(&run.clients[i].is_idle);
        cr_assert_gt(run.answered, 50, "seed %u: too few were registered", run.seed);
        cluster_run(cluster.user_loop, read_start, NULL);
        cluster_await(&run.has_read);
        cluster_close();
    }
}

// AN OUTAGE

struct query {
    struct rt_http_client http;
    const char *path, *body;
    int status;
    bool is_answered;
};

static void on_answered(struct rt_http_client *http, rt_err err) {
    struct query *self = rt_container_of(http, struct query, http);
    self->status = err ? 0 : http->response.status;
    self->is_answered = true;
    rt_http_response_fini(&http->response);
}

static void query_start(void *argument) {
    struct query *self = argument;
    request_start(&self->http, 0, self->path, self->body);
}

static int status_of(const char *path, const char *body) {
    struct query query = {.http.done = on_answered, .path = path, .body = body};
    cluster_run(cluster.user_loop, query_start, &query);
    cluster_await(&query.is_answered);
    return query.status;
}

Test(sim_registry, without_the_metadata_a_known_id_is_served_and_no_other_is_called_absent) {
    cluster_open(1, flags);
    cr_assert_eq(status_of("/subjects/s/versions", "{\"schema\":\"\\\"int\\\"\"}"), 200);
    cr_assert_eq(status_of("/schemas/ids/2", ""), 404);
    rt_sim_crash(cluster.world.service.sim_node, RT_SIM_KILL);
    cr_assert_eq(status_of("/schemas/ids/2", ""), 500);
    cr_assert_eq(status_of("/subjects/s/versions", "{\"schema\":\"\\\"long\\\"\"}"), 500);
    cr_assert_eq(status_of("/schemas/ids/1", ""), 200);
    rt_sim_start(cluster.world.service.sim_node);
    cluster_pass_ms(20000);
    cr_assert_eq(status_of("/schemas/ids/2", ""), 404);
    cluster_close();
}

// TENANTS

static void versions_register(const char *oldest, unsigned count) {
    char body[128];
    cr_assert_eq(status_of("/config", "{\"compatibility\":\"NONE\"}"), 200);
    for (unsigned i = 0; i < count; i++) {
        snprintf(body, sizeof(body),
                 "{\"schema\":\"{\\\"type\\\":\\\"%s\\\",\\\"tag\\\":\\\"%u\\\"}\"}",
                 i ? "int" : oldest, i);
        cr_assert_eq(status_of("/subjects/s/versions", body), 200);
    }
    cr_assert_eq(status_of("/config", "{\"compatibility\":\"BACKWARD_TRANSITIVE\"}"), 200);
}

// One tenant has a long series of comparisons, which fails at its end, and a crowd of others.
Test(sim_registry, a_tenant_does_not_wait_for_the_comparisons_of_another) {
    enum { VERSIONS = 300, CROWD = 10, HEAD_START_MS = 10 };
    static struct query heavy[1 + CROWD];
    const char *const path = "/namespaces/light/main/subjects/s/versions";
    const char *const body = "{\"schema\":\"\\\"long\\\"\"}";
    cluster_open(1, flags);
    cr_assert_eq(
        cluster_admin(0, "PUT", "/admin/v2/tenants/light", "{\"allowedClusters\":[\"c\"]}"), 204);
    cr_assert_eq(cluster_admin(0, "PUT", "/admin/v2/namespaces/light/main", NULL), 204);
    versions_register("string", VERSIONS);
    for (unsigned i = 0; i <= CROWD; i++) {
        heavy[i] = (struct query){.http.done = on_answered,
                                  .path = i ? "/compatibility/subjects/s/versions"
                                            : "/subjects/s/versions",
                                  .body = body};
        cluster_run(cluster.user_loop, query_start, &heavy[i]);
    }
    cluster_pass_ms(HEAD_START_MS);
    cr_assert_eq(status_of(path, body), 200);
    for (unsigned i = 0; i <= CROWD; i++) cr_assert_not(heavy[i].is_answered);
    for (unsigned i = 0; i <= CROWD; i++) {
        cluster_await(&heavy[i].is_answered);
        cr_assert_eq(heavy[i].status, i ? 200 : 409);
    }
    cluster_close();
}
