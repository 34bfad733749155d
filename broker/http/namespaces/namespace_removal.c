// Deletes a namespace. It is marked as deleted first, so that no topic is created meanwhile. Then
// its records are deleted group by group, the namespace's own record last, so an interrupted
// deletion can be repeated. If a record unexpectedly has children, the topics are listed again. A
// forced deletion pauses first, so that other brokers see the mark. An unforced one removes the
// mark again if the namespace has user topics.
#include <string.h>

#include "broker/http/functions/package_removal.h"
#include "broker/http/namespaces/namespace_call.h"
#include "broker/names/former_standby.h"
#include "broker/names/state_topics.h"
#include "broker/service/manage/table_edits.h"
#include "broker/storage/offload/credentials.h"
#include "broker/storage/topic_creation.h"
#include "runtime/backoff.h"

enum { TRIES_MAX = 24 };  // their pauses take about 5.5 s in all

enum children {
    END_DELETION,         // end the deletion; if the call deletes topics, these are deleted again
    DELETED_WITH_TOPICS,  // are deleted if the call deletes topics, otherwise they end the deletion
    DELETED,              // are deleted
    FOLDER,               // are deleted many at a time, since there may be a million
    SCHEMAS,              // are schemas, whose ledgers are deleted first
    NOTED,                // as END_DELETION, but packages go, and the time is stored, first
    OWNERS,               // as END_DELETION, but their brokers get time to close the bundles
    KEPT,                 // belong to other namespaces of the same cluster, so the record is kept
};
static const struct record {
    const char *prefix, *suffix;  // tenant and namespace come between them
    enum children children;
} records[] = {
    {"/managed-ledgers", "/persistent", END_DELETION},
    {"/managed-ledgers", "", END_DELETION},
    {"/admin/partitioned-topics", "/persistent", DELETED_WITH_TOPICS},
    {"/admin/partitioned-topics", "/non-persistent", DELETED_WITH_TOPICS},
    {"/admin/partitioned-topics", "", END_DELETION},
    {"/admin/topic-policies/local", "/persistent", DELETED},
    {"/admin/topic-policies/local", "/non-persistent", DELETED},
    {"/admin/topic-policies/local", "", END_DELETION},
    {"/admin/topic-policies/global", "/persistent", DELETED},
    {"/admin/topic-policies/global", "/non-persistent", DELETED},
    {"/admin/topic-policies/global", "", END_DELETION},
    {"/side-logs", "", DELETED},  // of topics that other software has deleted
    {"/schemas", "", SCHEMAS},
    {"/loadbalance/bundle-data", "", DELETED},
    {"/admin/local-policies", "", END_DELETION},
    {"/namespace", "", OWNERS},
    // Up to this step, an owner that had not seen the mark could still create topics.
    {"/managed-ledgers", "/persistent", END_DELETION},
    {"/managed-ledgers", "", END_DELETION},
    {"/admin/listener-documents", "", DELETED},
    {BROKER_STANDBY_PATH, "", DELETED},
    {BROKER_FOLDERS_PATH, "", FOLDER},
    {"/admin/policies", "", NOTED},
    {"/managed-ledgers", "", KEPT},
    {"/side-logs", "", KEPT},
    {"/admin/partitioned-topics", "", KEPT},
    {"/admin/topic-policies/local", "", KEPT},
    {"/admin/topic-policies/global", "", KEPT},
    {"/admin/local-policies", "", KEPT},
    {"/namespace", "", KEPT},
    {"/admin/policies", "", KEPT},
};
enum { RECORDS = sizeof(records) / sizeof(records[0]) };

static void topics_delete(struct namespace_call *self);
static void topics_list(struct namespace_call *self);

static bool namespace_path_set(struct namespace_call *self) {
    return admin_path_set(&self->topic.call, "/admin/policies/%s/%s", self->tenant, self->space);
}

// MARKING AS DELETED

static bool deleted_mark(struct admin_call *call, json_t *record) {
    namespace_call_of(call)->has_credentials =
        offload_policy_has_credentials(json_object_get(record, "offload_policies"));
    json_object_set_new(record, "deleted", json_true());
    return true;
}

static bool deleted_unmark(struct admin_call *call, json_t *record) {
    (void)call;
    json_object_set_new(record, "deleted", json_false());
    return true;
}

static void on_deleted_mark_cleared(struct admin_call *call, rt_err err) {
    namespace_call_of(call)->removed(call, err && err != RT_ENOTFOUND ? err : RT_EBUSY);
}

// Gives up the deletion because the namespace is not empty, and removes its mark.
static void removal_end(struct namespace_call *self) {
    if (!self->is_marked) return self->removed(&self->topic.call, RT_EBUSY);
    if (namespace_path_set(self))
        admin_update(&self->topic.call, deleted_unmark, on_deleted_mark_cleared);
}

static void records_delete(struct namespace_call *self);

static bool has_cluster(const struct namespace_call *self) {
    return broker_namespace_cluster(rt_bytes_of(self->space)).size > 0;
}

// Returns whether the current record may keep children. The paths of schemas lack the cluster, so
// other namespaces may share the folder.
static bool may_have_children(const struct namespace_call *self) {
    enum children children = records[self->at].children;
    return children == KEPT || (children == SCHEMAS && has_cluster(self));
}

static void removal_repeat(struct namespace_call *self) {
    (self->is_forced ? topics_delete : topics_list)(self);
}

struct removal_pause {
    struct rt_timer timer;
    struct namespace_call *call;
};

static void pause_fire(struct rt_timer *timer) {
    removal_repeat(rt_container_of(timer, struct removal_pause, timer)->call);
}

static void removal_repeat_later(struct namespace_call *self) {
    struct removal_pause *wait = rt_arena_zero(self->topic.call.arena, 1, sizeof(*wait));
    wait->call = self;
    rt_timer_init(&wait->timer, self->topic.call.steps.service->loop, pause_fire, "admin.removal");
    rt_timer_backoff(&wait->timer, RT_RETRY_FAST, self->tries);
}

static void on_record_deleted(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err == RT_EBUSY && may_have_children(self)) err = RT_OK;
    const bool pauses = self->is_forced || records[self->at].children == OWNERS;
    if (err == RT_EBUSY && ++self->tries < TRIES_MAX)
        return (pauses ? removal_repeat_later : removal_repeat)(self);
    if (err == RT_EBUSY && self->is_forced && records[self->at].children == OWNERS)
        return admin_refuse(call, 503, "A broker still owns a bundle of %s/%s. Repeat the deletion",
                            self->tenant, self->space);
    if (err == RT_EBUSY && self->is_forced)
        return admin_refuse(call, 503,
                            "The metadata folder %s is not empty, probably because a broker still "
                            "creates topics. Repeat the deletion",
                            call->steps.path);
    if (err == RT_EBUSY) return removal_end(self);
    if (err && err != RT_ENOTFOUND) return self->removed(call, err);
    self->at++;
    records_delete(self);
}

static bool record_path_set(struct namespace_call *self) {
    const struct record *record = &records[self->at];
    struct rt_bytes space = rt_bytes_of(self->space);
    if (record->children == SCHEMAS) space = broker_namespace_local(space);
    if (record->children == KEPT) space = broker_namespace_cluster(space);
    return admin_path_set(&self->topic.call, "%s/%s/%.*s%s", record->prefix, self->tenant,
                          (int)space.size, (const char *)space.data, record->suffix);
}

static void record_delete(struct namespace_call *self) {
    if (record_path_set(self)) admin_delete(&self->topic.call, on_record_deleted);
}

// SCHEMAS with the ledgers of their versions

static void next_schema_erase(struct namespace_call *self);

static void on_schema_erased(struct broker_schema_erasing *op, rt_err err) {
    struct namespace_call *self = rt_container_of(op, struct namespace_call, schema);
    if (err && err != RT_ENOTFOUND) return self->removed(&self->topic.call, err);
    next_schema_erase(self);
}

static void next_schema_erase(struct namespace_call *self) {
    const struct managed_context *context = &self->topic.call.site->topics->storage->context;
    if (!self->child_count) return record_delete(self);
    const char *path = self->children[--self->child_count];
    broker_schema_erase(context, &self->schema, rt_bytes_of(path + sizeof("/schemas")),
                        on_schema_erased);
}

// Deletes only the schemas of the topics that were just deleted, since other namespaces may share
// the folder.
static void deleted_topics_schemas_erase(struct namespace_call *self) {
    const struct topic_call *topics = &self->topic;
    size_t count = self->deletes_topics ? topics->partitions : 0;
    self->children = rt_arena_zero(topics->call.arena, count + 1, sizeof(*self->children));
    self->child_count = count;
    for (size_t i = 0; i < count; i++) {
        struct rt_buf path = {0};
        rt_buf_print(&path, "/schemas/");
        broker_schema_id(&topics->names[i], &path);
        self->children[i] = rt_arena_text(topics->call.arena, rt_buf_bytes(&path));
        rt_buf_fini(&path);
    }
    next_schema_erase(self);
}

// CHILDREN of a record are deleted before it

static void on_children_deleted(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err) return self->removed(call, err);
    record_delete(self);
}

static void on_folder_erased(struct broker_folder_erasing *erasing, rt_err err) {
    on_children_deleted(&rt_container_of(erasing, struct namespace_call, folder)->topic.call, err);
}

static void on_children_listed(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    bool are_schemas = records[self->at].children == SCHEMAS;
    size_t count = err ? 0 : call->steps.record.name_count;
    if (err && err != RT_ENOTFOUND) return self->removed(call, err);
    if (!count) return record_delete(self);
    self->children = rt_arena_zero(call->arena, count, sizeof(*self->children));
    self->child_count = count;
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes name = call->steps.record.names[i];
        self->children[i] = rt_arena_print(call->arena, "%s/%.*s", call->steps.path, (int)name.size,
                                           (const char *)name.data);
    }
    if (are_schemas) return next_schema_erase(self);
    if (records[self->at].children != FOLDER)
        return admin_delete_all(call, self->children, count, on_children_deleted);
    self->folder = (struct broker_folder_erasing){self->children, count, on_folder_erased};
    broker_folder_erase(&self->folder, call->steps.service);
}

// THE TIME OF THE DELETION, which tells group coordinators to drop the namespace's state

static rt_err deletion_time_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                                  struct rt_why *why) {
    const struct namespace_call *self = rt_container_of(edit, struct namespace_call, end_edit);
    uint64_t now_ns = rt_machine_wall_ns(rt_loop_machine(self->topic.call.steps.service->loop));
    (void)item;
    (void)why;
    // Each deletion gets a later time than the one before, even if this clock is behind.
    const json_int_t now_ms = (json_int_t)(now_ns / RT_NS_PER_MS);
    const json_int_t former_ms = json_integer_value(json_object_get(*value, "ms"));
    const bool is_behind = now_ms <= former_ms && former_ms < INT64_MAX;
    json_decref(*value);
    *value = json_pack("{sI}", "ms", is_behind ? former_ms + 1 : now_ms);
    return RT_OK;
}

// Goes on even if the time could not be stored, so that a full table does not keep namespaces from
// being deleted.
static void on_deletion_time_stored(struct broker_table_edit *edit, rt_err err) {
    struct namespace_call *self = rt_container_of(edit, struct namespace_call, end_edit);
    if (err) return self->removed(&self->topic.call, err);
    if (self->end_item.err)
        rt_log_warn("broker", "Kafka's groups outlast their namespace namespace=%s/%s why=\"%s\"",
                    self->tenant, self->space, self->end_item.why);
    record_delete(self);
}

static void deletion_time_store(struct namespace_call *self) {
    struct admin_call *call = &self->topic.call;
    self->end_item = (struct broker_table_item){
        .key = rt_bytes_of(rt_arena_print(call->arena, "%s/%s", self->tenant, self->space))};
    self->end_edit = (struct broker_table_edit){.kind = BROKER_TABLE_ENDS,
                                                .items = &self->end_item,
                                                .count = 1,
                                                .arena = call->arena,
                                                .merge = deletion_time_merge,
                                                .done = on_deletion_time_stored};
    broker_table_edit_start(&self->end_edit, broker_service_tables(call->steps.service));
}

static void on_packages_deleted(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err) return self->removed(call, err);
    deletion_time_store(self);
}

static void on_offloaded_objects_gone(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err) return self->removed(call, err);
    admin_packages_remove(call, self->tenant, self->space, on_packages_deleted);
}

static void records_delete(struct namespace_call *self) {
    enum children children = self->at == RECORDS ? KEPT : records[self->at].children;
    if (self->at == RECORDS || (children == KEPT && !has_cluster(self)))
        return self->removed(&self->topic.call, RT_OK);
    if (children == SCHEMAS && has_cluster(self)) return deleted_topics_schemas_erase(self);
    if (children == NOTED && self->has_credentials)
        return namespace_objects_await(self, on_offloaded_objects_gone);
    if (children == NOTED) return on_offloaded_objects_gone(&self->topic.call, RT_OK);
    if (children == END_DELETION || children == OWNERS || children == KEPT ||
        (children == DELETED_WITH_TOPICS && !self->deletes_topics))
        return record_delete(self);
    if (record_path_set(self)) admin_list(&self->topic.call, on_children_listed);
}

// TOPICS. Disconnected clients return at once and may create a topic again before they see the
// mark. Then the topics are deleted again.

static void each_topic_delete(struct topic_call *self) {
    topic_end(self, true);
}

static void on_topics_deleted(struct topic_call *self) {
    records_delete(namespace_call_of(&self->call));
}

static void topics_delete(struct namespace_call *self) {
    self->at = 0;
    self->range = (struct broker_range){0, UINT32_MAX};
    self->deletes = true;
    space_run(self, each_topic_delete, on_topics_deleted);
}

// A namespace with only system topics counts as empty, and they are deleted with it. The topics are
// listed twice. The first time is before the namespace is marked, so that a refused call does not
// disturb clients. The second is afterwards, since a client may have created a topic before its
// broker saw the mark. Such a topic is kept, and aborts the deletion.
static const struct {
    const char *prefix, *domain;
} topic_lists[] = {{"/admin/partitioned-topics", "non-persistent"},
                   {"/admin/partitioned-topics", "persistent"},
                   {"/managed-ledgers", "persistent"}};
enum { TOPIC_LISTS = sizeof(topic_lists) / sizeof(topic_lists[0]) };

static void topic_folder_list(struct namespace_call *self);

static bool record_keep_unchanged(struct admin_call *call, json_t *record) {
    (void)call;
    (void)record;
    return true;
}

// Rewrites each root node of topics. Its new version fails topic creations that read the namespace
// before the mark. RT_EAGAIN is fine: it means that other deletions have rewritten the root, which
// has the same effect.
static void next_root_version_bump(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err && err != RT_ENOTFOUND && err != RT_EAGAIN) return self->removed(call, err);
    if (self->at == BROKER_TOPIC_ROOTS) return removal_repeat(self);
    if (admin_path_set(call, "%s", broker_topic_roots[self->at++]))
        admin_update(call, record_keep_unchanged, next_root_version_bump);
}

static void on_marked_deleted(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    if (err) return self->removed(call, err);
    self->is_marked = true;
    self->at = 0;
    next_root_version_bump(call, RT_OK);
}

static void namespace_mark_deleted(struct namespace_call *self) {
    if (namespace_path_set(self)) admin_update(&self->topic.call, deleted_mark, on_marked_deleted);
}

// Returns whether the topic is a system topic that is deleted with its namespace. The log of a
// state machine is not, because it holds messages or offsets of other namespaces.
static bool ends_with_namespace(const struct namespace_call *self, struct rt_bytes local) {
    return broker_local_name_is_system(self->tenant, self->space, local) &&
           !broker_local_is_machine_log(local);
}

static void on_topic_folder_listed(struct admin_call *call, rt_err err) {
    struct namespace_call *self = namespace_call_of(call);
    bool are_internal = true;
    if (err && err != RT_ENOTFOUND) return self->removed(call, err);
    for (size_t i = 0; !err && i < call->steps.record.name_count; i++) {
        struct rt_buf local = {0};
        are_internal &= !broker_name_decode(call->steps.record.names[i], &local) &&
                        ends_with_namespace(self, rt_buf_bytes(&local));
        rt_buf_fini(&local);
    }
    if (!err) self->system_topics += call->steps.record.name_count;
    if (!are_internal) return removal_end(self);
    if (++self->at < TOPIC_LISTS) return topic_folder_list(self);
    if (!self->is_marked) return namespace_mark_deleted(self);
    self->deletes_topics = self->keeps_user_topics = self->system_topics > 0;
    self->at = 0;
    if (self->deletes_topics)
        topics_delete(self);
    else
        records_delete(self);
}

static void topic_folder_list(struct namespace_call *self) {
    if (admin_path_set(&self->topic.call, "%s/%s/%s/%s", topic_lists[self->at].prefix, self->tenant,
                       self->space, topic_lists[self->at].domain))
        admin_list(&self->topic.call, on_topic_folder_listed);
}

static void topics_list(struct namespace_call *self) {
    self->at = 0;
    self->system_topics = 0;
    topic_folder_list(self);
}

// Only the last cluster in the namespace's list may delete it. Clusters may share the record, and
// topics may have messages that other clusters lack.
bool namespace_may_be_removed(struct admin_call *call, const char *space) {
    if (broker_namespace_needs_no_record(rt_bytes_of(space))) return true;  // never replicated
    json_t *record = admin_record(call);
    if (!record) return false;
    const json_t *clusters = json_object_get(record, "replication_clusters");
    const char *first = json_string_value(json_array_get(clusters, 0));
    const char *tenant = admin_param(call, "tenant");
    bool is_replicated = json_array_size(clusters) > 1;
    bool is_foreign = first && strcmp(first, call->site->cluster) != 0;
    if (is_replicated)
        admin_refuse(call, 412,
                     "Cannot delete the global namespace %s/%s. There are still more than one "
                     "replication clusters configured.",
                     tenant, space);
    else if (is_foreign)
        admin_refuse(call, 412,
                     "The namespace %s/%s belongs to the cluster %s. Delete it there, or first set "
                     "its clusters to this one",
                     tenant, space, first);
    json_decref(record);
    return !is_replicated && !is_foreign;
}

void namespace_remove(struct namespace_call *self, bool deletes_topics, admin_step *removed) {
    self->deletes_topics = self->is_forced = deletes_topics;
    self->is_marked = false;
    self->removed = removed;
    self->at = self->tries = 0;
    if (deletes_topics)
        namespace_mark_deleted(self);
    else
        topics_list(self);
}
