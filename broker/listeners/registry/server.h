// The state of the listener. Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_SERVER_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_SERVER_H

#include "broker/listeners/registry/store.h"
#include "broker/service/listener.h"
#include "broker/service/net/http_port.h"
#include "broker/service/operator_call.h"
#include "runtime/address.h"
#include "runtime/accounts/fair_queue.h"

#define REGISTRY_LISTENER "registry"

struct registry_settings {
    int64_t port, port_tls;  // -1: none
    char *space;
    uint64_t bytes_max;
};

struct registry_server {
    const struct broker_listener *listener;
    const struct registry_settings *settings;
    struct broker_service *service;
    struct registry_stores stores;
    struct broker_http_port port;   // zeroed until the listener listens
    char urls[2][RT_ADDRESS_SIZE];  // as advertised, without and with TLS
    struct broker_operator_door door;
    struct rt_list calls;
    // Only one call at a time holds parsed schemas and uses a worker. The others queue: tenants
    // take turns with one job each, and so do the calls of a tenant.
    struct registry_call *working;
    struct rt_fair_queue queued;
    struct rt_task *idle;  // set at the stop: deferred when `working` has ended
    struct rt_task stopped, *closed;
};

#endif
