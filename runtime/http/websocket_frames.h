// WebSocket frames and the handshake (RFC 6455), as a server needs them. Pure.
//
// Messages may arrive in several frames, with control frames between them. Memory grows with the
// bytes that have arrived, never with an announced length.
#ifndef GEMINGA_RUNTIME_HTTP_WEBSOCKET_FRAMES_H
#define GEMINGA_RUNTIME_HTTP_WEBSOCKET_FRAMES_H

#include "runtime/bytes.h"

enum websocket_opcode {
    WEBSOCKET_CONTINUATION = 0,
    WEBSOCKET_TEXT = 1,
    WEBSOCKET_BINARY = 2,
    WEBSOCKET_CLOSE = 8,
    WEBSOCKET_PING = 9,
    WEBSOCKET_PONG = 10
};

// Codes of close frames.
enum websocket_status {
    WEBSOCKET_NORMAL = 1000,
    WEBSOCKET_GOING_AWAY = 1001,
    WEBSOCKET_PROTOCOL_ERROR = 1002,
    WEBSOCKET_WRONG_TYPE = 1003,
    WEBSOCKET_NO_STATUS = 1005,  // the close frame has no code; never sent
    WEBSOCKET_BAD_DATA = 1007,
    WEBSOCKET_POLICY = 1008,
    WEBSOCKET_TOO_BIG = 1009,
    WEBSOCKET_SERVER_ERROR = 1011,
    WEBSOCKET_TRY_LATER = 1013
};

enum { WEBSOCKET_HEADER_MAX = 14, WEBSOCKET_CONTROL_MAX = 125, WEBSOCKET_ACCEPT_SIZE = 29 };

enum websocket_event_type {
    WEBSOCKET_NOTHING,  // more bytes are needed
    WEBSOCKET_MESSAGE,  // a whole text or binary message
    WEBSOCKET_CONTROL,  // a ping, pong or close frame
    WEBSOCKET_FAILED    // the peer broke the protocol: close with `status`
};

struct websocket_event {
    enum websocket_event_type type;
    enum websocket_opcode opcode;
    struct rt_bytes data;          // valid until the next call; of a close frame only the reason
    enum websocket_status status;  // of a close frame, or for the answer to a failure
    const char *problem;           // static; set for WEBSOCKET_FAILED
};

// Private; zero-initialise it and set message_size_max.
struct websocket_parser {
    size_t message_size_max;
    // Optional. If set, text messages fail, and binary messages are reported in parts as they
    // arrive. Such a parser may be fed again after websocket_parser_fini.
    bool is_stream;
    uint8_t header[WEBSOCKET_HEADER_MAX];
    size_t header_size;
    uint64_t left;  // bytes of the current frame's payload that have not arrived
    bool in_payload, in_message, has_failed, has_message;
    enum websocket_opcode message_opcode;
    struct rt_buf message;
    uint8_t control[WEBSOCKET_CONTROL_MAX];
    size_t control_size;
};

void websocket_parser_fini(struct websocket_parser *parser);
// Returns the number of bytes used, up to the end of the frame that completed the event.
size_t websocket_parser_feed(struct websocket_parser *parser, struct rt_bytes in,
                             struct websocket_event *event);

// Writes the header of an unmasked frame that is a whole message. Returns its size.
size_t websocket_header_write(enum websocket_opcode opcode, size_t size,
                              uint8_t header[WEBSOCKET_HEADER_MAX]);

// Whether a header's comma-separated list has this word, in any case. `list` may be NULL.
bool websocket_list_has(const char *list, const char *word);
// Computes Sec-WebSocket-Accept for Sec-WebSocket-Key. Returns false if the key is not Base64 of 16
// bytes. `key` may be NULL.
bool websocket_accept_key(const char *key, char accept[WEBSOCKET_ACCEPT_SIZE]);

#endif
