#include <criterion/criterion.h>

#include "broker/records/follower.h"
#include "tests/unit/meta_client/stage.h"

static struct {
    struct stage stage;
    struct meta_records *records;
    struct broker_follower *follower;
    struct rt_task closed;
    int32_t zk_err;  // with which the server answers reads
    unsigned found, missing, failures;
    bool stops_in_callback;
} test;

static void serve(struct fake_conn *conn, const struct proto_zk_request *request) {
    const int32_t opcode = request->op.opcode;
    const struct proto_zk_reply reply = {
        .header = {.xid = request->xid, .err = opcode == PROTO_ZK_OP_SYNC ? 0 : test.zk_err},
        .body.path = request->op.path};
    fake_conn_reply(conn, &reply, opcode);
}

static void stop(struct stage *) {
    broker_follower_stop(test.follower);
    test.follower = NULL;
}

static void on_changed(void *, const struct meta_record_op *read) {
    *(read ? &test.found : &test.missing) += 1;
    if (test.stops_in_callback) stop(&test.stage);
}

static void on_failed(void *, rt_err) {
    test.failures++;
}

static void start(struct stage *stage) {
    const struct broker_follower_options options = {.loop = stage->loop,
                                                    .records = test.records,
                                                    .retry = RT_RETRY_NORMAL,
                                                    .changed = on_changed,
                                                    .failed = on_failed};
    test.follower = broker_follower_start(&options, "/folder/", "record");
}

static void start_and_stop(struct stage *stage) {
    start(stage);
    stop(stage);
}

static void records_open(struct stage *stage) {
    test.records = meta_records_open(stage->loop, stage->client);
}

static void on_closed(struct rt_task *) {
    test.records = NULL;
}

static void records_close(struct stage *stage) {
    stop(stage);
    rt_task_init(&test.closed, on_closed, "test.closed");
    meta_records_close(test.records, &test.closed);
}

static void record_change(int32_t event) {
    fake_event(stage_server(&test.stage), event, "/folder/record");
    stage_run(&test.stage, 20);
}

static void set_up(void) {
    stage_init(&test.stage);
    test.stage.fakes[0].serve = serve;
    stage_open(&test.stage);
    stage_act(&test.stage, records_open);
}

static void tear_down(void) {
    stage_act(&test.stage, records_close);
    test.zk_err = 0;
    stage_fini(&test.stage);
}

TestSuite(follower, .init = set_up, .fini = tear_down);

Test(follower, reports_creation_and_each_change) {
    test.zk_err = PROTO_ZK_ERR_NONODE;
    stage_act(&test.stage, start);
    cr_assert(test.missing == 1 && test.found == 0);
    test.zk_err = 0;
    record_change(PROTO_ZK_EVENT_NODE_CREATED);
    record_change(PROTO_ZK_EVENT_NODE_DATA_CHANGED);
    cr_assert(test.missing == 1 && test.found == 2);
}

Test(follower, an_error_is_retried_and_is_no_missing_record) {
    test.zk_err = PROTO_ZK_ERR_NOAUTH;
    stage_act(&test.stage, start);
    cr_assert(test.failures == 1 && test.missing == 0 && test.found == 0);
    test.zk_err = 0;
    stage_run(&test.stage, RT_RETRY_NORMAL.first_ms);
    cr_assert(test.failures == 1 && test.missing == 0 && test.found == 1);
}

Test(follower, is_silent_and_freed_however_it_is_stopped) {
    stage_act(&test.stage, start);  // lets the client allocate its buffers
    stage_act(&test.stage, stop);
    const size_t memory = stage_memory(&test.stage);
    stage_act(&test.stage, start_and_stop);
    test.stops_in_callback = true;
    stage_act(&test.stage, start);
    record_change(PROTO_ZK_EVENT_NODE_DATA_CHANGED);
    cr_assert(test.found == 2 && test.failures == 0);
    cr_assert_eq(stage_memory(&test.stage), memory);
}

static void client_withdraw(struct stage *) {
    meta_records_set_client(test.records, NULL);
}

Test(follower, outlives_a_watch_that_cannot_be_canceled) {
    stage_act(&test.stage, start);
    stage_act(&test.stage, stop);
    const size_t memory = stage_memory(&test.stage);
    stage_act(&test.stage, start);
    stage_act(&test.stage, client_withdraw);
    stage_act(&test.stage, stop);
    cr_assert_gt(stage_memory(&test.stage), memory);
    record_change(PROTO_ZK_EVENT_NODE_DATA_CHANGED);
    cr_assert_eq(test.found, 2);
    cr_assert_eq(stage_memory(&test.stage), memory);
}
