#include "broker/listeners/amqp/session/ports.h"

#include <assert.h>
#include <stdio.h>

#include "broker/config/config.h"
#include "broker/listeners/amqp/session/serving.h"
#include "runtime/address.h"
#include "runtime/text/comma_list.h"

enum { PORTS_MAX = 8 };

struct endpoint {
    char host[RT_HOST_SIZE];
    uint16_t port;
    bool has_tls;
};

struct amqp_ports {
    struct port {
        struct rt_listener socket;
        struct amqp_server *first;
        bool has_tls;
    } items[PORTS_MAX];
    size_t open_count;
    struct rt_buf urls;
    struct rt_task *stopped;
};

static rt_err endpoint_parse(struct rt_bytes entry, struct endpoint *endpoint, struct rt_why *why) {
    char text[RT_ADDRESS_SIZE];
    struct rt_address address;
    snprintf(text, sizeof(text), "%.*s", AMQP_TEXT(entry));
    endpoint->has_tls = rt_bytes_starts_with(entry, RT_BYTES_LITERAL("amqps://"));
    if (!endpoint->has_tls && !rt_bytes_starts_with(entry, RT_BYTES_LITERAL("amqp://")))
        return rt_why_set(why, RT_EINVAL, "%s: begin it with amqp:// or amqps://", text);
    if (rt_address_parse(text, &address, why)) return RT_EINVAL;
    memcpy(endpoint->host, address.host, sizeof(endpoint->host));
    endpoint->port = address.port;
    return RT_OK;
}

rt_err amqp_ports_check(const struct broker_config *config, const struct amqp_settings *settings,
                        struct rt_why *why) {
    const char *list = settings->listeners;
    size_t count = 0;
    for (struct rt_bytes entry; (entry = rt_comma_list_next(&list)).size;) {
        struct endpoint endpoint;
        if (endpoint_parse(entry, &endpoint, why))
            return rt_why_prefix(why, RT_EINVAL, "amqpListeners");
        if (endpoint.has_tls && !broker_config_has_certificate(config))
            return rt_why_set(
                why, RT_EINVAL,
                "amqpListeners: amqps needs tlsCertificateFilePath and tlsKeyFilePath");
        if (++count > PORTS_MAX)
            return rt_why_set(why, RT_EINVAL, "amqpListeners has more than %d entries", PORTS_MAX);
    }
    return RT_OK;
}

static void on_incoming(struct rt_listener *socket, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    const struct port *port = rt_container_of(socket, struct port, socket);
    amqp_serving_accept(port->first->all[rt_loop_index(loop)].sessions, incoming,
                        rt_listener_port(socket), port->has_tls);
}

static void on_port_closed(struct rt_listener *socket) {
    const struct amqp_server *server = rt_container_of(socket, struct port, socket)->first;
    if (--server->ports->open_count == 0) rt_defer(server->loop, server->ports->stopped);
}

static void port_advertise(const struct port *port, const char *bound) {
    const struct broker_service *service = port->first->service;
    struct rt_buf *urls = &port->first->ports->urls;
    char url[RT_ADDRESS_SIZE];
    rt_address_print(url, sizeof(url), port->has_tls ? "amqps" : "amqp",
                     rt_host_is_wildcard(bound) ? service->host : bound,
                     rt_listener_port(&port->socket));
    rt_buf_print(urls, "%s%s", urls->size ? "," : "", url);
    rt_log_info(AMQP_LISTENER, "listening address=%s advertised=%s", port->socket.address, url);
    if (!rt_host_is_loopback(bound) && !service->config->authenticates)
        rt_log_warn(AMQP_LISTENER, "other computers can connect without authentication address=%s",
                    port->socket.address);
}

static rt_err port_open(struct amqp_server *server, const struct endpoint *endpoint,
                        struct rt_why *why) {
    static const struct rt_listener_events events = {AMQP_LISTENER, on_incoming, on_port_closed};
    const struct broker_config *config = server->service->config;
    const char *host = endpoint->host[0] ? endpoint->host : server->listener->bind_address;
    struct port *port = &server->ports->items[server->ports->open_count];
    char address[RT_ADDRESS_SIZE];
    port->first = server;
    port->has_tls = endpoint->has_tls;
    rt_address_print(address, sizeof(address), port->has_tls ? "tls+tcp" : "tcp", host,
                     endpoint->port);
    rt_err err = rt_listener_open(&port->socket, server->loop, address, &events, true,
                                  port->has_tls ? server->listener->tls : NULL, why);
    if (err) return err;
    server->ports->open_count++;
    rt_listener_limit_loops(&port->socket, server->service->count);
    if (config->reads_proxy_header)
        rt_listener_read_proxy_headers(&port->socket, config->trusted_proxies);
    port_advertise(port, host);
    return RT_OK;
}

rt_err amqp_ports_listen(struct amqp_server *server, struct broker_address *address,
                         struct rt_why *why) {
    const char *list = server->settings->listeners;
    server->ports = RT_NEW(struct amqp_ports);
    for (struct rt_bytes entry; (entry = rt_comma_list_next(&list)).size;) {
        struct endpoint endpoint = {0};
        assert(server->ports->open_count < PORTS_MAX);
        rt_err err = endpoint_parse(entry, &endpoint, why);
        if (!err) err = port_open(server, &endpoint, why);
        if (err) return rt_why_prefix(why, err, "amqpListeners");
    }
    address->url = (const char *)server->ports->urls.data;
    address->port = rt_listener_port(&server->ports->items[0].socket);
    return RT_OK;
}

void amqp_ports_stop(struct amqp_server *server, struct rt_task *stopped) {
    struct amqp_ports *ports = server->ports;
    if (!ports || !ports->open_count) return rt_defer(server->loop, stopped);
    ports->stopped = stopped;
    for (size_t i = ports->open_count; i--;) rt_listener_close(&ports->items[i].socket);
}

void amqp_ports_free(struct amqp_server *server) {
    if (server->ports) rt_buf_fini(&server->ports->urls);
    rt_free(server->ports);
}
