// The vhosts of one loop, for the listener and for the storage of queues.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_TOPOLOGY_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_TOPOLOGY_H

#include "broker/listeners/amqp/core/queue_events.h"
#include "broker/listeners/amqp/core/server.h"

void amqp_topology_open(struct amqp_server *server);
// Changes, syncs and opens fail from now on. Holds may still be closed until amqp_topology_close.
void amqp_topology_stop(struct amqp_server *server, struct rt_task *stopped);
void amqp_topology_close(struct amqp_server *server, struct rt_task *closed);

// Deleting a stored queue leaves a tombstone, since the broker may crash before the topic is
// deleted. The topic's owner finds the tombstone within seconds, discards the topic, and removes
// the tombstone.
struct amqp_discard {
    struct amqp_queue_address address;
    struct rt_bytes topic, pulsar_topic;  // full names, as in the queue's definition
    // Called once, in a later turn, even if the broker stops. RT_OK means that no topic has the id
    // any more. After an error the discard is repeated later.
    void (*done)(struct amqp_discard *discard, rt_err err);
};
// Runs on the topic's loop. Deletes the topic if it exists and has this id, and creates none.
typedef void amqp_discard_fn(struct amqp_server *server, struct amqp_discard *discard);
// Called on each loop when the backlogs open.
void amqp_topology_set_discard(struct amqp_server *server, amqp_discard_fn *discard);

#endif
