// Shows the connections of one loop to operators, and closes them. Texts are the clients' own and
// need not be UTF-8. Tables are AMQP's, without their size. Facts are valid during the callback.
//
// Loop: the server's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_INSPECTION_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_INSPECTION_H

#include "broker/listeners/amqp/core/server.h"

struct amqp_connection_facts {
    const char *name;  // "127.0.0.1:50000 -> HOST:5672", unique in the cluster
    const char *peer;  // "127.0.0.1:50000"
    struct rt_bytes vhost, space, user;
    const char *mechanism;
    const char *state;  // "running", "flow", "blocked" or "closing"
    struct rt_bytes client_properties;
    bool has_tls;
    uint16_t port, heartbeat_s, channel_max;
    uint32_t frame_max, channels;
    uint64_t connected_ms;  // since 1970
    uint64_t in_bytes, out_bytes;
};

struct amqp_channel_facts {
    const struct amqp_connection_facts *connection;
    uint16_t number, prefetch, global_prefetch;
    bool confirms, is_transactional;
    uint64_t consumers, unacknowledged, unconfirmed, uncommitted, uncommitted_acks;
    uint64_t published, delivered;  // since the channel was opened
};

struct amqp_subscriber_facts {
    const struct amqp_channel_facts *channel;
    struct rt_bytes tag, queue, arguments;
    uint16_t prefetch;
    bool needs_acks, is_exclusive;
    uint64_t timeout_ms;  // 0: none
    uint64_t unacknowledged;
    uint64_t silent_s;  // for which it has had such messages and settled none
};

// Any function may be NULL.
struct amqp_session_visitor {
    // Returns whether to visit the connection's channels and consumers.
    bool (*connection)(void *owner, const struct amqp_connection_facts *facts);
    void (*channel)(void *owner, const struct amqp_channel_facts *facts);
    void (*consumer)(void *owner, const struct amqp_subscriber_facts *facts);
};
// Connections have rising numbers from 1 on. Visits the connection with this number, if it
// exists and has opened a vhost. Returns the number of the next connection, or 0 at the end.
uint64_t amqp_sessions_visit(struct amqp_server *server, uint64_t number,
                             const struct amqp_session_visitor *visitor, void *owner);

// Closes each connection for which `chooses` is true with 320, and returns their number.
size_t amqp_sessions_force_close(struct amqp_server *server,
                                 bool (*chooses)(void *owner,
                                                 const struct amqp_connection_facts *facts),
                                 void *owner, struct rt_bytes reason);

#endif
