// Helpers for the steps of commands: replies, errors, and waiting.
//
// A function that takes `again` returns false or NULL if the calling step has to return. The
// command has then either failed, or waits and later continues with the step `again`.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_CHANNEL_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_CHANNEL_H

#include "broker/listeners/amqp/session/conn.h"

void amqp_channel_set_state(struct amqp_channel *channel, enum amqp_channel_state state);
// Sends the reply unless the request has `nowait`.
void amqp_channel_reply(struct amqp_channel *channel, const struct proto_amqp_method *request,
                        const struct proto_amqp_method *reply);
// Closes the channel or the connection, as the code demands.
void amqp_channel_refuse(struct amqp_channel *channel, const struct proto_amqp_error *error);
void amqp_channel_fail(struct amqp_channel *channel, enum proto_amqp_code code, const char *format,
                       ...) RT_PRINTF(3, 4);

// WAITING

// Suspends the command. It continues with `next` once each call of this function has been matched
// by an amqp_channel_resume.
void amqp_channel_await(struct amqp_channel *channel, amqp_step_fn *next);
void amqp_channel_resume(struct amqp_channel *channel);
// Awaits the answer of a queue, which `next` finds in the channel's `answer`.
struct amqp_completion amqp_channel_await_answer(struct amqp_channel *channel, amqp_step_fn *next);
// Returns whether the queue's reply is usable. If the queue was deleted, the command restarts with
// `again` after a sync.
bool amqp_channel_has_answer(struct amqp_channel *channel, amqp_step_fn *again);

void amqp_channel_sync(struct amqp_channel *channel, amqp_step_fn *next);
// Whether a sync has begun and ended since the command arrived. `sync_err` has its result.
bool amqp_channel_has_synced(struct amqp_channel *channel, amqp_step_fn *again);
// Like amqp_channel_has_synced, and fails with 541 if the sync has failed.
bool amqp_channel_knows_vhost(struct amqp_channel *channel, amqp_step_fn *again);

// QUEUES

// Returns the name of the method's queue, or of the last declared one. An empty result means that
// the command has failed.
struct rt_bytes amqp_channel_queue_name(struct amqp_channel *channel,
                                        const struct proto_amqp_method *method,
                                        struct amqp_name *room);
// Returns the queue with this name, or fails the command with 404 or 405.
const struct amqp_queue_definition *amqp_channel_find_queue(struct amqp_channel *channel,
                                                            struct rt_bytes name,
                                                            amqp_step_fn *again);

#endif
