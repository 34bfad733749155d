// RocketMQ's frames and messages.
#include <criterion/criterion.h>

#include "proto/rocketmq/frame.h"
#include "proto/rocketmq/message.h"
#include "runtime/json/strings.h"

static const struct proto_rocketmq_field topic = {{(const uint8_t *)"topic", 5},
                                                  {(const uint8_t *)"a\1\"", 3}};

static void expect_header(bool is_binary, struct rt_bytes golden) {
    const struct proto_rocketmq_header header = {.code = 17,
                                                 .flags = 1,
                                                 .opaque = -2,
                                                 .is_binary = is_binary,
                                                 .fields = &topic,
                                                 .field_count = 1};
    struct proto_rocketmq_header decoded;
    struct rt_arena arena = {0};
    struct rt_buf out = {0};
    bool is_kind_binary;
    size_t size;
    proto_rocketmq_header_encode(&header, 3, &out);
    struct rt_reader reader = rt_reader_over(rt_buf_bytes(&out));
    cr_assert_eq(rt_read_be32(&reader), PROTO_ROCKETMQ_KIND_BYTES + golden.size + 3);
    const struct rt_bytes kind = rt_read_bytes(&reader, PROTO_ROCKETMQ_KIND_BYTES);
    cr_assert(proto_rocketmq_kind_decode(kind, kind.size + golden.size, &is_kind_binary, &size));
    cr_assert(is_kind_binary == is_binary && size == golden.size);
    cr_assert_not(proto_rocketmq_kind_decode(kind, kind.size + size - 1, &is_kind_binary, &size));
    cr_assert(rt_bytes_equal(rt_read_rest(&reader), golden));
    for (size_t cut = 0; cut < golden.size; cut++)
        cr_assert_not(
            proto_rocketmq_header_decode(RT_BYTES(golden.data, cut), is_binary, &arena, &decoded));
    cr_assert(proto_rocketmq_header_decode(golden, is_binary, &arena, &decoded));
    cr_assert(decoded.code == 17 && decoded.flags == 1 && decoded.opaque == -2);
    cr_assert(rt_bytes_equal(proto_rocketmq_field(&decoded, "topic"), topic.value));
    rt_buf_fini(&out);
    rt_arena_fini(&arena);
}

Test(rocketmq, headers_have_their_golden_bytes_and_no_truncation_is_one) {
    expect_header(false,
                  RT_BYTES_LITERAL("{\"code\":17,\"flag\":1,\"opaque\":-2,\"language\":\"JAVA\","
                                   "\"version\":515,\"extFields\":{\"topic\":\"a\\u0001\\\"\"}}"));
    expect_header(true, RT_BYTES_LITERAL("\0\21\0\2\3\377\377\377\376\0\0\0\1\0\0\0\0\0\0\0\16"
                                         "\0\5topic\0\0\0\3a\1\""));
}

Test(rocketmq, numbers_and_booleans_of_fields_become_texts) {
    struct proto_rocketmq_header header;
    struct rt_arena arena = {0};
    cr_assert(proto_rocketmq_header_decode(
        RT_BYTES_LITERAL(
            "{\"code\":10,\"remark\":null,\"extFields\":{\"e\":-1,\"k\":true,\"n\":null}}"),
        false, &arena, &header));
    cr_assert(rt_bytes_equal(proto_rocketmq_field(&header, "e"), RT_BYTES_LITERAL("-1")));
    cr_assert(rt_bytes_equal(proto_rocketmq_field(&header, "k"), RT_BYTES_LITERAL("true")));
    cr_assert_null(proto_rocketmq_field(&header, "n").data);
    rt_arena_fini(&arena);
}

Test(rocketmq, a_text_that_is_cut_within_a_character_is_valid_json) {
    struct rt_buf out = {0};
    rt_json_print_string(RT_BYTES_LITERAL("\303\244\377x\342\202"), &out);
    cr_assert(
        rt_bytes_equal(rt_buf_bytes(&out), RT_BYTES_LITERAL("\"\303\244\ufffdx\ufffd\ufffd\"")));
    rt_buf_fini(&out);
}

Test(rocketmq, an_id_has_the_host_and_the_locator) {
    char id[PROTO_ROCKETMQ_ID_DIGITS + 1] = {0};
    proto_rocketmq_id_encode(proto_rocketmq_host_of(RT_BYTES_LITERAL("127.0.0.1:10911")), 0xabc,
                             id);
    cr_assert_str_eq(id, "7F00000100002A9F0000000000000ABC");
    cr_assert_eq(proto_rocketmq_host_of(RT_BYTES_LITERAL("1.2.3.4.example:1")).address, 0);
}

Test(rocketmq, a_property_with_a_separator_is_not_appended) {
    struct rt_buf out = {0};
    cr_assert_not(proto_rocketmq_property_append(&out, topic.name, topic.value));
    cr_assert_eq(out.size, 0);
    cr_assert(rt_bytes_equal(proto_rocketmq_property(RT_BYTES_LITERAL("a\1b\2x\2TAGS\1c"), "TAGS"),
                             RT_BYTES_LITERAL("c")));
}
