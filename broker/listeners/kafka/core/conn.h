// The connection of a Kafka client. It stays on one loop, and in memory until its requests have
// ended and its references are gone.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_CONN_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_CONN_H

#include "broker/listeners/kafka/core/endpoints.h"
#include "broker/listeners/kafka/core/server.h"
#include "broker/service/identity.h"
#include "broker/service/net/net.h"

struct kafka_conn {
    struct kafka_server *server;
    const struct broker_endpoint *endpoint;  // the port to which the client has connected
    struct broker_net_conn net;
    // Known before the first request that needs a login. Its role never changes.
    struct broker_principal principal;
    // "tenant/namespace" of its topics, groups and transactional ids. Fixed by the login.
    const char *space;
    const char *software;  // "librdkafka 2.6.0", if the client has said so; else "kafka"
    void *states[KAFKA_MODULES];
    struct rt_arena arena;
    bool is_closed;
    uint64_t login_end_ns;  // from then on only a new login is accepted; 0: never
    // While it is set, frames have no header and go to this function.
    void (*takes_bare_frame)(struct kafka_conn *conn, struct rt_bytes frame);

    struct rt_list link;            // private from here
    struct kafka_request *waiting;  // has not started; nothing is read meanwhile
    struct rt_list running;         // requests without a sent response, the oldest first
    struct rt_list answered;        // requests that are freed in the next turn
    size_t request_count, request_bytes;
    struct rt_timer throttle;
    struct rt_account_wait turn;  // for which `waiting` waits
    struct rt_task advance;
    uint64_t throttled_until_ns;
    unsigned refs;
    bool is_advance_queued, is_forgotten;
};

// Keeps the struct and its principal in memory. The listener does not close while one is held.
void kafka_conn_ref(struct kafka_conn *conn);
void kafka_conn_unref(struct kafka_conn *conn);
// Called once the principal is known. The connection is charged to its account from now on.
void kafka_conn_mark_logged_in(struct kafka_conn *conn);
struct rt_bytes kafka_conn_host(struct kafka_conn *conn);  // the client's address without its port
// Reads no further request for `wait_ns`.
void kafka_conn_throttle(struct kafka_conn *conn, uint64_t wait_ns);
// Closes the connection after sending the complete responses. `why` is logged unless it is NULL.
void kafka_conn_close(struct kafka_conn *conn, const char *why);
// In the next turn, frees what has ended and starts what may start.
void kafka_conn_advance_later(struct kafka_conn *conn);

#endif
