// The gateway inside a broker. It calls shards and watches rules through the service of its loop.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_IN_BROKER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_IN_BROKER_H

#include "broker/listeners/mqtt/core/server.h"

void mqtt_front_open_in_broker(struct mqtt_server *server);
void mqtt_front_close_in_broker(struct mqtt_server *server);

#endif
