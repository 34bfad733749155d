// Policies of a single topic. They are read when the topic is loaded, and again when they have
// changed. They are in __change_events. Policies that an earlier release stored in the metadata
// count until they have been moved there (broker/catalog/topic_policies/migration.h).
#include "broker/catalog/policies/policies.h"
#include "broker/catalog/topic_policies/event.h"
#include "broker/catalog/topic_policies/migration.h"
#include "broker/names/parked_topics.h"
#include "broker/names/staging_topics.h"
#include "broker/names/state_topics.h"
#include "broker/records/partitions.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

struct reading {
    struct meta_record_op op;
    struct rt_arena arena;
    struct topic_policies_ask ask;
    struct rt_buf record;  // of the metadata; empty: none, or it was moved
    struct broker_namespace_wait space;
    struct broker_topic *topic;
    struct broker_topics *topics;  // while a loaded topic waits for `ask`: where to find it again
    char *full;
    struct rt_timer retry;
    // NULL: the topic is already loaded, and the policies are applied to it.
    void (*done)(struct broker_topic *topic, rt_err err);
};

// Forces the settings of topics for half messages. Half messages stay in one cluster, and only
// their commit or rollback may remove them or hold them back. They are deduplicated by their ids,
// and their delivery times apply in the target topic.
static void half_message_settings_force(const struct broker_topic *topic,
                                        struct broker_settings *settings) {
    enum broker_half_role role = broker_half_role_of(&topic->name, NULL);
    if (role == BROKER_HALF_STAGING || role == BROKER_HALF_LETTERS) settings->replicates = false;
    if (role != BROKER_HALF_STAGING) return;
    settings->deduplicates = settings->delays = settings->transacts = settings->has_shadows = false;
    settings->ignores_quotas = settings->creates_subscriptions = true;
    settings->ttl_s = 0;
    settings->compaction_bytes = 0;
}

// Forces the settings of a staging topic for delayed messages. It is not replicated; the copies in
// the target topic are. Only the move to the target topic removes a message.
static void delay_topic_settings_force(struct broker_settings *settings) {
    settings->replicates = false;
    settings->delays = settings->transacts = settings->has_shadows = settings->deletes_idle = false;
    settings->ignores_quotas = settings->has_own_retention = true;
    settings->ttl_s = settings->subscription_expiry_min = 0;
    settings->retention_ms = settings->retention_bytes = 0;
    settings->compaction_bytes = settings->delay_max_ms = 0;
}

static void backlog_eviction_disable(struct broker_settings *settings) {
    settings->ttl_s = 0;
    if (settings->quota_bytes_policy == BROKER_QUOTA_EVICT)
        settings->quota_bytes_policy = BROKER_QUOTA_REFUSE;
    if (settings->quota_s_policy == BROKER_QUOTA_EVICT) settings->quota_s = -1;
}

// A queue has its own limits and times to live.
static void queue_settings_force(const struct broker_topic *topic,
                                 struct broker_settings *settings) {
    if (broker_namespace_sharing(&topic->topics->spaces, &topic->name).keeps_queues_local)
        settings->replicates = false;
    settings->deletes_idle = settings->pauses_on_ack_state = false;
    settings->delays = true;
    settings->compaction_bytes = 0;
    settings->consumer_unacked_max = settings->subscription_unacked_max = 0;
    backlog_eviction_disable(settings);
}

static void overrides_apply(const struct broker_topic *topic, struct broker_settings *settings) {
    json_t *record = NULL;
    // Brokers themselves write to these topics, and do not encrypt.
    if (broker_topic_is_internal(&topic->name)) settings->requires_encryption = false;
    if (broker_name_is_own_log(&topic->name)) settings->compaction_bytes = INT64_MAX;
    if (!topic->overrides) return;
    if (rt_json_parse(rt_buf_bytes(topic->overrides), &record, NULL))
        rt_log_warn("broker", "the policies of a topic make no sense topic=%s", topic->full);
    broker_topic_policies_apply(record, settings);
    settings->has_own_retention = json_is_object(json_object_get(record, "retentionPolicies"));
    json_decref(record);
}

void broker_topic_override_settings(const struct broker_topic *topic,
                                    struct broker_settings *settings) {
    const bool space_replicates = settings->replicates;
    // Neither a time to live nor a quota removes parked messages, unless the topic's own policies
    // say so.
    if (broker_name_holds_parked(&topic->name)) backlog_eviction_disable(settings);
    overrides_apply(topic, settings);
    if (broker_topic_is_queue(topic)) settings->replicates = space_replicates;
    half_message_settings_force(topic, settings);
    if (broker_name_holds_delays(&topic->name)) delay_topic_settings_force(settings);
    if (broker_topic_is_queue(topic)) queue_settings_force(topic, settings);
}

// SINGLE SUBSCRIPTIONS

const struct broker_rate_limit *broker_subscription_rate(
    const struct broker_subscription *subscription) {
    const struct broker_settings *settings = &subscription->topic->settings;
    return subscription->rate ? subscription->rate : &settings->subscription_dispatch;
}

static json_t *overrides_of(const struct broker_topic *topic) {
    json_t *record = NULL;
    if (!topic->overrides || rt_json_parse(rt_buf_bytes(topic->overrides), &record, NULL))
        return NULL;
    return record;
}

static void rate_override_apply(struct broker_subscription *subscription, const json_t *record) {
    struct broker_rate_limit limit;
    rt_free(subscription->rate);
    subscription->rate = NULL;
    if (!record || !broker_subscription_policy_rate(record, subscription->name, &limit)) return;
    subscription->rate = RT_NEW(struct broker_rate_limit);
    *subscription->rate = limit;
}

void broker_subscription_configure(struct broker_subscription *subscription) {
    json_t *record = overrides_of(subscription->topic);
    rate_override_apply(subscription, record);
    json_decref(record);
}

void broker_subscriptions_configure(struct broker_topic *topic) {
    json_t *record = overrides_of(topic);
    struct broker_subscription *subscription = topic->subscriptions;
    for (; subscription; subscription = subscription->hh.next)
        rate_override_apply(subscription, record);
    json_decref(record);
}

// THE TOPIC

void broker_topic_policies_drop(struct broker_topic *topic) {
    if (topic->overrides) rt_buf_fini(topic->overrides);
    rt_free(topic->overrides);
    topic->overrides = NULL;
}

static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct reading *reading = rt_container_of(wait, struct reading, space);
    struct broker_topic *topic = reading->topic;
    if (!err && topic->state == BROKER_TOPIC_READY) {
        struct broker_settings settings = space->settings;
        broker_topic_override_settings(topic, &settings);
        broker_topic_configure(topic, &settings);
    }
    rt_free(reading);
    broker_topic_drop(topic);
}

static void on_legacy_policies_read(struct meta_record_op *op, rt_err err);

static void policies_read_start(struct reading *reading) {
    struct broker_topic *topic = reading->topic;
    struct rt_buf path = {0};
    broker_topic_policies_path(&topic->name, &path);
    meta_record_read(topic->topics->storage->context.records, &reading->op, rt_buf_bytes(&path),
                     &reading->arena, NULL, on_legacy_policies_read);
    rt_buf_fini(&path);
}

static void retry_fire(struct rt_timer *timer) {
    struct reading *reading = rt_container_of(timer, struct reading, retry);
    struct broker_topic *topic = reading->topic;
    if (topic->state == BROKER_TOPIC_READY) return policies_read_start(reading);
    rt_free(reading);
    broker_topic_drop(topic);
}

// An error does not mean that the topic has no policies. A loaded topic keeps the policies that it
// has, and they are read again later. A topic that is being loaded has none yet, and loading fails.
static void policies_read_fail(struct reading *reading, rt_err err) {
    struct broker_topic *topic = reading->topic;
    void (*done)(struct broker_topic * topic, rt_err err) = reading->done;
    if (!done) return rt_timer_retry(&reading->retry, RT_RETRY_NORMAL);
    rt_free(reading);
    done(topic, err);
}

static void overrides_set(struct broker_topic *topic, struct rt_buf *record) {
    broker_topic_policies_drop(topic);
    if (!record->size) return;
    topic->overrides = RT_NEW(struct rt_buf);
    *topic->overrides = *record;
    *record = (struct rt_buf){0};
}

static void policies_read_complete(struct reading *reading) {
    struct broker_topic *topic = reading->topic;
    void (*done)(struct broker_topic * topic, rt_err err) = reading->done;
    overrides_set(topic, &reading->record);
    if (!done) {
        reading->space.done = on_namespace_read;
        broker_namespace_get(&topic->topics->spaces, topic->name.tenant, topic->name.space,
                             &reading->space);
        return;
    }
    rt_free(reading);
    done(topic, RT_OK);
}

// Drops the reference to a loaded topic while its policies are read from __change_events. That
// topic may be in the same bundle, and another broker opens it only after this one has closed all
// topics of the bundle. `topics` stays valid: the last request is answered before broker/node
// closes the loops.
static void topic_detach(struct reading *reading) {
    struct broker_topic *topic = reading->topic;
    reading->topics = topic->topics;
    reading->full = rt_strdup(topic->full);
    broker_topic_drop(topic);
}

// Takes a reference to the topic again. Returns false if it was closed meanwhile; its next load
// reads the policies.
static bool topic_reattach(struct reading *reading) {
    struct broker_topic *topic = broker_topic_find(reading->topics, rt_bytes_of(reading->full));
    bool is_ready = topic && topic->state == BROKER_TOPIC_READY;
    if (is_ready) broker_topic_hold(topic);
    reading->topic = topic;
    rt_free(reading->full);
    return is_ready;
}

static void on_change_events_read(struct topic_policies_ask *ask, rt_err err) {
    struct reading *reading = rt_container_of(ask, struct reading, ask);
    rt_buf_fini(&reading->record);
    if (!reading->done && !topic_reattach(reading)) {
        rt_buf_fini(&ask->record);
        return rt_free(reading);
    }
    reading->record = ask->record;
    if (!err) return policies_read_complete(reading);
    policies_read_fail(reading, err);
}

static void on_legacy_policies_read(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    struct broker_topic *topic = reading->topic;
    struct topic_policies *events = topic->topics->policies;
    if (err && err != RT_ENOTFOUND) {
        rt_arena_fini(&reading->arena);
        return policies_read_fail(reading, err);
    }
    bool was_moved = !err && events && topic_policies_were_moved(op->data, op->version);
    if (!err && !was_moved) rt_buf_append(&reading->record, op->data);
    rt_arena_fini(&reading->arena);
    if (!events) return policies_read_complete(reading);
    reading->ask = (struct topic_policies_ask){.done = on_change_events_read,
                                               .scope = TOPIC_POLICIES_BOTH,
                                               .is_exact = was_moved,
                                               .unmoved = rt_buf_bytes(&reading->record)};
    topic_policies_get(events, topic->loop, &topic->name, &reading->ask);
    if (!reading->done) topic_detach(reading);
}

void broker_topic_policies_read(struct broker_topic *topic,
                                void (*done)(struct broker_topic *topic, rt_err err)) {
    // Topics that only brokers use have no policies. In particular __change_events must not wait
    // for itself.
    bool is_internal = broker_topic_is_internal(&topic->name);
    if (done && is_internal) return done(topic, RT_OK);
    struct reading *reading = RT_NEW(struct reading);
    reading->topic = topic;
    reading->done = done;
    rt_timer_init(&reading->retry, topic->loop, retry_fire, "broker.policies_retry");
    if (is_internal) return policies_read_complete(reading);
    policies_read_start(reading);
}

static void policies_reload(struct broker_topic *topic, void *context) {
    (void)context;
    if (topic->state == BROKER_TOPIC_LOADING && topic->loading) topic->loading->is_outdated = true;
    if (topic->state != BROKER_TOPIC_READY) return;
    broker_topic_hold(topic);
    broker_topic_policies_read(topic, NULL);
}

// A persistent and a non-persistent topic of the same name share the path of their policies.
void broker_topics_reload_overrides(struct broker_topics *topics, const struct broker_name *name) {
    static const char *const domains[] = {"persistent", "non-persistent"};
    struct rt_buf whole = {0};
    for (size_t i = 0; i < sizeof(domains) / sizeof(domains[0]); i++) {
        rt_buf_clear(&whole);
        rt_buf_print(&whole, "%s://%.*s/%.*s/", domains[i], (int)name->tenant.size,
                     (const char *)name->tenant.data, (int)name->space.size,
                     (const char *)name->space.data);
        rt_buf_append(&whole, broker_name_base_local(name));
        broker_topics_visit_partitions(topics, rt_buf_bytes(&whole), policies_reload, NULL);
    }
    rt_buf_fini(&whole);
}
