// Creates topics. A persistent topic is an empty record with its properties, and is loaded when a
// client connects. A partitioned topic is a record with the number of partitions, and an ordinary
// topic for each partition.
#include <string.h>

#include "broker/records/topic_identity.h"
#include "broker/service/manage/new_topics.h"
#include "broker/service/manage/operations.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/remote_partitions.h"
#include "broker/service/manage/shadow_source.h"
#include "broker/service/manage/topic_walk.h"

// Refuses the names of transaction topics, since transactions create those themselves.
static bool name_is_free(struct broker_manage_request *request, const struct broker_name *topic) {
    if (!topic->is_persistent || !broker_name_is_of_transactions(topic)) return true;
    return manage_request_refuse(request, BROKER_MANAGE_RESERVED_NAME,
                                 "Cannot create topic in system topic format!");
}

static void refuse_existing(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_EXISTS, "This topic already exists");
}

// Adds the property that names the original in another cluster. Runs after the check that the
// request has none of the broker's own properties.
static void copy_of_property_add(struct manage_job *job) {
    enum { ID_SIZE_MAX = 128 };
    struct broker_manage_request *request = job->request;
    if (!request->is_local || !request->key || strlen(request->key) > ID_SIZE_MAX) return;
    json_t *properties = json_is_object(request->value) ? json_copy(request->value) : json_object();
    json_object_set_new(properties, BROKER_TOPIC_COPY_OF, json_string(request->key));
    json_decref(request->value);
    request->value = properties;
}

// A TOPIC WITHOUT PARTITIONS

static void on_log_created(struct broker_steps *steps, rt_err err) {
    if (err == RT_EEXIST) return refuse_existing(manage_job_of(steps));
    if (err) return broker_steps_refuse_err(steps, err, "Namespace not found");
    manage_finish(manage_job_of(steps));
}

static void log_create(struct manage_job *job) {
    json_t *given = job->request->value, *value;
    struct proto_ml_property *properties =
        rt_arena_zero(job->arena, json_object_size(given) + 1, sizeof(*properties));
    size_t count = 0;
    const char *key;
    json_object_foreach(given, key, value) {
        if (!json_is_string(value)) continue;
        properties[count++] = (struct proto_ml_property){
            rt_bytes_of(key), RT_BYTES(json_string_value(value), json_string_length(value))};
    }
    if (manage_log_path(job, -1)) new_topics_create_log(job, properties, count, on_log_created);
}

static void create_at_owner(struct manage_job *job) {
    manage_owner_hand_over(job, "PUT", job->request->is_local ? "?createLocalTopicOnly=true" : "",
                           job->request->value);
}

// A non-persistent topic has no record, so its owner loads it at once. Runs on the topic's loop.
static void non_persistent_create(struct manage_job *job) {
    static const struct topic_walk_plan plan = {.each = topic_walk_next,
                                                .elsewhere = create_at_owner,
                                                .last = manage_finish,
                                                .creates = true};
    if (broker_topic_find(job->service->topics, job->name.full)) return refuse_existing(job);
    topic_walk_start(job, &plan);
}

// Refuses the name of an existing partitioned topic. A partition's name is allowed only if the
// partitioned topic has that partition, or if another cluster's replicator copies a topic whose
// name merely looks like a partition's.
static void on_partitioned_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const struct broker_name *name = &job->name;
    struct broker_partitions whole = {0};
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (!err) whole = broker_partitions_read(steps->record.data);
    if (whole.is_broken) return broker_steps_refuse_err(steps, RT_ECORRUPT, NULL);
    const bool is_taken = name->partition < 0 && whole.count;
    if ((err || is_taken) && !broker_partitions_are_current(broker_service_records(job->service)))
        return broker_steps_refuse_err(steps, RT_ETIMEDOUT, NULL);
    if (is_taken) return refuse_existing(job);
    if (!new_topics_may_add_to(job, whole)) return;
    bool is_copy = err && job->request->is_local;
    if (name->partition >= 0 && (uint32_t)name->partition >= whole.count && !is_copy)
        return manage_refuse(
            job, BROKER_MANAGE_BAD_NAME,
            "Can't create topic %.*s with \"-partition-\" followed by numeric value "
            "if there isn't a partitioned topic with this partition",
            (int)name->local.size, (const char *)name->local.data);
    if (name->is_persistent) return log_create(job);
    manage_run_on_loop(job, broker_service_of_topic(job->service, name), non_persistent_create);
}

static void partitioned_topic_read(struct manage_job *job) {
    struct rt_buf path = {0};
    broker_partitions_path(&job->name, &path);
    if (broker_steps_path(&job->steps, "%.*s", (int)path.size, (const char *)path.data))
        broker_steps_read(&job->steps, on_partitioned_record_read);
    rt_buf_fini(&path);
}

static void plain_topic_limit_check(struct manage_job *job) {
    copy_of_property_add(job);
    new_topics_check_limit(job, 1, partitioned_topic_read);
}

static void plain_topic_create_run(struct manage_job *job) {
    if (!manage_settings_are_valid(job)) return;
    shadow_source_check(job, job->request->value, plain_topic_limit_check);
}

const struct manage_operation manage_create = {plain_topic_create_run,
                                               sizeof(struct new_topics_job), name_is_free};

// A PARTITIONED TOPIC: the record, then the logs, then the other clusters

static void missing_logs_create(struct manage_job *job, manage_fn *next);

// If another cluster forwarded the request, that cluster may already have created the record in a
// shared store.
static void on_record_created(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_EEXIST && job->request->is_local)
        return missing_logs_create(job, refuse_existing);
    if (err == RT_EEXIST) return refuse_existing(job);
    if (err) return broker_steps_refuse_err(steps, err, "Namespace not found");
    new_topics_create_logs(job, new_topics_of(job)->shadow_source ? manage_finish
                                                                  : remote_partitions_create);
}

static void on_plain_topic_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    json_t *properties = job->request->value;
    if (!err) return refuse_existing(job);
    if (err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    json_t *record =
        json_pack("{s:I, s:b}", "partitions", (json_int_t)job->partitions, "deleted", 0);
    if (json_is_object(properties)) json_object_set(record, "properties", properties);
    new_topics_record_source(job, properties);
    struct rt_buf text = {0};
    rt_json_print(record, &text);
    json_decref(record);
    if (manage_partitions_path(job))
        broker_steps_create_topic(steps, rt_buf_bytes(&text), on_record_created);
    rt_buf_fini(&text);
}

static void plain_topic_read(struct manage_job *job) {
    if (manage_log_path(job, -1)) broker_steps_read(&job->steps, on_plain_topic_read);
}

static void partitioned_limit_check(struct manage_job *job) {
    copy_of_property_add(job);
    new_topics_check_limit(job, job->partitions, plain_topic_read);
}

static void partitioned_create_run(struct manage_job *job) {
    int64_t count = job->request->partitions;
    if (!new_topics_name_fits(job) || !manage_settings_are_valid(job)) return;
    if (count <= 0)
        return manage_refuse(job, BROKER_MANAGE_BAD_PARTITIONS,
                             "Number of partitions should be more than 0");
    if (count > new_topics_partitions_max(job))
        return manage_refuse(job, BROKER_MANAGE_BAD_PARTITIONS,
                             "Number of partitions should be less than or equal to %u",
                             new_topics_partitions_max(job));
    job->partitions = (uint32_t)count;
    shadow_source_check(job, job->request->value, partitioned_limit_check);
}

const struct manage_operation manage_create_partitioned = {
    partitioned_create_run, sizeof(struct new_topics_job), name_is_free};

// A TOPIC THAT ANOTHER CLUSTER HAS. Replication needs it partitioned in both clusters or in none.

static void remote_shape_create(struct manage_job *job) {
    struct broker_manage_request *request = job->request;
    request->is_local = true;
    request->partitions = job->partitions;
    request->action = job->partitions ? BROKER_MANAGE_CREATE_PARTITIONED : BROKER_MANAGE_CREATE;
    (job->partitions ? partitioned_create_run : plain_topic_create_run)(job);
}

static void on_log_read_for_shape(struct broker_steps *steps, rt_err err) {
    if (!err) return refuse_existing(manage_job_of(steps));
    if (err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    remote_partitions_find(manage_job_of(steps), remote_shape_create);
}

static void on_record_read_for_shape(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!err) return refuse_existing(job);
    if (err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (manage_log_path(job, -1)) broker_steps_read(steps, on_log_read_for_shape);
}

static void as_elsewhere_create_run(struct manage_job *job) {
    if (manage_partitions_path(job)) broker_steps_read(&job->steps, on_record_read_for_shape);
}

const struct manage_operation manage_create_as_elsewhere = {
    as_elsewhere_create_run, sizeof(struct new_topics_job), name_is_free};

// MISSING PARTITIONS

static void on_record_read_for_missing(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND)
        return manage_refuse(job, BROKER_MANAGE_NOT_FOUND, "Topic %s does not exist", job->full);
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    struct broker_partitions whole = broker_partitions_read(steps->record.data);
    if (!new_topics_may_add_to(job, whole)) return;
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    job->partitions = whole.count;
    new_topics_record_source(job, json_object_get(record, "properties"));
    json_decref(record);
    new_topics_create_logs(job, job->then);
}

static void missing_logs_create(struct manage_job *job, manage_fn *next) {
    job->then = next;
    if (manage_partitions_path(job)) broker_steps_read(&job->steps, on_record_read_for_missing);
}

static void missing_partitions_create_run(struct manage_job *job) {
    missing_logs_create(job, manage_finish);
}

const struct manage_operation manage_create_missing = {missing_partitions_create_run,
                                                       sizeof(struct new_topics_job), NULL};
