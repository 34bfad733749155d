// Applies the share of a role (broker/service/identity.h) to a connection's requests and to the
// time of its commands. Private to broker/listeners/pulsar.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_ROLE_SHARE_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_ROLE_SHARE_H

#include "broker/listeners/pulsar/conn.h"

// Whether the role may hold this much more. Otherwise answers the request with `error`.
bool conn_role_memory_admit(struct broker_conn *conn, size_t bytes, uint64_t request,
                            enum proto_pulsar_server_error error);

// Called around each command. A connection whose commands have held the loop for some milliseconds
// is not read for a while, so that slow commands of a role take at most half of the loop's time.
void conn_command_begin(struct broker_conn *conn);
void conn_command_end(struct broker_conn *conn, size_t size);

#endif
