// Calls to the brokers from one loop, in the form of calls between brokers
// (docs/protocols/pulsar-wire-behaviour.md, 9.4).
#ifndef GEMINGA_BROKER_MQTT_FRONT_BROKERS_H
#define GEMINGA_BROKER_MQTT_FRONT_BROKERS_H

#include "broker/listeners/mqtt/link/caller.h"
#include "broker/mqtt_front/config.h"

struct mqtt_brokers {
    struct mqtt_caller caller;

    struct client *client;  // private from here
    struct rt_list sent;
};

// `config` has passed mqtt_host_config_resolve(), and is borrowed.
void mqtt_brokers_open(struct mqtt_brokers *brokers, struct rt_loop *loop,
                       const struct mqtt_host_config *config);
// All calls have ended or were abandoned.
void mqtt_brokers_close(struct mqtt_brokers *brokers, struct rt_task *closed);

#endif
