// Replies and requests that are larger than jute.maxbuffer.
#include <criterion/criterion.h>

#include "meta/client/records.h"
#include "meta/client/size_limit.h"
#include "proto/zookeeper/zookeeper_limit.h"
#include "tests/unit/meta_client/stage.h"

static void get(struct stage *stage, unsigned slot, const char *path, int watch) {
    stage_read(stage, slot, PROTO_ZK_OP_GET_DATA, path, watch);
}

Test(meta_client_oversize, reply_over_the_limit_fails_only_its_own_operation) {
    static const size_t sizes[] = {10001, 64 << 10, (64 << 10) + 10000, 1000000};
    static uint8_t data[1000000];
    struct stage stage;
    stage_init(&stage);
    stage.options.reply_size_max = 10000;
    stage_open(&stage);
    stage_expect_client(&stage, "CONNECTED");
    for (unsigned i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        stage.fakes[0].holds = true;
        get(&stage, 0, "/a", -1);
        get(&stage, 1, "/b", 0);
        get(&stage, 2, "/c", -1);
        struct proto_zk_reply reply = {.header.zxid = ++stage.zxid, .body.data = {data, sizes[i]}};
        fake_answer(&stage.fakes[0], &reply);
        stage_expect_client(&stage, "0:RT_ETOOBIG");
        fake_release(&stage.fakes[0]);
        stage_expect_client(&stage, "1:RT_OK 2:RT_OK");
        fake_event(&stage.fakes[0], PROTO_ZK_EVENT_NODE_DATA_CHANGED, "/b");
        stage_expect_client(&stage, "w0:NodeDataChanged /b");
    }
    stage_fini(&stage);
}

Test(meta_client_oversize, event_over_the_limit_breaks_the_connection) {
    static uint8_t path[20000];
    struct stage stage;
    stage_init(&stage);
    stage.options.reply_size_max = 10000;
    stage_open(&stage);
    stage_run(&stage, 1100);
    struct proto_zk_event event = {.type = PROTO_ZK_EVENT_NODE_CREATED,
                                   .state = PROTO_ZK_STATE_SYNC_CONNECTED,
                                   .path = RT_BYTES(path, sizeof(path))};
    struct rt_buf buf = {0};
    struct rt_writer w = rt_writer_into(&buf);
    proto_zk_event_encode(&event, -1, &w);
    fake_raw(&stage.fakes[0], rt_buf_bytes(&buf));
    rt_buf_fini(&buf);
    stage_expect_client(&stage, "CONNECTED DISCONNECTED CONNECTED");
    stage_fini(&stage);
}

// REQUESTS

enum { SERVER_LIMIT = 16 << 10, VERSION = 1 };

static struct {
    struct stage stage;
    struct meta_records *records;
    struct meta_record_op op;
    struct rt_task task, closed;
    size_t limit;      // of the server
    size_t size;       // of the next write
    size_t stored;     // size of a write that the server has carried out without a reply
    size_t known_max;  // meta_records_size_max() after the last write
    unsigned hang_ups, hang_ups_max;  // 0: no maximum
    bool stores, is_done;  // `stores`: the server carries out the writes on which it hangs up
    rt_err err;
} w;

static const uint8_t zeros[2 << 20];

// Closes the connection on a request above its limit, as ZooKeeper does.
static void serve(struct fake_conn *conn, const struct proto_zk_request *request) {
    const struct proto_zk_op *op = &request->op;
    if (op->opcode == PROTO_ZK_OP_SET_DATA && op->set_data.data.size > w.limit &&
        (!w.hang_ups_max || w.hang_ups < w.hang_ups_max)) {
        w.hang_ups++;
        if (w.stores) w.stored = op->set_data.data.size;
        return fake_conn_hang_up(conn);
    }
    const struct proto_zk_reply reply = {.header = {.xid = request->xid, .zxid = ++w.stage.zxid},
                                         .body = {.path = RT_BYTES_LITERAL("/a"),
                                                  .data = RT_BYTES(zeros, w.stored),
                                                  .stat.version = VERSION + (w.stored > 0)}};
    fake_conn_reply(conn, &reply, op->opcode);
}

static void write_done(struct meta_record_op *op, rt_err err) {
    (void)op;
    w.is_done = true;
    w.err = err;
    w.known_max = meta_records_size_max(w.records, RT_BYTES_LITERAL("/a"));
}

static void write_begin(struct rt_task *task) {
    (void)task;
    if (!w.records) w.records = meta_records_open(w.stage.loop, w.stage.client);
    meta_record_write(w.records, &w.op, RT_BYTES_LITERAL("/a"), RT_BYTES(zeros, w.size), VERSION,
                      write_done);
}

static rt_err written(size_t size) {
    w.size = size;
    w.is_done = false;
    rt_task_init(&w.task, write_begin, "test");
    rt_post(w.stage.loop, &w.task);
    stage_run(&w.stage, 3000);
    cr_assert(w.is_done);
    return w.err;
}

static void writes_open(size_t limit, bool announces) {
    stage_init(&w.stage);
    w.limit = limit;
    w.stage.fakes[0].serve = serve;
    w.stage.fakes[0].announced_limit = announces ? (uint32_t)limit : 0;
    stage_open(&w.stage);
}

static void records_closed(struct rt_task *task) {
    (void)task;
    w.records = NULL;
}

static void records_close(struct rt_task *task) {
    (void)task;
    rt_task_init(&w.closed, records_closed, "test");
    meta_records_close(w.records, &w.closed);
}

static void writes_close(void) {
    rt_task_init(&w.task, records_close, "test");
    rt_post(w.stage.loop, &w.task);
    stage_run(&w.stage, 100);
    cr_assert_null(w.records);
    stage_fini(&w.stage);
}

Test(meta_client_oversize, write_that_breaks_three_connections_fails_as_too_big) {
    writes_open(PROTO_ZK_FRAME_SIZE_MAX, false);
    cr_assert_eq(written(sizeof(zeros)), RT_ETOOBIG);
    cr_assert_eq(w.hang_ups, 3);
    writes_close();
}

Test(meta_client_oversize, an_announced_limit_costs_no_connection) {
    writes_open(SERVER_LIMIT, true);
    cr_assert_eq(written(SERVER_LIMIT + 1), RT_ETOOBIG);
    cr_assert_gt(w.known_max, SERVER_LIMIT - 100);
    cr_assert_eq(written(w.known_max), RT_OK);
    cr_assert_eq(w.hang_ups, 0);
    writes_close();
}

Test(meta_client_oversize, an_inferred_limit_spares_later_writes_and_ends_by_itself) {
    writes_open(PROTO_ZK_FRAME_SIZE_MAX, false);
    cr_assert_eq(written(PROTO_ZK_FRAME_SIZE_MAX + 200), RT_ETOOBIG);
    cr_assert_eq(written(PROTO_ZK_FRAME_SIZE_MAX + 100), RT_ETOOBIG);
    cr_assert_eq(written(w.known_max), RT_OK);
    cr_assert_eq(w.hang_ups, 3);
    stage_run(&w.stage, 60000);
    cr_assert_eq(written(PROTO_ZK_FRAME_SIZE_MAX + 200), RT_ETOOBIG);
    cr_assert_eq(w.hang_ups, 4);
    stage_run(&w.stage, 60000);  // the second pause is twice as long
    cr_assert_eq(written(PROTO_ZK_FRAME_SIZE_MAX + 200), RT_ETOOBIG);
    cr_assert_eq(w.hang_ups, 4);
    w.limit = sizeof(zeros);
    stage_run(&w.stage, 60000);
    cr_assert_eq(written(sizeof(zeros)), RT_OK);
    writes_close();
}

Test(meta_client_oversize, a_write_that_was_carried_out_is_not_reported_as_too_big) {
    writes_open(PROTO_ZK_FRAME_SIZE_MAX, false);
    w.stores = true;
    cr_assert_eq(written(sizeof(zeros)), RT_OK);
    cr_assert_eq(w.op.version, VERSION + 1);
    writes_close();
}

Test(meta_client_oversize, resets_during_a_small_write_are_no_evidence_of_a_limit) {
    writes_open(0, false);
    w.hang_ups_max = 4;
    cr_assert_eq(written(5000), RT_OK);
    cr_assert_eq(w.hang_ups, 4);
    cr_assert_gt(w.known_max, PROTO_ZK_FRAME_SIZE_MAX);
    writes_close();
}

Test(meta_client_oversize, the_announcement_has_its_golden_bytes_and_is_void_if_truncated) {
    uint8_t payload[37 + 8] = {0};
    struct rt_writer writer = rt_writer_over(payload + 37, 8);
    proto_zk_limit_announce(&writer, SERVER_LIMIT);
    cr_assert(rt_bytes_equal(RT_BYTES(payload + 37, 8), RT_BYTES_LITERAL("GLM1\0\0\x40\0")));
    cr_assert_eq(proto_zk_limit_announced(RT_BYTES(payload, sizeof(payload))), SERVER_LIMIT);
    for (size_t size = 0; size < sizeof(payload); size++)
        cr_assert_eq(proto_zk_limit_announced(RT_BYTES(payload, size)), 0);
}
