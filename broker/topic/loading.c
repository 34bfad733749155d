// Loading of a topic: owner of the bundle, policies, managed ledger, cursors.
#include <assert.h>
#include <string.h>

#include "broker/catalog/policies/topic_claims.h"
#include "broker/catalog/topic_policies/record.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/storage/topic_creation.h"
#include "broker/topic/deleted_partitions.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/properties.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

static void loading_state_free(struct broker_topic *topic) {
    rt_arena_fini(&topic->loading->arena);
    rt_buf_fini(&topic->loading->shadow_source);
    rt_free(topic->loading);
    topic->loading = NULL;
}

// Completes the requests that wait for the topic. One of them may close it.
static void load_complete(struct broker_topic *topic) {
    bool has_failed = topic->err != RT_OK, is_outdated = topic->loading->is_outdated;
    topic->state = BROKER_TOPIC_READY;
    topic->topics->loading_count--;
    broker_topic_hold(topic);
    if (!has_failed) broker_topic_features_configure(topic);
    broker_topic_waits_end(topic);
    loading_state_free(topic);
    if (has_failed || topic->topics->is_closing || topic->is_evicted) broker_topic_close(topic);
    if (is_outdated && topic->state == BROKER_TOPIC_READY) {
        broker_topic_hold(topic);
        broker_topic_policies_read(topic, NULL);
    }
    broker_topic_drop(topic);
}

static void load_fail_not_served(struct broker_topic *topic) {
    broker_topic_fail(topic, RT_ELOCKED,
                      "Namespace bundle for topic not served by this instance. "
                      "Please redo the lookup.");
    load_complete(topic);
}

void broker_topic_on_last_hold_dropped(struct broker_topic *topic) {
    if (topic->state == BROKER_TOPIC_LOADING) return load_complete(topic);
    broker_topic_free_if_idle(topic);
}

static void on_cursors_listed(struct meta_record_op *op, rt_err err) {
    struct broker_topic *topic = rt_container_of(op, struct broker_topic_loading, record)->topic;
    broker_topic_hold(topic);
    if (err) broker_topic_fail(topic, err, "its cursors could not be listed");
    if (!err) broker_topic_cursors_load(topic);
    broker_topic_drop(topic);
}

// THE MANAGED LEDGER

static void on_log_lost(struct managed_events *events, rt_err err) {
    struct broker_topic *topic = rt_container_of(events, struct broker_topic, events);
    rt_log_warn("broker", "topic lost topic=%s err=%s", topic->full, rt_err_name(err));
    broker_topic_close(topic);
}

static void on_ledger_rolled_over(struct managed_events *events) {
    struct broker_topic *topic = rt_container_of(events, struct broker_topic, events);
    const struct broker_feature_kind *const *kind = topic->topics->features;
    for (; *kind && topic->state == BROKER_TOPIC_READY; kind++) {
        if ((*kind)->on_ledger_rollover) (*kind)->on_ledger_rollover(topic);
    }
}

// Called when the source of a shadow topic has changed.
static void on_shadow_source_changed(struct managed_events *events) {
    struct broker_topic *topic = rt_container_of(events, struct broker_topic, events);
    if (topic->state != BROKER_TOPIC_READY) return;
    broker_topic_trimmed(topic);
    broker_topic_wake(topic);
}

static void record_path_print(const struct broker_topic *topic, struct rt_buf *path) {
    rt_buf_print(path, "/managed-ledgers/");
    broker_name_to_managed_ledger(&topic->name, path);
}

static void missing_topic_fail(struct broker_topic *topic) {
    if (broker_namespace_is_of_other_clusters(&topic->topics->spaces, &topic->name))
        broker_topic_fail(topic, RT_EACCESS, BROKER_NAMESPACE_ELSEWHERE);
    else if (topic->loading->is_name_unknown)
        broker_topic_fail(topic, RT_EAGAIN,
                          "The topic is not created while the configuration store does not answer");
    else
        broker_topic_fail(topic, RT_ENOTFOUND, "Topic does not exist");
}

// Features are asked again after each conversion, until none is left.
void broker_topic_migration_continue(struct broker_topic *topic) {
    struct rt_buf path = {0};
    for (const struct broker_feature_kind *const *kind = topic->topics->features; *kind; kind++) {
        if (!topic->err && (*kind)->migrate_stored_data && (*kind)->migrate_stored_data(topic))
            return;
    }
    rt_arena_clear(&topic->loading->arena);
    record_path_print(topic, &path);
    meta_record_list(topic->topics->storage->context.records, &topic->loading->record,
                     rt_buf_bytes(&path), &topic->loading->arena, NULL, on_cursors_listed);
    rt_buf_fini(&path);
}

static void on_log_opened(struct managed_open *open, rt_err err) {
    struct broker_topic *topic = rt_container_of(open, struct broker_topic_loading, open)->topic;
    if (err) {
        // The bookies refuse this broker because another one has fenced the ledger. That is
        // temporary.
        if (err == RT_EACCESS) err = RT_ELOCKED;
        if (err == RT_ENOTFOUND)
            missing_topic_fail(topic);
        else
            broker_topic_fail(topic, err, open->why.text);
        return load_complete(topic);
    }
    topic->log = open->ledger;
    if (open->unrecovered) broker_topic_fail(topic, RT_EUNREACHABLE, open->why.text);
    if (broker_topic_is_queue(topic)) broker_topic_override_settings(topic, &topic->settings);
    broker_admission_load(topic);
    broker_topic_migration_continue(topic);
}

static void non_persistent_open(struct broker_topic *topic) {
    if (topic->creates)
        topic->log = managed_ledger_non_persistent(&topic->topics->storage->context, topic->full);
    else
        missing_topic_fail(topic);
    load_complete(topic);
}

// Opening the log takes the topic from the broker that has it now.
static void log_open(struct broker_topic *topic) {
    if (topic->is_evicted) return load_fail_not_served(topic);
    if (!topic->name.is_persistent) return non_persistent_open(topic);
    struct managed_options options = topic->topics->options;
    struct rt_buf name = {0};
    broker_name_to_managed_ledger(&topic->name, &name);
    rt_buf_append(&name, RT_BYTES("", 1));
    options.creates = topic->creates;
    options.record_create = broker_topic_record_create;
    options.is_automatic = !topic->is_explicit && !broker_topic_is_system(topic);
    options.spares_unfinished = topic->loading->only_held;
    if (topic->loading->shadow_source.size)
        options.shadow_source = (const char *)topic->loading->shadow_source.data;
    options.retention_ms = topic->settings.retention_ms;
    options.retention_bytes = topic->settings.retention_bytes;
    options.recipe = broker_topic_ledger_recipe(topic);
    options.events = &topic->events;
    options.account = topic->account;
    options.is_of_system = broker_topic_is_system(topic);
    topic->events = (struct managed_events){
        .lost = on_log_lost, .rolled = on_ledger_rolled_over, .followed = on_shadow_source_changed};
    managed_ledger_open(&topic->topics->storage->context, &topic->loading->open,
                        (const char *)name.data, &options, on_log_opened);
    topic->loading->open.is_forced = topic->loading->is_forced;
    rt_buf_fini(&name);
}

// THE TENANT'S LIMIT OF TOPICS. A partition was counted when its partitioned topic was created.

static void load_fail(struct broker_topic *topic, rt_err err, const char *why) {
    broker_topic_fail(topic, err, why);
    load_complete(topic);
}

static void on_topic_record_checked(struct meta_record_op *op, rt_err err) {
    struct broker_topic *topic = rt_container_of(op, struct broker_topic_loading, record)->topic;
    if (err == RT_ENOTFOUND) return load_fail(topic, RT_EACCESS, broker_tenant_has_no_topics);
    if (err) return load_fail(topic, err, "its record could not be read");
    log_open(topic);
}

// If the limit is reached, rereads the record: the count may include this very topic, if a lagging
// server has reported its record as missing.
static void on_tenant_quota_claimed(void *owner, rt_err err, const char *why) {
    struct broker_topic *topic = owner;
    struct rt_buf path = {0};
    if (!err) return log_open(topic);
    if (err != RT_EACCESS) return load_fail(topic, err, why);
    record_path_print(topic, &path);
    meta_record_follow(topic->topics->storage->context.records, &topic->loading->record,
                       rt_buf_bytes(&path), &topic->loading->arena, NULL, on_topic_record_checked);
    rt_buf_fini(&path);
}

static void on_topic_record_stat(struct meta_record_op *op, rt_err err) {
    struct broker_topic *topic = rt_container_of(op, struct broker_topic_loading, record)->topic;
    if (err != RT_ENOTFOUND) return on_topic_record_checked(op, err);
    broker_tenant_claim_topics(topic->loop, topic->name.tenant, 1, &topic->topics->is_closing,
                               topic, on_tenant_quota_claimed);
}

static void tenant_limit_check_then_open(struct broker_topic *topic) {
    struct rt_buf path = {0};
    if (!topic->creates || topic->has_whole ||
        !broker_tenant_has_topic_limit(topic->loop, &topic->name))
        return log_open(topic);
    record_path_print(topic, &path);
    meta_record_stat(topic->topics->storage->context.records, &topic->loading->record,
                     rt_buf_bytes(&path), on_topic_record_stat);
    rt_buf_fini(&path);
}

// MAXIMUM NUMBER OF TOPICS in the namespace

// Whether a topic counts towards the limit. `encoded` is its local name. `neighbour` is any topic
// of the same namespace.
static bool counts_toward_topic_limit(const struct broker_name *neighbour,
                                      struct rt_bytes encoded) {
    struct rt_buf full = {0};
    struct broker_name name;
    size_t size = neighbour->full.size - neighbour->local.size;
    rt_buf_append(&full, RT_BYTES(neighbour->full.data, size));
    bool is_internal = !broker_name_decode(encoded, &full) &&
                       !broker_name_parse(rt_buf_bytes(&full), &name) &&
                       broker_topic_is_internal(&name);
    rt_buf_fini(&full);
    return !is_internal;
}

static void on_namespace_topics_listed(struct meta_record_op *op, rt_err err) {
    struct broker_topic *topic = rt_container_of(op, struct broker_topic_loading, record)->topic;
    struct rt_buf local = {0};
    if (err && err != RT_ENOTFOUND) {
        broker_topic_fail(topic, err, "the topics of its namespace could not be counted");
        return load_complete(topic);
    }
    bool is_there = broker_topic_is_internal(&topic->name);
    uint32_t count = 0;
    broker_name_encode(topic->name.local, &local);
    for (size_t i = 0; i < op->name_count && !err; i++) {
        is_there |= rt_bytes_equal(op->names[i], rt_buf_bytes(&local));
        count += counts_toward_topic_limit(&topic->name, op->names[i]);
    }
    rt_buf_fini(&local);
    if (is_there || count < topic->loading->topics_max) return tenant_limit_check_then_open(topic);
    broker_topic_fail(topic, RT_EACCESS, "Exceed maximum number of topics in namespace.");
    load_complete(topic);
}

static void topic_limits_check_then_open(struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct rt_buf path = {0};
    if (!topic->creates || !topic->loading->topics_max) return tenant_limit_check_then_open(topic);
    rt_buf_print(&path, "/managed-ledgers/%.*s/%.*s/persistent", (int)name->tenant.size,
                 (const char *)name->tenant.data, (int)name->space.size,
                 (const char *)name->space.data);
    rt_arena_clear(&topic->loading->arena);
    meta_record_list(topic->topics->storage->context.records, &topic->loading->record,
                     rt_buf_bytes(&path), &topic->loading->arena, NULL, on_namespace_topics_listed);
    rt_buf_fini(&path);
}

// NAMESPACE AND PARTITIONED TOPIC. A partition is created only if the partitioned topic includes
// it, or if there is no such topic and the name merely looks like a partition's. For a shadow
// topic, only the partitioned topic's record names the source; Pulsar's brokers just copy the
// source's ledgers into each partition's record.

// Forbids creating the topic while a shared configuration store is unreachable. Another cluster may
// meanwhile give the name to a partitioned topic, which would hide the new topic's messages from
// its consumers.
static void creation_forbid_if_store_down(struct broker_topic *topic) {
    if (!topic->creates || !topic->name.is_persistent || broker_topic_is_internal(&topic->name))
        return;
    if (!topic->topics->spaces.are_shared ||
        broker_partitions_are_current(topic->topics->storage->context.records))
        return;
    topic->creates = false;
    topic->loading->is_name_unknown = true;
}

static void on_partitions_record_final(struct meta_record_op *op, rt_err err) {
    struct broker_topic *topic = rt_container_of(op, struct broker_topic_loading, record)->topic;
    struct broker_partitions whole = {0};
    if (err && err != RT_ENOTFOUND) {
        broker_topic_fail(topic, err, "its partitioned topic could not be read");
        return load_complete(topic);
    }
    if (!err) {
        struct rt_buf *source = &topic->loading->shadow_source;
        whole = broker_partitions_read(op->data);
        broker_whole_apply(topic, op->data);
        broker_partitions_shadow_source(op->data, topic->name.partition, source);
        if (source->size) rt_buf_append(source, RT_BYTES("", 1));
    }
    topic->has_whole = !err;
    if (err) broker_whole_leave(topic);
    if (topic->creates && err) topic->creates = broker_partition_may_stand_alone(topic);
    if (err) creation_forbid_if_store_down(topic);
    // Another cluster has created the partitioned topic, but has created the partitions only for
    // itself.
    if (!err && topic->loading->takes_shared_partitions) topic->creates = topic->is_wanted;
    if (!err && (whole.is_deleted || (uint32_t)topic->name.partition >= whole.count))
        topic->creates = false;
    topic_limits_check_then_open(topic);
}

// Rereads a missing record, since a lagging server may lack that of a new topic. The partition
// would then run without its properties, which can have a longer retention than the default.
static void on_partitions_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_topic *topic = rt_container_of(op, struct broker_topic_loading, record)->topic;
    struct rt_buf path = {0};
    if (err != RT_ENOTFOUND) return on_partitions_record_final(op, err);
    broker_whole_leave(topic);
    broker_partitions_path(&topic->name, &path);
    meta_record_follow(topic->topics->storage->context.records, op, rt_buf_bytes(&path),
                       &topic->loading->arena, broker_whole_join(topic),
                       on_partitions_record_final);
    rt_buf_fini(&path);
}

// A topic that waits for its policies does not count as loading. Otherwise one namespace with
// unreadable policies would block the bundle loading of all other namespaces.
static void policies_wait_begin(struct broker_topic *topic) {
    topic->loading->reads_policies = true;
    topic->topics->loading_count--;
    if (topic->loading->only_held) topic->topics->bundle_loads.opening--;
}

static void policies_wait_end(struct broker_topic *topic) {
    topic->loading->reads_policies = false;
    topic->topics->loading_count++;
    if (topic->loading->only_held) topic->topics->bundle_loads.opening++;
}

static void on_policies_read(struct broker_topic *topic, rt_err err) {
    policies_wait_end(topic);
    if (topic->is_evicted) return load_fail_not_served(topic);  // the bundle was given up meanwhile
    if (err) {
        broker_topic_fail(topic, err,
                          err == RT_ETIMEDOUT ? "Failed to load topic within timeout"
                          : err == RT_ECORRUPT
                              ? "the record of its policies is damaged. " TOPIC_POLICIES_REMEDY
                              : "its policies could not be read");
        return load_complete(
            topic);  // even for a forced deletion: the policies may name shadow topics
    }
    broker_topic_override_settings(topic, &topic->settings);
    if (topic->name.partition < 0) creation_forbid_if_store_down(topic);
    if (topic->name.partition < 0 || !(topic->creates || topic->name.is_persistent))
        return topic_limits_check_then_open(topic);
    struct rt_buf path = {0};
    broker_partitions_path(&topic->name, &path);
    meta_record_read(topic->topics->storage->context.records, &topic->loading->record,
                     rt_buf_bytes(&path), &topic->loading->arena, broker_whole_join(topic),
                     on_partitions_record_read);
    rt_buf_fini(&path);
}

// Whether the namespace's deletion needs this topic loaded. Such a namespace has no owners, so any
// other load would take the topic away from the deletion, and could recreate records that the
// deletion has already removed.
static bool is_needed_to_delete_namespace(const struct broker_topic *topic) {
    rt_list_each (node, &topic->waiting) {
        if (rt_container_of(node, struct broker_wait, link)->deletes) return true;
    }
    return broker_topic_is_internal(&topic->name) || broker_name_is_staging(&topic->name) ||
           broker_name_holds_delays(&topic->name);
}

static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct broker_topic *topic = rt_container_of(wait, struct broker_topic_loading, space)->topic;
    if (err) {
        broker_topic_fail(topic, err,
                          err == RT_ENOTFOUND ? "Namespace not found" : "metadata failed");
        return load_complete(topic);
    }
    // Avoids a deadlock: the bundle waits for this topic, and the policies may wait for the bundle.
    if (topic->is_evicted) return load_fail_not_served(topic);
    if (space->is_deleted && !is_needed_to_delete_namespace(topic)) {
        broker_topic_fail(topic, RT_ELOCKED, "The namespace is being deleted");
        return load_complete(topic);
    }
    topic->settings = space->settings;
    topic->loading->topics_max = space->creation.topics_max;
    bool needs_no_policy = topic->is_explicit || broker_topic_is_internal(&topic->name) ||
                           broker_name_holds_delays(&topic->name);
    topic->creates &= space->creation.is_allowed || (needs_no_policy && !space->is_deleted);
    topic->loading->takes_shared_partitions =
        topic->topics->spaces.are_shared && !space->is_deleted && !space->is_elsewhere;
    policies_wait_begin(topic);
    if (topic->name.is_persistent)
        broker_topic_policies_read(topic, on_policies_read);
    else
        on_policies_read(topic, RT_OK);
}

// OWNER OF THE BUNDLE. If the namespace does not exist, its bundle has no owner, and reading the
// namespace's policies reports the error.

static void namespace_get(struct broker_topic *topic) {
    topic->loading->space.done = on_namespace_read;
    broker_namespace_get(&topic->topics->spaces, topic->name.tenant, topic->name.space,
                         &topic->loading->space);
}

static void on_owner_looked_up(struct broker_ask *ask, rt_err err) {
    struct broker_topic *topic = rt_container_of(ask, struct broker_topic_loading, ask)->topic;
    ask->done = NULL;  // shows bundle_closing.c that the request is answered
    rt_arena_fini(&ask->arena);
    if (err == RT_ENOTFOUND || (!err && ask->owner == BROKER_OWNER_SELF))
        return namespace_get(topic);
    if (!err) return load_fail_not_served(topic);
    broker_topic_fail(topic, err, "its owner could not be found out");
    load_complete(topic);
}

static void owner_lookup(struct broker_topic *topic) {
    struct broker_topics *topics = topic->topics;
    struct broker_ask *ask = &topic->loading->ask;
    if (!topics->owners || !broker_topic_needs_bundle_owner(&topic->name))
        return namespace_get(topic);
    broker_ask_set_topic(ask, &topic->name);
    if (broker_owners_own_topic(topics->owners, topics->loop, ask)) return namespace_get(topic);
    ask->done = on_owner_looked_up;
    ask->only_looks = topic->loading->only_held;
    broker_owners_ask(topics->owners, topics->loop, ask);
}

static struct broker_topic *topic_new(struct broker_topics *topics,
                                      const struct broker_name *name) {
    struct broker_topic *topic = RT_NEW(struct broker_topic);
    size_t size = name->full.size;
    topic->topics = topics;
    topic->loop = topics->loop;
    topic->full = rt_alloc(size + 1);
    memcpy(topic->full, name->full.data, size);
    topic->full[size] = '\0';
    rt_err err = broker_name_parse(rt_bytes_of(topic->full), &topic->name);
    assert(!err);  // it was parsed before
    if (topic->name.partition >= 0 && (uint32_t)topic->name.partition >= topics->partition_bound)
        topics->partition_bound = (uint32_t)topic->name.partition + 1;
    topic->account = rt_account_get(rt_loop_machine(topic->loop), topic->name.tenant);
    rt_budget_charge(rt_state_budget(topic->loop, topic->account),
                     broker_topic_resident_size(topic));
    topic->began_ms = broker_stats_now_ms(topics);
    rt_list_init(&topic->waiting);
    broker_admission_init(topic);
    rt_list_init(&topic->endings);
    HASH_ADD_KEYPTR(hh, topics->items, topic->full, size, topic);
    return topic;
}

void broker_topic_get(struct broker_topics *topics, const struct broker_name *name,
                      struct broker_wait *wait, bool creates) {
    struct broker_topic *topic = broker_topic_find(topics, name->full);
    wait->creates = creates;
    if (topic) {
        rt_list_push_back(&topic->waiting, &wait->link);
        if (topic->loading && wait->is_forced)
            topic->loading->is_forced = topic->loading->open.is_forced = true;
        bool is_told = topic->is_telling || topic->is_log_closing;
        if (topic->state != BROKER_TOPIC_LOADING && !is_told) broker_topic_tell(topic);
        return;
    }
    topic = topic_new(topics, name);
    topic->creates = topic->is_wanted = creates;
    topic->is_explicit = wait->is_explicit;
    topic->loading = RT_NEW(struct broker_topic_loading);
    topic->loading->topic = topic;
    topic->loading->only_held = wait->only_held;
    topic->loading->is_forced = wait->is_forced;
    topics->loading_count++;
    rt_list_push_back(&topic->waiting, &wait->link);
    owner_lookup(topic);
}
