// Malformed requests, and packets at the size limit.
#include <criterion/criterion.h>

#include "tests/unit/bookie_protocol/fixture.h"

enum { FRAME_MAX = 4096, LENGTH_SIZE = 4, ADD_HEAD = 24 };

static const char *const rubbish[] = {
    "00000000",                                     // nothing
    "00000004 02040000",                            // READ_LAC has no v2 form
    "00000004 02ff0000",                            // no such operation
    "00000010 02020000 0000000000000001 00000000",  // truncated
    "0000001c 02010000 0000000000000000 0000000000000000 0000000000000000",  // an add without ids
    "00000018 02070000 0000000000000001 0000000000000000 00000000",          // half a batch read
    "00000008 0a06 0803 1001 1807",              // v3, READ without its message
    "00000004 0a7f0803",                         // v3 with a wrong size
    "ffffffff 02010000",                         // four gigabytes
    "47455420 2f20 48545450 2f312e31 0d0a0d0a",  // GET / HTTP/1.1
};

Test(bookie_protocol_hostile, a_malformed_request_closes_only_its_connection) {
    const unsigned count = sizeof(rubbish) / sizeof(rubbish[0]);
    struct fixture *fixture = fixture_open(2);
    fixture_dial(fixture, 0);
    for (unsigned i = 0; i < count; i++) {
        fixture_dial(fixture, 1);
        fixture_send_hex(fixture, 1, rubbish[i]);
        bool is_v3_read = i == 6;  // this request has an id, so it gets an error response
        if (is_v3_read && fixture->clients[1].is_open) fixture_hang_up(fixture, 1);
        cr_expect(!fixture->clients[1].is_open, "%s", rubbish[i]);
        fixture->clients[1].in_size = 0;
    }
    cr_expect_geq(bookie_server_stats(fixture->server, fixture->loop).protocol_errors, count - 1);
    fixture_send_hex(fixture, 0, "00000014 02020000 0000000000000001 0000000000000000");
    fixture_expect_hex(fixture, 0, "00000018 02020000 00000001 0000000000000001 0000000000000000");
    fixture_close(fixture);
}

Test(bookie_protocol_hostile, requests_before_a_malformed_one_are_executed) {
    struct fixture *fixture = fixture_open(1);
    struct rt_buf body = {0}, packets = {0};
    struct proto_bk_request add = fixture_add(PROTO_BK_V2, 1, 0, fixture_body(1, 0, 40, &body));
    fixture_encode(&add, &packets);
    rt_buf_append(&packets, RT_BYTES_LITERAL("\0\0\0\4\2\4\0\0"));
    fixture_dial(fixture, 0);
    fixture_send(fixture, 0, rt_buf_bytes(&packets));
    cr_expect(!fixture->clients[0].is_open);
    cr_expect_eq(fixture->journal.count, 2, "the key and the entry");
    rt_buf_fini(&body);
    rt_buf_fini(&packets);
    fixture_close(fixture);
}

static struct fixture *small_frames(void) {
    struct fixture *fixture = fixture_new(1);
    fixture->options.frame_size_max = fixture->core_options.frame_size_max = FRAME_MAX;
    fixture_start(fixture);
    fixture_dial(fixture, 0);
    return fixture;
}

Test(bookie_protocol_hostile, a_packet_of_the_maximum_size_is_accepted_and_returned) {
    struct fixture *fixture = small_frames();
    struct rt_buf body = {0};
    fixture_body(1, 0, FRAME_MAX - LENGTH_SIZE - ADD_HEAD, &body);
    struct proto_bk_request request = fixture_add(PROTO_BK_V2, 1, 0, rt_buf_bytes(&body));
    fixture_ask(fixture, 0, &request);
    fixture_expect(fixture, 0, PROTO_BK_V2, PROTO_BK_ADD, PROTO_BK_OK);
    request = fixture_read(PROTO_BK_V2, 1, 0);
    fixture_ask(fixture, 0, &request);
    cr_expect_eq(fixture->clients[0].in_size, FRAME_MAX);
    struct proto_bk_response response =
        fixture_expect(fixture, 0, PROTO_BK_V2, PROTO_BK_READ, PROTO_BK_OK);
    cr_expect(rt_bytes_equal(response.body, rt_buf_bytes(&body)));
    rt_buf_fini(&body);
    fixture_close(fixture);
}

Test(bookie_protocol_hostile, a_packet_over_the_maximum_size_closes_the_connection) {
    struct fixture *fixture = small_frames();
    struct rt_buf body = {0};
    fixture_body(1, 0, FRAME_MAX - LENGTH_SIZE - ADD_HEAD + 1, &body);
    const struct proto_bk_request request = fixture_add(PROTO_BK_V2, 1, 0, rt_buf_bytes(&body));
    fixture_ask(fixture, 0, &request);
    cr_expect(!fixture->clients[0].is_open);
    cr_expect_eq(fixture->journal.count, 0);
    rt_buf_fini(&body);
    fixture_close(fixture);
}

Test(bookie_protocol_hostile, a_stored_entry_is_returned_whatever_the_frame_limit_is) {
    struct fixture *fixture = small_frames();
    struct rt_buf body = {0};
    fixture_body(1, 0, FRAME_MAX - LENGTH_SIZE - ADD_HEAD, &body);
    struct proto_bk_request request = fixture_add(PROTO_BK_V2, 1, 0, rt_buf_bytes(&body));
    fixture_ask(fixture, 0, &request);
    fixture_expect(fixture, 0, PROTO_BK_V2, PROTO_BK_ADD, PROTO_BK_OK);
    request = fixture_read(PROTO_BK_V3, 1, 0);
    fixture_ask(fixture, 0, &request);
    fixture_expect(fixture, 0, PROTO_BK_V3, PROTO_BK_READ, PROTO_BK_OK);
    request = fixture_read(PROTO_BK_V2, 1, 0);
    request.kind = PROTO_BK_BATCH_READ;
    request.size_max = FRAME_MAX;
    fixture_ask(fixture, 0, &request);
    fixture_expect(fixture, 0, PROTO_BK_V2, PROTO_BK_BATCH_READ, PROTO_BK_OK);
    rt_buf_fini(&body);
    fixture_close(fixture);
}
