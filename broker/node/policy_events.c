#include "broker/node/policy_events.h"

#include <string.h>

#include "broker/auth/own_login.h"
#include "broker/catalog/topic_policies/migration.h"
#include "broker/features/replication/cluster_data.h"
#include "runtime/log.h"

enum { TIMEOUT_MS = 60000 };

struct broker_policy_events {
    struct topic_policies_owner owner;
    struct topic_policies *policies;
    struct topic_policies_migration *migration;  // NULL: not started
    struct rt_task migration_closed, policies_closed;
    unsigned open;  // of these two
    struct rt_loop *loop;
    struct rt_task *closed;
    const struct broker_config *config;
    struct rt_arena arena;  // of the client's options
    struct replication_cluster_data access;
    unsigned count;
    struct broker_topics *topics[];
};

// CHANGES are announced to all loops.

struct news {
    struct rt_task task;
    struct broker_topics *topics;
    char topic[];
};

static void on_change_arrived(struct rt_task *task) {
    struct news *news = rt_container_of(task, struct news, task);
    struct broker_name name;
    if (!broker_name_parse(rt_bytes_of(news->topic), &name))
        broker_topics_reload_overrides(news->topics, &name);
    rt_free(news);
}

static void on_topic_policies_changed(struct topic_policies_owner *owner,
                                      const struct broker_name *topic) {
    const struct broker_policy_events *events =
        rt_container_of(owner, const struct broker_policy_events, owner);
    for (unsigned i = 0; i < events->count; i++) {
        struct news *news = rt_alloc_zero(1, sizeof(*news) + topic->full.size + 1);
        memcpy(news->topic, topic->full.data, topic->full.size);
        news->topics = events->topics[i];
        rt_task_init(&news->task, on_change_arrived, "broker.policy_news");
        rt_post(news->topics->loop, &news->task);
    }
}

// OPENING

struct broker_policy_events *broker_policy_events_open(struct rt_loop *loop,
                                                       struct broker_topics *const *topics,
                                                       unsigned count,
                                                       const struct broker_config *config) {
    struct broker_policy_events *events =
        rt_alloc_zero(1, sizeof(*events) + count * sizeof(events->topics[0]));
    events->owner.changed = on_topic_policies_changed;
    events->config = config;
    events->loop = loop;
    events->count = count;
    memcpy(events->topics, topics, count * sizeof(events->topics[0]));
    const struct topic_policies_options options = {
        .loop = loop,
        .registry = {&topics[0]->storage->context, &topics[0]->options.recipe},
        .cluster = config->cluster,
        .timeout_ms = TIMEOUT_MS,
        .owner = &events->owner};
    events->policies = topic_policies_open(&options);
    // Brokers without a shared login cannot share a system topic, so new topic-level policies go to
    // the metadata. A standalone stores them there too, where Geminga 0.4 looks for them.
    if (config->authenticates && !broker_has_shared_login(config))
        topic_policies_keep_records(events->policies);
    return events;
}

struct topic_policies *broker_policy_events_of(const struct broker_policy_events *events) {
    return events->policies;
}

struct client *broker_policy_events_client(const struct broker_policy_events *events) {
    if (topic_policies_keeps_records(events->policies)) return NULL;
    return topic_policies_client(events->policies);
}

// OPENING THE CLIENT

// The listeners' lookups use this client, too. It gives up a half-open connection after two of
// these intervals, well before their requests time out.
enum { KEEP_ALIVE_MS = 5000 };

// Reads how the broker connects to its own cluster, from the same keys as for other clusters.
static rt_err own_client_open(struct broker_policy_events *events, const char *url,
                              const char *url_tls, struct rt_why *why) {
    rt_err err = replication_cluster_data_own(url, url_tls, events->config, &events->arena,
                                              &events->access, why);
    if (err) return err;
    struct client_options options = replication_own_client_options(&events->access);
    options.keep_alive_ms = KEEP_ALIVE_MS;
    err = topic_policies_start(events->policies, &options, why);
    if (!err && !topic_policies_keeps_records(events->policies))
        events->migration = topic_policies_migrate(events->policies);
    return err;
}

void broker_policy_events_start(struct broker_policy_events *events, const char *url,
                                const char *url_tls) {
    struct rt_why why = {{0}};
    if (own_client_open(events, url, url_tls, &why))
        rt_log_error("broker",
                     "policies of single topics cannot be read or changed, because the "
                     "broker cannot connect to itself why=%s",
                     why.text);
}

// CLOSING

static void closing_count_down(struct broker_policy_events *events) {
    if (--events->open == 0) rt_defer(events->loop, events->closed);
}

static void on_migration_closed(struct rt_task *task) {
    closing_count_down(rt_container_of(task, struct broker_policy_events, migration_closed));
}

static void on_policies_closed(struct rt_task *task) {
    closing_count_down(rt_container_of(task, struct broker_policy_events, policies_closed));
}

void broker_policy_events_close(struct broker_policy_events *events, struct rt_loop *loop,
                                struct rt_task *closed) {
    if (!events) return rt_defer(loop, closed);
    events->closed = closed;
    events->open = 1u + (events->migration ? 1u : 0u);
    rt_task_init(&events->migration_closed, on_migration_closed, "broker.policy_migration");
    rt_task_init(&events->policies_closed, on_policies_closed, "broker.policy_events");
    if (events->migration)
        topic_policies_migration_close(events->migration, &events->migration_closed);
    topic_policies_close(events->policies, &events->policies_closed);
}

void broker_policy_events_free(struct broker_policy_events *events) {
    if (!events) return;
    topic_policies_free(events->policies);
    rt_arena_fini(&events->arena);
    rt_free(events);
}
