#include "broker/listeners/pulsar/server.h"

#include <assert.h>

#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/topic_jobs.h"

enum { KEEP_ALIVE_MS = 30000, LOG_BURST = 10, OUT_HIGH_BYTES = 2 << 20 };

static struct broker_port *port_of(struct rt_listener *listener) {
    return rt_container_of(listener, struct broker_port, listener);
}

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    struct broker_server *server = port_of(listener)->server;
    (void)loop;  // the same as the listener's
    if (server->closed)
        rt_incoming_refuse(incoming);
    else
        broker_conn_accept(server, incoming, port_of(listener)->network);
}

static void on_listener_closed(struct rt_listener *listener) {
    struct broker_server *server = port_of(listener)->server;
    server->listening--;
    broker_server_free_if_closed(server);
}

static const struct rt_listener_events listener_events = {
    .name = "pulsar", .on_incoming = on_incoming, .on_closed = on_listener_closed};

rt_err broker_client_port_open(const struct broker_listener *listener,
                               const struct broker_port_plan *plan, struct rt_listener *port,
                               const struct rt_listener_events *events, bool spreads,
                               struct rt_why *why) {
    const struct broker_config *config = listener->service->config;
    rt_err err = rt_listener_open(port, listener->service->loop, plan->address, events, spreads,
                                  plan->uses_tls ? listener->tls : NULL, why);
    if (err) return rt_why_prefix(why, err, "listening for clients");
    if (config->reads_proxy_header && plan->address != config->process.own_address)
        rt_listener_read_proxy_headers(port, config->trusted_proxies);
    return RT_OK;
}

rt_err broker_server_listen(struct broker_server *server, const struct broker_port_plan *plan,
                            struct rt_why *why) {
    assert(server->port_count < BROKER_PORTS_MAX);
    struct broker_port *port = &server->ports[server->port_count];
    port->server = server;
    port->network = plan->network;
    rt_err err = server->is_shard ? rt_listener_open(&port->listener, server->loop, plan->address,
                                                     &listener_events, false, NULL, why)
                                  : broker_client_port_open(server->listener, plan, &port->listener,
                                                            &listener_events, false, why);
    if (err) return err;
    server->port_count++;
    server->listening++;
    return RT_OK;
}

// The frame limit never falls below the default message size. So under a lower message limit, an
// oversized message gets an error and the connection stays open.
size_t broker_client_frame_size_max(const struct broker_config *config) {
    size_t size = (size_t)config->message_size_max;
    if (size < PROTO_PULSAR_MESSAGE_SIZE_MAX) size = PROTO_PULSAR_MESSAGE_SIZE_MAX;
    return size + PROTO_PULSAR_FRAME_PADDING;
}

struct broker_server *broker_server_new(const struct broker_listener *listener,
                                        struct broker_service *service, bool is_shard) {
    struct broker_server *server = RT_NEW(struct broker_server);
    const struct broker_config *config = service->config;
    server->loop = service->loop;
    server->listener = listener;
    server->service = service;
    server->config = config;
    server->keep_alive_ms = config->keep_alive_s ? config->keep_alive_s * 1000 : KEEP_ALIVE_MS;
    server->log_limit.burst = LOG_BURST;
    server->streams =
        (struct rt_stream_options){.framing = RT_FRAMES_BE32,
                                   .frame_size_max = broker_client_frame_size_max(config),
                                   .out_bytes_max = BROKER_CLIENT_OUTPUT_MAX,
                                   .out_high_bytes = OUT_HIGH_BYTES};
    server->is_shard = is_shard;
    server->exposes_entry_metadata = config->exposes_entry_metadata;
    if (server->is_shard)  // the front has timeouts for the clients' own streams
        server->streams.frame_timeout_ms = server->streams.stall_timeout_ms = RT_NO_TIMEOUT;
    rt_list_init(&server->conns);
    topic_jobs_init(server);
    send_latency_init(&server->latency, server->loop);
    return server;
}

uint16_t broker_server_port(const struct broker_server *server, size_t index) {
    assert(index < server->port_count);
    return rt_listener_port(&server->ports[index].listener);
}

void broker_server_close(struct broker_server *server, struct rt_task *closed) {
    server->closed = closed;
    server->conn_count++;  // keeps the server until this function ends
    for (size_t i = 0; i < server->port_count; i++) rt_listener_close(&server->ports[i].listener);
    rt_list_each_safe (node, &server->conns)
        rt_conn_finish(&rt_container_of(node, struct broker_conn, link)->stream);
    server->conn_count--;
    broker_server_free_if_closed(server);
}
