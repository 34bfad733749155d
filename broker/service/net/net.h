// The ports and connections of one listener: TLS, PROXY headers, advertised addresses, admission,
// the deadline of the login, idle time, and the drain. The protocol gives its limits and callbacks.
// Nothing here needs a struct broker_service, so a server without topics can use it too.
//
// Loop: broker_net_* on the first; the callbacks and broker_net_conn_* on that of the connection.
#ifndef GEMINGA_BROKER_SERVICE_NET_NET_H
#define GEMINGA_BROKER_SERVICE_NET_NET_H

#include "broker/service/listener.h"
#include "broker/service/net/endpoints.h"
#include "runtime/stream.h"

struct broker_net;

// The connections of one loop.
struct broker_net_loop {
    void *owner;  // the protocol's state of this loop; set by it before the ports open

    struct rt_loop *loop;  // read-only from here
    struct broker_net *net;
    size_t conn_count;  // accepted, and not closed yet
    bool is_stopping;   // a drain or close has arrived; new connections are refused

    struct rt_list anonymous, logged_in;  // private from here; both are in the order of `since_ns`
    struct rt_list ending;                // have met a deadline, or have had their on_stop
    struct rt_timer deadline;             // of the first connection of either list
    struct rt_log_limit log_limit;
    struct broker_net_stop {
        struct rt_task task;
        struct rt_timer tick;
        size_t per_tick;
        uint64_t end_ns;
    } stop;
};

// Embedded in the protocol's connection, and zeroed at first. The protocol sends on `stream` and
// closes it, but pauses it only with broker_net_conn_set_reading().
struct broker_net_conn {
    struct rt_conn stream;
    struct broker_connection admission;  // the protocol reads `refusal` and `is_unavailable`

    struct broker_net_loop *home;  // read-only from here
    struct rt_list link;
    uint64_t since_ns;  // of the accept; after the login, of the last activity
    uint8_t endpoint;   // an index into the endpoints of broker_net_listen()
    bool is_logged_in : 1;
    bool is_closed : 1;  // on_closed has been called
    bool is_paused : 1;  // by the protocol
    bool is_ending : 1;
};

// A client that has arrived at a port.
struct broker_net_incoming {
    struct broker_net_loop *home;
    size_t endpoint;
    uint16_t port;  // the actual one
    struct rt_incoming *socket;
};

struct broker_net_protocol {
    const char *key;  // that lists the ports, for errors: "amqpListeners"
    // Makes a connection, and calls broker_net_conn_accept() for it.
    void (*on_incoming)(const struct broker_net_incoming *incoming);

    // As in runtime/stream.h. The last two may be NULL.
    void (*on_frame)(struct rt_conn *stream, const struct rt_frame *frame);
    void (*on_full)(struct rt_conn *stream);
    void (*on_drained)(struct rt_conn *stream);
    // The last callback of a connection, which the protocol may free now or later. If this module
    // has closed it for a late login or at a stop, `why` is RT_ECANCELED and needs no log line.
    void (*on_closed)(struct broker_net_conn *conn, rt_err why);

    // Called when the verdict of the connection limits is in `admission`, before any frame is
    // delivered. The protocol reports a refusal to the client as it can, and closes. May be called
    // within broker_net_conn_accept(). May be NULL.
    void (*on_admission)(struct broker_net_conn *conn);
    // Called when the broker turns clients away. The protocol closes, with broker_stepped_aside as
    // the reason.
    void (*on_dismissed)(struct broker_net_conn *conn);
    // Called when `login_ms` or `idle_ms` has passed. Returns whether the client waits for the
    // server; the time then restarts. NULL means that it never does.
    bool (*is_busy)(const struct broker_net_conn *conn);

    // Called once for each connection in a drain: the protocol answers what is in flight, and
    // closes. In a close it is called again, without `is_graceful`, and the stream is closed next.
    // May be NULL.
    void (*on_stop)(struct broker_net_conn *conn, bool is_graceful);
    // Returns whether the protocol has work left that a drain or close must wait for, such as the
    // requests of closed connections. Polled on each loop every few milliseconds, the first time
    // before any on_stop. Not called while `owner` is NULL. May be NULL.
    bool (*stop_poll)(struct broker_net_loop *home, bool is_graceful);
    // The last step of a drain on each loop that has an `owner`; defers `done`. May be NULL.
    void (*drain_end)(struct broker_net_loop *home, struct rt_task *done);
};

struct broker_net_options {  // pointers are borrowed
    const struct broker_net_protocol *protocol;
    // Supplies the name, bind address, certificate, metrics and connection limits. Its `service` is
    // never used.
    const struct broker_listener *listener;
    const struct broker_config *config;
    struct rt_loop *loop;  // the first
    unsigned loop_count;   // connections are spread over so many loops of the machine

    struct rt_stream_options stream;  // without `budget` and `tls`
    uint64_t login_ms;                // from the accept to broker_net_conn_logged_in()
    uint64_t idle_ms;  // after the login, between calls of broker_net_conn_touch(); 0: no limit
    bool resumes_tls_sessions;

    // A drain spreads its calls of on_stop over this time, so that the clients do not all arrive at
    // the other servers at once.
    uint64_t drain_spread_ms;
    uint64_t drain_ms;  // how long it waits after the last of them
    // Connections that outlast `drain_ms` are closed. Otherwise they stay until broker_net_close().
    bool drain_closes;
};

// PORTS

struct broker_net *broker_net_new(const struct broker_net_options *options);
struct broker_net_loop *broker_net_loop(struct broker_net *net, unsigned index);  // any loop
// Opens the ports, which may block. `endpoints` is borrowed until the free. `address` gets the
// first port and the URLs of all, with `host` for a wildcard; its texts live until the free.
rt_err broker_net_listen(struct broker_net *net, const struct broker_endpoint *endpoints,
                         size_t count, const char *host, struct broker_address *address,
                         struct rt_why *why);
// Both close the ports, stop the connections of all loops, and then defer `done`. They must not
// overlap. The drain is optional. The close is needed even after a failed broker_net_listen().
void broker_net_drain(struct broker_net *net, struct rt_task *done);
void broker_net_close(struct broker_net *net, struct rt_task *done);
void broker_net_free(struct broker_net *net);  // NULL is allowed

// CONNECTIONS. After on_closed the functions that change a connection do nothing.

void broker_net_conn_accept(struct broker_net_conn *conn,
                            const struct broker_net_incoming *incoming);
// Cancels the login deadline, and stops charging the pre-login budget. Also called for a client
// that needs no credentials. Idempotent. The protocol then gives the stream its tenant's account.
void broker_net_conn_logged_in(struct broker_net_conn *conn);
// The idle time begins anew. Only for protocols with `idle_ms`.
void broker_net_conn_touch(struct broker_net_conn *conn);
// The stream is read while the protocol wants that and the admission is not pending.
void broker_net_conn_set_reading(struct broker_net_conn *conn, bool is_wanted);
const struct broker_endpoint *broker_net_conn_endpoint(const struct broker_net_conn *conn);
// Logs `EVENT peer=… reason="…"` at a limited rate, and ` client=…` unless `client` is empty.
void broker_net_conn_log(struct broker_net_conn *conn, const char *event, const char *reason,
                         struct rt_bytes client);

// Visits the open connections of a loop. `visit` must not call broker_net_conn_touch(). It may log
// its own connection in, which is then visited again.
void broker_net_each_conn(struct broker_net_loop *home,
                          void (*visit)(struct broker_net_conn *conn, void *context),
                          void *context);

#endif
