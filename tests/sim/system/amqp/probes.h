// The linker leads some calls of the listener through probes.c (--wrap), which counts references to
// messages and plants bugs.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_AMQP_PROBES_H
#define GEMINGA_TESTS_SIM_SYSTEM_AMQP_PROBES_H

#include <stdint.h>

// The lower bits of `planted_bugs` belong to the broker and to MQTT.
enum {
    AMQP_BUG_NO_MARKS = 1 << 26,
    AMQP_BUG_WIDE_PREFETCH = 1 << 27,
    AMQP_BUG_ALL_CYCLES = 1 << 28,
    AMQP_BUG_SINGLE_ACKS = 1 << 29,
    AMQP_BUG_LEAK = 1 << 30
};

int64_t probes_count_references(void);  // of all brokers, also of those that have died

#endif
