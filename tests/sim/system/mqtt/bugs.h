// Bugs that tests plant in MQTT's listener, to show that the rules notice them.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_MQTT_BUGS_H
#define GEMINGA_TESTS_SIM_SYSTEM_MQTT_BUGS_H

// Bits of run.planted_bugs, above the broker's own.
enum {
    MQTT_BUG_NO_IMAGES = 1 << 16,       // checkpoints leave out the sessions of absent devices
    MQTT_BUG_FORGOTTEN_IDS = 1 << 17,   // a repeated PUBLISH of QoS 2 counts as new
    MQTT_BUG_UNRELEASED_IDS = 1 << 18,  // PUBREL does not free the id
    MQTT_BUG_NO_QUEUE = 1 << 19,        // absent devices get nothing
    MQTT_BUG_LASTING_WILLS = 1 << 20,   // DISCONNECT does not cancel the will
    MQTT_BUG_NO_WILLS = 1 << 21,
    MQTT_BUG_NO_SCANS = 1 << 22,  // SUBSCRIBE brings no retained messages
};

#endif
