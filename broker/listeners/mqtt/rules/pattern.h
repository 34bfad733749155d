// The texts of a permission pattern, in which ${role} and ${clientid} stand for a device's values.
// Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_PATTERN_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_PATTERN_H

#include "runtime/bytes.h"

enum { MQTT_USES_ROLE = 1, MQTT_USES_CLIENT = 2 };

struct mqtt_template {
    struct rt_bytes text;
    unsigned uses;
};
// Returns false if a "${" begins no known variable. Borrows the text.
bool mqtt_template_parse(struct rt_bytes text, struct mqtt_template *parsed);

struct mqtt_variables {
    struct rt_bytes role, client;
};

// Compares a role or client id with a text that has at most one "*".
bool mqtt_template_matches(const struct mqtt_template *glob, const struct mqtt_variables *variables,
                           struct rt_bytes text);

enum mqtt_coverage {
    MQTT_NOT_COVERED,
    MQTT_COVERED,
    // A variable's value is empty, very long, begins with "$", or has "+", "#" or "/". Inserting it
    // would change the meaning of the filter.
    MQTT_UNFIT_VALUE
};
// Whether the filter template `wide` matches every name that `filter` matches, or with `in_part` at
// least one. `filter` may be a plain name.
enum mqtt_coverage mqtt_template_covers(const struct mqtt_template *wide,
                                        const struct mqtt_variables *variables,
                                        struct rt_bytes filter, bool in_part);

#endif
