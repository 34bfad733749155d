// A front with the echo session, and one device, on a simulated machine. There is one rig at a
// time.
#ifndef GEMINGA_TESTS_UNIT_MQTT_FRONT_RIG_H
#define GEMINGA_TESTS_UNIT_MQTT_FRONT_RIG_H

#include "runtime/bytes.h"

// The device is connected and has sent nothing. The front does not know the rules yet.
void rig_open(bool has_websocket);
// Without the namespace, the rules refuse every device.
void rig_set_rules(bool has_namespace);
void rig_send(struct rt_bytes bytes);
void rig_hang_up(void);
void rig_wait_ms(uint64_t duration_ms);
// Returns the bytes that the device has received since the last call. They last until the next
// step.
struct rt_bytes rig_take(void);
bool rig_is_connected(void);
size_t rig_peak_bytes(void);  // of the front's stream buffers
void rig_stop(bool is_gradual);
// Stops the front, and asserts that it has released everything.
void rig_close(void);

#endif
