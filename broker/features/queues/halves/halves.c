// The feature for half messages: the life cycle of a staging topic, and its hooks.
#include <assert.h>

#include "broker/names/staging_topics.h"
#include "broker/features/features.h"
#include "broker/features/queues/halves/staging.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/staging_topics.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/blocked_reason.h"

enum {
    CHECK_AFTER_MS = 6000,
    CHECK_INTERVAL_MS = 30000,
    CHECK_INTERVAL_MIN_MS = 10,
    CHECKS_MAX = 15,
    AGE_MAX_MS = 72 * 3600 * 1000,
    REMEMBER_MS = 600000,
    UNFINISHED_MAX = 1000000,
    UNFINISHED_LIMIT = 100000000,  // of the setting
    LOG_LINES_PER_S = 5
};

static struct broker_halves *staging_of_feature(const struct broker_feature *feature) {
    return rt_container_of(feature, struct broker_halves, feature);
}

static struct broker_halves *staging_of(const struct broker_topic *topic) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_halves);
    return feature ? staging_of_feature(feature) : NULL;
}

struct broker_halves *broker_halves_of(const struct broker_topic *topic) {
    struct broker_halves *self = staging_of(topic);
    return self && self->is_serving ? self : NULL;
}

// SETTINGS

static uint64_t within(uint64_t value, uint64_t min, uint64_t max) {
    return value < min ? min : value > max ? max : value;
}

static void settings_read(struct broker_halves *self) {
    const struct broker_topic *topic = self->feature.topic;
    uint64_t interval_ms =
        broker_queue_time_ms(topic, NULL, BROKER_QUEUE_HALF_CHECK_INTERVAL, CHECK_INTERVAL_MS);
    uint64_t checks = broker_queue_number(topic, NULL, BROKER_QUEUE_HALF_MAX_CHECKS, CHECKS_MAX);
    uint64_t open = broker_queue_number(topic, NULL, BROKER_QUEUE_HALF_MAX_OPEN, UNFINISHED_MAX);
    bool is_murmur = rt_bytes_equal(broker_queue_text(topic, NULL, BROKER_QUEUE_HALF_HASH),
                                    RT_BYTES_LITERAL("murmur3"));
    self->settings = (struct half_settings){
        .check_after_ms =
            broker_queue_time_ms(topic, NULL, BROKER_QUEUE_HALF_CHECK_AFTER, CHECK_AFTER_MS),
        .check_interval_ms = within(interval_ms, CHECK_INTERVAL_MIN_MS, UINT64_MAX),
        .age_max_ms = broker_queue_time_ms(topic, NULL, BROKER_QUEUE_HALF_MAX_AGE, AGE_MAX_MS),
        .remember_ms = broker_queue_time_ms(topic, NULL, BROKER_QUEUE_HALF_REMEMBER, REMEMBER_MS),
        .checks_max = within(checks, 0, UINT16_MAX),
        .unfinished_max = within(open, 1, UNFINISHED_LIMIT),
        .hashing = is_murmur ? CLIENT_HASH_MURMUR3 : CLIENT_HASH_JAVA};
}

static void on_settings_change(struct broker_topic *topic) {
    struct broker_halves *self = broker_halves_of(topic);
    if (!self) return;
    settings_read(self);
    // Keeps an idle topic as long as its outcomes must be remembered, since deleting it would lose
    // them.
    topic->settings.idle_s =
        (uint32_t)within(self->settings.remember_ms / 1000 + 1, topic->settings.idle_s, UINT32_MAX);
    self->is_resume_due = true;
    staging_changed(self);
}

// LOADING AND CLOSING

static void on_flush(struct rt_flush *flush) {
    struct broker_halves *self = rt_container_of(flush, struct broker_halves, flush);
    struct broker_topic *topic = self->feature.topic;
    if (self->is_broken) {
        rt_log_warn("broker", "closing a topic, since a half message may be stored or not topic=%s",
                    topic->full);
        return broker_topic_close(topic);
    }
    if (!self->is_serving || topic->state != BROKER_TOPIC_READY) return;
    bool resumes = self->has_waiters && self->is_resume_due;
    self->is_resume_due = false;
    if (resumes) {
        self->has_waiters = false;
        staging_verdicts_resume(self);
        broker_topic_resume(topic);
    }
    staging_moves_start(self);
    staging_checks_schedule(self);
}

static void gaps_report(struct broker_gap_source *source, struct broker_gap_report *report) {
    const struct broker_halves *self = rt_container_of(source, struct broker_halves, gaps);
    const struct broker_topic *topic = self->feature.topic;
    const struct broker_gap gap = {BROKER_GAP_HALF_MESSAGE, broker_name_namespace(&topic->name),
                                   topic->name.full, half_table_unfinished_count(&self->table),
                                   !self->is_serving};
    if (gap.count) report->add(report, &gap);
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    (void)has_cursor;
    if (!broker_name_is_staging(&topic->name) || managed_ledger_is_shadow(topic->log)) return;
    struct broker_halves *self = RT_NEW(struct broker_halves);
    broker_feature_add(topic, &self->feature, &broker_feature_halves);
    self->table.items.seed = rt_random_below(rt_loop_random(topic->loop), UINT64_MAX);
    self->log_limit.burst = LOG_LINES_PER_S;
    rt_list_init(&self->appends);
    rt_list_init(&self->verdicts);
    rt_flush_init(&self->flush, on_flush, "broker.halves");
    self->gaps.tell = gaps_report;
    rt_list_push_back(&topic->topics->gap_sources, &self->gaps.link);
    staging_moves_init(self);
    staging_checks_init(self);
    settings_read(self);
    managed_ledger_date_new_ledgers(topic->log);
    queue_staging_register(topic);
    staging_load(self);
}

static void on_cursor_closed(struct rt_task *task) {
    broker_topic_drop(rt_container_of(task, struct broker_halves, closed)->feature.topic);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct broker_halves *self = staging_of_feature(feature);
    struct managed_cursor *cursor = self->cursor;
    size_t unfinished = half_table_unfinished_count(&self->table);
    if (deletes && unfinished)
        rt_log_warn("broker", "half messages are deleted with their topic topic=%s count=%zu",
                    feature->topic->full, unfinished);
    self->is_serving = self->is_broken = false;
    self->cursor = NULL;
    rt_timer_cancel(&self->timer);
    staging_moves_close(self);
    staging_verdicts_resume(self);
    if (!cursor) return;
    broker_topic_hold(feature->topic);
    rt_task_init(&self->closed, on_cursor_closed, "broker.halves_closed");
    if (deletes)
        managed_cursor_delete(cursor, NULL, &self->closed);
    else
        managed_cursor_close(cursor, &self->closed);
}

static void destroy(struct broker_feature *feature) {
    struct broker_halves *self = staging_of_feature(feature);
    assert(rt_list_is_empty(&self->appends) && !self->copying);
    rt_flush_forget(feature->topic->loop, &self->flush);
    rt_list_remove(&self->gaps.link);
    half_table_fini(&self->table);
    broker_ordinal_set_clear(&self->waiting_letters);
    rt_free(self);
}

// KEEPING ENTRIES

static bool is_in_use(const struct broker_feature *feature) {
    const struct broker_halves *self = staging_of_feature(feature);
    return half_table_unfinished_count(&self->table) || self->waiting_letters.count ||
           self->letters.count;
}

static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    const struct broker_halves *self = staging_of_feature(feature);
    if (!self->is_serving) return false;
    uint64_t settled = managed_cursor_acks(self->cursor)->done;
    if (settled < *consumed) *consumed = settled;
    return true;
}

// Moves all subscriptions past the settled records. One that was reset, or that a crash has left
// behind, would otherwise retain them.
static void on_periodic_check(struct broker_feature *feature) {
    struct broker_halves *self = staging_of_feature(feature);
    if (!self->is_serving) return;
    for (struct broker_subscription *subscription = feature->topic->subscriptions; subscription;
         subscription = subscription->hh.next)
        (void)broker_subscription_pass(subscription, managed_cursor_acks(self->cursor)->done);
    staging_plan_carry_forward(self);
}

struct truncation_refusal {
    struct rt_task task;
    struct managed_op *op;
    managed_op_done_fn *done;
};

static void truncation_refuse(struct rt_task *task) {
    struct truncation_refusal *refusal = rt_container_of(task, struct truncation_refusal, task);
    refusal->done(refusal->op, RT_EBUSY);
    rt_free(refusal);
}

// Refuses a truncation while the topic is in use, because it would remove messages that have not
// reached their target.
static bool save_before_truncate(struct broker_feature *feature, struct managed_op *op,
                                 managed_op_done_fn *done) {
    if (!is_in_use(feature)) return false;
    struct truncation_refusal *refusal = RT_NEW(struct truncation_refusal);
    *refusal = (struct truncation_refusal){.op = op, .done = done};
    rt_task_init(&refusal->task, truncation_refuse, "broker.halves_kept");
    rt_defer(feature->topic->loop, &refusal->task);
    return true;
}

// CLIENTS

static bool reject_producer(const struct broker_topic *topic,
                            const struct broker_producer *producer,
                            struct broker_refusal *refusal) {
    enum broker_half_role role = broker_half_role_of(&topic->name, NULL);
    const char *why = NULL;
    if (role == BROKER_HALF_INVALID)
        why = BROKER_HALF_NAME_RULE;
    else if (role == BROKER_HALF_STAGING && producer->is_replicator)
        why = "Half messages are not replicated";
    else if (role == BROKER_HALF_LETTERS &&
             !rt_bytes_starts_with(producer->name, RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX)))
        why = "Only the broker writes the dead letters of half messages";
    if (why) *refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, why};
    return why != NULL;
}

static void on_consumer_added(struct broker_consumer *consumer) {
    struct broker_halves *self = broker_halves_of(consumer->subscription->topic);
    if (self) staging_changed(self);
}

static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    const struct broker_halves *self = staging_of(subscription->topic);
    struct half_record record;
    if (!self) return BROKER_DISPATCH_SEND;
    if (!self->is_serving) return BROKER_DISPATCH_WAIT;
    if (strcmp(subscription->name, BROKER_HALF_CHECKS) != 0 || !half_record_read(facts, &record) ||
        record.kind != HALF_RECORD_CHECK)
        return BROKER_DISPATCH_SKIP;
    const struct half_item *item = half_items_find(&self->table.items, record.key);
    if (item && item->stores_copy && entry->ordinal > item->message) return BROKER_DISPATCH_WAIT;
    bool is_current = item && item->state == HALF_OPEN && item->message == entry->ordinal;
    return is_current ? BROKER_DISPATCH_SEND : BROKER_DISPATCH_SKIP;
}

// STATISTICS

static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    const struct broker_halves_summary summary = broker_halves_summary(staging_of_feature(feature));
    (void)subscription;
    *why = (struct broker_blocked_reason){.block = BROKER_BLOCK_MOVE_STUCK,
                                          .count = summary.moving + summary.letters,
                                          .detail = summary.trouble};
    return summary.trouble[0] != '\0';
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    const struct broker_halves *self = staging_of_feature(feature);
    if (subscription) return;
    const struct broker_halves_summary summary = broker_halves_summary(self);
    broker_stat_add(stats, BROKER_STAT_HALF_OPEN, summary.open);
    broker_stat_add(stats, BROKER_STAT_HALF_PARKED, summary.parked);
    broker_stat_add(stats, BROKER_STAT_HALF_MOVING, summary.moving);
    broker_stat_add(stats, BROKER_STAT_HALF_STUCK, summary.trouble[0] != '\0');
    broker_stat_add(stats, BROKER_STAT_HALF_MEMORY, half_items_bytes(&self->table.items));
    broker_stat_add(stats, BROKER_STAT_HALF_PREPARED, self->counts.prepared);
    broker_stat_add(stats, BROKER_STAT_HALF_DELIVERED, self->counts.delivered);
    broker_stat_add(stats, BROKER_STAT_HALF_ROLLED_BACK, self->counts.rolled_back);
    broker_stat_add(stats, BROKER_STAT_HALF_CHECKS, self->counts.checks);
    broker_stat_add(stats, BROKER_STAT_HALF_LETTERS, self->counts.letters);
    broker_stat_add(stats, BROKER_STAT_HALF_DUPLICATES, self->counts.duplicates);
    broker_stat_add(stats, BROKER_STAT_HALF_CONFLICTS, self->counts.conflicts);
    broker_stat_add(stats, BROKER_STAT_HALF_UNMATCHED, self->counts.unmatched);
    broker_stat_add(stats, BROKER_STAT_HALF_WRONG_VALUES, self->counts.wrong_values);
}

const struct broker_feature_kind broker_feature_halves = {
    .name = "halves",
    .cursor = HALF_CURSOR,
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .reject_producer = reject_producer,
    .on_consumer_added = on_consumer_added,
    .filter_entry = filter_entry,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .is_in_use = is_in_use,
    .on_periodic_check = on_periodic_check,
    .limit_trim = limit_trim,
    .save_before_truncate = save_before_truncate,
    .check_publish = staging_check_publish,
    .before_append = staging_before_append,
    .on_append_done = staging_on_append_done,
    .get_blocked_reason = get_blocked_reason,
    .add_stats = add_stats,
};
