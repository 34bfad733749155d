#include "broker/service/manage/topic_cleanup.h"

#include "broker/auth/origin_notes.h"
#include "broker/catalog/schemas/schemas.h"
#include "broker/service/manage/stored_policies.h"
#include "runtime/log.h"

struct cleanup {
    struct broker_schema_erasing op;
    struct manage_job *job;
};

static json_t *topic_grants_of(const json_t *record) {
    return json_object_get(json_object_get(record, "auth_policies"), "destination_auth");
}

static bool grants_revoke(struct broker_steps *steps, json_t *record) {
    struct manage_job *job = manage_job_of(steps);
    json_object_del(topic_grants_of(record), job->full);
    return true;
}

static void on_grants_revoked(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    job->then(job);
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err) return on_grants_revoked(steps, err);
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    bool is_granted = json_object_get(topic_grants_of(record), job->full) != NULL;
    json_decref(record);
    if (!is_granted) return job->then(job);
    broker_steps_update(steps, grants_revoke, false, on_grants_revoked);
}

static void on_policies_deleted(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (manage_namespace_path(job)) broker_steps_read(steps, on_namespace_read);
}

// The record below /admin/topic-policies is that of an earlier release.
static void on_legacy_policies_deleted(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    stored_policies_update(job, false, NULL, on_policies_deleted);
}

static void policies_delete(struct manage_job *job) {
    if (manage_policies_path(job, false))
        broker_steps_delete(&job->steps, on_legacy_policies_deleted);
}

static void on_schema_deleted(struct broker_schema_erasing *op, rt_err err) {
    struct cleanup *cleanup = rt_container_of(op, struct cleanup, op);
    struct manage_job *job = cleanup->job;
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("broker", "schema of a deleted topic was not deleted topic=%s err=%s",
                    job->full, rt_err_name(err));
    rt_free(cleanup);
    policies_delete(job);
}

// Partitions share the records of their topic, so nothing is deleted for them.
void topic_cleanup_run(struct manage_job *job) {
    if (job->name.partition >= 0) return manage_finish(job);
    struct cleanup *cleanup = RT_NEW(struct cleanup);
    cleanup->job = job;
    // With DELETE_RECORDS a queue's topic still has its messages, and notes their origins if it is
    // kept.
    if (job->request->action != BROKER_MANAGE_DELETE_RECORDS)
        broker_origins_forget(job->service->auth, &job->name);
    job->then = manage_finish;
    broker_schema_erase_for_topic(&job->service->topics->storage->context, &cleanup->op, &job->name,
                                  on_schema_deleted);
}

// AFTER AN INTERRUPTED DELETION. The "not found" refusal is postponed, so that a failed cleanup is
// reported instead and the caller retries.

static void refuse_missing(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_NOT_FOUND, "%s", job->result->why);
}

static void on_namespace_existence_checked(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    err = broker_steps_namespace_err(steps, job->space, err);
    if (err) return on_grants_revoked(steps, err);
    policies_delete(job);
}

void topic_cleanup_complete(struct manage_job *job) {
    bool is_missing = job->result->error == BROKER_MANAGE_NOT_FOUND && !job->result->peer_status;
    if (!is_missing || !job->name.is_persistent || job->name.partition >= 0)
        return manage_finish(job);
    job->result->error = BROKER_MANAGE_OK;
    job->then = refuse_missing;
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_existence_checked);
}
