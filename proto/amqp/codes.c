#include "proto/amqp/codes.h"

#include <stdarg.h>
#include <stdio.h>

#include "runtime/utf8.h"

const char *proto_amqp_code_name(unsigned code) {
    switch (code) {
#define NAME(name, number) \
    case number: return #name;
        PROTO_AMQP_CODES(NAME)
#undef NAME
    default: return "UNKNOWN";
    }
}

bool proto_amqp_code_closes_connection(unsigned code) {
    return code >= PROTO_AMQP_FRAME_ERROR || code == PROTO_AMQP_CONNECTION_FORCED ||
           code == PROTO_AMQP_INVALID_PATH;
}

enum proto_amqp_code proto_amqp_error_set(struct proto_amqp_error *error, enum proto_amqp_code code,
                                          const char *format, ...) {
    char text[sizeof(error->text)];  // an argument may be the error's present text
    const size_t start = (size_t)snprintf(text, sizeof(text), "%s - ", proto_amqp_code_name(code));
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text + start, sizeof(text) - start, format, arguments);
    va_end(arguments);

    const size_t size = strlen(text);
    for (size_t at = start; at < size; at++) {
        at += rt_utf8_valid_size(RT_BYTES(text + at, size - at));
        if (at < size) text[at] = '?';
    }
    memcpy(error->text, text, size + 1);
    error->code = code;
    return code;
}
