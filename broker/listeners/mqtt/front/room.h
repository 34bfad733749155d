// Limits the memory and CPU time of a namespace's connections on one loop. A connection that lacks
// either for its next packet waits, and is not read meanwhile.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_ROOM_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_ROOM_H

#include "broker/listeners/mqtt/front/state.h"

// `resume` handles the buffered packets of a connection whose wait has ended.
void mqtt_rooms_open(struct mqtt_front *front, void (*resume)(struct mqtt_conn *conn));
void mqtt_rooms_close(struct mqtt_front *front);

// Charges the connection to its tenant from now on. Returns the code of a refusal, or 0.
uint8_t mqtt_room_enter(struct mqtt_conn *conn);
void mqtt_room_leave(struct mqtt_conn *conn);  // its stream has closed
// Sets the memory charged for the connection's aliases. Returns false if the tenant has no memory
// for an increase.
bool mqtt_room_set_alias_bytes(struct mqtt_conn *conn, size_t bytes);

// INPUT. The first three functions require mqtt_room_enter. If they return false, the connection
// waits.

bool mqtt_room_admits_request(struct mqtt_conn *conn);        // a PUBLISH, SUBSCRIBE or UNSUBSCRIBE
bool mqtt_room_reserve(struct mqtt_conn *conn, size_t size);  // for an incomplete packet
bool mqtt_room_continue_or_await_turn(struct mqtt_conn *conn);
void mqtt_room_await_turn(struct mqtt_conn *conn);
// Charges the buffered input. This may end other connections whose incomplete packets are older.
void mqtt_room_charge_input(struct mqtt_conn *conn);
void mqtt_room_end_reservation(struct mqtt_conn *conn);

#endif
