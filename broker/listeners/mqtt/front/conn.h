// The states of a connection: when it is read, its time limits, and its end. No function frees it.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_CONN_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_CONN_H

#include "broker/listeners/mqtt/front/state.h"

void mqtt_conn_set_state(struct mqtt_conn *conn, enum mqtt_conn_state state);
// Whether the next packet may be handled now.
bool mqtt_conn_accepts_packets(const struct mqtt_conn *conn);
// Pauses or resumes the stream, and sets the timer. Called after each change of what the connection
// waits for.
void mqtt_conn_update_timer_and_reading(struct mqtt_conn *conn);
// Called when the timer has fired.
void mqtt_conn_check_time(struct mqtt_conn *conn);

// Logs at a limited rate.
void mqtt_conn_log(struct mqtt_conn *conn, const char *event, const char *reason);

// ENDING. These do nothing to a connection that has ended.

// Ends the connection without sending anything to the device.
void mqtt_conn_close_channel_and_stream(struct mqtt_conn *conn,
                                        const struct mqtt_disconnect *disconnect);
// Sends the code in CONNACK or DISCONNECT, if the MQTT version allows, and ends the connection. Its
// will is published. `reason` is logged unless it is NULL.
void mqtt_conn_end_with_code(struct mqtt_conn *conn, uint8_t code, const char *reason);
// Like mqtt_conn_end_with_code, but first waits up to 2 s for the earlier requests to be answered.
// `reason` must be static.
void mqtt_conn_end_after_answers(struct mqtt_conn *conn, uint8_t code, const char *reason);
// mqtt_conn_end_after_answers() for an invalid packet, which is counted.
void mqtt_conn_reject(struct mqtt_conn *conn, uint8_t code, const char *reason);

#endif
