// Frames, methods, properties and tables.
#include <criterion/criterion.h>

#include "proto/amqp/frames.h"
#include "proto/amqp/methods.h"
#include "proto/amqp/properties.h"
#include "proto/amqp/tables.h"
#include "runtime/utf8.h"

#define B RT_BYTES_LITERAL
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct rt_buf out;

static struct rt_writer fresh_writer(void) {
    rt_buf_clear(&out);
    return rt_writer_into(&out);
}

static bool out_is(struct rt_bytes expected) {
    return rt_bytes_equal(rt_buf_bytes(&out), expected);
}

// FRAMES

Test(amqp_frames, a_frame_needs_its_size_its_end_and_a_known_type) {
    const struct rt_bytes bytes = B("\3\1\2\0\0\0\2hi\xCE");
    struct proto_amqp_frame frame;
    for (size_t size = 0; size < bytes.size; size++) {
        cr_expect_eq(proto_amqp_frame_measure(RT_BYTES(bytes.data, size)), size < 7 ? 0 : 10);
        cr_expect_eq(proto_amqp_frame_decode(RT_BYTES(bytes.data, size), &frame), RT_EPROTO);
    }
    cr_assert_eq(proto_amqp_frame_decode(bytes, &frame), RT_OK);
    cr_expect(frame.channel == 258 && rt_bytes_equal(frame.payload, B("hi")));
    cr_expect_eq(proto_amqp_frame_decode(B("\3\0\0\0\0\0\0\xCD"), &frame), RT_EPROTO);
    cr_expect_eq(proto_amqp_frame_decode(B("\4\0\0\0\0\0\0\xCE"), &frame), RT_EUNSUPPORTED);
    cr_expect_gt(proto_amqp_frame_measure(B("\3\0\0\xFF\xFF\xFF\xFF")), UINT32_MAX);
}

Test(amqp_frames, content_is_a_header_and_as_many_frames_as_the_body_needs) {
    struct rt_writer w = fresh_writer();
    proto_amqp_content_header_encode(&w, 1, 3, PROTO_AMQP_NO_PROPERTIES);
    proto_amqp_body_encode(&w, 1, B("xyz"), 10);
    proto_amqp_body_encode(&w, 1, B(""), 10);
    proto_amqp_heartbeat_encode(&w);
    cr_expect(
        out_is(B("\2\0\1\0\0\0\16\0\74\0\0\0\0\0\0\0\0\0\3\0\0\xCE"
                 "\3\0\1\0\0\0\2xy\xCE\3\0\1\0\0\0\1z\xCE\10\0\0\0\0\0\0\xCE")));
    for (size_t size = 0; size <= 6; size++) {
        w = fresh_writer();
        proto_amqp_body_encode(&w, 1, RT_BYTES("abcdef", size), 11);
        cr_expect_eq(out.size, proto_amqp_body_frames_size(size, 11));
    }
}

// METHODS

static struct rt_bytes payload_of(const struct proto_amqp_method *method) {
    struct rt_writer w = fresh_writer();
    struct proto_amqp_frame frame;
    proto_amqp_method_encode(&w, 7, method);
    cr_assert_eq(out.size, proto_amqp_method_size(method));
    cr_assert_eq(proto_amqp_frame_decode(rt_buf_bytes(&out), &frame), RT_OK);
    return frame.payload;
}

static struct proto_amqp_method example(uint32_t id) {
    return (struct proto_amqp_method){.id = id,
                                      .cause = PROTO_AMQP_QUEUE_DECLARE,
                                      .code = 404,
                                      .text = B("t"),
                                      .queue = B("q"),
                                      .exchange = B("x"),
                                      .destination = B("y"),
                                      .routing_key = B("k"),
                                      .consumer_tag = B("w"),
                                      .arguments = B("\1nV"),
                                      .delivery_tag = 258,
                                      .message_count = 3,
                                      .durable = true,
                                      .nowait = true,
                                      .requeue = true};
}

Test(amqp_methods, methods_have_their_golden_bytes) {
    const struct {
        uint32_t id;
        struct rt_bytes bytes;
    } rows[] = {
        {PROTO_AMQP_CHANNEL_CLOSE, B("\0\24\0\50\1\x94\1t\0\62\0\12")},
        {PROTO_AMQP_CHANNEL_OPEN_OK, B("\0\24\0\13\0\0\0\0")},
        {PROTO_AMQP_EXCHANGE_BIND, B("\0\50\0\36\0\0\1y\1x\1k\1\0\0\0\3\1nV")},
        {PROTO_AMQP_EXCHANGE_UNBIND_OK, B("\0\50\0\63")},
        {PROTO_AMQP_QUEUE_DECLARE, B("\0\62\0\12\0\0\1q\22\0\0\0\3\1nV")},
        {PROTO_AMQP_QUEUE_UNBIND, B("\0\62\0\62\0\0\1q\1x\1k\0\0\0\3\1nV")},
        {PROTO_AMQP_BASIC_DELIVER, B("\0\74\0\74\1w\0\0\0\0\0\0\1\2\0\1x\1k")},
        {PROTO_AMQP_BASIC_GET_OK, B("\0\74\0\107\0\0\0\0\0\0\1\2\0\1x\1k\0\0\0\3")},
        {PROTO_AMQP_BASIC_NACK, B("\0\74\0\170\0\0\0\0\0\0\1\2\2")},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct proto_amqp_method method = example(rows[i].id);
        cr_expect(rt_bytes_equal(payload_of(&method), rows[i].bytes), "row %zu", i);
        cr_assert_eq(proto_amqp_method_decode(rows[i].bytes, &method), RT_OK);
        cr_expect(rt_bytes_equal(payload_of(&method), rows[i].bytes), "row %zu", i);
    }
}

Test(amqp_methods, each_method_is_refused_with_any_other_size) {
#define ID(name, ...) PROTO_AMQP_##name,
    static const uint32_t ids[] = {PROTO_AMQP_METHODS(ID)};
    for (size_t i = 0; i < COUNT(ids); i++) {
        struct proto_amqp_method method = example(ids[i]);
        const struct rt_bytes payload = payload_of(&method);
        for (size_t size = 0; size <= payload.size + 1; size++)
            cr_expect_eq(proto_amqp_method_decode(RT_BYTES(payload.data, size), &method),
                         size == payload.size ? RT_OK : RT_EPROTO, "%s",
                         proto_amqp_method_name(ids[i]));
    }
}

Test(amqp_methods, unknown_methods_and_bad_tables_have_errors_of_their_own) {
    struct proto_amqp_method method = {.id = PROTO_AMQP_QUEUE_BIND, .arguments = B("\1nU\0\0")};
    cr_expect_eq(proto_amqp_method_decode(payload_of(&method), &method), RT_EINVAL);
    cr_expect_eq(proto_amqp_method_decode(B("\0\74\0\1"), &method), RT_EUNSUPPORTED);
    cr_expect_eq(proto_amqp_method_class(method.id), PROTO_AMQP_CLASS_BASIC);
}

Test(amqp_codes, an_error_text_is_utf8_also_where_it_is_cut) {
    struct proto_amqp_error error;
    proto_amqp_error_set(&error, PROTO_AMQP_NOT_FOUND, "no queue '%s'", "\xFF\xC3\xA4");
    cr_expect_str_eq(error.text, "NOT_FOUND - no queue '?\xC3\xA4'");
    proto_amqp_error_set(&error, PROTO_AMQP_NOT_FOUND, "%244s", "\xC3\xA4");
    cr_expect_eq(rt_utf8_valid_size(rt_bytes_of(error.text)), PROTO_AMQP_SHORT_STRING_MAX);
}

Test(amqp_properties, all_properties_make_a_round_trip_and_no_part_is_accepted) {
    const struct rt_bytes bytes =
        B("\xFF\xFC\1a\1b\0\0\0\3\1nV\2\5\1c\1d\1e\1f\0\0\0\0\0\0\0\7\1g\1h\1i\1j");
    struct proto_amqp_properties p;
    struct rt_writer w = fresh_writer();
    cr_assert_eq(proto_amqp_properties_decode(bytes, &p), RT_OK);
    const struct rt_bytes texts[] = {p.content_type, p.content_encoding, p.correlation_id,
                                     p.reply_to,     p.expiration,       p.message_id,
                                     p.type,         p.user_id,          p.app_id,
                                     p.cluster_id};
    for (size_t i = 0; i < COUNT(texts); i++) cr_expect_eq(texts[i].data[0], 'a' + i);
    cr_expect(p.delivery_mode == 2 && p.priority == 5 && p.timestamp == 7);
    proto_amqp_properties_encode(&w, &p);
    cr_expect(out_is(bytes));
    for (size_t size = 0; size < bytes.size; size++)
        cr_expect_eq(proto_amqp_properties_decode(RT_BYTES(bytes.data, size), &p), RT_EPROTO);
    cr_expect_eq(proto_amqp_properties_decode(B("\0\1"), &p), RT_EPROTO);
}

// TABLES

Test(amqp_tables, each_scalar_is_read_printed_and_written) {
    const struct {
        struct rt_bytes field;
        const char *text;
    } rows[] = {
        {B("\1nt\1"), "true"},
        {B("\1nb\xFF"), "-1"},
        {B("\1nB\xFF"), "255"},
        {B("\1ns\xFF\xFE"), "-2"},
        {B("\1nu\xFF\xFE"), "65534"},
        {B("\1nI\x80\0\0\0"), "-2147483648"},
        {B("\1ni\x80\0\0\0"), "2147483648"},
        {B("\1nl\x80\0\0\0\0\0\0\0"), "-9223372036854775808"},
        {B("\1nL\0\0\0\1\0\0\0\0"), "4294967296"},
        {B("\1nf\x3D\xCC\xCC\xCD"), "0.1"},
        {B("\1nd\x3F\xF8\0\0\0\0\0\0"), "1.5"},
        {B("\1nD\2\xFF\xFF\xFF\xFB"), "-0.05"},
        {B("\1nD\0\0\0\1\0"), "256"},
        {B("\1nS\0\0\0\2hi"), "hi"},
        {B("\1nx\0\0\0\0"), ""},
        {B("\1nT\0\0\0\0\0\0\0\7"), "7"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct proto_amqp_value value;
        cr_assert(proto_amqp_table_find(rows[i].field, B("n"), &value));
        rt_buf_clear(&out);
        cr_expect(proto_amqp_value_print(&out, &value) && out_is(rt_bytes_of(rows[i].text)),
                  "row %zu", i);
        rt_buf_clear(&out);
        proto_amqp_put(&out, B("n"), &value);
        cr_expect(out_is(rows[i].field), "row %zu", i);
        for (size_t size = 1; size < out.size; size++)
            cr_expect_not(proto_amqp_table_is_valid(RT_BYTES(out.data, size)));
    }
}

Test(amqp_tables, nesting_has_a_limit) {
    size_t begun[PROTO_AMQP_NESTING_MAX];
    for (size_t level = 0; level < PROTO_AMQP_NESTING_MAX; level++) {
        cr_assert(proto_amqp_table_is_valid(rt_buf_bytes(&out)));
        begun[level] = level % 2 ? proto_amqp_put_begin(&out, NULL, PROTO_AMQP_TABLE)
                                 : proto_amqp_put_begin(&out, "n", PROTO_AMQP_ARRAY);
        for (size_t i = 0; i <= level; i++) proto_amqp_put_end(&out, begun[i]);
    }
    cr_expect_not(proto_amqp_table_is_valid(rt_buf_bytes(&out)));
}

Test(amqp_tables, equality_ignores_widths_order_and_repeats_but_not_kinds) {
    cr_expect(proto_amqp_table_equal(B("\1mb\1\1nx\0\0\0\0\1mV"), B("\1nS\0\0\0\0\1mu\0\1")));
    cr_expect(proto_amqp_table_equal(B("\1nF\0\0\0\6\1pV\1qV"), B("\1nF\0\0\0\6\1qV\1pV")));
    cr_expect_not(proto_amqp_table_equal(B("\1nA\0\0\0\3Vb\1"), B("\1nA\0\0\0\3b\1V")));
    cr_expect_not(proto_amqp_table_equal(B("\1nb\1"), B("\1nf\x3F\x80\0\0")));
    cr_expect_not(proto_amqp_table_equal(B("\1nb\1"), B("\1nt\1")));
    cr_expect_not(proto_amqp_table_equal(B("\1nb\xFF"), B("\1nB\xFF")));
    cr_expect_not(proto_amqp_table_equal(B("\1nV"), B("")));
}

// The names of stored bindings depend on these bytes.
Test(amqp_tables, the_canonical_form_has_its_golden_bytes) {
    proto_amqp_table_canonicalize(&out, B("\1zt\5\2mmf\x80\0\0\0\1mb\1\1zV"));
    cr_expect(out_is(B("\1ml\0\0\0\0\0\0\0\1\2mmd\0\0\0\0\0\0\0\0\1zt\1")));
}
