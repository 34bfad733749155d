#include "broker/mqtt_front/host.h"

#include "broker/auth/auth.h"
#include "broker/auth/tables/user_mirror.h"
#include "broker/listeners/mqtt/listener.h"
#include "broker/mqtt_front/brokers.h"
#include "broker/mqtt_front/rules_mirror.h"
#include "broker/mqtt_front/web.h"
#include "broker/service/identity/logins.h"
#include "broker/service/listener_internal.h"

struct host_loop {
    struct mqtt_host *host;
    struct mqtt_server *server;
    struct mqtt_brokers brokers;
    struct mqtt_rules_mirror mirrors[BROKER_ENDPOINTS_MAX];  // one for each namespace
    size_t mirror_count;
    struct rt_task start, step;
};

struct mqtt_host {
    struct rt_machine *machine;
    const struct mqtt_host_config *config;
    struct broker_auth *auth;
    struct broker_connection_gate gate;
    struct broker_listener listener;
    struct mqtt_server *servers;
    struct host_loop *loops;
    unsigned open_loops;
    struct broker_net *net;
    struct mqtt_host_web web;
    struct broker_user_mirror users;
    struct broker_remote_call users_call;
    struct rt_task step, *closed;
};

// THE USERS, which the first loop copies

static bool has_loaded_users(const struct mqtt_host *host) {
    return *broker_tables_generation(broker_auth_tables(host->auth)) > 0;
}

static void on_users_query_answered(struct broker_remote_call *call,
                                    const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct mqtt_host *host = rt_container_of(call, struct mqtt_host, users_call);
    if (!refusal) return broker_user_mirror_answer(&host->users, RT_OK, NULL, answer);
    broker_user_mirror_answer(&host->users, RT_EUNREACHABLE, refusal->why, answer);
}

static void users_query(struct broker_user_mirror *users, const char *query) {
    struct mqtt_host *host = rt_container_of(users, struct mqtt_host, users);
    const struct mqtt_caller *caller = &host->loops[0].brokers.caller;
    host->users_call = (struct broker_remote_call){.handler = BROKER_USER_MIRROR_HANDLER,
                                                   .bytes = rt_bytes_of(query),
                                                   .done = on_users_query_answered};
    caller->start(caller, 0, &host->users_call);
}

static void users_cancel(struct broker_user_mirror *users) {
    struct mqtt_host *host = rt_container_of(users, struct mqtt_host, users);
    host->loops[0].brokers.caller.abandon(&host->users_call);
    broker_user_mirror_answer(users, RT_ECANCELED, "", RT_BYTES(NULL, 0));
}

// CLOSING. The steps appear in reverse order.

static struct rt_task *close_task_init(struct rt_task *task, void (*run)(struct rt_task *)) {
    rt_task_init(task, run, "mqtt.host_close");
    return task;
}

static void host_free(struct rt_task *task) {
    struct mqtt_host *host = rt_container_of(task, struct mqtt_host, step);
    rt_defer(host->gate.loop, host->closed);
    broker_listener_meters_close(&host->listener);
    broker_auth_close(host->auth);
    broker_net_free(host->net);
    rt_free(host->servers);
    rt_free(host->loops);
    rt_free(host);
}

static void auth_stop(struct rt_task *task) {
    struct mqtt_host *host = rt_container_of(task, struct mqtt_host, step);
    broker_auth_stop(host->auth, close_task_init(&host->step, host_free));
}

static void web_close(struct rt_task *task) {
    struct mqtt_host *host = rt_container_of(task, struct mqtt_host, step);
    mqtt_host_web_close(&host->web, close_task_init(task, auth_stop));
}

static void on_loop_closed(struct rt_task *task) {
    struct mqtt_host *host = rt_container_of(task, struct host_loop, step)->host;
    if (--host->open_loops) return;
    broker_connection_gate_close(&host->gate, close_task_init(&host->step, web_close));
}

static void loop_report_closed(struct rt_task *task) {
    struct host_loop *loop = rt_container_of(task, struct host_loop, step);
    rt_post(loop->host->gate.loop, close_task_init(task, on_loop_closed));
}

static void loop_close_brokers(struct rt_task *task) {
    struct host_loop *loop = rt_container_of(task, struct host_loop, step);
    mqtt_brokers_close(&loop->brokers, close_task_init(task, loop_report_closed));
}

static void loop_close_gateway(struct rt_task *task) {
    struct host_loop *loop = rt_container_of(task, struct host_loop, step);
    for (size_t i = 0; i < loop->mirror_count; i++) mqtt_rules_mirror_stop(&loop->mirrors[i]);
    mqtt_front_close(loop->server);
    broker_logins_close(loop->server->logins, close_task_init(task, loop_close_brokers));
}

static void loops_close(struct rt_task *task) {
    struct mqtt_host *host = rt_container_of(task, struct mqtt_host, step);
    for (unsigned i = 0; i < host->machine->loop_count; i++)
        rt_post(host->servers[i].loop, close_task_init(&host->loops[i].step, loop_close_gateway));
}

static void users_stop(struct rt_task *task) {
    struct mqtt_host *host = rt_container_of(task, struct mqtt_host, step);
    broker_user_mirror_stop(&host->users, close_task_init(task, loops_close));
}

void mqtt_host_close(struct mqtt_host *host, struct rt_task *closed) {
    host->closed = closed;
    broker_net_drain(host->net, close_task_init(&host->step, users_stop));
}

// STARTING

static void loop_start(struct rt_task *task) {
    struct host_loop *loop = rt_container_of(task, struct host_loop, start);
    const struct mqtt_endpoints *endpoints = loop->server->endpoints;
    mqtt_brokers_open(&loop->brokers, loop->server->loop, loop->host->config);
    loop->server->logins = broker_logins_open(loop->server->loop, loop->server->auth);
    mqtt_front_open(loop->server, &loop->brokers.caller);
    for (size_t i = 0; i < endpoints->count; i++) {
        if (mqtt_endpoints_first_of_namespace(endpoints, i) < i) continue;
        mqtt_rules_mirror_start(&loop->mirrors[loop->mirror_count++], loop->server,
                                &loop->brokers.caller, endpoints->items[i].space);
    }
}

// No connection reaches a loop before it has started: connections are posted after `start`, and the
// first loop starts at once.
static void loops_start(struct mqtt_host *host) {
    const unsigned count = host->open_loops = host->machine->loop_count;
    host->servers = rt_alloc_zero(count, sizeof(*host->servers));
    host->loops = rt_alloc_zero(count, sizeof(*host->loops));
    for (unsigned i = 0; i < count; i++) {
        host->servers[i] = (struct mqtt_server){.loop = host->machine->loops[i],
                                                .listener = &host->listener,
                                                .settings = host->config->settings,
                                                .config = &host->config->shared,
                                                .auth = host->auth,
                                                .endpoints = &host->config->endpoints,
                                                .all = host->servers,
                                                .index = i,
                                                .count = count};
        host->loops[i].host = host;
        host->loops[i].server = &host->servers[i];
        rt_task_init(&host->loops[i].start, loop_start, "mqtt.host_start");
    }
    host->net = mqtt_front_net_new(host->servers);
    for (unsigned i = 1; i < count; i++) rt_post(host->servers[i].loop, &host->loops[i].start);
    loop_start(&host->loops[0].start);
    host->users = (struct broker_user_mirror){.ask = users_query, .cancel = users_cancel};
    if (broker_auth_takes_passwords(host->auth))
        broker_user_mirror_start(&host->users, broker_auth_tables(host->auth));
}

// Returns why the gateway is not ready, or NULL. A later outage of the brokers does not count, or
// load balancers would cut all devices off.
static const char *not_ready_reason(struct mqtt_host_web *web) {
    const struct mqtt_host *host = rt_container_of(web, struct mqtt_host, web);
    if (host->closed) return "The front is stopping";
    for (size_t i = 0; i < host->loops[0].mirror_count; i++) {
        if (!host->loops[0].mirrors[i].has_rules)
            return "The front has not got its rules from the brokers yet; its log says why";
    }
    if (broker_auth_takes_passwords(host->auth) && !has_loaded_users(host))
        return "The front has not got the users from the brokers yet; its log says why";
    return NULL;
}

rt_err mqtt_host_listen(struct mqtt_host *host, const char *name, struct broker_address *address,
                        struct rt_why *why) {
    broker_listener_meters_open(&host->listener);
    if (!broker_auth_takes_passwords(host->auth))
        broker_tables_start_empty(broker_auth_tables(host->auth));
    broker_auth_start(host->auth);
    loops_start(host);
    host->web = (struct mqtt_host_web){.server = host->servers, .unreadiness = not_ready_reason};
    const struct mqtt_endpoints *endpoints = &host->config->endpoints;
    rt_err err =
        broker_net_listen(host->net, endpoints->items, endpoints->count, name, address, why);
    return err ? err : mqtt_host_web_listen(&host->web, why);
}

uint16_t mqtt_host_web_port(const struct mqtt_host *host) {
    return host->web.http ? rt_http_server_port(host->web.http) : 0;
}

rt_err mqtt_host_open(struct rt_machine *machine, const struct mqtt_host_config *config,
                      struct mqtt_host **opened, struct rt_why *why) {
    const struct broker_config *shared = &config->shared;
    struct broker_auth *auth = NULL;
    rt_err err = broker_auth_open(machine, shared, &auth, why);
    if (err) return err;
    struct mqtt_host *host = *opened = RT_NEW(struct mqtt_host);
    host->machine = machine;
    host->config = config;
    host->auth = auth;
    host->gate = (struct broker_connection_gate){
        .loop = machine->loops[0],
        .limits = {.max = shared->connections_max, .per_ip_max = shared->connections_per_ip_max}};
    host->listener = (struct broker_listener){.kind = &broker_mqtt_listener,
                                              .settings = config->settings,
                                              .bind_address = shared->bind_address,
                                              .tls = &config->tls,
                                              .gate = &host->gate};
    return RT_OK;
}
