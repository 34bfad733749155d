#include <criterion/criterion.h>
#include <string.h>

#include "cli/messages/message_json.h"

#define B RT_BYTES_LITERAL

static void expect_round_trip(struct client_message message) {
    struct rt_buf line = {0};
    struct rt_arena arena = {0};
    struct client_payload payload;
    struct rt_why why = {{0}};
    message.topic = "t";
    message_json_encode(&message, -1, &line);
    cr_assert(!message_json_decode(rt_buf_bytes(&line), &arena, &payload, &why), "%s", why.text);
    cr_expect(payload.is_null == message.is_null && rt_bytes_equal(payload.data, message.data));
    cr_expect(payload.has_key == message.has_key && rt_bytes_equal(payload.key, message.key));
    cr_expect(payload.has_ordering_key == message.has_ordering_key &&
              rt_bytes_equal(payload.ordering_key, message.ordering_key));
    cr_expect_eq(payload.key_is_base64, message.key_is_base64);
    cr_expect_eq(payload.event_time_ms, message.event_time_ms);
    cr_assert_eq(payload.properties_count, message.properties_count);
    for (size_t i = 0; i < message.properties_count; i++)
        cr_expect(rt_bytes_equal(payload.properties[i].key, message.properties[i].key) &&
                  rt_bytes_equal(payload.properties[i].value, message.properties[i].value));
    for (size_t size = 0; size < line.size; size++)
        cr_expect(message_json_decode(RT_BYTES(line.data, size), &arena, &payload, &why));
    rt_arena_fini(&arena);
    rt_buf_fini(&line);
}

Test(cli_message_json, contents_keys_and_times_are_read_back) {
    expect_round_trip((struct client_message){.data = B("Müller\n\0\"")});
    expect_round_trip(
        (struct client_message){.data = B("\xff\0\xfe"), .event_time_ms = UINT64_MAX});
    expect_round_trip((struct client_message){.has_key = true, .has_ordering_key = true});
    expect_round_trip((struct client_message){.is_null = true, .has_key = true, .key = B("\xff")});
    expect_round_trip((struct client_message){.has_key = true,
                                              .key = B("/w=="),
                                              .key_is_base64 = true,
                                              .has_ordering_key = true,
                                              .ordering_key = B("\x80")});
}

Test(cli_message_json, any_properties_are_read_back) {
    const struct proto_pulsar_property pairs[][2] = {
        {{.key = B("b"), .value = B("ü")}, {.key = B("aBase64")}},
        {{.key = B("a"), .value = B("\xff")}, {.key = B("aBase64"), .value = B("x")}},
        {{.key = B("a"), .value = B("1")}, {.key = B("a"), .value = B("2")}},
        {{.key = B("a\0b")}, {.key = B("\xff")}},
        {{.value = B("no name")}, {.key = B("a"), .value = B("\0")}},
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++)
        expect_round_trip((struct client_message){.properties = pairs[i], .properties_count = 2});
}

Test(cli_message_json, a_faulty_line_is_refused_with_its_reason) {
    static const char *const cases[][2] = {
        {"{\"payload\":\"x\"}", "unknown member \"payload\""},
        {"{\"content\":5}", "content is not a text"},
        {"{\"contentBase64\":\"*\"}", "contentBase64 is not Base64"},
        {"{\"key\":\"a\",\"keyBase64\":\"YQ==\"}", "both key and keyBase64"},
        {"{\"properties\":{\"a\":1}}", "the value of a property"},
        {"{\"propertiesBase64\":[[\"YQ==\"]]}", "is not [name, value]"},
        {"{\"eventTime\":\"now\"}", "eventTime"},
        {"{\"content\":\"a\",\"content\":\"b\"}", "duplicate object key"},
        {"{\"properties\":{\"a\":\"1\",\"a\":\"2\"}}", "duplicate object key"},
        {"[]", "not a JSON object"},
        {"hello", "not JSON at column"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rt_arena arena = {0};
        struct client_payload payload;
        struct rt_why why = {{0}};
        cr_expect_eq(message_json_decode(rt_bytes_of(cases[i][0]), &arena, &payload, &why),
                     RT_EINVAL);
        cr_expect(strstr(why.text, cases[i][1]), "%s", why.text);
        rt_arena_fini(&arena);
    }
}
