// The HTTP/1.1 client for the admin APIs of brokers, bookies, metadata servers and Kubernetes. It
// uses streams, so it runs in the simulator and has the TLS settings of all other connections.
// Object stores are reached by runtime/fetch.h, which knows proxies.
//
// A client is a caller-owned struct that sends one request on a connection of its own. `done` runs
// exactly once, on the loop that started it, never before the starting call has returned.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_CLIENT_H
#define GEMINGA_RUNTIME_HTTP_HTTP_CLIENT_H

#include "runtime/http/http_url.h"
#include "runtime/stream.h"

// Texts and bytes are copied at the start; `tls` is borrowed until `done`.
struct rt_http_client_request {
    const char *method;
    // http://host:port/path or https://. As in Pulsar, it may name several hosts
    // (http://a:8080,b:8080); the next host is tried if a connection cannot be opened.
    const char *url;
    const char *target;   // The path and query, in place of those of the URL. May be NULL.
    const char *headers;  // Each header ends with CRLF. May be NULL.
    struct rt_bytes body;
    const struct rt_tls *tls;
    uint64_t first_host;       // The index of the host to try first, modulo their number.
    uint64_t open_timeout_ms;  // The limit for opening a connection; 0 stands for 5 s.
    uint64_t timeout_ms;       // The limit for the whole request; 0 stands for none.
    uint64_t silence_ms;       // The limit for a server that sends nothing; 0 stands for none.
    size_t body_size_max;      // The limit of the response; 0 stands for 64 MiB.
    // Follows redirects that keep the request as it is, with all its headers, but never from https
    // to http.
    bool follows_redirects;
};

struct rt_http_client {
    // Any status is a success. `err` is RT_EPROTO if the server does not speak HTTP, RT_ECLOSED if
    // the response is missing or cut short, and RT_EADDRESS if the URL is invalid. Other errors are
    // those of streams.
    void (*done)(struct rt_http_client *client, rt_err err);
    struct rt_http_response response;    // Complete if `done` gets RT_OK.
    char address[RT_HTTP_ADDRESS_SIZE];  // The server that was asked last: tcp://host:port.
    const char *redirect_problem;        // Why the response, a redirect, was not followed; or NULL.
    // Private
    struct rt_http_client_request request;
    struct rt_loop *loop;
    struct rt_conn conn;
    struct rt_timer deadline, silence;
    struct rt_buf url, target, method, tail;  // `tail` is the request behind its Host header.
    unsigned hosts_tried, redirects;
    bool is_sent;
    rt_err failure;
};

// Clears all fields but `done`. After `done` the caller frees the response (rt_http_response_fini).
void rt_http_client_start(struct rt_http_client *client, struct rt_loop *loop,
                          const struct rt_http_client_request *request);
// Ends the request soon, with RT_ECANCELED. Must not be called after `done`.
void rt_http_client_cancel(struct rt_http_client *client);
// Returns host:port of the server that was asked last.
const char *rt_http_client_server(const struct rt_http_client *client);

#endif
