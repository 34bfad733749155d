#include <criterion/criterion.h>

#include "runtime/proxy_header.h"

#define SIGNATURE "\r\n\r\n\0\r\nQUIT\n"
#define SAMPLE(bytes, source) \
    { bytes, sizeof(bytes) - 1, source }

struct sample {
    const char *data;
    size_t size;
    const char *source;  // NULL: the header has no addresses
};

static const struct sample golden[] = {
    SAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 50000 6650\r\n", "192.0.2.1:50000"),
    SAMPLE("PROXY TCP6 2001:db8::1 ::1 1 65535\r\n", "[2001:db8::1]:1"),
    SAMPLE("PROXY UNKNOWN\r\n", NULL),
    SAMPLE(SIGNATURE "\x21\x11\x00\x0c\xc0\x00\x02\x01\xc0\x00\x02\x02\xc3\x50\x19\xfa",
           "192.0.2.1:50000"),
    SAMPLE(SIGNATURE "\x21\x21\x00\x24\xfd\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x07"
                     "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x01\x00\x09\x19\xfa",
           "[fd00::7]:9"),
    SAMPLE(SIGNATURE "\x20\x00\x00\x00", NULL),
};

static enum rt_proxy_header_result result_of(struct rt_bytes bytes) {
    struct rt_proxy_header header;
    size_t size;
    return rt_proxy_header_decode(bytes, &header, &size);
}

Test(runtime_proxy_header, golden_headers_round_trip_and_their_prefixes_are_incomplete) {
    for (size_t i = 0; i < sizeof(golden) / sizeof(golden[0]); i++) {
        const struct rt_bytes bytes = RT_BYTES(golden[i].data, golden[i].size);
        struct rt_proxy_header header;
        struct rt_buf again = {0};
        struct rt_writer w = rt_writer_into(&again);
        char source[RT_ENDPOINT_TEXT_SIZE];
        size_t size = 0;
        cr_assert_eq(rt_proxy_header_decode(bytes, &header, &size), RT_PROXY_HEADER_FOUND);
        cr_assert_eq(size, bytes.size);
        cr_assert_eq(header.has_addresses, golden[i].source != NULL);
        rt_endpoint_print(&header.source, source);
        if (golden[i].source) cr_expect_str_eq(source, golden[i].source);
        rt_proxy_header_encode(&header, &w);
        cr_expect(rt_bytes_equal(rt_buf_bytes(&again), bytes), "sample %zu", i);
        for (size_t have = 0; have < bytes.size; have++)
            cr_expect_eq(result_of(RT_BYTES(bytes.data, have)), RT_PROXY_HEADER_INCOMPLETE);
        rt_buf_fini(&again);
    }
}

Test(runtime_proxy_header, extensions_count_towards_the_size_before_they_arrive) {
    struct rt_proxy_header header;
    size_t size = 0;
    const struct rt_bytes bytes = RT_BYTES_LITERAL(SIGNATURE "\x21\x11\xff\xffssssddddppqq");
    cr_assert_eq(rt_proxy_header_decode(bytes, &header, &size), RT_PROXY_HEADER_FOUND);
    cr_expect_eq(size, 16 + 65535);
}

Test(runtime_proxy_header, malformed_headers_are_invalid) {
    static const struct sample invalid[] = {
        SAMPLE("PROXY \r\n", NULL),
        SAMPLE("PROXY \n", NULL),
        SAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 1 2\n", NULL),
        SAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 1\r\n", NULL),
        SAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 1 2 3\r\n", NULL),
        SAMPLE("PROXY TCP4 192.0.2.1  192.0.2.2 1 2\r\n", NULL),
        SAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 65536 2\r\n", NULL),
        SAMPLE("PROXY TCP4 192.0.2.1\0x 192.0.2.2 1 2\r\n", NULL),
        SAMPLE("PROXY TCP4 ::1 ::1 1 2\r\n", NULL),
        SAMPLE("PROXY TCP6 192.0.2.1 192.0.2.2 1 2\r\n", NULL),
        SAMPLE("PROXY TCP6 [::1] [::1] 1 2\r\n", NULL),
        SAMPLE("PROXY TCP4 localhost localhost 1 2\r\n", NULL),
        SAMPLE(SIGNATURE "\x31\x11\x00\x0c", NULL),
        SAMPLE(SIGNATURE "\x22\x11\x00\x0c", NULL),
        SAMPLE(SIGNATURE "\x21\x41\x00\x0c", NULL),
        SAMPLE(SIGNATURE "\x21\x13\x00\x0c", NULL),
        SAMPLE(SIGNATURE "\x21\x11\x00\x0b", NULL),
        SAMPLE(SIGNATURE "\x21\x21\x00\x23", NULL),
    };
    char endless[RT_PROXY_HEADER_NEEDED_MAX] = "PROXY UNKNOWN ";
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        cr_expect_eq(result_of(RT_BYTES(invalid[i].data, invalid[i].size)), RT_PROXY_HEADER_INVALID,
                     "sample %zu", i);
    }
    cr_expect_eq(result_of(RT_BYTES(endless, sizeof(endless))), RT_PROXY_HEADER_INVALID);
}

Test(runtime_proxy_header, other_protocols_are_recognized_by_their_first_bytes) {
    cr_expect_eq(result_of(RT_BYTES_LITERAL("\0")), RT_PROXY_HEADER_ABSENT);
    cr_expect_eq(result_of(RT_BYTES_LITERAL("\x16")), RT_PROXY_HEADER_ABSENT);
    cr_expect_eq(result_of(RT_BYTES_LITERAL("PO")), RT_PROXY_HEADER_ABSENT);
    cr_expect_eq(result_of(RT_BYTES_LITERAL("\r\nG")), RT_PROXY_HEADER_ABSENT);
}

Test(runtime_proxy_header, the_header_of_a_tunnel_has_one_family) {
    static const char *const cases[][3] = {
        {"192.0.2.1:5", "10.0.0.1:6650", "PROXY TCP4 192.0.2.1 10.0.0.1 5 6650\r\n"},
        {"192.0.2.1:5", "broker:6650", "PROXY TCP4 192.0.2.1 0.0.0.0 5 6650\r\n"},
        {"[fd00::1]:5", "10.0.0.1:6650", "PROXY TCP6 fd00::1 :: 5 6650\r\n"},
        {"inproc:a", "10.0.0.1:6650", "PROXY UNKNOWN\r\n"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char text[RT_PROXY_HEADER_NEEDED_MAX + 1] = {0};
        struct rt_writer w = rt_writer_over(text, sizeof(text) - 1);
        rt_proxy_header_for_peer(cases[i][0], cases[i][1], &w);
        cr_expect_str_eq(text, cases[i][2]);
    }
}

Test(runtime_proxy_header, only_listed_senders_are_trusted) {
    cr_expect(!rt_proxy_is_trusted("", "10.1.2.3:4") && !rt_proxy_is_trusted("", "[::1]:4"));
    cr_expect(!rt_proxy_is_trusted("", "192.0.2.1:4") && !rt_proxy_is_trusted("", "node:4"));
    cr_expect(rt_proxy_is_trusted("192.0.2.0/24", "192.0.2.1:4"));
    cr_expect(!rt_proxy_is_trusted("192.0.2.0/24", "127.0.0.1:4"));
}
