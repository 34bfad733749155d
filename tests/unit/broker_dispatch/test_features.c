// Features of topics are rows of a table (broker/topic/feature.h). The features here exist only in
// this test.
#include "broker/storage/log/readers/scattered_read.h"
#include "tests/unit/broker_dispatch/stage.h"

// COMPACTION. Up to `horizon`, consumers get only the entries in `kept`.

struct compaction {
    struct broker_feature feature;
    uint64_t kept[4];
    unsigned count;
    uint64_t horizon;  // entries up to here were compacted
};

static bool override_read(struct broker_feature *feature, const struct broker_subscription *by,
                          struct managed_read *read, managed_read_done_fn *done) {
    const struct compaction *self = rt_container_of(feature, struct compaction, feature);
    uint64_t left[4];
    unsigned count = 0;
    for (unsigned i = 0; i < self->count; i++) {
        if (self->kept[i] >= read->first) left[count++] = self->kept[i];
    }
    if (read->first > self->horizon) return false;
    managed_ledger_read_scattered(by->topic->log, read, left, count, done);
    return true;
}

static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    const struct compaction *self = rt_container_of(feature, struct compaction, feature);
    if (self->horizon < *consumed) *consumed = self->horizon;
    return true;
}

static void destroy(struct broker_feature *feature) {
    rt_free(rt_container_of(feature, struct compaction, feature));
}

static const struct broker_feature_kind compaction = {.name = "compaction",
                                                      .destroy = destroy,
                                                      .override_read = override_read,
                                                      .limit_trim = limit_trim};

// ENTRY FILTER. It has a row in the table, but no state for each topic.

static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    (void)subscription;
    (void)entry;
    bool is_secret = rt_bytes_equal(facts->partition_key, RT_BYTES_LITERAL("secret"));
    return is_secret ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
}

static const struct broker_feature_kind filter = {.name = "filter", .filter_entry = filter_entry};

static const struct broker_feature_kind *const table[] = {&filter, &compaction, NULL};

static void plug_in(struct stage *stage) {
    stage->topics.features = table;
    stage->subscription->seeing_features = 1;  // it was made under another table
}

static void compact(struct stage *stage) {
    struct compaction *self = RT_NEW(struct compaction);
    plug_in(stage);
    broker_feature_add(&stage->topic, &self->feature, &compaction);
    self->kept[self->count++] = 2;
    self->kept[self->count++] = 50;
    self->horizon = 50;
}

static void trim(struct stage *stage) {
    (void)stage_cursor(stage, "done");
    (void)broker_subscription_skip(stage->topic.subscriptions->hh.next, 52);
    broker_topic_trim(&stage->topic);
}

Test(broker_features, a_feature_decides_which_entries_are_sent) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, plug_in);
    stage_append(&stage, 1, (struct stage_message){.key = "a"});
    stage_append(&stage, 2, (struct stage_message){.key = "secret"});
    stage_append(&stage, 1, (struct stage_message){.key = "b"});
    stage_join(&stage, 0, BROKER_SUB_SHARED, 10);
    cr_assert_eq(stage.consumers[0].count, 2);
    cr_expect(stage.consumers[0].received[0] == 1 && stage.consumers[0].received[1] == 4);
    const struct broker_acks *acks = broker_subscription_acks(stage.subscription);
    cr_expect(broker_acks_has(acks, 2) && broker_acks_has(acks, 3),
              "skipped entries are acknowledged");
    stage_close(&stage);
}

Test(broker_features, a_feature_reads_entries_from_elsewhere) {
    static const uint64_t expected[] = {2, 50, 51, 52};
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, compact);
    stage_append(&stage, 52, (struct stage_message){0});
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 10);
    cr_assert_eq(stage.consumers[0].count, 4, "%u", stage.consumers[0].count);
    for (unsigned i = 0; i < 4; i++) cr_expect_eq(stage.consumers[0].received[i], expected[i]);
    stage_close(&stage);
}

Test(broker_features, entries_from_elsewhere_are_not_judged_again) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, compact);
    stage_append(&stage, 52, (struct stage_message){.key = "secret"});
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 10);
    cr_assert_eq(stage.consumers[0].count, 2, "%u", stage.consumers[0].count);
    cr_expect(stage.consumers[0].received[0] == 2 && stage.consumers[0].received[1] == 50);
    stage_close(&stage);
}

Test(broker_features, a_feature_keeps_entries_from_being_trimmed) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, compact);
    stage_append(&stage, 52, (struct stage_message){0});
    stage_turn(&stage, trim);
    cr_expect_eq(stage.trimmed, 50, "%llu", (unsigned long long)stage.trimmed);
    stage_close(&stage);
}

// A COUNTER of publishes under way, and a CENSOR behind it that refuses all of them.

struct counter {
    struct broker_feature feature;
    unsigned begun, ended;
};

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    (void)publish;
    (void)entry;
    rt_container_of(feature, struct counter, feature)->begun++;
    return BROKER_PUBLISH_CONTINUE;
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    (void)publish;
    cr_expect_eq(err, RT_EREFUSED);
    rt_container_of(feature, struct counter, feature)->ended++;
}

static enum broker_publish_decision censor_publish(struct broker_feature *feature,
                                                   struct broker_publish *publish,
                                                   struct rt_bytes entry) {
    (void)feature;
    (void)entry;
    publish->refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, "Censored"};
    return BROKER_PUBLISH_REJECT;
}

static void censor_stored(struct broker_feature *feature, struct broker_publish *publish,
                          rt_err err) {
    (void)feature;
    (void)publish;
    cr_expect(false, "called for an entry that it has refused itself: %s", rt_err_name(err));
}

static void kept_end(struct broker_feature *feature) {
    (void)feature;  // it is static
}

static const struct broker_feature_kind counter_kind = {.name = "counter",
                                                        .destroy = kept_end,
                                                        .check_publish = check_publish,
                                                        .on_append_done = on_append_done};
static const struct broker_feature_kind censor_kind = {.name = "censor",
                                                       .destroy = kept_end,
                                                       .check_publish = censor_publish,
                                                       .on_append_done = censor_stored};
static const struct broker_feature_kind *const censored_table[] = {&counter_kind, &censor_kind,
                                                                   NULL};

static struct counter counter;
static struct broker_feature censor;
static struct broker_producer producer;
static struct broker_publish publishes[2];
static unsigned refused;

static void on_published(struct broker_publish *publish, rt_err err) {
    refused += err == RT_EREFUSED && publish->refusal.why;
}

static void publish_censored(struct stage *stage) {
    static const uint8_t entry[] = {1};
    const struct broker_entry_facts facts = {.messages = 1};
    stage->topics.features = censored_table;
    stage->topic.name.is_persistent = true;
    broker_feature_add(&stage->topic, &counter.feature, &counter_kind);
    broker_feature_add(&stage->topic, &censor, &censor_kind);
    producer = (struct broker_producer){.topic = &stage->topic, .state = BROKER_PRODUCER_IN};
    rt_list_init(&producer.publishes);
    for (unsigned i = 0; i < 2; i++)
        broker_producer_publish(&producer, &publishes[i], &facts,
                                rt_slice_static(RT_BYTES(entry, sizeof(entry))), on_published);
}

Test(broker_features, a_feature_learns_that_a_later_one_has_refused_an_entry) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, publish_censored);
    cr_expect_eq(refused, 2);
    cr_expect(counter.begun == 2 && counter.ended == 2, "%u begun, %u ended", counter.begun,
              counter.ended);
    stage_close(&stage);
}
