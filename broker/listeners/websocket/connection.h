// A WebSocket connection: takes over an HTTP request, sends and receives text messages, answers
// pings, and closes with the handshake of RFC 6455.
//
// Loop: that of the HTTP request.
#ifndef GEMINGA_BROKER_LISTENERS_WEBSOCKET_CONNECTION_H
#define GEMINGA_BROKER_LISTENERS_WEBSOCKET_CONNECTION_H

#include "runtime/account.h"
#include "runtime/http/http.h"
#include "runtime/http/websocket_frames.h"

struct websocket_connection;

struct websocket_connection_events {
    void (*text)(struct websocket_connection *conn, struct rt_bytes message);
    void (*drained)(struct websocket_connection *conn);  // no longer full
    void (*closed)(struct websocket_connection *conn);   // last callback; runs in a later turn
};

struct websocket_limits {
    size_t message_size_max;
    uint64_t ping_ns;  // interval of pings; 0: none
    uint64_t idle_ns;  // a connection without traffic is closed after this time
};

// Embedded in the caller's state, which must stay valid until `closed`.
struct websocket_connection {
    struct rt_http_upgrade upgrade;  // private, like all fields
    struct rt_http_request *request;
    const struct websocket_connection_events *events;
    const struct websocket_limits *limits;
    struct rt_loop *loop;
    struct websocket_parser parser;
    struct rt_buf held;          // input that arrived while the connection was paused
    struct rt_account *account;  // borrowed; set by the owner after the accept
    struct rt_charge charge;
    struct rt_timer idle, ping;
    uint64_t active_ns;
    struct rt_task later;
    bool is_paused, sent_close, is_over, is_later, is_lost, is_in_message;
};

// Returns why the request is not a valid WebSocket handshake, or NULL.
const char *websocket_handshake_problem(const struct rt_http_request *request);
// Answers a valid handshake. `limits` and `events` are borrowed until `closed`.
void websocket_connection_accept(struct websocket_connection *conn, struct rt_http_request *request,
                                 const struct websocket_limits *limits,
                                 const struct websocket_connection_events *events);
void websocket_connection_send(struct websocket_connection *conn, struct rt_bytes text);
// Sends a fragment of a message. The next websocket_connection_send has the last one.
void websocket_connection_send_part(struct websocket_connection *conn, struct rt_bytes text);
bool websocket_connection_may_send(
    const struct websocket_connection *conn);  // false once it closes
bool websocket_connection_is_full(const struct websocket_connection *conn);
// After `closed`: whether the peer has gone or fallen silent without a close frame, or has closed
// because of an error of its own or a message that is too large for it.
bool websocket_connection_is_lost(const struct websocket_connection *conn);
// No `text` until resumed. Messages that have arrived are kept.
void websocket_connection_pause(struct websocket_connection *conn);
void websocket_connection_resume(struct websocket_connection *conn);
// Sends a close frame and waits for the peer's. Idempotent. `reason` is cut after 123 bytes.
void websocket_connection_send_close(struct websocket_connection *conn,
                                     enum websocket_status status, const char *reason);
// Sends a close frame and closes without waiting for the peer's.
void websocket_connection_end(struct websocket_connection *conn, enum websocket_status status,
                              const char *reason);

#endif
