// What the connections of a simulated device call of its session.
#ifndef GEMINGA_TESTS_SIM_MQTT_DEVICE_SESSION_H
#define GEMINGA_TESTS_SIM_MQTT_DEVICE_SESSION_H

#include "tests/sim/mqtt/device.h"

enum { DEVICE_PROPERTIES_SIZE = 32 };

#define DEVICE_PROTOCOL_RULE "servers follow MQTT"

void device_trace(struct device *device, const char *verb, const struct proto_mqtt_packet *packet);
void device_send(struct device_connection *connection, struct proto_mqtt_packet packet);

void device_session_begin(struct device *device);    // behind a positive CONNACK
void device_session_advance(struct device *device);  // sends acknowledgements and requests
void device_session_handle(struct device *device, const struct proto_mqtt_packet *packet);

#endif
