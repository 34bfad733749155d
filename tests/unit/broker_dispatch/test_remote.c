// The client of another cluster, whose token is in a file. The linker redirects the calls to the
// metadata service and the client here.
#include "broker/features/replication/remote.h"
#include "tests/unit/broker_dispatch/stage.h"

static struct {
    struct replication_remotes *remotes;
    struct replication_remote_user user;
    char used[32];  // plugin and parameters of the last client
    unsigned opened, closed, changes;
    struct broker_storage storage;
} test;

void __real_replication_remote_join(struct replication_remotes *remotes, const char *cluster,
                                    struct replication_remote_user *user);
void __real_replication_remote_leave(struct replication_remote_user *user);
void __wrap_meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, struct rt_arena *arena,
                               struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch);
struct client_credentials *__wrap_client_credentials_of(struct client *client);
rt_err __wrap_client_open(struct rt_loop *loop, const struct client_options *options,
                          struct client **client, struct rt_why *why);
void __wrap_client_close(struct client *client, struct rt_task *closed);

static const char *record =
    "{\"brokerServiceUrl\":\"pulsar://west:6650\",\"authenticationPlugin\":\"token\","
    "\"authenticationParameters\":\"file:///token\"}";

void stage_follow_record(const char *text) {
    record = text;
}

static void answer(struct rt_task *task) {
    struct meta_record_op *op = rt_container_of(task, struct meta_record_op, task);
    op->done(op, RT_OK);
}

void __wrap_meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, struct rt_arena *arena,
                               struct meta_client_watch *watch, meta_record_done_fn *done) {
    (void)path;
    (void)arena;
    (void)watch;
    *op = (struct meta_record_op){.done = done};
    op->data = rt_bytes_of(record);
    rt_task_init(&op->task, answer, "test.record");
    rt_defer((struct rt_loop *)records, &op->task);
}

void __wrap_meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch) {
    (void)records;
    (void)watch;
}

rt_err __wrap_client_open(struct rt_loop *loop, const struct client_options *options,
                          struct client **client, struct rt_why *why) {
    (void)loop;
    (void)why;
    snprintf(test.used, sizeof(test.used), "%s %s", options->auth_plugin, options->auth_params);
    test.opened++;
    *client = NULL;
    return RT_OK;
}

void __wrap_client_close(struct client *client, struct rt_task *closed) {
    (void)client;
    test.closed++;
    rt_defer(test.storage.context.loop, closed);
}

struct client_credentials *__wrap_client_credentials_of(struct client *client) {
    (void)client;
    return NULL;
}

static void changed(struct replication_remote_user *user) {
    (void)user;
    test.changes++;
}

static void begin(struct stage *stage) {
    test.storage.context.loop = stage->topics.loop;
    test.storage.context.records = (struct meta_records *)stage->topics.loop;
    stage->topics.storage = &test.storage;
    test.user.changed = changed;
    test.remotes = replication_remotes_new(&stage->topics);
    __real_replication_remote_join(test.remotes, "west", &test.user);
}

static void end(struct stage *stage) {
    (void)stage;
    __real_replication_remote_leave(&test.user);
    replication_remotes_close(test.remotes);
}

// The client reads the file at each use (tests/sim/client/test_credentials.c).
Test(broker_replication_remote, one_client_gets_the_file_of_the_token) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    cr_assert_str_eq(test.used, "token file:///token");
    stage_pass_ms(&stage, 120000);
    cr_expect(test.opened == 1 && test.changes == 1);
    cr_expect_eq(test.closed, 0);
    stage_turn(&stage, end);
    cr_expect_eq(test.closed, 1);
    stage_close(&stage);
}
