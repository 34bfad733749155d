// CONNECT and AUTH. A CONNECT passes the limits, waits for the rules of its namespace, logs in and
// is checked against the permissions. Only then does it reach its session.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_CONNECT_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_CONNECT_H

#include "broker/listeners/mqtt/front/state.h"

void mqtt_connect_begin(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet,
                        struct rt_bytes encoded);
void mqtt_connect_on_answered(void *owner, const struct mqtt_connected *connected);
// Continues a CONNECT that has waited for the rules, or ends a connection that they do not permit.
void mqtt_connect_apply_rules(struct mqtt_conn *conn);
void mqtt_connect_reauthenticate(struct mqtt_conn *conn, const struct proto_mqtt_packet *auth);
void mqtt_connect_on_credentials_expired(struct broker_expiry *expiry);

#endif
