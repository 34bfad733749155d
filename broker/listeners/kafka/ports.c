#include "broker/listeners/kafka/ports.h"

#include <assert.h>

#include "broker/config/config.h"
#include "broker/listeners/kafka/core/serving.h"
#include "broker/listeners/kafka/modules.h"
#include "runtime/address.h"

enum { DRAIN_MS = 2000, STOP_POLL_MS = 5, LOG_LINES_A_SECOND = 5 };

struct port {
    struct rt_listener socket;
    struct kafka_endpoint endpoint;
    struct ports *all;
};

// Ends the connections of one loop, on that loop.
struct stopper {
    struct rt_task travel;
    struct rt_timer poll;
    struct ports *all;
    struct kafka_server *server;
    bool drains;
    uint64_t drain_end_ns;
};

struct ports {
    struct broker_listener *listener;
    struct kafka_server *servers;
    struct stopper *stoppers;
    struct port items[KAFKA_ENDPOINTS_MAX];
    size_t count;
    struct rt_arena arena;
    const char *advertised;
    size_t awaited;           // ports and loops that have not finished the current step of the stop
    struct rt_task *stopped;  // `drained`, later `closed`
};

// STOPPING

static void stop_count_down(struct ports *ports) {
    assert(ports->awaited > 0);
    if (--ports->awaited == 0) rt_defer(ports->listener->service->loop, ports->stopped);
}

static void on_port_closed(struct rt_listener *socket) {
    stop_count_down(rt_container_of(socket, struct port, socket)->all);
}

static void on_loop_stopped(struct rt_task *task) {
    stop_count_down(rt_container_of(task, struct stopper, travel)->all);
}

// Each round also hurries the requests that have begun to wait since the last one.
static void stopper_poll(struct rt_timer *timer) {
    struct stopper *stopper = rt_container_of(timer, struct stopper, poll);
    struct kafka_server *server = stopper->server;
    (stopper->drains ? kafka_server_drain : kafka_server_disconnect)(server);
    bool has_time = !stopper->drains || rt_loop_now(server->loop) < stopper->drain_end_ns;
    if (has_time && !rt_list_is_empty(&server->conns))
        return rt_timer_after(timer, STOP_POLL_MS * RT_NS_PER_MS);
    rt_task_init(&stopper->travel, on_loop_stopped, "kafka.stopped");
    rt_post(server->all[0].loop, &stopper->travel);
}

static void stopper_begin(struct rt_task *task) {
    struct stopper *stopper = rt_container_of(task, struct stopper, travel);
    stopper->drain_end_ns = rt_loop_now(stopper->server->loop) + DRAIN_MS * RT_NS_PER_MS;
    rt_timer_init(&stopper->poll, stopper->server->loop, stopper_poll, "kafka.stop");
    stopper_poll(&stopper->poll);
}

static void stop_begin(struct ports *ports, bool drains, struct rt_task *stopped) {
    unsigned loops = ports->listener->service->count;
    ports->stopped = stopped;
    ports->awaited = loops + ports->count;
    while (ports->count) rt_listener_close(&ports->items[--ports->count].socket);
    for (unsigned i = 0; i < loops; i++) {
        struct stopper *stopper = &ports->stoppers[i];
        *stopper = (struct stopper){.all = ports, .server = &ports->servers[i], .drains = drains};
        rt_task_init(&stopper->travel, stopper_begin, "kafka.stop");
        rt_post(stopper->server->loop, &stopper->travel);
    }
}

void kafka_listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    stop_begin(listener->state, true, drained);
}

void kafka_listener_close(struct broker_listener *listener, struct rt_task *closed) {
    stop_begin(listener->state, false, closed);
}

void kafka_listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                               struct rt_task *closed) {
    const struct ports *ports = listener->state;
    kafka_modules_close(&ports->servers[service->index]);
    rt_defer(service->loop, closed);
}

void kafka_listener_destroy(struct broker_listener *listener) {
    struct ports *ports = listener->state;
    for (unsigned i = 0; i < listener->service->count; i++) {
        kafka_modules_destroy(&ports->servers[i]);
        rt_buf_fini(&ports->servers[i].encoded);
        rt_buf_fini(&ports->servers[i].gaps);
    }
    rt_arena_fini(&ports->arena);
    rt_free(ports);
}

// OPENING

rt_err kafka_listener_open(struct broker_listener *listener, struct rt_why *why) {
    const struct broker_service *first = listener->service;
    struct ports *ports = RT_NEW(struct ports);
    (void)why;
    ports->listener = listener;
    ports->servers = rt_arena_zero(&ports->arena, first->count, sizeof(*ports->servers));
    ports->stoppers = rt_arena_zero(&ports->arena, first->count, sizeof(*ports->stoppers));
    for (unsigned i = 0; i < first->count; i++) {
        ports->servers[i] = (struct kafka_server){.loop = first->all[i]->loop,
                                                  .service = first->all[i],
                                                  .listener = listener,
                                                  .settings = listener->settings,
                                                  .all = ports->servers,
                                                  .log_limit.burst = LOG_LINES_A_SECOND};
        rt_list_init(&ports->servers[i].conns);
    }
    listener->state = ports;
    return RT_OK;
}

rt_err kafka_listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                                struct rt_why *why) {
    const struct ports *ports = listener->state;
    (void)why;
    kafka_modules_open(&ports->servers[service->index]);
    return RT_OK;
}

static void on_incoming(struct rt_listener *socket, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    const struct port *port = rt_container_of(socket, struct port, socket);
    kafka_server_accept(&port->all->servers[rt_loop_index(loop)], &port->endpoint, incoming);
}

// Without an entry in kafkaAdvertisedListeners, clients are sent to where the port listens.
static void port_advertise(struct ports *ports, const struct port *port) {
    const struct kafka_settings *settings = ports->listener->settings;
    struct kafka_endpoint shown = port->endpoint;
    char url[RT_ADDRESS_SIZE];
    (void)kafka_endpoint_find(settings->advertised_listeners, shown.name, &shown);
    const char *host = rt_arena_text(&ports->arena, shown.host);
    rt_address_print(url, sizeof(url), rt_arena_text(&ports->arena, shown.name),
                     rt_host_is_wildcard(host) ? ports->listener->service->host : host,
                     shown.port ? shown.port : rt_listener_port(&port->socket));
    rt_log_info(KAFKA_LISTENER, "listening address=%s advertised=%s", port->socket.address, url);
    ports->advertised = ports->advertised
                            ? rt_arena_print(&ports->arena, "%s,%s", ports->advertised, url)
                            : rt_arena_text(&ports->arena, rt_bytes_of(url));
}

static rt_err port_open(struct ports *ports, const struct kafka_endpoint *endpoint,
                        struct rt_why *why) {
    static const struct rt_listener_events events = {KAFKA_LISTENER, on_incoming, on_port_closed};
    const struct broker_listener *listener = ports->listener;
    const struct broker_service *service = listener->service;
    const char *host =
        endpoint->host.size ? rt_arena_text(&ports->arena, endpoint->host) : listener->bind_address;
    struct port *port = &ports->items[ports->count];
    char address[RT_ADDRESS_SIZE];
    *port = (struct port){.endpoint = *endpoint, .all = ports};
    rt_address_print(address, sizeof(address), endpoint->has_tls ? "tls+tcp" : "tcp", host,
                     endpoint->port);
    rt_err err = rt_listener_open(&port->socket, service->loop, address, &events, true,
                                  endpoint->has_tls ? listener->tls : NULL, why);
    if (err) return err;
    ports->count++;
    rt_listener_limit_loops(&port->socket, service->count);
    if (service->config->reads_proxy_header)
        rt_listener_read_proxy_headers(&port->socket, service->config->trusted_proxies);
    if (!rt_host_is_loopback(host) && !broker_service_authenticates(service))
        rt_log_warn(KAFKA_LISTENER, "other computers can connect without authentication address=%s",
                    address);
    port_advertise(ports, port);
    return RT_OK;
}

rt_err kafka_listener_listen(struct broker_listener *listener, struct broker_address *address,
                             struct rt_why *why) {
    const struct kafka_settings *settings = listener->settings;
    struct ports *ports = listener->state;
    struct kafka_endpoints endpoints;
    rt_err err = kafka_endpoints_parse(settings->listeners, &endpoints, why);
    for (size_t i = 0; !err && i < endpoints.count; i++) {
        err = kafka_endpoint_secure(&endpoints.items[i], settings->protocol_map, why);
        if (!err) err = port_open(ports, &endpoints.items[i], why);
    }
    if (err) return rt_why_prefix(why, err, "kafkaListeners");
    address->url = ports->advertised;
    address->port = rt_listener_port(&ports->items[0].socket);
    return RT_OK;
}
