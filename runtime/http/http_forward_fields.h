// The header fields that a forward passes on. Private to runtime/http/http_forward*.c.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_FORWARD_FIELDS_H
#define GEMINGA_RUNTIME_HTTP_HTTP_FORWARD_FIELDS_H

#include "runtime/http/http_forward.h"

// Appends the fields of the request and those that name the client. Fields that describe the
// connection or the framing of the body are left out.
void http_forward_request_fields(const struct rt_http_request *request,
                                 const struct rt_http_forward_options *options, struct rt_buf *out);
// Adds the fields of the response to the reply, except those that describe the connection or the
// framing of the body.
void http_forward_reply_fields(struct rt_http_request *request,
                               const struct rt_http_response *response);

#endif
