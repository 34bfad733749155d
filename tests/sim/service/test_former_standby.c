// Stored data of standby namespaces, forged as release 0.4 leaves them, and opened after a kill.
#include <inttypes.h>
#include <stdio.h>

#include "broker/names/former_standby.h"
#include "broker/features/former_standby/record.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/replication/markers.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/marker_entry.h"
#include "tests/sim/service/fetching.h"

#define RECORD_PATH BROKER_STANDBY_PATH "/public/default"
#define PROMOTED \
    "{\"active\":\"here\",\"epoch\":100,\"forcedEpoch\":100,\"leapEpoch\":100,\"beat\":7}"
#define SWITCHED_BACK "{\"active\":\"here\",\"epoch\":101,\"forcedEpoch\":100,\"leapEpoch\":100}"
#define FOLLOWS "{\"active\":\"there\",\"epoch\":2}"
#define FIRST_OF(epoch) ((INT64_C(1) << 42) + ((int64_t)(epoch) << 20))
#define AHEAD "9000000000000"  // a floor among the offsets of future epochs

static struct {
    struct meta_record_op record;
    struct managed_op op;
    struct rt_arena arena;
    const char *key, *value;
    char text[CLUSTER_TEXT_SIZE];  // of the record
    struct broker_offset_bounds bounds;
    bool is_done;
} step;

static struct broker_topic *topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static void step_run(void (*body)(void *argument), const char *key, const char *value) {
    step.is_done = false;
    step.key = key;
    step.value = value;
    cluster_run(topic()->loop, body, topic());
    cluster_await(&step.is_done);
}

static void on_record(struct meta_record_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    snprintf(step.text, sizeof(step.text), "%s", rt_arena_text(&step.arena, op->data));
    rt_arena_fini(&step.arena);
    step.is_done = true;
}

static void on_op(struct managed_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    step.is_done = true;
}

static void record_create(void *argument) {
    const struct broker_topic *loaded = argument;
    meta_record_create(loaded->topics->storage->context.records, &step.record,
                       rt_bytes_of(step.key), rt_bytes_of(step.value), on_record);
}

static void record_read(void *argument) {
    const struct broker_topic *loaded = argument;
    meta_record_follow(loaded->topics->storage->context.records, &step.record,
                       rt_bytes_of(step.key), &step.arena, NULL, on_record);
}

static void property_set(void *argument) {
    const struct broker_topic *loaded = argument;
    managed_ledger_set_property(loaded->log, &step.op, rt_bytes_of(step.key),
                                rt_bytes_of(step.value), on_op);
}

static struct broker_subscription *subscription(const char *name) {
    return broker_topic_subscription(topic(), rt_bytes_of(name));
}

static void number_set(void *argument) {
    const int64_t one = 1;
    (void)argument;
    managed_cursor_set_number(subscription("s")->cursor, step.key, &one);
    managed_cursor_flush(subscription("s")->cursor, &step.op, on_op);
}

static void bounds_ask(void *argument) {
    step.is_done =
        broker_offsets_require(argument) && broker_offsets_bounds(argument, &step.bounds);
}

// Gives the topic offsets, if it has none.
static int64_t end_offset(void) {
    cluster_run(topic()->loop, bounds_ask, topic());
    cluster_pass_ms(1000);
    step_run(bounds_ask, NULL, NULL);
    return step.bounds.end;
}

static bool has_property(const char *key) {
    return managed_ledger_property(topic()->log, key).size != 0;
}

static void crash(void) {
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    cluster_pass_ms(60000);
}

static void upgrade(const char *record) {
    step_run(record_create, RECORD_PATH, record);
    crash();
}

static void end(void) {
    producer_close();
    cluster_close();
}

static json_t *parsed(struct rt_bytes text) {
    json_t *record = NULL;
    cr_assert_eq(rt_json_parse(text, &record, NULL), RT_OK);
    return record;
}

static int64_t member(const json_t *record, const char *key) {
    return json_integer_value(json_object_get(record, key));
}

Test(sim_former_standby, the_mode_ends_once_and_a_due_leap_is_made_once) {
    BEGIN(KEEPS_ALL);
    cr_assert_eq(end_offset(), 0);
    publish("a b c");
    step_run(property_set, "geminga.promoted", "100 1:2");
    upgrade(PROMOTED);
    cr_expect_eq(end_offset(), 3);
    cr_expect_not(has_property("geminga.promoted"));
    crash();
    publish("d");
    cr_expect_eq(end_offset(), FIRST_OF(100) + 1);
    crash();
    publish("e");
    cr_expect_eq(end_offset(), FIRST_OF(100) + 2);
    cr_expect_eq(step.bounds.start, 0);
    step_run(record_read, RECORD_PATH, NULL);
    json_t *record = parsed(rt_bytes_of(step.text));
    cr_expect_eq(step.record.version, 1);
    cr_expect_str_empty(rt_json_text_of(record, "active"));
    cr_expect(member(record, "epoch") == 101 && member(record, "leapEpoch") == 100);
    cr_expect(member(record, "forcedEpoch") == 100 && member(record, "pastBeats") == 7);
    cr_expect(json_is_true(json_object_get(record, "isPeerAway")));
    json_decref(record);
    end();
}

static void on_stored(struct broker_publish *stored, rt_err err) {
    (void)stored;
    on_op(NULL, err);
}

// Stores a message if the step has a value, and otherwise a marker of replication.
static void entry_publish(void *argument) {
    static const struct broker_producer_events events = {0};
    static struct broker_producer sender;
    static struct broker_publish request;
    struct broker_topic *loaded = argument;
    struct broker_entry_facts facts;
    struct rt_buf bytes = {0};
    sender = (struct broker_producer){.events = &events,
                                      .name = RT_BYTES_LITERAL(BROKER_MARKER_PRODUCER),
                                      .is_unnumbered = true,
                                      .topic = loaded,
                                      .state = BROKER_PRODUCER_IN};
    request = (struct broker_publish){0};
    rt_list_init(&sender.link);
    rt_list_init(&sender.publishes);
    const struct proto_pulsar_metadata metadata = {.producer_name = sender.name,
                                                   .publish_time = cluster_now_ms(),
                                                   .marker_type = REPLICATION_SNAPSHOT,
                                                   .has_marker_type = !step.value};
    struct rt_writer w = rt_writer_into(&bytes);
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    struct rt_slice entry = rt_slice_copy(rt_loop_slabs(loaded->loop), NULL, rt_buf_bytes(&bytes));
    cr_assert_eq(broker_entry_facts(rt_slice_bytes(entry), &facts), RT_OK);
    broker_producer_publish(&sender, &request, &facts, entry, on_stored);
    rt_slice_drop(&entry);
    rt_buf_fini(&bytes);
}

// The crash comes before the topic's record has the jump. The first entry behind the frontier is
// the second marker, which lies below the jump.
Test(sim_former_standby, a_leap_behind_a_marker_is_no_lag_after_a_crash) {
    BEGIN(KEEPS_ALL);
    cr_assert_eq(end_offset(), 0);
    publish("a b c");
    step_run(property_set, "geminga.promoted", "100 1:2");
    upgrade(PROMOTED);
    cr_assert_eq(end_offset(), 3);
    step_run(entry_publish, NULL, NULL);
    cr_assert_eq(end_offset(), 3);
    step_run(entry_publish, NULL, NULL);
    step_run(entry_publish, NULL, "message");
    crash();
    cr_expect_eq(end_offset(), FIRST_OF(100) + 1);
    cr_expect_eq(broker_offsets_count_between(topic(), 0, step.bounds.end), 4);
    end();
}

Test(sim_former_standby, a_topic_from_after_the_promotion_never_leaps) {
    BEGIN(KEEPS_ALL);
    cr_assert_eq(end_offset(), 0);
    upgrade(SWITCHED_BACK);
    publish("a b");
    crash();
    publish("c");
    cr_expect_eq(end_offset(), 3);
    end();
}

Test(sim_former_standby, messages_since_the_promotion_leap_when_they_are_counted_later) {
    char note[32];
    BEGIN(KEEPS_ALL);
    publish("a");
    snprintf(note, sizeof(note), "100 %" PRId64 ":-1",
             broker_ledger_list_end(managed_ledger_spans(topic()->log)).ledger);
    step_run(property_set, "geminga.promoted", note);
    upgrade(PROMOTED);
    cr_expect_eq(end_offset(), FIRST_OF(100) + 1);
    end();
}

Test(sim_former_standby, a_floor_that_a_standby_ignored_is_dropped) {
    BEGIN(KEEPS_ALL);
    cr_assert_eq(end_offset(), 0);
    publish("a");
    step_run(property_set, "geminga.offsetFloor", AHEAD);
    step_run(property_set, "geminga.offsetsEpoch", "0");
    upgrade(FOLLOWS);
    publish("b");
    cr_expect_eq(end_offset(), 2);
    cr_expect_not(has_property("geminga.offsetFloor") || has_property("geminga.offsetsEpoch"));
    end();
}

// Publishes five messages, of which the third and the fourth are a tail. All are acknowledged.
static void tail_forge(const char *is_copied) {
    char text[128];
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/s", NULL), 204);
    publish("a b c d e");
    const int64_t ledger = broker_ledger_list_end(managed_ledger_spans(topic()->log)).ledger;
    snprintf(text, sizeof(text),
             "{\"cluster\":\"there\",\"found\":1,\"tails\":[[%" PRId64 ",2,%" PRId64 ",3,1,%s]]}",
             ledger, ledger, is_copied);
    step_run(property_set, "geminga.unsent", text);
    step_run(property_set, "geminga.unsent.there", text);
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/subscription/s/skip_all", NULL), 204);
}

Test(sim_former_standby, a_subscription_keeps_a_tail_that_was_not_copied) {
    BEGIN("--defaultRetentionTimeInMinutes=0", "--defaultRetentionSizeInMB=0");
    tail_forge("false");
    upgrade(FOLLOWS);
    publish_numbers(0, 15);
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/subscription/s/skip_all", NULL), 204);
    crash();
    cr_assert_not_null(subscription("standby-unsent"));
    cr_expect_eq(broker_subscription_backlog(subscription("standby-unsent")), 3 + 15);
    cr_expect_not(has_property("geminga.unsent"));
    end();
}

Test(sim_former_standby, a_copied_tail_is_visible_and_the_numbers_of_cursors_go) {
    int64_t number = 0;
    BEGIN(KEEPS_ALL);
    tail_forge("true");
    step_run(number_set, "geminga.movedTo.public/default/failed", NULL);
    step_run(number_set, "geminga.keyShared", NULL);
    upgrade(FOLLOWS);
    expect_words(fetch_here(EARLIEST()), "a b c d e");
    cr_expect_null(subscription("standby-unsent"));
    cr_expect_not(has_property("geminga.unsent") || has_property("geminga.unsent.there"));
    const struct managed_cursor *cursor = subscription("s")->cursor;
    cr_expect_not(managed_cursor_number(cursor, "geminga.movedTo.public/default/failed", &number));
    cr_expect(managed_cursor_number(cursor, "geminga.keyShared", &number));
    end();
}

Test(sim_former_standby, unsent_messages_outlast_the_expiry_of_the_namespace) {
    BEGIN(KEEPS_ALL, "--ttlDurationDefaultInSeconds=30", "--subscriptionExpirationTimeMinutes=1");
    tail_forge("false");
    upgrade(FOLLOWS);
    cluster_pass_ms(660000);
    cr_expect_null(subscription("s"));
    cr_expect(subscription("standby-unsent") &&
              broker_subscription_backlog(subscription("standby-unsent")) == 3);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++)  // one of them redirects
        (void)cluster_admin(i, "PUT", TOPIC_PATH "-unsent/subscription/s", NULL);
    const struct broker_settings *settings =
        &cluster_topic(cluster_owner(TOPIC "-unsent"), TOPIC "-unsent")->settings;
    cr_expect(!settings->ttl_s && !settings->subscription_expiry_min);
    cr_expect_eq(topic()->settings.ttl_s, 30);
    end();
}

static void separate_forge(void *argument) {
    replication_group_flag(subscription("s"),
                           REPLICATION_GROUP_IS_COMMON | REPLICATION_GROUP_IS_SEPARATE, true);
    number_set(argument);
}

Test(sim_former_standby, a_subscription_with_a_different_namesake_stops_travelling) {
    BEGIN(KEEPS_ALL);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/s", NULL), 204);
    step_run(separate_forge, REPLICATION_SHARE_MARK, NULL);
    cr_assert(replication_position_is_replicated(subscription("s")));
    upgrade(FOLLOWS);
    cr_expect_not(replication_position_is_replicated(subscription("s")));
    end();
}

// THE RULES

enum { ORIGIN_MS = 1000, NOW_MS = ORIGIN_MS + 64 * 500 };

static struct former_standby_rule rule_after_end(const char *text, bool is_recovered) {
    json_t *record = parsed(rt_bytes_of(text));
    json_object_set_new(record, "originMs", json_integer(ORIGIN_MS));
    cr_assert(former_standby_is_valid(record) && former_standby_end(record, NOW_MS, is_recovered));
    cr_expect_not(former_standby_end(record, NOW_MS, is_recovered));
    cr_expect_gt(member(record, "epoch"), member(record, "leapEpoch"));
    const struct former_standby_rule rule = former_standby_rule_of(record);
    json_decref(record);
    return rule;
}

#define FLOOR(rule, ...) \
    former_standby_floor(&(rule), &(struct former_standby_offsets){__VA_ARGS__})

Test(sim_former_standby, a_cluster_whose_history_went_back_leaps_over_all_promotions) {
    const struct former_standby_rule rules[] = {
        rule_after_end(PROMOTED, true),
        rule_after_end("{\"active\":\"here\",\"epoch\":1,\"isRestored\":true}", false)};
    for (unsigned i = 0; i < 2; i++) {
        cr_expect_gt(FLOOR(rules[i], .end = FIRST_OF(100), .epoch = 100), FIRST_OF(502));
        cr_expect_geq(FLOOR(rules[i], .end = 5, .floor = FIRST_OF(900)), FIRST_OF(900));
    }
}

Test(sim_former_standby, floors_pass_what_either_cluster_may_have_given_out) {
    const struct former_standby_rule rule = rule_after_end(PROMOTED, false);
    const int64_t first = FIRST_OF(100), wide = first + (INT64_C(1) << 40);
    cr_expect_eq(FLOOR(rule, .end = first + 5), 0);  // only the epoch was not stored
    cr_expect_eq(FLOOR(rule, .end = 5, .floor = 1005), first + 1000);
    cr_expect_gt(FLOOR(rule, .end = wide), wide + (INT64_C(1) << 32));
    cr_expect_eq(FLOOR(rule, .end = 5, .epoch = 100, .floor = FIRST_OF(400)), FIRST_OF(400));
    cr_expect_eq(FLOOR(rule, .end = 5, .epoch = 100, .floor = wide), 0);
    cr_expect_eq(FLOOR(rule, .end = 5, .epoch = 100, .floor = wide, .has_ledger_floors = true),
                 wide);
}

Test(sim_former_standby, a_floor_stays_unless_a_promotion_or_a_refill_has_replaced_it) {
    const struct former_standby_rule refills = rule_after_end(
        "{\"active\":\"there\",\"epoch\":2,\"resumedBeat\":9,\"refilledBeat\":0}", false);
    const struct former_standby_rule drains =
        rule_after_end("{\"active\":\"\",\"epoch\":0,\"isDraining\":true}", false);
    const struct former_standby_rule follows = rule_after_end(FOLLOWS, false);
    const int64_t floor = FIRST_OF(900);
    cr_expect_eq(FLOOR(refills, .floor = floor, .has_epoch = true), floor);
    cr_expect_eq(FLOOR(drains, .floor = floor, .has_epoch = true), floor);
    cr_expect_eq(FLOOR(follows, .floor = floor), floor);
}
