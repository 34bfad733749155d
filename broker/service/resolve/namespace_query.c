// The topics of a namespace, and what they inherit from it.
#include <assert.h>

#include "broker/config/config.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/service/survey.h"
#include "broker/topic/topic.h"
#include "runtime/sort.h"

// TOPICS. They are in two metadata folders, which may be on different services. Each is synced,
// then listed.

static const char *const roots[] = {"/admin/partitioned-topics", "/managed-ledgers"};

struct wholes_search {
    struct broker_wholes_query *query;  // NULL: answered or abandoned
    struct broker_service *service;
    const char *space, *path;
    size_t next_root;
    struct meta_record_op op;
    struct broker_deadline deadline;
    struct rt_arena arena;
    struct rt_buf locals;  // struct rt_bytes
};

static void topics_reply(struct wholes_search *search, rt_err err) {
    struct broker_wholes_query *query = search->query;
    struct rt_bytes *locals = (void *)search->locals.data;
    size_t count = err ? 0 : search->locals.size / sizeof(*locals);
    if (!query) return;
    count = rt_sort_unique(locals, count, sizeof(*locals), rt_order_bytes);
    broker_survey_topic_names_abandon(query);
    query->done(query, err, locals, count);
}

static void topic_search_finish(struct wholes_search *search, rt_err err) {
    struct broker_service *service = search->service;
    topics_reply(search, err);
    rt_arena_fini(&search->arena);
    rt_buf_fini(&search->locals);
    rt_free(search);
    broker_service_unref(service);
}

static void locals_add(struct wholes_search *search, const struct rt_bytes *nodes, size_t count) {
    struct rt_buf full = {0};
    struct broker_name name;
    rt_buf_print(&full, "persistent://%s/", search->space);
    for (size_t i = 0, prefix_size = full.size; i < count; i++) {
        full.size = prefix_size;
        if (broker_name_decode(nodes[i], &full) || broker_name_parse(rt_buf_bytes(&full), &name))
            continue;
        if (name.partition >= 0 || broker_topic_is_internal(&name) ||
            broker_half_role_of(&name, NULL) != BROKER_HALF_NONE)
            continue;
        struct rt_bytes local =
            rt_arena_copy(&search->arena, rt_bytes_skip(name.full, prefix_size));
        rt_buf_append(&search->locals, RT_BYTES(&local, sizeof(local)));
    }
    rt_buf_fini(&full);
}

static void next_root_sync(struct wholes_search *search);

static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct wholes_search *search = rt_container_of(op, struct wholes_search, op);
    if (!search->query || (err && err != RT_ENOTFOUND)) return topic_search_finish(search, err);
    if (!err) locals_add(search, op->names, op->name_count);
    if (search->next_root == sizeof(roots) / sizeof(roots[0]))
        return topic_search_finish(search, RT_OK);
    next_root_sync(search);
}

static void on_topics_folder_synced(struct meta_record_op *op, rt_err err) {
    struct wholes_search *search = rt_container_of(op, struct wholes_search, op);
    if (err || !search->query) return on_topics_listed(op, err);
    meta_record_list(broker_service_records(search->service), op, rt_bytes_of(search->path),
                     &search->arena, NULL, on_topics_listed);
}

static void next_root_sync(struct wholes_search *search) {
    search->path = rt_arena_print(&search->arena, "%s/%s/persistent", roots[search->next_root++],
                                  search->space);
    meta_record_follow(broker_service_records(search->service), &search->op,
                       rt_bytes_of(search->path), &search->arena, NULL, on_topics_folder_synced);
}

static void on_topics_deadline(struct broker_deadline *deadline, rt_err err) {
    topics_reply(rt_container_of(deadline, struct wholes_search, deadline), err);
}

void broker_survey_topic_names(struct broker_service *service, const char *space,
                               struct broker_wholes_query *query) {
    assert(!query->search);
    struct wholes_search *search = query->search = RT_NEW(struct wholes_search);
    search->query = query;
    search->service = service;
    search->space = rt_arena_text(&search->arena, rt_bytes_of(space));
    broker_service_ref(service);
    broker_deadline_start(&search->deadline, service, 0, on_topics_deadline);
    next_root_sync(search);
}

void broker_survey_topic_names_abandon(struct broker_wholes_query *query) {
    struct wholes_search *search = query->search;
    if (!search) return;
    query->search = NULL;
    search->query = NULL;
    broker_deadline_stop(&search->deadline);
    meta_record_cancel(&search->op);
}

// DEFAULTS. A search may outlive its query, since a read of policies cannot be canceled.

struct defaults_search {
    struct broker_defaults_query *query;  // NULL: answered
    struct broker_service *service;
    struct broker_namespace_wait wait;
    struct broker_deadline deadline;
};

static void defaults_reply(struct broker_deadline *deadline, rt_err err) {
    struct defaults_search *search = rt_container_of(deadline, struct defaults_search, deadline);
    struct broker_defaults_query *query = search->query;
    broker_deadline_stop(deadline);
    search->query = NULL;
    if (query) query->done(query, err);
}

static void store_describe(struct offload_storage *storage, const struct broker_namespace *space,
                           struct broker_defaults_query *query) {
    json_t *record = NULL;
    if (rt_json_parse(rt_buf_bytes(&space->record), &record, NULL)) record = NULL;
    const struct offload_settings *settings =
        offload_settings_of(storage, &(struct offload_layers){.space = record});
    json_decref(record);
    query->has_store = *settings->driver != '\0';
    query->offloads =
        query->has_store && (settings->threshold_size >= 0 || settings->threshold_s >= 0);
}

static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct defaults_search *search = rt_container_of(wait, struct defaults_search, wait);
    struct broker_defaults_query *query = search->query;
    struct broker_service *service = search->service;
    if (query && !err) {
        query->creates_topics = space->creation.is_allowed && !space->is_elsewhere;
        query->is_deleted = space->is_deleted;
        query->partitions = space->creation.partitions;
        query->partitions_max = broker_partitions_max(service->config->partitions_max);
        query->retention = (struct broker_retention){space->settings.retention_ms,
                                                     space->settings.retention_bytes};
        query->ledger_age_max_ms = service->topics->options.age_max_ms;
        query->ledger_bytes_max = service->topics->options.bytes_max;
        if (query->asks_for_store) store_describe(service->topics->storage->offload, space, query);
    }
    defaults_reply(&search->deadline, err);
    rt_free(search);
    broker_service_unref(service);
}

void broker_survey_defaults(struct broker_service *service, const struct broker_name *name,
                            struct broker_defaults_query *query) {
    struct defaults_search *search = RT_NEW(struct defaults_search);
    search->query = query;
    search->service = service;
    search->wait.done = on_namespace_read;
    broker_service_ref(service);
    broker_deadline_start(&search->deadline, service, BROKER_METADATA_CHECK_MS, defaults_reply);
    broker_namespace_get(&service->topics->spaces, name->tenant, name->space, &search->wait);
}

json_t *broker_survey_namespace_properties(const struct broker_service *service,
                                           const struct broker_name *name) {
    if (service->is_closing) return NULL;
    return (json_t *)broker_namespace_properties(&service->topics->spaces, name);
}

bool broker_survey_lacks_namespace(const struct broker_service *service,
                                   const struct broker_name *name) {
    return !service->is_closing &&
           !broker_namespace_record(&service->topics->spaces, broker_name_namespace(name)).size;
}
