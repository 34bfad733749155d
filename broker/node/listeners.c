#include "broker/node/listeners.h"

#include <assert.h>

#include "broker/node/listener_table.h"

// OPENING

void node_listeners_init(struct node_listeners *listeners, struct rt_loop *loop,
                         const struct broker_config *config) {
    listeners->gate = (struct broker_connection_gate){
        .loop = loop,
        .limits = {.max = config->connections_max, .per_ip_max = config->connections_per_ip_max}};
}

static rt_err listener_open(struct node_listeners *listeners, const struct broker_listener *common,
                            const struct broker_listener_kind *kind, const void *settings,
                            struct rt_why *why) {
    assert(listeners->count < NODE_LISTENERS_MAX);
    struct node_listener *item = &listeners->items[listeners->count];
    item->all = listeners;
    item->listener = *common;
    item->listener.kind = kind;
    item->listener.settings = settings;
    item->listener.gate = &listeners->gate;
    broker_listener_meters_open(&item->listener);
    rt_err err = kind->open(&item->listener, why);
    if (err)
        broker_listener_meters_close(&item->listener);
    else
        listeners->count++;
    return err;
}

rt_err node_listeners_open(struct node_listeners *listeners, const struct broker_listener *common,
                           const struct broker_config *config,
                           const struct broker_listener_kind *extra, struct rt_why *why) {
    rt_err err = RT_OK;
    for (size_t row = 0; !err && broker_listener_table[row]; row++) {
        const void *settings = broker_listener_settings_to_open(row, config);
        if (settings)
            err = listener_open(listeners, common, broker_listener_table[row], settings, why);
    }
    return !err && extra ? listener_open(listeners, common, extra, NULL, why) : err;
}

rt_err node_listeners_open_loop(struct node_listeners *listeners, struct broker_service *service,
                                struct rt_why *why) {
    rt_err err = RT_OK;
    for (unsigned i = 0; !err && i < listeners->count; i++) {
        struct broker_listener *listener = &listeners->items[i].listener;
        if (listener->kind->open_loop) err = listener->kind->open_loop(listener, service, why);
    }
    return err;
}

rt_err node_listeners_listen(struct node_listeners *listeners, struct rt_why *why) {
    struct broker_address *next = listeners->addresses;
    for (unsigned i = 0; i < listeners->count; i++) {
        struct broker_listener *listener = &listeners->items[i].listener;
        // A listener that is open only for the sake of another has no ports and no address.
        if (listener->settings && listener->kind->is_enabled &&
            !listener->kind->is_enabled(listener->settings))
            continue;
        struct broker_address address = {0};
        rt_err err = listener->kind->listen(listener, &address, why);
        if (err) return err;
        address.listener = listener->kind->name;
        *next++ = address;
    }
    listeners->are_listening = true;
    return RT_OK;
}

// CLOSING

static void busy_count_down(struct node_listeners *listeners) {
    if (--listeners->busy == 0) rt_defer(listeners->gate.loop, listeners->done);
}

static void on_listener_done(struct rt_task *task) {
    busy_count_down(rt_container_of(task, struct node_listener, done)->all);
}

// Runs `drain` or `close` of all listeners at the same time.
static void listeners_drain_or_close(struct node_listeners *listeners, bool closes,
                                     struct rt_task *done) {
    listeners->done = done;
    listeners->busy = 1;
    for (unsigned i = 0; i < listeners->count; i++) {
        struct node_listener *item = &listeners->items[i];
        const struct broker_listener_kind *kind = item->listener.kind;
        if (!closes && !(kind->drain && listeners->are_listening)) continue;
        listeners->busy++;
        rt_task_init(&item->done, on_listener_done, "broker.listener_step");
        (closes ? kind->close : kind->drain)(&item->listener, &item->done);
    }
    busy_count_down(listeners);
}

void node_listeners_drain(struct node_listeners *listeners, struct rt_task *drained) {
    listeners_drain_or_close(listeners, false, drained);
}

void node_listeners_close(struct node_listeners *listeners, struct rt_task *closed) {
    listeners_drain_or_close(listeners, true, closed);
}

static void next_listener_close_loop(struct rt_task *task) {
    struct node_listeners_walk *walk = rt_container_of(task, struct node_listeners_walk, step);
    while (walk->next < walk->listeners->count) {
        struct broker_listener *listener = &walk->listeners->items[walk->next++].listener;
        if (!listener->kind->close_loop) continue;
        rt_task_init(&walk->step, next_listener_close_loop, "broker.listener_closed");
        return listener->kind->close_loop(listener, walk->service, &walk->step);
    }
    rt_defer(walk->service->loop, walk->closed);
}

void node_listeners_close_loop(struct node_listeners *listeners, struct node_listeners_walk *walk,
                               struct broker_service *service, struct rt_task *closed) {
    *walk =
        (struct node_listeners_walk){.listeners = listeners, .service = service, .closed = closed};
    next_listener_close_loop(&walk->step);
}

void node_listeners_fini(struct node_listeners *listeners) {
    for (unsigned i = 0; i < listeners->count; i++) {
        struct broker_listener *listener = &listeners->items[i].listener;
        listener->kind->destroy(listener);
        broker_listener_meters_close(listener);
    }
    listeners->count = 0;
}
