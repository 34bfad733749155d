// Internals of the HTTP server. Private to runtime/http.
//
// A server belongs to its loop. Its connections live in shards, one for each loop that it uses, and
// only that loop touches a shard. Loops share the number of connections (an atomic) and post two
// tasks to each other: the order to close a shard, and the notice that it is empty.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_CONN_H
#define GEMINGA_RUNTIME_HTTP_HTTP_CONN_H

#include "runtime/http/http_body.h"
#include "runtime/http/http_parse.h"
#include "runtime/http/http_route.h"
#include "runtime/log.h"

enum {
    HTTP_RECEIVE_MAX = 64 << 10,    // bytes delivered at once
    HTTP_PENDING_MAX = 16 << 10,    // bytes read ahead while a request is being answered
    HTTP_SMALL_REQUEST = 16 << 10,  // memory that a request gets even if the budget is exhausted
    HTTP_REQUESTS_PER_TURN = 32     // of one connection
};

#define HTTP_PROGRESS_NS (30 * RT_NS_PER_S)
#define HTTP_LINGER_NS (2 * RT_NS_PER_S)

struct http_shard {
    struct rt_http_server *server;
    struct rt_loop *loop;
    struct rt_list conns;  // by the time of their last reply, oldest first
    struct rt_log_limit log_limit;
    struct rt_task close, empty;  // close is posted to this loop, empty to the server's loop
    bool closing, is_empty;
};

struct rt_http_server {
    struct rt_loop *loop;
    struct rt_listener listener;
    struct rt_http_options options;  // defaults filled in
    struct rt_tls tls;               // that of `options`; its texts are borrowed
    struct rt_http_router *router;
    struct rt_http_owner *owner;  // set before the first connection
    atomic_uint conn_count;
    struct rt_http_closing *closing;
    bool listener_closed;
    unsigned shards_open, shard_count;
    struct http_shard shards[];
};

//  accepted -> IDLE -> READING -> ANSWERING -> IDLE ...
//               |         |           |
//               `---------+-----------+----> LEAVING -> freed
enum http_phase {
    HTTP_IDLE,       // no request, no memory but this struct
    HTTP_READING,    // a request is arriving
    HTTP_ANSWERING,  // a handler has the request; input that arrives meanwhile is pending
    HTTP_LEAVING     // the last reply is queued; further input is discarded
};

struct http_conn {
    struct rt_conn stream;
    struct http_shard *shard;
    struct rt_list link;
    enum http_phase phase;
    struct rt_http_request *request;  // set in READING and ANSWERING
    struct rt_buf pending;            // input after the current request, starting at pending_at
    size_t pending_at, pending_charged;
    struct rt_task pump;
    struct rt_timer timer;  // never armed later than deadline_ns; re-armed if it fires too early
    uint64_t deadline_ns, timer_ns;
    uint64_t discards_until_ns;  // In LEAVING, input prolongs the connection up to this time.
    bool is_reporting_end;       // The handler is being told that the peer is gone.
    bool pump_queued, consuming, paused, is_counted;
    bool gone;  // the stream is closed; the struct is kept until the handler has replied
};

enum http_reply { HTTP_REPLY_NONE, HTTP_REPLY_BEGUN };

struct rt_http_request {
    struct http_conn *conn;
    struct rt_http_parser parser;
    struct rt_arena arena;
    const struct rt_http_route *route;
    struct rt_http_owner *owner;  // NULL: the server's
    struct rt_buf reply_fields;   // header lines added by the handler
    struct rt_http_drain *drain;
    struct rt_http_upgrade *upgrade;  // NULL: the connection speaks HTTP
    struct rt_http_body_reader *reader;
    uint64_t reply_left;  // The missing bytes of a reply with a length, or RT_HTTP_SIZE_UNKNOWN.
    enum {
        HTTP_BODY_SMALL,
        HTTP_BODY_TRUSTED,
        HTTP_BODY_AWAITS_ROOM,
        HTTP_BODY_RESERVED
    } body_room;
    bool is_body_paused, has_body_ended, is_gone_reported;
    struct rt_charge charge;
    uint64_t since_ns;
    enum http_reply reply;
    bool is_head, continued, waits_for_drain;
    bool keep_alive;  // keep the connection open after the reply
    bool lingers;     // after the reply, discard input until the peer closes (see request_refuse)
    bool overruns;    // the input that follows cannot be parsed as another request
    bool chunked;     // the reply uses chunked coding
    bool bodiless;    // the reply has no body
    // Takes the reply to a request of http_inner.h; NULL for all others.
    void (*inner_replied)(struct rt_http_request *request, int status, struct rt_bytes body);
};

// CONNECTIONS (http_conn.c)

void http_conn_accept(struct http_shard *shard, struct rt_incoming *incoming);
// Accepts no further request and closes once the reply has been sent.
void http_conn_leave(struct http_conn *conn);
// Frees the request and continues with the next one.
void http_conn_replied(struct rt_http_request *request);
// Called after request->upgrade was set: delivers input that has arrived already.
void http_conn_upgraded(struct http_conn *conn);
// Continues with the input and the request's body in the next turn.
void http_conn_pump_later(struct http_conn *conn);

// THE SERVER (http_server.c)

// The connection no longer counts towards connections_max. Idempotent.
void http_server_conn_uncount(struct http_conn *conn);
void http_server_conn_freed(struct http_shard *shard);

#endif
