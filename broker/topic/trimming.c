#include "broker/topic/trimming.h"

#include "broker/names/former_standby.h"
#include "broker/names/internal_clients.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/events.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/mirror.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/taken_range.h"
#include "broker/topic/topic.h"
#include "broker/topic/unclaimed.h"
#include "runtime/log.h"

// TRIMMING: deletes ledgers that all durable cursors have acknowledged, as far as retention
// permits: first at the front of the log, then those after entries that are still needed
// (thinning).

struct trimming {
    struct broker_trimming front;
    struct managed_thinning thinning;  // follows, unless its `last` is 0
};

static void trimming_end(struct trimming *trimming, rt_err err) {
    struct broker_topic *topic = trimming->front.topic;
    topic->trimming = NULL;
    topic->topics->upkeep_count--;
    rt_free(trimming);
    if (err)
        rt_log_warn("broker", "trimming failed topic=%s err=%s", topic->full, rt_err_name(err));
    else if (topic->state == BROKER_TOPIC_READY)
        broker_topic_trimmed(topic);
    broker_topic_free_if_idle(topic);
}

static void on_middle_ledgers_dropped(struct managed_op *op, rt_err err) {
    trimming_end(rt_container_of(op, struct trimming, thinning.op), err);
}

static void on_log_front_trimmed(struct managed_op *op, rt_err err) {
    struct trimming *trimming = rt_container_of(op, struct trimming, front.op);
    struct broker_topic *topic = trimming->front.topic;
    if (err || !trimming->thinning.last || topic->state != BROKER_TOPIC_READY)
        return trimming_end(trimming, err);
    broker_topic_trimmed(topic);
    managed_ledger_thin(topic->log, &trimming->thinning, on_middle_ledgers_dropped);
}

// Whether ledgers in the middle of the log may be deleted. Offsets, replicated subscriptions and
// readers of system topics need a log without gaps.
static bool can_drop_middle_ledgers(const struct broker_topic *topic) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (topic->cursors && broker_subscription_is_replicated(at)) return false;
    }
    return topic->state == BROKER_TOPIC_READY && !broker_topic_is_system(topic) &&
           !managed_ledger_is_shadow(topic->log) && !broker_topic_is_read_by_offset(topic);
}

// Returns the lowest mark-delete position of these durable subscriptions, or `done` if that is
// lower.
static uint64_t lowest_mark_delete(const struct broker_subscription *subscription, bool is_system,
                                   uint64_t done) {
    for (; subscription; subscription = subscription->hh.next) {
        if (!subscription->cursor || (subscription->is_system && !is_system)) continue;
        uint64_t own = broker_subscription_acks(subscription)->done;
        if (own < done && !broker_subscription_is_display_only(subscription)) done = own;
    }
    return done;
}

static bool is_ledger_acknowledged(const struct broker_topic *topic,
                                   const struct broker_ledger_span *span) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (at->cursor && !broker_subscription_is_display_only(at) &&
            broker_acks_next_open(broker_subscription_acks(at), span->before + 1) <=
                span->before + span->entries)
            return false;
    }
    return lowest_mark_delete(topic->cursors, true, UINT64_MAX) >= span->before + span->entries &&
           broker_topic_next_unclaimed(topic, span->before) > span->before + span->entries;
}

static bool is_middle_ledger_droppable(struct managed_thinning *thinning,
                                       const struct broker_ledger_span *span) {
    const struct broker_topic *topic =
        rt_container_of(thinning, struct trimming, thinning)->front.topic;
    return can_drop_middle_ledgers(topic) && is_ledger_acknowledged(topic, span);
}

// Returns the end of the last ledger after `consumed` that thinning could drop; 0: there is none.
static uint64_t last_droppable_ledger_end(const struct broker_topic *topic, uint64_t consumed) {
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    if (!can_drop_middle_ledgers(topic)) return 0;
    for (size_t count = info->ledger_count; count > MANAGED_UNTHINNED_LEDGERS; count--) {
        const struct broker_ledger_span *span =
            broker_ledger_list_find(managed_ledger_spans(topic->log),
                                    info->ledgers[count - MANAGED_UNTHINNED_LEDGERS - 1].ledger);
        if (!span || span->before <= consumed) break;
        if (is_ledger_acknowledged(topic, span)) return span->before + span->entries;
    }
    return 0;
}

uint64_t broker_topic_slowest_durable(const struct broker_topic *topic) {
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    return lowest_mark_delete(topic->cursors, true,
                              lowest_mark_delete(topic->subscriptions, false, last));
}

uint64_t broker_topic_trimmable(const struct broker_topic *topic) {
    uint64_t done =
        lowest_mark_delete(topic->subscriptions, true, broker_topic_slowest_durable(topic));
    const uint64_t claimed = broker_topic_next_unclaimed(topic, 0) - 1;
    return lowest_mark_delete(topic->cursors, true, claimed < done ? claimed : done);
}

uint64_t broker_topic_last_discarded(const struct broker_topic *topic) {
    uint64_t last = 0;
    for (const struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        uint64_t own = feature->kind->last_discardable_entry
                           ? feature->kind->last_discardable_entry(feature)
                           : 0;
        if (own > last) last = own;
    }
    return last;
}

void broker_topic_trim(struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || topic->trimming) return;
    if (!managed_ledger_info(topic->log)->ledger_count &&
        (managed_ledger_is_shadow(topic->log) || !managed_ledger_directory(topic->log)->count))
        return;
    uint64_t consumed = broker_topic_trimmable(topic),
             thinnable = last_droppable_ledger_end(topic, consumed);
    uint64_t last = thinnable ? thinnable : consumed;
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->limit_trim && !feature->kind->limit_trim(feature, &last)) return;
    }
    struct trimming *trimming = RT_NEW(struct trimming);
    *trimming = (struct trimming){.front.topic = topic,
                                  .thinning = {.last = last > consumed ? last : 0,
                                               .is_consumed = is_middle_ledger_droppable}};
    topic->trimming = &trimming->front;
    topic->topics->upkeep_count++;
    broker_topic_log_rules_apply(topic);
    managed_ledger_discard(topic->log, &topic->trimming->op, last < consumed ? last : consumed,
                           broker_topic_last_discarded(topic), on_log_front_trimmed);
}

// TRUNCATION removes the entries that exist when it begins. First the topic's features save any
// state that the next owner would have rebuilt from those entries.

struct truncation {
    struct managed_op op;
    struct broker_topic *topic;
    struct broker_ending *ending;
    struct broker_feature *next;  // the feature that is asked next
    uint64_t last;             // the last entry to remove
};

static void on_truncated(struct managed_op *op, rt_err err) {
    struct truncation *truncation = rt_container_of(op, struct truncation, op);
    struct broker_topic *topic = truncation->topic;
    struct broker_ending *ending = truncation->ending;
    rt_free(truncation);
    if (!err && topic->state == BROKER_TOPIC_READY) broker_topic_trimmed(topic);
    ending->done(ending, err);
    broker_topic_drop(topic);
}

// Asks one feature after the other to store what it needs, then truncates.
static void on_feature_state_saved(struct managed_op *op, rt_err err) {
    struct truncation *truncation = rt_container_of(op, struct truncation, op);
    struct broker_topic *topic = truncation->topic;
    while (!err && topic->state == BROKER_TOPIC_READY && truncation->next) {
        struct broker_feature *feature = truncation->next;
        truncation->next = feature->next;
        if (feature->kind->save_before_truncate &&
            feature->kind->save_before_truncate(feature, op, on_feature_state_saved))
            return;
    }
    if (!err && topic->state != BROKER_TOPIC_READY) err = RT_EAGAIN;
    if (err) return on_truncated(op, err);
    managed_ledger_truncate(topic->log, op,
                            lowest_mark_delete(topic->subscriptions, true, truncation->last),
                            on_truncated);
}

void broker_topic_truncate(struct broker_topic *topic, struct broker_ending *ending) {
    struct truncation *truncation = RT_NEW(struct truncation);
    struct broker_subscription *subscription = topic->subscriptions;
    *truncation =
        (struct truncation){.topic = topic,
                            .ending = ending,
                            .last = broker_ledger_list_last(managed_ledger_spans(topic->log))};
    broker_topic_hold(topic);
    for (; subscription; subscription = subscription->hh.next)
        (void)broker_subscription_skip(subscription, UINT64_MAX);
    for (subscription = topic->cursors; subscription; subscription = subscription->hh.next)
        (void)broker_subscription_pass(subscription, UINT64_MAX);
    truncation->next = topic->features;
    on_feature_state_saved(&truncation->op, RT_OK);
}

uint64_t broker_topic_slowest(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    uint64_t done = broker_topic_slowest_durable(topic);
    for (; subscription; subscription = subscription->hh.next) {
        uint64_t own = broker_subscription_acks(subscription)->done;
        if (!subscription->is_system && own < done &&
            !broker_subscription_is_display_only(subscription))
            done = own;
    }
    return done;
}

// ENTRIES THAT WERE TAKEN FROM A REPLICATOR (taken_range.h)

struct bound {
    const char *ledger, *entry;
};
static const struct bound lower = {"geminga.taken.before.ledger", "geminga.taken.before.entry"};
static const struct bound upper = {"geminga.taken.last.ledger", "geminga.taken.last.entry"};

static uint64_t taken_range_bound_load(const struct broker_subscription *cursor,
                                       const struct bound *bound) {
    struct proto_ml_position position = {-1, -1};
    (void)managed_cursor_number(cursor->cursor, bound->ledger, &position.ledger);
    (void)managed_cursor_number(cursor->cursor, bound->entry, &position.entry);
    return broker_ordinal_upto(managed_ledger_spans(cursor->topic->log), position);
}

static void taken_range_bound_store(const struct broker_subscription *cursor,
                                    const struct bound *bound, uint64_t ordinal) {
    const struct proto_ml_position position =
        broker_position_of(managed_ledger_spans(cursor->topic->log), ordinal);
    managed_cursor_set_number(cursor->cursor, bound->ledger, &position.ledger);
    managed_cursor_set_number(cursor->cursor, bound->entry, &position.entry);
}

struct broker_taken broker_taken_load(const struct broker_subscription *cursor) {
    return (struct broker_taken){taken_range_bound_load(cursor, &lower),
                                 taken_range_bound_load(cursor, &upper)};
}

static bool is_replicator_cursor(const struct broker_subscription *cursor) {
    return cursor->cursor &&
           broker_topic_subscription(cursor->topic, rt_bytes_of(cursor->name)) != cursor;
}

void broker_taken_widen(const struct broker_subscription *cursor, struct broker_taken added) {
    if (added.last <= added.before || !is_replicator_cursor(cursor)) return;
    const struct broker_taken range = broker_taken_load(cursor);
    const bool is_empty = range.last <= range.before;
    if (is_empty || added.before < range.before)
        taken_range_bound_store(cursor, &lower, added.before);
    if (is_empty || added.last > range.last) taken_range_bound_store(cursor, &upper, added.last);
}

void broker_taken_add(const struct broker_subscription *cursor, uint64_t before) {
    broker_taken_widen(cursor,
                       (struct broker_taken){before, broker_subscription_acks(cursor)->done});
}

void broker_taken_cut(const struct broker_subscription *cursor, uint64_t ordinal) {
    if (ordinal < taken_range_bound_load(cursor, &upper))
        taken_range_bound_store(cursor, &upper, ordinal);
}

// EXPIRY

void broker_subscription_expire(struct broker_subscription *subscription, uint64_t from,
                                uint64_t ordinal) {
    uint64_t done = broker_subscription_acks(subscription)->done;
    const struct rt_bytes name = rt_bytes_of(subscription->name);
    if (done < from || broker_subscription_is_display_only(subscription) ||
        broker_label_is_hold(name))
        return;
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_EXPIRED, done + 1, ordinal,
                    .subscription = subscription);
    uint64_t skipped = broker_subscription_pass(subscription, ordinal);
    if (skipped) broker_stats_expired(subscription, skipped);
    const struct broker_taken passed = {done, broker_subscription_acks(subscription)->done};
    if (skipped) broker_taken_widen(subscription, passed);
    if (skipped && (broker_label_is_own(name) || broker_subscription_feeds_queue(subscription)))
        rt_log_warn("broker", "a backlog has expired topic=%s entries=%llu subscription=%s",
                    subscription->topic->full, (unsigned long long)skipped, subscription->name);
}

static bool ignores_ttl(const struct broker_subscription *subscription) {
    return broker_subscription_feeds_queue(subscription) ||
           rt_bytes_equal(rt_bytes_of(subscription->name),
                          RT_BYTES_LITERAL(BROKER_UNSENT_SUBSCRIPTION));
}

static void all_subscriptions_expire(struct broker_topic *topic, uint64_t from, uint64_t ordinal,
                                     bool is_by_ttl) {
    struct broker_subscription *subscription = topic->subscriptions;
    for (; subscription; subscription = subscription->hh.next) {
        if (is_by_ttl && ignores_ttl(subscription)) continue;
        if (subscription->cursor && !subscription->is_system)
            broker_subscription_expire(subscription, from, ordinal);
    }
    for (subscription = topic->cursors; subscription; subscription = subscription->hh.next)
        broker_subscription_expire(subscription, from, ordinal);
}

void broker_topic_expire(struct broker_topic *topic, uint64_t from, uint64_t ordinal) {
    all_subscriptions_expire(topic, from, ordinal, false);
}

void broker_topic_expire_by_ttl(struct broker_topic *topic, uint64_t from, uint64_t ordinal) {
    all_subscriptions_expire(topic, from, ordinal, true);
}

uint64_t broker_topic_slowest_with_ttl(const struct broker_topic *topic) {
    uint64_t done = broker_ledger_list_last(managed_ledger_spans(topic->log));
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!at->cursor || at->is_system || ignores_ttl(at)) continue;
        uint64_t own = broker_subscription_acks(at)->done;
        if (own < done && !broker_subscription_is_display_only(at)) done = own;
    }
    return lowest_mark_delete(topic->cursors, true, done);
}
