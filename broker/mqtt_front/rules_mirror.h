// Asks the brokers every second for the rules of a namespace, and gives each new value to the
// gateway of one loop. While the brokers cannot be reached, the last value stays.
#ifndef GEMINGA_BROKER_MQTT_FRONT_RULES_MIRROR_H
#define GEMINGA_BROKER_MQTT_FRONT_RULES_MIRROR_H

#include "broker/listeners/mqtt/front/front.h"
#include "runtime/digest/sha256.h"

struct mqtt_rules_mirror {
    bool has_rules;

    struct mqtt_server *server;  // private from here
    const struct mqtt_caller *caller;
    const char *space;
    struct broker_remote_call call;
    struct rt_timer timer;
    uint8_t digest[RT_SHA256_SIZE];
    size_t received;        // bytes of the rules with this digest
    struct rt_buf partial;  // these bytes, until they are complete
    unsigned failures;
};

// The arguments are borrowed.
void mqtt_rules_mirror_start(struct mqtt_rules_mirror *mirror, struct mqtt_server *server,
                             const struct mqtt_caller *caller, const char *space);
void mqtt_rules_mirror_stop(struct mqtt_rules_mirror *mirror);

#endif
