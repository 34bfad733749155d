// The topic aliases of one direction of a connection. NULL is an empty table. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_ALIASES_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_ALIASES_H

#include "runtime/bytes.h"

struct mqtt_aliases;

// `alias` is at least 1, and `name` is not empty. Returns the size of all names together.
size_t mqtt_aliases_define(struct mqtt_aliases **aliases, uint16_t alias, struct rt_bytes name);
// Empty if the alias is not defined.
struct rt_bytes mqtt_aliases_name(const struct mqtt_aliases *aliases, uint16_t alias);
// Returns the name's alias, or else the highest alias plus one. Takes linear time.
uint16_t mqtt_aliases_find(const struct mqtt_aliases *aliases, struct rt_bytes name);
void mqtt_aliases_free(struct mqtt_aliases *aliases);

#endif
