// Encodes packets straight into a connection's output, which is written once in a turn.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_OUTPUT_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_OUTPUT_H

#include "broker/listeners/mqtt/front/state.h"

// Sets the packet's version. The last `optional_size` bytes of its properties are left out if it is
// too large for the device. Returns false, and sends nothing, if it is still too large.
bool mqtt_output_packet(struct mqtt_conn *conn, struct proto_mqtt_packet *packet,
                        size_t optional_size);
// PUBACK, PUBREC, PUBREL or PUBCOMP.
void mqtt_output_ack(struct mqtt_conn *conn, enum proto_mqtt_type type, uint16_t id, uint8_t code);
// Returns false if the message is too large for the device, or was dropped.
bool mqtt_output_delivery(struct mqtt_conn *conn, const struct mqtt_delivery *delivery);
// Whether output that an earlier call saw queued, at least `age_ms` ago, is still unsent.
bool mqtt_output_is_older_than(struct mqtt_conn *conn, uint64_t age_ms);

#endif
