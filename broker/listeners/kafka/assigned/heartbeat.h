// ConsumerGroupHeartbeat and ShareGroupHeartbeat, on the loop of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_HEARTBEAT_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_HEARTBEAT_H

#include "broker/listeners/kafka/groups/calls.h"

// `kind` is the group kind of the request's API. Its groups' state is a struct kafka_group_state.
void kafka_assigned_heartbeat_handle(struct kafka_request *request,
                                     const struct coord_group_kind *kind);

#endif
