// The caller's side of changes and syncs. What this loop's copy cannot answer goes to the topology
// writer.
#include <assert.h>

#include "broker/listeners/amqp/topology/writer.h"
#include "runtime/machine.h"

enum { TRUST_MS = 100 };  // too short for another broker to start and change something

static void job_post(struct amqp_job *job) {
    rt_task_init(&job->task, amqp_job_receive, "amqp.job");
    rt_post(job->vhost->server->all->loop, &job->task);
}

static void job_send(struct amqp_job *job, struct amqp_vhost *vhost,
                     void (*answered)(struct rt_task *task)) {
    assert(vhost->is_ready && !vhost->end);
    job->vhost = vhost;
    job->answered = answered;
    vhost->job_count++;
    vhost->server->topology->refs++;
    job_post(job);
}

static void job_free(struct amqp_job *job) {
    struct amqp_vhost *vhost = job->vhost;
    rt_free(job);
    vhost->job_count--;
    if (vhost->end) amqp_vhost_step_soon(vhost);
    amqp_topology_unref(vhost->server);
}

// SYNCS

static void on_sync_job_done(struct rt_task *task);

static void syncs_send(struct amqp_vhost *vhost) {
    if (vhost->end) return amqp_vhost_step_soon(vhost);
    if (vhost->is_syncing || rt_list_is_empty(&vhost->next_syncs)) return;
    struct amqp_job *job = RT_NEW(struct amqp_job);
    job->is_sync = vhost->is_syncing = true;
    rt_list_splice(&vhost->syncs, &vhost->next_syncs);
    job_send(job, vhost, on_sync_job_done);
}

static void on_sync_job_done(struct rt_task *task) {
    struct amqp_job *job = rt_container_of(task, struct amqp_job, task);
    struct amqp_vhost *vhost = job->vhost;
    amqp_syncs_complete(&vhost->syncs, vhost->end ? RT_ECANCELED : job->err);
    vhost->is_syncing = false;
    syncs_send(vhost);
    job_free(job);
}

void amqp_vhost_sync_start(struct amqp_vhost_sync *sync, struct amqp_vhost *vhost) {
    amqp_vhost_sync_abandon(sync);
    rt_list_push_back(&vhost->next_syncs, &sync->link);
    syncs_send(vhost);
}

void amqp_vhost_sync_abandon(struct amqp_vhost_sync *sync) {
    if (sync->link.next) rt_list_remove(&sync->link);
}

// CHANGES

static void failure_describe(struct proto_amqp_error *error, const struct amqp_vhost *vhost,
                             rt_err err) {
    const char *why = rt_err_text(err);
    if (err == RT_EUNREACHABLE) why = broker_no_metadata;
    if (err == RT_EAGAIN) why = "its records keep changing or are damaged";
    if (err == RT_ECANCELED) why = "it was deleted, or the broker is stopping";
    proto_amqp_error_set(error, PROTO_AMQP_INTERNAL_ERROR, "operation in vhost '%s' failed: %s",
                         vhost->model.name, why);
}

static void on_change_job_done(struct rt_task *task);

static void change_send(struct amqp_change *change, struct amqp_vhost *vhost,
                        const struct amqp_intent *intent) {
    struct amqp_server *server = vhost->server;
    struct amqp_job *job = amqp_job_new(intent, server);
    job->intent.new_id =
        rt_random_between(rt_loop_random(server->loop), AMQP_BUILT_IN_IDS, INT64_MAX);
    if (intent->request.copied_id) job->intent.new_id = intent->request.copied_id;
    job->intent.loop = server->service->index;
    job->change = change;
    if (change) change->job = job;
    vhost->changes[job->subject % AMQP_SUBJECT_BUCKETS]++;
    job_send(job, vhost, on_change_job_done);
}

static void change_complete(struct amqp_change *change, const struct amqp_job *job) {
    struct amqp_vhost *vhost = job->vhost;
    change->job = NULL;
    change->error = job->error;
    change->has_changed = job->has_changed;
    if (job->err || vhost->end)
        failure_describe(&change->error, vhost, job->err ? job->err : RT_ECANCELED);
    if (!change->error.code && job->queue_id) {
        const struct amqp_queue_definition *queue =
            amqp_queue_find(vhost, amqp_intent_name(&job->intent));
        // If the queue has been deleted already, the declare is repeated, as if it came after the
        // deletion.
        if ((!queue || queue->address.id != job->queue_id) && !job->intent.request.copied_id)
            return change_send(change, vhost, &job->intent);
        change->queue = queue;
    }
    change->done(change);
}

static void on_change_job_done(struct rt_task *task) {
    struct amqp_job *job = rt_container_of(task, struct amqp_job, task);
    job->vhost->changes[job->subject % AMQP_SUBJECT_BUCKETS]--;
    if (job->is_model_trusted)
        job->vhost->trusted_until_ns = job->progress.since_ns + TRUST_MS * RT_NS_PER_MS;
    if (job->change) {
        change_complete(job->change, job);
    } else if (job->has_changed && amqp_intent_is_private(&job->intent) && !job->vhost->end) {
        const struct amqp_intent deletion = {.request = {.action = AMQP_DELETE_QUEUE,
                                                         .name = amqp_intent_name(&job->intent),
                                                         .queue_id = job->queue_id}};
        change_send(NULL, job->vhost, &deletion);
    }
    job_free(job);
}

// Whether this loop's copy shows that the request changes nothing. Frameworks repeat their
// declarations for each connection, and some for each message.
static bool is_already_applied(const struct amqp_vhost *vhost, const struct amqp_intent *intent) {
    struct amqp_plan plan = {0};
    struct proto_amqp_error error;
    if (rt_loop_now(vhost->server->loop) >= vhost->trusted_until_ns) return false;
    if (!amqp_intent_may_repeat(intent) || intent->generated_name.size) return false;
    if (vhost->changes[amqp_intent_subject(intent, vhost->server) % AMQP_SUBJECT_BUCKETS])
        return false;
    bool changes_nothing = !amqp_plan_build(&plan, &vhost->model, intent, &error) && !plan.count;
    amqp_plan_fini(&plan);
    return changes_nothing;
}

bool amqp_change_start(struct amqp_change *change, struct amqp_vhost *vhost,
                       const struct amqp_change_request *request) {
    struct amqp_change ignored = {0}, *results = change ? change : &ignored;
    struct amqp_intent intent = {.request = *request};
    struct amqp_stripped_names names;
    bool declares_queue = request->action == AMQP_DECLARE_QUEUE;
    assert(!results->job);
    *results = (struct amqp_change){.done = results->done};
    if (vhost->end) failure_describe(&results->error, vhost, RT_ECANCELED);
    if (vhost->end ||
        amqp_request_prepare(&intent.request, &names, vhost->model.name, &results->error))
        return true;
    if (declares_queue && !intent.request.name.size && !request->is_passive)
        intent.generated_name =
            amqp_name_generate(rt_loop_machine(vhost->server->loop), "amq.gen-", &names.name);
    if (is_already_applied(vhost, &intent)) {
        if (declares_queue) results->queue = amqp_queue_find(vhost, intent.request.name);
        return true;
    }
    change_send(change, vhost, &intent);
    return false;
}

void amqp_change_abandon(struct amqp_change *change) {
    if (change->job) change->job->change = NULL;
    change->job = NULL;
}
