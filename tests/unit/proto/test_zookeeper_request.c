#include <criterion/criterion.h>

#include "tests/unit/proto/zookeeper_samples.h"
#include "tests/lib/zookeeper_formats.h"

Test(proto_zookeeper_request, requests_are_encoded_to_their_golden_bytes) {
    for (size_t i = 0; i < request_sample_count; i++) {
        struct rt_buf expected = hex_bytes(request_samples[i].hex);
        struct rt_buf actual = request_bytes(&request_samples[i].request);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&actual), rt_buf_bytes(&expected)), "sample %zu", i);
        rt_buf_fini(&actual);
        rt_buf_fini(&expected);
    }
}

Test(proto_zookeeper_request, requests_round_trip) {
    for (size_t i = 0; i < request_sample_count; i++) {
        struct rt_buf bytes = hex_bytes(request_samples[i].hex);
        struct rt_arena arena = {0};
        struct proto_zk_request request;
        rt_err err = proto_zk_request_decode(rt_buf_bytes(&bytes), &arena, &request);
        cr_assert_eq(err, RT_OK, "sample %zu: %s", i, rt_err_name(err));
        struct rt_buf again = request_bytes(&request);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&again), rt_buf_bytes(&bytes)), "sample %zu", i);
        rt_buf_fini(&again);
        rt_arena_fini(&arena);
        rt_buf_fini(&bytes);
    }
}

Test(proto_zookeeper_request, every_opcode_that_clients_may_send_has_a_sample){
#define COUNT_SAMPLES(id, code, ...)                                                     \
    {                                                                                    \
        size_t samples = 0;                                                              \
        for (size_t i = 0; i < request_sample_count; i++)                                \
            samples += request_samples[i].request.op.opcode == (code);                   \
        bool alone = proto_zk_op_find(code)->uses & PROTO_ZK_ALONE;                      \
        cr_assert_eq(samples > 0, alone, "%s has %zu", proto_zk_op_name(code), samples); \
    }
    PROTO_ZK_OPS(COUNT_SAMPLES)}

Test(proto_zookeeper_request, bytes_after_a_request_record_are_ignored) {
    for (size_t i = 0; i < request_sample_count; i++) {
        struct rt_buf bytes = hex_bytes(request_samples[i].hex);
        size_t size = bytes.size;
        hex_append(&bytes, "ff00ff");
        struct rt_arena arena = {0};
        struct proto_zk_request request;
        cr_assert_eq(proto_zk_request_decode(rt_buf_bytes(&bytes), &arena, &request), RT_OK);
        struct rt_buf again = request_bytes(&request);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&again), RT_BYTES(bytes.data, size)));
        rt_buf_fini(&again);
        rt_arena_fini(&arena);
        rt_buf_fini(&bytes);
    }
}

Test(proto_zookeeper_request, null_and_empty_buffers_are_distinct) {
    struct rt_buf bytes = hex_bytes(
        "00000001 0000000f 00000000 ffffffff ffffffff 00000000"
        "00000001 0000000f ffffffff 00000000 00000000 00000000");
    struct rt_arena arena = {0};
    struct proto_zk_request request;
    cr_assert_eq(proto_zk_request_decode(RT_BYTES(bytes.data, 24), &arena, &request), RT_OK);
    cr_assert(request.op.create.path.data && !request.op.create.data.data);
    cr_assert(request.op.create.acl.is_null);
    cr_assert_eq(proto_zk_request_decode(RT_BYTES(bytes.data + 24, 24), &arena, &request), RT_OK);
    cr_assert(!request.op.create.path.data && request.op.create.data.data);
    cr_assert_eq(request.op.create.data.size, 0);
    cr_assert_not(request.op.create.acl.is_null);
    rt_arena_fini(&arena);
    rt_buf_fini(&bytes);
}

Test(proto_zookeeper_request, a_create_ttl_request_is_decoded_field_by_field) {
    struct rt_buf bytes = hex_bytes(
        "00000001 00000015 00000002 2f61 00000001 78 00000001 80000001 00000002 6970 00000001 2a"
        "00000005 0000000000000009");
    struct rt_arena arena = {0};
    struct proto_zk_request request;
    cr_assert_eq(proto_zk_request_decode(rt_buf_bytes(&bytes), &arena, &request), RT_OK);
    cr_assert_eq(request.xid, 1);
    cr_assert_eq(request.op.opcode, PROTO_ZK_OP_CREATE_TTL);
    cr_assert(rt_bytes_equal(request.op.create.path, RT_BYTES_LITERAL("/a")));
    cr_assert(rt_bytes_equal(request.op.create.data, RT_BYTES_LITERAL("x")));
    cr_assert_eq(request.op.create.acl.count, 1);
    cr_assert_eq(request.op.create.acl.items[0].perms, INT32_MIN + 1);
    cr_assert(rt_bytes_equal(request.op.create.acl.items[0].id.scheme, RT_BYTES_LITERAL("ip")));
    cr_assert(rt_bytes_equal(request.op.create.acl.items[0].id.id, RT_BYTES_LITERAL("*")));
    cr_assert_eq(request.op.create.flags, 5);
    cr_assert_eq(request.op.create.ttl_ms, 9);
    cr_assert(request.op.create.path.data == bytes.data + 12, "strings borrow from the frame");
    rt_arena_fini(&arena);
    rt_buf_fini(&bytes);
}

#define CONNECT_HEX                                                \
    "00000000 0000000000000102 00007530 0100000000000003 00000010" \
    "000102030405060708090a0b0c0d0e0f"

static void check_connect(const char *hex, struct proto_zk_connect *connect) {
    struct rt_buf bytes = hex_bytes(hex);
    cr_assert_eq(proto_zk_connect_decode(rt_buf_bytes(&bytes), connect), RT_OK);
    struct rt_buf again = {0};
    struct rt_writer w = rt_writer_into(&again);
    proto_zk_connect_encode(connect, &w);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&again), rt_buf_bytes(&bytes)));
    rt_buf_fini(&again);
    rt_buf_fini(&bytes);
}

Test(proto_zookeeper_request, handshake_has_45_bytes_or_44_without_read_only) {
    struct proto_zk_connect connect;
    check_connect(CONNECT_HEX "01", &connect);
    cr_assert(connect.has_read_only && connect.read_only);
    cr_assert_eq(connect.last_zxid_seen, 0x102);
    cr_assert_eq(connect.timeout_ms, 30000);
    cr_assert_eq(connect.session_id, 0x0100000000000003);
    cr_assert_eq(connect.password.size, PROTO_ZK_PASSWORD_SIZE);
    check_connect(CONNECT_HEX, &connect);
    cr_assert_not(connect.has_read_only || connect.read_only);
}

Test(proto_zookeeper_request, first_handshake_may_have_no_password) {
    struct proto_zk_connect connect;
    check_connect("00000000 0000000000000000 00007530 0000000000000000 ffffffff 00", &connect);
    cr_assert_null(connect.password.data);
    cr_assert(connect.has_read_only);
    check_connect("00000000 0000000000000000 00007530 0000000000000000 00000000", &connect);
    cr_assert_not_null(connect.password.data);
    cr_assert_not(connect.has_read_only);
}

// PAGES OF A CHILD LIST

static void request_round_trip(struct proto_zk_op op, const char *hex) {
    struct proto_zk_request request = {.xid = 1, .op = op}, decoded;
    struct rt_buf bytes = request_bytes(&request), expected = hex_bytes(hex);
    struct rt_arena arena = {0};
    cr_assert(rt_bytes_equal(rt_buf_bytes(&bytes), rt_buf_bytes(&expected)));
    cr_assert_eq(proto_zk_request_decode(rt_buf_bytes(&bytes), &arena, &decoded), RT_OK);
    cr_assert_eq(decoded.op.read.page.bytes, op.read.page.bytes);
    cr_assert(rt_bytes_equal(decoded.op.read.page.after, op.read.page.after));
    rt_arena_fini(&arena);
    rt_buf_fini(&bytes);
    rt_buf_fini(&expected);
}

Test(proto_zookeeper_request, the_page_of_a_child_list_request_follows_the_zookeeper_record) {
    struct proto_zk_op op = {.opcode = PROTO_ZK_OP_GET_CHILDREN2,
                             .read = {.path = RT_BYTES_LITERAL("/a"), .watch = true}};
    request_round_trip(op, "00000001 0000000c 00000002 2f61 01");
    op.read.page = (struct proto_zk_page){.after = RT_BYTES_LITERAL("x"), .bytes = 100};
    request_round_trip(op, "00000001 0000000c 00000002 2f61 01 47504731 00000001 78 00000064");
}

Test(proto_zookeeper_request, unknown_bytes_after_a_child_list_request_are_ignored) {
    struct rt_buf bytes = hex_bytes("00000001 0000000c 00000002 2f61 01 47504732 00000001 78");
    struct proto_zk_request request;
    struct rt_arena arena = {0};
    cr_assert_eq(proto_zk_request_decode(rt_buf_bytes(&bytes), &arena, &request), RT_OK);
    cr_assert_eq(request.op.read.page.bytes, 0);
    rt_arena_fini(&arena);
    rt_buf_fini(&bytes);
}

Test(proto_zookeeper_request, a_page_of_a_child_list_reply_tells_whether_more_children_follow) {
    static const struct rt_bytes name = RT_BYTES_LITERAL("x");
    for (int has_more = 0; has_more < 2; has_more++) {
        struct proto_zk_reply decoded, reply = {.header.xid = 1};
        struct rt_arena arena = {0};
        reply.body.names = (struct proto_zk_strings){.items = &name, .count = 1};
        reply.body.is_page = true;
        reply.body.has_more = has_more;
        struct rt_buf bytes = reply_bytes(&reply, PROTO_ZK_OP_GET_CHILDREN2);
        cr_assert_eq(bytes.size, 16 + 4 + 5 + PROTO_ZK_STAT_SIZE + 5);
        cr_assert_eq(
            test_zk_reply_decode(rt_buf_bytes(&bytes), PROTO_ZK_OP_GET_CHILDREN2, &arena, &decoded),
            RT_OK);
        cr_assert(decoded.body.is_page);
        cr_assert_eq(decoded.body.has_more, has_more);
        rt_arena_fini(&arena);
        rt_buf_fini(&bytes);
    }
}
