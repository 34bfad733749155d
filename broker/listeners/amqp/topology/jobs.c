// A job plans its change with the topology writer's model and writes it at once. Only after a
// conflict, or before an answer that no write confirms, it syncs and plans again.
//
//   queued -> runnable -> writing -> [cascading] -> [unannounced] -> finished
//              ^   |         |
//              |   v         |
//             syncing <------+
#include <assert.h>

#include "broker/listeners/amqp/topology/writer.h"
#include "broker/service/backlogs/removal.h"
#include "broker/service/queue_names.h"
#include "runtime/backoff.h"

enum { WRITES_MAX = 256, PLANS_PER_TURN = 256, JOB_WRITES_MAX = 32, TIMEOUT_MS = 60000 };
// A repeated declare or bind is answered from the model if its sync takes longer.
enum { REPEAT_TIMEOUT_MS = 3000 };

static struct amqp_job *job_of(struct rt_list *node) {
    return rt_container_of(node, struct amqp_job, progress.link);
}

static void job_move(struct amqp_job *job, struct rt_list *list) {
    rt_list_remove(&job->progress.link);
    rt_list_push_back(list, &job->progress.link);
    amqp_writer_step_soon(job->progress.writer);
}

// TURNS

static void job_lock_subject(struct amqp_job *job) {
    struct amqp_writer *writer = job->progress.writer;
    job->progress.has_turn = true;
    HASH_ADD(progress.hh, writer->subjects, subject, sizeof(job->subject), job);
    job_move(job, &writer->runnable);
}

static void job_finish(struct amqp_job *job, rt_err err) {
    struct amqp_job_progress *progress = &job->progress;
    struct amqp_writer *writer = progress->writer;
    struct amqp_job *next =
        rt_container_of(progress->rivals.next, struct amqp_job, progress.rivals);
    job->err = err;
    broker_resolve_partitions_abandon(&progress->name_check);
    broker_remote_call_abandon(&progress->topic_check);
    rt_timer_cancel(&progress->pause);
    amqp_plan_fini(&progress->plan);
    rt_list_remove(&progress->rivals);
    job_move(job, &writer->finished);
    if (!progress->has_turn) return;
    assert(writer->subjects);
    HASH_DELETE(progress.hh, writer->subjects, job);
    if (next != job) job_lock_subject(next);
}

static void job_sync(struct amqp_job *job) {
    struct amqp_writer *writer = job->progress.writer;
    amqp_plan_fini(&job->progress.plan);
    job->progress.ticket = broker_folder_sync(writer->folder);
    job_move(job, &writer->syncing);
}

static void on_pause_over(struct rt_timer *timer) {
    struct amqp_job *job = rt_container_of(timer, struct amqp_job, progress.pause);
    job_move(job, &job->progress.writer->runnable);
}

static void job_begin(struct amqp_writer *writer, struct amqp_job *job) {
    struct amqp_job *rival = NULL;
    job->progress =
        (struct amqp_job_progress){.writer = writer, .since_ns = rt_loop_now(writer->server->loop)};
    job->intent.broker = rt_buf_bytes(&writer->broker);
    rt_list_init(&job->progress.link);
    rt_list_init(&job->progress.rivals);
    rt_timer_init(&job->progress.pause, writer->server->loop, on_pause_over, "amqp.job_pause");
    // In a long outage a sync fails at once. Otherwise each unroutable message would hold up its
    // channel for seconds.
    writer->is_cut_off &= broker_service_lacks_metadata(writer->server->service);
    if (job->is_sync && writer->is_cut_off) return job_finish(job, RT_EUNREACHABLE);
    if (job->is_sync) return job_sync(job);
    // Syncs first if other brokers share the folder and the metadata service is reachable. One of
    // them may just have deleted what a client redeclares or rebinds.
    job->is_model_trusted = !broker_folder_is_shared(writer->folder) ||
                            broker_service_lacks_metadata(writer->server->service);
    HASH_FIND(progress.hh, writer->subjects, &job->subject, sizeof(job->subject), rival);
    if (!rival) return job_lock_subject(job);
    // Many clients declare the same queue at once, and one sync serves them all.
    if (!job->is_model_trusted) job->progress.ticket = broker_folder_sync(writer->folder);
    rt_list_push_back(&rival->progress.rivals, &job->progress.rivals);
    job_move(job, &writer->queued);
}

// RECEIVING AND ANSWERING

static void job_answer(struct amqp_job *job) {
    if (!job->vhost) return rt_free(job);
    rt_task_init(&job->task, job->answered, "amqp.job_answered");
    rt_post(job->vhost->server->loop, &job->task);
}

void amqp_jobs_answer(struct rt_list *jobs) {
    while (!rt_list_is_empty(jobs)) job_answer(job_of(rt_list_pop_front(jobs)));
}

// Cancels the job if the namespace has a new topology writer, which does not serve the former
// writer's vhost copies.
void amqp_job_receive(struct rt_task *task) {
    struct amqp_job *job = rt_container_of(task, struct amqp_job, task);
    const struct amqp_server *caller = job->vhost->server;
    const struct amqp_vhost *first = amqp_vhost_find(caller->all, job->vhost->model.space);
    if (first &&
        (first == job->vhost || first->writer->copies[caller->service->index].vhost == job->vhost))
        return job_begin(first->writer, job);
    job->err = RT_ECANCELED;
    job_answer(job);
}

void amqp_jobs_delete_queue(struct amqp_writer *writer, struct rt_bytes name, uint64_t id) {
    const struct amqp_intent intent = {
        .request = {.action = AMQP_DELETE_QUEUE, .name = name, .queue_id = id}};
    job_begin(writer, amqp_job_new(&intent, writer->server));
}

// FAILING

// Fails a job. Then deletes in the background what no client will clean up: an in-memory queue
// whose deletion has failed, or a private queue whose declare has failed.
static void job_fail(struct amqp_job *job, rt_err err) {
    struct amqp_writer *writer = job->progress.writer;
    const struct amqp_intent *intent = &job->intent;
    job_finish(job, err);
    if (writer->end || !job->vhost) return;
    const struct amqp_queue_item *queue =
        amqp_model_queue(&writer->vhost->model, intent->request.name);
    if (intent->request.action == AMQP_DELETE_QUEUE && queue && !queue->topic.size)
        amqp_jobs_delete_queue(writer, intent->request.name, intent->request.queue_id);
    if (job->progress.write_count && amqp_intent_is_private(intent))
        amqp_jobs_delete_queue(writer, amqp_intent_name(intent), intent->new_id);
}

bool amqp_wait_is_over(const struct amqp_server *server, uint64_t since_ns) {
    uint64_t waited_ms = (rt_loop_now(server->loop) - since_ns) / RT_NS_PER_MS;
    return waited_ms >= TIMEOUT_MS || (waited_ms >= BROKER_METADATA_CHECK_MS &&
                                       broker_service_lacks_metadata(server->service));
}

static void overdue_jobs_fail(struct amqp_writer *writer, struct rt_list *jobs) {
    rt_list_each_safe (node, jobs) {
        struct amqp_job *job = job_of(node);
        if (!writer->end &&
            !(job->vhost && amqp_wait_is_over(writer->server, job->progress.since_ns)))
            continue;
        writer->is_cut_off = true;
        if (jobs == &writer->cascading)
            job_finish(job, RT_OK);
        else
            job_fail(job, writer->end ? RT_ECANCELED : RT_EUNREACHABLE);
    }
}

static void repeat_jobs_skip_sync(struct amqp_writer *writer) {
    rt_list_each_safe (node, &writer->syncing) {
        struct amqp_job *job = job_of(node);
        uint64_t waited_ns = rt_loop_now(writer->server->loop) - job->progress.since_ns;
        if (!job->progress.is_in_force || waited_ns < REPEAT_TIMEOUT_MS * RT_NS_PER_MS) continue;
        job->is_model_trusted = true;
        job_move(job, &writer->runnable);
    }
}

// Writing jobs do not time out here: a write ends by itself, at the latest with its connection.
void amqp_jobs_expire(struct amqp_writer *writer) {
    overdue_jobs_fail(writer, &writer->queued);
    overdue_jobs_fail(writer, &writer->runnable);
    overdue_jobs_fail(writer, &writer->syncing);
    overdue_jobs_fail(writer, &writer->cascading);
    if (writer->end) overdue_jobs_fail(writer, &writer->writing);
    if (writer->end) overdue_jobs_fail(writer, &writer->unannounced);
    repeat_jobs_skip_sync(writer);
}

// RUNNING

// Makes a routing change wait until other brokers are told of it. They notice a missing exchange or
// queue by themselves, but not a missing binding or policy. A repeated bind waits too, since the
// first may be unanswered. So does the deletion of a queue that an exchange may choose, since
// messages sent to it would reach no other queue.
static void job_announce(struct amqp_job *job) {
    struct amqp_writer *writer = job->progress.writer;
    enum amqp_action action = job->intent.request.action;
    bool routes = action == AMQP_BIND || action == AMQP_UNBIND || action == AMQP_PUT_POLICY ||
                  action == AMQP_DELETE_POLICY || job->progress.plan.deletes_candidate;
    job->progress.clock = writer->vhost->model.clock;
    if (!routes || job->is_model_trusted || job->progress.clock <= writer->announcing.ended_clock)
        return job_finish(job, RT_OK);
    job_move(job, &writer->unannounced);
}

static void job_succeed(struct amqp_job *job) {
    struct amqp_writer *writer = job->progress.writer;
    const struct amqp_model *model = &writer->vhost->model;
    enum amqp_action action = job->intent.request.action;
    if (action == AMQP_DECLARE_QUEUE) {
        const struct amqp_queue_item *queue =
            amqp_model_queue(model, amqp_intent_name(&job->intent));
        if (!queue) return job_fail(job, RT_ECORRUPT);
        job->queue_id = queue->end->id;
        job->has_changed = job->queue_id == job->intent.new_id;
    }
    bool unbinds =
        action == AMQP_DELETE_EXCHANGE || action == AMQP_DELETE_QUEUE || action == AMQP_UNBIND;
    writer->sweep.is_wanted |= unbinds;
    if (!unbinds || rt_list_is_empty(&model->unused)) return job_announce(job);
    job->progress.clock = model->clock;
    job_move(job, &writer->cascading);
}

void amqp_jobs_end_cascades(struct amqp_writer *writer, uint64_t clock) {
    while (!rt_list_is_empty(&writer->cascading) &&
           job_of(writer->cascading.next)->progress.clock <= clock)
        job_announce(job_of(writer->cascading.next));
}

static void on_change_written(struct broker_folder_write *write, rt_err err) {
    struct amqp_job *job = rt_container_of(write, struct amqp_job, progress.write);
    job->progress.writer->write_count--;
    if (err == RT_EAGAIN && job->progress.write_count < JOB_WRITES_MAX) return job_sync(job);
    if (err) return job_fail(job, err);
    job->has_changed = true;
    job_succeed(job);
}

static void on_topic_checked(struct broker_remote_call *call, const struct broker_refusal *refusal,
                             struct rt_bytes answer) {
    struct amqp_job *job = rt_container_of(call, struct amqp_job, progress.topic_check);
    struct amqp_writer *writer = job->progress.writer;
    writer->write_count--;
    if (refusal && amqp_wait_is_over(writer->server, job->progress.since_ns))
        return job_fail(job, RT_EUNREACHABLE);
    if (refusal) return rt_timer_retry(&job->progress.pause, RT_RETRY_SHORT);
    job->progress.is_name_free = !answer.size;
    if (job->progress.is_name_free) return job_move(job, &writer->runnable);
    proto_amqp_error_set(&job->error, PROTO_AMQP_PRECONDITION_FAILED,
                         "the topic for stream '%.*s' in vhost '%s' already has messages, which "
                         "its limits would remove: delete the topic, or choose another name",
                         AMQP_TEXT(amqp_intent_name(&job->intent)), writer->vhost->model.name);
    job_finish(job, RT_OK);
}

// Checks the topic of a new stream, even one without limits, since a policy may add some.
static void job_check_topic(struct amqp_job *job) {
    struct amqp_writer *writer = job->progress.writer;
    struct rt_buf full = {0};
    amqp_queue_topic(writer->vhost->model.space, amqp_intent_name(&job->intent), &full);
    writer->write_count++;
    job->progress.topic_check =
        (struct broker_remote_call){.handler = BROKER_BACKLOG_FOREIGN_HANDLER,
                                    .topic = rt_buf_bytes(&full),
                                    .done = on_topic_checked};
    broker_remote_call_start(writer->server->service, &job->progress.topic_check);
    rt_buf_fini(&full);
}

static void on_name_checked(struct broker_partitions_query *query, rt_err err) {
    struct amqp_job *job = rt_container_of(query, struct amqp_job, progress.name_check);
    struct amqp_writer *writer = job->progress.writer;
    const struct rt_bytes name = amqp_intent_name(&job->intent);
    writer->write_count--;
    if (err == RT_ETOOBIG) {
        proto_amqp_error_set(&job->error, PROTO_AMQP_PRECONDITION_FAILED,
                             "cannot declare queue '%.*s': %s", AMQP_TEXT(name), query->why);
        return job_finish(job, RT_OK);
    }
    if (err && err != RT_ENOTFOUND) return job_fail(job, RT_EUNREACHABLE);
    if (!err && !query->partitions && job->progress.is_stream) return job_check_topic(job);
    job->progress.is_name_free = err || !query->partitions;
    if (job->progress.is_name_free) return job_move(job, &writer->runnable);
    proto_amqp_error_set(
        &job->error, PROTO_AMQP_PRECONDITION_FAILED,
        "a partitioned topic has the name of the topic for queue '%.*s' in vhost '%s'",
        AMQP_TEXT(name), writer->vhost->model.name);
    job_finish(job, RT_OK);
}

// Checks that no partitioned topic has the name of the queue's topic: other protocols would write
// to it and not to the queue. The check counts as a write, and the job plans again after it.
static void job_check_name(struct amqp_job *job) {
    struct amqp_writer *writer = job->progress.writer;
    struct rt_buf full = {0};
    struct broker_name topic;
    job->progress.is_stream = job->progress.plan.adds_stream;
    amqp_plan_fini(&job->progress.plan);
    amqp_queue_topic(writer->vhost->model.space, amqp_intent_name(&job->intent), &full);
    if (broker_name_parse(rt_buf_bytes(&full), &topic)) {
        job_fail(job, RT_EINVAL);
    } else {
        writer->write_count++;
        job_move(job, &writer->writing);
        job->progress.name_check.done = on_name_checked;
        broker_resolve_new_queue(writer->server->service, &topic, &job->progress.name_check);
    }
    rt_buf_fini(&full);
}

static void job_plan(struct amqp_job *job) {
    struct amqp_job_progress *progress = &job->progress;
    struct amqp_writer *writer = progress->writer;
    struct amqp_plan *plan = &progress->plan;
    amqp_plan_build(plan, &writer->vhost->model, &job->intent, &job->error);
    progress->is_in_force =
        !job->error.code && !plan->count && amqp_intent_may_repeat(&job->intent);
    if (progress->is_in_force && job->is_model_trusted) return job_succeed(job);
    bool has_synced = progress->ticket && progress->ticket <= writer->ticket_done;
    if (!has_synced && (!plan->count || job->intent.request.if_unused)) return job_sync(job);
    if (job->error.code) return job_finish(job, RT_OK);
    if (!plan->count) return job_succeed(job);
    if (plan->adds_stored_queue && !progress->is_name_free) return job_check_name(job);
    progress->write = (struct broker_folder_write){plan->edits, plan->count, on_change_written};
    if (!broker_folder_write_start(writer->folder, &progress->write)) return job_sync(job);
    progress->write_count++;
    writer->write_count++;
    job_move(job, &writer->writing);
}

void amqp_jobs_advance(struct amqp_writer *writer) {
    rt_list_each_safe (node, &writer->unannounced) {
        if (job_of(node)->progress.clock > writer->announcing.ended_clock) break;
        job_finish(job_of(node), RT_OK);
    }
    rt_list_each_safe (node, &writer->syncing) {
        struct amqp_job *job = job_of(node);
        if (job->progress.ticket > writer->ticket_done) break;
        job_move(job, job->is_sync ? &writer->finished : &writer->runnable);
    }
    for (unsigned i = 0; i < PLANS_PER_TURN && writer->write_count < WRITES_MAX; i++) {
        if (rt_list_is_empty(&writer->runnable)) break;
        job_plan(job_of(writer->runnable.next));
    }
}
