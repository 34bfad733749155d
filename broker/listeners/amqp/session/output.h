// Writes frames to a client. Nothing is written once the socket has closed.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_OUTPUT_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_OUTPUT_H

#include "broker/listeners/amqp/session/state.h"

// A pointer to a method with these fields.
#define AMQP_METHOD(...) (&(const struct proto_amqp_method){.id = __VA_ARGS__})

void amqp_output_method(struct amqp_conn *conn, uint16_t channel,
                        const struct proto_amqp_method *method);
// Writes a method with content. `delivery_count` is that of struct amqp_delivery.
void amqp_output_message(const struct amqp_channel *channel, const struct proto_amqp_method *method,
                         const struct amqp_message *message, uint32_t delivery_count);
void amqp_output_heartbeat(struct amqp_conn *conn);
// Whether so much output is pending that not even deliveries already in flight may be added.
bool amqp_output_overflows(const struct amqp_conn *conn);

#endif
