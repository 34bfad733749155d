#include "broker/listeners/kafka/ports.h"

#include "broker/listeners/kafka/core/serving.h"
#include "broker/listeners/kafka/modules.h"

enum { LOG_LINES_A_SECOND = 5 };

struct ports {
    struct broker_net *net;
    struct kafka_endpoints endpoints;
    struct kafka_server servers[];
};

rt_err kafka_listener_open(struct broker_listener *listener, struct rt_why *why) {
    const struct broker_service *first = listener->service;
    struct ports *ports = listener->state =
        rt_alloc_zero(1, sizeof(*ports) + first->count * sizeof(ports->servers[0]));
    (void)why;
    ports->net = kafka_net_new(listener);
    for (unsigned i = 0; i < first->count; i++) {
        ports->servers[i] = (struct kafka_server){.loop = first->all[i]->loop,
                                                  .service = first->all[i],
                                                  .listener = listener,
                                                  .settings = listener->settings,
                                                  .all = ports->servers,
                                                  .log_limit.burst = LOG_LINES_A_SECOND};
        rt_list_init(&ports->servers[i].conns);
        rt_list_init(&ports->servers[i].reservations);
        rt_list_init(&ports->servers[i].overdrafts);
        rt_list_init(&ports->servers[i].batch_checks);
        broker_net_loop(ports->net, i)->owner = &ports->servers[i];
    }
    return RT_OK;
}

rt_err kafka_listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                                struct rt_why *why) {
    struct ports *ports = listener->state;
    (void)why;
    kafka_modules_open(&ports->servers[service->index]);
    return RT_OK;
}

// Without an entry in kafkaAdvertisedListeners, the port's own listening address is advertised.
static void endpoint_advertise(struct broker_endpoint *endpoint, const char *advertised) {
    struct broker_endpoint shown;
    if (!kafka_endpoint_find(advertised, endpoint->scheme, &shown)) shown = *endpoint;
    endpoint->advertised_host = shown.host.size ? shown.host : RT_BYTES_LITERAL("*");
    endpoint->advertised_port = shown.port;
}

rt_err kafka_listener_listen(struct broker_listener *listener, struct broker_address *address,
                             struct rt_why *why) {
    const struct kafka_settings *settings = listener->settings;
    struct ports *ports = listener->state;
    struct kafka_endpoints *all = &ports->endpoints;
    rt_err err = kafka_endpoints_parse(settings->listeners, all, why);
    for (size_t i = 0; !err && i < all->count; i++) {
        endpoint_advertise(&all->items[i], settings->advertised_listeners);
        err = kafka_endpoint_set_security(&all->items[i], settings->protocol_map, why);
    }
    if (err) return rt_why_prefix(why, err, "kafkaListeners");
    return broker_net_listen(ports->net, all->items, all->count, listener->service->host, address,
                             why);
}

void kafka_listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    const struct ports *ports = listener->state;
    broker_net_drain(ports->net, drained);
}

void kafka_listener_close(struct broker_listener *listener, struct rt_task *closed) {
    const struct ports *ports = listener->state;
    broker_net_close(ports->net, closed);
}

void kafka_listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                               struct rt_task *closed) {
    struct ports *ports = listener->state;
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
    broker_net_free(ports->net);
    rt_free(ports);
}
