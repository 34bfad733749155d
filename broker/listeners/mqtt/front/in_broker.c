#include "broker/listeners/mqtt/front/in_broker.h"

#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/listeners/mqtt/front/front.h"
#include "broker/listeners/mqtt/rules/watch.h"

struct mqtt_endpoint_watch {
    struct mqtt_rules_watch rules;
    struct mqtt_server *server;
};

static void on_rules_changed(struct mqtt_rules_watch *watch) {
    mqtt_front_set_rules(rt_container_of(watch, struct mqtt_endpoint_watch, rules)->server,
                         watch->rules);
}

void mqtt_front_open_in_broker(struct mqtt_server *server) {
    const struct mqtt_caller caller = mqtt_caller_of_service(server->service);
    const struct mqtt_endpoints *endpoints = server->endpoints;
    mqtt_front_open(server, &caller);
    server->endpoint_watches = rt_alloc_zero(endpoints->count, sizeof(struct mqtt_endpoint_watch));
    for (size_t i = 0; i < endpoints->count; i++) {
        struct mqtt_endpoint_watch *watch = &server->endpoint_watches[i];
        watch->server = server;
        mqtt_rules_watch_start(&watch->rules, server->service,
                               rt_bytes_of(endpoints->items[i].space), on_rules_changed);
    }
}

void mqtt_front_close_in_broker(struct mqtt_server *server) {
    for (size_t i = 0; i < server->endpoints->count; i++)
        mqtt_rules_watch_end(&server->endpoint_watches[i].rules);
    rt_free(server->endpoint_watches);
    mqtt_front_close(server);
}
