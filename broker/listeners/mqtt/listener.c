#include "broker/listeners/mqtt/listener.h"

#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/front/front.h"
#include "broker/listeners/mqtt/front/in_broker.h"
#include "broker/listeners/mqtt/link/rules_source.h"
#include "broker/listeners/mqtt/operating/operating.h"
#include "broker/listeners/mqtt/shard/module.h"

// The state that a folder has on each loop. Any function may be NULL.
struct module {
    void (*open)(struct mqtt_server *server);
    // Runs on the server's loop after the topics have closed, and defers `closed` there.
    void (*close)(struct mqtt_server *server, struct rt_task *closed);
    // Runs on the first loop when all loops have closed, also for a loop that never opened.
    void (*destroy)(struct mqtt_server *server);
};

// Modules open in this order, and close one after the other in the opposite order.
static const struct module modules[] = {
    // LINKS
    {.open = mqtt_rules_source_open, .close = mqtt_rules_source_close},

    // FEEDS
    {.open = mqtt_feeds_open_loop},

    // SHARDS
    {.open = mqtt_shard_module_open,
     .close = mqtt_shard_module_close,
     .destroy = mqtt_shard_module_destroy},

    // OPERATORS
    {.open = mqtt_operating_open, .close = mqtt_operating_close},

    // FRONT
    {.open = mqtt_front_open_in_broker, .close = mqtt_front_close_in_broker},
};
enum { MODULES = sizeof(modules) / sizeof(modules[0]) };

struct loop_modules {
    struct mqtt_server *server;
    size_t open_count;
    struct rt_task close_next, *closed;
};

struct state {
    struct rt_arena arena;
    struct mqtt_endpoints endpoints;
    struct mqtt_server *servers;
    struct loop_modules *loops;
    struct broker_net *net;
};

static void state_free(struct state *state) {
    rt_arena_fini(&state->arena);
    rt_free(state);
}

rt_err mqtt_listener_open(struct broker_listener *listener, struct rt_why *why) {
    const struct broker_service *first = listener->service;
    struct state *state = RT_NEW(struct state);
    rt_err err = mqtt_endpoints_parse(listener->settings, &state->arena, &state->endpoints, why);
    if (err) {
        state_free(state);
        return err;
    }
    state->servers = rt_arena_zero(&state->arena, first->count, sizeof(*state->servers));
    state->loops = rt_arena_zero(&state->arena, first->count, sizeof(*state->loops));
    for (unsigned i = 0; i < first->count; i++) {
        struct broker_service *service = first->all[i];
        state->servers[i] = (struct mqtt_server){.loop = service->loop,
                                                 .service = service,
                                                 .listener = listener,
                                                 .settings = listener->settings,
                                                 .config = service->config,
                                                 .auth = service->auth,
                                                 .logins = service->logins,
                                                 .endpoints = &state->endpoints,
                                                 .all = state->servers,
                                                 .index = i,
                                                 .count = first->count,
                                                 .opened_ns = rt_loop_now(first->loop)};
        state->loops[i].server = &state->servers[i];
    }
    state->net = mqtt_front_net_new(state->servers);
    listener->state = state;
    return RT_OK;
}

rt_err mqtt_listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                               struct rt_why *why) {
    const struct state *state = listener->state;
    (void)why;
    for (size_t i = 0; i < MODULES; i++) {
        if (modules[i].open) modules[i].open(&state->servers[service->index]);
    }
    state->loops[service->index].open_count = MODULES;
    return RT_OK;
}

rt_err mqtt_listener_listen(struct broker_listener *listener, struct broker_address *address,
                            struct rt_why *why) {
    const struct state *state = listener->state;
    return broker_net_listen(state->net, state->endpoints.items, state->endpoints.count,
                             listener->service->host, address, why);
}

void mqtt_listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    const struct state *state = listener->state;
    broker_net_drain(state->net, drained);
}

void mqtt_listener_close(struct broker_listener *listener, struct rt_task *closed) {
    const struct state *state = listener->state;
    broker_net_close(state->net, closed);
}

static void module_close_next(struct rt_task *task) {
    struct loop_modules *loop = rt_container_of(task, struct loop_modules, close_next);
    while (loop->open_count) {
        const struct module *module = &modules[--loop->open_count];
        if (module->close) return module->close(loop->server, task);
    }
    rt_defer(loop->server->loop, loop->closed);
}

void mqtt_listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                              struct rt_task *closed) {
    const struct state *state = listener->state;
    struct loop_modules *loop = &state->loops[service->index];
    loop->closed = closed;
    rt_task_init(&loop->close_next, module_close_next, "mqtt.close");
    module_close_next(&loop->close_next);
}

void mqtt_listener_destroy(struct broker_listener *listener) {
    struct state *state = listener->state;
    for (size_t i = MODULES; i--;) {
        for (unsigned loop = 0; modules[i].destroy && loop < state->servers->count; loop++)
            modules[i].destroy(&state->servers[loop]);
    }
    broker_net_free(state->net);
    state_free(state);
}
