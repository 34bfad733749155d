// The handlers of all commands, for the table in commands.c. Private to broker/listeners/pulsar.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_COMMANDS_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_COMMANDS_H

#include "broker/listeners/pulsar/conn.h"

// commands.c
void broker_conn_accept(struct broker_server *server, struct rt_incoming *incoming,
                        const char *network);

// Command handlers. An error closes the connection.
typedef rt_err conn_handler(struct broker_conn *conn, struct proto_pulsar_command *command);
// keep_alive.c
rt_err on_pong(struct broker_conn *conn, struct proto_pulsar_command *command);
// lookup.c
void conn_lookup_refuse(struct broker_conn *conn, uint64_t request,
                        const struct broker_refusal *refusal);
rt_err on_lookup(struct broker_conn *conn, struct proto_pulsar_command *command);
// transactions.c
rt_err on_new_txn(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_tc_connect(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_add_partition_to_txn(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_add_subscription_to_txn(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_end_txn(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_end_txn_on_partition(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_end_txn_on_subscription(struct broker_conn *conn, struct proto_pulsar_command *command);
// topic_lists.c
rt_err on_topics(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_watch_topics(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_watch_close(struct broker_conn *conn, struct proto_pulsar_command *command);
void conn_watches_end(struct broker_conn *conn);
// A command may add this many topics or subscriptions to a transaction. Clients add one
// at a time.
enum { CONN_TXN_JOIN_MAX = 1000 };
void conn_txn_partition_refuse(struct broker_conn *conn, uint64_t request,
                               const struct broker_refusal *refusal);
void conn_txn_subscription_refuse(struct broker_conn *conn, uint64_t request,
                                  const struct broker_refusal *refusal);
void conn_schema_refuse(struct broker_conn *conn, uint64_t request,
                        const struct broker_refusal *refusal);
void conn_schema_create_refuse(struct broker_conn *conn, uint64_t request,
                               const struct broker_refusal *refusal);
rt_err on_get_schema(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_get_or_create_schema(struct broker_conn *conn, struct proto_pulsar_command *command);
// partitions.c
void conn_partitions_refuse(struct broker_conn *conn, uint64_t request,
                            const struct broker_refusal *refusal);
rt_err on_partitions(struct broker_conn *conn, struct proto_pulsar_command *command);
// Returns the code for an error of broker_resolve_partitions.
enum proto_pulsar_server_error conn_partitions_error(rt_err err);
// layouts.c
void conn_layout_refuse(struct broker_conn *conn, uint64_t session,
                        const struct broker_refusal *refusal);
rt_err on_layout_lookup(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_layout_close(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_scalable_command(struct broker_conn *conn, struct proto_pulsar_command *command);
void conn_layouts_end(struct broker_conn *conn);
// producer.c
rt_err on_producer(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_close_producer(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_send(struct broker_conn *conn, const struct proto_pulsar_send *send,
               const struct rt_frame *frame, struct rt_bytes entry);
void conn_producers_end(struct broker_conn *conn);
void conn_producers_confirm_alive(struct broker_conn *conn);
// consumer.c
rt_err on_subscribe(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_flow(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_close_consumer(struct broker_conn *conn, struct proto_pulsar_command *command);
// Call this after sending the ERROR that answers the SUBSCRIBE of consumer `id`.
void conn_subscribe_refused(struct broker_conn *conn, uint64_t id);
void conn_consumers_end(struct broker_conn *conn);
void conn_consumers_resume(struct broker_conn *conn);         // its output was sent
void conn_consumers_confirm_alive(struct broker_conn *conn);  // the client has answered a probe
// fetches.c. Returns false if the request is not for a fetch. Otherwise it has been answered.
bool conn_fetch_start(struct broker_conn *conn, const struct proto_pulsar_subscribe *request);
void conn_fetch_hurry(struct broker_conn *conn, uint64_t id);
void conn_fetch_close(struct broker_conn *conn, uint64_t id);
void conn_fetches_resume(struct broker_conn *conn);  // its output was sent
void conn_fetches_end(struct broker_conn *conn);
// acks.c
rt_err on_ack(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_redeliver(struct broker_conn *conn, struct proto_pulsar_command *command);
// consumer_requests.c
rt_err on_unsubscribe(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_seek(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_get_last_message_id(struct broker_conn *conn, struct proto_pulsar_command *command);
rt_err on_consumer_stats(struct broker_conn *conn, struct proto_pulsar_command *command);

#endif
