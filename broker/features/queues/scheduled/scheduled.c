// The feature for scheduled messages. A sweeper puts the entries of the staging topic's
// subscription into the index of delays, and a transfer takes them out when they are due.
#include "broker/features/queues/scheduled/scheduled.h"

#include <inttypes.h>

#include "broker/names/staging_topics.h"
#include "broker/features/delayed/delaying.h"
#include "broker/features/queues/scheduled/binding.h"
#include "broker/features/queues/shared/mover_transfer.h"
#include "broker/features/queues/shared/staging_topics.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/queues/shared/sweeper.h"
#include "broker/features/replication/replication.h"
#include "broker/storage/log/absence.h"
#include "broker/topic/blocked_reason.h"
#include "runtime/log.h"

enum {
    LOOK_S = 30,    // between looks at the target
    RECHECK_S = 1,  // while something is wrong
    // Polled because the sweeper does not report how far it has examined the log.
    SCAN_POLL_MS = 50,
    ACKS_PER_TICK_MS = 500,
    TICK_MAX_MS = 200
};

struct scheduled {
    struct broker_feature feature;
    struct binding binding;
    struct broker_delaying *delaying;  // NULL: the topic is being loaded
    struct broker_delay_recipient recipient;
    struct broker_wait subscribing;
    // Both exist while this cluster moves the messages.
    struct queue_sweeper *sweeper;
    struct queue_transfer *transfer;
    struct queue_sweeper_owner sweeping;
    struct queue_transfer_owner moving;
    uint64_t scan_end;  // nothing is moved until the index has the entries up to here; 0: it has
    uint64_t unread;    // entries that the sweeper has passed, since it could not read them
    uint64_t moved, missing_since_ns;
    struct rt_flush flush;
    struct rt_timer look, poll;
    bool is_subscribing, is_abandoned, has_looked;
};

static struct scheduled *scheduled_of_feature(const struct broker_feature *feature) {
    return rt_container_of(feature, struct scheduled, feature);
}

static struct scheduled *scheduled_of(const struct broker_topic *topic) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_scheduled);
    return feature ? scheduled_of_feature(feature) : NULL;
}

static struct broker_subscription *subscription_of(const struct scheduled *self) {
    return broker_topic_subscription(self->feature.topic, RT_BYTES_LITERAL(BROKER_DELAYS_CURSOR));
}

static void flush_schedule(struct scheduled *self) {
    rt_flush_later(self->feature.topic->loop, &self->flush);
}

static uint64_t last_ordinal_of(const struct broker_topic *topic) {
    return broker_ledger_list_last(managed_ledger_spans(topic->log));
}

uint64_t broker_scheduled_count(const struct broker_topic *topic) {
    const struct scheduled *self = scheduled_of(topic);
    const struct broker_subscription *subscription = self ? subscription_of(self) : NULL;
    return subscription ? broker_subscription_backlog(subscription) : 0;
}

static const char *stall_reason(const struct scheduled *self) {
    if (self->binding.state == BINDING_MISSING) return "the topic does not exist";
    const char *trouble = self->transfer ? queue_transfer_stall_reason(self->transfer) : "";
    if (*trouble || !(self->unread || managed_ledger_absence(self->feature.topic->log)))
        return trouble;
    return "some entries cannot be read from storage";
}

// THE INDEX

static bool should_sweeper_skip(struct queue_sweeper_owner *owner, uint64_t ordinal) {
    const struct scheduled *self = rt_container_of(owner, struct scheduled, sweeping);
    return broker_ordinal_set_has(&self->delaying->index.later, ordinal);
}

static bool swept_entry_add_to_index(struct queue_sweeper_owner *owner,
                                     const struct managed_entry *entry,
                                     const struct broker_entry_facts *facts) {
    const struct scheduled *self = rt_container_of(owner, struct scheduled, sweeping);
    broker_delaying_add(self->delaying, entry->ordinal,
                        facts->deliver_at_ms > 0 ? (uint64_t)facts->deliver_at_ms : 0);
    return false;
}

static void scan_begin(struct scheduled *self) {
    self->scan_end = last_ordinal_of(self->feature.topic);
    queue_sweeper_rewind(self->sweeper);
    queue_sweeper_wake(self->sweeper);
    flush_schedule(self);
}

static void on_delays_due(struct broker_delay_recipient *recipient) {
    flush_schedule(rt_container_of(recipient, struct scheduled, recipient));
}

static void on_delay_index_lost(struct broker_delay_recipient *recipient) {
    struct scheduled *self = rt_container_of(recipient, struct scheduled, recipient);
    if (self->sweeper) scan_begin(self);
}

// Rewinds the sweeper if it has skipped damaged or lost entries, since they may have been repaired.
static void unread_entries_retry(struct scheduled *self) {
    uint64_t known = self->delaying->index.later.count + queue_transfer_count(self->transfer) +
                     queue_sweeper_unexamined(self->sweeper);
    uint64_t waiting = broker_scheduled_count(self->feature.topic);
    self->unread = waiting > known ? waiting - known : 0;
    if (self->unread) queue_sweeper_rewind(self->sweeper);
}

// MOVING

// Returns the next due entry. Each round of moves stores all acknowledgements after the oldest
// waiting message, so rounds are rarer if there are many such acknowledgements.
static uint64_t next_due_entry_pop(struct queue_transfer_owner *owner) {
    const struct scheduled *self = rt_container_of(owner, struct scheduled, moving);
    if (self->scan_end) return 0;
    const uint64_t tick_ms =
        1 + broker_subscription_acks(subscription_of(self))->behind / ACKS_PER_TICK_MS;
    return broker_delaying_pop(self->delaying, tick_ms < TICK_MAX_MS ? tick_ms : TICK_MAX_MS);
}

static void move_prepare(struct queue_transfer_owner *owner, const struct managed_entry *entry,
                         struct rt_arena *arena, struct queue_move_edit *edit) {
    (void)owner;
    (void)entry;
    (void)arena;
    edit->removes_delay = true;
}

static void on_move_ended(struct queue_transfer_owner *owner, uint64_t ordinal,
                          const struct client_id *id) {
    struct scheduled *self = rt_container_of(owner, struct scheduled, moving);
    (void)ordinal;
    if (!id) return;
    self->moved++;
    broker_subscription_record_consumed(subscription_of(self));
}

static void transfer_and_sweeper_start(struct scheduled *self,
                                       struct broker_subscription *subscription) {
    const struct queue_transfer_options options = {.subscription =
                                                       RT_BYTES_LITERAL(BROKER_DELAYS_CURSOR),
                                                   .key = RT_BYTES_LITERAL(QUEUE_MOVER_OF_DELAYS),
                                                   .target = rt_buf_bytes(&self->binding.target),
                                                   .target_id = self->binding.target_id,
                                                   .purpose = QUEUE_MOVER_OF_DELAYS};
    self->transfer = queue_transfer_new(self->feature.topic, &options, &self->moving);
    self->sweeper = queue_sweeper_new(subscription, &self->sweeping);
    scan_begin(self);
}

static void moving_end(struct scheduled *self) {
    if (self->transfer) queue_transfer_close(self->transfer);
    queue_sweeper_close(self->sweeper);
    self->transfer = NULL;
    self->sweeper = NULL;
    self->unread = 0;
}

// DELETING THE STAGING TOPIC

struct deletion {
    struct broker_ending ending;
    struct broker_topics *topics;
};

// Ignores a failure: the staging topic is then loaded again, and retries the deletion.
static void on_staging_topic_deleted(struct broker_ending *ending, rt_err err) {
    struct deletion *deletion = rt_container_of(ending, struct deletion, ending);
    (void)err;
    broker_topics_drop(deletion->topics);
    rt_free(deletion);
}

static void staging_delete(struct scheduled *self, const char *why) {
    struct broker_topic *topic = self->feature.topic;
    struct deletion *deletion = RT_NEW(struct deletion);
    *deletion = (struct deletion){.ending.done = on_staging_topic_deleted, .topics = topic->topics};
    rt_log_info("broker", "delayed messages are deleted, since %s topic=%s count=%" PRIu64, why,
                topic->full, broker_scheduled_count(topic));
    broker_topics_hold(topic->topics);
    broker_topic_end(topic, &deletion->ending, true);
}

// Returns whether the staging topic is empty and its target has been missing for RECHECK_S.
// Messages are kept, since a restored cluster may lack a target that was never deleted.
static bool is_target_missing_for_good(struct scheduled *self) {
    const struct broker_topic *topic = self->feature.topic;
    const uint64_t now_ns = rt_loop_now(topic->loop);
    const bool has_messages =
        subscription_of(self) ? broker_scheduled_count(topic) : last_ordinal_of(topic);
    if (self->binding.state != BINDING_MISSING || has_messages) {
        self->missing_since_ns = 0;
        return false;
    }
    if (!self->missing_since_ns) self->missing_since_ns = now_ns;
    return now_ns - self->missing_since_ns >= RECHECK_S * RT_NS_PER_S;
}

// STEPS

// After a failure the next lookup of the target leads to another attempt.
static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct scheduled *self = rt_container_of(wait, struct scheduled, subscribing);
    self->is_subscribing = false;
    if (!err && self->feature.topic->state == BROKER_TOPIC_READY) {
        broker_topic_admit(self->feature.topic);
        flush_schedule(self);
    }
}

static void subscription_create(struct scheduled *self) {
    struct broker_topic *topic = self->feature.topic;
    if (self->is_subscribing) return;
    self->is_subscribing = true;
    self->subscribing = (struct broker_wait){.done = on_subscription_created};
    broker_topic_subscribe(topic, RT_BYTES_LITERAL(BROKER_DELAYS_CURSOR),
                           broker_ledger_list_first(managed_ledger_spans(topic->log)),
                           &self->subscribing);
}

static void on_flush(struct rt_flush *flush) {
    struct scheduled *self = rt_container_of(flush, struct scheduled, flush);
    struct broker_subscription *subscription = subscription_of(self);
    if (self->feature.topic->state != BROKER_TOPIC_READY || self->delaying->is_loading) return;
    if (self->is_abandoned) return staging_delete(self, "their subscription is");
    if (is_target_missing_for_good(self) || self->binding.state == BINDING_GONE)
        return staging_delete(self, "their topic is");
    if (!subscription) return subscription_create(self);
    if (self->binding.state != BINDING_BOUND) return;
    if (!self->transfer) transfer_and_sweeper_start(self, subscription);
    if (queue_sweeper_first_unexamined(self->sweeper) > self->scan_end) self->scan_end = 0;
    if (self->scan_end) rt_timer_after(&self->poll, SCAN_POLL_MS * RT_NS_PER_MS);
    queue_transfer_wake(self->transfer);
}

static void poll_fire(struct rt_timer *timer) {
    flush_schedule(rt_container_of(timer, struct scheduled, poll));
}

// Visits the target while messages wait for it, so that it is not deleted as unused.
static void recheck_fire(struct rt_timer *timer) {
    struct scheduled *self = rt_container_of(timer, struct scheduled, look);
    if (self->transfer && broker_scheduled_count(self->feature.topic))
        queue_transfer_probe_target(self->transfer);
    if (self->transfer && !self->scan_end) unread_entries_retry(self);
    binding_resolve(&self->binding);
}

static void on_binding_changed(struct binding *binding) {
    struct scheduled *self = rt_container_of(binding, struct scheduled, binding);
    if (!binding->target_id) moving_end(self);
    bool is_well = binding->state == BINDING_BOUND &&
                   !(self->transfer && *queue_transfer_stall_reason(self->transfer));
    uint64_t wait_s = self->feature.topic->settings.idle_s / 3;
    if (wait_s > LOOK_S) wait_s = LOOK_S;
    if (!is_well || !wait_s || !self->has_looked) wait_s = RECHECK_S;
    self->has_looked = true;
    rt_timer_after(&self->look, wait_s * RT_NS_PER_S);
    broker_topic_admit(self->feature.topic);
    flush_schedule(self);
}

// LIFE

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    (void)has_cursor;
    if (!broker_name_holds_delays(&topic->name) || managed_ledger_is_shadow(topic->log)) return;
    struct scheduled *self = RT_NEW(struct scheduled);
    broker_feature_add(topic, &self->feature, &broker_feature_scheduled);
    self->binding.changed = on_binding_changed;
    binding_init(&self->binding, topic);
    self->recipient = (struct broker_delay_recipient){on_delays_due, on_delay_index_lost};
    self->sweeping = (struct queue_sweeper_owner){.kind = &broker_feature_scheduled,
                                                  .removes = swept_entry_add_to_index,
                                                  .skips = should_sweeper_skip};
    self->moving = (struct queue_transfer_owner){move_prepare, on_move_ended, next_due_entry_pop};
    rt_flush_init(&self->flush, on_flush, "broker.scheduled");
    rt_timer_init(&self->look, topic->loop, recheck_fire, "broker.scheduled_look");
    rt_timer_init(&self->poll, topic->loop, poll_fire, "broker.scheduled_poll");
    queue_staging_register(topic);
}

static void on_settings_change(struct broker_topic *topic) {
    struct scheduled *self = scheduled_of(topic);
    if (!self) return;
    if (!self->delaying) self->delaying = broker_delaying_take_over(topic, &self->recipient);
    binding_resolve(&self->binding);
    flush_schedule(self);
}

static void on_dispatch_wake(struct broker_feature *feature) {
    struct scheduled *self = scheduled_of_feature(feature);
    if (self->sweeper)
        queue_sweeper_wake(self->sweeper);
    else if (self->delaying)
        flush_schedule(self);
}

// Returns NULL unless it is the subscription of a staging topic.
static struct scheduled *scheduled_of_subscription(const struct broker_subscription *subscription) {
    struct scheduled *self = scheduled_of(subscription->topic);
    return self && subscription_of(self) == subscription ? self : NULL;
}

static void on_cursor_reset(struct broker_subscription *subscription) {
    struct scheduled *self = scheduled_of_subscription(subscription);
    if (!self) return;
    moving_end(self);
    flush_schedule(self);
}

// If the subscription is deleted, so is the topic: a new one would move untrimmed messages again.
static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    struct scheduled *self = scheduled_of_subscription(subscription);
    if (!self || !subscription->cursor) return;
    moving_end(self);
    self->is_abandoned = deletes;
    flush_schedule(self);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct scheduled *self = scheduled_of_feature(feature);
    (void)deletes;
    moving_end(self);
    binding_close(&self->binding);
    rt_timer_cancel(&self->look);
    rt_timer_cancel(&self->poll);
}

static void destroy(struct broker_feature *feature) {
    struct scheduled *self = scheduled_of_feature(feature);
    rt_flush_forget(feature->topic->loop, &self->flush);
    binding_fini(&self->binding);
    rt_free(self);
}

// HOOKS THAT THE CORE CALLS

static bool reject_producer(const struct broker_topic *topic,
                            const struct broker_producer *producer,
                            struct broker_refusal *refusal) {
    const struct scheduled *self = scheduled_of(topic);
    if (!self || producer->is_replicator || self->binding.state < BINDING_MISSING) return false;
    *refusal = (struct broker_refusal){BROKER_REASON_NO_TOPIC,
                                       "The topic of these delayed messages does not exist"};
    return true;
}

// Producers wait until the topic is bound and has its subscription, which retains each message even
// at a broker that does not know staging topics.
static bool is_producer_ready(struct broker_feature *feature,
                              const struct broker_producer *producer) {
    const struct scheduled *self = scheduled_of_feature(feature);
    return producer->is_replicator ||
           (self->binding.state == BINDING_BOUND && subscription_of(self));
}

static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    if (!subscription_of(scheduled_of_feature(feature))) *consumed = 0;
    return true;
}

static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    const struct scheduled *self = scheduled_of_feature(feature);
    *why = (struct broker_blocked_reason){.block = BROKER_BLOCK_MOVE_STUCK,
                                          .count = broker_subscription_backlog(subscription),
                                          .detail = stall_reason(self)};
    return subscription == subscription_of(self) && *why->detail;
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    const struct scheduled *self = scheduled_of_feature(feature);
    if (subscription) return;
    const uint64_t waiting = broker_scheduled_count(feature->topic);
    broker_stat_add(stats, BROKER_STAT_SCHEDULED_WAITING, waiting);
    broker_stat_add(stats, BROKER_STAT_SCHEDULED_STUCK, *stall_reason(self) ? waiting : 0);
    broker_stat_add(stats, BROKER_STAT_SCHEDULED_DELIVERED, self->moved);
}

const struct broker_feature_kind broker_feature_scheduled = {
    .name = "scheduled",
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .reject_producer = reject_producer,
    .before_subscription_close = before_subscription_close,
    .on_cursor_reset = on_cursor_reset,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .limit_trim = limit_trim,
    .is_producer_ready = is_producer_ready,
    .on_dispatch_wake = on_dispatch_wake,
    .get_blocked_reason = get_blocked_reason,
    .add_stats = add_stats,
};
