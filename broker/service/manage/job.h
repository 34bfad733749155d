// A job carries out one request of manage.h. Private to broker/service/manage.
//
// A job begins on the broker's first loop, and only there it may make steps on the metadata or ask
// other brokers. To use a topic it visits the loop of that topic. It ends exactly once, on any
// loop, by manage_finish or by a refusal of its steps, and must not be touched after that.
//
// An operation that needs more state embeds struct manage_job as the first member of its own
// struct.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_JOB_H
#define GEMINGA_BROKER_SERVICE_MANAGE_JOB_H

#include "broker/records/partitions.h"
#include "broker/service/manage/manage.h"
#include "broker/service/manage/management.h"
#include "broker/service/manage/steps.h"
#include "broker/topic/topic.h"

struct manage_job;
typedef void manage_fn(struct manage_job *job);

// What the table in manage.c knows of an action.
struct manage_operation {
    manage_fn *run;
    size_t job_size;  // 0: that of struct manage_job
    // Checks more names than that of the topic, as broker_manage_check_names does; may be NULL.
    bool (*check_names)(struct broker_manage_request *request, const struct broker_name *topic);
};

struct manage_job {
    struct broker_steps steps;
    struct broker_manage_request *request;
    struct broker_manage_result *result;
    struct broker_management *management;
    struct broker_service *service;  // of the loop that the job is on
    struct rt_arena *arena;
    const char *role, *proxy;  // of the caller; NULL: none
    struct broker_role_lists lists;
    bool is_superuser;
    size_t size;  // of the struct that embeds the job

    struct broker_name name;  // for an action on a namespace, only `is_persistent` is set
    const char *full, *tenant, *space, *domain;  // its parts as texts
    uint32_t partitions;                         // 0: the topic is not partitioned
    uint32_t at;                                 // the number of the current partition
    struct broker_topic *topic;                  // kept open while a step of topic_walk.h runs
    json_t *scratch;                             // released at the end
    // Runs on the first loop before a refusal is reported, to undo changes, and ends with
    // manage_finish. NULL if there is nothing to undo.
    manage_fn *undo;

    // The state of helpers, in the arena.
    struct policy_check *policy_check;
    struct remote_partitions *remote_partitions;
    struct stored_policies *stored_policies;
    struct topic_walk *walk;
    struct broker_branch *branch;  // NULL: the job is no copy that handles one partition of a walk
    struct broker_name source;  // of shadow_source_check
    json_t *shadow_properties;  // borrowed while the permission for `source` is checked
    bool deletes_in_sharers;    // the clusters with this configuration store delete partitions, too
    manage_fn *then;            // for helpers that need no other state

    // owner.h
    struct broker_ask ask;
    manage_fn *here, *elsewhere, *answered;
    struct broker_urls owner_urls;
    bool owner_is_certain;
    struct broker_peer_request peer;
    bool is_asking_peer;

    struct rt_list link;            // in management->jobs, which belongs to the first loop
    struct broker_service *caller;  // private to job.c and manage.c from here
    struct rt_task travel;
    manage_fn *arrived, *each_loop, *after_loops;
};

static inline struct manage_job *manage_job_of(struct broker_steps *steps) {
    return rt_container_of(steps, struct manage_job, steps);
}

// ENDING

void manage_finish(struct manage_job *job);
void manage_finish_step(struct broker_steps *steps, rt_err err);  // a last step
#define manage_refuse(job, ...) broker_steps_refuse(&(job)->steps, __VA_ARGS__)
void manage_refuse_non_superuser(struct manage_job *job);
// The callback `refused` of a job's steps.
void manage_on_refused(struct broker_steps *steps, enum broker_manage_error error, const char *why);
// Refuses a request in a check before its job exists. Returns false.
bool manage_request_refuse(struct broker_manage_request *request, enum broker_manage_error error,
                           const char *why);

// OTHER LOOPS

// Continues on the loop of `service`; at once if the job is there.
void manage_run_on_loop(struct manage_job *job, struct broker_service *service, manage_fn *arrived);
void manage_run_on_first_loop(struct manage_job *job, manage_fn *arrived);
// Runs `each` on all loops, one after the other, then `then` on the first loop.
void manage_run_on_all_loops(struct manage_job *job, manage_fn *each, manage_fn *then);
// Continues on the same loop in a later turn.
void manage_yield(struct manage_job *job, manage_fn *next);
void manage_release_topic(struct manage_job *job);

// RECORDS. These set the path of the next step, and return false after refusing the request.

bool manage_tenant_path(struct manage_job *job);
bool manage_namespace_path(struct manage_job *job);
bool manage_parent_topic_path(struct manage_job *job);  // of the topic that a partition belongs to
bool manage_partitions_path(
    struct manage_job *job);  // of the job's name, also if it is a partition
bool manage_log_path(struct manage_job *job, int64_t partition);    // -1: of the topic itself
bool manage_policies_path(struct manage_job *job, bool is_global);  // one for all partitions

// NAMES

// Sets the name of this partition, or of the topic if it has none. Returns false if it is too long.
bool manage_partition_name(struct manage_job *job, uint32_t partition, struct broker_name *name);
// Whether `local` is the name of a system topic in the job's namespace.
bool manage_is_system(const struct manage_job *job, struct rt_bytes local);
// Whether the broker keeps state of its own in this property of a topic's managed ledger.
bool manage_property_is_internal(const struct manage_job *job, const char *key);
// Checks the settings of queues among the request's properties. Refuses the job if one is wrong.
bool manage_settings_are_valid(struct manage_job *job);
// Asks whether the caller has a permission on `topic`, or on the job's namespace if that is NULL.
void manage_permit(struct manage_job *job, enum broker_action action,
                   const struct broker_name *topic, broker_step_fn *next);

#endif
