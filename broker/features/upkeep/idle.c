// Deletion of topics and subscriptions that were not used for a configured time.
#include "broker/names/former_standby.h"
#include "broker/names/internal_clients.h"
#include "broker/names/share_groups.h"
#include "broker/names/staging_topics.h"
#include "broker/features/queues/shared/holders.h"
#include "broker/features/queues/shared/mover.h"
#include "broker/features/upkeep/topic_records.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/properties.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/unclaimed.h"
#include "runtime/log.h"

enum { MINUTE_S = 60 };

struct idle {
    struct broker_feature feature;
    uint64_t since_ns;  // 0: it is in use
    bool is_deleting;
    bool has_records;  // grants or a schema were found; they are sought again after the next load
};

// Whether the topic has no clients and no operation is under way.
static bool is_unused(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    if (broker_topic_is_used(topic) || !rt_list_is_empty(&topic->waiting)) return false;
    for (; subscription; subscription = subscription->hh.next) {
        if (subscription->is_fenced) return false;
    }
    return topic->holds == 0;
}

// Whether geo-replication still has to send entries to another cluster.
static bool is_being_replicated(const struct broker_topic *topic) {
    const struct broker_subscription *cursor = topic->cursors;
    for (; cursor; cursor = cursor->hh.next) {
        if (broker_subscription_backlog(cursor)) return true;
    }
    return false;
}

// Whether the topic may be deleted only when it has no messages and no settings. Staging topics are
// exempt, since users set nothing on them.
static bool is_deletable_only_if_empty(const struct broker_topic *topic) {
    return !topic->settings.deletes_any_idle && !broker_name_is_staging(&topic->name);
}

static bool has_user_properties(const struct broker_topic *topic) {
    json_t *all = broker_topic_own_properties(topic), *value;
    const char *key;
    bool has_one = false;
    json_object_foreach(all, key, value) {
        has_one |= !rt_bytes_starts_with(rt_bytes_of(key), RT_BYTES_LITERAL("geminga.")) &&
                   strcmp(key, "pulsar.topic.epoch") != 0 &&
                   !(topic->settings.adds_indexes && strcmp(key, "index") == 0);
    }
    json_decref(all);
    return has_one;
}

// Whether the topic was auto-created, and has no known messages or settings that a deletion would
// lose. A topic without MANAGED_AUTOMATIC_MARK may be an administrator's.
static bool is_auto_created_and_empty(const struct broker_topic *topic) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_idle);
    if (feature && rt_container_of(feature, struct idle, feature)->has_records) return false;
    if (!topic->name.is_persistent) return !topic->is_explicit;
    return managed_ledger_property(topic->log, MANAGED_AUTOMATIC_MARK).size && !topic->overrides &&
           !managed_ledger_is_terminated(topic->log) &&
           broker_topic_next_unclaimed(topic, 0) == UINT64_MAX && !has_user_properties(topic);
}

// Whether the topic may be deleted once it was unused for long enough.
static bool is_deletable(const struct broker_topic *topic) {
    const struct broker_subscription *subscription = topic->subscriptions;
    if (!topic->settings.deletes_idle || broker_topic_is_system(topic)) return false;
    if (topic->name.is_persistent && topic->settings.retention_ms < 0) return false;
    if (broker_topic_is_read_by_offset(topic)) return false;  // its offsets would begin again
    if (is_being_replicated(topic)) return false;
    if (topic->settings.idle_rule == BROKER_IDLE_NO_SUBSCRIPTIONS)
        return !subscription &&
               (!is_deletable_only_if_empty(topic) || is_auto_created_and_empty(topic));
    for (; subscription; subscription = subscription->hh.next) {
        if (broker_subscription_backlog(subscription) ||
            broker_subscription_feeds_queue(subscription))
            return false;
    }
    return true;
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    if (deletes && rt_container_of(feature, struct idle, feature)->is_deleting)
        broker_topic_records_delete(feature->topic);
}

struct deletion {
    struct broker_ending ending;
    struct broker_topics *topics;
};

static void on_topic_deleted(struct broker_ending *ending, rt_err err) {
    struct deletion *deletion = rt_container_of(ending, struct deletion, ending);
    if (err && err != RT_EAGAIN)
        rt_log_warn("broker", "an unused topic could not be deleted err=%s", rt_err_name(err));
    deletion->topics->upkeep_count--;
    broker_topics_drop(deletion->topics);
    rt_free(deletion);
}

static void topic_delete(struct broker_topic *topic) {
    struct deletion *deletion = RT_NEW(struct deletion);
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_idle);
    rt_container_of(feature, struct idle, feature)->is_deleting = true;
    deletion->ending.done = on_topic_deleted;
    deletion->topics = topic->topics;
    topic->topics->upkeep_count++;
    broker_topics_hold(topic->topics);
    rt_log_info("broker", "deleted, since nobody uses it topic=%s", topic->full);
    broker_topic_discard(topic, &deletion->ending);
}

// Returns true once `is_so` has been true for `seconds`. `since_ns` stores the start of that
// period; it is NULL if `is_so` was never true.
static bool has_been_true_for(bool is_so, uint64_t *since_ns, uint64_t now_ns, uint64_t seconds) {
    if (!since_ns) return false;
    if (!is_so) *since_ns = 0;
    if (is_so && *since_ns == 0) *since_ns = now_ns;
    return is_so && now_ns - *since_ns >= seconds * RT_NS_PER_S;
}

// A reader whose consumer was disconnected, for example by a SEEK, subscribes again at once, and
// finds its position in the non-durable subscription. Clients wait at most a minute between tries.
enum { READER_AWAY_MAX_S = 120 };

// Returns how long the subscription is kept without consumers; 0: for ever.
static uint64_t unused_max_s(const struct broker_subscription *subscription) {
    if (!subscription->cursor) return READER_AWAY_MAX_S;
    if (subscription->is_system || subscription->is_mirror ||
        broker_label_is_own(rt_bytes_of(subscription->name)) ||
        broker_label_is_of_leases(rt_bytes_of(subscription->name)) ||
        broker_subscription_is_queue(subscription) ||
        broker_subscription_feeds_queue(subscription) ||
        broker_subscription_is_replicated(subscription))
        return 0;
    return (uint64_t)subscription->topic->settings.subscription_expiry_min * MINUTE_S;
}

static void subscriptions_expire(struct broker_topic *topic, uint64_t now_ns) {
    struct broker_subscription *subscription, *next;
    HASH_ITER (hh, topic->subscriptions, subscription, next) {
        uint64_t max_s = unused_max_s(subscription);
        bool is_unused = max_s && !subscription->is_fenced && !subscription->consumer_count &&
                         !(subscription->cursor && queue_holder_is_needed(subscription)) &&
                         !rt_bytes_equal(rt_bytes_of(subscription->name),
                                         RT_BYTES_LITERAL(BROKER_UNSENT_SUBSCRIPTION));
        if (!has_been_true_for(is_unused, &subscription->unused_since_ns, now_ns, max_s)) continue;
        rt_log_info("broker", "unused subscription deleted topic=%s subscription=%s", topic->full,
                    subscription->name);
        broker_topic_unsubscribe(subscription, NULL);
    }
}

// Returns a pointer to the time at which the topic became idle, or NULL if it has never been idle.
static uint64_t *idle_since_slot(struct broker_topic *topic, bool is_idle) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_idle);
    if (feature) return &rt_container_of(feature, struct idle, feature)->since_ns;
    if (!is_idle) return NULL;
    struct idle *self = RT_NEW(struct idle);
    broker_feature_add(topic, &self->feature, &broker_feature_idle);
    return &self->since_ns;
}

void broker_idle_reset(struct broker_topic *topic) {
    uint64_t *since_ns = idle_since_slot(topic, false);
    if (since_ns) *since_ns = 0;
}

// Resets the idle time when the mover of delayed messages connects. It does so regularly while it
// has messages for the topic.
static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    if (rt_bytes_starts_with(producer->name,
                             RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX QUEUE_MOVER_OF_DELAYS ".")))
        broker_idle_reset(topic);
}

static void destroy(struct broker_feature *feature) {
    rt_free(rt_container_of(feature, struct idle, feature));
}

// Messages of a topic without subscriptions are kept for the retention time, and so is the topic.
static uint64_t idle_max_s(const struct broker_topic *topic) {
    int64_t retention_ms = topic->name.is_persistent ? topic->settings.retention_ms : 0;
    uint64_t retention_s = retention_ms > 0 ? (uint64_t)retention_ms / 1000 : 0;
    return retention_s > topic->settings.idle_s ? retention_s : topic->settings.idle_s;
}

static bool is_deletion_due(struct broker_topic *topic) {
    bool is_idle = is_unused(topic) && is_deletable(topic);
    return has_been_true_for(is_idle, idle_since_slot(topic, is_idle), rt_loop_now(topic->loop),
                             idle_max_s(topic));
}

// After an error the next round searches again.
static void on_records_searched(struct broker_topic *topic, rt_err err) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_idle);
    rt_container_of(feature, struct idle, feature)->has_records = err == RT_OK;
    if (err == RT_ENOTFOUND && is_deletion_due(topic)) topic_delete(topic);
}

void broker_idle_check(struct broker_topic *topic) {
    if (!is_deletion_due(topic)) return subscriptions_expire(topic, rt_loop_now(topic->loop));
    if (!is_deletable_only_if_empty(topic)) return topic_delete(topic);
    broker_topic_records_find(topic, on_records_searched);
}

const struct broker_feature_kind broker_feature_idle = {
    .name = "idle",
    .before_producer_add = before_producer_add,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
};
