// The log of the ownership table: a topic that all brokers of the cluster write their rows to. The
// leader of the brokers serves it.
//
// Loop: that of the client.
#ifndef GEMINGA_BROKER_CLUSTER_UNIT_TABLE_CHANNEL_H
#define GEMINGA_BROKER_CLUSTER_UNIT_TABLE_CHANNEL_H

#include "broker/cluster/unit_table/units.h"
#include "client/client.h"

struct broker_unit_channel;

// Opens the channel, which becomes the log of `units`.
struct broker_unit_channel *broker_unit_channel_open(struct client *client,
                                                     struct broker_units *units);
void broker_unit_channel_close(struct broker_unit_channel *channel, struct rt_task *closed);

#endif
