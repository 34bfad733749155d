// Replaces broker/listeners/mqtt/link/front_end.h. The session accepts everything, answers after a
// delay, and sends each message back with QoS 0.
#ifndef GEMINGA_TESTS_UNIT_MQTT_FRONT_ECHO_SESSION_H
#define GEMINGA_TESTS_UNIT_MQTT_FRONT_ECHO_SESSION_H

#include "broker/listeners/mqtt/link/front_end.h"

struct echo_session {
    uint64_t delay_ns;  // set by the test, like `room`
    unsigned room;      // the channel is full with this many unanswered requests
    unsigned opened, closed, published;
    struct mqtt_disconnect disconnect;
    struct mqtt_channel_memory *memory;  // of the last channel
};
extern struct echo_session echo_session;

#endif
