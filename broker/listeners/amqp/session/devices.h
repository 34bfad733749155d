// Publishes the messages of MQTT's devices to amq.topic (broker/service/topic_exchange.h).
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_DEVICES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_DEVICES_H

#include "broker/listeners/amqp/core/server.h"

void amqp_devices_open(struct amqp_server *server);
// Call this after the links have stopped. Releases the vhosts; later messages get no result.
void amqp_devices_stop(struct amqp_server *server, struct rt_task *stopped);
void amqp_devices_free(struct amqp_server *server);  // also if they were never opened

#endif
