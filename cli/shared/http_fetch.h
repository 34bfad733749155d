// HTTP requests of commands: the client of the runtime, called from a thread that may block.
#ifndef GEMINGA_CLI_SHARED_HTTP_FETCH_H
#define GEMINGA_CLI_SHARED_HTTP_FETCH_H

#include "runtime/http/http_client.h"
#include "runtime/machine.h"
#include "runtime/tls/tls_failure.h"

struct http_answer {
    struct rt_http_response response;   // Complete after RT_OK.
    char server[RT_HTTP_ADDRESS_SIZE];  // The server that was asked last: host:port.
    const char *redirect_problem;       // Why the response, a redirect, was not followed; or NULL.
    struct rt_tls_failure tls;          // Why the request ended with RT_ETLS.
};

// Blocks until the request has ended. The caller frees the response (rt_http_response_fini). Not
// for use on a loop.
rt_err http_ask(struct rt_machine *machine, const struct rt_http_client_request *request,
                struct http_answer *answer);
// One of several requests that are sent concurrently, as by http_ask.
struct http_exchange {
    struct rt_http_client_request request;
    struct http_answer answer;
    rt_err err;
};
void http_ask_all(struct rt_machine *machine, struct http_exchange *exchanges, size_t count);

// The credentials of client/credentials.h, for a thread that may block. They were checked before.
struct http_credentials;
struct http_credentials *http_credentials_open(struct rt_machine *machine, const char *plugin,
                                               const char *params);
// Blocks until the token is there, and appends the header Authorization, if any.
rt_err http_credentials_print(struct http_credentials *credentials, struct rt_buf *headers,
                              struct rt_why *why);
void http_credentials_close(struct http_credentials *credentials);

// Whether the URL is http://host:port, for commands that have no settings of TLS.
bool http_is_plain_url(const char *url);
// Describes an error of http_ask.
const char *http_err_text(rt_err err);

#endif
