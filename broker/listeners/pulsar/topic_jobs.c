#include "broker/listeners/pulsar/topic_jobs.h"

// An answer with more than SMALL_NAMES names waits while memory is short. Any answer waits while
// its client has not read the earlier ones.
enum {
    TURN_WORK = 100000,
    JOB_WORK = 200,
    SMALL_NAMES = 100,
    UNREAD_MAX = 4 << 20,
    // Polled because a job may wait for memory, for room in its output or for readable rules, and
    // nothing signals a release of memory.
    JOBS_POLL_MS = 5,
};

static bool has_memory(const struct topic_job *job) {
    const struct rt_budget *budget =
        rt_flight_budget(job->conn->server->loop, broker_principal_account(&job->conn->principal));
    size_t unread = rt_conn_queued_bytes(&job->conn->stream);
    return unread <= UNREAD_MAX &&
           (job->selection.count <= SMALL_NAMES || rt_budget_admits(budget, 1));
}

// Whether the client's access rules are known. While they are damaged, the list cannot decide
// whether to show a topic.
static bool client_acls_are_known(const struct topic_job *job) {
    const struct broker_access access = {.action = BROKER_LOOKUP,
                                         .space = job->selection.now.snapshot->space};
    return broker_principal_ruling(&job->conn->principal, &access).verdict != BROKER_RULES_UNKNOWN;
}

// Returns false if the job only waits.
static bool job_advance(struct topic_job *job, int64_t *work) {
    struct topic_selection *selection = &job->selection;
    *work -= JOB_WORK;
    if (!client_acls_are_known(job)) return false;
    bool is_complete = topic_selection_continue(selection, work);
    bool gives_up = !selection->before.snapshot && topic_selection_is_costly(selection);
    if (is_complete ? !has_memory(job) : !gives_up) return !is_complete;
    *work -= (int64_t)selection->now.snapshot->names.count;
    *work -= (int64_t)(selection->count * 8);
    topic_job_stop(job);
    job->done(job, is_complete);
    return true;
}

static void on_jobs_advance_timer(struct rt_timer *timer) {
    struct broker_server *server = rt_container_of(timer, struct broker_server, jobs_timer);
    bool has_advanced = false;
    server->conn_count++;  // keeps the server until this function ends
    for (int64_t work = TURN_WORK; work > 0 && server->jobs.groups;) {
        struct rt_fair_queue_member *turn = rt_fair_queue_next(&server->jobs);
        has_advanced |= job_advance(rt_container_of(turn, struct topic_job, turn), &work);
    }
    if (server->jobs.groups) rt_timer_after(timer, has_advanced ? 0 : JOBS_POLL_MS * RT_NS_PER_MS);
    server->conn_count--;
    broker_server_free_if_closed(server);
}

void topic_jobs_init(struct broker_server *server) {
    rt_fair_queue_init(&server->jobs);
    rt_timer_init(&server->jobs_timer, server->loop, on_jobs_advance_timer, "broker.topic_lists");
}

// Hides denied topics, since one of them would make a client's whole pattern subscription fail.
static bool is_denied(const struct topic_selection *selection, struct rt_bytes name) {
    const struct broker_principal *principal =
        &rt_container_of(selection, const struct topic_job, selection)->conn->principal;
    return broker_principal_is_denied(principal, BROKER_CONSUME, name) ||
           broker_principal_is_denied(principal, BROKER_LOOKUP, name);
}

void topic_job_start(struct topic_job *job, struct broker_topic_snapshot *snapshot) {
    struct broker_server *server = job->conn->server;
    job->selection.hides = is_denied;
    if (job->selection.now.snapshot != snapshot) topic_selection_begin(&job->selection, snapshot);
    rt_fair_queue_add(&server->jobs, &job->turn, snapshot->space);
    rt_timer_after(&server->jobs_timer, 0);
}

void topic_job_stop(struct topic_job *job) {
    struct broker_server *server = job->conn->server;
    if (!job->turn.group) return;
    rt_fair_queue_remove(&server->jobs, &job->turn);
    if (!server->jobs.groups) rt_timer_cancel(&server->jobs_timer);
}
