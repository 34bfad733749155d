// MQTT over WebSocket: answers the handshake and control frames, and yields the bytes of binary
// frames as they arrive.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_WEBSOCKET_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_WEBSOCKET_H

#include "broker/listeners/mqtt/front/state.h"

struct mqtt_websocket *mqtt_websocket_new(void);
void mqtt_websocket_free(struct mqtt_websocket *websocket);  // also NULL
// The memory of an incomplete handshake. NULL is allowed.
size_t mqtt_websocket_handshake_bytes(const struct mqtt_websocket *websocket);

// Appends to the connection's `input`, and sets `has_left` at a close frame or a fault. Returns the
// fault as a static text, or NULL.
const char *mqtt_websocket_feed(struct mqtt_conn *conn, struct rt_bytes bytes);
// Begins a binary frame, whose content the caller sends next.
void mqtt_websocket_begin_frame(struct mqtt_conn *conn, size_t size);
void mqtt_websocket_send_close(struct mqtt_conn *conn);

#endif
