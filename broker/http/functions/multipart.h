// A parser of multipart/form-data (RFC 7578) for bodies that arrive in pieces. Pure. Between pieces
// it buffers at most MULTIPART_HEAD_SIZE_MAX bytes.
#ifndef GEMINGA_BROKER_HTTP_FUNCTIONS_MULTIPART_H
#define GEMINGA_BROKER_HTTP_FUNCTIONS_MULTIPART_H

#include "runtime/bytes.h"

enum { MULTIPART_BOUNDARY_SIZE_MAX = 70, MULTIPART_HEAD_SIZE_MAX = 8 << 10 };

enum multipart_event {
    MULTIPART_NEEDS_INPUT,
    MULTIPART_PART,  // A part begins. The bytes are its name, which may be empty.
    MULTIPART_DATA,  // The bytes are the next ones of the present part.
    MULTIPART_END,   // The closing boundary has arrived. This and the next event are final.
    MULTIPART_MALFORMED
};

struct multipart {
    uint8_t delimiter[4 + MULTIPART_BOUNDARY_SIZE_MAX];  // CRLF, two hyphens, the boundary
    size_t delimiter_size;
    struct rt_buf input;
    size_t consumed;
    enum { MULTIPART_IN_PREAMBLE, MULTIPART_IN_HEAD, MULTIPART_IN_PART, MULTIPART_ENDED } state;
};

// Returns false if the value of Content-Type is not multipart/form-data with a boundary. The parser
// then holds no memory.
bool multipart_init(struct multipart *parser, struct rt_bytes content_type);
void multipart_fini(struct multipart *parser);
// Copies the piece. The caller then takes events up to MULTIPART_NEEDS_INPUT or a final one.
void multipart_feed(struct multipart *parser, struct rt_bytes piece);
// `bytes` is valid until the next piece is fed.
enum multipart_event multipart_next(struct multipart *parser, struct rt_bytes *bytes);

#endif
