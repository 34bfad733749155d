// Joins a connection to the events of its stream, its timer and its channel.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_SERVING_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_SERVING_H

#include "broker/listeners/mqtt/front/state.h"

extern const struct mqtt_channel_events mqtt_serving_events;
// A connection frees itself when its stream has closed.
extern const struct broker_net_protocol mqtt_serving_protocol;

#endif
