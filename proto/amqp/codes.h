// The reply codes of AMQP 0-9-1, and a refusal with its text. Pure.
#ifndef GEMINGA_PROTO_AMQP_CODES_H
#define GEMINGA_PROTO_AMQP_CODES_H

#include "runtime/bytes.h"

#define PROTO_AMQP_CODES(X)     \
    X(REPLY_SUCCESS, 200)       \
    X(CONTENT_TOO_LARGE, 311)   \
    X(NO_ROUTE, 312)            \
    X(NO_CONSUMERS, 313)        \
    X(CONNECTION_FORCED, 320)   \
    X(INVALID_PATH, 402)        \
    X(ACCESS_REFUSED, 403)      \
    X(NOT_FOUND, 404)           \
    X(RESOURCE_LOCKED, 405)     \
    X(PRECONDITION_FAILED, 406) \
    X(FRAME_ERROR, 501)         \
    X(SYNTAX_ERROR, 502)        \
    X(COMMAND_INVALID, 503)     \
    X(CHANNEL_ERROR, 504)       \
    X(UNEXPECTED_FRAME, 505)    \
    X(RESOURCE_ERROR, 506)      \
    X(NOT_ALLOWED, 530)         \
    X(NOT_IMPLEMENTED, 540)     \
    X(INTERNAL_ERROR, 541)

enum proto_amqp_code {
    PROTO_AMQP_OK = 0,  // no error; never sent
#define PROTO_AMQP_CODE(name, number) PROTO_AMQP_##name = (number),
    PROTO_AMQP_CODES(PROTO_AMQP_CODE)
#undef PROTO_AMQP_CODE
};

const char *proto_amqp_code_name(unsigned code);        // "NOT_FOUND"; "UNKNOWN" for other numbers
bool proto_amqp_code_closes_connection(unsigned code);  // otherwise it closes a channel

enum { PROTO_AMQP_SHORT_STRING_MAX = 255 };

struct proto_amqp_error {
    enum proto_amqp_code code;
    char text[PROTO_AMQP_SHORT_STRING_MAX + 1];  // "NOT_FOUND - no queue …"
};

// Puts the name of the code before the explanation. The text is made valid UTF-8, because clients
// decode it, and is cut to fit. Returns `code`.
enum proto_amqp_code proto_amqp_error_set(struct proto_amqp_error *error, enum proto_amqp_code code,
                                          const char *format, ...) RT_PRINTF(3, 4);

#endif
