// Users that log in by SCRAM. Each has a record that maps mechanisms to verifiers of its password.
// A user is a role of the whole cluster, so only superusers read and change these records.
#include "broker/service/manage/operations.h"

#define USERS "/admin/scram-users"

static bool user_path(struct manage_job *job, const char *user) {
    struct rt_buf encoded = {0};
    broker_name_encode(rt_bytes_of(user), &encoded);
    const char *name = rt_arena_text(job->arena, rt_buf_bytes(&encoded));
    rt_buf_fini(&encoded);
    return broker_steps_path(&job->steps, USERS "/%s", name);
}

// READING. `scratch` has the names, and `at` counts them.

static void next_user_read(struct manage_job *job);

static void on_user(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const char *user = json_string_value(json_array_get(job->scratch, job->at++));
    if (err == RT_ENOTFOUND) return next_user_read(job);
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    if (json_object_size(record)) json_object_set(job->result->value, user, record);
    json_decref(record);
    next_user_read(job);
}

static void next_user_read(struct manage_job *job) {
    const char *user = json_string_value(json_array_get(job->scratch, job->at));
    if (!user) return manage_finish(job);
    if (user_path(job, user)) broker_steps_read(&job->steps, on_user);
}

static void on_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    job->scratch = err ? json_array() : broker_steps_names(steps);
    next_user_read(job);
}

static void reading_run(struct manage_job *job) {
    if (!job->is_superuser) return manage_refuse_non_superuser(job);
    job->result->value = json_object();
    job->scratch = json_incref(job->request->value);
    if (job->scratch) return next_user_read(job);
    if (broker_steps_path(&job->steps, USERS)) broker_steps_list(&job->steps, on_listed);
}

const struct manage_operation manage_read_users = {.run = reading_run};

// CHANGING

static bool record_change(struct broker_steps *steps, json_t *record) {
    struct manage_job *job = manage_job_of(steps);
    const char *mechanism;
    json_t *verifier;
    json_object_foreach(job->request->value, mechanism, verifier) {
        if (!json_is_null(verifier)) {
            json_object_set_new(record, mechanism, json_deep_copy(verifier));
        } else if (json_object_del(record, mechanism) != 0) {
            manage_refuse(job, BROKER_MANAGE_NOT_FOUND, "The user has no password for %s",
                          mechanism);
            return false;
        }
    }
    return true;
}

static void change_run(struct manage_job *job) {
    if (!job->is_superuser) return manage_refuse_non_superuser(job);
    if (user_path(job, job->request->key))
        broker_steps_update(&job->steps, record_change, true, manage_finish_step);
}

const struct manage_operation manage_change_user = {.run = change_run};
