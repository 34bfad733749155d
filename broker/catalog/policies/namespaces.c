#include "broker/catalog/policies/namespaces.h"

#include <string.h>

#include "broker/names/topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static void namespace_read(struct broker_namespace *namespace);

static void reading_end(struct broker_namespaces *namespaces);

static void namespace_free(struct broker_namespace *namespace) {
    struct broker_namespaces *namespaces = namespace->namespaces;
    meta_records_unwatch(namespaces->access->records, &namespace->watch);
    HASH_DEL(namespaces->items, namespace);
    rt_timer_cancel(&namespace->retry);
    rt_arena_fini(&namespace->arena);
    rt_buf_fini(&namespace->record);
    json_decref(namespace->properties);
    rt_free(namespace);
}

// APPLYING A RECORD

// Parses the record into `fresh`, without its permissions, which may be numerous and which no topic
// needs. Refuses a damaged record, because treating it as empty would switch off the namespace's
// quotas.
static rt_err record_parse(struct broker_namespace *namespace, struct rt_bytes data) {
    struct rt_why why = {{0}};
    rt_err err = rt_json_parse(data, &namespace->fresh, &why);
    if (!err && namespace->fresh && !json_is_object(namespace->fresh))
        err = rt_why_set(&why, RT_EINVAL, "not a JSON object");
    json_object_del(namespace->fresh, "auth_policies");
    if (!err) return RT_OK;
    rt_log_error("broker", "the record of a namespace is damaged namespace=%s why=%s",
                 namespace->name, why.text);
    return RT_ECORRUPT;
}

// Returns whether the namespace lists only other clusters. False without a list, as its name then
// contains its cluster, and for pulsar/system, which every cluster uses.
static bool is_of_other_clusters(const struct broker_namespace *namespace, const json_t *record) {
    const struct broker_namespaces *namespaces = namespace->namespaces;
    const json_t *listed = json_object_get(record, "replication_clusters");
    if (!namespaces->are_shared || strcmp(namespace->name, "pulsar/system") == 0) return false;
    return json_array_size(listed) > 0 && !rt_json_has_text(listed, namespaces->cluster) &&
           !rt_json_has_text(json_object_get(record, "allowed_clusters"), namespaces->cluster);
}

static void settings_update(struct broker_namespace *namespace, const json_t *record) {
    namespace->settings = namespace->namespaces->settings;
    namespace->creation = namespace->namespaces->creation;
    namespace->is_deleted = json_is_true(json_object_get(record, "deleted"));
    namespace->is_elsewhere = is_of_other_clusters(namespace, record);
    broker_policies_apply(record, namespace->namespaces->cluster, &namespace->settings,
                          &namespace->creation);
    if (namespace->is_deleted || namespace->is_elsewhere) namespace->creation.is_allowed = false;
    json_decref(namespace->properties);
    namespace->properties = json_incref(json_object_get(record, "properties"));
    namespace->sharing = broker_sharing_of(record);
}

static void watches_notify(const struct broker_namespace *namespace) {
    rt_list_each (node, &namespace->namespaces->watches) {
        struct broker_namespace_watch *watch =
            rt_container_of(node, struct broker_namespace_watch, link);
        watch->changed(watch, namespace);
    }
}

static void change_report(const struct broker_namespace *namespace) {
    namespace->namespaces->changed(namespace->namespaces, namespace);
    watches_notify(namespace);
}

static void settings_recompute(struct broker_namespace *namespace) {
    json_t *record = NULL;
    // Cannot fail, because record_parse has accepted the record.
    RT_IGNORE(rt_json_parse(rt_buf_bytes(&namespace->record), &record, NULL));
    settings_update(namespace, record);
    json_decref(record);
    change_report(namespace);
}

void broker_namespaces_recompute_settings(struct broker_namespaces *namespaces) {
    struct broker_namespace *namespace, *next;
    HASH_ITER (hh, namespaces->items, namespace, next) {
        if (namespace->record.size) settings_recompute(namespace);
    }
}

struct rt_bytes broker_namespace_record(const struct broker_namespaces *namespaces,
                                        struct rt_bytes full) {
    const struct broker_namespace *namespace = NULL;
    HASH_FIND(hh, namespaces->items, full.data, full.size, namespace);
    return namespace ? rt_buf_bytes(&namespace->record) : RT_BYTES(NULL, 0);
}

static const struct broker_namespace *namespace_of(const struct broker_namespaces *namespaces,
                                                   const struct broker_name *topic) {
    const struct broker_namespace *namespace = NULL;
    size_t size = topic->tenant.size + 1 + topic->space.size;
    HASH_FIND(hh, namespaces->items, topic->tenant.data, size, namespace);
    return namespace;
}

struct broker_sharing broker_namespace_sharing(const struct broker_namespaces *namespaces,
                                               const struct broker_name *topic) {
    const struct broker_namespace *namespace = namespace_of(namespaces, topic);
    return namespace ? namespace->sharing : (struct broker_sharing){0};
}

const json_t *broker_namespace_properties(const struct broker_namespaces *namespaces,
                                          const struct broker_name *topic) {
    const struct broker_namespace *namespace = namespace_of(namespaces, topic);
    return namespace ? namespace->properties : NULL;
}

const char *broker_namespace_isolation(const struct broker_namespaces *namespaces,
                                       const struct broker_name *topic) {
    const struct broker_namespace *namespace = namespace_of(namespaces, topic);
    return namespace ? namespace->isolation : NULL;
}

bool broker_namespace_is_of_other_clusters(const struct broker_namespaces *namespaces,
                                           const struct broker_name *topic) {
    if (!namespaces->are_shared || broker_name_is_system(topic)) return false;
    const struct broker_namespace *namespace = namespace_of(namespaces, topic);
    return namespace && namespace->is_elsewhere;
}

// THE BOOKIE AFFINITY GROUP

static const char *isolation_intern(struct broker_namespaces *namespaces, struct rt_bytes text) {
    size_t i = 0;
    json_t *known;
    if (!namespaces->isolations) namespaces->isolations = json_array();
    json_array_foreach(namespaces->isolations, i, known) {
        if (rt_bytes_equal(rt_bytes_of(json_string_value(known)), text))
            return json_string_value(known);
    }
    known = json_stringn_nocheck((const char *)text.data, text.size);
    json_array_append_new(namespaces->isolations, known);
    return json_string_value(known);
}

// Returns the bookie affinity group in the form that Pulsar's brokers store with a ledger, so that
// Apache's auto-recovery honours it, too. Invalid local policies count as empty.
static const char *bookie_isolation_text_of(struct broker_namespaces *namespaces,
                                            struct rt_bytes local) {
    json_t *record = NULL;
    struct rt_buf text = {0};
    RT_IGNORE(rt_json_parse(local, &record, NULL));
    const json_t *group = json_object_get(record, "bookieAffinityGroup");
    json_t *primary = json_object_get(group, "bookkeeperAffinityGroupPrimary");
    const char *secondary =
        json_string_value(json_object_get(group, "bookkeeperAffinityGroupSecondary"));
    if (json_string_length(primary)) {
        json_t *config = json_pack(
            "{s:s, s:{s:O, s:s}}", "policyClass",
            "org.apache.pulsar.bookie.rackawareness.IsolatedBookieEnsemblePlacementPolicy",
            "properties", "isolationBookieGroups", primary, "secondaryIsolationBookieGroups",
            secondary ? secondary : "");
        rt_json_print(config, &text);
        json_decref(config);
    }
    const char *isolation = text.size ? isolation_intern(namespaces, rt_buf_bytes(&text)) : NULL;
    rt_buf_fini(&text);
    json_decref(record);
    return isolation;
}

// ANSWERING

static void waiters_answer(struct broker_namespace *namespace, rt_err err) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &namespace->waiting);
    while (!rt_list_is_empty(&waiting)) {
        struct broker_namespace_wait *wait =
            rt_container_of(rt_list_pop_front(&waiting), struct broker_namespace_wait, link);
        wait->done(wait, err ? NULL : namespace, err);
    }
}

static void waiters_answer_run(struct rt_task *task) {
    struct broker_namespace *namespace = rt_container_of(task, struct broker_namespace, answer);
    namespace->is_answering = false;
    if (namespace->is_known) waiters_answer(namespace, RT_OK);
    // An unknown record is being read again; records_apply then answers the waiters.
    reading_end(namespace->namespaces);
}

// READING

static bool needs_no_record(const struct broker_namespace *namespace) {
    const char *name = strchr(namespace->name, '/') + 1;
    return broker_namespace_needs_no_record(rt_bytes_of(name));
}

// `local`: the local policies.
static void records_apply(struct broker_namespace *namespace, struct rt_bytes local, rt_err err) {
    struct broker_namespaces *namespaces = namespace->namespaces;
    json_t *fresh = namespace->fresh;
    bool is_first = namespace->record.size == 0;
    bool is_missing = err == RT_ENOTFOUND && needs_no_record(namespace);
    if (is_missing) err = RT_OK;
    namespace->fresh = NULL;
    namespace->is_reading = false;
    if (namespaces->closed) err = RT_ECANCELED;
    if ((!err || err == RT_ECORRUPT) && namespace->reads_again) {
        json_decref(fresh);
        namespace_read(namespace);
        return reading_end(namespaces);
    }
    struct rt_buf kept = {0};
    if (!err && fresh) rt_json_print(fresh, &kept);
    namespace->is_known = !err && !is_missing;
    struct rt_bytes record = kept.size ? rt_buf_bytes(&kept) : RT_BYTES_LITERAL("{}");
    const char *isolation =
        err ? namespace->isolation : bookie_isolation_text_of(namespaces, local);
    // Reports only a real change, to avoid an endless loop: topics may ask for the namespace again
    // after a report, and a namespace without a record is read on every request.
    if (!err && (isolation != namespace->isolation ||
                 !rt_bytes_equal(record, rt_buf_bytes(&namespace->record)))) {
        namespace->isolation = isolation;
        rt_buf_clear(&namespace->record);
        rt_buf_append(&namespace->record, record);
        settings_update(namespace, fresh);
        // No topic has used a first record, but a watch may have found the namespace missing, or
        // have seen a deleted one of this name.
        if (is_first)
            watches_notify(namespace);
        else
            change_report(namespace);
    }
    rt_buf_fini(&kept);
    json_decref(fresh);
    waiters_answer(namespace, err);
    // The known policies stay in force until the record can be read again, since the topics still
    // exist.
    bool is_kept = err && err != RT_ENOTFOUND && !is_first && !namespaces->closed;
    if (is_kept && !namespace->is_reading) rt_timer_retry(&namespace->retry, RT_RETRY_LONG);
    // A missing record has no watch, so it is not cached: the next request rereads it.
    bool is_over =
        err && !is_kept && rt_list_is_empty(&namespace->waiting) && !namespace->is_reading;
    if (is_over && !namespace->is_answering) namespace_free(namespace);
    reading_end(namespaces);
}

static void on_local_policies_read(struct meta_record_op *op, rt_err err) {
    struct broker_namespace *namespace = rt_container_of(op, struct broker_namespace, op);
    records_apply(namespace, err ? RT_BYTES(NULL, 0) : op->data, err == RT_ENOTFOUND ? RT_OK : err);
}

static void on_policies_read(struct meta_record_op *op, rt_err err) {
    struct broker_namespace *namespace = rt_container_of(op, struct broker_namespace, op);
    struct broker_namespaces *namespaces = namespace->namespaces;
    if (!err) err = record_parse(namespace, op->data);
    if (err || namespaces->closed) return records_apply(namespace, RT_BYTES(NULL, 0), err);
    const char *path =
        rt_arena_print(&namespace->arena, "/admin/local-policies/%s", namespace->name);
    meta_record_follow(namespaces->access->records, op, rt_bytes_of(path), &namespace->arena,
                       &namespace->watch, on_local_policies_read);
}

static void namespace_read(struct broker_namespace *namespace) {
    struct broker_namespaces *namespaces = namespace->namespaces;
    struct rt_buf path = {0};
    rt_timer_cancel(&namespace->retry);
    namespace->is_reading = true;
    namespace->reads_again = false;
    namespaces->reading++;
    rt_arena_clear(&namespace->arena);
    rt_buf_print(&path, "/admin/policies/%s", namespace->name);
    meta_record_read(namespaces->access->records, &namespace->op, rt_buf_bytes(&path),
                     &namespace->arena, &namespace->watch, on_policies_read);
    rt_buf_fini(&path);
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_namespace *namespace = rt_container_of(timer, struct broker_namespace, retry);
    if (!namespace->is_reading && !namespace->namespaces->closed) namespace_read(namespace);
}

static void on_policies_changed(struct meta_client_watch *watch,
                                const struct proto_zk_event *event) {
    struct broker_namespace *namespace = rt_container_of(watch, struct broker_namespace, watch);
    (void)event;  // this also happens when the session has ended; the record is then unknown
    if (namespace->namespaces->closed) return;
    namespace->is_known = false;
    namespace->reads_again = namespace->is_reading;
    if (!namespace->is_reading) namespace_read(namespace);
}

// REQUESTS

static void wait_refuse(struct rt_task *task) {
    struct broker_namespace_wait *wait = rt_container_of(task, struct broker_namespace_wait, task);
    wait->done(wait, NULL, RT_ECANCELED);
}

void broker_namespace_get(struct broker_namespaces *namespaces, struct rt_bytes tenant,
                          struct rt_bytes name, struct broker_namespace_wait *wait) {
    struct broker_namespace *namespace = NULL;
    struct rt_buf full = {0};
    if (namespaces->closed) {
        rt_task_init(&wait->task, wait_refuse, "broker.namespace");
        rt_defer(namespaces->loop, &wait->task);
        return;
    }
    rt_buf_append(&full, tenant);
    rt_buf_append(&full, RT_BYTES_LITERAL("/"));
    rt_buf_append(&full, name);
    HASH_FIND(hh, namespaces->items, full.data, full.size, namespace);
    if (!namespace) {
        namespace = rt_alloc_zero(1, sizeof(*namespace) + full.size + 1);
        memcpy(namespace->text, full.data, full.size);
        namespace->name = namespace->text;
        namespace->namespaces = namespaces;
        namespace->watch.fired = on_policies_changed;
        rt_list_init(&namespace->waiting);
        rt_task_init(&namespace->answer, waiters_answer_run, "broker.namespace");
        rt_timer_init(&namespace->retry, namespaces->loop, retry_fire, "broker.namespace");
        HASH_ADD_KEYPTR(hh, namespaces->items, namespace->name, full.size, namespace);
    }
    rt_buf_fini(&full);
    rt_list_push_back(&namespace->waiting, &wait->link);
    if (namespace->is_reading || namespace->is_answering) return;
    if (!namespace->is_known) return namespace_read(namespace);
    namespace->is_answering = true;
    namespaces->reading++;
    rt_defer(namespaces->loop, &namespace->answer);
}

// OPENING AND CLOSING

void broker_namespaces_init(struct broker_namespaces *namespaces, struct rt_loop *loop,
                            struct ledger_access *access) {
    *namespaces = (struct broker_namespaces){.loop = loop, .access = access, .cluster = ""};
    namespaces->creation.is_allowed = true;
    rt_list_init(&namespaces->watches);
}

static void close_finish_if_idle(struct broker_namespaces *namespaces) {
    struct broker_namespace *namespace, *next;
    if (!namespaces->closed || namespaces->reading) return;
    HASH_ITER (hh, namespaces->items, namespace, next) namespace_free(namespace);
    json_decref(namespaces->isolations);
    namespaces->isolations = NULL;
    rt_defer(namespaces->loop, namespaces->closed);
}

// A read, even from memory, stays counted until its callbacks have returned, because a callback may
// end a stopping broker's last topic and thereby close the namespaces.
static void reading_end(struct broker_namespaces *namespaces) {
    namespaces->reading--;
    close_finish_if_idle(namespaces);
}

void broker_namespaces_close(struct broker_namespaces *namespaces, struct rt_task *closed) {
    struct broker_namespace *namespace, *next;
    namespaces->closed = closed;
    HASH_ITER (hh, namespaces->items, namespace, next) {
        if (namespace->is_reading) meta_record_cancel(&namespace->op);
    }
    close_finish_if_idle(namespaces);
}
