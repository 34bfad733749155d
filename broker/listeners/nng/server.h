// The state that the files of this listener share. All of it belongs to the broker's first loop.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_SERVER_H
#define GEMINGA_BROKER_LISTENERS_NNG_SERVER_H

#include "broker/listeners/nng/request.h"
#include "broker/listeners/nng/settings.h"
#include "broker/service/listener.h"

enum broker_nng_statistic {
    BROKER_NNG_CONNECTIONS,
    BROKER_NNG_PUBLISHED,
    BROKER_NNG_DELIVERED,
    BROKER_NNG_BROADCASTS,
    BROKER_NNG_ERRORS,
    BROKER_NNG_PUSHES_DROPPED,
    BROKER_NNG_LEASES_EXPIRED,
    BROKER_NNG_STATISTICS
};

enum { BROKER_NNG_SOCKETS = RT_NNG_PUB + 1 };

// Counts the pushed messages that have no result yet, for one producer, one role or the whole
// listener.
struct broker_nng_push_share {
    size_t bytes;
    struct rt_buf held;  // results of rt_nng_hold: the connections that wait for room here
};

struct broker_nng_server {
    const struct broker_listener *listener;
    const struct broker_nng_settings *settings;
    struct broker_service *service;
    struct rt_loop *loop;
    struct rt_nng_socket sockets[BROKER_NNG_SOCKETS];  // by protocol
    bool is_open[BROKER_NNG_SOCKETS];
    struct rt_log_limit push_log_limit, feed_log_limit;  // Neither kind of line hides the other.
    bool is_stopping;
    struct rt_timer *stop_step;  // listener.c; not NULL while a step of the stop waits

    struct broker_nng_request request;  // the one that is being handled
    struct rt_buf text;                 // holds a reply or a key of a table while it is built

    struct broker_nng_login *logins;        // users.c; uthash by token
    struct broker_nng_key_wait *key_waits;  // key_waits.c; uthash by token
    size_t key_wait_bytes;                  // key_waits.c; of the requests that wait
    struct broker_nng_account *accounts;    // users.c; uthash by role
    struct broker_nng_handle *handles;      // handles.c; uthash by kind, token and names
    size_t handle_count;                    // includes handles that are closing
    struct broker_nng_call *calls;          // calls.c; uthash by route and content
    struct rt_list answered_calls;          // calls.c; oldest first
    size_t answered_count;
    size_t pending_bytes;                 // publishing.c; of messages without a result
    struct broker_nng_push_share pushes;  // push_flow.c
    struct broker_nng_lease *leases;      // receiving.c; uthash by role, names and id
    size_t acks_under_way;                // receiving.c
};

// Called when a publish, an acknowledgement, a handle or a socket has ended.
static inline void broker_nng_stop_wake(const struct broker_nng_server *server) {
    if (server->stop_step) rt_timer_after(server->stop_step, 0);
}

static inline void broker_nng_count(const struct broker_nng_server *server,
                                    enum broker_nng_statistic statistic) {
    broker_listener_count(server->listener, statistic, 1);
}

#endif
