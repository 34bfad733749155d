// How a front calls the handlers of brokers (broker/service/machines/remote.h): through the service
// of its broker, or through a Pulsar client if it runs alone.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_CALLER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_CALLER_H

#include "broker/service/machines/remote.h"

struct mqtt_call {
    struct broker_remote_call remote;  // the caller sets `handler`, `bytes` and `done`
    uint32_t shard;                    // whose machine gets the call; shard 0 always exists
    void *under_way;                   // private
};

// The functions behave like broker_remote_call_start() and broker_remote_call_abandon().
struct mqtt_caller {
    struct rt_loop *loop;
    void (*start)(const struct mqtt_caller *caller, struct mqtt_call *call);
    void (*abandon)(struct mqtt_call *call);
    void *context;
};

struct mqtt_caller mqtt_caller_of_service(struct broker_service *service);

#endif
