#include "broker/service/manage/job.h"

#include <assert.h>
#include <string.h>

#include "broker/config/log_configs.h"
#include "broker/service/manage/branches.h"
#include "broker/service/manage/notes.h"

// OTHER LOOPS

static void on_job_arrived_on_loop(struct rt_task *task) {
    struct manage_job *job = rt_container_of(task, struct manage_job, travel);
    job->arrived(job);
}

void manage_run_on_loop(struct manage_job *job, struct broker_service *service,
                        manage_fn *arrived) {
    if (service == job->service) return arrived(job);
    assert(!job->topic);
    job->arrived = arrived;
    job->service = service;
    rt_task_init(&job->travel, on_job_arrived_on_loop, "manage.visit");
    rt_post(service->loop, &job->travel);
}

void manage_run_on_first_loop(struct manage_job *job, manage_fn *arrived) {
    manage_run_on_loop(job, job->service->all[0], arrived);
}

static void on_loop_visited(struct manage_job *job) {
    const struct broker_service *service = job->service;
    job->each_loop(job);
    if (service->index + 1 == service->count)
        return manage_run_on_first_loop(job, job->after_loops);
    manage_run_on_loop(job, service->all[service->index + 1], on_loop_visited);
}

void manage_run_on_all_loops(struct manage_job *job, manage_fn *each, manage_fn *then) {
    job->each_loop = each;
    job->after_loops = then;
    manage_run_on_first_loop(job, on_loop_visited);
}

void manage_yield(struct manage_job *job, manage_fn *next) {
    job->arrived = next;
    rt_task_init(&job->travel, on_job_arrived_on_loop, "manage.yield");
    rt_defer(job->service->loop, &job->travel);
}

void manage_release_topic(struct manage_job *job) {
    struct broker_topic *topic = job->topic;
    job->topic = NULL;
    if (topic) broker_topic_drop(topic);
}

// ENDING

// The job lies in the request's arena, which `done` may release.
static void on_job_back_on_caller_loop(struct rt_task *task) {
    struct manage_job *job = rt_container_of(task, struct manage_job, travel);
    struct broker_service *caller = job->caller;
    job->request->done(job->request);
    broker_service_unref(caller);
}

// Reports the job's change for replication. When a replicator copies the source topic's retention,
// that does not count as a user's change.
static void change_notify(struct manage_job *job) {
    const struct broker_manage_request *request = job->request;
    const enum broker_manage_action action = request->action;
    const struct rt_bytes all = RT_BYTES_LITERAL("");
    bool creates = action == BROKER_MANAGE_CREATE || action == BROKER_MANAGE_CREATE_PARTITIONED;
    bool deletes = action >= BROKER_MANAGE_DELETE && action <= BROKER_MANAGE_DELETE_PARTITIONED;
    bool sets = action == BROKER_MANAGE_SET_PROPERTIES || action == BROKER_MANAGE_REMOVE_PROPERTY;
    if (job->result->error || request->is_dry_run) return;
    if (job->name.partition >= 0 || !(creates || deletes || sets)) return;
    bool is_by_user = !json_is_string(json_object_get(request->value, BROKER_LOG_SOURCE_RETENTION));
    broker_topic_note(job->service, &job->name, NULL, sets && is_by_user);
    if (deletes) broker_topic_note(job->service, &job->name, &all, false);
}

static void branch_end(struct manage_job *job) {
    rt_list_remove(&job->link);
    broker_branch_end(job->branch, job->result->error);
}

static void job_end(struct manage_job *job) {
    struct broker_management *management = job->management;
    struct rt_loop *loop = job->service->loop;
    manage_fn *undo = job->result->error ? job->undo : NULL;
    assert(!job->steps.is_running && !job->is_asking_peer);
    if (job->branch) return manage_yield(job, branch_end);
    job->undo = NULL;
    if (undo) return undo(job);
    change_notify(job);
    json_decref(job->scratch);
    rt_list_remove(&job->link);
    rt_task_init(&job->travel, on_job_back_on_caller_loop, "manage.done");
    rt_post(job->caller->loop, &job->travel);
    if (!management->closed || !rt_list_is_empty(&management->jobs)) return;
    rt_defer(loop, management->closed);
    management->closed = NULL;
}

void manage_finish(struct manage_job *job) {
    manage_release_topic(job);
    manage_run_on_first_loop(job, job_end);
}

void manage_finish_step(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    manage_finish(manage_job_of(steps));
}

bool manage_request_refuse(struct broker_manage_request *request, enum broker_manage_error error,
                           const char *why) {
    struct broker_manage_result *result = &request->result;
    if (result->error) return false;  // a failure of `undo` does not hide the first error
    result->error = error;
    result->why = rt_arena_text(&request->arena, rt_bytes_of(why));
    json_decref(result->value);
    result->value = NULL;
    return false;
}

void manage_on_refused(struct broker_steps *steps, enum broker_manage_error error,
                       const char *why) {
    struct manage_job *job = manage_job_of(steps);
    manage_request_refuse(job->request, error, why);
    manage_finish(job);
}

void manage_refuse_non_superuser(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_DENIED, "This operation requires super-user access");
}

// RECORDS

bool manage_tenant_path(struct manage_job *job) {
    return broker_steps_path(&job->steps, "/admin/policies/%s", job->tenant);
}

bool manage_namespace_path(struct manage_job *job) {
    return broker_steps_path(&job->steps, "/admin/policies/%s/%s", job->tenant, job->space);
}

static bool topic_path(struct manage_job *job, const char *prefix, struct rt_bytes name,
                       int64_t partition) {
    struct rt_buf local = {0};
    broker_name_encode(name, &local);
    if (partition >= 0) rt_buf_print(&local, "-partition-%lld", (long long)partition);
    bool is_valid =
        broker_steps_path(&job->steps, "%s/%s/%s/%s/%.*s", prefix, job->tenant, job->space,
                          job->domain, (int)local.size, (const char *)local.data);
    rt_buf_fini(&local);
    return is_valid;
}

bool manage_partitions_path(struct manage_job *job) {
    return topic_path(job, "/admin/partitioned-topics", job->name.local, -1);
}

bool manage_parent_topic_path(struct manage_job *job) {
    return topic_path(job, "/admin/partitioned-topics", broker_name_base_local(&job->name), -1);
}

bool manage_log_path(struct manage_job *job, int64_t partition) {
    return topic_path(job, "/managed-ledgers", job->name.local, partition);
}

bool manage_policies_path(struct manage_job *job, bool is_global) {
    return topic_path(job,
                      is_global ? "/admin/topic-policies/global" : "/admin/topic-policies/local",
                      broker_name_base_local(&job->name), -1);
}

// NAMES

bool manage_partition_name(struct manage_job *job, uint32_t partition, struct broker_name *name) {
    *name = job->name;
    if (!job->partitions) return true;
    const char *full = rt_arena_print(job->arena, "%s-partition-%u", job->full, partition);
    return !broker_name_parse(rt_bytes_of(full), name);
}

bool manage_is_system(const struct manage_job *job, struct rt_bytes local) {
    return broker_local_name_is_system(job->tenant, job->space, local);
}

bool manage_property_is_internal(const struct manage_job *job, const char *key) {
    return strncmp(key, "geminga.", 8) == 0 || strcmp(key, "pulsar.topic.epoch") == 0 ||
           strcmp(key, BROKER_SHADOW_SOURCE) == 0 ||
           (job->service->topics->spaces.settings.adds_indexes && strcmp(key, "index") == 0);
}

// Returns the operation of Kafka's ACLs that stands for the action.
static enum broker_operation operation_of(enum broker_manage_action action) {
    if (action >= BROKER_MANAGE_CREATE && action <= BROKER_MANAGE_CREATE_MISSING)
        return BROKER_OP_CREATE;
    if (action >= BROKER_MANAGE_DELETE && action <= BROKER_MANAGE_DELETE_PARTITIONED)
        return BROKER_OP_DELETE;
    return action == BROKER_MANAGE_GROW ? BROKER_OP_ALTER : BROKER_OP_DEFAULT;
}

void manage_permit(struct manage_job *job, enum broker_action action,
                   const struct broker_name *topic, broker_step_fn *next) {
    const bool manages = action == BROKER_MANAGE;
    const struct broker_permit permit = {
        .auth = job->service->auth,
        .roles = {job->role, job->proxy},
        .lists = job->lists,
        .tenant = topic ? topic->tenant : rt_bytes_of(job->tenant),
        .space = topic ? topic->space : rt_bytes_of(job->space),
        .access_request = {.action = action,
                           .topic = topic,
                           .query.operation =
                               manages ? operation_of(job->request->action) : BROKER_OP_DEFAULT},
        .is_audited = manages};
    broker_steps_permit(&job->steps, &permit, next);
}
