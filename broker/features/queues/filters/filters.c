// The feature `filters`: the state of subscriptions with filters, and its hooks.
#include "broker/features/queues/filters/filters.h"

#include "broker/features/queues/filters/changes.h"
#include "broker/features/queues/filters/deliveries.h"
#include "broker/features/queues/filters/groups.h"
#include "broker/features/queues/filters/selection.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/names/internal_clients.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"

enum { GROUPS_MAX = 1000 };  // each entry may be judged by all of them

static struct filter_topic *topic_of(const struct broker_feature *feature) {
    return rt_container_of(feature, struct filter_topic, feature);
}

static struct filter_subscription *subscription_at(struct rt_list *node) {
    return rt_container_of(node, struct filter_subscription, link);
}

// STATE

static bool should_sweeper_remove(struct queue_sweeper_owner *owner,
                                  const struct managed_entry *entry,
                                  const struct broker_entry_facts *facts) {
    return filter_entry_is_rejected(rt_container_of(owner, struct filter_subscription, sweeping),
                                    entry, facts);
}

static struct filter_topic *topic_get_or_create(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_filters);
    if (feature) return topic_of(feature);
    struct filter_topic *self = RT_NEW(struct filter_topic);
    rt_list_init(&self->subscriptions);
    broker_feature_add(topic, &self->feature, &broker_feature_filters);
    return self;
}

static struct filter_subscription *subscription_new(struct broker_subscription *subscription) {
    struct filter_subscription *self = RT_NEW(struct filter_subscription);
    self->subscription = subscription;
    self->topic = topic_get_or_create(subscription->topic);
    self->sweeping = (struct queue_sweeper_owner){.kind = &broker_feature_filters,
                                                  .removes = should_sweeper_remove};
    self->forgotten_last = subscription->inherited_last;
    rt_list_push_back(&self->topic->subscriptions, &self->link);
    broker_note_add(&subscription->notes, &self->note, &broker_feature_filters);
    subscription->is_filtered = true;
    rt_list_each (node, &subscription->consumers)
        filter_member_add(self, rt_container_of(node, struct broker_consumer, link));
    return self;
}

static void sweeper_close(struct filter_subscription *self) {
    queue_sweeper_close(self->sweeper);
    self->sweeper = NULL;
}

static void before_subscription_close(struct broker_subscription *subscription, bool) {
    struct filter_subscription *self = filter_subscription_of(subscription);
    if (!self) return;
    sweeper_close(self);
    filter_change_abandon(self);
    filter_deliveries_free(self);
    filter_seek_forget(self);
    filter_judge_fini(&self->own);
    broker_ordinal_set_clear(&self->kept);
    rt_list_remove(&self->link);
    broker_note_remove(&subscription->notes, &self->note);
    subscription->is_filtered = false;
    rt_free(self);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    (void)deletes;
    rt_list_each (node, &topic_of(feature)->subscriptions) sweeper_close(subscription_at(node));
}

static void destroy(struct broker_feature *feature) {
    rt_free(topic_of(feature));
}

// THE FILTER OF A SUBSCRIPTION

static struct filter_request request_parse(const struct proto_ml_property *pairs, size_t count,
                                           struct rt_buf *identity) {
    struct filter_request request = {0};
    for (size_t i = 0; i < count; i++) filter_request_add(&request, pairs[i].key, pairs[i].value);
    request.connection = RT_BYTES(NULL, 0);
    filter_request_write_identity(&request, identity);
    return request;
}

static bool has_filter(const struct broker_subscription *subscription, struct rt_bytes identity) {
    if (!subscription->is_filtered) return !identity.size;
    return rt_bytes_equal(identity,
                          rt_buf_bytes(&filter_subscription_of(subscription)->own.identity));
}

// Replaces the subscription's filter. Disconnects the consumers, so that they drop what they have
// prefetched. A stored filter may be invalid if another program has written it.
static void filter_change(struct broker_subscription *subscription,
                          const struct filter_request *request, struct rt_bytes identity) {
    struct filter_subscription *self = filter_subscription_of(subscription);
    struct rt_why why = {{0}};
    if (!self) self = subscription_new(subscription);
    broker_subscription_disconnect(subscription);
    sweeper_close(self);
    filter_seek_forget(self);
    filter_judge_fini(&self->own);
    rt_buf_append(&self->own.identity, identity);
    self->changes++;
    if (subscription->cursor) filter_change_record(self);
    self->is_broken = filter_init(&self->own.filter, request, &why) != RT_OK;
    if (self->is_broken)
        rt_log_error("broker",
                     "a stored filter is wrong, so consumers are refused topic=%s subscription=%s "
                     "why=%s",
                     subscription->topic->full, subscription->name, why.text);
    else if (identity.size && subscription->cursor)
        self->sweeper = queue_sweeper_new(subscription, &self->sweeping);
}

static void subscription_configure(struct broker_subscription *subscription) {
    struct rt_buf identity = {0};
    size_t count = 0;
    if (!subscription->cursor || subscription->is_system || subscription->is_mirror ||
        broker_label_is_own(rt_bytes_of(subscription->name)) ||
        broker_subscription_is_queue(subscription))
        return;
    const struct proto_ml_property *pairs = managed_cursor_properties(subscription->cursor, &count);
    const struct filter_request request = request_parse(pairs, count, &identity);
    if (!has_filter(subscription, rt_buf_bytes(&identity)) ||
        (!subscription->is_filtered && filter_change_has_lasting_effect(subscription)))
        filter_change(subscription, &request, rt_buf_bytes(&identity));
    rt_buf_fini(&identity);
}

static void on_settings_change(struct broker_topic *topic) {
    struct broker_subscription *subscription, *next;
    if (topic->state == BROKER_TOPIC_CLOSING) return;
    HASH_ITER (hh, topic->subscriptions, subscription, next) subscription_configure(subscription);
}

bool broker_filters_agree(struct broker_subscription *subscription,
                          const struct proto_ml_property *pairs, size_t count) {
    struct rt_buf identity = {0};
    const struct filter_request request = request_parse(pairs, count, &identity);
    if (identity.size && !subscription->cursor && !subscription->consumer_count &&
        has_filter(subscription, RT_BYTES(NULL, 0)))
        filter_change(subscription, &request, rt_buf_bytes(&identity));
    bool agrees = !identity.size || has_filter(subscription, rt_buf_bytes(&identity));
    rt_buf_fini(&identity);
    return agrees;
}

static void on_cursor_reset(struct broker_subscription *subscription) {
    struct filter_subscription *self = filter_subscription_of(subscription);
    if (!self) return;
    filter_deliveries_rewind(self);
    if (self->sweeper) queue_sweeper_rewind(self->sweeper);
}

static void on_dispatch_wake(struct broker_feature *feature) {
    rt_list_each (node, &topic_of(feature)->subscriptions) {
        struct queue_sweeper *sweeper = subscription_at(node)->sweeper;
        if (sweeper) queue_sweeper_wake(sweeper);
    }
}

// CONSUMERS

static struct filter_request consumer_request_parse(const struct proto_pulsar_property *pairs,
                                                    size_t count) {
    struct filter_request request = {0};
    for (size_t i = 0; i < count; i++) filter_request_add(&request, pairs[i].key, pairs[i].value);
    return request;
}

bool broker_filters_are_requested(const struct proto_pulsar_property *pairs, size_t count) {
    const struct filter_request request = consumer_request_parse(pairs, count);
    return request.texts[FILTER_TAGS].size || request.texts[FILTER_SQL].size ||
           request.texts[FILTER_JMS].size;
}

rt_err broker_filters_check_consumer(const struct proto_pulsar_property *pairs, size_t count,
                                     enum broker_subscription_type type, struct rt_why *why) {
    const struct filter_request request = consumer_request_parse(pairs, count);
    struct filter filter;
    enum filter_unmatched unmatched = filter_request_unmatched(&request);
    if (unmatched == FILTER_UNMATCHED_WRONG)
        return rt_why_set(why, RT_EINVAL, "queue.unmatched: must be keep or drop");
    if (request.indexes.size && !filter_request_keeps_indexes(&request))
        return rt_why_set(why, RT_EINVAL, "queue.indexes: must be stored");
    if (unmatched == FILTER_UNMATCHED_KEEP && type != BROKER_SUB_SHARED &&
        type != BROKER_SUB_KEY_SHARED)
        return rt_why_set(why, RT_EINVAL,
                          "Only Shared and Key_Shared subscriptions can keep unmatched messages");
    rt_err err = filter_init(&filter, &request, why);
    filter_fini(&filter);
    return err;
}

// Returns why a consumer with this filter is refused, or NULL.
static const char *refusal_reason(const struct broker_subscription *subscription,
                                  enum broker_subscription_type type, struct rt_bytes identity) {
    const struct filter_subscription *self = filter_subscription_of(subscription);
    if (self && self->is_broken)
        return "The stored filter of the subscription is wrong: correct its properties";
    if (identity.size && subscription->is_system) return "The compactor cannot have a filter";
    bool is_new = self ? !filter_group_find(self, identity) : identity.size > 0;
    if (!is_new || !subscription->consumer_count || type != subscription->type) return NULL;
    if (type == BROKER_SUB_FAILOVER || type == BROKER_SUB_KEY_SHARED)
        return "Only consumers of a Shared subscription can have different filters";
    if (self && HASH_COUNT(self->groups) >= GROUPS_MAX)
        return "The consumers of a subscription can have at most 1000 different filters";
    return NULL;
}

static bool reject_consumer(const struct broker_subscription *subscription,
                            const struct broker_consumer *consumer,
                            enum broker_subscription_type type, struct broker_refusal *refusal) {
    struct rt_buf identity = {0};
    (void)filter_consumer_request(consumer, type, &identity);
    const char *why = refusal_reason(subscription, type, rt_buf_bytes(&identity));
    rt_buf_fini(&identity);
    if (why) *refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, why};
    return why != NULL;
}

static void on_consumer_added(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    struct rt_buf identity = {0};
    if (subscription->is_filtered)
        return filter_member_add(filter_subscription_of(subscription), consumer);
    (void)filter_consumer_request(consumer, subscription->type, &identity);
    if (identity.size) (void)subscription_new(subscription);
    rt_buf_fini(&identity);
}

static void before_consumer_remove(struct broker_feature *feature,
                                   struct broker_consumer *consumer) {
    struct filter_subscription *self = filter_subscription_of(consumer->subscription);
    (void)feature;
    if (self) filter_member_remove(self, consumer);
}

// DISPATCH

static bool is_dispatch_paused(const struct broker_feature *feature,
                               const struct broker_subscription *subscription) {
    (void)feature;
    return subscription->is_filtered && filter_subscription_of(subscription)->storing;
}

// Skips entries that the subscription's filter rejects. Doing so here means that they need no
// permits and later features never see them.
static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    if (!subscription->is_filtered) return BROKER_DISPATCH_SEND;
    struct filter_subscription *self = filter_subscription_of(subscription);
    if (!self->own.identity.size) return BROKER_DISPATCH_SEND;
    if (filter_has_to_yield(self, entry)) return BROKER_DISPATCH_WAIT;
    return filter_entry_is_rejected(self, entry, facts) ? BROKER_DISPATCH_SKIP
                                                        : BROKER_DISPATCH_SEND;
}

static enum broker_dispatch_decision select_consumer(struct broker_feature *feature,
                                                     struct broker_subscription *subscription,
                                                     const struct broker_delivery *delivery,
                                                     struct broker_consumer **consumer) {
    (void)feature;
    return filter_entry_accept(filter_subscription_of(subscription), delivery, consumer);
}

static void before_send(struct broker_feature *, struct broker_consumer *consumer,
                        struct broker_delivery *delivery) {
    if (!consumer->subscription->is_filtered) return;
    delivery->rest = filter_entry_cut(filter_subscription_of(consumer->subscription),
                                      filter_member_of(consumer), delivery);
}

// Entries that were kept for a group are offered once nothing else waits for redelivery.
static void before_shared_read(struct broker_feature *, struct broker_subscription *subscription) {
    if (subscription->is_filtered && !broker_ordinal_set_next(&subscription->again, 1))
        filter_kept_entries_requeue(filter_subscription_of(subscription));
}

// REPORTING

static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    struct filter_subscription *self = filter_subscription_of(subscription);
    (void)feature;
    if (!self) return false;
    const struct filter_kept_counts kept = filter_kept_entries_count(self);
    if (!kept.unmatched && !kept.waiting) return false;
    *why = (struct broker_blocked_reason){.block = kept.unmatched ? BROKER_BLOCK_UNMATCHED
                                                                  : BROKER_BLOCK_MATCHED,
                                          .count = kept.unmatched ? kept.unmatched : kept.waiting};
    return true;
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    if (!subscription)
        return broker_stat_add(stats, BROKER_STAT_OPAQUE, topic_of(feature)->opaque_entries);
    struct filter_subscription *self = filter_subscription_of(subscription);
    if (!self) return;
    const struct filter_counts *counts = &self->counts;
    broker_stat_add(stats, BROKER_STAT_FILTER_PROCESSED,
                    counts->accepted + counts->rejected + counts->rescheduled);
    broker_stat_add(stats, BROKER_STAT_FILTER_ACCEPTED, counts->accepted);
    broker_stat_add(stats, BROKER_STAT_FILTER_REJECTED, counts->rejected);
    broker_stat_add(stats, BROKER_STAT_FILTER_RESCHEDULED, counts->rescheduled);
    broker_stat_add(stats, BROKER_STAT_FILTER_UNEXAMINED,
                    self->sweeper ? queue_sweeper_unexamined(self->sweeper) : 0);
    broker_stat_add(stats, BROKER_STAT_FILTER_UNMATCHED, filter_kept_entries_count(self).unmatched);
}

const struct broker_feature_kind broker_feature_filters = {
    .name = "filters",
    .on_settings_change = on_settings_change,
    .on_cursor_reset = on_cursor_reset,
    .reject_consumer = reject_consumer,
    .on_consumer_added = on_consumer_added,
    .filter_entry = filter_entry,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .is_dispatch_paused = is_dispatch_paused,
    .on_dispatch_wake = on_dispatch_wake,
    .select_consumer = select_consumer,
    .before_send = before_send,
    .before_consumer_remove = before_consumer_remove,
    .before_subscription_close = before_subscription_close,
    .before_shared_read = before_shared_read,
    .get_blocked_reason = get_blocked_reason,
    .add_stats = add_stats};
