// Periodic maintenance of topics: it does not expire or delete entries that are still needed.
#include "broker/features/compaction/compaction.h"
#include "broker/features/dedup/dedup.h"
#include "broker/features/entry_metadata.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/topic/trimming.h"
#include "tests/unit/broker_dispatch/stage.h"

static const struct broker_paces paces = {.trim_s = 1, .backlog_s = 1, .idle_s = 1};

static struct broker_subscription *one, *compaction, *replication;

static void start(struct stage *stage) {
    struct broker_topic *topic = &stage->topic;
    HASH_ADD_KEYPTR(hh, stage->topics.items, topic->full, strlen(topic->full), topic);
    topic->name.tenant = topic->name.local = RT_BYTES_LITERAL("t");
    topic->name.is_persistent = true;
    topic->settings.keeps_unclaimed = false;
    topic->settings.deletes_any_idle = true;
    rt_list_init(&topic->waiting);
    rt_list_init(&topic->producers);
    broker_feature_upkeep.on_loop_start(&stage->topics);
    broker_upkeep_set_intervals(&stage->topics, &paces);
}

static void stop(struct stage *stage) {
    broker_commons_stop(&stage->topics);
    HASH_DEL(stage->topics.items, &stage->topic);
}

static void pass_s(struct stage *stage, unsigned seconds) {
    for (unsigned i = 0; i < seconds; i++) stage_pass_ms(stage, 1000);
}

static void cursors_add(struct stage *stage) {
    one = stage_cursor(stage, "one");
    compaction = stage_cursor(stage, "__compaction");
    replication = stage_cursor(stage, "pulsar.repl.west");
}

// Removes the reader's subscription, the only one of the topic.
static void reader_drop(struct stage *stage) {
    HASH_DEL(stage->topic.subscriptions, stage->subscription);
}

static void reader_back(struct stage *stage) {
    struct broker_subscription *reader = stage->subscription;
    HASH_ADD_KEYPTR(hh, stage->topic.subscriptions, reader->name, strlen(reader->name), reader);
}

static uint64_t done_of(const struct broker_subscription *subscription) {
    return broker_subscription_acks(subscription)->done;
}

// Publishes a hundred messages with publish times one second apart. The last one is published now.
static void open_filled(struct stage *stage) {
    stage_open(stage);
    stage_turn(stage, start);
    stage_pass_ms(stage, 1000000);
    for (unsigned i = 100; i--;)
        stage_append(stage, 1, (struct stage_message){.publish_ms = stage->now_ms - i * 1000});
}

static void close_all(struct stage *stage) {
    stage_turn(stage, stop);
    stage_close(stage);
}

// Number of topics in a maintenance round: enough for several steps.
enum { CROWD = 1000 };
static struct broker_topic crowd[CROWD];
static char crowd_names[CROWD][8];

static void crowd_add(struct stage *stage) {
    for (unsigned i = 0; i < CROWD; i++) {
        snprintf(crowd_names[i], sizeof(crowd_names[i]), "%u", i);
        crowd[i] = (struct broker_topic){.topics = &stage->topics, .state = BROKER_TOPIC_CLOSING};
        HASH_ADD_KEYPTR(hh, stage->topics.items, crowd_names[i], strlen(crowd_names[i]), &crowd[i]);
    }
}

static void crowd_drop(struct stage *stage, unsigned first, unsigned end) {
    for (unsigned i = first; i < end; i++) {
        broker_walks_forget(&crowd[i]);
        HASH_DEL(stage->topics.items, &crowd[i]);
        memset(&crowd[i], 0xff, sizeof(crowd[i]));
    }
}

static void half_drop(struct stage *stage) {
    crowd_drop(stage, 0, CROWD / 2);
}

static void rest_drop(struct stage *stage) {
    crowd_drop(stage, CROWD / 2, CROWD);
}

Test(broker_upkeep, maintenance_round_continues_while_topics_are_removed) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, crowd_add);
    stage_turn(&stage, start);  // adds the topic of the stage after all others
    stage_append(&stage, 10, (struct stage_message){0});
    stage_pass_ms(&stage, 1000);
    cr_expect_eq(stage.trimmed, 0, "the round has not reached the topic yet");
    stage_turn(&stage, half_drop);
    stage_pass_ms(&stage, 5);
    cr_expect_eq(stage.trimmed, 0);
    for (unsigned i = 0; i < CROWD / 100; i++) stage_pass_ms(&stage, 5);
    cr_expect_eq(stage.trimmed, 10);
    stage_turn(&stage, rest_drop);
    close_all(&stage);
}

Test(broker_upkeep, maintenance_round_slows_down_while_many_of_its_jobs_are_under_way) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, crowd_add);
    stage_turn(&stage, start);
    stage_append(&stage, 10, (struct stage_message){0});
    stage.topics.upkeep_count = CROWD;
    stage_pass_ms(&stage, 1000);
    for (unsigned i = 0; i < CROWD / 2; i++) stage_pass_ms(&stage, 5);
    cr_expect_eq(stage.trimmed, 0);
    for (unsigned i = 0; i < CROWD / 2; i++) stage_pass_ms(&stage, 5);
    cr_expect_eq(stage.trimmed, 10, "jobs that hang do not stop the round");
    cr_expect_eq(stage.topics.upkeep_count, CROWD);
    stage_turn(&stage, half_drop);
    stage_turn(&stage, rest_drop);
    close_all(&stage);
}

static void compaction_begin(struct stage *stage) {
    stage->topic.settings.compaction_bytes = 1;
    stage_fail_cursors(10);
    broker_feature_compaction.on_settings_change(&stage->topic);
}

// Only the cursor of compactions keeps the messages of a system topic.
Test(broker_upkeep, nothing_is_trimmed_while_the_compaction_cursor_is_missing) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, start);
    stage_turn(&stage, compaction_begin);
    stage_append(&stage, 10, (struct stage_message){0});
    pass_s(&stage, 3);
    cr_expect_eq(stage.trimmed, 0);
    close_all(&stage);
}

Test(broker_upkeep, ttl_keeps_messages_that_are_younger) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage.topic.settings.ttl_s = 40;
    pass_s(&stage, 10);
    uint64_t expired = done_of(one);
    cr_expect(expired >= 68 && expired <= 70, "%llu of 100 expired", (unsigned long long)expired);
    cr_expect_eq(one->out->expired.count, expired);
    close_all(&stage);
}

static void one_done(struct stage *stage) {
    (void)stage;
    (void)broker_subscription_skip(one, 90);
}

static void one_clear_without_ledgers(struct stage *stage) {
    struct broker_ledger_list *ledgers = &stage->log.ledger_list;
    const struct broker_ledger_list kept = *ledgers;
    ledgers->count = 0;
    (void)broker_subscription_skip(one, UINT64_MAX);
    *ledgers = kept;
}

static void one_evict_and_ack(struct stage *stage) {
    (void)stage;
    broker_subscription_expire(one, 0, 2);
    (void)broker_subscription_ack(one, 5, NULL, 0);
}

// Expiry and the admin API acknowledge single messages without a consumer.
Test(broker_upkeep, backlog_outlasts_an_eviction_after_a_skip_on_a_log_without_ledgers) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, start);
    stage_turn(&stage, cursors_add);
    stage_turn(&stage, one_clear_without_ledgers);
    stage_append(&stage, 10, (struct stage_message){0});
    stage_turn(&stage, one_evict_and_ack);
    cr_expect_eq(broker_subscription_backlog(one), 7);
    close_all(&stage);
}

// A reader is far behind a durable subscription.
Test(broker_upkeep, reader_keeps_young_and_old_messages_behind_a_durable_subscription) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage_turn(&stage, one_done);
    stage.topic.settings.ttl_s = 1000;
    stage.topic.settings.quota_s = 1000;
    stage.topic.settings.quota_s_policy = BROKER_QUOTA_EVICT;
    pass_s(&stage, 10);
    cr_expect_eq(done_of(stage.subscription), 0, "%llu young messages are lost",
                 (unsigned long long)done_of(stage.subscription));
    stage.topic.settings.ttl_s = 1;
    pass_s(&stage, 2);
    cr_expect_eq(done_of(one), 100);
    cr_expect_eq(done_of(stage.subscription), 0);
    close_all(&stage);
}

static void one_back(struct stage *stage) {
    broker_subscription_reset(one, 0);
    broker_upkeep_check_backlogs(&stage->topics);
}

static void search_and_reset(struct stage *stage) {
    (void)broker_subscription_skip(one, 90);
    (void)broker_subscription_skip(stage->subscription, 90);
    broker_upkeep_check_backlogs(&stage->topics);
    broker_subscription_reset(one, 0);
}

static void own_reset(struct stage *stage) {
    broker_subscription_reset(stage->subscription, 0);
}

// While an operator's reset searches for its position, another one may delete the subscription, and
// consumers create it again.
Test(broker_upkeep, subscription_reset_disconnects_consumers_that_came_meanwhile) {
    struct stage stage;
    stage_open(&stage);
    stage_join(&stage, 0, BROKER_SUB_SHARED, 10);
    stage_turn(&stage, own_reset);
    cr_expect(stage.consumers[0].is_closed);
    cr_expect_eq(stage.subscription->consumer_count, 0);
    stage_close(&stage);
}

// The search for expired messages starts at entry 91. Then a seek resets the subscription to entry
// 1.
Test(broker_upkeep, subscription_reset_during_the_expiry_search_keeps_its_messages) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage.topic.settings.ttl_s = 1000;
    stage_turn(&stage, search_and_reset);
    cr_expect_eq(done_of(one), 0);
    stage_turn(&stage, one_back);
    cr_expect_eq(done_of(one), 0);
    close_all(&stage);
}

// A producer's clock is an hour slow, so its messages seem to be old.
Test(broker_upkeep, expiry_stops_at_a_young_message_before_ones_that_seem_old) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, start);
    stage_turn(&stage, cursors_add);
    stage_pass_ms(&stage, 4000000);
    uint64_t now_ms = stage.now_ms;
    stage_append(&stage, 3, (struct stage_message){.publish_ms = now_ms - 3600000});
    stage_append(&stage, 1, (struct stage_message){.publish_ms = now_ms});
    stage_append(&stage, 100, (struct stage_message){.publish_ms = now_ms - 3600000});
    stage.topic.settings.ttl_s = 60;
    pass_s(&stage, 10);
    cr_expect_eq(done_of(one), 3, "%llu", (unsigned long long)done_of(one));
    pass_s(&stage, 60);
    cr_expect_eq(done_of(one), 104);
    close_all(&stage);
}

// A message with a publish time in the future expires, too, because it cannot be younger than the
// time at which its ledger was closed.
Test(broker_upkeep, messages_of_a_ledger_closed_long_ago_expire_despite_their_time) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, start);
    stage_turn(&stage, cursors_add);
    stage_pass_ms(&stage, 1000000);
    stage_append(&stage, 10, (struct stage_message){.publish_ms = stage.now_ms * 1000});
    stage.topic.settings.ttl_s = 60;
    stage.ledger.closed_ms = (int64_t)stage.now_ms;
    pass_s(&stage, 50);
    cr_expect_eq(done_of(one), 0);
    pass_s(&stage, 20);
    cr_expect_eq(done_of(one), 10);
    close_all(&stage);
}

Test(broker_upkeep, damaged_entry_does_not_stop_expiry) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage.topic.settings.ttl_s = 40;
    stage_fail_reads(48, 52, RT_ECORRUPT);
    pass_s(&stage, 10);
    cr_expect_geq(done_of(one), 68, "%llu", (unsigned long long)done_of(one));
    cr_expect(strstr(stage.hand.log, "damaged entries have no age"), "%s", stage.hand.log);
    close_all(&stage);
}

Test(broker_upkeep, nothing_expires_while_storage_cannot_be_read) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage.topic.settings.ttl_s = 40;
    stage.topic.settings.quota_s = 20;
    stage.topic.settings.quota_s_policy = BROKER_QUOTA_EVICT;
    stage_fail_reads(1, 100, RT_EUNREACHABLE);
    pass_s(&stage, 20);
    cr_expect_eq(done_of(one), 0);
    stage_fail_reads(0, 0, RT_OK);
    pass_s(&stage, 2);
    cr_expect_geq(done_of(one), 80, "old messages expire once storage can be read");
    close_all(&stage);
}

// As in Pulsar, the other cluster never gets what has expired here.
Test(broker_upkeep, messages_expire_for_replication_but_not_for_compaction) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage.topic.settings.ttl_s = 1;
    stage.topic.settings.quota_bytes = 1;
    stage.topic.settings.quota_bytes_policy = BROKER_QUOTA_EVICT;
    pass_s(&stage, 50);
    cr_expect_eq(done_of(one), 100);
    cr_expect_eq(done_of(replication), 100);
    cr_expect_eq(done_of(compaction), 0);
    cr_expect_eq(stage.trimmed, 0, "entries that a cursor needs were trimmed");
    close_all(&stage);
}

// Such as the global policies that __change_events has not yet sent to another cluster.
Test(broker_upkeep, a_quota_evicts_nothing_from_a_system_topic) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage.topic.name.local = RT_BYTES_LITERAL("__change_events");
    stage.topic.settings.quota_bytes = 1;
    stage.topic.settings.quota_bytes_policy = BROKER_QUOTA_EVICT;
    pass_s(&stage, 3);
    cr_expect_eq(done_of(one), 0);
    cr_expect_eq(done_of(replication), 0);
    close_all(&stage);
}

static void replicator_add(struct stage *stage) {
    reader_drop(stage);
    replication = stage_cursor(stage, "pulsar.repl.west");
}

static void replicator_done(struct stage *stage) {
    (void)stage;
    (void)broker_subscription_skip(replication, 100);
}

Test(broker_upkeep, topic_is_kept_until_its_messages_are_replicated) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, replicator_add);
    pass_s(&stage, 300);
    cr_expect_not(stage.is_deleted);
    cr_expect_eq(stage.trimmed, 0, "entries that the replicator needs were trimmed");
    stage_turn(&stage, replicator_done);
    pass_s(&stage, 300);
    cr_expect(stage.is_deleted);
    stage_turn(&stage, reader_back);
    close_all(&stage);
}

static struct broker_dedup *dedup;

static void dedup_begin(struct stage *stage) {
    dedup = RT_NEW(struct broker_dedup);
    broker_feature_add(&stage->topic, &dedup->feature, &broker_feature_dedup);
    dedup->cursor = &stage->cursors[STAGE_CURSORS - 1];
}

static void dedup_end(struct stage *stage) {
    dedup->state = BROKER_DEDUP_OFF;
    broker_features_destroy(&stage->topic);
}

static void snapshot_begin(struct stage *stage) {
    dedup_begin(stage);
    dedup->saved = 50;
    dedup->kept = 20;
}

static void snapshot_end(struct stage *stage) {
    (void)stage;
    dedup->kept = 50;
}

// The next owner broker reads the sequence ids from the snapshot, and newer ones from the entries.
Test(broker_upkeep, entries_are_trimmed_only_after_a_dedup_snapshot_covers_them) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, snapshot_begin);
    pass_s(&stage, 2);
    cr_expect_eq(stage.trimmed, 20, "%llu", (unsigned long long)stage.trimmed);
    stage_turn(&stage, snapshot_end);
    pass_s(&stage, 2);
    cr_expect_eq(stage.trimmed, 50);
    stage_turn(&stage, dedup_end);
    close_all(&stage);
}

static struct broker_ending truncated;

static void on_truncated(struct broker_ending *ending, rt_err err) {
    ending->err = err;
    ending->done = NULL;
}

static void truncate_all(struct stage *stage) {
    truncated.done = on_truncated;
    broker_topic_truncate(&stage->topic, &truncated);
}

Test(broker_upkeep, truncating_removes_entries_that_cursors_still_need) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, cursors_add);
    stage_turn(&stage, truncate_all);
    cr_expect_null(truncated.done);
    cr_expect_eq(stage.trimmed, 100);
    cr_expect(done_of(one) == 100 && done_of(compaction) == 100 && done_of(replication) == 100);
    close_all(&stage);
}

// With deduplication, truncating first stores a snapshot. Meanwhile another message is published.
static void truncate_and_go_on(struct stage *stage) {
    dedup_begin(stage);
    dedup->state = BROKER_DEDUP_ON;
    dedup->cursor->ledger = &stage->log;
    struct broker_entry_metadata *metadata = RT_NEW(struct broker_entry_metadata);
    broker_feature_add(&stage->topic, &metadata->feature, &broker_feature_entry_metadata);
    stage->topic.settings.adds_indexes = true;
    metadata->index = 99;
    truncate_all(stage);
    metadata->index++;
    broker_ledger_list_grow(&stage->log.ledger_list, 1);
}

static void extras_end(struct stage *stage) {
    dedup_end(stage);
}

Test(broker_upkeep, truncating_keeps_messages_published_after_the_command) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, truncate_and_go_on);
    cr_expect_null(truncated.done);
    cr_expect_eq(stage.trimmed, 100, "%llu", (unsigned long long)stage.trimmed);
    cr_expect_str_eq(stage.property, "100", "the next owner broker continues from this index");
    stage_turn(&stage, extras_end);
    close_all(&stage);
}

Test(broker_upkeep, retention_keeps_topics_without_subscriptions) {
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, reader_drop);
    stage.topic.settings.retention_ms = -1;
    pass_s(&stage, 300);
    cr_expect_not(stage.is_deleted, "retention is unlimited");
    stage.topic.settings.retention_ms = 600000;
    pass_s(&stage, 590);
    cr_expect_not(stage.is_deleted, "retention is ten minutes");
    pass_s(&stage, 20);
    cr_expect(stage.is_deleted);
    stage_turn(&stage, reader_back);
    close_all(&stage);
}

Test(broker_upkeep, messages_that_no_subscription_has_had_are_kept_for_seven_days) {
    enum { HOUR_MS = 3600000 };
    struct stage stage;
    open_filled(&stage);
    stage_turn(&stage, reader_drop);
    stage.topic.settings.keeps_unclaimed = true;
    stage.topic.settings.deletes_any_idle = false;
    stage.ledger.closed_ms = (int64_t)stage.now_ms;
    stage_pass_ms(&stage, (7 * 24 - 1) * (uint64_t)HOUR_MS);
    pass_s(&stage, 2);
    cr_expect_eq(stage.trimmed, 0);
    stage_pass_ms(&stage, HOUR_MS);
    pass_s(&stage, 2);
    cr_expect_eq(stage.trimmed, 100);
    stage_turn(&stage, reader_back);
    close_all(&stage);
}

// READERS AND UNUSED SUBSCRIPTIONS

static void disconnect(struct stage *stage) {
    broker_subscription_disconnect(stage->subscription);
}

static void reader_new(struct stage *stage) {
    stage->subscription = broker_topic_subscribe_reader(&stage->topic, RT_BYTES_LITERAL("s"), 0);
}

static bool has_subscription(struct stage *stage, const char *name) {
    return broker_topic_subscription(&stage->topic, rt_bytes_of(name)) != NULL;
}

// A seek disconnects the consumer, which normally subscribes again.
Test(broker_upkeep, subscription_of_a_disconnected_reader_is_deleted_after_two_minutes) {
    struct stage stage;
    open_filled(&stage);
    for (unsigned i = 0; i < 2; i++) {
        stage_join(&stage, i, BROKER_SUB_EXCLUSIVE, 0);
        pass_s(&stage, 300);
        stage_turn(&stage, disconnect);
        pass_s(&stage, 110);
        cr_assert(has_subscription(&stage, "s"), "the reader may reconnect");
    }
    pass_s(&stage, 20);
    cr_expect_not(has_subscription(&stage, "s"));
    stage_turn(&stage, reader_new);
    close_all(&stage);
}

// The consumer joins and leaves between two maintenance rounds.
Test(broker_upkeep, short_visit_of_a_consumer_keeps_its_subscription) {
    struct stage stage;
    open_filled(&stage);
    pass_s(&stage, 110);
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 0);
    stage_leave(&stage, 0);
    pass_s(&stage, 110);
    cr_expect(has_subscription(&stage, "s"));
    close_all(&stage);
}
