// Each service has a server. A single server has the ports itself; several listen on in-process
// addresses, behind a gateway.
#include "broker/listeners/pulsar/front/row.h"

#include "broker/config/config.h"
#include "broker/listeners/pulsar/front/front.h"
#include "broker/listeners/pulsar/server.h"

struct pulsar_listener {
    struct broker_front *front;       // NULL: there is one server, or the ports are not open
    struct rt_arena arena;            // for the advertised addresses and the plans of the ports
    struct broker_server *servers[];  // by the index of the service; NULL: not open
};

static rt_err listener_open(struct broker_listener *listener, struct rt_why *why) {
    (void)why;
    listener->state =
        rt_alloc_zero(1, sizeof(struct pulsar_listener) +
                             listener->service->count * sizeof(struct broker_server *));
    return RT_OK;
}

static rt_err server_open(struct broker_listener *listener, struct broker_service *service,
                          struct rt_why *why) {
    struct pulsar_listener *self = listener->state;
    char address[BROKER_SHARD_ADDRESS_SIZE];
    bool is_shard = service->count > 1;
    self->servers[service->index] = broker_server_new(listener, service, is_shard);
    if (!is_shard) return RT_OK;
    broker_shard_address(service->index, address);
    return broker_server_listen(self->servers[service->index],
                                &(struct broker_port_plan){address, "", false}, why);
}

// Returns the address for clients that name no advertised listener. `port` is 0 if it is not open.
static const char *url_of(const struct broker_listener *listener, const char *scheme,
                          uint16_t port) {
    struct pulsar_listener *self = listener->state;
    const struct broker_listeners networks = broker_config_listeners(listener->service->config);
    const struct rt_bytes url = broker_listener_default(&networks, scheme);
    char text[RT_ADDRESS_SIZE];
    if (url.size) return rt_arena_text(&self->arena, url);
    if (!port) return NULL;
    rt_address_print(text, sizeof(text), scheme, listener->service->host, port);
    return rt_arena_text(&self->arena, rt_bytes_of(text));
}

static uint16_t port_of(const struct pulsar_listener *self, size_t index) {
    return self->front ? broker_front_port(self->front, index)
                       : broker_server_port(self->servers[0], index);
}

static rt_err ports_open(struct broker_listener *listener, struct broker_address *address,
                         struct rt_why *why) {
    struct pulsar_listener *self = listener->state;
    struct broker_port_plans plans;
    bool has_front = listener->service->count > 1;
    broker_ports_plan(listener->service->config, false, listener->pulsar_listen,
                      listener->pulsar_listen_tls, &self->arena, &plans);
    const char *own = listener->service->config->process.own_address;
    if (own) plans.at[plans.count++] = (struct broker_port_plan){own, "", false};
    rt_err err = has_front ? broker_front_open(listener, &plans, &self->front, why) : RT_OK;
    for (size_t i = 0; !has_front && !err && i < plans.count; i++)
        err = broker_server_listen(self->servers[0], &plans.at[i], why);
    if (err) return err;
    size_t tls_index = listener->pulsar_listen ? 1 : 0;
    address->port = listener->pulsar_listen ? port_of(self, 0) : 0;
    address->url = url_of(listener, "pulsar", address->port);
    address->url_tls =
        url_of(listener, "pulsar+ssl", listener->pulsar_listen_tls ? port_of(self, tls_index) : 0);
    return RT_OK;
}

static void front_close(struct broker_listener *listener, struct rt_task *closed) {
    struct pulsar_listener *self = listener->state;
    if (!self->front) return rt_defer(listener->service->loop, closed);
    broker_front_close(self->front, closed);
}

static void server_close(struct broker_listener *listener, struct broker_service *service,
                         struct rt_task *closed) {
    struct pulsar_listener *self = listener->state;
    if (!self->servers[service->index]) return rt_defer(service->loop, closed);
    broker_server_close(self->servers[service->index], closed);
}

static void listener_free(struct broker_listener *listener) {
    struct pulsar_listener *self = listener->state;
    rt_arena_fini(&self->arena);
    rt_free(self);
}

// It needs no `drain`: closing a topic answers its publishes and sends its clients elsewhere.
const struct broker_listener_kind broker_pulsar_listener = {.name = "pulsar",
                                                            .connects_brokers = true,
                                                            .open = listener_open,
                                                            .open_loop = server_open,
                                                            .listen = ports_open,
                                                            .close = front_close,
                                                            .close_loop = server_close,
                                                            .destroy = listener_free};
