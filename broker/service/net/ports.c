// The listening sockets, which spread their connections over the loops.
#include <assert.h>
#include <stdio.h>

#include "broker/config/config.h"
#include "broker/service/net/state.h"
#include "runtime/address.h"

struct broker_net *broker_net_new(const struct broker_net_options *options) {
    struct broker_net *net =
        rt_alloc_zero(1, sizeof(*net) + options->loop_count * sizeof(net->loops[0]));
    assert(options->login_ms && !options->stream.budget && !options->stream.tls);
    net->options = *options;
    broker_net_conns_init(net);
    return net;
}

struct broker_net_loop *broker_net_loop(struct broker_net *net, unsigned index) {
    assert(index < net->options.loop_count);
    return &net->loops[index];
}

void broker_net_free(struct broker_net *net) {
    if (!net) return;
    assert(!net->open_count && !net->awaited);
    rt_buf_fini(&net->urls);
    rt_free(net->ports);
    rt_free(net);
}

static void on_incoming(struct rt_listener *socket, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    const struct broker_net_port *port = rt_container_of(socket, struct broker_net_port, socket);
    struct broker_net *net = port->net;
    struct broker_net_loop *home = broker_net_loop(net, rt_loop_index(loop));
    if (home->is_stopping) return rt_incoming_refuse(incoming);
    net->options.protocol->on_incoming(
        &(struct broker_net_incoming){.home = home,
                                      .endpoint = (size_t)(port - net->ports),
                                      .port = rt_listener_port(socket),
                                      .socket = incoming});
}

static void text_copy(char text[RT_HOST_SIZE], struct rt_bytes bytes, const char *fallback) {
    if (!bytes.size) bytes = rt_bytes_of(fallback);
    snprintf(text, RT_HOST_SIZE, "%.*s", (int)bytes.size, (const char *)bytes.data);
}

static void port_advertise(const struct broker_net_port *port,
                           const struct broker_endpoint *endpoint, const char *bound,
                           const char *own_host) {
    struct broker_net *net = port->net;
    char scheme[RT_HOST_SIZE], host[RT_HOST_SIZE], url[RT_ADDRESS_SIZE];
    text_copy(scheme, endpoint->scheme, "");
    text_copy(host, endpoint->advertised_host, bound);
    rt_address_print(url, sizeof(url), scheme, rt_host_is_wildcard(host) ? own_host : host,
                     endpoint->advertised_port ? endpoint->advertised_port
                                               : rt_listener_port(&port->socket));
    rt_buf_print(&net->urls, "%s%s", net->urls.size ? "," : "", url);
    rt_log_info(net->events.name, "listening address=%s advertised=%s%s%s", port->socket.address,
                url, endpoint->space ? " namespace=" : "", endpoint->space ? endpoint->space : "");
}

static rt_err port_open(struct broker_net_port *port, const struct broker_endpoint *endpoint,
                        const char *own_host, struct rt_why *why) {
    struct broker_net *net = port->net;
    const struct broker_net_options *options = &net->options;
    char host[RT_HOST_SIZE], address[RT_ADDRESS_SIZE];
    text_copy(host, endpoint->host, options->listener->bind_address);
    rt_address_print(address, sizeof(address), endpoint->has_tls ? "tls+tcp" : "tcp", host,
                     endpoint->port);
    rt_err err = rt_listener_open(&port->socket, options->loop, address, &net->port_events, true,
                                  endpoint->has_tls ? &net->tls : NULL, why);
    if (err) return err;
    rt_listener_limit_loops(&port->socket, options->loop_count);
    if (options->config->reads_proxy_header)
        rt_listener_read_proxy_headers(&port->socket, options->config->trusted_proxies);
    if (!rt_host_is_loopback(host) && !options->config->authenticates)
        rt_log_warn(net->events.name,
                    "other computers can connect without authentication address=%s",
                    port->socket.address);
    port_advertise(port, endpoint, host, own_host);
    return RT_OK;
}

rt_err broker_net_listen(struct broker_net *net, const struct broker_endpoint *endpoints,
                         size_t count, const char *host, struct broker_address *address,
                         struct rt_why *why) {
    const struct broker_net_options *options = &net->options;
    assert(count <= BROKER_ENDPOINTS_MAX && !net->ports);
    if (!count) return rt_why_set(why, RT_EINVAL, "%s has no entry", options->protocol->key);
    if (options->listener->tls) net->tls = *options->listener->tls;
    net->tls.resumes_sessions = options->resumes_tls_sessions;
    net->port_events =
        (struct rt_listener_events){net->events.name, on_incoming, broker_net_on_port_closed};
    net->endpoints = endpoints;
    net->ports = rt_alloc_zero(count, sizeof(*net->ports));
    for (; net->open_count < count; net->open_count++) {
        struct broker_net_port *port = &net->ports[net->open_count];
        port->net = net;
        rt_err err = port_open(port, &endpoints[net->open_count], host, why);
        if (err) return rt_why_prefix(why, err, "%s", options->protocol->key);
    }
    address->url = (const char *)net->urls.data;
    address->port = rt_listener_port(&net->ports[0].socket);
    return RT_OK;
}
