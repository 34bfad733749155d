// The request parser of the HTTP server: takes bytes, yields one request. Pure: no I/O and no
// clock.
//
// Input may arrive in pieces of any size; the result does not depend on where it was split. One
// parser reads one request and leaves the bytes after it to the next parser.
//
// Strictness (RFC 9112): a line ends in CRLF and nothing else; no control characters; no folded
// lines; no space between a field's name and its colon; exactly one Host in HTTP/1.1; a body is
// delimited by Content-Length or by chunks, never by both, and "chunked" is the only transfer
// coding. Ambiguous requests are refused, because a proxy in front of the server may interpret them
// differently (request smuggling).
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_PARSE_H
#define GEMINGA_RUNTIME_HTTP_HTTP_PARSE_H

#include "runtime/bytes.h"

enum {
    RT_HTTP_LINE_MAX = 16 << 10,  // the request line; a longer one is answered 414
    // The limit for all field lines together, and separately for all trailers. Exceeding it is
    // answered with 431.
    RT_HTTP_FIELDS_SIZE_MAX = 32 << 10,
    RT_HTTP_FIELDS_MAX = 100,          // 431
    RT_HTTP_CHUNK_LINE_MAX = 1 << 10,  // a chunk's size and extensions
    RT_HTTP_EMPTY_LINES_MAX = 4        // empty lines accepted before a request line
};

//  REQUEST_LINE -> FIELDS -> BODY --------------------------------------------> COMPLETE
//                    |  `--> CHUNK_LINE -> CHUNK_DATA -> CHUNK_END -> CHUNK_LINE   ^ ^
//                    |            `----> TRAILERS ---------------------------------' |
//                    `---------------------- no body -------------------------------'
// FAILED can be reached from each of them.
enum rt_http_parse_state {
    RT_HTTP_REQUEST_LINE,
    RT_HTTP_FIELDS,
    RT_HTTP_BODY,
    RT_HTTP_CHUNK_LINE,
    RT_HTTP_CHUNK_DATA,
    RT_HTTP_CHUNK_END,
    RT_HTTP_TRAILERS,
    RT_HTTP_COMPLETE,
    RT_HTTP_FAILED
};

struct rt_http_field {
    uint32_t name, value;  // offsets of the texts in head
};

struct rt_http_parser {
    enum rt_http_parse_state state;
    size_t body_size_max;
    // Set by the caller after init: parsing stops in front of the body, until rt_http_parser_limit.
    bool stops_at_body;
    struct rt_buf head;  // the lines so far; once parsed, NUL-terminated texts
    struct rt_buf body;
    size_t line_at;  // offset in head of the line that is being read
    bool line_saw_cr;
    unsigned empty_lines;
    size_t fields_size;
    uint64_t body_left;  // bytes missing from the body or the current chunk

    uint32_t method, path, query;  // offsets of the texts in head
    bool has_method, has_query;
    unsigned minor;  // minor version of HTTP/1.x; versions above 1.1 count as 1.1
    unsigned field_count, host_count;
    bool has_length, has_coding, chunked;
    bool asks_close, asks_keep_alive, expects_continue;
    // Request line and fields are parsed and consistent; stays true if the body then fails.
    bool has_head;
    uint64_t length;
    struct rt_http_field fields[RT_HTTP_FIELDS_MAX];

    int status;           // if FAILED: the status to answer before closing
    const char *problem;  // if FAILED: the reason as text; static
};

void rt_http_parser_init(struct rt_http_parser *p, size_t body_size_max);
void rt_http_parser_fini(struct rt_http_parser *p);

// Returns how many bytes belong to this request: all of them, unless the state is COMPLETE or
// FAILED afterwards, or the parser has stopped in front of the body.
size_t rt_http_parser_feed(struct rt_http_parser *p, struct rt_bytes bytes);
// Sets the body's limit after the parser has stopped in front of the body. It limits the buffer
// `body`, which the caller may empty between two pieces of input.
void rt_http_parser_limit(struct rt_http_parser *p, size_t body_size_max);

bool rt_http_parser_keeps_alive(const struct rt_http_parser *p);

// Texts are borrowed for the parser's life. They require has_head; the method requires only
// has_method.
const char *rt_http_parser_method(const struct rt_http_parser *p);
const char *rt_http_parser_path(const struct rt_http_parser *p);
const char *rt_http_parser_query(const struct rt_http_parser *p);  // without '?'; NULL: none
// The first field of that name, ignoring case; NULL when there is none.
const char *rt_http_parser_field(const struct rt_http_parser *p, const char *name);

// Undoes percent-encoding; `out` has room for text.size bytes. The parser accepts only paths and
// queries whose escapes are well-formed and not %00. Returns the size written.
size_t rt_http_unescape(struct rt_bytes text, bool plus_is_space, char *out);
bool rt_http_is_token(const char *text);
// Whether a list with commas, such as the value of Connection, has this element, in any case.
bool rt_http_list_has(struct rt_bytes list, const char *element);

#endif
