// Authentication of a connection, and authorization of its commands:
// docs/protocols/pulsar-wire-behaviour.md, 3 and 21. Private to broker/listeners/pulsar.
//
// A command that needs a permission waits until the metadata records were read, and is then handled
// as if it had just arrived. It is dropped if the client meanwhile closes the producer or consumer
// that the command would create.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_ACCESS_H

#include "broker/service/identity.h"
#include "proto/pulsar/pulsar.h"

struct broker_conn;
struct broker_refusal;

// `refusal` is NULL if the client has the permission for the command.
typedef void conn_permitted_fn(struct broker_conn *conn, struct proto_pulsar_command *command,
                               const struct broker_refusal *refusal);

void conn_access_init(struct broker_conn *conn, void (*logged_in)(struct broker_conn *conn));
// Calls `logged_in`, perhaps before it returns, or sends an error and ends the connection.
void conn_access_authenticate(struct broker_conn *conn, const struct proto_pulsar_connect *connect);
// Called once the client's permission on the topic is known. Returns false after refusing the
// request, because the topic's tenant has reached its limit of connections.
bool conn_access_use_tenant(struct broker_conn *conn, struct rt_bytes topic, uint64_t request);
// conn_forwarded_client_accept accepts the identity of a client that a gateway forwards, or its new
// roles. conn_forwarded_client_send sends the identity of a client that was authenticated here to
// the gateway, which forwards it to the servers of the other loops.
rt_err conn_forwarded_client_accept(struct broker_conn *conn, struct rt_bytes packet);
void conn_forwarded_client_send(struct broker_conn *conn);
rt_err on_auth_response(struct broker_conn *conn, struct proto_pulsar_command *command);

// command_permissions.c: the right that a command needs. Each row of the table in commands.c names
// one.
enum conn_right {
    CONN_RIGHT_NO_COMMAND,  // the type has no row, so clients may not send it
    CONN_RIGHT_ANYBODY,
    CONN_RIGHT_AUTHENTICATED,
    // The command names a producer, consumer or watcher by an id of its own connection. The
    // permission was checked when that object was created.
    CONN_RIGHT_OWN_OBJECT,
    CONN_RIGHT_OWN_TRANSACTION,  // the coordinator compares the role with that of the transaction
    CONN_RIGHT_SUPERUSER,  // the handler checks it, since it has Pulsar's answer for a refusal
    // Permissions on the topic or namespace that the command names. conn_access_defer_if_needed
    // checks these.
    CONN_RIGHT_LOOKUP,
    CONN_RIGHT_PRODUCE,
    CONN_RIGHT_CONSUME
};
// Returns true if the command waits for a permission. `done` is then called once, unless the
// connection closes before. `bytes` is the encoded command.
bool conn_access_defer_if_needed(struct broker_conn *conn,
                                 const struct proto_pulsar_command *command, enum conn_right right,
                                 struct rt_bytes bytes, conn_permitted_fn *done);

#endif
