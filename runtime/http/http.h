// An HTTP/1.1 server on our streams: a route table, handlers on the loop, bodies, streamed replies.
//
// Requests are parsed strictly (RFC 9112): Content-Length or chunked bodies up to body_size_max,
// headers up to 32 KiB, keep-alive and pipelining, Expect: 100-continue; GET routes also answer
// HEAD. A malformed request gets 400 and a close, one that is too large 413 or 431, an unknown path
// 404, a known path with another method 405 with Allow. The bodies of these replies are JSON,
// {"reason":"..."}. The server runs on the real machine and in the simulator.
//
// Limits on peers: the head of a request must be complete 30 s after its first byte, a body must
// not pause for 30 s, a reply must not stall for 30 s, and heads and bodies are charged to the
// machine's memory budget (503 for large ones when it is exhausted). A new connection, and one with
// an incomplete request that `trusts_head` has not accepted, awaits a login (login/login_budget.h).
// Requests of one connection are
// answered one after the other; meanwhile a few KiB are read ahead, then the connection is not
// read.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_H
#define GEMINGA_RUNTIME_HTTP_HTTP_H

#include "runtime/arena.h"
#include "runtime/stream.h"

struct rt_http_request;

// Called on the connection's loop, which may be any loop of the machine if options.spread is set.
// The request stays valid until the handler has replied to it, now or in a later turn. Every
// request must be replied to exactly once, even if the peer has disconnected; the reply is then
// discarded.
typedef void rt_http_handler_fn(struct rt_http_request *request);

struct rt_http_route {
    const char *method;   // "GET", ...; "*" matches all
    const char *pattern;  // "/admin/v2/:tenant/:namespace", a last segment "*" takes the rest
    rt_http_handler_fn *run;
    const char *help;
};

struct rt_http_server;

// How the server learns a client's address from load balancers and reverse proxies in front of it.
struct rt_http_proxies {
    bool reads_header;             // connections may begin with a PROXY header
    bool reads_forwarded_for;      // rt_http_peer follows X-Forwarded-For
    const char *trusted_networks;  // for both, as in rt_listener_read_proxy_headers; borrowed
};

struct rt_http_options {
    size_t body_size_max;  // [1 MiB]
    // [1024] At the limit, the connection that has waited longest for a request is closed; if all
    // are being answered, the new one is refused. Upgraded connections do not count: their owner
    // limits them.
    unsigned connections_max;
    uint64_t idle_timeout_ms;  // [60000] between requests
    bool spread;               // distribute connections over all loops
    const struct rt_tls *tls;
    // Returned to handlers by rt_http_owner; borrowed while the server lives.
    struct rt_http_owner *owner;
    struct rt_http_proxies proxies;
    const char *label;  // returned by rt_http_label; borrowed while the server lives
    // Asked when the head of a request with a body has arrived and has matched a route. True: the
    // handler takes the body in pieces (http_body.h). May be NULL.
    bool (*streams_body)(const struct rt_http_request *request);
    // Called once for a large body that has not arrived yet. Returns whether the head has valid
    // credentials, or needs none. If not, the body waits for memory in the budget for connections
    // without a login. May be NULL.
    bool (*trusts_head)(struct rt_http_request *request);
};

// Routes are borrowed for the server's life. The first match wins, and fixed segments are preferred
// to ":name". Called on the loop or before the loops run.
rt_err rt_http_server_open(struct rt_loop *loop, const char *address,
                           const struct rt_http_route *routes, size_t route_count,
                           const struct rt_http_options *options, struct rt_http_server **server,
                           struct rt_why *why);
uint16_t rt_http_server_port(const struct rt_http_server *server);

// Closes the listener and the connections, after handlers have replied to their requests. Called on
// the loop; `closed` runs there when the server has been freed.
struct rt_http_closing {
    void (*closed)(struct rt_http_closing *closing);
};
void rt_http_server_close(struct rt_http_server *server, struct rt_http_closing *closing);

// The handlers' way to the object that owns the server: embed this struct in that object, pass it
// in the options, and recover the object with rt_container_of.
struct rt_http_owner {
    const char *name;
};
struct rt_http_owner *rt_http_owner(const struct rt_http_request *request);
// Passes the request to another table of routes, whose handlers see another owner. With it one
// component of a process serves requests on the port of another. Routes and owner are borrowed
// until the reply. The caller must not use the request afterwards.
void rt_http_hand_over(struct rt_http_request *request, struct rt_http_owner *owner,
                       const struct rt_http_route *routes, size_t route_count);

// THE REQUEST: all returned pointers are borrowed until the reply ends.
const char *rt_http_method(const struct rt_http_request *request);
const char *rt_http_path(const struct rt_http_request *request);  // raw, without the query
struct rt_loop *rt_http_loop(const struct rt_http_request *request);
// "host:port" of the client. The port is 0 if X-Forwarded-For has named none.
const char *rt_http_peer(const struct rt_http_request *request);
// The label of the port that the request came in on; "": none.
const char *rt_http_label(const struct rt_http_request *request);
// Whether a program on this computer sent the request. Requests that a proxy passed on and those of
// web pages do not count as local.
bool rt_http_is_local(const struct rt_http_request *request);
bool rt_http_is_secure(const struct rt_http_request *request);
// rt_conn_certified_name of the request's connection, in the arena; NULL when the peer has no
// verified certificate.
const char *rt_http_certified_name(struct rt_http_request *request);
const struct rt_http_route *rt_http_matched(const struct rt_http_request *request);
// Percent-decoded; NULL when absent. Parameters are pattern segments; "*" is the rest of the path.
// Each call decodes again, into the arena.
const char *rt_http_param(const struct rt_http_request *request, const char *name);
const char *rt_http_query(const struct rt_http_request *request, const char *name);
// The whole query, raw; "": none.
const char *rt_http_query_text(const struct rt_http_request *request);
// Returns the first header with this name.
const char *rt_http_header(const struct rt_http_request *request, const char *name);
struct rt_bytes rt_http_body(const struct rt_http_request *request);
struct rt_arena *rt_http_arena(struct rt_http_request *request);  // lives as long as the request

// THE REPLY: optional headers first, then either one whole reply or begin, chunks and end. Names,
// values and content types must not contain control characters (asserted), so encode text that came
// from a peer. The server adds the length, framing and connection headers. Bodies are copied.
void rt_http_reply_header(struct rt_http_request *request, const char *name, const char *value);
void rt_http_reply(struct rt_http_request *request, int status, const char *content_type,
                   struct rt_bytes body);
void rt_http_reply_begin(struct rt_http_request *request, int status, const char *content_type);
// Copies the bytes. Returns false once more than 1 MiB is queued for a slow peer; the handler
// should then wait for `drained`, which must be set beforehand. `drained` is called once for every
// false, even if the peer has disconnected. After a disconnect, chunks are discarded and the call
// returns true.
bool rt_http_reply_chunk(struct rt_http_request *request, struct rt_bytes bytes);
struct rt_http_drain {
    void (*drained)(struct rt_http_drain *drain);
};
void rt_http_on_drained(struct rt_http_request *request, struct rt_http_drain *drain);
bool rt_http_peer_is_gone(const struct rt_http_request *request);
// Closes the connection, as if the peer had left. The handler still ends its reply.
void rt_http_disconnect(struct rt_http_request *request);
void rt_http_reply_end(struct rt_http_request *request);
// Ends a reply that was begun and cannot be completed: the connection is closed, so that the peer
// notices the truncation.
void rt_http_reply_abort(struct rt_http_request *request);
void rt_http_reply_reason(struct rt_http_request *request, int status, const char *reason);  // JSON

// UPGRADES: instead of replying, a handler may take over the connection for another protocol, such
// as WebSocket. The server then parses nothing more. Embed the struct in the handler's state.
struct rt_http_upgrade {
    void (*received)(struct rt_http_upgrade *upgrade, struct rt_bytes bytes);
    void (*drained)(struct rt_http_upgrade *upgrade);  // the stream is no longer full
    // The peer has disconnected. Not called if it had left before rt_http_upgrade
    // (rt_http_peer_is_gone).
    void (*gone)(struct rt_http_upgrade *upgrade);
};
// For a handler that calls rt_http_upgrade only later. The connection stops counting towards
// connections_max now, and is closed if the reply is not an upgrade.
void rt_http_upgrade_expect(struct rt_http_request *request);
// Sends 101 with the added headers. The request stays valid until rt_http_upgrade_end, which must
// be called exactly once, also after `gone`. Callbacks run in later turns.
void rt_http_upgrade(struct rt_http_request *request, const char *protocol,
                     struct rt_http_upgrade *upgrade);
// Charges the request's connection to this account (runtime/account.h), until the next call.
struct rt_account;
void rt_http_set_account(struct rt_http_request *request, struct rt_account *account);
// The connection after rt_http_upgrade, for output and flow control. Do not close it.
struct rt_conn *rt_http_upgraded_stream(struct rt_http_request *request);
void rt_http_upgrade_end(struct rt_http_request *request);  // closes once output has been sent

const char *rt_http_status_text(int status);  // "Unknown" where RFC 9110 has none

#endif
