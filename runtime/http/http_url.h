// URLs and redirects, for the HTTP client and the forwarder. Pure. As in Pulsar, a URL may name
// several hosts: http://a:8080,b:8080/path.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_URL_H
#define GEMINGA_RUNTIME_HTTP_HTTP_URL_H

#include "runtime/http/http_response.h"

enum { RT_HTTP_REDIRECTS_MAX = 20, RT_HTTP_ADDRESS_SIZE = 300 };

unsigned rt_http_url_host_count(const char *url);
// Returns path and query, or "/" if the URL has no path.
const char *rt_http_url_target(const char *url);
// Writes the address of the URL's host with this index, modulo their number: tcp://host:port, or
// tls+tcp:// for https. Returns false if the URL is not one of HTTP, or that host is empty.
bool rt_http_url_address(const char *url, uint64_t index, char address[RT_HTTP_ADDRESS_SIZE]);

// Whether the response asks to send the unchanged request to another URL.
bool rt_http_is_redirect(const struct rt_http_response *response, const char *method);
// Appends the redirect's URL and a NUL. `address` is the server that has answered, and `followed`
// the number of earlier redirects. Returns NULL, or the reason why the redirect must not be
// followed.
const char *rt_http_redirect_resolve(const struct rt_http_response *response, const char *address,
                                     unsigned followed, struct rt_buf *url);

#endif
