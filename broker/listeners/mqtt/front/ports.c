// The listening sockets, which spread their connections over the loops.
#include <assert.h>

#include "broker/config/config.h"
#include "broker/listeners/mqtt/front/front.h"
#include "broker/listeners/mqtt/front/serving.h"
#include "broker/listeners/mqtt/front/stopper.h"
#include "runtime/address.h"

struct port {
    struct rt_listener socket;
    struct mqtt_ports *all;
};

struct mqtt_ports {
    struct mqtt_server *servers;
    struct mqtt_stopper *stoppers;
    struct port *items;  // by endpoint
    size_t open_count;
    struct rt_tls tls;
    struct rt_buf urls;
    size_t awaited;  // ports and loops that have not stopped
    struct rt_task *stopped;
};

rt_err mqtt_front_check(const struct broker_config *config, const struct mqtt_settings *settings,
                        struct rt_why *why) {
    struct rt_arena arena = {0};
    struct mqtt_endpoints endpoints;
    if (settings->needs_authentication && !config->authenticates)
        return rt_why_set(why, RT_EINVAL, "mqttAuthenticationEnabled needs authenticationEnabled");
    if (settings->needs_authorization && !config->authorizes)
        return rt_why_set(why, RT_EINVAL, "mqttAuthorizationEnabled needs authorizationEnabled");
    rt_err err = mqtt_endpoints_parse(settings, &arena, &endpoints, why);
    for (size_t i = 0; !err && i < endpoints.count; i++) {
        if (endpoints.items[i].has_tls && !broker_config_has_certificate(config))
            err = rt_why_set(why, RT_EINVAL,
                             "mqttListeners: %s needs tlsCertificateFilePath and tlsKeyFilePath",
                             endpoints.items[i].scheme);
    }
    rt_arena_fini(&arena);
    return err;
}

struct mqtt_ports *mqtt_ports_new(struct mqtt_server *servers) {
    struct mqtt_ports *ports = RT_NEW(struct mqtt_ports);
    ports->servers = servers;
    ports->stoppers = rt_alloc_zero(servers->count, sizeof(*ports->stoppers));
    ports->items = rt_alloc_zero(servers->endpoints->count, sizeof(*ports->items));
    return ports;
}

void mqtt_ports_free(struct mqtt_ports *ports) {
    assert(!ports->open_count);
    rt_buf_fini(&ports->urls);
    rt_free(ports->items);
    rt_free(ports->stoppers);
    rt_free(ports);
}

// STOPPING

static void stop_count_down(struct mqtt_ports *ports) {
    assert(ports->awaited > 0);
    if (--ports->awaited == 0) rt_defer(ports->servers->loop, ports->stopped);
}

static void on_port_closed(struct rt_listener *socket) {
    stop_count_down(rt_container_of(socket, struct port, socket)->all);
}

static void on_loop_stopped(struct mqtt_stopper *stopper) {
    stop_count_down(stopper->owner);
}

void mqtt_ports_stop(struct mqtt_ports *ports, bool is_gradual, struct rt_task *stopped) {
    assert(!ports->awaited);
    ports->stopped = stopped;
    ports->awaited = ports->servers->count + ports->open_count;
    while (ports->open_count) rt_listener_close(&ports->items[--ports->open_count].socket);
    for (unsigned i = 0; i < ports->servers->count; i++) {
        ports->stoppers[i] = (struct mqtt_stopper){.server = &ports->servers[i],
                                                   .is_gradual = is_gradual,
                                                   .stopped = on_loop_stopped,
                                                   .owner = ports};
        mqtt_stopper_start(&ports->stoppers[i]);
    }
}

// LISTENING

static void on_incoming(struct rt_listener *socket, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    const struct port *port = rt_container_of(socket, struct port, socket);
    mqtt_serving_accept(port->all->servers[rt_loop_index(loop)].front,
                        (size_t)(port - port->all->items), incoming);
}

static rt_err port_open(struct port *port, const struct mqtt_endpoint *endpoint, const char *host,
                        struct rt_why *why) {
    static const struct rt_listener_events events = {MQTT_LISTENER, on_incoming, on_port_closed};
    const struct mqtt_server *server = port->all->servers;
    char address[RT_ADDRESS_SIZE];
    rt_address_print(address, sizeof(address), endpoint->has_tls ? "tls+tcp" : "tcp", host,
                     endpoint->port);
    rt_err err = rt_listener_open(&port->socket, server->loop, address, &events, true,
                                  endpoint->has_tls ? &port->all->tls : NULL, why);
    if (err) return err;
    rt_listener_limit_loops(&port->socket, server->count);
    if (server->config->reads_proxy_header)
        rt_listener_read_proxy_headers(&port->socket, server->config->trusted_proxies);
    if (!rt_host_is_loopback(host) && !server->config->authenticates)
        rt_log_warn(MQTT_LISTENER, "other computers can connect without authentication address=%s",
                    address);
    return RT_OK;
}

static void port_advertise(struct port *port, const struct mqtt_endpoint *endpoint,
                           const char *host) {
    struct rt_buf *urls = &port->all->urls;
    char url[RT_ADDRESS_SIZE];
    rt_address_print(url, sizeof(url), endpoint->scheme, host, rt_listener_port(&port->socket));
    rt_log_info(MQTT_LISTENER, "listening address=%s advertised=%s namespace=%s",
                port->socket.address, url, endpoint->space);
    rt_buf_print(urls, "%s%s", urls->size ? "," : "", url);
}

rt_err mqtt_ports_listen(struct mqtt_ports *ports, const char *host, struct broker_address *address,
                         struct rt_why *why) {
    const struct broker_listener *listener = ports->servers->listener;
    const struct mqtt_endpoints *endpoints = ports->servers->endpoints;
    if (listener->tls) ports->tls = *listener->tls;
    ports->tls.resumes_sessions = true;
    for (; ports->open_count < endpoints->count; ports->open_count++) {
        const struct mqtt_endpoint *endpoint = &endpoints->items[ports->open_count];
        const char *bound = endpoint->host[0] ? endpoint->host : listener->bind_address;
        struct port *port = &ports->items[ports->open_count];
        port->all = ports;
        rt_err err = port_open(port, endpoint, bound, why);
        if (err) return rt_why_prefix(why, err, "mqttListeners");
        port_advertise(port, endpoint, rt_host_is_wildcard(bound) ? host : bound);
    }
    address->url = (const char *)ports->urls.data;
    address->port = rt_listener_port(&ports->items[0].socket);
    return RT_OK;
}
