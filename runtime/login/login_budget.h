// Connections whose peers have not logged in. Anybody can open them, so they take their memory from
// a small separate budget (`login_budget` of the machine), never from that of clients.
//
// Each loop has a part of that budget. When it is used up, the connection that has held its memory
// longest is closed with RT_ECANCELED, so a new client always finds room. Connections that hold
// much memory displace only each other. A frame above 1 MiB closes its connection.
//
// TLS handshakes and very large messages instead reserve their memory and wait for it. Such a
// connection is closed only if another one waits and it has had a few seconds.
//
// All functions but rt_conn_await_login do nothing to a connection that does not await a login.
#ifndef GEMINGA_RUNTIME_LOGIN_LOGIN_BUDGET_H
#define GEMINGA_RUNTIME_LOGIN_LOGIN_BUDGET_H

#include "runtime/stream.h"

enum { RT_LOGIN_SMALL_BYTES = 16 << 10 };  // A message up to this size needs no reservation.

// Called directly after rt_conn_accept, or when a protocol needs new credentials. Does nothing to a
// connection that is closing or has an account.
void rt_conn_await_login(struct rt_conn *conn);
// Ends the wait: the connection uses the budget in its options again. rt_conn_set_account does so,
// too.
void rt_conn_logged_in(struct rt_conn *conn);
static inline bool rt_conn_awaits_login(const struct rt_conn *conn) {
    return conn->login != NULL;
}

// Sets how many bytes the protocol keeps for the connection outside the stream. Making room may
// close other connections, never this one.
void rt_conn_login_charge(struct rt_conn *conn, size_t bytes);

// Reserves memory for a message of which the peer has announced the size; the protocol pauses the
// stream meanwhile. `granted` is called in a later turn, unless the wait for the login or the
// reservation has ended. A connection has one reservation at most.
void rt_conn_login_reserve(struct rt_conn *conn, size_t bytes,
                           void (*granted)(struct rt_conn *conn));
// Like rt_conn_login_reserve, for the TLS handshake, which has a memory pool of its own.
void rt_conn_login_reserve_handshake(struct rt_conn *conn, void (*granted)(struct rt_conn *conn));
void rt_conn_login_unreserve(struct rt_conn *conn);

#endif
