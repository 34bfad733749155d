#include "broker/service/manage/shared_deletion.h"

#include "broker/config/config.h"
#include "broker/records/definition.h"
#include "broker/records/namespace_sharing.h"
#include "broker/records/topic_identity.h"
#include "broker/service/manage/stored_policies.h"
#include "broker/service/survey.h"
#include "runtime/machine.h"
#include "runtime/utf8.h"

// The job's `scratch` is {"clusters": the other clusters, "topic": its identity}.
struct shared_deletion {
    struct manage_job *job;
    struct broker_record_watch watch;
};

static const char *local_name(struct manage_job *job) {
    return rt_arena_text(job->arena, job->name.local);
}

static void definition_path_set(struct manage_job *job, const char *kind) {
    struct rt_buf path = {0};
    broker_definition_path(broker_name_namespace(&job->name), kind, local_name(job), &path);
    job->steps.path = rt_arena_text(job->arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
}

// THE RECORDS: first the deletion, then the removal of the configs, which a new topic of this name
// must not inherit

static bool definition_record_change(struct manage_job *job, json_t *stored, const char *kind,
                                     enum broker_definition_form form) {
    int64_t now_ms =
        (int64_t)(rt_machine_wall_ns(rt_loop_machine(job->service->loop)) / RT_NS_PER_MS);
    struct broker_definition record;
    json_t *value = NULL;
    if (broker_definition_read(stored, true, &record))
        record =
            (struct broker_definition){.kind = rt_strdup(kind), .key = rt_strdup(local_name(job))};
    if (form == BROKER_DEFINITION_EVENT)
        value = broker_deletion_extend(record.value, json_object_get(job->scratch, "topic"),
                                       json_object_get(job->scratch, "clusters"), now_ms);
    broker_definition_change(&record, form, value, broker_service_cluster(job->service), now_ms);
    json_t *changed = broker_definition_json(&record, true);
    json_object_clear(stored);
    json_object_update(stored, changed);
    json_decref(changed);
    json_decref(value);
    broker_definition_fini(&record);
    return true;
}

static bool configs_mark_ended(struct broker_steps *steps, json_t *stored) {
    return definition_record_change(manage_job_of(steps), stored, BROKER_KIND_TOPICS,
                                    BROKER_DEFINITION_ENDED);
}

static bool deletion_event_add(struct broker_steps *steps, json_t *stored) {
    return definition_record_change(manage_job_of(steps), stored, BROKER_KIND_DELETIONS,
                                    BROKER_DEFINITION_EVENT);
}

// Refuses the job, and returns true, after any error but RT_ENOTFOUND.
static bool refuse_if_failed(struct broker_steps *steps, rt_err err) {
    if (err && err != RT_ENOTFOUND) broker_steps_refuse_err(steps, err, NULL);
    return err && err != RT_ENOTFOUND;
}

static void on_configs_ended(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!refuse_if_failed(steps, err)) job->then(job);
}

static void on_deletion_added(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    definition_path_set(manage_job_of(steps), BROKER_KIND_TOPICS);
    broker_steps_update(steps, configs_mark_ended, false, on_configs_ended);
}

static void on_topic_record_read(struct broker_record_watch *watch, rt_err err,
                                 const struct broker_topic_record *record) {
    struct manage_job *job = rt_container_of(watch, struct shared_deletion, watch)->job;
    broker_record_watch_end(watch);
    // With a shared configuration store, this deletion removes the record for all clusters.
    job->deletes_in_sharers = job->service->config->locations.shared && (err || record->partitions);
    if (err == RT_ENOTFOUND || (!err && job->deletes_in_sharers)) return job->then(job);
    if (err)
        return broker_steps_refuse_err(&job->steps, err == RT_ECORRUPT ? err : RT_ETIMEDOUT, NULL);
    json_object_set_new(job->scratch, "topic",
                        broker_topic_identity(record->properties, record->made_ms,
                                              broker_service_cluster(job->service)));
    definition_path_set(job, BROKER_KIND_DELETIONS);
    broker_steps_update(&job->steps, deletion_event_add, true, on_deletion_added);
}

static void topic_read(struct manage_job *job) {
    struct shared_deletion *self = rt_arena_zero(job->arena, 1, sizeof(*self));
    *self = (struct shared_deletion){.job = job, .watch.read = on_topic_record_read};
    broker_record_watch_start(&self->watch, job->service, &job->name);
}

// WHETHER THE DELETION TRAVELS

// Sets `record` to what was read, or to NULL if there is none. Returns false after a refusal.
static bool record_parse(struct broker_steps *steps, rt_err err, json_t **record) {
    *record = err ? NULL : broker_steps_record(steps);
    return err ? !refuse_if_failed(steps, err) : *record != NULL;
}

// This cluster will refuse to delete a topic that has shadow topics, so other clusters must not
// begin to.
static void policies_check(struct broker_steps *steps, rt_err err, broker_step_fn *on_global) {
    struct manage_job *job = manage_job_of(steps);
    json_t *policies;
    if (!record_parse(steps, err, &policies)) return;
    const json_t *listed = json_object_get(policies, "replicationClusters");
    bool has_list = json_array_size(listed) > 0;
    bool stays = json_array_size(json_object_get(policies, "shadowTopics")) ||
                 !broker_definition_list_covers(listed, json_object_get(job->scratch, "clusters"));
    json_decref(policies);
    if (stays) return job->then(job);
    if (on_global && !has_list) return stored_policies_read(job, true, on_global);
    topic_read(job);
}

static void on_global_policies_read(struct broker_steps *steps, rt_err err) {
    policies_check(steps, err, NULL);
}

static void on_local_policies_read(struct broker_steps *steps, rt_err err) {
    policies_check(steps, err, on_global_policies_read);
}

static void on_definition_options_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    json_t *options;
    if (!record_parse(steps, err, &options)) return;
    bool travels = broker_definition_kind_is_replicated(options, BROKER_KIND_DELETIONS, false);
    json_decref(options);
    if (!travels) return job->then(job);
    stored_policies_read(job, false, on_local_policies_read);
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    json_t *space;
    if (!record_parse(steps, err, &space)) return;
    json_t *clusters = broker_definition_peer_clusters(space, broker_service_cluster(job->service));
    const bool is_inherited = broker_sharing_of(space).is_inherited;
    json_decref(space);
    job->scratch = json_pack("{so}", "clusters", clusters);
    if (!json_array_size(clusters) || is_inherited) return job->then(job);
    if (broker_steps_path(steps, BROKER_DEFINITIONS_ROOT "/%s/%s/" BROKER_DEFINITION_OPTIONS,
                          job->tenant, job->space))
        broker_steps_read_current(steps, on_definition_options_read);
}

void shared_deletion_announce(struct manage_job *job, manage_fn *next) {
    const struct broker_name *name = &job->name;
    job->then = next;
    if (!name->is_persistent || name->partition >= 0 || broker_topic_is_internal(name) ||
        rt_utf8_valid_size(name->local) != name->local.size)
        return next(job);
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_read);
}
