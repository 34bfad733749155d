#include "tests/sim/service/cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/node/listener_table.h"
#include "broker/node/node_internal.h"

enum { FLAGS_MAX = 32, TIMEOUT_S = 120 };

struct cluster cluster;

// TIME

struct flag_condition {
    struct rt_sim_condition condition;
    const bool *is_done;
};

static bool is_flag_set(struct rt_sim_condition *condition) {
    return *rt_container_of(condition, struct flag_condition, condition)->is_done;
}

void cluster_await(const bool *is_done) {
    struct flag_condition flag = {{is_flag_set}, is_done};
    struct rt_sim *sim = cluster.world.sim;
    cr_assert(rt_sim_run_until(sim, &flag.condition, TIMEOUT_S * RT_NS_PER_S), "seed %u: %s",
              (unsigned)cluster.world.options.seed,
              rt_sim_failed(sim) ? rt_sim_failure(sim) : "a step does not end");
}

void cluster_pass_ms(uint64_t ms) {
    rt_sim_run_for(cluster.world.sim, ms * RT_NS_PER_MS);
    cr_assert(!rt_sim_failed(cluster.world.sim), "%s", rt_sim_failure(cluster.world.sim));
}

uint64_t cluster_now_ms(void) {
    return rt_sim_now(cluster.world.sim) / RT_NS_PER_MS;
}

struct step {
    struct rt_task task;
    void (*body)(void *argument);
    void *argument;
    bool is_done;
};

static void step_run(struct rt_task *task) {
    struct step *step = rt_container_of(task, struct step, task);
    step->body(step->argument);
    step->is_done = true;
}

void cluster_run(struct rt_loop *loop, void (*body)(void *argument), void *argument) {
    struct step step = {.body = body, .argument = argument};
    rt_task_init(&step.task, step_run, "test.step");
    rt_post(loop, &step.task);
    cluster_await(&step.is_done);
}

// BROKERS

static void on_serving(struct broker_node *node) {
    rt_container_of(broker_node_owner(node), struct cluster_broker, owner)->is_serving = true;
}

static void on_failed(struct broker_node *node, rt_err err, const char *what) {
    (void)node;
    rt_sim_fail(cluster.world.sim, "a broker fails: %s: %s", what, rt_err_name(err));
}

static void config_load(struct broker_config *config) {
    const char *flags[FLAGS_MAX] = {"--clusterName=c",
                                    "--metadataStoreUrl=m:2181",
                                    "--numIOThreads=2",
                                    "--metadataStoreSessionTimeoutMillis=6000",
                                    "--managedLedgerMaxEntriesPerLedger=10",
                                    "--managedLedgerMinLedgerRolloverTimeMinutes=0",
                                    "--retentionCheckIntervalInSeconds=1"};
    struct rt_config_source source = {.argv = flags};
    struct rt_config_report report = {0};
    while (flags[source.argc]) source.argc++;
    for (const char *const *flag = cluster.flags; flag && *flag; flag++)
        flags[source.argc++] = *flag;
    *config = (struct broker_config){0};
    cr_assert(!broker_node_config_load(config, &source, &report));
    rt_config_report_fini(&report);
    // Clusters that share a configuration store have their ledgers there, too.
    if (config->configuration_store && *config->configuration_store)
        config->locations.shared = config->locations.ledger_servers = config->configuration_store;
}

static void broker_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct cluster_broker *self = rt_container_of(program, struct cluster_broker, program);
    struct rt_why why = {{0}};
    config_load(&self->config);
    const struct broker_admin_options admin = {
        .listen = "tcp://0.0.0.0:8080", .host = self->host, .version = "simulated"};
    cr_assert(!broker_admin_open(rt_machine_loop(machine, 0), &admin, &self->admin, &why));
    const struct broker_node_options options = {.listen = "tcp://0.0.0.0:6650",
                                                .host = self->host,
                                                .version = "simulated",
                                                .config = &self->config,
                                                .founds = true,
                                                .serving = on_serving,
                                                .failed = on_failed,
                                                .owner = &self->owner,
                                                .admin = self->admin};
    cr_assert(!broker_node_open(machine, &options, &self->node, &why), "%s", why.text);
}

void cluster_start(unsigned broker) {
    struct cluster_broker *self = &cluster.brokers[broker];
    if (!self->sim_node) {
        self->program.boot = broker_boot;
        self->owner.name = "test";
        snprintf(self->host, sizeof(self->host), "x%u", broker + 1);
        self->sim_node =
            rt_sim_node_add(cluster.world.sim, self->host, CLUSTER_LOOPS, &self->program);
    }
    rt_sim_start(self->sim_node);
    cluster_await(&self->is_serving);
}

void cluster_kill(unsigned broker) {
    rt_sim_crash(cluster.brokers[broker].sim_node, RT_SIM_KILL);
    cluster.brokers[broker].is_serving = false;
}

static void on_stopped(struct rt_task *task) {
    rt_container_of(task, struct cluster_broker, task)->is_stopped = true;
}

static void broker_stop(void *argument) {
    struct cluster_broker *self = argument;
    rt_task_init(&self->task, on_stopped, "test.stopped");
    broker_node_close(self->node, &self->task);
}

void cluster_close_broker(unsigned broker) {
    struct cluster_broker *self = &cluster.brokers[broker];
    self->is_stopped = false;
    cluster_run(cluster_service(broker, 0)->loop, broker_stop, self);
    cluster_await(&self->is_stopped);
}

void cluster_stop(unsigned broker) {
    cluster_close_broker(broker);
    cluster_kill(broker);
}

struct broker_service *cluster_service(unsigned broker, unsigned loop) {
    cr_assert(cluster.brokers[broker].is_serving);
    return cluster.brokers[broker].node->services[loop];
}

struct broker_topic *cluster_topic(unsigned broker, const char *name) {
    for (unsigned loop = 0; cluster.brokers[broker].is_serving && loop < CLUSTER_LOOPS; loop++) {
        struct broker_topic *topic =
            broker_topic_find(cluster_service(broker, loop)->topics, rt_bytes_of(name));
        if (topic && topic->state == BROKER_TOPIC_READY) return topic;
    }
    return NULL;
}

unsigned cluster_owner(const char *name) {
    unsigned owner = cluster_topic(0, name) ? 0 : 1;
    cr_assert(cluster_topic(owner, name), "no broker has %s", name);
    return owner;
}

// THE CLUSTER

static void user_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    cluster.user_loop = rt_machine_loop(machine, 0);
}

static void on_log_line(const char *text) {
    if (cluster.sought && strstr(text, cluster.sought)) cluster.sought_count++;
}

void cluster_open(uint64_t seed, const char *const *flags) {
    struct world *world = &cluster.world;
    memset(&cluster, 0, sizeof(cluster));
    cluster.flags = flags;
    world->options = (struct world_options){.seed = seed, .is_calm = true};
    world->sim =
        rt_sim_new(&(struct rt_sim_options){.seed = seed,
                                            .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL,
                                            .on_log_line = on_log_line});
    world_service_init(world);
    cr_assert(world_found(world));
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) {
        world_bookie_init(world, i);
        rt_sim_start(world->sim_nodes[i]);
    }
    cluster.user.boot = user_boot;
    cluster.user_node = rt_sim_node_add(world->sim, "user", 1, &cluster.user);
    rt_sim_start(cluster.user_node);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    cluster_pass_ms(2000);
}

void cluster_close(void) {
    for (unsigned i = 0; i < CLUSTER_BROKERS_MAX; i++) {
        if (cluster.brokers[i].is_serving) cluster_stop(i);
    }
    rt_sim_free(cluster.world.sim);
}

// HTTP

static void http_open(struct rt_conn *conn) {
    rt_conn_send(conn, rt_bytes_of(rt_container_of(conn, struct cluster_http, conn)->request));
}

static void http_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct cluster_http *http = rt_container_of(conn, struct cluster_http, conn);
    size_t room = sizeof(http->received) - 1 - http->received_size;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size < room ? frame->size : room);
    if (bytes.size) memcpy(http->received + http->received_size, bytes.data, bytes.size);
    http->received_size += bytes.size;
    http->is_answered = strstr(http->received, "\r\n\r\n") != NULL;
}

static void http_closed(struct rt_conn *conn, rt_err why) {
    (void)why;
    rt_container_of(conn, struct cluster_http, conn)->is_closed = true;
}

static void http_dial(void *argument) {
    static const struct rt_conn_events events = {.name = "test.http",
                                                 .on_open = http_open,
                                                 .on_frame = http_frame,
                                                 .on_closed = http_closed};
    static const struct rt_stream_options streams = {.framing = RT_FRAMES_RAW};
    struct cluster_http *http = argument;
    rt_conn_dial(&http->conn, cluster.user_loop, http->broker ? "tcp://x2:8080" : "tcp://x1:8080",
                 &events, &streams);
}

int cluster_http_send(struct cluster_http *http) {
    cluster_run(cluster.user_loop, http_dial, http);
    cluster_await(&http->is_answered);
    return (int)strtol(http->received + strlen("HTTP/1.1 "), NULL, 10);
}

int cluster_admin(unsigned broker, const char *method, const char *path, const char *body) {
    struct cluster_http http = {.broker = broker};
    snprintf(http.request, sizeof(http.request),
             "%s %s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n%s%s%s"
             "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
             method, path, cluster.token ? "Authorization: Bearer " : "",
             cluster.token ? cluster.token : "", cluster.token ? "\r\n" : "",
             body ? strlen(body) : 0, body ? body : "");
    int status = cluster_http_send(&http);
    cluster_await(&http.is_closed);
    return status;
}
