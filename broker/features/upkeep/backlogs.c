// Time to live and backlog quotas of a topic.
#include <assert.h>

#include "broker/features/replication/positions/group_state.h"
#include "broker/features/upkeep/tenant_storage.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/local_search.h"
#include "broker/topic/mirror.h"
#include "broker/topic/trimming.h"
#include "runtime/log.h"

enum { KEPT_PERCENT = 90 };

struct backlog {
    struct broker_feature feature;
    struct broker_search *search;  // NULL: no search is under way
    bool is_aged;                  // the oldest message in the backlog exceeds the time quota
};

// Returns NULL if the topic's backlog was never searched.
static struct backlog *backlog_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_backlogs);
    return feature ? rt_container_of(feature, struct backlog, feature) : NULL;
}

static struct broker_search *search_new(struct broker_topic *topic) {
    struct backlog *self = backlog_of(topic);
    if (!self) {
        self = RT_NEW(struct backlog);
        broker_feature_add(topic, &self->feature, &broker_feature_backlogs);
    }
    return self->search = RT_NEW(struct broker_search);
}

static void destroy(struct broker_feature *feature) {
    struct backlog *self = rt_container_of(feature, struct backlog, feature);
    assert(!self->search);
    rt_free(self);
}

static bool is_over_time_quota(const struct broker_topic *topic) {
    const struct backlog *self = backlog_of(topic);
    return self && self->is_aged;
}

static void time_quota_flag_clear(const struct broker_topic *topic) {
    struct backlog *self = backlog_of(topic);
    if (self) self->is_aged = false;
}

// QUOTAS

// The backlog begins after the ordinal `done`.
static bool is_over_size_quota(const struct broker_topic *topic, uint64_t done) {
    int64_t max = topic->settings.quota_bytes;
    if (topic->settings.ignores_quotas || broker_topic_is_system(topic)) return false;
    return max >= 0 && managed_ledger_bytes_behind(topic->log, done) > (uint64_t)max;
}

// Returns the start of the backlog whose quota can block incoming replicators. It ignores local
// replicators' cursors, and replicated subscriptions without local consumers. Only other clusters
// can reduce those backlogs, so counting them could deadlock both sides.
static uint64_t local_backlog_start(const struct broker_topic *topic) {
    uint64_t done = broker_ledger_list_last(managed_ledger_spans(topic->log));
    for (const struct broker_subscription *item = topic->subscriptions; item;
         item = item->hh.next) {
        bool follows = topic->settings.replicates && !item->consumer_count &&
                       replication_position_is_replicated(item);
        if (broker_subscription_is_display_only(item)) continue;
        uint64_t own = broker_subscription_acks(item)->done;
        if (item->cursor && !item->is_system && !follows && own < done) done = own;
    }
    return done;
}

// Whether a backlog quota is exceeded and producers of this kind are refused. `policy`: which error
// they get.
static bool is_over_quota(const struct broker_topic *topic, bool for_replicators,
                          enum broker_quota_policy *policy) {
    const struct broker_settings *settings = &topic->settings;
    bool limits_bytes =
        settings->quota_bytes_policy != BROKER_QUOTA_EVICT && settings->quota_bytes >= 0;
    if (broker_topic_is_system(topic) || (!limits_bytes && !is_over_time_quota(topic)))
        return false;
    uint64_t slowest = broker_topic_slowest_durable(topic);
    uint64_t done = for_replicators ? local_backlog_start(topic) : slowest;
    if (limits_bytes && is_over_size_quota(topic, done)) {
        *policy = settings->quota_bytes_policy;
        return true;
    }
    *policy = settings->quota_s_policy;
    // The age is known only for the backlog that lags most.
    return is_over_time_quota(topic) && done <= slowest &&
           settings->quota_s_policy != BROKER_QUOTA_EVICT;
}

const char *broker_backlog_limit_reached(const struct broker_topic *topic) {
    enum broker_quota_policy policy = BROKER_QUOTA_HOLD;
    if (broker_tenant_is_full(topic)) return "its tenant has reached the limit of stored bytes";
    return topic->log && is_over_quota(topic, false, &policy) ? "its backlog quota is exceeded"
                                                              : NULL;
}

static bool has_local_producers(const struct broker_topic *topic) {
    rt_list_each (node, &topic->producers) {
        if (!rt_container_of(node, struct broker_producer, link)->is_replicator) return true;
    }
    return false;
}

static bool reject_producer(const struct broker_topic *topic,
                            const struct broker_producer *producer,
                            struct broker_refusal *refusal) {
    enum broker_quota_policy policy = BROKER_QUOTA_HOLD;
    if (broker_tenant_refuses_producer(topic, producer, refusal)) return true;
    if (!topic->log || !is_over_quota(topic, producer->is_replicator, &policy)) return false;
    refusal->reason =
        policy == BROKER_QUOTA_HOLD ? BROKER_REASON_BACKLOG_HOLD : BROKER_REASON_BACKLOG_FULL;
    refusal->why = "Cannot create producer on topic with backlog quota exceeded";
    return true;
}

// Skips the oldest messages until at most KEPT_PERCENT of the quota are left.
static void backlog_evict_by_size(struct broker_topic *topic) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    uint64_t from = broker_topic_slowest_durable(topic), low = from,
             high = broker_ledger_list_last(spans);
    uint64_t kept = (uint64_t)topic->settings.quota_bytes / 100 * KEPT_PERCENT;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (managed_ledger_bytes_behind(topic->log, middle) > kept)
            low = middle + 1;
        else
            high = middle;
    }
    struct proto_ml_position last = broker_position_of(spans, low);
    rt_log_info("broker", "backlog evicted topic=%s up_to=%lld:%lld", topic->full,
                (long long)last.ledger, (long long)last.entry);
    broker_topic_expire(topic, from, low);
}

static void quotas_enforce(struct broker_topic *topic) {
    enum broker_quota_policy policy = BROKER_QUOTA_HOLD;
    if (topic->settings.quota_bytes_policy == BROKER_QUOTA_EVICT &&
        is_over_size_quota(topic, broker_topic_slowest_durable(topic)))
        backlog_evict_by_size(topic);
    if (rt_list_is_empty(&topic->producers) ||
        !is_over_quota(topic, !has_local_producers(topic), &policy))
        return;
    rt_log_info("broker", "over its backlog quota: producers are sent away topic=%s", topic->full);
    broker_admission_close(topic);
}

// Frees the search and returns a copy of its result. After an error, the next round searches again.
static struct broker_search search_end(struct backlog *self) {
    const struct broker_topic *topic = self->feature.topic;
    struct broker_search found = *self->search;
    if (found.err)
        rt_log_warn("broker", "the age of messages could not be read topic=%s err=%s", topic->full,
                    rt_err_name(found.err));
    if (found.damaged)
        rt_log_error("broker", "damaged entries have no age topic=%s count=%u", topic->full,
                     found.damaged);
    rt_free(self->search);
    self->search = NULL;
    return found;
}

static void on_age_searched(struct broker_search *search) {
    struct broker_topic *topic = search->topic;
    struct backlog *self = backlog_of(topic);
    const struct broker_search found = search_end(self);
    if (topic->state != BROKER_TOPIC_READY) return;
    bool is_old = broker_topic_slowest_durable(topic) < found.ordinal;
    if (is_old || !found.err) self->is_aged = is_old;
    if (self->is_aged && topic->settings.quota_s_policy == BROKER_QUOTA_EVICT)
        broker_topic_expire(topic, found.from, found.ordinal);
    quotas_enforce(topic);
}

static uint64_t cutoff_ms(const struct broker_topic *topic, uint64_t seconds) {
    uint64_t now_ms = broker_stats_now_ms(topic->topics);
    return seconds < now_ms / 1000 ? now_ms - seconds * 1000 : 0;
}

static void age_quota_check(struct broker_topic *topic) {
    bool has_quota = topic->settings.quota_s >= 0 && !broker_topic_is_system(topic) &&
                     !topic->settings.ignores_quotas;
    if (!has_quota) time_quota_flag_clear(topic);
    if (!has_quota) return quotas_enforce(topic);
    // Without eviction it only matters whether there is an old message.
    bool evicts = topic->settings.quota_s_policy == BROKER_QUOTA_EVICT;
    broker_search_older_locally(topic, search_new(topic), broker_topic_slowest_durable(topic),
                                cutoff_ms(topic, (uint64_t)topic->settings.quota_s), !evicts,
                                on_age_searched);
}

static void on_ttl_searched(struct broker_search *search) {
    struct broker_topic *topic = search->topic;
    const struct broker_search found = search_end(backlog_of(topic));
    if (topic->state != BROKER_TOPIC_READY) return;
    broker_topic_expire_by_ttl(topic, found.from, found.ordinal);
    age_quota_check(topic);
}

void broker_backlog_check(struct broker_topic *topic) {
    const struct backlog *self = backlog_of(topic);
    if (self && self->search) return;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    uint64_t done = broker_topic_slowest_durable(topic);
    if (done >= last) return time_quota_flag_clear(topic);
    if (!topic->settings.ttl_s || broker_topic_is_system(topic)) return age_quota_check(topic);
    done = broker_topic_slowest_with_ttl(topic);
    if (done >= last) return age_quota_check(topic);
    broker_search_older_locally(topic, search_new(topic), done,
                                cutoff_ms(topic, topic->settings.ttl_s), 0, on_ttl_searched);
}

const struct broker_feature_kind broker_feature_backlogs = {
    .name = "backlogs",
    .reject_producer = reject_producer,
    .destroy = destroy,
};
