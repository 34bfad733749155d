// Cuts a connection's bytes into packets, and hands them to their handlers in order. Bytes are
// copied only if their packet is incomplete or has to wait.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_INPUT_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_INPUT_H

#include "broker/listeners/mqtt/front/state.h"

void mqtt_input_feed(struct mqtt_conn *conn, struct rt_bytes bytes);
// Handles buffered packets for as long as the connection accepts packets.
void mqtt_input_continue(struct mqtt_conn *conn);
// Like mqtt_input_continue, after a wait for memory or time (room.h). That wait does not count for
// the keep-alive.
void mqtt_input_resume(struct mqtt_conn *conn);
// Called when the stream has closed. Ends the connection after handling the packets that have
// waited.
void mqtt_input_end(struct mqtt_conn *conn);

#endif
