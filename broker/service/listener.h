// A listener implements one protocol by which clients reach the broker. Its folder below
// broker/listeners defines one struct broker_listener_kind, which is a row of the table in
// broker/node/listener_table.c.
//
// The broker calls the functions of a row in the order of their declaration, each step for all
// listeners before the next step. After a failed start it continues with `close`, for every
// listener whose `open` succeeded; `close_loop` is then also called for loops that `open_loop`
// never saw.
//
// Loop: the broker's first, unless a function says otherwise.
#ifndef GEMINGA_BROKER_SERVICE_LISTENER_H
#define GEMINGA_BROKER_SERVICE_LISTENER_H

#include "broker/service/service.h"
#include "runtime/config/config.h"

struct broker_connection_gate;
struct broker_listener_meters;
struct rt_tls;

// What the broker passes to a listener. It is valid until `destroy` and does not change, so every
// loop may read it. A listener keeps this pointer and stores its own data in `state`.
struct broker_listener {
    const struct broker_listener_kind *kind;
    // The service of the first loop; `all` has the others. A machine may have more loops than
    // services, and a connection that uses a service has to run on that service's loop.
    struct broker_service *service;
    const void *settings;           // the values of the row's keys
    const char *bind_address;       // bindAddress
    const struct rt_tls *tls;       // the broker's certificate and its rules for those of clients
    const char *pulsar_listen;      // "tcp://0.0.0.0:6650"
    const char *pulsar_listen_tls;  // NULL: none
    bool is_standalone;
    void *state;  // the listener's own; set by `open`

    struct broker_connection_gate *gate;  // private from here
    struct broker_listener_meters *meters;
};

// A metric of a listener in /metrics, with the label listener="NAME".
struct broker_statistic {
    const char *name;  // "geminga_listener_messages_in_total"; rows may share a name and its help
    const char *help;
    bool is_gauge;  // otherwise it is a counter
};

struct broker_listener_kind {
    // For logs, metrics, and the map `protocols` of the broker's registration: "nng".
    const char *name;

    // Keys of broker.conf. Their offsets are those in the listener's own struct of settings, which
    // has `settings_size` bytes. They cannot be reloadable.
    const struct rt_option *keys;
    size_t key_count, settings_size;
    // Security keys: if broker.conf has a misspelling of one, the broker does not start.
    // NULL-terminated; may be NULL.
    const char *const *protecting_keys;
    // Every listener also has geminga_listener_connections, _connections_total and
    // _connections_refused_total, which broker_connection_admit counts.
    const struct broker_statistic *statistics;
    size_t statistic_count;
    // Other brokers use this protocol, so the listener accepts connections even while the broker
    // turns clients away (reach/reach.h).
    bool connects_brokers;

    // Whether the listener is switched on; NULL: always. A listener with keys is also off if its
    // settings are all zero, as in a configuration that was loaded without the keys of listeners.
    bool (*is_enabled)(const void *settings);
    // Whether the enabled listener switches transactionCoordinatorEnabled on. May be NULL.
    bool (*needs_transactions)(const void *settings);
    // Checks an enabled listener's settings at the start and for `geminga config check`. It may
    // block. `why` names the key. May be NULL.
    rt_err (*check)(const struct broker_config *config, const void *settings, struct rt_why *why);

    // Sets `state`. All services are open. After an error nothing else is called.
    rt_err (*open)(struct broker_listener *listener, struct rt_why *why);
    // Called on the loop of each service. May be NULL.
    rt_err (*open_loop)(struct broker_listener *listener, struct broker_service *service,
                        struct rt_why *why);
    // Opens the ports, which may block, and fills in the advertised address except for its member
    // `listener`. The texts stay valid until `destroy`.
    rt_err (*listen)(struct broker_listener *listener, struct broker_address *address,
                     struct rt_why *why);

    // The broker is stopping, and its topics still work. The listener takes no new work, and defers
    // `drained` when it has answered the work in flight, or after a few seconds. May be NULL.
    void (*drain)(struct broker_listener *listener, struct rt_task *drained);
    // Called when the topics are closed. Closes the ports and connections, then defers `closed`.
    void (*close)(struct broker_listener *listener, struct rt_task *closed);
    // Called on the loop of each service, where it defers `closed`. May be NULL.
    void (*close_loop)(struct broker_listener *listener, struct broker_service *service,
                       struct rt_task *closed);
    void (*destroy)(struct broker_listener *listener);
};

// Adds `more` to the metric with this index in `statistics`; callable on any loop. It is one atomic
// addition on memory that all loops share, so a fast path adds once for a batch.
void broker_listener_count(const struct broker_listener *listener, size_t statistic, int64_t more);

// LIMITS OF CONNECTIONS. brokerMaxConnections and brokerMaxConnectionsPerIp count the connections
// of all listeners together. These functions run on the connection's loop, which may be any loop.

extern const char broker_stepped_aside[];  // the text for clients, which may try another broker

// Embedded in a listener's connection, and zeroed at first.
struct broker_connection {
    // Called once in a later turn after BROKER_CONNECTION_PENDING, unless the connection has left.
    void (*decided)(struct broker_connection *connection);
    // The broker is turning clients away (reach/reach.h). The listener must close this admitted
    // connection, so that its client tries another broker. Called at most once.
    void (*dismissed)(struct broker_connection *connection);
    const char *refusal;  // result: the text for the client; NULL: it is admitted
    bool is_unavailable;  // result: it is refused because the broker has stepped aside

    bool is_pending;  // private from here
    struct broker_connection_ticket *ticket;
    const struct broker_listener *counted_by;
    struct rt_list link;
};

enum broker_connection_verdict {
    BROKER_CONNECTION_ADMITTED,
    BROKER_CONNECTION_REFUSED,
    // The first loop is being asked, and the listener must not read the connection meanwhile. This
    // never happens on the first loop.
    BROKER_CONNECTION_PENDING
};
// `peer` is "host:port", or any text without a colon for a local socket.
enum broker_connection_verdict broker_connection_admit(struct broker_connection *connection,
                                                       const struct broker_listener *listener,
                                                       struct rt_loop *loop, const char *peer);
bool broker_connection_is_pending(const struct broker_connection *connection);
// Called when the connection has closed, whatever the verdict was, and before the listener reports
// `closed`. The struct may be freed afterwards.
void broker_connection_end(struct broker_connection *connection);

#endif
