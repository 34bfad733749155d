// The response parser of the HTTP client. Pure: no I/O and no clock.
//
// Input may arrive in pieces of any size. A body ends by its Content-Length, by its last chunk or
// with the connection. A response that ends earlier than it has announced is an error, never a
// shorter body. Interim responses (1xx) are skipped.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_RESPONSE_H
#define GEMINGA_RUNTIME_HTTP_HTTP_RESPONSE_H

#include "runtime/bytes.h"

enum {
    RT_HTTP_RESPONSE_LINES_MAX = 64 << 10,  // bytes of the head, and again of the trailers
    RT_HTTP_RESPONSE_BODY_MAX = 64 << 20
};

enum rt_http_response_state {
    RT_HTTP_RESPONSE_STATUS,
    RT_HTTP_RESPONSE_FIELDS,
    RT_HTTP_RESPONSE_SIZED_BODY,
    RT_HTTP_RESPONSE_OPEN_BODY,  // The body ends with the connection.
    RT_HTTP_RESPONSE_CHUNK_SIZE,
    RT_HTTP_RESPONSE_CHUNK_DATA,
    RT_HTTP_RESPONSE_CHUNK_END,
    RT_HTTP_RESPONSE_TRAILERS,
    RT_HTTP_RESPONSE_COMPLETE
};

// A zeroed struct is ready for input.
struct rt_http_response {
    size_t body_size_max;  // 0 stands for RT_HTTP_RESPONSE_BODY_MAX.
    bool answers_head;     // The request was HEAD, so the response has no body.
    bool may_upgrade;      // The status 101 is a complete response.
    enum rt_http_response_state state;
    bool has_continued;  // The server has sent "100 Continue".
    bool has_length;     // The head has announced `length` as the size of the body.
    uint64_t length;
    int status;
    struct rt_buf body;    // In a complete response a NUL follows, which the size does not count.
    struct rt_buf fields;  // Each field is a line: "name:value\n".
    // Private
    struct rt_buf line;
    size_t lines_size;
    uint64_t body_left;
};

// Fails with RT_EPROTO if the bytes are not HTTP, and with RT_ETOOBIG if head or body exceeds its
// limit. The caller feeds no more after an error. Bytes after a complete response are ignored.
rt_err rt_http_response_feed(struct rt_http_response *response, struct rt_bytes bytes);
// Like rt_http_response_feed, but leaves the bytes after a complete response in `bytes`. The caller
// may empty `body` between two calls.
rt_err rt_http_response_consume(struct rt_http_response *response, struct rt_bytes *bytes);
// Reports that the server has closed the connection cleanly. Fails with RT_ECLOSED if the response
// is not complete.
rt_err rt_http_response_end(struct rt_http_response *response);
// Frees the memory. The struct is then ready for another response, with the same settings.
void rt_http_response_fini(struct rt_http_response *response);

// Returns the value of the first field of this name, in any case; `data` is NULL if there is none.
struct rt_bytes rt_http_response_field(const struct rt_http_response *response, const char *name);
// Returns the body of a complete response as a text.
const char *rt_http_response_text(const struct rt_http_response *response);

#endif
