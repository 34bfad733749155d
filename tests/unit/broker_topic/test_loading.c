// Loading of a topic whose policies arrive late. The test answers instead of the metadata, of
// __change_events and of the storage.
#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/catalog/topic_policies/topic_policies.h"
#include "broker/topic/topic.h"
#include "tests/lib/hand_machine.h"

static struct hand_machine hand;
static struct broker_storage storage;
static struct broker_topics topics;
static struct rt_task turn, closed;
static struct topic_policies_ask *asked;  // waits for policies
static struct managed_open *opening;      // waits for the log
static managed_open_done_fn *opened;
static unsigned asks, lists, closings;
static const char *full = "persistent://t/ns/x";
static bool creates = true;
static char source[64];  // of the shadow topic that was opened

static struct broker_wait wait;
static bool is_answered, is_evicted;
static rt_err result;

// SERVICES

void __wrap_meta_record_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, struct rt_arena *arena,
                               struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch);
void __wrap_meta_record_list(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_topic_policies_get(struct topic_policies *policies, struct rt_loop *loop,
                               const struct broker_name *topic, struct topic_policies_ask *ask);
void __wrap_managed_ledger_open(const struct managed_context *context, struct managed_open *open,
                                const char *name, const struct managed_options *options,
                                managed_open_done_fn *done);

static void record_answer(struct rt_task *task) {
    struct meta_record_op *op = rt_container_of(task, struct meta_record_op, task);
    op->done(op, op->err);
}

// Only namespaces and the partitioned topic "shadow" have a record.
void __wrap_meta_record_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done) {
    (void)records;
    (void)arena;
    (void)watch;
    bool is_there = rt_bytes_starts_with(path, RT_BYTES_LITERAL("/admin/policies/"));
    *op = (struct meta_record_op){.done = done, .err = is_there ? RT_OK : RT_ENOTFOUND};
    if (is_there) op->data = RT_BYTES_LITERAL("{\"max_topics_per_namespace\":5}");
    if (rt_bytes_equal(path,
                       RT_BYTES_LITERAL("/admin/partitioned-topics/t/ns/persistent/shadow"))) {
        op->err = RT_OK;
        op->data = RT_BYTES_LITERAL(
            "{\"partitions\":9,\"properties\":{\"PULSAR.SHADOW_SOURCE\":\"persistent://t/ns/s\"}}");
    }
    rt_task_init(&op->task, record_answer, "test.record");
    rt_defer(hand_loop(&hand, 0), &op->task);
}

void __wrap_meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, struct rt_arena *arena,
                               struct meta_client_watch *watch, meta_record_done_fn *done) {
    __wrap_meta_record_read(records, op, path, arena, watch, done);
}

void __wrap_meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch) {
    (void)records;
    (void)watch;
}

void __wrap_meta_record_list(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done) {
    (void)path;
    lists++;
    __wrap_meta_record_read(records, op, RT_BYTES_LITERAL("/none"), arena, watch, done);
    op->err = RT_OK;  // no cursors
}

void __wrap_topic_policies_get(struct topic_policies *policies, struct rt_loop *loop,
                               const struct broker_name *topic, struct topic_policies_ask *ask) {
    (void)policies;
    (void)loop;
    (void)topic;
    asked = ask;
    asks++;
}

void __wrap_managed_ledger_open(const struct managed_context *context, struct managed_open *open,
                                const char *name, const struct managed_options *options,
                                managed_open_done_fn *done) {
    (void)context;
    (void)name;
    if (options->shadow_source) snprintf(source, sizeof(source), "%s", options->shadow_source);
    opening = open;
    opened = done;
}

// STEPS

static void step(void (*body)(struct rt_task *task)) {
    hand_in_turn(&hand, body, &turn);
    hand_settle(&hand);
}

static void on_topic(struct broker_wait *answered, rt_err err) {
    (void)answered;
    is_answered = true;
    result = err;
}

static struct broker_name name_of_topic(void) {
    struct broker_name name;
    cr_assert_eq(broker_name_parse(rt_bytes_of(full), &name), RT_OK);
    return name;
}

static void topic_ask(struct rt_task *task) {
    static const struct broker_feature_kind *const features[] = {NULL};
    struct broker_name name = name_of_topic();
    (void)task;
    broker_topics_init(&topics, &storage, features);
    topics.policies = (struct topic_policies *)&hand;  // only given to the function above
    wait.done = on_topic;
    broker_topic_get(&topics, &name, &wait, creates);
}

static void policies_arrive(struct rt_task *task) {
    struct topic_policies_ask *ask = asked;
    (void)task;
    asked = NULL;
    ask->done(ask, RT_OK);
}

static void log_opens(struct rt_task *task) {
    (void)task;
    opening->ledger = managed_ledger_non_persistent(&storage.context, "t/ns/persistent/x");
    opened(opening, RT_OK);
}

static void policies_change(struct rt_task *task) {
    struct broker_name name = name_of_topic();
    (void)task;
    broker_topics_reload_overrides(&topics, &name);
}

static void on_evicted(struct broker_bundle_closing *evicting) {
    (void)evicting;
    is_evicted = true;
}

static void bundle_leaves(struct rt_task *task) {
    static struct broker_bundle_closing evicting;
    (void)task;
    evicting = (struct broker_bundle_closing){
        .space = RT_BYTES_LITERAL("t/ns"), .range = {0, UINT32_MAX}, .done = on_evicted};
    broker_topics_evict(&topics, &evicting);
}

// Counting the topics of the namespace takes until the next turn.
static void bundle_leaves_late(struct rt_task *task) {
    policies_arrive(task);
    bundle_leaves(task);
}

// Reading a namespace takes until the next turn.
static void bundle_leaves_early(struct rt_task *task) {
    static struct broker_bundle_closing evicting = {
        .space = RT_BYTES_LITERAL("t/new"), .range = {0, UINT32_MAX}, .done = on_evicted};
    (void)task;
    full = "persistent://t/new/x";
    struct broker_name name = name_of_topic();
    broker_topic_get(&topics, &name, &wait, creates);
    broker_topics_evict(&topics, &evicting);
}

static void other_bundle_comes(struct rt_task *task) {
    static const struct broker_range all = {0, UINT32_MAX};
    (void)task;
    broker_bundle_load(&topics, RT_BYTES_LITERAL("t/other"), &all, 0, 1);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    closings++;
}

static void close_run(struct rt_task *task) {
    (void)task;
    rt_task_init(&closed, on_closed, "test.closed");
    broker_topics_close(&topics, &closed);
}

static void begin(void) {
    hand_machine_init(&hand, 1);
    storage.context.loop = hand_loop(&hand, 0);
    step(topic_ask);
    cr_assert_not_null(asked);
}

static void end(void) {
    if (!closings) step(close_run);
    cr_assert_null(topics.items);
    hand_machine_fini(&hand);
}

TestSuite(broker_loading, .init = begin, .fini = end);

// The policies may be in a system topic of the same bundle, which no broker can open before the
// bundle was given up.
Test(broker_loading, a_bundle_leaves_while_a_topic_waits_for_its_policies) {
    step(bundle_leaves);
    cr_assert(is_evicted);
    cr_assert_not(is_answered);
    step(policies_arrive);
    cr_assert_null(opening, "the topic belongs to another broker");
    cr_assert(is_answered);
    cr_assert_eq(result, RT_ELOCKED);
}

Test(broker_loading, a_bundle_leaves_before_a_topic_asks_for_its_policies) {
    step(policies_arrive);
    step(log_opens);
    step(bundle_leaves_early);
    cr_assert_null(asked, "the bundle would wait for policies that wait for the bundle");
    cr_assert(is_evicted);
    cr_assert_eq(result, RT_ELOCKED);
}

Test(broker_loading, policies_that_change_while_a_topic_is_opened_are_read_again) {
    step(policies_arrive);
    cr_assert_not_null(opening);
    step(policies_change);
    step(log_opens);
    cr_assert(is_answered);
    cr_assert_eq(result, RT_OK);
    cr_assert_eq(asks, 2);
    step(policies_arrive);
}

Test(broker_loading, a_bundle_leaves_while_changed_policies_are_read) {
    step(policies_arrive);
    step(log_opens);
    step(policies_change);
    cr_assert_eq(asks, 2);
    step(bundle_leaves);
    cr_assert(is_evicted);
    step(policies_arrive);
}

// Opening the log would take the topic from its new owner.
Test(broker_loading, a_topic_whose_bundle_has_left_is_not_opened) {
    step(bundle_leaves_late);
    cr_assert_null(opening);
    cr_assert(is_evicted);
    cr_assert_eq(result, RT_ELOCKED);
}

Test(broker_loading, a_topic_that_waits_for_its_policies_does_not_stop_other_namespaces) {
    step(other_bundle_comes);
    for (unsigned i = 0; i < 3; i++) {
        hand.now_ns += RT_NS_PER_S;
        hand_settle(&hand);
    }
    cr_assert_eq(lists, 1);
    step(policies_arrive);
    step(log_opens);
}

// The ledgers in the record of such a partition are those of its source.
Test(broker_loading_partition, an_existing_partition_of_a_shadow_topic_is_opened_as_one) {
    full = "persistent://t/ns/shadow-partition-7";
    creates = false;
    begin();
    step(policies_arrive);
    cr_assert_not_null(opening);
    cr_expect_str_eq(source, "persistent://t/ns/s-partition-7");
    step(log_opens);
    end();
}

static void policies_change_for(const char *name) {
    full = name;
    step(policies_change);
}

static void partition_follows_policies(const char *partition) {
    full = partition;
    begin();
    step(policies_arrive);
    step(log_opens);
    policies_change_for("persistent://t/ns/shado");
    policies_change_for("persistent://t/other/shadow");
    cr_assert_eq(asks, 1);
    policies_change_for("persistent://t/ns/shadow");
    cr_assert_eq(asks, 2);
    step(policies_arrive);
    end();
}

Test(broker_loading_partition, changed_policies_reach_a_partition_that_is_looked_up) {
    partition_follows_policies("persistent://t/ns/shadow-partition-0");
}

Test(broker_loading_partition, changed_policies_reach_a_partition_that_is_searched_for) {
    partition_follows_policies("persistent://t/ns/shadow-partition-7");
}

Test(broker_loading, the_rates_of_many_topics_are_calculated_in_several_turns) {
    enum { CROWD = 5000 };
    static struct broker_topic crowd[CROWD];
    static struct broker_traffic traffic[CROWD];
    static unsigned keys[CROWD];
    step(policies_arrive);
    step(log_opens);
    for (unsigned i = 0; i < CROWD; i++) {
        keys[i] = i;
        crowd[i] = (struct broker_topic){.loop = topics.loop, .in = &traffic[i]};
        rt_list_init(&crowd[i].producers);
        HASH_ADD_KEYPTR(hh, topics.items, &keys[i], sizeof(keys[i]), &crowd[i]);
    }
    hand.now_ns += BROKER_STATS_INTERVAL_MS * RT_NS_PER_MS;
    hand_settle(&hand);
    cr_expect(traffic[0].has_rates && !traffic[CROWD - 1].has_rates);
    for (unsigned i = 0; i < 10; i++) {
        hand.now_ns += RT_NS_PER_MS;
        hand_settle(&hand);
    }
    for (unsigned i = 0; i < CROWD; i++) {
        cr_expect(traffic[i].has_rates);
        HASH_DEL(topics.items, &crowd[i]);
    }
}

static void broker_stops_early(struct rt_task *task) {
    bundle_leaves_early(task);
    close_run(task);
}

Test(broker_loading, a_stop_completes_once_if_the_last_topic_waits_for_its_namespace) {
    step(bundle_leaves);
    step(policies_arrive);
    cr_assert_null(topics.items);
    is_evicted = false;
    step(broker_stops_early);
    cr_assert(is_evicted && !topics.items);
    cr_assert_eq(closings, 1);
}
