// Devices on the two brokers of tests/sim/service/cluster.h, for tests that tell one story. Each
// function runs the simulator until its step is over, and fails the test after two minutes.
// GEMINGA_TEST_LOG=1 prints all packets.
#ifndef GEMINGA_TESTS_SIM_MQTT_SCENE_H
#define GEMINGA_TESTS_SIM_MQTT_SCENE_H

#include "tests/sim/mqtt/device.h"
#include "tests/sim/service/cluster.h"

// The brokers get an MQTT port, two shards and then `flags`, which end with NULL and may be NULL.
void scene_open(uint64_t seed, const char *const *flags);
void scene_close(void);  // also frees the devices

// A device of MQTT 5 that is not connected yet. Its session never expires, and it connects again by
// itself, to the other broker first. The test may change these options.
struct device *scene_device(const char *client, unsigned broker);

bool scene_connect(struct device *device);  // returns whether the session was present
void scene_leave(struct device *device, enum device_ending ending);
// These return the reason code of the answer.
uint8_t scene_await(const struct device_request *request);
uint8_t scene_subscribe(struct device *device, const char *filter, uint8_t options);
uint8_t scene_publish(struct device *device, const char *topic, const char *text, uint8_t qos);

struct device_delivery scene_receive(struct device *device);  // the oldest that was not taken yet
void scene_expect(struct device *device, const char *text);   // as the next delivery
unsigned scene_unread(const struct device *device);

#endif
