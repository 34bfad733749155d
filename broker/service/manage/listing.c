// Lists the topics of a namespace, and describes one topic.
#include <stdlib.h>
#include <string.h>

#include "broker/records/topic_identity.h"
#include "broker/service/manage/operations.h"

// LISTS, either of managed ledgers (one for each partition) or of the records of partitioned topics

static bool should_list_topic(const struct manage_job *job, struct rt_bytes local) {
    return job->request->lists_system || !manage_is_system(job, local);
}

static int text_compare(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void names_finish(struct manage_job *job, const char **names, size_t count) {
    if (count) qsort(names, count, sizeof(*names), text_compare);
    job->result->names = names;
    job->result->name_count = count;
    manage_finish(job);
}

static void on_topics_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    size_t count = 0, listed = err ? 0 : steps->record.name_count;
    const char **names = rt_arena_zero(job->arena, listed + 1, sizeof(*names));
    for (size_t i = 0; i < listed; i++) {
        struct rt_buf local = {0};
        if (!broker_name_decode(steps->record.names[i], &local) &&
            should_list_topic(job, rt_buf_bytes(&local)))
            names[count++] = rt_arena_print(job->arena, "%s://%s/%.*s", job->domain, job->full,
                                            (int)local.size, (const char *)local.data);
        rt_buf_fini(&local);
    }
    names_finish(job, names, count);
}

// Non-persistent topics exist only while they are used.
static void non_persistent_list(struct manage_job *job) {
    const struct broker_topic *topic = job->service->topics->items;
    const char **names = rt_arena_zero(job->arena, HASH_COUNT(topic) + 1, sizeof(*names));
    size_t count = 0;
    for (; topic; topic = topic->hh.next) {
        const struct broker_name *name = &topic->name;
        if (!name->is_persistent && rt_bytes_equal(name->tenant, rt_bytes_of(job->tenant)) &&
            rt_bytes_equal(name->space, rt_bytes_of(job->space)) &&
            should_list_topic(job, name->local))
            names[count++] = rt_arena_text(job->arena, name->full);
    }
    names_finish(job, names, count);
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    bool lists_partitioned = job->request->action == BROKER_MANAGE_LIST_PARTITIONED;
    err = broker_steps_namespace_err(steps, job->space, err);
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    if (!lists_partitioned && !job->name.is_persistent)
        return manage_run_on_loop(job,
                                  broker_service_of_namespace(job->service, rt_bytes_of(job->full)),
                                  non_persistent_list);
    if (broker_steps_path(steps, "%s/%s/%s",
                          lists_partitioned ? "/admin/partitioned-topics" : "/managed-ledgers",
                          job->full, job->domain))
        broker_steps_list(steps, on_topics_listed);
}

static void list_run(struct manage_job *job) {
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_read);
}

const struct manage_operation manage_list = {.run = list_run};

// ONE TOPIC. A topic without a partitioned-topic record is not partitioned, or does not exist.

static void on_log_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND)
        return manage_refuse(job, BROKER_MANAGE_NOT_FOUND, "Topic %s not found", job->full);
    job->result->value = json_pack("{s:i, s:b}", "partitions", 0, "deleted", 0);
    manage_finish_step(steps, err);
}

static void on_partitioned_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND) {
        if (manage_log_path(job, -1)) broker_steps_read(steps, on_log_record_read);
        return;
    }
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    if (!json_object_get(record, "deleted")) json_object_set_new(record, "deleted", json_false());
    json_object_del(record, BROKER_PARTITIONS_ADDED_FROM);
    json_object_del(record, BROKER_PARTITIONS_PREPARED);
    json_t *properties = json_object_get(record, "properties");
    if (!json_object_del(properties, BROKER_TOPIC_COPY_OF) && !json_object_size(properties))
        json_object_del(record, "properties");
    job->result->value = record;
    job->result->partitions = broker_partitions_read(steps->record.data).count;
    manage_finish(job);
}

static void describe_run(struct manage_job *job) {
    if (manage_partitions_path(job)) broker_steps_read(&job->steps, on_partitioned_record_read);
}

const struct manage_operation manage_describe = {.run = describe_run};
