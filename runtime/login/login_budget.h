// Connections whose peers have not logged in. Anybody can open them, so they take their memory from
// a small budget of their own (`login_budget` of the machine), and never from that of clients.
//
// Each loop has a part of that budget. When it is used up, the connection that has held its memory
// for the longest time is closed with RT_ECANCELED, so a new client always finds room. Connections
// that hold much displace only each other. A frame above 1 MiB closes its connection.
//
// TLS handshakes, and messages too large for that, reserve their memory and wait for it instead.
// Their holders are closed only if another connection waits and they have had a few seconds.
//
// All functions but the first do nothing to a connection that does not await a login.
#ifndef GEMINGA_RUNTIME_LOGIN_LOGIN_BUDGET_H
#define GEMINGA_RUNTIME_LOGIN_LOGIN_BUDGET_H

#include "runtime/stream.h"

enum { RT_LOGIN_SMALL_BYTES = 16 << 10 };  // A message up to this size needs no reservation.

// Called directly after rt_conn_accept, or when a protocol needs new credentials. Does nothing to a
// connection that is closing or has an account.
void rt_conn_await_login(struct rt_conn *conn);
// The connection returns to the budget of its options. rt_conn_set_account ends the wait, too.
void rt_conn_logged_in(struct rt_conn *conn);
static inline bool rt_conn_awaits_login(const struct rt_conn *conn) {
    return conn->login != NULL;
}

// Sets how many bytes the protocol keeps for the connection outside the stream. It closes only
// other connections.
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
