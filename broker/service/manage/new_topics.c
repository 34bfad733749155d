#include "broker/service/manage/new_topics.h"

#include "broker/catalog/policies/topic_claims.h"
#include "broker/names/staging_topics.h"
#include "broker/storage/log/shadow_record.h"
#include "meta/client/records_mount.h"

bool new_topics_name_fits(struct manage_job *job) {
    if (broker_half_role_of(&job->name, NULL) != BROKER_HALF_NONE) {
        manage_refuse(job, BROKER_MANAGE_BAD_NAME, "%s", BROKER_HALF_NAME_RULE);
        return false;
    }
    if (job->name.partition < 0) return true;
    manage_refuse(job, BROKER_MANAGE_BAD_NAME,
                  "Partitioned Topic Name should not contain '-partition-'");
    return false;
}

bool new_topics_may_add_to(struct manage_job *job, struct broker_partitions whole) {
    if (!whole.is_deleted) return true;
    manage_refuse(job, BROKER_MANAGE_CONFLICT,
                  "The partitioned topic is being deleted. If its deletion was interrupted, "
                  "repeat delete-partitioned-topic");
    return false;
}

uint32_t new_topics_partitions_max(const struct manage_job *job) {
    return broker_partitions_max(job->service->config->partitions_max);
}

// THE LIMIT of topics of a tenant. A topic that exists, or is a partition of one, needs no
// capacity.

static void on_topic_quota_claimed(void *owner, rt_err err, const char *why) {
    struct manage_job *job = owner;
    if (!err) return job->then(job);
    manage_refuse(job, err == RT_EACCESS ? BROKER_MANAGE_LIMIT : BROKER_MANAGE_UNAVAILABLE, "%s",
                  why);
}

static void topic_quota_claim(struct manage_job *job) {
    broker_tenant_claim_topics(job->service->loop, job->name.tenant, new_topics_of(job)->added,
                               job->steps.is_stopping, job, on_topic_quota_claimed);
}

static void on_topic_existence_checked(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND) return topic_quota_claim(job);
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    job->then(job);
}

static void tenant_limit_check(struct manage_job *job) {
    const enum broker_manage_action action = job->request->action;
    if (!broker_tenant_has_topic_limit(job->service->loop, &job->name)) return job->then(job);
    if (action != BROKER_MANAGE_CREATE && action != BROKER_MANAGE_CREATE_PARTITIONED)
        return topic_quota_claim(job);
    bool is_plain = action == BROKER_MANAGE_CREATE && job->name.partition < 0;
    if (is_plain ? manage_log_path(job, -1) : manage_parent_topic_path(job))
        broker_steps_read(&job->steps, on_topic_existence_checked);
}

// THE LIMIT of topics in a namespace. System topics do not count.

static bool is_system_topic(const struct manage_job *job, struct rt_bytes encoded) {
    struct rt_buf local = {0};
    bool is_one =
        !broker_name_decode(encoded, &local) && manage_is_system(job, rt_buf_bytes(&local));
    rt_buf_fini(&local);
    return is_one;
}

static void on_topics_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    uint64_t count = new_topics_of(job)->added;
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    for (size_t i = 0; !err && i < steps->record.name_count; i++)
        count += !is_system_topic(job, steps->record.names[i]);
    if (count <= new_topics_of(job)->topics_max) return tenant_limit_check(job);
    manage_refuse(job, BROKER_MANAGE_LIMIT, "Exceed maximum number of topics in namespace.");
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    err = broker_steps_namespace_err(steps, job->space, err);
    if (err) return broker_steps_refuse_err(steps, err, "Namespace not found");
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    const json_t *own = json_object_get(record, "max_topics_per_namespace");
    int64_t most =
        json_is_integer(own) ? json_integer_value(own) : job->service->config->topics_max;
    bool is_deleted = json_is_true(json_object_get(record, "deleted"));
    json_decref(record);
    if (is_deleted)
        return manage_refuse(job, BROKER_MANAGE_NOT_FOUND, "The namespace is being deleted");
    if (most <= 0 || most > UINT32_MAX || !job->name.is_persistent) return tenant_limit_check(job);
    new_topics_of(job)->topics_max = (uint32_t)most;
    if (broker_steps_path(steps, "/managed-ledgers/%s/%s/persistent", job->tenant, job->space))
        broker_steps_list(steps, on_topics_listed);
}

void new_topics_check_limit(struct manage_job *job, uint32_t added, manage_fn *next) {
    new_topics_of(job)->added = added;
    job->then = next;
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_read);
}

// THE LOGS OF PARTITIONS. The log of a shadow topic's partition names the partition that it
// follows.

void new_topics_record_source(struct manage_job *job, const json_t *properties) {
    const char *source = json_string_value(json_object_get(properties, BROKER_SHADOW_SOURCE));
    const char *role = json_string_value(json_object_get(properties, BROKER_SHADOW_ROLE));
    if (role) new_topics_of(job)->shadow_role = rt_arena_text(job->arena, rt_bytes_of(role));
    if (source) new_topics_of(job)->shadow_source = rt_arena_text(job->arena, rt_bytes_of(source));
}

void new_topics_create_log(struct manage_job *job, struct proto_ml_property *properties,
                           size_t count, broker_step_fn *next) {
    const struct proto_ml_info info = {.properties = properties, .property_count = count};
    struct rt_buf record = {0};
    struct rt_writer w = rt_writer_into(&record);
    proto_pb_encode(&proto_ml_info_message, &info, &w);
    broker_steps_create_topic(&job->steps, rt_buf_bytes(&record), next);
    rt_buf_fini(&record);
}

static void next_log_create(struct manage_job *job);

// Each step creates one log and up to WINDOW_LOGS following ones, so that they share a sync of the
// metadata service. The extra requests are sent first, and canceled when the step ends. The next
// step starts at the first log that was not created.
enum { WINDOW_LOGS = 63 };

struct log_window {
    unsigned count, pending;  // `pending` includes the step
    rt_err step_err;
    struct window_log {
        struct meta_record_op op;
        struct manage_job *job;
        bool exists;
    } logs[WINDOW_LOGS];
};

static void log_batch_creation_done(struct manage_job *job) {
    struct log_window *window = new_topics_of(job)->window;
    rt_err err = window->step_err;
    if (--window->pending) return;
    if (err && err != RT_EEXIST)
        return broker_steps_refuse_err(&job->steps, err, "Namespace not found");
    job->at++;
    for (unsigned i = 0; i < window->count && window->logs[i].exists; i++) job->at++;
    next_log_create(job);
}

static void on_further_log_created(struct meta_record_op *op, rt_err err) {
    struct window_log *log = rt_container_of(op, struct window_log, op);
    log->exists = !err || err == RT_EEXIST;
    log_batch_creation_done(log->job);
}

static void on_first_log_of_batch_created(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    struct log_window *window = new_topics_of(job)->window;
    window->step_err = err;
    for (unsigned i = 0; i < window->count; i++) meta_record_cancel(&window->logs[i].op);
    log_batch_creation_done(job);
}

// `steps.path` is the path of partition job->at. The first log is created alone, since that also
// creates the parent nodes.
static void log_batch_create(struct manage_job *job) {
    struct log_window *window = new_topics_of(job)->window;
    bool is_alone = !job->at || new_topics_of(job)->shadow_source || *job->steps.is_stopping;
    uint32_t left = is_alone ? 0 : job->partitions - job->at - 1;
    int stem_size = (int)(strrchr(job->steps.path, '-') - job->steps.path);
    window->count = left < WINDOW_LOGS ? left : WINDOW_LOGS;
    window->pending = window->count + 1;
    for (unsigned i = 0; i < window->count; i++) {
        const char *path =
            rt_arena_print(job->arena, "%.*s-%u", stem_size, job->steps.path, job->at + 1 + i);
        window->logs[i].job = job;
        meta_record_create_child(broker_service_records(job->service), &window->logs[i].op,
                                 rt_bytes_of(path), RT_BYTES(NULL, 0), on_further_log_created);
    }
}

static void next_log_create(struct manage_job *job) {
    const char *source = new_topics_of(job)->shadow_source, *role = new_topics_of(job)->shadow_role;
    if (job->at == job->partitions) return job->then(job);
    if (!manage_log_path(job, job->at)) return;
    log_batch_create(job);
    if (!source) return new_topics_create_log(job, NULL, 0, on_first_log_of_batch_created);
    const char *value = rt_arena_print(job->arena, "%s-partition-%u", source, job->at);
    struct proto_ml_property pairs[] = {
        {rt_bytes_of(BROKER_SHADOW_SOURCE), rt_bytes_of(value)},
        {rt_bytes_of(BROKER_SHADOW_ROLE), rt_bytes_of(role ? role : "")}};
    new_topics_create_log(job, pairs, role ? 2 : 1, on_first_log_of_batch_created);
}

void new_topics_create_logs(struct manage_job *job, manage_fn *next) {
    if (!job->name.is_persistent) return next(job);
    new_topics_of(job)->window = rt_arena_zero(job->arena, 1, sizeof(struct log_window));
    job->at = 0;
    job->then = next;
    next_log_create(job);
}
