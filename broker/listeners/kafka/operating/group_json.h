// A group as operators see it. Loop: that of its coordinator.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_GROUP_JSON_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_GROUP_JSON_H

#include "broker/listeners/kafka/groups/group.h"
#include "runtime/json/json.h"

// Each member, offset and assigned partition decrements `*room`. At 0 the rest is left out.
json_t *kafka_group_json(struct coord_group *group, size_t *room);

#endif
