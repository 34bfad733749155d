// The shards of one loop, as a module of the listener.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_SHARD_MODULE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_SHARD_MODULE_H

#include "broker/listeners/mqtt/core/server.h"

void mqtt_shard_module_open(struct mqtt_server *server);  // sets `server->shards`
void mqtt_shard_module_close(struct mqtt_server *server, struct rt_task *closed);
void mqtt_shard_module_destroy(struct mqtt_server *server);

#endif
