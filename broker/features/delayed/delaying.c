#include "broker/features/delayed/delaying.h"

#include <assert.h>

#include "broker/topic/blocked_reason.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"

enum {
    TAKE_MAX = 4096,      // entries in one turn
    SLICE_MS = 100,       // overdue entries are taken in steps of this delivery time
    LOOK_MAX_MS = 60000,  // longest sleep, because the wall clock may be changed
    RECHECK_MS = 1000
};

// A long sleep ends this much early, so that the first due entries are prefetched, too.
enum { PREFETCH_LEAD_MS = 500 };

static struct broker_delaying *delaying_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_delayed);
    return feature ? rt_container_of(feature, struct broker_delaying, feature) : NULL;
}

static uint64_t now_ms_of(const struct broker_topic *topic) {
    return broker_stats_now_ms(topic->topics);
}

// TIME

static void timer_arm(struct broker_delaying *self, uint64_t at_ms) {
    uint64_t now_ms = now_ms_of(self->feature.topic);
    uint64_t wait_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (wait_ms > 2 * PREFETCH_LEAD_MS && !self->recipient) wait_ms -= PREFETCH_LEAD_MS;
    if (wait_ms > LOOK_MAX_MS) wait_ms = LOOK_MAX_MS;
    self->armed_ms = now_ms + wait_ms;
    rt_timer_after(&self->timer, wait_ms * RT_NS_PER_MS);
}

static void subscriptions_mark_due(struct broker_topic *topic, const uint64_t *ordinals,
                                   size_t count) {
    struct broker_subscription *subscription, *next;
    HASH_ITER (hh, topic->subscriptions, subscription, next) {
        for (size_t i = 0; i < count; i++) broker_subscription_mark_due(subscription, ordinals[i]);
    }
}

// Returns whether the subscription can take more due entries. Normally it must have delivered all
// earlier ones: it delivers in log order, so adding more could starve those that were due first.
// But a subscription that ranks its entries needs all due ones to choose from, and a queue counts
// them.
static bool is_ready_for_more_due_entries(const struct broker_subscription *subscription) {
    bool ranks = subscription->is_ranked && subscription->type == BROKER_SUB_SHARED;
    return broker_subscription_is_shared(subscription) && subscription->consumer_count &&
           (ranks || !subscription->again.count || broker_subscription_is_queue(subscription));
}

// Whether due entries have to stay in the index, because subscriptions still have earlier ones.
// Subscriptions without consumers do not count: their next consumer starts at the mark-delete
// position and finds the entries there.
static bool must_hold_due_entries(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    bool has_some = false;
    for (; subscription; subscription = subscription->hh.next) {
        if (is_ready_for_more_due_entries(subscription)) return false;
        has_some |= subscription->again.count > 0;
    }
    return has_some;
}

// Takes due entries out of the index in steps of SLICE_MS, so that entries that were due first come
// first. If a piece has to be read from a ledger, broker_delaying_check_due runs again after the
// read.
static size_t due_pop(struct broker_delays *index, uint64_t now_ms, uint64_t ordinals[TAKE_MAX]) {
    uint64_t next_ms = broker_delays_next_ms(index);
    size_t count = 0;
    while (count < TAKE_MAX && next_ms <= now_ms) {
        uint64_t first_ms = next_ms;
        uint64_t until_ms = now_ms - first_ms > SLICE_MS ? first_ms + SLICE_MS : now_ms;
        size_t some = broker_delays_take(index, until_ms, ordinals + count, TAKE_MAX - count);
        next_ms = broker_delays_next_ms(index);
        if (!some && next_ms == first_ms) break;
        count += some;
    }
    return count;
}

void broker_delaying_check_due(struct broker_delaying *self) {
    uint64_t ordinals[TAKE_MAX], now_ms = now_ms_of(self->feature.topic);
    if (self->is_closing || self->is_loading) return;
    if (self->recipient) return self->recipient->due(self->recipient);
    self->is_held =
        broker_delays_next_ms(&self->index) <= now_ms && must_hold_due_entries(self->feature.topic);
    if (self->is_held) return timer_arm(self, now_ms + RECHECK_MS);
    size_t count = due_pop(&self->index, now_ms, ordinals);
    uint64_t next_ms = broker_delays_next_ms(&self->index);
    subscriptions_mark_due(self->feature.topic, ordinals, count);
    if (count == TAKE_MAX)
        timer_arm(self, now_ms);
    else if (next_ms != UINT64_MAX)
        timer_arm(self, next_ms > now_ms ? next_ms : now_ms + RECHECK_MS);
    broker_delay_prefetch(self, now_ms);
}

static void timer_fire(struct rt_timer *timer) {
    broker_delaying_check_due(rt_container_of(timer, struct broker_delaying, timer));
}

// LIFE

static void index_init(struct broker_delaying *self) {
    broker_delays_init(&self->index, managed_ledger_spans(self->feature.topic->log),
                       &broker_delay_store_events, self->feature.topic->settings.delay_run_entries);
}

static struct broker_delaying *delaying_ensure(struct broker_topic *topic) {
    struct broker_delaying *self = delaying_of(topic);
    if (self) return self;
    self = RT_NEW(struct broker_delaying);
    broker_feature_add(topic, &self->feature, &broker_feature_delayed);
    self->armed_ms = UINT64_MAX;
    rt_list_init(&self->files);
    rt_timer_init(&self->timer, topic->loop, timer_fire, "broker.delayed");
    index_init(self);
    return self;
}

// Loads the runs that the former owner of the topic stored.
static void on_settings_change(struct broker_topic *topic) {
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    if (delaying_of(topic)) return;
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, rt_bytes_of(BROKER_DELAY_PROPERTY)))
            broker_delay_store_load(delaying_ensure(topic), info->properties[i].value);
    }
}

// Subscriptions may have skipped entries that were in the index. So their consumers are
// disconnected, and when they subscribe again, dispatch starts at the mark-delete position.
void broker_delaying_reset(struct broker_delaying *self) {
    struct broker_subscription *subscription, *next;
    broker_delays_fini(&self->index);
    index_init(self);
    if (self->recipient) self->recipient->lost(self->recipient);
    HASH_ITER (hh, self->feature.topic->subscriptions, subscription, next) {
        if (broker_subscription_is_shared(subscription))
            broker_subscription_disconnect(subscription);
    }
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct broker_delaying *self = rt_container_of(feature, struct broker_delaying, feature);
    self->is_closing = true;
    rt_timer_cancel(&self->timer);
    broker_delay_store_close(self, deletes);
}

static void destroy(struct broker_feature *feature) {
    struct broker_delaying *self = rt_container_of(feature, struct broker_delaying, feature);
    assert(rt_list_is_empty(&self->files));
    broker_delays_fini(&self->index);
    broker_ordinal_set_clear(&self->prefetch.ordinals);
    rt_buf_fini(&self->names);
    rt_free(self);
}

// A RECIPIENT

struct broker_delaying *broker_delaying_take_over(struct broker_topic *topic,
                                                  struct broker_delay_recipient *recipient) {
    struct broker_delaying *self = delaying_ensure(topic);
    self->recipient = recipient;
    return self;
}

void broker_delaying_add(struct broker_delaying *self, uint64_t ordinal, uint64_t at_ms) {
    broker_delays_add(&self->index, ordinal, at_ms);
    if (at_ms < self->armed_ms || !rt_timer_is_armed(&self->timer)) timer_arm(self, at_ms);
}

uint64_t broker_delaying_pop(struct broker_delaying *self, uint64_t tick_ms) {
    const uint64_t now_ms = now_ms_of(self->feature.topic);
    const uint64_t until_ms = now_ms - now_ms % tick_ms;
    const uint64_t ordinal = broker_delays_pop(&self->index, until_ms);
    const uint64_t next_ms = ordinal ? UINT64_MAX : broker_delays_next_ms(&self->index);
    if (next_ms == UINT64_MAX) return ordinal;
    timer_arm(self, next_ms > until_ms ? (next_ms + tick_ms - 1) / tick_ms * tick_ms
                                       : now_ms + RECHECK_MS);
    return 0;
}

// SUBSCRIPTIONS

// Nothing is delivered while the stored runs are being loaded.
static bool is_dispatch_paused(const struct broker_feature *feature,
                               const struct broker_subscription *subscription) {
    return broker_subscription_is_shared(subscription) &&
           rt_container_of(feature, const struct broker_delaying, feature)->is_loading;
}

// Adds the entry to the index if it is not due yet. broker_subscription_mark_due is called later.
static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    struct broker_topic *topic = subscription->topic;
    if (facts->deliver_at_ms <= 0 || !topic->settings.delays) return BROKER_DISPATCH_SEND;
    // Even an entry in `again`, the redelivery set, may be new: a feature may have added it
    // (`before_shared_read` in feature.h).
    if (subscription->reads == BROKER_READS_WAITING || !broker_subscription_is_shared(subscription))
        return BROKER_DISPATCH_SEND;
    uint64_t at_ms = (uint64_t)facts->deliver_at_ms + 1;  // clients cut off fractions
    if (at_ms <= now_ms_of(topic)) return BROKER_DISPATCH_SEND;
    broker_delaying_add(delaying_ensure(topic), entry->ordinal, at_ms);
    return BROKER_DISPATCH_DEFER;
}

// If the subscription has delivered all due entries, it gets more of them.
static uint64_t next_deliverable(struct broker_feature *feature,
                                 const struct broker_subscription *subscription, uint64_t from) {
    struct broker_delaying *self = rt_container_of(feature, struct broker_delaying, feature);
    if (self->is_held && is_ready_for_more_due_entries(subscription)) {
        self->is_held = false;
        timer_arm(self, now_ms_of(feature->topic));
    }
    return broker_ordinal_set_next_free(&self->index.later, from);
}

static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    const struct broker_delaying *self =
        rt_container_of(feature, const struct broker_delaying, feature);
    if (!broker_subscription_is_shared(subscription) || !self->index.later.count) return false;
    *why = (struct broker_blocked_reason){.block = BROKER_BLOCK_DELAYED,
                                          .count = self->index.later.count,
                                          .until_ms = broker_delays_next_ms(&self->index)};
    return true;
}

// STATISTICS

uint64_t broker_delaying_count(const struct broker_topic *topic) {
    const struct broker_delaying *self = delaying_of(topic);
    return self ? self->index.later.count : 0;
}

size_t broker_delaying_bytes(const struct broker_topic *topic) {
    const struct broker_delaying *self = delaying_of(topic);
    if (!self) return 0;
    return broker_delays_bytes(&self->index) + broker_ordinal_set_bytes(&self->prefetch.ordinals);
}

const struct broker_feature_kind broker_feature_delayed = {
    .name = "delayed",
    .on_settings_change = on_settings_change,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .filter_entry = filter_entry,
    .is_dispatch_paused = is_dispatch_paused,
    .next_deliverable = next_deliverable,
    .get_blocked_reason = get_blocked_reason,
};
