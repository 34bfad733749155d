// The devices of the model, in the first region. They write the history, and check the rules of
// connections and sessions at once.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_MQTT_FLEET_H
#define GEMINGA_TESTS_SIM_SYSTEM_MQTT_FLEET_H

#include "tests/sim/system/mqtt/history.h"

#define CLIENT_PREFIX "thing"

enum role {
    LASTING_V5,  // its session never expires
    LASTING_V3,
    CHANGING,      // the same, with another version for each connection
    TRANSIENT,     // its session ends with the connection
    EXPIRING,      // its session ends some seconds later
    FIRST_MEMBER,  // of the shared group
    SECOND_MEMBER,
    LATECOMER,  // connects at the end of a run
    ROLES
};

void fleet_open(void);
struct device *fleet_device(enum role role);
// These connect the device unless it is connected, and return at once.
void fleet_publish(enum role role, struct device_message message, bool deletes);
void fleet_subscribe(enum role role, const char *filter, uint8_t options);
void fleet_take_over(enum role role, bool starts_clean);
void fleet_replace(enum role role);  // by a device with another client id
void fleet_return_all(void);

void fleet_find_lack(struct lack *lack);

#endif
