// The expiry feature: which topics and subscriptions it applies to, and the deadlines of new
// entries.
#include "broker/features/queues/expiry/expiry.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/names/internal_clients.h"
#include "broker/features/features.h"
#include "broker/features/queues/expiry/deadline.h"
#include "broker/features/queues/expiry/expiring.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/topic/entry_properties.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"

struct expiry {
    struct broker_feature feature;
    bool is_on;
    bool has_mortals;     // an entry with a deadline was published
    uint64_t ceiling_ms;  // 0: none
    uint64_t wrong;       // messages
};

static struct expiry *expiry_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_expiry);
    return feature ? rt_container_of(feature, struct expiry, feature) : NULL;
}

uint64_t broker_expiry_deadline(const struct broker_topic *topic,
                                const struct broker_entry_facts *facts) {
    const struct expiry *self = expiry_of(topic);
    uint64_t deadline_ms = self && self->is_on ? expiry_deadline(facts) : EXPIRY_NEVER;
    return deadline_ms == EXPIRY_NEVER ? 0 : deadline_ms;
}

// SETTINGS

// Returns whether expiry applies to the topic. Only administrators can switch it on, since it
// concerns all subscriptions. Staging topics (names that begin with __) are excluded: a half
// message's time to live starts when it reaches its target.
static bool is_expiry_enabled(const struct broker_topic *topic) {
    if (!broker_queue_flag(topic, NULL, BROKER_QUEUE_MODE) &&
        !broker_queue_text(topic, NULL, BROKER_QUEUE_TTL).size &&
        !broker_queue_text(topic, NULL, BROKER_QUEUE_EXPIRED).size)
        return false;
    return topic->name.is_persistent && !broker_topic_is_system(topic) &&
           !rt_bytes_starts_with(topic->name.local, RT_BYTES_LITERAL("__"));
}

// Configures expiry for a subscription, except internal ones: replicators copy expired entries, and
// in a compaction expired entries still replace older values.
static void subscription_configure(const struct expiry *self,
                                   struct broker_subscription *subscription) {
    struct expiring *expiring = expiring_of(subscription);
    if (!subscription->cursor || subscription->is_system || subscription->is_mirror ||
        broker_label_is_own(rt_bytes_of(subscription->name)) || (!expiring && !self->is_on) ||
        broker_subscription_feeds_queue(subscription) ||
        broker_subscription_is_reserved(self->feature.topic->topics,
                                        rt_bytes_of(subscription->name)))
        return;
    if (!expiring) expiring = expiring_new(subscription);
    if (self->has_mortals) expiring_widen_sweep(expiring);
    expiring_configure(expiring, self->is_on);
}

static void on_settings_change(struct broker_topic *topic) {
    struct expiry *self = expiry_of(topic);
    bool is_on = is_expiry_enabled(topic);
    if (!self && !is_on) return;
    if (!self) {
        self = RT_NEW(struct expiry);
        broker_feature_add(topic, &self->feature, &broker_feature_expiry);
    }
    self->is_on = is_on;
    self->ceiling_ms = broker_queue_time_ms(topic, NULL, BROKER_QUEUE_TTL, 0);
    for (struct broker_subscription *each = topic->subscriptions; each; each = each->hh.next)
        subscription_configure(self, each);
}

static void destroy(struct broker_feature *feature) {
    rt_free(rt_container_of(feature, struct expiry, feature));
}

// PUBLISHING

static void deadline_seen_record(struct expiry *self) {
    self->has_mortals = true;
    for (const struct broker_subscription *each = self->feature.topic->subscriptions; each;
         each = each->hh.next) {
        struct expiring *expiring = expiring_of(each);
        if (expiring) expiring_widen_sweep(expiring);
    }
}

static void invalid_ttl_report(struct expiry *self, const struct broker_publish *publish,
                               const char *property) {
    struct rt_bytes producer = publish->producer->name;
    if (self->wrong++) return;
    rt_log_warn(
        "broker",
        "a wrong time to live of a message is ignored; wrongTtlMessages counts further ones "
        "topic=%s producer=%.*s property=%s",
        self->feature.topic->full, (int)producer.size, (const char *)producer.data, property);
}

// Returns the entry with the stamp's property set. Parses the entry again, because an earlier
// feature may have changed it since its facts were read.
static void entry_stamp(struct rt_loop *loop, struct broker_append *append,
                        const struct expiry_stamp *stamp) {
    struct proto_pulsar_entry parts;
    struct rt_buf made = {0};
    char text[24];
    snprintf(text, sizeof(text), "%" PRIu64, stamp->deadline_ms);
    const struct proto_pulsar_property added = {rt_bytes_of(stamp->property), rt_bytes_of(text)};
    const struct broker_entry_edit edit = {.added = &added, .added_count = 1};
    if (proto_pulsar_entry_decode(rt_slice_bytes(append->entry), &parts) ||
        broker_entry_edit(&parts, &edit, &made))
        return;
    broker_append_replace_entry(append,
                                rt_slice_copy(rt_loop_slabs(loop), NULL, rt_buf_bytes(&made)));
    rt_buf_fini(&made);
}

static void before_append(struct broker_feature *feature, struct broker_publish *publish,
                          struct broker_append *append) {
    struct expiry *self = rt_container_of(feature, struct expiry, feature);
    if (!self->is_on || publish->facts->is_marker) return;
    const struct expiry_stamp stamp = expiry_stamp_of(
        publish->facts, broker_stats_now_ms(feature->topic->topics), self->ceiling_ms);
    if (stamp.wrong) invalid_ttl_report(self, publish, stamp.wrong);
    if (stamp.is_mortal && !self->has_mortals) deadline_seen_record(self);
    if (stamp.property) entry_stamp(feature->topic->loop, append, &stamp);
}

// SUBSCRIPTIONS

static void on_subscription_open(struct broker_subscription *subscription) {
    const struct expiry *self = expiry_of(subscription->topic);
    if (self) subscription_configure(self, subscription);
}

static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    (void)deletes;  // nothing is stored
    expiring_free(expiring_of(subscription));
}

static void on_cursor_reset(struct broker_subscription *subscription) {
    struct expiring *expiring = expiring_of(subscription);
    if (expiring) expiring_restart(expiring);
}

static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    const struct expiry *self = expiry_of(subscription->topic);
    if (!self) return BROKER_DISPATCH_SEND;
    struct expiring *expiring = expiring_of(subscription);
    if (!expiring && (subscription->cursor || !self->is_on)) return BROKER_DISPATCH_SEND;
    uint64_t deadline_ms = self->is_on ? expiry_deadline(facts) : EXPIRY_NEVER;
    if (expiring) return expiring_filter_entry(expiring, entry, facts, deadline_ms);
    if (deadline_ms == EXPIRY_NEVER) return BROKER_DISPATCH_SEND;
    // A reader has a consumer. A fetch has none, and no subscription that could keep feature state.
    if (subscription->consumer_count)
        return expiring_filter_entry(expiring_new(subscription), entry, facts, deadline_ms);
    bool is_late = deadline_ms <= broker_stats_now_ms(subscription->topic->topics);
    return is_late ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
}

static bool is_entry_withheld(struct broker_feature *feature,
                              const struct broker_subscription *subscription, uint64_t ordinal,
                              const struct broker_batch_acks **left) {
    const struct expiring *expiring = expiring_of(subscription);
    (void)feature, (void)left;
    return expiring && queue_dead_letters_have(expiring->letters, ordinal);
}

static void on_dispatch_wake(struct broker_feature *feature) {
    for (const struct broker_subscription *each = feature->topic->subscriptions; each;
         each = each->hh.next) {
        const struct expiring *expiring = expiring_of(each);
        if (expiring && expiring->sweeper) queue_sweeper_wake(expiring->sweeper);
    }
}

// REPORTING

static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    const struct expiring *expiring = expiring_of(subscription);
    (void)feature;
    return expiring && queue_dead_letters_get_blocked_reason(expiring->letters, why);
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    if (!subscription)
        return broker_stat_add(stats, BROKER_STAT_WRONG_TTL,
                               rt_container_of(feature, const struct expiry, feature)->wrong);
    const struct expiring *expiring = expiring_of(subscription);
    if (!expiring) return;
    broker_stat_add(stats, BROKER_STAT_EXPIRED, expiring->expired);
    if (expiring->makes_letters || expiring->letters)
        queue_dead_letters_stats(expiring->letters, stats);
}

const struct broker_feature_kind broker_feature_expiry = {
    .name = "expiry",
    .on_settings_change = on_settings_change,
    .on_subscription_open = on_subscription_open,
    .before_subscription_close = before_subscription_close,
    .on_cursor_reset = on_cursor_reset,
    .filter_entry = filter_entry,
    .filters_compacted = true,
    .destroy = destroy,
    .before_append = before_append,
    .on_dispatch_wake = on_dispatch_wake,
    .is_entry_withheld = is_entry_withheld,
    .is_chunk_needed = expiring_keeps_chunk,
    .get_blocked_reason = get_blocked_reason,
    .add_stats = add_stats,
};
