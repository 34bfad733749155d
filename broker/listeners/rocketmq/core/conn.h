// The connection of a RocketMQ client. It stays on one loop, and in memory until its requests have
// ended and the modules have forgotten it.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_CONN_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_CONN_H

#include "broker/listeners/rocketmq/core/server.h"
#include "broker/service/identity/known_accesses.h"
#include "broker/service/net/net.h"
#include "broker/service/tenants/connections.h"
#include "proto/rocketmq/codes.h"
#include "proto/rocketmq/frame.h"
#include "proto/rocketmq/message.h"
#include "runtime/address.h"

struct rocketmq_conn {
    struct rocketmq_server *server;
    struct broker_net_conn net;
    // Known before the first request reaches a handler. Its role never changes.
    struct broker_principal principal;
    const char *space;                // "tenant/namespace"; valid as long as the listener
    char address[RT_ADDRESS_SIZE];    // "HOST:PORT" for routes
    struct proto_rocketmq_host host;  // the same for ids and messages
    int32_t version;                  // of the client, by its last request
    void *states[ROCKETMQ_MODULES];
    uint64_t first_lock_ns;  // the stamp of its first request for locks (groups/locks.c)
    uint64_t doubted_ns;     // when a permission last could not be checked
    size_t query_count;      // under way (pull/queries.c)
    bool is_closed;
    bool was_permitted;  // it has passed a check of a permission in its namespace

    struct rt_list link;                 // private from here
    struct rocketmq_request *waiting;    // for a login, while nothing is read; then for its body
    size_t body_size;                    // not 0: the body of `waiting` is the next frame
    struct rocketmq_request *postponed;  // starts again after the throttle
    struct rt_list running, ended;       // requests; the latter are freed in the next turn
    size_t request_count, request_bytes;
    size_t *overdrawn_bytes;  // of its port, in the server
    struct rt_list checks;    // requests that wait for a permission; the first one is being checked
    struct broker_permission permission;
    struct broker_known_accesses permitted;
    struct broker_tenant_uses tenants;
    struct rt_buf key;  // the AccessKey of the last login
    struct rt_list calls;
    int32_t next_opaque;
    struct rt_timer throttle;
    uint64_t throttled_until_ns;
    struct rt_task advance;
    bool is_binary, is_advance_queued;
};

// Reads no further request for `wait_ns`.
void rocketmq_conn_throttle(struct rocketmq_conn *conn, uint64_t wait_ns);
// Closes the connection after sending the complete responses. `why` is logged unless it is NULL.
void rocketmq_conn_close(struct rocketmq_conn *conn, const char *why);

// REQUESTS TO THE CLIENT

struct rocketmq_call {
    // Runs once, in a later turn, before the modules forget the connection. `answer` is NULL if the
    // connection has closed or the call has timed out. The arguments are valid during the call.
    void (*done)(struct rocketmq_call *call, const struct proto_rocketmq_header *answer,
                 struct rt_bytes body);
    uint64_t timeout_ms;

    struct rt_list link;  // private from here
    struct rt_timer timer;
    int32_t opaque;
};
// Sends a request, using only the code and the fields of `header`. `call` is NULL if no response is
// wanted. Returns false, and does nothing, if the connection is closed or has much unsent output.
bool rocketmq_conn_call(struct rocketmq_conn *conn, struct proto_rocketmq_header header,
                        struct rt_bytes body, struct rocketmq_call *call);

// FOR THIS FOLDER, AND THE PORTS

void rocketmq_conn_send(struct rocketmq_conn *conn, const struct proto_rocketmq_header *header,
                        struct rt_bytes body);
// Completes the call that `answer` belongs to, or with NULL all calls.
void rocketmq_conn_end_calls(struct rocketmq_conn *conn, const struct proto_rocketmq_header *answer,
                             struct rt_bytes body);
// In the next turn, frees what has ended and reads on.
void rocketmq_conn_advance_later(struct rocketmq_conn *conn);

// Accepts connections (serving.c). The owner of each of its loops is a struct rocketmq_server.
struct broker_net *rocketmq_net_new(const struct broker_listener *listener);

#endif
