// Answers the admin API's requests about MQTT.
//
// Loop: the server's. Each loop calls both functions, while its shards are open.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_OPERATING_H
#define GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_OPERATING_H

#include "broker/listeners/mqtt/core/server.h"

void mqtt_operating_open(struct mqtt_server *server);
void mqtt_operating_close(struct mqtt_server *server);

#endif
