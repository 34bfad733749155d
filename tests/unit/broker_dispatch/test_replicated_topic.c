// Which cursors for replication a topic gets.
#include "broker/features/features.h"
#include "tests/unit/broker_dispatch/stage.h"

static struct rt_buf overrides;

static void list_set(struct stage *stage, const char *clusters) {
    rt_buf_clear(&overrides);
    rt_buf_print(&overrides, "{\"replicationClusters\":%s}", clusters);
    stage->topic.overrides = &overrides;
    stage->topics.spaces.cluster = "east";
    stage->topic.settings.replicates = true;
    stage->topic.name.is_persistent = true;
}

static void load(struct stage *stage) {
    struct broker_topic_loading loading = {0};
    stage->topic.loading = &loading;
    broker_feature_replication.on_topic_load(&stage->topic, false);
    stage->topic.loading = NULL;
    cr_expect_eq(broker_topic_subscribing_count(&stage->topic), 0);
}

static void load_elsewhere(struct stage *stage) {
    list_set(stage, "[\"north\",\"west\"]");
    load(stage);
}

static void load_system_topic(struct stage *stage) {
    list_set(stage, "[\"east\",\"west\"]");
    stage->topic.name.local = RT_BYTES_LITERAL("__transaction_buffer_snapshot");
    load(stage);
}

Test(broker_replicated_topic, topics_of_transactions_stay_in_their_cluster) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, load_system_topic);
    rt_buf_fini(&overrides);
    stage_close(&stage);
}

Test(broker_replicated_topic, a_list_without_this_cluster_creates_no_cursors) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, load_elsewhere);
    rt_buf_fini(&overrides);
    stage_close(&stage);
}

static void begin(struct stage *stage) {
    list_set(stage, "[\"east\",\"west\"]");
    broker_feature_replication.on_loop_start(&stage->topics);
    stage_fail_cursors(2);
    broker_feature_replication.on_settings_change(&stage->topic);
}

static void end(struct stage *stage) {
    struct broker_subscription *made = stage->topic.cursors;
    struct managed_cursor *cursor = made->cursor;
    broker_feature_replication.on_topic_close(stage->topic.features, false);
    broker_features_destroy(&stage->topic);
    HASH_DEL(stage->topic.cursors, made);
    broker_subscription_free(made);
    broker_acks_fini(&cursor->acks);
    rt_arena_fini(&cursor->number_memory);
    rt_free(cursor);
    broker_commons_stop(&stage->topics);
}

Test(broker_replicated_topic, a_cursor_that_could_not_be_created_is_created_later) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    cr_assert(!stage.topic.cursors);
    stage_pass_ms(&stage, 1000);
    stage_pass_ms(&stage, 1000);
    cr_assert(stage.topic.cursors);
    cr_expect_str_eq(stage.topic.cursors->name, "pulsar.repl.west");
    stage_turn(&stage, end);
    rt_buf_fini(&overrides);
    stage_close(&stage);
}
