// AMQP's entry in the table of listeners: its keys of broker.conf, and its start and stop.
#include "broker/listeners/amqp/listener.h"

#include "broker/listeners/amqp/backlog/backlogs.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/core/queue_events.h"
#include "broker/listeners/amqp/core/server.h"
#include "broker/listeners/amqp/link/links.h"
#include "broker/listeners/amqp/management/management.h"
#include "broker/listeners/amqp/queue/queues.h"
#include "broker/listeners/amqp/session/devices.h"
#include "broker/listeners/amqp/session/ports.h"
#include "broker/listeners/amqp/session/sessions.h"
#include "broker/listeners/amqp/topology/topology.h"
#include "broker/service/listener_keys.h"
#include "runtime/text/comma_list.h"

#define SETTINGS struct amqp_settings

static const struct rt_option keys[] = {
    // CONNECTIONS
    {TEXT("amqpListeners", listeners, "",
          "Ports for AMQP 0-9-1 clients, with commas: amqp://HOST:PORT or amqps://HOST:PORT. An "
          "empty host is bindAddress.")},
    {NUMBER("amqpMaxNoOfChannels", channels_max, "2047", 1, UINT16_MAX,
            "Most channels of an AMQP connection.")},
    {BYTES("amqpMaxFrameSize", frame_bytes_max, "128K", 4096, 16 << 20,
           "Largest AMQP frame. A larger message takes several frames.")},
    {BYTES("geminga.amqpMaxMessageBytes", body_bytes_max, "16M", 1, 64 << 20,
           "Largest body of an AMQP message. geminga.maxEntrySize limits it, too.")},
    {NUMBER("amqpHeartBeat", heartbeat_s, "60", 0, UINT16_MAX,
            "The heartbeat in seconds that AMQP clients are offered. The client decides.")},
    {TEXT("geminga.amqpProduct", product, "RabbitMQ",
          "The product that AMQP clients are told. Celery chooses its kind of prefetch by it.")},
    {TEXT("geminga.amqpVersion", version, "4.2.0",
          "The version that AMQP clients are told. Some choose RabbitMQ's features by it.")},
    {NUMBER("geminga.amqpMaxConsumersPerConnection", consumers_max, "65536", 1, INT32_MAX,
            "Most consumers of an AMQP connection.")},
    {MILLISECONDS("geminga.amqpHandshakeTimeoutMs", handshake_ms, "10000", 1,
                  "An AMQP client has to log in and open a vhost within this time.")},
    {MILLISECONDS("geminga.amqpConsumerTimeoutMs", consumer_timeout_ms, "1800000", 0,
                  "An AMQP channel is closed if a delivery stays unacknowledged for this time, "
                  "unless x-consumer-timeout gives another. 0: no limit.")},
    {MILLISECONDS(
        "geminga.amqpDeadlockTimeoutMs", deadlock_ms, "10000", 0,
        "If an AMQP connection holds messages of a queue in memory and is blocked for this time, "
        "its publishes are refused so that its acknowledgements can be read.")},
    {BYTES(
        "geminga.amqpBufferBytes", buffer_bytes, "256M", 1 << 20, INT64_MAX,
        "Memory for the messages that all AMQP clients are publishing. Publishers are slowed when "
        "it runs short.")},
    {BYTES("geminga.amqpMaxPendingPublishBytes", publish_bytes_max, "8M", 1024, 1 << 30,
           "Publishes of an AMQP connection wait while this much is not stored yet.")},
    {BYTES("geminga.amqpMaxTransactionBytes", transaction_bytes_max, "64M", 1024, INT64_MAX,
           "Most uncommitted bytes in the transactions of an AMQP connection.")},

    // VHOSTS AND THEIR RECORDS
    {TEXT("amqpTenant", tenant, "public", "The tenant of AMQP vhosts that name none.")},
    {TEXT("geminga.amqpVhosts", vhosts, "",
          "Namespaces of AMQP vhosts with other names, with commas: VHOST=TENANT/NAMESPACE.")},

    // QUEUES
    // The grace time has to end before links give up their requests.
    {NUMBER("geminga.amqpGraceMs", grace_ms, "2000", AMQP_GRACE_MS_MIN, 20000,
            "How long an AMQP queue keeps the messages and places of its consumers after a move or "
            "a broken link. After a crash it delivers nothing for this time."),
     .unit_ns = RT_NS_PER_MS},
    {MILLISECONDS("geminga.amqpTtlAllowanceMs", ttl_allowance_ms, "2000", 1,
                  "Storing and reading an AMQP message may take this long without making it expire "
                  "for a consumer that was waiting for it.")},
    {BYTES("geminga.amqpMaxMemoryQueueBytes", memory_queue_bytes_max, "16G", 1024, INT64_MAX,
           "Size of an exclusive or temporary AMQP queue, in memory and in storage, at which its "
           "publishers have to wait.")},
    {BYTES("geminga.amqpMemoryQueuesBytes", memory_queues_bytes, "256M", 1024, INT64_MAX,
           "Memory for the messages of all exclusive and temporary AMQP queues of a broker. What "
           "does not fit goes to storage.")},

    // MANAGEMENT
    {NUMBER("amqpAdminPort", management_port, "-1", -1, UINT16_MAX,
            "Port of RabbitMQ's management API, such as 15672. It needs amqpListeners. 0 takes a "
            "free port, -1 none.")},
    {NUMBER("geminga.amqpAdminPortTls", management_port_tls, "-1", -1, UINT16_MAX,
            "Port of RabbitMQ's management API with TLS, such as 15671.")},
    {MILLISECONDS("geminga.amqpStatisticsIntervalMs", sample_ms, "5000", 100,
                  "Interval of the rates and metrics of AMQP queues and exchanges.")},
    {NUMBER("geminga.amqpMaxMeteredObjects", metered_max, "10000", 0, INT32_MAX,
            "Most AMQP queues and exchanges of a broker that have metrics of their own.")},
};

static bool settings_have_ports(const struct amqp_settings *settings) {
    const char *list = settings->listeners;
    return list && rt_comma_list_next(&list).size;
}

static bool settings_are_enabled(const void *values) {
    const struct amqp_settings *settings = values;
    return settings_have_ports(settings) || settings->management_port >= 0;
}

static rt_err settings_check(const struct broker_config *config, const void *values,
                             struct rt_why *why) {
    const struct amqp_settings *settings = values;
    if (!settings_have_ports(settings))
        return rt_why_set(
            why, RT_EINVAL,
            "amqpAdminPort needs amqpListeners, and --amqp-management-port needs --amqp-port");
    if (strlen(settings->product) > AMQP_NAME_MAX || strlen(settings->version) > AMQP_NAME_MAX)
        return rt_why_set(why, RT_EINVAL,
                          "geminga.amqpProduct and geminga.amqpVersion may have %d bytes",
                          AMQP_NAME_MAX);
    rt_err err = amqp_ports_check(config, settings, why);
    if (!err) err = amqp_management_check(config, settings, why);
    return err ? err : amqp_vhost_settings_check(settings, why);
}

// MODULES

// A step of the broker's stop. It runs on the server's loop, and defers `done` there.
typedef void step_fn(struct amqp_server *server, struct rt_task *done);

// The state that a folder has on each loop. Any function may be NULL. A loop that never opened
// gets only `destroy`.
struct module {
    void (*open)(struct amqp_server *server);
    // Opens ports, on the first loop only. `address` is for the ports of AMQP itself.
    rt_err (*listen)(struct amqp_server *server, struct broker_address *address,
                     struct rt_why *why);
    // Runs while the topics still work. One module has drained on all loops before the next begins.
    step_fn *drain;
    // Runs after the topics are closed; `drain` may have been skipped. One module has stopped on
    // all loops before the next begins, so posts between loops still find the state of every
    // module.
    step_fn *stop;
    // Frees the loop's state. Other loops may have closed already.
    step_fn *close;
    // Runs on the first loop for each server, when all loops have closed.
    void (*destroy)(struct amqp_server *server);
};

// Modules open and listen in this order. The other steps take the opposite order.
static const struct module modules[] = {
    // VHOSTS AND THEIR RECORDS
    {.open = amqp_topology_open, .stop = amqp_topology_stop, .close = amqp_topology_close},

    // LINKS
    {.open = amqp_links_open, .close = amqp_links_close, .destroy = amqp_links_free},

    // BACKLOGS
    {.open = amqp_backlogs_open, .close = amqp_backlogs_close},
    {.open = amqp_queue_searches_open},

    // QUEUES
    {.open = amqp_queues_open,
     .drain = amqp_queues_drain,
     .stop = amqp_queues_stop,
     .close = amqp_queues_close,
     .destroy = amqp_queues_free},

    // CONNECTIONS
    {.open = amqp_sessions_open,
     .listen = amqp_ports_listen,
     .drain = amqp_ports_drain,
     .stop = amqp_ports_stop,
     .close = amqp_sessions_close,
     .destroy = amqp_ports_free},

    // MESSAGES OF MQTT
    {.open = amqp_devices_open, .stop = amqp_devices_stop, .destroy = amqp_devices_free},

    // MANAGEMENT
    {.open = amqp_management_open,
     .listen = amqp_management_listen,
     .stop = amqp_management_stop,
     .close = amqp_management_close,
     .destroy = amqp_management_destroy},

    // Links stop first, so that no other module waits for the answer of a queue.
    {.stop = amqp_links_stop},
};
enum { MODULES = sizeof(modules) / sizeof(modules[0]) };

struct loop_modules {
    struct state *state;
    struct amqp_server *server;
    size_t open_count;
    struct rt_task task, *closed;
};

struct state {
    struct amqp_server *servers;
    struct loop_modules *loops;
    unsigned count;

    // The drain or stop that is under way.
    bool is_draining;
    size_t module;
    unsigned awaited;  // loops
    struct rt_task *done;
};

// OPENING

static rt_err listener_open(struct broker_listener *listener, struct rt_why *why) {
    const struct broker_service *first = listener->service;
    struct state *state = listener->state = RT_NEW(struct state);
    (void)why;
    state->count = first->count;
    state->servers = rt_alloc_zero(first->count, sizeof(*state->servers));
    state->loops = rt_alloc_zero(first->count, sizeof(*state->loops));
    for (unsigned i = 0; i < first->count; i++) {
        state->servers[i] = (struct amqp_server){.loop = first->all[i]->loop,
                                                 .service = first->all[i],
                                                 .listener = listener,
                                                 .settings = listener->settings,
                                                 .all = state->servers};
        state->loops[i] = (struct loop_modules){.state = state, .server = &state->servers[i]};
    }
    return RT_OK;
}

static rt_err listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                                 struct rt_why *why) {
    const struct state *state = listener->state;
    (void)why;
    for (size_t i = 0; i < MODULES; i++) {
        if (modules[i].open) modules[i].open(&state->servers[service->index]);
    }
    state->loops[service->index].open_count = MODULES;
    return RT_OK;
}

static rt_err listener_listen(struct broker_listener *listener, struct broker_address *address,
                              struct rt_why *why) {
    const struct state *state = listener->state;
    for (size_t i = 0; i < MODULES; i++) {
        rt_err err = modules[i].listen ? modules[i].listen(state->servers, address, why) : RT_OK;
        if (err) return err;
    }
    return RT_OK;
}

// DRAINING AND STOPPING

static void next_module_stop_on_all_loops(struct state *state);

static void on_loop_reported_stopped(struct rt_task *task) {
    struct state *state = rt_container_of(task, struct loop_modules, task)->state;
    if (--state->awaited == 0) next_module_stop_on_all_loops(state);
}

static void on_module_step_done(struct rt_task *task) {
    const struct state *state = rt_container_of(task, struct loop_modules, task)->state;
    rt_task_init(task, on_loop_reported_stopped, "amqp.stop");
    rt_post(state->servers->loop, task);
}

static void module_stop_call(struct rt_task *task) {
    const struct loop_modules *loop = rt_container_of(task, struct loop_modules, task);
    const struct module *module = &modules[loop->state->module];
    step_fn *step = loop->state->is_draining ? module->drain : module->stop;
    loop->server->is_stopping = !loop->state->is_draining;
    if (!step || !loop->open_count) return on_module_step_done(task);
    rt_task_init(task, on_module_step_done, "amqp.stop");
    step(loop->server, task);
}

// Runs the step of the next module on all loops.
static void next_module_stop_on_all_loops(struct state *state) {
    if (!state->module) return rt_defer(state->servers->loop, state->done);
    state->module--;
    state->awaited = state->count;
    for (unsigned i = 0; i < state->count; i++) {
        rt_task_init(&state->loops[i].task, module_stop_call, "amqp.stop");
        rt_post(state->servers[i].loop, &state->loops[i].task);
    }
}

static void modules_drain_or_stop(struct state *state, bool is_draining, struct rt_task *done) {
    state->is_draining = is_draining;
    state->module = MODULES;
    state->done = done;
    next_module_stop_on_all_loops(state);
}

static void listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    modules_drain_or_stop(listener->state, true, drained);
}

static void listener_close(struct broker_listener *listener, struct rt_task *closed) {
    modules_drain_or_stop(listener->state, false, closed);
}

// CLOSING

static void module_close_next(struct rt_task *task) {
    struct loop_modules *loop = rt_container_of(task, struct loop_modules, task);
    while (loop->open_count) {
        const struct module *module = &modules[--loop->open_count];
        if (module->close) return module->close(loop->server, task);
    }
    rt_defer(loop->server->loop, loop->closed);
}

static void listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                                struct rt_task *closed) {
    const struct state *state = listener->state;
    struct loop_modules *loop = &state->loops[service->index];
    loop->closed = closed;
    rt_task_init(&loop->task, module_close_next, "amqp.close");
    module_close_next(&loop->task);
}

static void listener_destroy(struct broker_listener *listener) {
    struct state *state = listener->state;
    for (size_t i = MODULES; i--;) {
        for (unsigned loop = 0; modules[i].destroy && loop < state->count; loop++)
            modules[i].destroy(&state->servers[loop]);
    }
    rt_free(state->loops);
    rt_free(state->servers);
    rt_free(state);
}

const struct broker_listener_kind broker_amqp_listener = {
    .name = AMQP_LISTENER,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .settings_size = sizeof(struct amqp_settings),
    .statistics = amqp_statistics,
    .statistic_count = AMQP_STATISTICS,
    .is_enabled = settings_are_enabled,
    .check = settings_check,
    .open = listener_open,
    .open_loop = listener_open_loop,
    .listen = listener_listen,
    .drain = listener_drain,
    .close = listener_close,
    .close_loop = listener_close_loop,
    .destroy = listener_destroy};
