// Runs one request for a client that was authenticated outside of this listener. The request gets
// its own connection, without a socket or an `endpoint`, so the usual permissions, limits and audit
// lines apply. Its handler finds no broker nodes. It must not send records or depend on `hurry`.
//
// Loop: the server's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_STAND_IN_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_STAND_IN_H

#include "broker/listeners/kafka/core/conn.h"

// Everything that it points to is copied, except `context`.
struct kafka_stand_in_call {
    const char *space;
    const char *role, *proxy;  // as for broker_principal_assume
    struct broker_role_lists lists;
    struct rt_bytes frame;  // without its length, like `response`
    // Runs once, in a later turn. `response` is empty if the request has closed the connection.
    void (*done)(void *context, struct rt_bytes response);
    void *context;
};
// The server must not be stopping.
void kafka_stand_in_run_request(struct kafka_server *server,
                                const struct kafka_stand_in_call *call);

#endif
