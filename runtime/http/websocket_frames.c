// FRAME (big-endian)
//   1 byte: 0x80 last frame of the message, 0x70 reserved, 0x0f opcode
//   1 byte: 0x80 masked, 0x7f length; 126: 2 more bytes have the length, 127: 8 more bytes
//   4 bytes of mask, which clients must use; then the payload
#include "runtime/http/websocket_frames.h"

#include <assert.h>
#include <string.h>

#include "runtime/digest/sha1.h"
#include "runtime/text/base64.h"
#include "runtime/utf8.h"

enum { LAST = 0x80, RESERVED = 0x70, OPCODE = 0x0f, MASKED = 0x80, LENGTH = 0x7f, MASK_SIZE = 4 };

void websocket_parser_fini(struct websocket_parser *parser) {
    rt_buf_fini(&parser->message);
}

static void parser_fail(struct websocket_parser *parser, struct websocket_event *event,
                        enum websocket_status status, const char *problem) {
    parser->has_failed = true;
    *event =
        (struct websocket_event){.type = WEBSOCKET_FAILED, .status = status, .problem = problem};
}

// HEADERS

static size_t length_size(const uint8_t *header) {
    uint8_t length = header[1] & LENGTH;
    return length == 126 ? 2 : length == 127 ? 8 : 0;
}

static size_t header_size(const struct websocket_parser *parser) {
    return parser->header_size < 2 ? 2 : 2 + length_size(parser->header) + MASK_SIZE;
}

static uint64_t payload_size(const struct websocket_parser *parser) {
    struct rt_reader r = rt_reader_over(RT_BYTES(parser->header + 2, 8));
    switch (length_size(parser->header)) {
    case 2: return rt_read_be16(&r);
    case 8: return rt_read_be64(&r);
    default: return parser->header[1] & LENGTH;
    }
}

static const char *header_problem(const struct websocket_parser *parser) {
    uint8_t first = parser->header[0], opcode = first & OPCODE;
    if (first & RESERVED) return "a reserved bit is set";
    if (!(parser->header[1] & MASKED)) return "the frame is not masked";
    if (opcode >= WEBSOCKET_CLOSE && opcode <= WEBSOCKET_PONG) {
        bool is_valid = first & LAST && payload_size(parser) <= WEBSOCKET_CONTROL_MAX;
        return is_valid ? NULL : "a control frame is too long or in parts";
    }
    if (opcode > WEBSOCKET_BINARY) return "unknown opcode";
    if ((opcode == WEBSOCKET_CONTINUATION) != parser->in_message)
        return "a frame does not continue the message";
    return NULL;
}

static bool is_control(const struct websocket_parser *parser) {
    return (parser->header[0] & OPCODE) >= WEBSOCKET_CLOSE;
}

static void header_complete(struct websocket_parser *parser, struct websocket_event *event) {
    const char *problem = header_problem(parser);
    uint64_t size = payload_size(parser);
    if (problem) return parser_fail(parser, event, WEBSOCKET_PROTOCOL_ERROR, problem);
    if (parser->is_stream && (parser->header[0] & OPCODE) == WEBSOCKET_TEXT)
        return parser_fail(parser, event, WEBSOCKET_WRONG_TYPE, "only binary frames are accepted");
    if (!is_control(parser) && size > parser->message_size_max - parser->message.size)
        return parser_fail(parser, event, WEBSOCKET_TOO_BIG, "the message is too large");
    if (!is_control(parser) && !parser->in_message) {
        parser->in_message = true;
        parser->message_opcode = parser->header[0] & OPCODE;
    }
    parser->left = size;
    parser->in_payload = true;
    parser->control_size = 0;
}

// PAYLOADS

// Copies the next bytes of the payload to `to` without their mask, a word at a time.
static void unmask(const struct websocket_parser *parser, struct rt_bytes from, uint8_t *to) {
    const uint8_t *mask = parser->header + header_size(parser) - MASK_SIZE;
    const uint64_t offset = payload_size(parser) - parser->left;
    uint8_t repeated[sizeof(uint64_t)];
    uint64_t mask_word, word;
    size_t at = 0;
    for (size_t i = 0; i < sizeof(repeated); i++) repeated[i] = mask[(offset + i) % MASK_SIZE];
    memcpy(&mask_word, repeated, sizeof(mask_word));
    for (; from.size - at >= sizeof(word); at += sizeof(word)) {
        memcpy(&word, from.data + at, sizeof(word));
        word ^= mask_word;
        memcpy(to + at, &word, sizeof(word));
    }
    for (; at < from.size; at++) to[at] = from.data[at] ^ repeated[at % MASK_SIZE];
}

static void payload_add(struct websocket_parser *parser, struct rt_bytes bytes) {
    if (!bytes.size) return;
    if (is_control(parser)) {
        unmask(parser, bytes, parser->control + parser->control_size);
        parser->control_size += bytes.size;
    } else {
        rt_buf_reserve(&parser->message, bytes.size);
        unmask(parser, bytes, parser->message.data + parser->message.size);
        parser->message.size += bytes.size;
    }
    parser->left -= bytes.size;
}

static bool status_is_valid(unsigned status) {
    return (status >= 1000 && status <= 1003) || (status >= 1007 && status <= 1014) ||
           (status >= 3000 && status <= 4999);
}

static void control_complete(struct websocket_parser *parser, struct websocket_event *event) {
    struct rt_bytes data = RT_BYTES(parser->control, parser->control_size);
    *event = (struct websocket_event){.type = WEBSOCKET_CONTROL,
                                      .opcode = parser->header[0] & OPCODE,
                                      .data = data,
                                      .status = WEBSOCKET_NO_STATUS};
    if (event->opcode != WEBSOCKET_CLOSE || !data.size) return;
    struct rt_reader r = rt_reader_over(data);
    event->status = rt_read_be16(&r);
    event->data = rt_read_rest(&r);
    if (rt_reader_failed(&r) || !status_is_valid(event->status))
        parser_fail(parser, event, WEBSOCKET_PROTOCOL_ERROR, "the close frame has no valid code");
}

static void message_report(struct websocket_parser *parser, struct websocket_event *event) {
    parser->has_message = true;
    *event = (struct websocket_event){.type = WEBSOCKET_MESSAGE,
                                      .opcode = parser->message_opcode,
                                      .data = rt_buf_bytes(&parser->message)};
}

static void frame_complete(struct websocket_parser *parser, struct websocket_event *event) {
    bool is_last = parser->header[0] & LAST;
    struct rt_bytes data = rt_buf_bytes(&parser->message);
    parser->in_payload = false;
    parser->header_size = 0;
    if (is_control(parser)) return control_complete(parser, event);
    if (!is_last) return;
    parser->in_message = false;
    if (parser->message_opcode == WEBSOCKET_TEXT && rt_utf8_valid_size(data) < data.size)
        return parser_fail(parser, event, WEBSOCKET_BAD_DATA, "the text is not valid UTF-8");
    message_report(parser, event);
}

static struct rt_bytes prefix_of(struct rt_bytes in, uint64_t size) {
    return RT_BYTES(in.data, size < in.size ? (size_t)size : in.size);
}

size_t websocket_parser_feed(struct websocket_parser *parser, struct rt_bytes in,
                             struct websocket_event *event) {
    size_t given = in.size;
    *event = (struct websocket_event){.type = WEBSOCKET_NOTHING};
    assert(!parser->has_failed);
    if (parser->has_message) rt_buf_clear(&parser->message);
    parser->has_message = false;
    while (event->type == WEBSOCKET_NOTHING) {
        struct rt_bytes some;
        if (parser->in_payload) {
            some = prefix_of(in, parser->left);
            payload_add(parser, some);
            if (parser->left == 0) frame_complete(parser, event);
            if (parser->is_stream && parser->message.size) message_report(parser, event);
        } else {
            some = prefix_of(in, header_size(parser) - parser->header_size);
            if (!some.size) break;
            memcpy(parser->header + parser->header_size, some.data, some.size);
            parser->header_size += some.size;
            if (parser->header_size > 2 && parser->header_size == header_size(parser))
                header_complete(parser, event);
        }
        in = rt_bytes_skip(in, some.size);
        if (!in.size && (!parser->in_payload || parser->left)) break;
    }
    return given - in.size;
}

size_t websocket_header_write(enum websocket_opcode opcode, size_t size,
                              uint8_t header[WEBSOCKET_HEADER_MAX]) {
    struct rt_writer w = rt_writer_over(header, WEBSOCKET_HEADER_MAX);
    rt_write_u8(&w, (uint8_t)(LAST | opcode));
    if (size < 126) {
        rt_write_u8(&w, (uint8_t)size);
    } else if (size <= UINT16_MAX) {
        rt_write_u8(&w, 126);
        rt_write_be16(&w, (uint16_t)size);
    } else {
        rt_write_u8(&w, 127);
        rt_write_be64(&w, size);
    }
    return w.written;
}

// HANDSHAKE

bool websocket_list_has(const char *list, const char *word) {
    size_t size = strlen(word);
    while (list && *list) {
        list += strspn(list, ", \t");
        size_t length = strcspn(list, ", \t");
        if (length == size && strncasecmp(list, word, size) == 0) return true;
        list += length;
    }
    return false;
}

bool websocket_accept_key(const char *key, char accept[WEBSOCKET_ACCEPT_SIZE]) {
    struct rt_buf text = {0};
    uint8_t digest[RT_SHA1_SIZE];
    bool is_valid =
        key && strlen(key) == 24 && !rt_base64_decode(rt_bytes_of(key), &text) && text.size == 16;
    rt_buf_clear(&text);
    if (is_valid) {
        rt_buf_print(&text, "%s258EAFA5-E914-47DA-95CA-C5AB0DC85B11", key);
        rt_sha1_of(rt_buf_bytes(&text), digest);
        rt_buf_clear(&text);
        rt_base64_encode(RT_BYTES(digest, sizeof(digest)), false, &text);
        assert(text.size == WEBSOCKET_ACCEPT_SIZE - 1);
        memcpy(accept, text.data, text.size);
        accept[text.size] = '\0';
    }
    rt_buf_fini(&text);
    return is_valid;
}
