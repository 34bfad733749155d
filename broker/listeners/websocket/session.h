// One WebSocket and the producer or consumer behind it. Private to broker/listeners/websocket.
//
//   OPENING  the producer or consumer is being created; the HTTP request waits for its answer
//   OPEN     the WebSocket is connected
//   CLOSING  the WebSocket has ended; the producer or consumer is being closed, then all is freed
#ifndef GEMINGA_BROKER_LISTENERS_WEBSOCKET_SESSION_H
#define GEMINGA_BROKER_LISTENERS_WEBSOCKET_SESSION_H

#include "broker/listeners/websocket/websocket.h"
#include "broker/service/handles/handle.h"
#include "broker/service/identity/expiry.h"
#include "broker/service/tenants/connections.h"
#include "runtime/hash.h"
#include "runtime/json/json.h"

// Error codes of Pulsar's WebSocket API: docs/protocols/pulsar-admin.md, 19.
enum websocket_error {
    WEBSOCKET_BAD_JSON = 3,
    WEBSOCKET_NOT_AUTHENTICATED = 5,
    WEBSOCKET_NOT_AUTHORIZED = 6,
    WEBSOCKET_BAD_PAYLOAD = 7,
    WEBSOCKET_UNKNOWN_ERROR = 8
};

// What the WebSockets of one role hold together. Superusers count as one role.
struct websocket_role {
    UT_hash_handle hh;
    size_t sockets;
    size_t held_bytes;  // messages that their clients have not taken yet
    // The time that deliveries have taken in the turn that began at turn_ns.
    uint64_t turn_ns, spent_ns;
    uint64_t paced_ns;  // while memory is short: when the next message may be delivered
    size_t expanded_max;
    char name[];
};

struct websocket_session;
struct websocket_session_kind {
    bool publishes;
    struct websocket_connection_events events;
    // Closes the producer or consumer, then posts session->closed.
    void (*close)(struct websocket_session *session);
    void (*release)(struct websocket_session *session);
};

enum websocket_phase { WEBSOCKET_OPENING, WEBSOCKET_OPEN, WEBSOCKET_CLOSING };

struct websocket_session {
    struct rt_list link;
    struct broker_websockets *sockets;
    struct websocket_role *role;
    struct rt_account *account;  // held; it is charged once the topic has accepted the user
    struct broker_tenant_uses tenant;
    struct broker_expiry expiry;  // watches the user; the handle watches the time
    const struct websocket_session_kind *kind;
    struct rt_http_request *request;  // while OPENING
    struct websocket_connection conn;
    enum websocket_phase phase;
    struct rt_task closed;
};

// Called when the writer or subscriber was opened, or has failed. Answers the request. Returns
// whether the WebSocket is open now.
bool websocket_session_opened(struct websocket_session *session,
                              const struct broker_handle_result *result);
// For events.closed of the connection.
void websocket_session_disconnected(struct websocket_connection *conn);
// Closes the WebSocket because of an error of Pulsar's list.
void websocket_session_fail(struct websocket_session *session, enum websocket_error error);

// The writer or subscriber was open and has failed for good, for instance because the token of the
// user has expired. Closes the WebSocket.
void websocket_session_ended(struct websocket_session *session,
                             const struct broker_handle_result *result);

// What a session is made of. Borrowed for the call.
struct websocket_opening {
    struct broker_service *service;
    const struct broker_handle_user *user;
    struct websocket_role *role;
    const struct rt_http_request *request;
    const struct broker_websocket_target *target;
};
// Create the session of a valid request, and its writer or subscriber. Return NULL if a query
// parameter is invalid; `why` says which.
struct websocket_session *websocket_producer_new(const struct websocket_opening *opening,
                                                 struct rt_why *why);
struct websocket_session *websocket_consumer_new(const struct websocket_opening *opening,
                                                 struct rt_why *why);

#endif
