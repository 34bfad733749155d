// Request bodies and replies of any size, in pieces and with flow control.
//
// The server collects a body before it calls the handler, unless `streams_body` of its options
// returns true for the request. The handler is then called as soon as the head has arrived, the
// server's body_size_max does not apply, and the peer is not read until the handler asks for the
// body. A handler may reply before the end of the body. The server then discards the rest for up to
// 30 s, so that the peer can read the reply, and closes the connection.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_BODY_H
#define GEMINGA_RUNTIME_HTTP_HTTP_BODY_H

#include "runtime/http/http.h"

#define RT_HTTP_SIZE_UNKNOWN UINT64_MAX

// Embedded in the handler's state. Each callback may end the reply. None is called after that.
struct rt_http_body_reader {
    // The bytes are valid during the call, until the reply ends. A streamed body has pieces of up
    // to 80 KiB; a body that the server has collected is one piece.
    void (*piece)(struct rt_http_body_reader *reader, struct rt_bytes bytes);
    // Called once: with RT_OK if the body is complete, RT_EPROTO if its chunks are malformed,
    // RT_ETIMEDOUT if the peer has sent nothing for 30 s, and RT_ECLOSED if it has disconnected.
    void (*ended)(struct rt_http_body_reader *reader, rt_err err);
    // The peer has disconnected. Called after `ended`, but not after an upgrade. May be NULL.
    void (*gone)(struct rt_http_body_reader *reader);
};

// Returns the size that the request has announced, or RT_HTTP_SIZE_UNKNOWN for a chunked body.
uint64_t rt_http_body_size(const struct rt_http_request *request);
// Starts to deliver the body after the present callback has returned. A peer that expects
// "100 Continue" gets it then. Works for every request, once; rt_http_body is empty afterwards.
void rt_http_body_read(struct rt_http_request *request, struct rt_http_body_reader *reader);
// No piece is delivered and no time limit runs until the body is resumed. Both are idempotent.
void rt_http_body_pause(struct rt_http_request *request);
void rt_http_body_resume(struct rt_http_request *request);

// Like rt_http_reply_begin, with a Content-Length. The handler sends exactly `size` bytes with
// rt_http_reply_chunk before rt_http_reply_end, or calls rt_http_reply_abort.
void rt_http_reply_begin_sized(struct rt_http_request *request, int status,
                               const char *content_type, uint64_t size);

#endif
