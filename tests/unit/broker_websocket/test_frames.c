#include <criterion/criterion.h>
#include <string.h>

#include "runtime/http/websocket_frames.h"

enum { MESSAGE_MAX = 1000 };

static void frame_add(struct rt_buf *out, uint8_t first, const char *payload) {
    static const uint8_t mask[] = {1, 2, 3, 4};
    size_t size = strlen(payload);
    uint8_t head[] = {first, (uint8_t)(0x80 | size)};
    cr_assert_lt(size, 126);
    rt_buf_append(out, RT_BYTES(head, 2));
    rt_buf_append(out, RT_BYTES(mask, 4));
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = (uint8_t)payload[i] ^ mask[i % 4];
        rt_buf_append(out, RT_BYTES(&byte, 1));
    }
}

static struct websocket_event event_of(const void *bytes, size_t size) {
    struct websocket_parser parser = {.message_size_max = MESSAGE_MAX};
    struct websocket_event event;
    websocket_parser_feed(&parser, RT_BYTES(bytes, size), &event);
    event.data = RT_BYTES(NULL, 0);
    websocket_parser_fini(&parser);
    return event;
}

Test(broker_websocket_frames, a_message_in_parts_with_a_ping_between) {
    struct websocket_parser parser = {.message_size_max = MESSAGE_MAX};
    struct websocket_event event;
    struct rt_buf in = {0};
    frame_add(&in, 0x01, "Hel");
    frame_add(&in, 0x89, "ping");
    frame_add(&in, 0x80, "lo");
    size_t used = websocket_parser_feed(&parser, rt_buf_bytes(&in), &event);
    cr_assert(event.type == WEBSOCKET_CONTROL && event.opcode == WEBSOCKET_PING);
    cr_assert(rt_bytes_equal(event.data, RT_BYTES_LITERAL("ping")));
    used += websocket_parser_feed(&parser, rt_bytes_skip(rt_buf_bytes(&in), used), &event);
    cr_assert(event.type == WEBSOCKET_MESSAGE && event.opcode == WEBSOCKET_TEXT);
    cr_assert(rt_bytes_equal(event.data, RT_BYTES_LITERAL("Hello")));
    cr_assert_eq(used, in.size);
    websocket_parser_fini(&parser);
    rt_buf_fini(&in);
}

Test(broker_websocket_frames, faults_are_answered_with_their_code) {
    static const struct {
        const char *bytes;
        size_t size;
        enum websocket_status status;
    } rows[] = {{"\x81\x01xxxx", 6, WEBSOCKET_PROTOCOL_ERROR},              // not masked
                {"\xc1\x80xxxx", 6, WEBSOCKET_PROTOCOL_ERROR},              // a reserved bit
                {"\x83\x80xxxx", 6, WEBSOCKET_PROTOCOL_ERROR},              // unknown opcode
                {"\x80\x80xxxx", 6, WEBSOCKET_PROTOCOL_ERROR},              // continues nothing
                {"\x09\x80xxxx", 6, WEBSOCKET_PROTOCOL_ERROR},              // a ping in parts
                {"\x88\x81\0\0\0\0x", 7, WEBSOCKET_PROTOCOL_ERROR},         // half a code
                {"\x88\x82\0\0\0\0\x03\xed", 8, WEBSOCKET_PROTOCOL_ERROR},  // 1005
                {"\x81\x81\0\0\0\0\xff", 7, WEBSOCKET_BAD_DATA},            // not UTF-8
                {"\x81\xfe\x03\xe9xxxx", 8, WEBSOCKET_TOO_BIG},             // 1001 bytes
                {"\x81\xff\xff\xff\xff\xff\xff\xff\xff\xffxxxx", 14, WEBSOCKET_TOO_BIG}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct websocket_event event = event_of(rows[i].bytes, rows[i].size);
        cr_expect_eq(event.type, WEBSOCKET_FAILED, "row %zu", i);
        cr_expect_eq(event.status, rows[i].status, "row %zu: %d", i, event.status);
    }
}

Test(broker_websocket_frames, headers_have_the_shortest_length) {
    uint8_t header[WEBSOCKET_HEADER_MAX];
    cr_assert_eq(websocket_header_write(WEBSOCKET_TEXT, 125, header), 2);
    cr_assert(memcmp(header, "\x81\x7d", 2) == 0);
    cr_assert_eq(websocket_header_write(WEBSOCKET_TEXT, 65535, header), 4);
    cr_assert(memcmp(header, "\x81\x7e\xff\xff", 4) == 0);
    cr_assert_eq(websocket_header_write(WEBSOCKET_TEXT, 65536, header), 10);
    cr_assert(memcmp(header, "\x81\x7f\0\0\0\0\0\1\0\0", 10) == 0);
}

// The example of RFC 6455, 1.3.
Test(broker_websocket_frames, the_handshake_key_is_answered) {
    char accept[WEBSOCKET_ACCEPT_SIZE];
    cr_assert(websocket_accept_key("dGhlIHNhbXBsZSBub25jZQ==", accept));
    cr_assert_str_eq(accept, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    cr_assert_not(websocket_accept_key("dGhlIHNhbXBsZQ==", accept));
    cr_assert_not(websocket_accept_key(NULL, accept));
    cr_assert(websocket_list_has("keep-alive, Upgrade", "upgrade"));
    cr_assert_not(websocket_list_has("upgrades", "upgrade"));
}
