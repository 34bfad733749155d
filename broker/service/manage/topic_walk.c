#include "broker/service/manage/topic_walk.h"

#include "broker/service/manage/branches.h"
#include "broker/service/manage/bulk_end.h"
#include "broker/service/manage/owner.h"

struct topic_walk {
    struct topic_walk_plan plan;
    struct manage_job *job;
    struct broker_name name;  // of the current topic
    struct broker_wait wait;
    struct broker_ending ending;
    struct broker_manage_result failure;  // of the first branch that has failed
};

static void owner_find(struct manage_job *job);

// FAILURES

// Reports why a missing topic was not created: its namespace is missing, or does not allow it.
static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, "Namespace not found");
    broker_steps_refuse(steps, BROKER_MANAGE_INVALID,
                        "Topic does not exist and cannot be auto-created");
}

static void not_created_refuse(struct manage_job *job) {
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_read);
}

static void load_error_handle(struct manage_job *job, rt_err err) {
    if (err == RT_ENOTFOUND && job->walk->plan.creates)
        return manage_run_on_first_loop(job, not_created_refuse);
    if (err == RT_ENOTFOUND)
        return manage_refuse(job, BROKER_MANAGE_NOT_FOUND, "Topic %s not found", job->full);
    manage_refuse(job, broker_manage_error_of_load(err), "Failed to load the topic: %s",
                  job->walk->wait.why);
}

// ON THE LOOP OF THE TOPIC. A topic that was closed meanwhile may have a new owner.

static void on_topic_closed(struct broker_ending *ending, rt_err err) {
    (void)err;  // the topic is loaded again
    owner_find(rt_container_of(ending, struct topic_walk, ending)->job);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct topic_walk *walk = rt_container_of(wait, struct topic_walk, wait);
    struct manage_job *job = walk->job;
    if (err == RT_EAGAIN) return owner_find(job);
    if (err == RT_ENOTFOUND && job->partitions) return topic_walk_next(job);
    if (err) return load_error_handle(job, err);
    job->topic = wait->topic;
    broker_topic_hold(job->topic);
    walk->plan.each(job);
}

static void topic_load(struct manage_job *job) {
    struct topic_walk *walk = job->walk;
    struct broker_topics *topics = job->service->topics;
    struct broker_topic *topic = broker_topic_find(topics, walk->name.full);
    if (topic && topic->state == BROKER_TOPIC_CLOSING) {
        walk->ending.done = on_topic_closed;
        return broker_topic_end(topic, &walk->ending, false);
    }
    // Non-persistent topics exist only while they are used.
    if (!topic && !walk->name.is_persistent && !walk->plan.creates)
        return job->partitions ? topic_walk_next(job) : load_error_handle(job, RT_ENOTFOUND);
    // A dry run does not set `deletes`, which would take the topic away from the deletion of its
    // namespace. With force it may open a damaged log, which then refuses all changes and is closed
    // again.
    walk->wait = (struct broker_wait){.done = on_topic_loaded,
                                      .is_explicit = walk->plan.creates,
                                      .deletes = walk->plan.deletes && !job->request->is_dry_run,
                                      .is_forced = walk->plan.deletes && job->request->is_forced};
    broker_topic_get(topics, &walk->name, &walk->wait, walk->plan.creates);
}

static void on_topic_deleted(struct broker_ending *ending, rt_err err) {
    struct manage_job *job = rt_container_of(ending, struct topic_walk, ending)->job;
    if (err == RT_EAGAIN) return owner_find(job);
    if (!err) return topic_walk_next(job);
    manage_refuse(job, bulk_end_error(err), "Failed to close the topic: %s", rt_err_text(err));
}

void topic_walk_delete(struct manage_job *job) {
    job->walk->ending.done = on_topic_deleted;
    broker_topic_end(job->topic, &job->walk->ending, true);
    manage_release_topic(job);
}

// FROM ONE TOPIC TO THE NEXT

static void topic_load_on_its_loop(struct manage_job *job) {
    manage_run_on_loop(job, broker_service_of_topic(job->service, &job->walk->name), topic_load);
}

static void owner_find(struct manage_job *job) {
    struct topic_walk *walk = job->walk;
    const bool *is_done = walk->plan.is_done;
    while (is_done && job->at < job->partitions && is_done[job->at]) job->at++;
    if (job->at >= (job->partitions ? job->partitions : 1))
        return manage_run_on_first_loop(job, walk->plan.last);
    if (!manage_partition_name(job, job->at, &walk->name))
        return manage_refuse(job, BROKER_MANAGE_BAD_NAME, "Topic name is not valid");
    manage_owner_find(job, &walk->name, false, topic_load_on_its_loop, walk->plan.elsewhere);
}

// SIDE BY SIDE. A branch has its own copy of the request, and stores a refusal in that copy's
// result. Branches are in the list of jobs, so a stopping broker cancels their steps.

static void walk_new(struct manage_job *job, const struct topic_walk_plan *plan) {
    job->walk = rt_arena_zero(job->arena, 1, sizeof(*job->walk));
    job->walk->plan = *plan;
    job->walk->job = job;
}

static void branch_begin(struct broker_branch *branch) {
    const struct manage_job *job = branch->origin;
    struct manage_job *copy = branch->state;
    copy->branch = branch;
    copy->at = branch->at;
    copy->arena = &branch->arena;
    copy->steps = (struct broker_steps){.service = job->steps.service,
                                        .arena = copy->arena,
                                        .is_stopping = job->steps.is_stopping,
                                        .refused = job->steps.refused};
    copy->request = rt_arena_alloc(copy->arena, sizeof(*copy->request));
    *copy->request = *job->request;
    copy->request->arena = (struct rt_arena){0};
    copy->result = &copy->request->result;
    copy->result->value = NULL;
    walk_new(copy, &job->walk->plan);
    rt_list_push_back(&job->management->jobs, &copy->link);
    owner_find(copy);
}

static void branch_result_collect(struct broker_branch *branch) {
    struct manage_job *job = branch->origin, *copy = branch->state;
    struct topic_walk *walk = job->walk;
    if (copy->result->error && !walk->failure.error) {
        walk->failure = *copy->result;
        walk->failure.why = rt_arena_optional_text(job->arena, copy->result->why);
    }
    if (walk->plan.collect) walk->plan.collect(job, copy);
    rt_arena_fini(&copy->request->arena);
}

static void on_branches_done(void *origin) {
    struct manage_job *job = origin;
    const struct broker_manage_result *failure = &job->walk->failure;
    job->at = job->partitions;
    if (!failure->error) return job->walk->plan.last(job);
    job->result->peer_status = failure->peer_status;
    manage_refuse(job, failure->error, "%s", failure->why);
}

static void branches_run(struct manage_job *job) {
    const struct broker_branches_plan plan = {.origin = job,
                                              .size = job->size,
                                              .first = job->at,
                                              .end = job->partitions,
                                              .is_done = job->walk->plan.is_done,
                                              .begin = branch_begin,
                                              .take = branch_result_collect,
                                              .done = on_branches_done};
    broker_branches_run(job->service, &plan, job->arena);
}

static void next_partitions_begin(struct manage_job *job) {
    if (!job->walk->plan.is_side_by_side || job->at >= job->partitions) return owner_find(job);
    manage_run_on_first_loop(job, branches_run);
}

// STARTING AND CONTINUING

// Continues in a later turn, so that very many partitions neither fill the stack nor hold the loop.
void topic_walk_next(struct manage_job *job) {
    manage_release_topic(job);
    if (job->branch) return manage_finish(job);
    job->at++;
    manage_yield(job, next_partitions_begin);
}

void topic_walk_start(struct manage_job *job, const struct topic_walk_plan *plan) {
    walk_new(job, plan);
    job->at = 0;
    owner_find(job);
}
