// The parts of struct broker_listener that broker/node sets up for each listener.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_LISTENER_INTERNAL_H
#define GEMINGA_BROKER_SERVICE_LISTENER_INTERNAL_H

#include "broker/service/connection_limits.h"
#include "broker/service/listener.h"

// Counts the connections of all listeners.
struct broker_connection_gate {
    struct rt_loop *loop;
    struct broker_connection_limits limits;
    unsigned tickets;                // private from here; tasks of the gate that other loops have
    struct broker_gate_loop *loops;  // by the index of the machine's loop; NULL: none
    struct rt_task *closed;
};
// Lets the gate know the connections of each loop, for broker_connection_gate_step_aside. Called
// before the first connection.
void broker_connection_gate_open(struct broker_connection_gate *gate);
// With `is_aside` all connections are dismissed, and new ones are refused until the next call.
void broker_connection_gate_step_aside(struct broker_connection_gate *gate, bool is_aside);
// Called after all listeners have closed. Defers `closed` when no other loop will post to the gate.
void broker_connection_gate_close(struct broker_connection_gate *gate, struct rt_task *closed);

// Registers the metrics of the listener's row, and removes them.
void broker_listener_meters_open(struct broker_listener *listener);
void broker_listener_meters_close(struct broker_listener *listener);

#endif
