// The BookKeeper wire protocol on top of the cores: listener, connections, authentication, TLS.
//
// Responses are sent as requests complete, in any order, and in the protocol version (v2 or v3) of
// the request; a connection may use both. All responses of one turn leave in one write. The server
// does not read from a client that does not read its responses, or whose last request went to a
// congested core.
//
// Loop: the bookie's. With several backends, connections are spread over all loops of the machine.
#ifndef GEMINGA_BOOKIE_SERVER_PROTOCOL_SERVER_H
#define GEMINGA_BOOKIE_SERVER_PROTOCOL_SERVER_H

#include "bookie/server/protocol/backend.h"
#include "bookie/server/protocol/shard_rule.h"
#include "runtime/stream.h"

struct bookie_server;

struct bookie_server_events {
    // Disk space for GET_BOOKIE_INFO. Called on the loop of the connection.
    void (*space)(struct bookie_server_events *events, uint64_t *total_bytes, uint64_t *free_bytes);
};

struct bookie_server_options {
    const char *listen;     // "tcp://0.0.0.0:3181"
    size_t frame_size_max;  // nettyMaxFrameSizeBytes [PROTO_BK_FRAME_MAX]; counts the length word
    unsigned connections_max;  // [unlimited] on each loop
    // [10000] requests in progress; at this number the socket is not read.
    unsigned calls_per_conn_max;
    struct bookie_server_events *events;
    struct rt_tls_context *tls;  // for START_TLS; owned by the server; NULL: START_TLS is refused
    // Clients on the network get EUA until they have started TLS, and with `authorized_roles`
    // unless their certificate has one of these. The list has commas and is borrowed; it may be
    // NULL.
    bool requires_tls;
    const char *authorized_roles;
};

// `backends` has one for each shard of the rule, which is borrowed until closed.
struct bookie_server *bookie_server_new(struct rt_loop *loop,
                                        const struct bookie_server_options *options,
                                        const struct bookie_shard_rule *rule,
                                        struct bookie_backend *const *backends);
rt_err bookie_server_listen(struct bookie_server *server, struct rt_why *why);
// Accepts clients in this process also at `address`, an inproc one. They pass entries by reference.
rt_err bookie_server_listen_locally(struct bookie_server *server, const char *address,
                                    struct rt_why *why);
uint16_t bookie_server_port(const struct bookie_server *server);
// Accepts no more connections and requests, answers those in progress, then runs `closed`.
void bookie_server_close(struct bookie_server *server, struct rt_task *closed);

struct bookie_server_stats {
    uint64_t connections, connections_refused, requests, responses, protocol_errors;
};
// Called on `loop`, which may be any loop. Returns the statistics of the connections on that loop.
struct bookie_server_stats bookie_server_stats(const struct bookie_server *server,
                                               const struct rt_loop *loop);

#endif
