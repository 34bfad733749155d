// The packets of an accepted connection that concern its session, and the shard's answers to them.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_REQUESTS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_REQUESTS_H

#include "broker/listeners/mqtt/front/state.h"

void mqtt_requests_publish(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet);
void mqtt_requests_release(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet);
// PUBACK, PUBREC or PUBCOMP.
void mqtt_requests_acknowledge(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet);
void mqtt_requests_subscribe(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet);
void mqtt_requests_unsubscribe(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet);
void mqtt_requests_disconnect(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet);

void mqtt_requests_on_answered(void *owner, const struct mqtt_answer *answer);

// Returns the code that refuses a message or will, or 0.
uint8_t mqtt_publish_refusal(const struct mqtt_conn *conn, const struct mqtt_device_facts *device,
                             const struct mqtt_message *message);

#endif
