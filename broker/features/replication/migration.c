#include "broker/features/replication/migration.h"

#include "broker/features/features.h"
#include "broker/features/replication/replication.h"
#include "broker/records/follower.h"
#include "runtime/backoff.h"
#include "runtime/json/json.h"
#include "runtime/log.h"

// What the topics of a loop share: the record with the policies of this cluster.
struct migration {
    struct broker_common common;
    struct broker_topics *topics;
    struct broker_follower *follower;  // NULL: no topic has needed the record yet
    struct rt_buf url, url_tls;
    bool is_known;          // the record was read, or there is none
    bool is_on;             // the whole cluster migrates, not only some namespaces
    bool terminates;        // is_on, and topics may be terminated for it
    struct rt_timer again;  // topics that could not be terminated
};

static struct migration *migration_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_migration);
    return common ? rt_container_of(common, struct migration, common) : NULL;
}

// TOPICS

static bool is_namespace_migrated(const struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct rt_bytes space = broker_name_namespace(name);
    struct rt_bytes data = broker_namespace_record(&topic->topics->spaces, space);
    json_t *record = NULL;
    if (!data.size || rt_json_parse(data, &record, NULL)) return false;
    const json_t *clusters = json_object_get(record, "migratedFrom");
    const char *cluster = topic->topics->spaces.cluster;
    bool is_migrated = json_is_true(json_object_get(clusters, cluster));
    json_decref(record);
    return is_migrated;
}

static bool may_migrate(const struct broker_topic *topic) {
    return topic->name.is_persistent && topic->log && !broker_topic_is_internal(&topic->name) &&
           !broker_name_is_system(&topic->name);
}

static bool has_url(const struct migration *self) {
    return self->url.size || self->url_tls.size;
}

static bool is_fully_replicated(const struct broker_topic *topic) {
    const struct broker_subscription *cursor = topic->cursors;
    for (; cursor; cursor = cursor->hh.next) {
        if (broker_replication_cluster(cursor) && broker_subscription_backlog(cursor)) return false;
    }
    return true;
}

bool broker_migration_get_target(const struct broker_topic *topic,
                                 struct broker_migration *target) {
    const struct migration *self = migration_of(topic->topics);
    *target = (struct broker_migration){0};
    if (!self || !self->follower || !may_migrate(topic) ||
        !managed_ledger_is_terminated(topic->log))
        return false;
    if (!self->is_known) return true;
    if (!has_url(self) || (!self->is_on && !is_namespace_migrated(topic))) return false;
    target->url = rt_buf_bytes(&self->url);
    target->url_tls = rt_buf_bytes(&self->url_tls);
    target->is_replicated =
        managed_ledger_info(topic->log)->has_terminated && is_fully_replicated(topic);
    return true;
}

struct ending {
    struct managed_op op;
    struct broker_topic *topic;
};

static void on_topic_terminated(struct managed_op *op, rt_err err) {
    struct ending *ending = rt_container_of(op, struct ending, op);
    struct broker_topic *topic = ending->topic;
    struct migration *self = migration_of(topic->topics);
    if (err)
        rt_log_warn("broker", "a topic could not be migrated topic=%s err=%s", topic->full,
                    rt_err_name(err));
    else
        rt_log_info("broker", "a topic was terminated, its clients go to another cluster topic=%s",
                    topic->full);
    if (err && self && !rt_timer_is_armed(&self->again))
        rt_timer_retry(&self->again, RT_RETRY_LONG);
    if (!err && topic->state == BROKER_TOPIC_READY) broker_topic_terminated(topic);
    rt_free(ending);
    broker_topic_drop(topic);
}

// Notifies consumers again: they may have been told of the topic's end before its migration was
// known.
static void consumers_migrate(struct broker_topic *topic) {
    struct broker_subscription *subscription = topic->subscriptions;
    for (; subscription; subscription = subscription->hh.next) {
        rt_list_each (node, &subscription->consumers)
            rt_container_of(node, struct broker_consumer, link)->knows_end = false;
    }
    broker_topic_wake(topic);
}

// Called when a topic was loaded, and when the policies of the cluster or the namespace change.
static void topic_migrate(struct broker_topic *topic) {
    const struct migration *self = migration_of(topic->topics);
    struct broker_migration target;
    if (topic->state != BROKER_TOPIC_READY || !may_migrate(topic) || !self->is_known) return;
    if (broker_migration_get_target(topic, &target)) return consumers_migrate(topic);
    if (managed_ledger_is_terminated(topic->log) || !has_url(self) ||
        (!self->terminates && !is_namespace_migrated(topic)))
        return;
    struct ending *ending = RT_NEW(struct ending);
    ending->topic = topic;
    broker_topic_hold(topic);
    managed_ledger_terminate(topic->log, &ending->op, on_topic_terminated);
}

static void topics_migrate(const struct migration *self) {
    struct broker_topic *topic, *next;
    HASH_ITER (hh, self->topics->items, topic, next) topic_migrate(topic);
}

static void migrate_retry_fire(struct rt_timer *timer) {
    topics_migrate(rt_container_of(timer, const struct migration, again));
}

// THE RECORD

static void url_copy(const json_t *urls, const char *name, struct rt_buf *text) {
    const char *value = json_string_value(json_object_get(urls, name));
    rt_buf_clear(text);
    if (value) rt_buf_print(text, "%s", value);
}

static void on_record_read(void *owner, const struct meta_record_op *read) {
    struct migration *self = owner;
    json_t *record = NULL;
    if (read && rt_json_parse(read->data, &record, NULL)) {
        rt_log_error("broker", "the record that says whether the cluster migrates is damaged");
        return;
    }
    const json_t *urls = json_object_get(record, "migratedClusterUrl");
    bool was_on = self->is_on, did_terminate = self->terminates;
    url_copy(urls, "brokerServiceUrl", &self->url);
    url_copy(urls, "brokerServiceUrlTls", &self->url_tls);
    self->is_on = json_is_true(json_object_get(record, "migrated"));
    self->terminates = self->is_on && json_is_true(json_object_get(record, "terminatesTopics"));
    self->is_known = true;
    json_decref(record);
    if (self->terminates && !did_terminate)
        rt_log_info("broker", "the cluster migrates, its topics are terminated url=%.*s",
                    (int)self->url.size, (const char *)self->url.data);
    if (self->is_on && !self->terminates && !was_on)
        rt_log_warn("broker",
                    "topics are not terminated, since an earlier release or a broker of Apache "
                    "stored that the cluster migrates; repeat update-cluster-migration");
    topics_migrate(self);
}

// LIFE

static void on_loop_start(struct broker_topics *topics) {
    struct migration *self = RT_NEW(struct migration);
    self->topics = topics;
    rt_timer_init(&self->again, topics->loop, migrate_retry_fire, "broker.migration_again");
    broker_common_add(topics, &self->common, &broker_feature_migration);
}

static void on_loop_stop(struct broker_common *common) {
    struct migration *self = rt_container_of(common, struct migration, common);
    broker_follower_stop(self->follower);
    rt_timer_cancel(&self->again);
    rt_buf_fini(&self->url);
    rt_buf_fini(&self->url_tls);
    rt_free(self);
}

static void record_follow(struct migration *self) {
    struct rt_arena arena = {0};
    const struct broker_follower_options options = {.loop = self->topics->loop,
                                                    .records =
                                                        self->topics->storage->context.records,
                                                    .retry = RT_RETRY_LONG,
                                                    .owner = self,
                                                    .changed = on_record_read};
    const char *name = rt_arena_print(&arena, "%s/policies", self->topics->spaces.cluster);
    self->follower = broker_follower_start(&options, "/admin/clusters/", name);
    rt_arena_fini(&arena);
}

// The record is read when the first topic needs it.
static void on_settings_change(struct broker_topic *topic) {
    struct migration *self = migration_of(topic->topics);
    if (!self || !topic->name.is_persistent || !topic->topics->spaces.cluster) return;
    if (!self->follower) record_follow(self);
    topic_migrate(topic);
}

const struct broker_feature_kind broker_feature_migration = {
    .name = "migration",
    .on_loop_start = on_loop_start,
    .on_loop_stop = on_loop_stop,
    .on_settings_change = on_settings_change,
};
