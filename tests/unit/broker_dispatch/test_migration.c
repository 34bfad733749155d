// Which topics a broker terminates because its cluster migrates, and when their clients move.
#include "broker/features/features.h"
#include "broker/features/replication/migration.h"
#include "tests/unit/broker_dispatch/stage.h"

static struct broker_storage storage;
static unsigned ended, terminations;
static rt_err termination;  // its result

void __wrap_managed_ledger_terminate(struct managed_ledger *ledger, struct managed_op *op,
                                     managed_op_done_fn *done);

static void terminated(struct rt_task *task) {
    struct managed_op *op = rt_container_of(task, struct managed_op, finish);
    op->done(op, termination);
}

void __wrap_managed_ledger_terminate(struct managed_ledger *ledger, struct managed_op *op,
                                     managed_op_done_fn *done) {
    terminations++;
    *op = (struct managed_op){.done = done};
    rt_container_of(ledger, struct stage, log)->info.info.has_terminated = !termination;
    rt_task_init(&op->finish, terminated, "test.terminated");
    rt_defer(ledger->context->loop, &op->finish);
}

static void configure(struct stage *stage) {
    storage.context.records = (struct meta_records *)stage->topics.loop;
    stage->topics.storage = &storage;
    stage->topics.spaces.cluster = "blue";
    stage->topic.name.is_persistent = true;
    rt_list_init(&stage->topic.producers);
    broker_admission_init(&stage->topic);
    HASH_ADD_KEYPTR(hh, stage->topics.items, stage->topic.full, strlen(stage->topic.full),
                    &stage->topic);
    broker_feature_migration.on_loop_start(&stage->topics);
    broker_feature_migration.on_settings_change(&stage->topic);
}

static void end(struct stage *stage) {
    HASH_CLEAR(hh, stage->topics.items);
    broker_commons_stop(&stage->topics);
}

static void begin(struct stage *stage, const char *record) {
    stage_open(stage);
    terminations = ended = 0;
    termination = RT_OK;
    stage_follow_record(record);
}

#define URL "\"migratedClusterUrl\":{\"brokerServiceUrl\":\"pulsar://green:6650\"}"

// Earlier releases stored it without any effect.
Test(broker_migration, an_old_record_terminates_no_topics) {
    struct stage stage;
    begin(&stage, "{\"migrated\":true," URL "}");
    stage_turn(&stage, configure);
    cr_expect_eq(terminations, 0);
    stage_turn(&stage, end);
    stage_close(&stage);
}

Test(broker_migration, a_topic_that_could_not_be_terminated_is_terminated_later) {
    struct stage stage;
    begin(&stage, "{\"migrated\":true,\"terminatesTopics\":true," URL "}");
    termination = RT_ETIMEDOUT;
    stage_turn(&stage, configure);
    cr_expect_eq(terminations, 1);
    termination = RT_OK;
    stage_pass_ms(&stage, 5000);
    cr_expect_eq(terminations, 2);
    stage_turn(&stage, end);
    stage_close(&stage);
}

// Otherwise their clients would take the topic for terminated, and give up.
static void early_client(struct stage *stage) {
    struct broker_migration target;
    stage->info.info.has_terminated = true;
    configure(stage);
    cr_expect(broker_migration_get_target(&stage->topic, &target) && !target.is_replicated);
    cr_expect_eq(target.url.size, 0);
}

static void later_client(struct stage *stage) {
    struct broker_migration target;
    cr_expect(broker_migration_get_target(&stage->topic, &target) && target.is_replicated);
    cr_expect(target.url.size);
}

Test(broker_migration, producers_wait_until_the_record_was_read) {
    struct stage stage;
    begin(&stage, "{\"migrated\":true," URL "}");
    stage_turn(&stage, early_client);
    stage_turn(&stage, later_client);
    stage_turn(&stage, end);
    stage_close(&stage);
}

static void on_ended(struct broker_consumer *consumer) {
    (void)consumer;
    ended++;
}

static void end_begins(struct stage *stage) {
    static struct broker_consumer_events events;
    events = *stage->consumers[0].base.events;
    events.ended = on_ended;
    stage->consumers[0].base.events = &events;
    stage->log.is_terminating = true;
    broker_topic_wake(&stage->topic);
}

static void end_comes(struct stage *stage) {
    stage->info.info.has_terminated = true;
    broker_topic_wake(&stage->topic);
}

// A consumer that left now would miss the messages that are still being written.
Test(broker_migration, consumers_learn_of_the_end_when_nothing_more_can_come) {
    struct stage stage;
    begin(&stage, "{}");
    stage_join(&stage, 0, BROKER_SUB_SHARED, 10);
    stage_turn(&stage, end_begins);
    cr_expect_eq(ended, 0);
    stage_turn(&stage, end_comes);
    cr_expect_eq(ended, 1);
    stage_close(&stage);
}
