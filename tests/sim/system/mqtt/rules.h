// The rules of MQTT. A `check` ends the run if the history has something that must never happen; it
// needs the whole data topic. A `find_lack` names something that time may still bring.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_MQTT_RULES_H
#define GEMINGA_TESTS_SIM_SYSTEM_MQTT_RULES_H

#include "tests/sim/system/mqtt/history.h"

// stored_rules.c: publishes and wills in the data topic.
void stored_check(void);
void stored_find_lack(struct lack *lack);

// delivery_rules.c: subscriptions, shared groups and retained messages.
void deliveries_check(void);
void deliveries_find_lack(struct lack *lack);

#endif
