// The lines of Mosquitto's ACL file. Pure.
#ifndef GEMINGA_BROKER_AUTH_RULES_MOSQUITTO_H
#define GEMINGA_BROKER_AUTH_RULES_MOSQUITTO_H

#include "broker/auth/rules/ruling.h"

// Validates the line. Fails with RT_EINVAL, and `why` is for the client.
rt_err broker_mosquitto_check(const struct broker_mosquitto_line *line, struct rt_why *why);

// Evaluates Mosquitto's rules for a request with BROKER_ON_MQTT.
struct broker_ruling broker_mosquitto_ask(const struct broker_subject *subject,
                                          const struct broker_request *query);

#endif
