// How a gateway calls the handlers of brokers (broker/service/rpc/remote.h): through the service of
// its broker, or through a Pulsar client if it runs alone.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_CALLER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_CALLER_H

#include "broker/service/rpc/remote.h"

// The functions behave like broker_remote_call_start() and broker_remote_call_abandon().
struct mqtt_caller {
    struct rt_loop *loop;
    // The call goes to the machine of `shard`. Shard 0 always exists.
    void (*start)(const struct mqtt_caller *caller, uint32_t shard,
                  struct broker_remote_call *call);
    void (*abandon)(struct broker_remote_call *call);
    void *context;
};

struct mqtt_caller mqtt_caller_of_service(struct broker_service *service);

#endif
