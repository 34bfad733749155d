// Forwards a request of the HTTP server to another server, and that server's response back.
//
// Both bodies are streamed: a side is not read while the other side has output waiting, so a
// forward holds about 2 MiB besides its replay buffer, whatever the sizes are. The request may come
// from any route. Its body is limited by the server's body_size_max, unless the route streams it
// (http_body.h). Each forward has a connection of its own.
//
// The forward answers the request: with the response, with 502 if the server fails, or with 504 if
// it is silent. If the server fails within its response, the client's connection is closed.
//
// To follow a redirect, the part of the body that was sent already is sent again from the replay
// buffer. A body that may not fit into it is announced with "Expect: 100-continue", so that a
// server can redirect before it gets any of it.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_FORWARD_H
#define GEMINGA_RUNTIME_HTTP_HTTP_FORWARD_H

#include "runtime/http/http_body.h"
#include "runtime/http/http_url.h"

// Texts are copied at the start; `tls` is borrowed until `done`.
struct rt_http_forward_options {
    // http://host:port or https://, perhaps with a path that is put in front of the request's. Of
    // several hosts the next one is tried if a connection cannot be opened.
    const char *url;
    const char *path;            // Replaces the path of the request; the query stays. May be NULL.
    const char *headers;         // Added to the request. Each ends with CRLF. May be NULL.
    const char *const *dropped;  // Names of headers that are removed, ended by NULL. May be NULL.
    const struct rt_tls *tls;
    uint64_t first_host;       // The index of the host to try first, modulo their number.
    uint64_t open_timeout_ms;  // The limit for opening a connection; 0 stands for 5 s.
    uint64_t silence_ms;       // The limit for a time without any progress; 0 stands for 300 s.
    size_t replay_size_max;
    bool follows_redirects;  // With all headers, but never from https to http.
    bool allows_websocket;  // The connection may be upgraded; it is then copied in both directions.
};

// Owned by the caller. It may lie in the request's arena.
struct rt_http_forward {
    // Called once, in a later turn, just before the reply ends and the request is freed. `err` is
    // RT_OK if the whole response was passed on, with any status, and RT_ECANCELED if the client
    // has disconnected or the forward was canceled. Other errors are the server's, or those of the
    // client's body.
    void (*done)(struct rt_http_forward *forward, rt_err err);
    int status;                          // The status that the client gets.
    char address[RT_HTTP_ADDRESS_SIZE];  // The server that was asked last: tcp://host:port.
    // Private
    struct rt_http_forward_options options;
    struct rt_http_request *request;
    struct rt_conn conn;
    struct rt_http_response response;
    struct rt_http_body_reader reader;
    struct rt_http_drain drain;
    struct rt_http_upgrade upgrade;
    struct rt_timer silence, continue_wait;
    const char *url, *target, *fields;  // in the request's arena
    const char *problem;                // The reason for `failure` if the error does not tell it.
    struct rt_buf replay;
    unsigned hosts_tried, redirects;
    rt_err failure;
    bool is_head_sent, is_sending_body, has_body_ended, is_replay_lost, is_redirected;
    bool is_replying, is_upgraded, is_client_full;
};

// Takes over the request, which has no reader and no reply yet. Headers that the caller has added
// with rt_http_reply_header are sent with the response. Clears all fields but `done`.
void rt_http_forward_start(struct rt_http_forward *forward, struct rt_http_request *request,
                           const struct rt_http_forward_options *options);
// Ends the forward soon; a client without a response gets 503. Must not be called after `done`.
void rt_http_forward_cancel(struct rt_http_forward *forward);

// Whether the request asks for an upgrade to WebSocket.
bool rt_http_asks_for_websocket(const struct rt_http_request *request);
// Whether a segment of the decoded path is "." or "..". The next server may resolve such a path to
// one that the route does not cover, so the forward refuses it with 400. Pure.
bool rt_http_path_has_dots(const char *path, struct rt_arena *arena);

#endif
