// A shard has to take part in a standby namespace also if none of its devices has come yet. So the
// loop that has the namespace's journal calls the sessions of every shard with its name, again and
// again.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_INTRODUCTIONS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_INTRODUCTIONS_H

#include "broker/listeners/mqtt/log/shard.h"

void mqtt_introductions_open(struct mqtt_shards *shards);
void mqtt_introductions_close(struct mqtt_shards *shards);

#endif
