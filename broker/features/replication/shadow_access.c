#include "broker/features/replication/shadow_access.h"

#include "broker/auth/tables/tables.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/shadow_record.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

extern const struct broker_feature_kind
    broker_feature_shadow_access;  // declared in broker/features/features.h

static const char denied[] =
    "The role that has created this shadow topic may no longer consume "
    "from its source. Grant the permission again, or delete the topic.";

struct common {
    struct broker_common common;
    const struct broker_auth *auth;
    struct broker_tables_watch watch;
    struct rt_list accesses;
};

struct access {
    struct broker_feature feature;
    struct rt_list link;
    const struct broker_auth *auth;
    struct rt_buf full;
    struct broker_name source;  // borrows from `full`
    char *role;
    struct meta_record_op record;
    struct rt_arena arena;
    struct meta_client_watch tenant_watch, space_watch;
    json_t *tenant;  // the record of the source's tenant, during a check
    struct rt_timer retry;
    bool is_checking, checks_again, is_denied;
};

static struct access *access_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct access, feature);
}

static struct meta_records *records_of(const struct access *self) {
    return self->feature.topic->topics->storage->context.records;
}

// THE VERDICT

// Fails the load of a topic whose permission is revoked, unless all waiting requests are deletions.
static void load_refuse(struct broker_topic *topic) {
    topic->is_evicted = true;  // it is closed as soon as these requests have run
    rt_list_each (node, &topic->waiting) {
        if (!rt_container_of(node, struct broker_wait, link)->deletes)
            broker_topic_fail(topic, RT_EACCESS, denied);
    }
}

static void access_check(struct access *self);

// An error proves nothing: a loaded topic stays, and the check is repeated.
static void access_check_end(struct access *self, rt_err err) {
    struct broker_topic *topic = self->feature.topic;
    json_decref(self->tenant);
    self->tenant = NULL;
    self->is_checking = false;
    rt_arena_clear(&self->arena);
    if (topic->state == BROKER_TOPIC_LOADING && err) {
        broker_topic_fail(topic, err, "the permission to read its source could not be checked");
    } else if (topic->state == BROKER_TOPIC_LOADING && self->is_denied) {
        load_refuse(topic);
    } else if (topic->state == BROKER_TOPIC_READY && self->is_denied) {
        rt_log_warn("broker",
                    "shadow topic closed, its role may not read the source topic=%s role=%s",
                    topic->full, self->role);
        broker_topic_close(topic);
    } else if (topic->state == BROKER_TOPIC_READY && err) {
        rt_timer_retry(&self->retry, RT_RETRY_LONG);
    } else if (self->checks_again) {
        access_check(self);
    }
    broker_topic_drop(topic);
}

// THE RECORDS that grant the permission. Both are watched.

static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct access *self = rt_container_of(op, struct access, record);
    const struct broker_authority by = broker_auth_authority(self->auth);
    const struct broker_access_request request = {.action = BROKER_CONSUME, .topic = &self->source};
    json_t *space = NULL;
    if (!err) err = broker_auth_record_parse(op->data, &space);
    if (err == RT_ENOTFOUND) err = RT_OK;
    const struct broker_asking asking = {
        .roles = {self->role}, .tenant = self->tenant, .space = space, .access_request = &request};
    if (!err) err = broker_decide(&by, &asking).err;
    if (!err || err == RT_EACCESS) self->is_denied = err == RT_EACCESS;
    json_decref(space);
    access_check_end(self, err == RT_EACCESS ? RT_OK : err);
}

static void policies_read_and_watch(struct access *self, size_t name_size,
                                    struct meta_client_watch *watch,
                                    void (*done)(struct meta_record_op *op, rt_err err)) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "/admin/policies/%.*s", (int)name_size,
                 (const char *)self->source.tenant.data);
    meta_record_follow(records_of(self), &self->record, rt_buf_bytes(&path), &self->arena, watch,
                       done);
    rt_buf_fini(&path);
}

static void on_tenant_read(struct meta_record_op *op, rt_err err) {
    struct access *self = rt_container_of(op, struct access, record);
    if (!err) err = broker_auth_record_parse(op->data, &self->tenant);
    if (self->feature.topic->state == BROKER_TOPIC_CLOSING) err = RT_ECANCELED;
    if (err && err != RT_ENOTFOUND) return access_check_end(self, err);
    policies_read_and_watch(self, self->source.tenant.size + 1 + self->source.space.size,
                            &self->space_watch, on_namespace_read);
}

static void access_check(struct access *self) {
    self->checks_again = self->is_checking;
    if (self->is_checking || self->feature.topic->state == BROKER_TOPIC_CLOSING) return;
    self->is_checking = true;
    rt_timer_cancel(&self->retry);
    broker_topic_hold(self->feature.topic);
    policies_read_and_watch(self, self->source.tenant.size, &self->tenant_watch, on_tenant_read);
}

static void on_tenant_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    (void)event;  // this also happens when the session has ended
    access_check(rt_container_of(watch, struct access, tenant_watch));
}

static void on_namespace_changed(struct meta_client_watch *watch,
                                 const struct proto_zk_event *event) {
    (void)event;
    access_check(rt_container_of(watch, struct access, space_watch));
}

static void on_auth_table_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                                  struct rt_bytes space, struct rt_bytes key) {
    if (kind == BROKER_TABLE_OWNERS) return;
    rt_list_each (node, &rt_container_of(watch, struct common, watch)->accesses) {
        struct access *self = rt_container_of(node, struct access, link);
        if (self->role &&
            (!key.size || (kind == BROKER_TABLE_USERS
                               ? rt_bytes_equal(key, rt_bytes_of(self->role))
                               : rt_bytes_equal(space, broker_name_namespace(&self->source)))))
            access_check(self);
    }
}

static void retry_fire(struct rt_timer *timer) {
    access_check(rt_container_of(timer, struct access, retry));
}

// LOADING. The role of a partition is in the record of its partitioned topic.

static void on_partitions_read(struct meta_record_op *op, rt_err err) {
    struct access *self = rt_container_of(op, struct access, record);
    json_t *record = NULL;
    if (!err) err = rt_json_parse(op->data, &record, NULL);
    const char *role = json_string_value(
        json_object_get(json_object_get(record, "properties"), BROKER_SHADOW_ROLE));
    if (role) self->role = rt_strdup(role);
    json_decref(record);
    self->checks_again = self->role != NULL;
    access_check_end(self, err == RT_ENOTFOUND ? RT_OK : err);
}

static void partitions_read(struct access *self) {
    struct rt_buf path = {0};
    self->is_checking = true;
    broker_topic_hold(self->feature.topic);
    broker_partitions_path(&self->feature.topic->name, &path);
    meta_record_read(records_of(self), &self->record, rt_buf_bytes(&path), &self->arena, NULL,
                     on_partitions_read);
    rt_buf_fini(&path);
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    struct broker_common *common = broker_common_of(topic->topics, &broker_feature_shadow_access);
    (void)has_cursor;
    if (!common || !managed_ledger_is_shadow(topic->log)) return;
    const struct broker_auth *auth = rt_container_of(common, struct common, common)->auth;
    if (!broker_auth_authorizes(auth)) return;
    struct access *self = RT_NEW(struct access);
    struct rt_bytes role = managed_ledger_property(topic->log, BROKER_SHADOW_ROLE);
    self->auth = auth;
    rt_list_push_back(&rt_container_of(common, struct common, common)->accesses, &self->link);
    self->tenant_watch.fired = on_tenant_changed;
    self->space_watch.fired = on_namespace_changed;
    rt_timer_init(&self->retry, topic->loop, retry_fire, "broker.shadow_access");
    broker_feature_add(topic, &self->feature, &broker_feature_shadow_access);
    broker_name_complete(managed_ledger_property(topic->log, BROKER_SHADOW_SOURCE), &self->full);
    if (broker_name_parse(rt_buf_bytes(&self->full), &self->source)) return;  // it is empty
    if (role.size) {
        self->role = rt_strdup(rt_arena_text(&self->arena, role));
        access_check(self);
    } else if (topic->name.partition >= 0) {
        partitions_read(self);
    }
}

// Refuses requests that have arrived since access was denied.
static void on_settings_change(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_shadow_access);
    if (feature && access_of(feature)->is_denied && topic->loading) load_refuse(topic);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct access *self = access_of(feature);
    (void)deletes;
    rt_timer_cancel(&self->retry);
    if (self->is_checking) meta_record_cancel(&self->record);
}

static void destroy(struct broker_feature *feature) {
    struct access *self = access_of(feature);
    rt_list_remove(&self->link);
    meta_records_unwatch(records_of(self), &self->tenant_watch);
    meta_records_unwatch(records_of(self), &self->space_watch);
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->full);
    rt_free(self->role);
    rt_free(self);
}

// LOOPS

void broker_shadow_access_start(struct broker_topics *topics, const struct broker_auth *auth) {
    struct common *self = RT_NEW(struct common);
    self->auth = auth;
    self->watch.changed = on_auth_table_changed;
    rt_list_init(&self->accesses);
    broker_tables_watch(broker_auth_tables(auth), &self->watch);
    broker_common_add(topics, &self->common, &broker_feature_shadow_access);
}

const struct broker_auth *broker_topics_auth(const struct broker_topics *topics) {
    const struct broker_common *common = broker_common_of(topics, &broker_feature_shadow_access);
    return common ? rt_container_of(common, const struct common, common)->auth : NULL;
}

static void on_loop_stop(struct broker_common *common) {
    struct common *self = rt_container_of(common, struct common, common);
    broker_tables_unwatch(&self->watch);
    while (rt_list_pop_front(&self->accesses)) continue;  // their topics end later
    rt_free(self);
}

const struct broker_feature_kind broker_feature_shadow_access = {
    .name = "shadow_access",
    .on_loop_stop = on_loop_stop,
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
};
