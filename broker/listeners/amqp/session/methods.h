// The first steps of the methods of a channel. commands.c has their table.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_METHODS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_METHODS_H

#include "broker/listeners/amqp/session/confirms.h"

// declaring.c
amqp_step_fn amqp_do_exchange_declare, amqp_do_exchange_delete, amqp_do_exchange_binding;
amqp_step_fn amqp_do_queue_declare, amqp_do_queue_binding, amqp_do_queue_purge,
    amqp_do_queue_delete;

// publishing.c
amqp_step_fn amqp_do_publish, amqp_do_confirm_select;

// consuming.c
amqp_step_fn amqp_do_qos, amqp_do_consume, amqp_do_cancel, amqp_do_get, amqp_do_settle,
    amqp_do_recover;

// transactions.c
amqp_step_fn amqp_do_tx_select, amqp_do_tx_commit, amqp_do_tx_rollback;
// Keeps a routed message until the commit. `is_returned`: it then goes back to the publisher.
void amqp_transaction_add(struct amqp_channel *channel, const struct amqp_message *message,
                          const struct amqp_route *route, bool is_returned);
// Forgets the uncommitted publishes and settlements.
void amqp_transaction_clear(struct amqp_channel *channel);

#endif
