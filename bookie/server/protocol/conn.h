// Internals shared by the files of bookie/server/protocol, and private to them.
//
//   server.c  listener, accepting connections, a server for each loop, closing
//   conn.c    a connection: received packets, calls, back-pressure, closing
//   access.c  which clients are served
//   answer.c  sending of responses, and requests that do not need the core
#ifndef GEMINGA_BOOKIE_SERVER_PROTOCOL_CONN_H
#define GEMINGA_BOOKIE_SERVER_PROTOCOL_CONN_H

#include "bookie/server/protocol/server.h"

struct bookie_conn;

// A request and its response. The server pools these structs.
struct conn_call {
    struct rt_list link;  // in conn->calls or server->idle
    struct bookie_conn *conn;
    size_t reserved;  // its share of conn->reading_bytes
    bool is_long_poll;
    struct bookie_link_call call;
};

// Reasons why a connection is not read. Several can apply at once.
enum conn_pause {
    PAUSE_CONGESTED = 1 << 0,  // the link of its last request is blocked
    PAUSE_CALLS = 1 << 1,      // too many requests in progress
    PAUSE_READS = 1 << 2,      // the reads in progress may need more than READING_BYTES_MAX
    PAUSE_OUTPUT = 1 << 3,     // the client does not read its responses
    PAUSE_CLOSING = 1 << 4
};

struct bookie_conn {
    struct rt_conn stream;
    struct bookie_server *server;
    struct rt_list link;            // in server->conns
    struct rt_list congested_link;  // in `congested` of a server_link
    struct rt_list calls;           // in progress
    unsigned call_count;
    unsigned pauses;       // set of enum conn_pause
    size_t reading_bytes;  // estimated size of the responses to reads in progress
    // The largest entry sent so far, at least ENTRY_SIZE: estimate for the next read.
    size_t entry_size;
    bool is_secure;      // TLS has begun
    bool is_authorized;  // may send other requests than START_TLS
    bool is_over;        // closed: the responses of its remaining calls are dropped
};

struct server_link {
    struct bookie_link link;
    struct bookie_server *server;
    struct rt_list congested;  // connections that wait until the link is no longer blocked
};

// Serves the connections of one loop. The first server listens, and owns those of the other loops.
struct bookie_server {
    struct rt_loop *loop;
    struct bookie_server_options options;
    struct rt_stream_options streams;
    const struct bookie_shard_rule *rule;
    struct server_link *links;  // by shard
    struct bookie_server *first;
    struct bookie_server **by_loop;      // only of the first; NULL: a loop without connections
    unsigned others_open;                // only of the first
    struct rt_task close;                // posted to another server, and back when that has closed
    struct rt_listener listener, local;  // for the network, and for clients in this process
    bool is_listening, is_listening_locally;
    bool is_closing, is_closed;
    struct rt_list conns;
    size_t conn_count;    // includes closed connections that wait for their calls
    struct rt_list idle;  // unused struct conn_call
    unsigned idle_count;
    struct rt_buf scratch;  // the packet being encoded
    struct rt_log_limit log_limit;
    struct rt_task *closed;  // only of the first
    struct bookie_server_stats stats;
};

// server.c
struct conn_call *bookie_server_call_take(struct bookie_server *server, struct bookie_conn *conn);
void bookie_server_call_give(struct bookie_server *server, struct conn_call *call);
void bookie_server_maybe_closed(struct bookie_server *server);

// conn.c
extern const struct rt_conn_events bookie_conn_events;
// Permits the add of a recovery above nettyMaxFrameSizeBytes: its entry was stored under a higher
// limit, and its ledger could otherwise never be closed or replicated.
rt_err bookie_conn_oversized_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size);
void bookie_conn_pause(struct bookie_conn *conn, enum conn_pause why);
void bookie_conn_unpause(struct bookie_conn *conn, enum conn_pause why);
void bookie_conn_wind_down(struct bookie_conn *conn);  // the server is closing

// access.c
bool bookie_server_is_open_to_all(const struct bookie_server *server);
void bookie_conn_on_secured(struct rt_conn *stream);  // the handshake of TLS is complete
void bookie_conn_refusal_log(struct bookie_conn *conn);

// answer.c
// Returns true if the request was answered here, false if it is one for the core.
bool bookie_conn_answer_alone(struct bookie_conn *conn, const struct proto_bk_request *request);
void bookie_conn_answer(struct bookie_conn *conn, struct bookie_call *call);

#endif
