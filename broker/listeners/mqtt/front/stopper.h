// Ends the connections of one loop. A gradual stop spreads them over time, so that the devices do
// not all arrive at the other servers at once.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_STOPPER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_STOPPER_H

#include "broker/listeners/mqtt/core/server.h"

struct mqtt_stopper {
    struct mqtt_server *server;
    bool is_gradual;
    void (*stopped)(struct mqtt_stopper *stopper);  // runs on the first loop
    void *owner;

    struct rt_task travel;  // private from here
    struct rt_timer tick;
    struct rt_list ending;  // the connections that have had their turn
    size_t per_tick;
    uint64_t abort_ns;
};

// Called on the first loop, also for a server whose front never opened.
void mqtt_stopper_start(struct mqtt_stopper *stopper);

#endif
