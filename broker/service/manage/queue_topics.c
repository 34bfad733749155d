// Checks that a namespace will be empty once its queues are deleted, and that a queue gets no
// clusters of its own. No topic is loaded.
#include "broker/config/config.h"
#include "broker/records/namespace_sharing.h"
#include "broker/service/manage/operations.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/policy_rules.h"
#include "broker/storage/log/pages/pages.h"
#include "broker/topic/queue_topic.h"

static const struct {
    const char *prefix, *domain;
} lists[] = {{"/admin/partitioned-topics", "non-persistent"},
             {"/admin/partitioned-topics", "persistent"},
             {"/managed-ledgers", "persistent"}};
enum { LEDGER_LIST = sizeof(lists) / sizeof(lists[0]) - 1 };

// `scratch` has the names in the current list, and `at` is the index of the current topic.
struct queue_job {
    struct manage_job job;
    size_t list;
};

static const char *current_topic(const struct manage_job *job) {
    return json_string_value(json_array_get(job->scratch, job->at));
}

static void topic_refuse(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_IN_USE, "the topic %s/%s was not created for a queue",
                  job->full, current_topic(job));
}

// Returns whether the topic is deleted with one of these queues. If `queue_ids` is NULL, returns
// whether it has any queue.
static bool is_deleted_with_queue(const struct proto_ml_info *info, const json_t *queue_ids) {
    bool has_queue = false;
    for (size_t i = 0; i < info->property_count; i++) {
        const struct rt_bytes key = info->properties[i].key, value = info->properties[i].value;
        if (!value.size) continue;
        if (queue_ids && rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_QUEUE_ADOPTED_PROPERTY)))
            return false;
        if (rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_QUEUE_ID_PROPERTY)))
            has_queue = !queue_ids ||
                        json_object_getn(queue_ids, (const char *)value.data, value.size) != NULL;
    }
    return has_queue;
}

// Fails with RT_EBUSY if the topic would outlast the queues.
static rt_err record_check(struct rt_bytes stored, const json_t *queue_ids) {
    struct rt_arena arena = {0};
    struct broker_log_record record;
    rt_err err = broker_record_decode(stored, &arena, &record);
    if (!err && !is_deleted_with_queue(&record.info, queue_ids)) err = RT_EBUSY;
    rt_arena_fini(&arena);
    return err;
}

static void next_topic_check(struct manage_job *job);

static void on_cursors_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    json_t *names = err ? NULL : broker_steps_names(steps);
    bool is_kept = false;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        is_kept |= broker_cursor_outlives_queue(job->service->topics, name);
    }
    json_decref(names);
    if (is_kept)
        return manage_refuse(job, BROKER_MANAGE_IN_USE,
                             "the topic %s/%s has subscriptions besides its queue", job->full,
                             current_topic(job));
    job->at++;
    next_topic_check(job);
}

static void on_listed_topic_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!err) err = record_check(steps->record.data, job->request->value);
    if (err == RT_EBUSY) return topic_refuse(job);
    if (!err) return broker_steps_list(steps, on_cursors_listed);
    if (err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    job->at++;
    next_topic_check(job);
}

static void on_topics_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    json_decref(job->scratch);
    job->scratch = err ? NULL : broker_steps_names(steps);
    job->at = 0;
    next_topic_check(job);
}

static void list_read(struct manage_job *job) {
    size_t list = rt_container_of(job, struct queue_job, job)->list;
    if (broker_steps_path(&job->steps, "%s/%s/%s", lists[list].prefix, job->full,
                          lists[list].domain))
        broker_steps_list(&job->steps, on_topics_listed);
}

static void next_topic_check(struct manage_job *job) {
    struct queue_job *self = rt_container_of(job, struct queue_job, job);
    while (current_topic(job) && manage_is_system(job, rt_bytes_of(current_topic(job)))) job->at++;
    if (!current_topic(job))
        return self->list++ == LEDGER_LIST ? manage_finish(job) : list_read(job);
    if (self->list != LEDGER_LIST) return topic_refuse(job);
    if (broker_steps_path(&job->steps, "/managed-ledgers/%s/persistent/%s", job->full,
                          manage_encode(job, current_topic(job))))
        broker_steps_read(&job->steps, on_listed_topic_record_read);
}

const struct manage_operation manage_check_queue_topics = {.run = list_read,
                                                           .job_size = sizeof(struct queue_job)};

// THE CLUSTERS OF A QUEUE

static void on_requested_topic_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!err) err = record_check(steps->record.data, NULL);
    if (err == RT_EBUSY || err == RT_ENOTFOUND) return job->then(job);
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    manage_refuse(
        job, BROKER_MANAGE_INVALID,
        "An AMQP queue is replicated to the clusters of its namespace, or to none if that "
        "has the property " BROKER_QUEUES_PROPERTY "=local. Change the namespace instead");
}

void manage_check_queue_clusters(struct manage_job *job, const json_t *space,
                                 const json_t *clusters, manage_fn *next) {
    const json_t *listed = json_object_get(space, "replication_clusters");
    const bool is_local =
        json_array_size(listed) < 2 || broker_sharing_of(space).keeps_queues_local;
    const bool is_same = is_local ? json_array_size(clusters) == 1 &&
                                        rt_json_has_text(clusters, job->service->config->cluster)
                                  : !broker_first_not_allowed(clusters, listed) &&
                                        !broker_first_not_allowed(listed, clusters);
    if (!clusters || is_same || !job->name.is_persistent ||
        !rt_bytes_starts_with(job->name.local, RT_BYTES_LITERAL(BROKER_QUEUE_NAME_PREFIX)))
        return next(job);
    job->then = next;
    if (broker_steps_path(&job->steps, "/managed-ledgers/%s/%s/persistent/%s", job->tenant,
                          job->space,
                          manage_encode(job, rt_arena_text(job->arena, job->name.local))))
        broker_steps_read(&job->steps, on_requested_topic_record_read);
}
