#include "broker/listeners/amqp/listener.h"

#include "broker/listeners/amqp/backlog/backlogs.h"
#include "broker/listeners/amqp/core/server.h"
#include "broker/listeners/amqp/link/links.h"
#include "broker/listeners/amqp/management/management.h"
#include "broker/listeners/amqp/queue/queues.h"
#include "broker/listeners/amqp/session/devices.h"
#include "broker/listeners/amqp/session/ports.h"
#include "broker/listeners/amqp/session/sessions.h"
#include "broker/listeners/amqp/topology/topology.h"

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

rt_err amqp_listener_open(struct broker_listener *listener, struct rt_why *why) {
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

rt_err amqp_listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                               struct rt_why *why) {
    const struct state *state = listener->state;
    (void)why;
    for (size_t i = 0; i < MODULES; i++) {
        if (modules[i].open) modules[i].open(&state->servers[service->index]);
    }
    state->loops[service->index].open_count = MODULES;
    return RT_OK;
}

rt_err amqp_listener_listen(struct broker_listener *listener, struct broker_address *address,
                            struct rt_why *why) {
    const struct state *state = listener->state;
    for (size_t i = 0; i < MODULES; i++) {
        rt_err err = modules[i].listen ? modules[i].listen(state->servers, address, why) : RT_OK;
        if (err) return err;
    }
    return RT_OK;
}

// DRAINING AND STOPPING

static void round_begin(struct state *state);

static void on_step_reported(struct rt_task *task) {
    struct state *state = rt_container_of(task, struct loop_modules, task)->state;
    if (--state->awaited == 0) round_begin(state);
}

static void on_step_done(struct rt_task *task) {
    const struct state *state = rt_container_of(task, struct loop_modules, task)->state;
    rt_task_init(task, on_step_reported, "amqp.stop");
    rt_post(state->servers->loop, task);
}

static void module_stop_call(struct rt_task *task) {
    const struct loop_modules *loop = rt_container_of(task, struct loop_modules, task);
    const struct module *module = &modules[loop->state->module];
    step_fn *step = loop->state->is_draining ? module->drain : module->stop;
    loop->server->is_stopping = !loop->state->is_draining;
    if (!step || !loop->open_count) return on_step_done(task);
    rt_task_init(task, on_step_done, "amqp.stop");
    step(loop->server, task);
}

// Runs the step of the next module on all loops.
static void round_begin(struct state *state) {
    if (!state->module) return rt_defer(state->servers->loop, state->done);
    state->module--;
    state->awaited = state->count;
    for (unsigned i = 0; i < state->count; i++) {
        rt_task_init(&state->loops[i].task, module_stop_call, "amqp.stop");
        rt_post(state->servers[i].loop, &state->loops[i].task);
    }
}

static void rounds_begin(struct state *state, bool is_draining, struct rt_task *done) {
    state->is_draining = is_draining;
    state->module = MODULES;
    state->done = done;
    round_begin(state);
}

void amqp_listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    rounds_begin(listener->state, true, drained);
}

void amqp_listener_close(struct broker_listener *listener, struct rt_task *closed) {
    rounds_begin(listener->state, false, closed);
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

void amqp_listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                              struct rt_task *closed) {
    const struct state *state = listener->state;
    struct loop_modules *loop = &state->loops[service->index];
    loop->closed = closed;
    rt_task_init(&loop->task, module_close_next, "amqp.close");
    module_close_next(&loop->task);
}

void amqp_listener_destroy(struct broker_listener *listener) {
    struct state *state = listener->state;
    for (size_t i = MODULES; i--;) {
        for (unsigned loop = 0; modules[i].destroy && loop < state->count; loop++)
            modules[i].destroy(&state->servers[loop]);
    }
    rt_free(state->loops);
    rt_free(state->servers);
    rt_free(state);
}
