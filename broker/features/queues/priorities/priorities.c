// The feature `priorities`.
#include "broker/features/queues/priorities/priorities.h"

#include <stdio.h>

#include "broker/features/features.h"
#include "broker/features/queues/priorities/ranking.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/queue_values.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/storage/log/absence.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"

enum { JMS_HIGHEST = 9, JMS_DEFAULT = 4, DETAIL_SIZE = 80 };

struct priorities {
    struct broker_feature feature;
    bool is_on;
    struct priority_index index;
    char detail[DETAIL_SIZE];  // of the latest explanation
};

static struct priorities *self_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct priorities, feature);
}

// Returns NULL unless the topic has priorities now.
static struct priorities *priorities_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_priorities);
    return feature && self_of(feature)->is_on ? self_of(feature) : NULL;
}

// SUBSCRIPTIONS

static struct priority_ranking *ranking_of(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_priorities);
    return note ? rt_container_of(note, struct priority_ranking, note) : NULL;
}

static void fairness_read(struct priority_ranking *ranking,
                          const struct broker_subscription *subscription) {
    uint32_t fairness = (uint32_t)broker_queue_number(subscription->topic, subscription,
                                                      BROKER_QUEUE_PRIORITY_FAIRNESS, 0);
    if (fairness == ranking->fairness) return;
    ranking->fairness = fairness;
    ranking->credit = 0;
}

uint32_t broker_priorities_fairness(const struct broker_subscription *subscription) {
    const struct priority_ranking *ranking = ranking_of(subscription);
    return ranking ? ranking->fairness : 0;
}

static void before_shared_read(struct broker_feature *feature,
                               struct broker_subscription *subscription) {
    if (subscription->type != BROKER_SUB_SHARED) return;
    struct priority_ranking *ranking = ranking_of(subscription);
    if (!self_of(feature)->is_on || subscription->is_system || subscription->is_mirror) return;
    if (!ranking) {
        ranking = RT_NEW(struct priority_ranking);
        broker_note_add(&subscription->notes, &ranking->note, &broker_feature_priorities);
        fairness_read(ranking, subscription);
        subscription->is_ranked = true;
    }
    priority_ranking_choose(ranking, &self_of(feature)->index, subscription);
}

static void before_send(struct broker_feature *, struct broker_consumer *consumer,
                        struct broker_delivery *delivery) {
    struct priority_ranking *ranking = ranking_of(consumer->subscription);
    if (ranking) priority_ranking_count_sent(ranking, delivery->entry->ordinal);
}

static void ranking_free(struct broker_subscription *subscription) {
    struct priority_ranking *ranking = ranking_of(subscription);
    if (!ranking) return;
    broker_note_remove(&subscription->notes, &ranking->note);
    subscription->is_ranked = false;
    priority_ranking_fini(ranking);
    rt_free(ranking);
}

static void before_subscription_close(struct broker_subscription *subscription, bool) {
    ranking_free(subscription);
}

// Completes the index, since the subscription may have entries whose labels are not known.
static void index_scan_schedule(struct broker_subscription *subscription) {
    struct priorities *self = priorities_of(subscription->topic);
    if (self) priority_index_schedule_scan(&self->index);
}

// SETTINGS

static bool uses_priorities(const struct broker_topic *topic) {
    return broker_queue_text(topic, NULL, BROKER_QUEUE_PRIORITY_MAX).size ||
           broker_queue_text(topic, NULL, BROKER_QUEUE_PRIORITY_DEFAULT).size ||
           broker_queue_text(topic, NULL, BROKER_QUEUE_PRIORITY_FAIRNESS).size;
}

static uint64_t max_priority_read(const struct broker_topic *topic) {
    uint64_t highest = broker_queue_number(topic, NULL, BROKER_QUEUE_PRIORITY_MAX, JMS_HIGHEST);
    uint64_t wide = 0;
    if (highest == PRIORITY_MAX && broker_topic_is_queue(topic) &&
        broker_queue_number_parse(
            managed_ledger_property(topic->log, BROKER_WIDE_PRIORITY_PROPERTY), &wide) &&
        wide > PRIORITY_MAX && wide <= PRIORITY_WIDE_MAX)
        return wide;
    return highest;
}

static struct priority_scale scale_read(const struct broker_topic *topic) {
    uint64_t highest = max_priority_read(topic);
    uint64_t unnamed = broker_queue_number(topic, NULL, BROKER_QUEUE_PRIORITY_DEFAULT,
                                           highest / 2 < JMS_DEFAULT ? highest / 2 : JMS_DEFAULT);
    return (struct priority_scale){(uint8_t)highest,
                                   (uint8_t)(unnamed < highest ? unnamed : highest)};
}

static void priorities_enable(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_priorities);
    struct priorities *self = feature ? self_of(feature) : RT_NEW(struct priorities);
    struct broker_subscription *subscription = topic->subscriptions;
    if (!feature) {
        broker_feature_add(topic, &self->feature, &broker_feature_priorities);
        priority_index_init(&self->index, topic);
    }
    self->index.scale = scale_read(topic);
    if (!self->is_on) priority_index_open(&self->index);
    self->is_on = true;
    for (; subscription; subscription = subscription->hh.next) {
        if (ranking_of(subscription)) fairness_read(ranking_of(subscription), subscription);
    }
}

// Switches priorities off, and disconnects the consumers of ranked subscriptions. Their
// reconnection restarts dispatch, which only then finds the entries that a ranking had taken over.
static void priorities_disable(struct priorities *self) {
    struct broker_subscription *subscription, *next;
    self->is_on = false;
    priority_index_close(&self->index);
    HASH_ITER (hh, self->feature.topic->subscriptions, subscription, next) {
        bool is_ranked = ranking_of(subscription) && subscription->type == BROKER_SUB_SHARED;
        ranking_free(subscription);
        if (is_ranked) broker_subscription_disconnect(subscription);
    }
}

static void on_settings_change(struct broker_topic *topic) {
    struct priorities *self = priorities_of(topic);
    if (!topic->name.is_persistent || topic->state == BROKER_TOPIC_CLOSING) return;
    if (self && (!uses_priorities(topic) ||
                 self->index.levels.is_wide != priority_scale_is_wide(scale_read(topic))))
        priorities_disable(self);
    if (uses_priorities(topic)) return priorities_enable(topic);
    priority_index_delete(topic);
}

static void on_periodic_check(struct broker_feature *feature) {
    if (!self_of(feature)->is_on) return;
    priority_index_trim(&self_of(feature)->index);
    priority_index_schedule_scan(&self_of(feature)->index);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    (void)deletes;  // side logs are deleted with their topic
    self_of(feature)->is_on = false;
    priority_index_close(&self_of(feature)->index);
}

static void destroy(struct broker_feature *feature) {
    rt_free(self_of(feature));
}

// PUBLISHING

struct publish_note {
    uint16_t label;
    uint16_t width;  // of the index at the time; 0: priorities were off
};

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct priority_index *index = &self_of(feature)->index;
    struct publish_note *note = broker_publish_note(feature, publish);
    uint64_t wrong = index->wrong;
    (void)entry;
    if (!self_of(feature)->is_on) return BROKER_PUBLISH_CONTINUE;
    note->label = (uint16_t)priority_label_of(publish->facts, index->scale, &index->wrong);
    note->width = (uint16_t)priority_levels_width(&index->levels);
    if (!wrong && index->wrong)
        rt_log_warn("broker",
                    "the priority of a message is no number, so it gets the default; later ones "
                    "are only counted topic=%s",
                    feature->topic->full);
    return BROKER_PUBLISH_CONTINUE;
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    const struct publish_note *note = broker_publish_note(feature, publish);
    if (err || !self_of(feature)->is_on) return;
    bool is_known = note->width == priority_levels_width(&self_of(feature)->index.levels);
    priority_index_add(&self_of(feature)->index, publish->add.ordinal,
                       is_known ? note->label : PRIORITY_UNKNOWN, publish->stored.bytes);
}

// REPORTING

bool broker_priorities_backlog(const struct broker_subscription *subscription,
                               struct broker_priority_backlog *backlog) {
    struct priorities *self = priorities_of(subscription->topic);
    uint64_t counts[PRIORITY_WIDE_LABELS];
    if (!self || !priority_applies_to(subscription)) return false;
    priority_index_catch_up(&self->index);
    priority_levels_count(&self->index.levels, broker_subscription_acks(subscription),
                          broker_ledger_list_last(managed_ledger_spans(subscription->topic->log)),
                          counts);
    *backlog = (struct broker_priority_backlog){.highest = self->index.scale.highest,
                                                .unknown = counts[PRIORITY_UNKNOWN]};
    for (unsigned label = 0; label < priority_levels_end(&self->index.levels); label++) {
        if (priority_is_of_message(label))
            backlog->levels[priority_level(self->index.scale, label)] += counts[label];
    }
    return true;
}

bool broker_priority_of(const struct broker_topic *topic, uint64_t ordinal, unsigned *level) {
    const struct priorities *self = priorities_of(topic);
    unsigned label = self ? priority_levels_get(&self->index.levels, ordinal) : PRIORITY_UNKNOWN;
    if (!self || !priority_is_of_message(label)) return false;
    *level = priority_level(self->index.scale, label);
    return true;
}

bool broker_priorities_have_higher(const struct broker_subscription *subscription, unsigned level) {
    const struct priorities *self = priorities_of(subscription->topic);
    const struct priority_ranking *ranking = ranking_of(subscription);
    if (!self || !ranking || level >= self->index.scale.highest) return false;
    if (subscription->again.count > MANAGED_GATHER_MAX)
        return true;  // the ranking files them first
    for (uint64_t at = 0; (at = broker_ordinal_set_next(&subscription->again, at + 1));) {
        if (priority_level(self->index.scale, priority_levels_get(&self->index.levels, at)) > level)
            return true;
    }
    return priority_ranking_has_higher(ranking, &self->index, subscription, level);
}

static enum broker_block unranked_reason(const struct broker_topic *topic, uint64_t oldest) {
    const struct managed_absence *absence = managed_ledger_absence(topic->log);
    if (!absence || absence->ordinal < oldest) return BROKER_BLOCK_UNRANKED;
    return absence->err == RT_ENOTFOUND ? BROKER_BLOCK_LOST : BROKER_BLOCK_ABSENT;
}

// Tells operators if the oldest unacknowledged entry starves, since it retains all later ledgers.
static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    const struct broker_topic *topic = feature->topic;
    struct priorities *self = priorities_of(topic);
    const struct priority_ranking *ranking = ranking_of(subscription);
    uint64_t oldest = broker_subscription_acks(subscription)->done + 1;
    unsigned level = 0;
    if (!self || !ranking || subscription->type != BROKER_SUB_SHARED) return false;
    *why = (struct broker_blocked_reason){.block = unranked_reason(topic, oldest)};
    if (ranking->awaited) return true;
    if (broker_pending_of(subscription, oldest) || !broker_priority_of(topic, oldest, &level) ||
        broker_features_next(subscription, oldest) != oldest ||
        !priority_ranking_has_higher(ranking, &self->index, subscription, level))
        return false;
    struct proto_ml_position position =
        broker_position_of(managed_ledger_spans(topic->log), oldest);
    snprintf(self->detail, sizeof(self->detail), "%lld:%lld with priority %u",
             (long long)position.ledger, (long long)position.entry, level);
    *why = (struct broker_blocked_reason){.block = BROKER_BLOCK_OUTRANKED, .detail = self->detail};
    return true;
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    const struct priorities *self = priorities_of(feature->topic);
    if (!self || subscription) return;
    broker_stat_add(stats, BROKER_STAT_WRONG_PRIORITIES, self->index.wrong);
    broker_stat_add(stats, BROKER_STAT_PRIORITY_READS, self->index.read_entries);
}

const struct broker_feature_kind broker_feature_priorities = {
    .name = "priorities",
    .publish_bytes = sizeof(struct publish_note),
    .on_settings_change = on_settings_change,
    .on_subscription_open = index_scan_schedule,
    .on_cursor_reset = index_scan_schedule,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .check_publish = check_publish,
    .on_append_done = on_append_done,
    .before_send = before_send,
    .before_subscription_close = before_subscription_close,
    .before_shared_read = before_shared_read,
    .get_blocked_reason = get_blocked_reason,
    .add_stats = add_stats,
};
