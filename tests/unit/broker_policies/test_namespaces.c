#include <criterion/criterion.h>

#include "broker/catalog/policies/namespaces.h"
#include "tests/unit/meta_client/stage.h"

#define PATH "/admin/policies/t/n"

static struct {
    struct stage stage;
    struct ledger_access access;
    struct broker_namespaces spaces;
    struct broker_namespace_wait wait;
    struct broker_namespace_watch watch;
    struct rt_task closed;
    const char *record;  // of the namespace; NULL: it does not exist
    rt_err err;          // of the latest request
    unsigned notices;
    bool replicates;  // according to the latest notice
} test;

static void serve(struct fake_conn *conn, const struct proto_zk_request *request) {
    const int32_t opcode = request->op.opcode;
    struct proto_zk_reply reply = {.header.xid = request->xid, .body.path = request->op.path};
    if (opcode == PROTO_ZK_OP_SYNC) return fake_conn_reply(conn, &reply, opcode);
    if (test.record && rt_bytes_equal(request->op.read.path, RT_BYTES_LITERAL(PATH)))
        reply.body.data = rt_bytes_of(test.record);
    else
        reply.header.err = PROTO_ZK_ERR_NONODE;
    fake_conn_reply(conn, &reply, opcode);
}

static void on_notice(struct broker_namespace_watch *, const struct broker_namespace *space) {
    test.notices++;
    test.replicates = space->settings.replicates;
}

static void on_changed(struct broker_namespaces *, const struct broker_namespace *) {
}

static void on_read(struct broker_namespace_wait *, const struct broker_namespace *, rt_err err) {
    test.err = err;
}

static void namespace_get(struct stage *) {
    test.wait.done = on_read;
    broker_namespace_get(&test.spaces, RT_BYTES_LITERAL("t"), RT_BYTES_LITERAL("n"), &test.wait);
}

static void spaces_open(struct stage *stage) {
    test.access.records = meta_records_open(stage->loop, stage->client);
    broker_namespaces_init(&test.spaces, stage->loop, &test.access);
    test.spaces.cluster = "east";
    test.spaces.changed = on_changed;
    test.watch.changed = on_notice;
    rt_list_push_back(&test.spaces.watches, &test.watch.link);
}

static void on_records_closed(struct rt_task *) {
    test.access.records = NULL;
}

static void on_spaces_closed(struct rt_task *task) {
    rt_task_init(task, on_records_closed, "test.records_closed");
    meta_records_close(test.access.records, task);
}

static void spaces_close(struct stage *) {
    rt_task_init(&test.closed, on_spaces_closed, "test.spaces_closed");
    broker_namespaces_close(&test.spaces, &test.closed);
}

static void set_up(void) {
    stage_init(&test.stage);
    test.stage.fakes[0].serve = serve;
    stage_open(&test.stage);
    stage_act(&test.stage, spaces_open);
}

static void tear_down(void) {
    stage_act(&test.stage, spaces_close);
    stage_fini(&test.stage);
}

TestSuite(namespaces, .init = set_up, .fini = tear_down);

Test(namespaces, a_watch_learns_of_a_namespace_that_is_created_again) {
    test.record = "{\"replication_clusters\":[\"east\"]}";
    stage_act(&test.stage, namespace_get);
    cr_assert(test.err == RT_OK && !test.replicates);

    test.record = NULL;
    fake_event(stage_server(&test.stage), PROTO_ZK_EVENT_NODE_DELETED, PATH);
    stage_run(&test.stage, 20);
    stage_act(&test.stage, namespace_get);
    cr_assert_eq(test.err, RT_ENOTFOUND);

    test.record = "{\"replication_clusters\":[\"east\",\"west\"]}";
    test.notices = 0;
    stage_act(&test.stage, namespace_get);
    cr_assert_eq(test.err, RT_OK);
    cr_assert(test.notices == 1 && test.replicates);

    stage_act(&test.stage, namespace_get);
    cr_assert_eq(test.notices, 1);
}
