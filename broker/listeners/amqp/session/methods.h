// The first steps of the methods of a channel. commands.c has their table.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_METHODS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_METHODS_H

#include "broker/listeners/amqp/session/confirms.h"

// declaring.c
void amqp_do_exchange_declare(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_exchange_delete(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_exchange_binding(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_queue_declare(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_queue_binding(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_queue_purge(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_queue_delete(struct amqp_channel *channel, const struct proto_amqp_method *method);

// publishing.c
void amqp_do_publish(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_confirm_select(struct amqp_channel *channel, const struct proto_amqp_method *method);

// consuming.c
void amqp_do_qos(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_consume(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_cancel(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_get(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_settle(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_recover(struct amqp_channel *channel, const struct proto_amqp_method *method);

// transactions.c
void amqp_do_tx_select(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_tx_commit(struct amqp_channel *channel, const struct proto_amqp_method *method);
void amqp_do_tx_rollback(struct amqp_channel *channel, const struct proto_amqp_method *method);
// Keeps a routed message until the commit. If `is_returned`, the commit returns it to the
// publisher.
void amqp_transaction_add(struct amqp_channel *channel, const struct amqp_message *message,
                          const struct amqp_route *route, bool is_returned);
// Forgets the uncommitted publishes and settlements.
void amqp_transaction_clear(struct amqp_channel *channel);

#endif
