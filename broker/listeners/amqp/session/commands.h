// Carries out the commands of each channel one after the other, so that replies keep their order.
// A channel's struct exists from its first frame until it is closed and has nothing left to do.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_COMMANDS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_COMMANDS_H

#include "broker/listeners/amqp/session/channel.h"

struct amqp_channel *amqp_commands_channel_ensure(struct amqp_conn *conn, uint16_t number);
// Runs the command now, or copies it for later.
void amqp_commands_submit(struct amqp_channel *channel, struct amqp_command command);
// Goes on with a channel that was woken. This may free it.
void amqp_commands_continue(struct amqp_channel *channel);
// Closes the connection and returns false if the payload is no valid method.
bool amqp_commands_decode(struct amqp_conn *conn, struct rt_bytes payload,
                          struct proto_amqp_method *method);

#endif
