#include "broker/features/replication/replication.h"

#include <string.h>

#include "broker/names/staging_topics.h"
#include "broker/features/features.h"
#include "broker/features/replication/policy.h"
#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/features/replication/positions/removals.h"
#include "broker/features/replication/reloading.h"
#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/features/replication/replicator_private.h"
#include "broker/features/replication/restore_hold.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/offload/custody.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { SNAPSHOT_MS = 1000 };

static const char cursor_prefix[] = REPLICATION_CURSOR_PREFIX;

struct replication {
    struct broker_feature feature;
    struct rt_list replicators;
    struct replicated_subscriptions *subscriptions;
    struct rt_timer timer;  // of `subscriptions`; armed while the topic has any
};

// A cursor that is being opened.
struct opening {
    struct broker_wait wait;
    struct broker_topic *topic;
    struct rt_timer again;
    bool was_reported;
    char cluster[];
};

// WHAT THE TOPICS OF A LOOP SHARE

struct common {
    struct broker_common common;
    struct replication_remotes *remotes;
    struct rt_list reloads;
};

static struct common *loop_state_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_replication);
    return common ? rt_container_of(common, struct common, common) : NULL;
}

static void on_loop_start(struct broker_topics *topics) {
    struct common *self = RT_NEW(struct common);
    self->remotes = replication_remotes_new(topics);
    rt_list_init(&self->reloads);
    broker_common_add(topics, &self->common, &broker_feature_replication);
}

static void on_loop_stop(struct broker_common *common) {
    struct common *self = rt_container_of(common, struct common, common);
    replication_reloads_cancel(&self->reloads);
    replication_remotes_close(self->remotes);
    rt_free(self);
}

void broker_replication_configure(struct broker_topics *topics,
                                  const struct broker_config *config) {
    replication_remotes_configure(loop_state_of(topics)->remotes, config);
}

// REPLICATORS of a topic

static struct replication *replication_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_replication);
    return feature ? rt_container_of(feature, struct replication, feature) : NULL;
}

static struct broker_replicator *replicator_find(const struct replication *self,
                                                 const char *cluster) {
    rt_list_each (node, &self->replicators) {
        struct broker_replicator *replicator =
            rt_container_of(node, struct broker_replicator, link);
        if (strcmp(replicator->cluster, cluster) == 0) return replicator;
    }
    return NULL;
}

static struct broker_subscription *cursor_find(const struct broker_topic *topic,
                                               const char *cluster) {
    struct broker_subscription *cursor = NULL;
    struct rt_buf name = {0};
    rt_buf_print(&name, "%s%s", cursor_prefix, cluster);
    HASH_FIND(hh, topic->cursors, name.data, name.size, cursor);
    rt_buf_fini(&name);
    return cursor;
}

static const struct broker_config *config_of(const struct broker_topic *topic) {
    const struct common *common = loop_state_of(topic->topics);
    return common ? replication_remotes_config(common->remotes) : NULL;
}

static void policy_read(const struct broker_topic *topic, struct replication_policy *policy) {
    const struct broker_namespaces *spaces = &topic->topics->spaces;
    struct rt_bytes space = broker_name_namespace(&topic->name);
    const struct broker_config *config = config_of(topic);
    *policy = (struct replication_policy){.rate = {.period_s = 1}};
    if (config) policy->rate.messages = config->replication.messages;
    if (config) policy->rate.bytes = config->replication.bytes;
    if (config) policy->rate.adds_publishes = config->dispatch_adds_publishes;
    replication_policy_read(broker_namespace_record(spaces, space),
                            topic->overrides ? rt_buf_bytes(topic->overrides) : RT_BYTES(NULL, 0),
                            spaces->cluster, policy);
    if (!topic->overrides || !broker_topic_is_queue(topic)) return;
    // A queue exists in all clusters of its namespace, so the namespace's cluster list applies to
    // its messages.
    struct replication_policy of_space = {0};
    replication_policy_read(broker_namespace_record(spaces, space), RT_BYTES(NULL, 0),
                            spaces->cluster, &of_space);
    json_decref(policy->clusters);
    policy->clusters = of_space.clusters;
}

// Among system topics, only the policy topic is replicated, as in Pulsar. The others hold one
// cluster's transactions, and would damage another's.
static bool is_local(const struct broker_topic *topic) {
    return broker_name_is_system(&topic->name) &&
           !rt_bytes_starts_with(topic->name.local, RT_BYTES_LITERAL("__change_events"));
}

// A shadow topic is not replicated; its source is.
static bool is_shadow(const struct broker_topic *topic) {
    return topic->log && managed_ledger_is_shadow(topic->log);
}

// Half messages stay local: if two clusters accepted the commit, both would deliver the message.
static bool keeps_half_messages_local(const struct broker_topic *topic) {
    return !topic->settings.replicates &&
           broker_half_role_of(&topic->name, NULL) != BROKER_HALF_NONE;
}

struct broker_replicator *broker_replicator_of(const struct broker_subscription *cursor) {
    const char *cluster = broker_replication_cluster(cursor);
    const struct replication *self = cluster ? replication_of(cursor->topic) : NULL;
    return self ? replicator_find(self, cluster) : NULL;
}

// WHAT OPERATORS SEE

bool broker_replication_view(const struct broker_subscription *cursor,
                             struct broker_replication_view *view) {
    const struct broker_replicator *replicator = broker_replicator_of(cursor);
    *view = (struct broker_replication_view){.trouble = "the replicator has not started"};
    if (!replicator) return broker_replication_cluster(cursor) != NULL;
    view->is_connected = replicator->state == REPLICATOR_STARTED;
    view->connected_ms = replicator->connected_ms;
    view->dropped = replicator->dropped;
    if (replicator->standstill.was_reported)
        view->held_up_ns = rt_loop_now(replicator->loop) - replicator->standstill.reported_ns;
    view->queue = replicator->queue;
    view->has_confirmed = replicator->confirmed.ledger >= 0;
    view->delay_s = broker_replicator_delay_s(replicator);
    view->trouble = broker_replicator_stall_reason(replicator);
    return true;
}

// REPLICATED SUBSCRIPTIONS

static void restore_hold_decide(const struct replication *self,
                                const struct broker_replicator *replicator) {
    if (replication_hold_decide(replicator->cursor, !broker_replicator_has_additions(replicator)))
        replicated_subscriptions_void_snapshot(self->subscriptions);
}

static void on_marker(struct broker_replicator *replicator, const struct managed_entry *entry,
                      const struct broker_entry_facts *facts) {
    const struct replication *self = replication_of(replicator->topic);
    restore_hold_decide(self, replicator);
    replicated_subscriptions_on_marker(self->subscriptions, replicator->cluster, entry, facts);
}

static bool replicates_subscriptions(const struct replication *self) {
    const struct broker_config *config = config_of(self->feature.topic);
    return !rt_list_is_empty(&self->replicators) &&
           (!config || config->replication.copies_subscriptions);
}

// Fills `clusters` with the names of the other clusters, and returns their number.
static size_t other_clusters_list(const struct replication *self,
                                  struct rt_bytes clusters[REPLICATION_POSITIONS_MAX]) {
    size_t count = 0;
    rt_list_each (node, &self->replicators) {
        const char *cluster = rt_container_of(node, struct broker_replicator, link)->cluster;
        if (count < REPLICATION_POSITIONS_MAX) clusters[count++] = rt_bytes_of(cluster);
    }
    return count;
}

static uint64_t snapshot_interval_ms(const struct broker_topic *topic) {
    const struct broker_config *config = config_of(topic);
    return config ? config->replication.snapshot_ms : SNAPSHOT_MS;
}

static void snapshot_timer_arm(struct replication *self) {
    if (rt_timer_is_armed(&self->timer) || !replicates_subscriptions(self)) return;
    rt_timer_after(&self->timer, snapshot_interval_ms(self->feature.topic) * RT_NS_PER_MS);
}

static void snapshot_fire(struct rt_timer *timer) {
    struct replication *self = rt_container_of(timer, struct replication, timer);
    struct rt_bytes clusters[REPLICATION_POSITIONS_MAX];
    size_t count = other_clusters_list(self, clusters);
    bool is_connected = true;
    if (self->feature.topic->state != BROKER_TOPIC_READY) return;
    rt_list_each (node, &self->replicators) {
        struct broker_replicator *replicator =
            rt_container_of(node, struct broker_replicator, link);
        // An idle replicator that was never connected is waiting for a queue, and is left alone.
        if (replicator->is_idle && replicator->busy_ns &&
            replication_hold_is_undecided(replicator->cursor))
            broker_replicator_restart(replicator);
        is_connected &= replicator->state == REPLICATOR_STARTED || replicator->is_idle;
        // The hold also stops snapshots from before `restore adopt`, so it is decided now.
        if (replicator->state == REPLICATOR_STARTED) restore_hold_decide(self, replicator);
    }
    if (replicated_subscriptions_tick(self->subscriptions, clusters, count, is_connected))
        snapshot_timer_arm(self);
}

static void subscription_announce(struct broker_subscription *subscription) {
    struct replication *self = replication_of(subscription->topic);
    struct rt_bytes clusters[REPLICATION_POSITIONS_MAX];
    if (!self || !replicates_subscriptions(self)) return;
    size_t count = other_clusters_list(self, clusters);
    replicated_subscriptions_announce(self->subscriptions, subscription, clusters, count);
    snapshot_timer_arm(self);
}

void broker_subscription_replicate(struct broker_subscription *subscription) {
    if (replicated_subscription_mark(subscription)) subscription_announce(subscription);
}

void broker_subscription_replicate_again(struct broker_subscription *subscription) {
    (void)replicated_subscription_mark(subscription);
    if (broker_subscription_is_replicated(subscription)) subscription_announce(subscription);
}

void broker_replication_void_snapshot(struct broker_topic *topic) {
    const struct replication *self = replication_of(topic);
    if (self) replicated_subscriptions_void_snapshot(self->subscriptions);
}

// The other cluster may lack the subscriptions: it is new in the list, or was away.
static void subscriptions_announce_later(struct broker_replicator *replicator) {
    struct replication *self = replication_of(replicator->topic);
    replicated_subscriptions_announce_again(self->subscriptions);
    snapshot_timer_arm(self);
}

// Arms the timer for any subscription, since the admin API may mark it as replicated right after
// creating it.
static void on_subscription_open(struct broker_subscription *subscription) {
    struct replication *self = replication_of(subscription->topic);
    if (self) snapshot_timer_arm(self);
}

// Schedules the tick when a consumer gets an entry, since after a load positions move even without
// a publish.
static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    const struct broker_topic *topic = subscription->topic;
    (void)entry;
    (void)facts;
    bool is_consumed = topic->settings.replicates && subscription->consumer_count;
    struct replication *self = is_consumed ? replication_of(topic) : NULL;
    if (self) snapshot_timer_arm(self);
    return BROKER_DISPATCH_SEND;
}

// CURSORS

static void on_cursor_reset(struct broker_subscription *cursor) {
    struct broker_replicator *replicator = broker_replicator_of(cursor);
    if (!replicator) return;
    broker_replicator_rewind(replicator);
    // Takes a new snapshot. Earlier ones miss the resent entries, which the other cluster appends
    // to its log.
    struct replication *self = replication_of(cursor->topic);
    replicated_subscriptions_snapshot_again(self->subscriptions);
    replication_removal_report_again(cursor->topic, broker_subscription_acks(cursor)->done);
    snapshot_timer_arm(self);
}

static void cursor_open(struct broker_topic *topic, const char *cluster,
                        void (*done)(struct broker_wait *wait, rt_err err)) {
    struct opening *opening = rt_alloc_zero(1, sizeof(*opening) + strlen(cluster) + 1);
    struct rt_buf name = {0};
    memcpy(opening->cluster, cluster, strlen(cluster));
    opening->topic = topic;
    opening->wait.done = done;
    rt_buf_print(&name, "%s%s", cursor_prefix, cluster);
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct broker_config *config = config_of(topic);
    const char *start = config && config->replication.start ? config->replication.start : "";
    bool is_early = strcasecmp(start, "earliest") == 0 || strcmp(start, "-1:-1:-1") == 0;
    if (is_early) opening->wait.mark = REPLICATION_COMPACTED_LEDGER;
    // Replicates a queue from its start, or remote consumers would acknowledge waiting messages
    // unseen.
    is_early |= broker_topic_is_queue(topic);
    broker_topic_cursor_open(topic, rt_buf_bytes(&name),
                             is_early ? broker_ledger_list_first(spans)
                                      : broker_ledger_list_last(spans),
                             &opening->wait);
    rt_buf_fini(&name);
}

static void open_failure_log(struct opening *opening, rt_err err) {
    if (opening->was_reported) return;
    opening->was_reported = true;
    rt_log_warn("broker", "no cursor for replication topic=%s cluster=%s err=%s why=%s",
                opening->topic->full, opening->cluster, rt_err_name(err), opening->wait.why);
}

// THE LIST OF CLUSTERS has changed, or the topic was loaded

static void replicators_update(struct broker_topic *topic);

static void cursor_opening_free(struct opening *opening) {
    struct broker_topic *topic = opening->topic;
    rt_free(opening);
    broker_topic_drop(topic);
}

// Retries opening the cursor at its original start position, or the messages since then would not
// be sent.
static void cursor_retry_fire(struct rt_timer *timer) {
    struct opening *opening = rt_container_of(timer, struct opening, again);
    struct broker_topic *topic = opening->topic;
    struct rt_buf name = {0};
    if (topic->state != BROKER_TOPIC_READY || cursor_find(topic, opening->cluster))
        return cursor_opening_free(opening);
    rt_buf_print(&name, "%s%s", cursor_prefix, opening->cluster);
    broker_topic_cursor_open(topic, rt_buf_bytes(&name), opening->wait.start, &opening->wait);
    rt_buf_fini(&name);
}

// If the topic has changed meanwhile, the new cursor is either deleted or found at the next load.
static void on_cursor_opened(struct broker_wait *wait, rt_err err) {
    struct opening *opening = rt_container_of(wait, struct opening, wait);
    struct broker_topic *topic = opening->topic;
    if (err) open_failure_log(opening, err);
    if (!err && topic->state != BROKER_TOPIC_CLOSING)
        replication_lacks_record_start(wait->subscription, wait->start);
    if (topic->state == BROKER_TOPIC_READY && err) {
        rt_timer_init(&opening->again, topic->loop, cursor_retry_fire, "broker.replication_cursor");
        return rt_timer_retry(&opening->again, RT_RETRY_NORMAL);
    }
    if (topic->state == BROKER_TOPIC_READY) {
        replicators_update(topic);
        snapshot_timer_arm(replication_of(topic));
    }
    cursor_opening_free(opening);
}

// Makes a stand-in cursor that holds the statistics of a replicator of a non-persistent topic.
static struct broker_subscription *nondurable_cursor_new(struct broker_topic *topic,
                                                         const char *cluster) {
    struct broker_subscription *made;
    struct rt_buf name = {0};
    rt_buf_print(&name, "%s%s", cursor_prefix, cluster);
    made = broker_subscription_new(topic, rt_buf_bytes(&name), NULL, 0);
    broker_dispatch_init(made);
    HASH_ADD_KEYPTR(hh, topic->cursors, made->name, name.size, made);
    rt_buf_fini(&name);
    return made;
}

static void replicator_add(struct replication *self, const char *cluster,
                           const struct broker_rate_limit *limit) {
    struct broker_topic *topic = self->feature.topic;
    struct broker_subscription *cursor = cursor_find(topic, cluster);
    if (!cursor && !topic->name.is_persistent) cursor = nondurable_cursor_new(topic, cluster);
    if (!cursor) {
        broker_topic_hold(topic);
        return cursor_open(topic, cluster, on_cursor_opened);
    }
    struct broker_replicator *replicator =
        broker_replicator_new(topic, loop_state_of(topic->topics)->remotes, cluster);
    replicator->limit = *limit;
    if (config_of(topic))
        replicator->queue_size = (unsigned)config_of(topic)->replication.queue_size;
    if (!config_of(topic) || config_of(topic)->replication.copies_subscriptions)
        replication_positions_add(topic, self->subscriptions, snapshot_interval_ms(topic));
    replicator->on_marker = on_marker;
    replicator->on_recovery = subscriptions_announce_later;
    rt_list_push_back(&self->replicators, &replicator->link);
    replication_lacks_record_cursor(cursor);
    broker_replicator_begin(replicator, cursor);
    replicated_subscriptions_announce_again(self->subscriptions);
}

static void policy_clusters_apply(struct replication *self,
                                  const struct replication_policy *policy) {
    const char *local = self->feature.topic->topics->spaces.cluster;
    size_t i;
    const json_t *item;
    json_array_foreach(policy->clusters, i, item) {
        const char *cluster = json_string_value(item);
        if (!cluster || !*cluster || strcmp(cluster, local) == 0) continue;
        struct broker_replicator *replicator = replicator_find(self, cluster);
        if (replicator) {
            broker_replicator_set_limit(replicator, &policy->rate);
            broker_replicator_follow_topic(replicator);
        } else {
            replicator_add(self, cluster, &policy->rate);
        }
    }
}

// Ends replicators whose cluster is not in the list any more, and deletes their cursors.
static void removed_replicators_close(struct replication *self,
                                      const struct replication_policy *policy) {
    struct broker_topic *topic = self->feature.topic;
    struct broker_subscription *cursor, *next;
    rt_list_each_safe (node, &self->replicators) {
        struct broker_replicator *replicator =
            rt_container_of(node, struct broker_replicator, link);
        if (!replication_policy_has(policy, replicator->cluster))
            broker_replicator_close(replicator);
    }
    HASH_ITER (hh, topic->cursors, cursor, next) {
        if (!rt_bytes_starts_with(rt_bytes_of(cursor->name), rt_bytes_of(cursor_prefix)) ||
            replication_policy_has(policy, cursor->name + strlen(cursor_prefix)))
            continue;
        rt_log_info("broker", "replication ended, its cursor is deleted topic=%s cluster=%s",
                    topic->full, cursor->name + strlen(cursor_prefix));
        broker_topic_unsubscribe(cursor, NULL);
    }
}

static void replicators_update(struct broker_topic *topic) {
    struct replication *self = replication_of(topic);
    struct replication_policy policy;
    if (!self) {
        self = RT_NEW(struct replication);
        rt_list_init(&self->replicators);
        self->subscriptions = replicated_subscriptions_new(topic, config_of(topic));
        rt_timer_init(&self->timer, topic->loop, snapshot_fire, "broker.replicated_subscriptions");
        broker_feature_add(topic, &self->feature, &broker_feature_replication);
    }
    policy_read(topic, &policy);
    // Topics that are not replicated may have cursors from earlier releases, or from before their
    // queue became local.
    const bool is_local_queue = broker_topic_is_queue(topic) && !topic->settings.replicates;
    if (is_shadow(topic) || keeps_half_messages_local(topic) || is_local_queue) {
        removed_replicators_close(self, &(struct replication_policy){0});
    } else if (replication_policy_is_known(&policy, topic->topics->spaces.cluster)) {
        removed_replicators_close(self, &policy);
        policy_clusters_apply(self, &policy);
    }
    json_decref(policy.clusters);
}

static void on_settings_change(struct broker_topic *topic) {
    bool has_cursors = topic->cursors != NULL;
    if (!topic->settings.replicates && !has_cursors) return;
    if (!loop_state_of(topic->topics) || is_local(topic)) return;
    managed_ledger_date_new_ledgers(topic->log);
    replicators_update(topic);
}

// Once a replicator publishes to this topic, new ledgers get a date: positions in them may later be
// reported to its cluster.
static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    if (producer->is_replicator && topic->log) managed_ledger_date_new_ledgers(topic->log);
}

// LOADING waits for the cursors of new clusters, so that nothing is published before they exist.

static void on_cursor_created_at_load(struct broker_wait *wait, rt_err err) {
    struct opening *opening = rt_container_of(wait, struct opening, wait);
    struct broker_topic *topic = opening->topic;
    if (err) open_failure_log(opening, err);
    if (!err && topic->state != BROKER_TOPIC_CLOSING)
        replication_lacks_record_start(wait->subscription, wait->start);
    if (err) broker_topic_fail(topic, err, "a cursor for replication could not be created");
    cursor_opening_free(opening);
}

static bool has_stored_cursor(const struct broker_topic *topic, const char *cluster) {
    const struct meta_record_op *listed = &topic->loading->record;
    struct rt_buf name = {0}, encoded = {0};
    bool is_found = false;
    rt_buf_print(&name, "%s%s", cursor_prefix, cluster);
    broker_name_encode(rt_buf_bytes(&name), &encoded);
    for (size_t i = 0; i < listed->name_count; i++)
        is_found |= rt_bytes_equal(listed->names[i], rt_buf_bytes(&encoded));
    rt_buf_fini(&name);
    rt_buf_fini(&encoded);
    return is_found;
}

// A cluster that was rolled back uses ledger ids again. Its ledgers need dates also in topics that
// are replicated only later, or other clusters cannot tell them from the former ones.
static bool may_reuse_ledger_ids(const struct broker_topic *topic) {
    const struct offload_storage *storage = topic->topics->storage->offload;
    return offload_custody_adopted_ms(storage) ||
           offload_custody_state(storage) != OFFLOAD_CUSTODY_HELD;
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    struct replication_policy policy;
    size_t i;
    const json_t *item;
    (void)has_cursor;  // their names differ
    if (topic->log && may_reuse_ledger_ids(topic)) managed_ledger_date_new_ledgers(topic->log);
    if (!topic->settings.replicates || is_local(topic) || !topic->name.is_persistent) return;
    if (is_shadow(topic)) return;
    managed_ledger_date_new_ledgers(topic->log);
    policy_read(topic, &policy);
    // An unknown policy gets no replicators, so it gets no cursors: they would only prevent
    // trimming.
    bool is_known = replication_policy_is_known(&policy, topic->topics->spaces.cluster);
    json_array_foreach(policy.clusters, i, item) {
        const char *cluster = json_string_value(item);
        if (!is_known || !cluster || !*cluster ||
            strcmp(cluster, topic->topics->spaces.cluster) == 0 ||
            has_stored_cursor(topic, cluster))
            continue;
        broker_topic_hold(topic);
        cursor_open(topic, cluster, on_cursor_created_at_load);
    }
    json_decref(policy.clusters);
}

// LIFE OF THE TOPIC

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct replication *self = rt_container_of(feature, struct replication, feature);
    struct common *common = loop_state_of(feature->topic->topics);
    bool is_needed = false;
    rt_list_each_safe (node, &self->replicators) {
        struct broker_replicator *replicator =
            rt_container_of(node, struct broker_replicator, link);
        is_needed |=
            broker_subscription_backlog(replicator->cursor) || replicator->compacted.is_open;
        broker_replicator_close(replicator);
    }
    rt_timer_cancel(&self->timer);
    // A topic that is being deleted deletes the cursors itself.
    if (is_needed && !deletes && common) replication_reload_later(&common->reloads, feature->topic);
}

static void destroy(struct broker_feature *feature) {
    struct replication *self = rt_container_of(feature, struct replication, feature);
    replicated_subscriptions_free(self->subscriptions);
    rt_free(self);
}

static void on_periodic_check(struct broker_feature *feature) {
    const struct replication *self = rt_container_of(feature, struct replication, feature);
    const struct broker_config *config = config_of(feature->topic);
    if (!config || !config->replication.idle_s) return;
    rt_list_each (node, &self->replicators)
        broker_replicator_stop_if_idle(rt_container_of(node, struct broker_replicator, link),
                                       config->replication.idle_s * RT_NS_PER_S);
}

static struct broker_pieces *on_nonpersistent_entry(struct broker_feature *feature,
                                                    const struct broker_entry_facts *facts,
                                                    struct rt_slice entry) {
    const struct replication *self = rt_container_of(feature, struct replication, feature);
    rt_list_each (node, &self->replicators)
        broker_replicator_forward(rt_container_of(node, struct broker_replicator, link), facts,
                                  entry);
    return NULL;
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct replication *self = rt_container_of(feature, struct replication, feature);
    replicated_subscriptions_on_publish(self->subscriptions, publish, entry);
    snapshot_timer_arm(self);
    return BROKER_PUBLISH_CONTINUE;
}

static void on_dispatch_wake(struct broker_feature *feature) {
    const struct replication *self = rt_container_of(feature, struct replication, feature);
    rt_list_each (node, &self->replicators)
        broker_replicator_wake(rt_container_of(node, struct broker_replicator, link));
}

const struct broker_feature_kind broker_feature_replication = {
    .name = "replication",
    .on_loop_start = on_loop_start,
    .on_loop_stop = on_loop_stop,
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .before_producer_add = before_producer_add,
    .on_subscription_open = on_subscription_open,
    .on_cursor_reset = on_cursor_reset,
    .filter_entry = filter_entry,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .check_publish = check_publish,
    .on_dispatch_wake = on_dispatch_wake,
    .on_nonpersistent_entry = on_nonpersistent_entry,
};
