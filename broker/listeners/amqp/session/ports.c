#include "broker/listeners/amqp/session/ports.h"

#include "broker/listeners/amqp/session/serving.h"

enum { PORTS_MAX = 8, OUTPUT_HIGH_BYTES = 512 << 10, STALL_MS = 30 * 60 * 1000, DRAIN_MS = 4000 };

struct amqp_ports {
    struct broker_net *net;
    struct broker_endpoint endpoints[PORTS_MAX];
    size_t count;
};

static rt_err ports_parse(const struct broker_config *config, const struct amqp_settings *settings,
                          struct amqp_ports *ports, struct rt_why *why) {
    static const struct broker_scheme schemes[] = {
        {.name = "amqp"}, {.name = "amqps", .has_tls = true}, {0}};
    static const struct broker_endpoint_syntax syntax = {
        .schemes = schemes, .advice = "amqp:// or amqps://", .count_max = PORTS_MAX};
    rt_err err =
        broker_endpoints_parse(settings->listeners, &syntax, ports->endpoints, &ports->count, why);
    if (!err) err = broker_endpoints_check(ports->endpoints, ports->count, config, why);
    return err ? rt_why_prefix(why, err, "%s", amqp_protocol.key) : RT_OK;
}

rt_err amqp_ports_check(const struct broker_config *config, const struct amqp_settings *settings,
                        struct rt_why *why) {
    return ports_parse(config, settings, &(struct amqp_ports){0}, why);
}

rt_err amqp_ports_listen(struct amqp_server *server, struct broker_address *address,
                         struct rt_why *why) {
    const struct broker_service *service = server->service;
    // input.c limits the frames, and output.c the output.
    const struct broker_net_options options = {.protocol = &amqp_protocol,
                                               .listener = server->listener,
                                               .config = service->config,
                                               .loop = server->loop,
                                               .loop_count = service->count,
                                               .stream = {.framing = RT_FRAMES_MEASURED,
                                                          .measure = amqp_serving_measure,
                                                          .frame_size_max = UINT32_MAX,
                                                          .out_high_bytes = OUTPUT_HIGH_BYTES,
                                                          .out_bytes_max = SIZE_MAX,
                                                          .open_timeout_ms = RT_NO_TIMEOUT,
                                                          .frame_timeout_ms = STALL_MS,
                                                          .stall_timeout_ms = STALL_MS},
                                               .login_ms = (uint64_t)server->settings->handshake_ms,
                                               .drain_ms = DRAIN_MS};
    struct amqp_ports *ports = server->ports = RT_NEW(struct amqp_ports);
    ports->net = broker_net_new(&options);
    for (unsigned i = 0; i < service->count; i++)
        broker_net_loop(ports->net, i)->owner = server->all[i].sessions;
    rt_err err = ports_parse(service->config, server->settings, ports, why);
    if (err) return err;
    return broker_net_listen(ports->net, ports->endpoints, ports->count, service->host, address,
                             why);
}

void amqp_ports_drain(struct amqp_server *server, struct rt_task *drained) {
    if (!server->ports) return rt_defer(server->loop, drained);
    broker_net_drain(server->ports->net, drained);
}

void amqp_ports_stop(struct amqp_server *server, struct rt_task *stopped) {
    if (!server->ports) return rt_defer(server->loop, stopped);
    broker_net_close(server->ports->net, stopped);
}

void amqp_ports_free(struct amqp_server *server) {
    if (server->ports) broker_net_free(server->ports->net);
    rt_free(server->ports);
}
