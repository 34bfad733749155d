// The registry's entry in the table of listeners, with its keys of broker.conf.
#include "broker/listeners/registry/listener.h"

#include "broker/config/config.h"
#include "broker/listeners/registry/call.h"
#include "broker/listeners/registry/operating.h"
#include "broker/listeners/registry/port.h"
#include "broker/listeners/registry/replication.h"
#include "broker/service/listener_keys.h"

#define SETTINGS struct registry_settings

static const struct rt_option keys[] = {
    {NUMBER("geminga.schemaRegistryPort", port, "-1", -1, UINT16_MAX,
            "Port for the schema registry with Confluent's REST API, such as 8081. 0 takes a free "
            "port, -1 none.")},
    {NUMBER("geminga.schemaRegistryPortTls", port_tls, "-1", -1, UINT16_MAX,
            "Port for the schema registry with TLS. 0 takes a free port, -1 none.")},
    {TEXT("geminga.schemaRegistryNamespace", space, "public/default",
          "The namespace of the schema registry's clients whose URL names none.")},
    {BYTES("geminga.schemaRegistryMaxBytes", bytes_max, "64M", 1 << 10, 1 << 30,
           "Most bytes in the schema registry of one namespace. Each schema, version and setting "
           "counts 1 KiB more than its text.")},
};

static bool is_enabled(const void *values) {
    const struct registry_settings *settings = values;
    return settings->port >= 0 || settings->port_tls >= 0;
}

static rt_err settings_check(const struct broker_config *config, const void *values,
                             struct rt_why *why) {
    const struct registry_settings *settings = values;
    if (settings->port_tls >= 0 && !broker_config_has_certificate(config))
        return rt_why_set(why, RT_EINVAL,
                          "geminga.schemaRegistryPortTls needs tlsCertificateFilePath and "
                          "tlsKeyFilePath");
    if (!registry_space_is_valid(settings->space))
        return rt_why_set(why, RT_EINVAL,
                          "geminga.schemaRegistryNamespace must be TENANT/NAMESPACE");
    return RT_OK;
}

static rt_err listener_open(struct broker_listener *listener, struct rt_why *why) {
    struct registry_server *server = listener->state = RT_NEW(struct registry_server);
    (void)why;
    server->listener = listener;
    server->settings = listener->settings;
    server->service = server->stores.service = listener->service;
    server->door = (struct broker_operator_door){.listener = REGISTRY_LISTENER,
                                                 .run = registry_operating_dispatch};
    rt_list_init(&server->calls);
    rt_fair_queue_init(&server->queued);
    broker_operator_door_open(&server->door, server->service);
    broker_definitions_register(server->service, &registry_definitions, &server->stores);
    return RT_OK;
}

static rt_err listener_listen(struct broker_listener *listener, struct broker_address *address,
                              struct rt_why *why) {
    broker_place_share_custody(listener->service);
    return registry_port_open(listener->state, address, why);
}

static void on_calls_stopped(struct rt_task *task) {
    struct registry_server *server = rt_container_of(task, struct registry_server, stopped);
    registry_stores_close(&server->stores);
    if (server->port.listener)
        broker_http_port_close(&server->port, server->closed);
    else
        rt_defer(server->service->loop, server->closed);
}

static void listener_close(struct broker_listener *listener, struct rt_task *closed) {
    struct registry_server *server = listener->state;
    server->closed = closed;
    broker_operator_door_close(&server->door);
    rt_task_init(&server->stopped, on_calls_stopped, "registry.stopped");
    registry_calls_stop(server, &server->stopped);
}

static void listener_destroy(struct broker_listener *listener) {
    rt_free(listener->state);
}

const struct broker_listener_kind broker_registry_listener = {
    .name = REGISTRY_LISTENER,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .settings_size = sizeof(struct registry_settings),
    .is_enabled = is_enabled,
    .check = settings_check,
    .open = listener_open,
    .listen = listener_listen,
    .close = listener_close,
    .destroy = listener_destroy,
};
