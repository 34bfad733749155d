// A scan of the marks creates a job for each marked ledger. A worker takes the next job that is
// due: it locks the ledger, reads the version of its mark, repairs the ledger, removes the mark if
// it still has that version, and releases the lock.
#include "bookie/client/autorecovery/replicator.h"

#include <assert.h>

#include "runtime/hash.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { SOON_MS = 200, DUE_MAX = 1024, JOBS_MAX = 1 << 17, FAILED_MAX_MS = 300000 };

struct job {
    UT_hash_handle hh;
    struct rt_list link;  // in the replicator's list `due`
    struct replicator *replicator;
    int64_t ledger;
    unsigned locked;  // number of the session that owns the lock; 0: not locked
    unsigned failures;
    bool has_waited;  // the writer's grace period is over
    bool has_failed;  // the last repair failed, and `timer` runs until the next
    struct rt_timer timer;
};

static void jobs_assign(struct replicator *replicator);

static struct rt_bytes lock_path(const struct worker *worker, struct rt_buf *buf) {
    char name[PROTO_UNDERREPLICATED_PATH_SIZE];
    proto_underreplicated_lock(worker->job->ledger, name);
    rt_buf_print(buf, "%s%s", worker->replicator->access->root, name);
    return rt_buf_bytes(buf);
}

// JOBS

static void job_make_due(struct job *job) {
    if (rt_list_is_linked(&job->link)) return;
    rt_timer_cancel(&job->timer);
    job->has_failed = false;
    rt_list_push_back(&job->replicator->due, &job->link);
    job->replicator->due_count++;
}

static void job_fire(struct rt_timer *timer) {
    struct job *job = rt_container_of(timer, struct job, timer);
    job_make_due(job);
    jobs_assign(job->replicator);
}

static void job_new(struct replicator *replicator, int64_t ledger) {
    struct job *job = RT_NEW(struct job);
    job->replicator = replicator;
    job->ledger = ledger;
    rt_list_init(&job->link);
    rt_timer_init(&job->timer, replicator->access->loop, job_fire, "autorecovery.job");
    HASH_ADD(hh, replicator->jobs, ledger, sizeof(job->ledger), job);
    job_make_due(job);
}

static void job_take(struct job *job) {
    if (rt_list_is_linked(&job->link)) job->replicator->due_count--;
    rt_list_remove(&job->link);
}

static void job_free(struct job *job) {
    job_take(job);
    rt_timer_cancel(&job->timer);
    HASH_DEL(job->replicator->jobs, job);
    rt_free(job);
}

// Tries failed ledgers again, because repairs often fail for lack of bookies.
static void bookies_changed(struct bookie_registry_listener *listener,
                            struct bookie_registry *registry) {
    struct replicator *replicator = rt_container_of(listener, struct replicator, listener);
    (void)registry;
    for (struct job *job = replicator->jobs; job; job = job->hh.next)
        if (job->has_failed) rt_timer_after(&job->timer, 0);
}

// THE END OF A JOB

static void maybe_closed(struct replicator *replicator) {
    if (!replicator->closed || replicator->busy || replicator->is_scanning) return;
    while (replicator->jobs) job_free(replicator->jobs);
    for (unsigned i = 0; i < REPLICATOR_REPAIRS; i++) mark_op_fini(&replicator->workers[i].mark);
    mark_scan_fini(&replicator->scan);
    rt_timer_cancel(&replicator->look);
    bookie_registry_unlisten(&replicator->listener);
    rt_defer(replicator->access->loop, replicator->closed);
}

static void worker_free(struct worker *worker) {
    struct replicator *replicator = worker->replicator;
    replicator->stats.busy_ns += rt_loop_now(replicator->access->loop) - worker->since_ns;
    worker->job = NULL;
    replicator->busy--;
    jobs_assign(replicator);
    maybe_closed(replicator);
}

static struct rt_backoff failure_backoff(const struct replicator *replicator) {
    return (struct rt_backoff){replicator->options.failed_ms, replicator->options.failed_max_ms};
}

static void unlocked(struct meta_record_op *op, rt_err err) {
    struct worker *worker = rt_container_of(op, struct worker, record);
    struct job *job = worker->job;
    (void)err;  // if this failed, the lock ends with the session
    job->locked = 0;
    if (worker->after == JOB_DONE) {
        job_free(job);
    } else if (worker->after == JOB_AGAIN) {
        job_make_due(job);
    } else {
        job->has_failed = true;
        rt_timer_backoff(&job->timer, failure_backoff(worker->replicator), job->failures);
    }
    worker_free(worker);
}

static void unlock(struct worker *worker, enum replicator_after after) {
    struct replicator *replicator = worker->replicator;
    struct rt_buf path = {0};
    worker->after = after;
    // The lock of an earlier session has ended. Its node may be another replicator's lock by now.
    if (worker->job->locked != replicator->session) return unlocked(&worker->record, RT_OK);
    meta_record_delete(replicator->access->records, &worker->record, lock_path(worker, &path), -1,
                       unlocked);
    rt_buf_fini(&path);
}

static void failed(struct worker *worker) {
    worker->replicator->stats.failures++;
    worker->job->failures++;
    unlock(worker, JOB_LATER);
}

// REPAIRING

static void mark_removed(struct mark_op *op, rt_err err) {
    struct worker *worker = rt_container_of(op, struct worker, mark);
    worker->job->has_waited = false;
    if (err && err != RT_EAGAIN) return failed(worker);
    worker->replicator->stats.ledgers += !err;
    unlock(worker, err ? JOB_AGAIN : JOB_DONE);
}

// Waits for the writer and keeps the lock, so that no other replicator starts a second grace
// period.
static void writer_wait(struct worker *worker) {
    struct job *job = worker->job;
    job->has_waited = true;
    rt_timer_after(&job->timer, worker->replicator->options.open_grace_ms * RT_NS_PER_MS);
    worker_free(worker);
}

static void repaired(struct ledger_repair *repair, enum repair_result result) {
    struct worker *worker = rt_container_of(repair, struct worker, repair);
    struct replicator *replicator = worker->replicator;
    if (result == REPAIR_STOPPED) return unlock(worker, JOB_DONE);
    if (result == REPAIR_OPEN) return writer_wait(worker);
    if (result == REPAIR_FAILED) return failed(worker);
    worker->job->failures = 0;
    if (!replicator->access->meta) return unlock(worker, JOB_AGAIN);
    mark_remove(&worker->mark, replicator->access->meta, worker->job->ledger, worker->mark.version,
                mark_removed);
}

static void parents_pruned(struct mark_op *op, rt_err err) {
    (void)err;
    unlock(rt_container_of(op, struct worker, mark), JOB_DONE);
}

static void mark_was_read(struct mark_op *op, rt_err err) {
    struct worker *worker = rt_container_of(op, struct worker, mark);
    struct replicator *replicator = worker->replicator;
    if (replicator->closed) return unlock(worker, JOB_DONE);
    // Another replicator has repaired the ledger, or has left empty parent nodes.
    if (err == RT_ENOTFOUND) return mark_prune(op, worker->job->ledger, parents_pruned);
    if (err) return failed(worker);
    if (worker->job->locked != replicator->session) return unlock(worker, JOB_AGAIN);
    worker->repair = (struct ledger_repair){.access = replicator->access,
                                            .pace = &replicator->pace,
                                            .stats = &replicator->stats.copied,
                                            .ledger = worker->job->ledger,
                                            .recovers = worker->job->has_waited,
                                            .checks = op->names_bookies,
                                            .spreads = replicator->options.spreads,
                                            .drains = replicator->options.drains,
                                            .done = repaired};
    ledger_repair_start(&worker->repair);
}

static void locked(struct meta_record_op *op, rt_err err) {
    struct worker *worker = rt_container_of(op, struct worker, record);
    struct replicator *replicator = worker->replicator;
    // A request that waited for a new session is sent in that one, which then owns the lock.
    if (!err) worker->job->locked = replicator->session;
    // Another replicator is working on the ledger. If it fails, a later scan finds the mark again.
    if (err == RT_EEXIST || replicator->closed) return unlock(worker, JOB_DONE);
    if (err) return failed(worker);
    if (worker->session != replicator->session) return unlock(worker, JOB_AGAIN);
    mark_read(&worker->mark, worker->job->ledger, mark_was_read);
}

static void worker_start(struct worker *worker, struct job *job) {
    struct replicator *replicator = worker->replicator;
    struct rt_buf path = {0}, text = {0};
    assert(!rt_timer_is_armed(&job->timer));  // or a second worker would get it
    job_take(job);
    worker->job = job;
    worker->since_ns = rt_loop_now(replicator->access->loop);
    worker->session = replicator->session;
    replicator->busy++;
    if (job->locked == replicator->session)
        return mark_read(&worker->mark, job->ledger, mark_was_read);
    job->locked = 0;
    proto_recoverer_encode(rt_bytes_of(replicator->options.id), &text);
    meta_record_create_ephemeral(replicator->access->records, &worker->record,
                                 lock_path(worker, &path), rt_buf_bytes(&text), locked);
    rt_buf_fini(&path);
    rt_buf_fini(&text);
}

static bool may_work(const struct replicator *replicator) {
    return !replicator->closed && replicator->settings->is_enabled && replicator->access->meta &&
           bookie_registry_is_ready(replicator->access->registry);
}

// Gives due jobs to idle workers.
static void jobs_assign(struct replicator *replicator) {
    for (unsigned i = 0; i < REPLICATOR_REPAIRS && may_work(replicator); i++) {
        struct worker *worker = &replicator->workers[i];
        if (worker->job) continue;
        if (rt_list_is_empty(&replicator->due)) break;
        worker_start(worker, rt_container_of(replicator->due.next, struct job, link));
    }
    if (replicator->has_more && rt_list_is_empty(&replicator->due) && !replicator->closed)
        rt_timer_after(&replicator->look, 0);
}

// SCANNING FOR MARKS

static void mark_found(struct mark_scan *scan, int64_t ledger) {
    struct replicator *replicator = rt_container_of(scan, struct replicator, scan);
    struct job *job = NULL;
    replicator->counted++;
    if (replicator->jobs) HASH_FIND(hh, replicator->jobs, &ledger, sizeof(ledger), job);
    if (job || HASH_COUNT(replicator->jobs) >= JOBS_MAX) return;
    if (replicator->due_count < DUE_MAX)
        job_new(replicator, ledger);
    else
        replicator->has_more = true;
}

static void scanned(struct mark_scan *scan, rt_err err) {
    struct replicator *replicator = rt_container_of(scan, struct replicator, scan);
    replicator->is_scanning = false;
    if (!err) {
        if (replicator->stats.marked && !replicator->counted)
            rt_log_info("autorecovery", "no ledger is underreplicated any more");
        replicator->stats.marked = replicator->counted;
    }
    rt_timer_after(&replicator->look, replicator->options.idle_ms * RT_NS_PER_MS);
    jobs_assign(replicator);
    maybe_closed(replicator);
}

static void scan_fire(struct rt_timer *timer) {
    struct replicator *replicator = rt_container_of(timer, struct replicator, look);
    if (replicator->is_scanning) return;
    if (!may_work(replicator)) return rt_timer_after(timer, SOON_MS * RT_NS_PER_MS);
    replicator->is_scanning = true;
    replicator->has_more = false;
    replicator->counted = 0;
    mark_scan_start(&replicator->scan);
}

// OPENING AND CLOSING

void replicator_open(struct replicator *replicator, struct ledger_access *access,
                     const struct recovery_settings *settings,
                     const struct replicator_options *options) {
    *replicator = (struct replicator){.access = access,
                                      .settings = settings,
                                      .options = *options,
                                      .listener.changed = bookies_changed,
                                      .pace = {.bytes_per_s = options->bytes_per_s,
                                               .entries_max = options->entries_max,
                                               .bytes_max = REPLICATOR_BYTES},
                                      .session = 1,
                                      .scan = {.found = mark_found, .done = scanned}};
    if (!options->failed_max_ms) replicator->options.failed_max_ms = FAILED_MAX_MS;
    rt_list_init(&replicator->due);
    for (unsigned i = 0; i < REPLICATOR_REPAIRS; i++) {
        replicator->workers[i].replicator = replicator;
        mark_op_init(&replicator->workers[i].mark, access->records, access->root);
    }
    mark_scan_init(&replicator->scan, access->records, access->root, rt_loop_random(access->loop));
    bookie_registry_listen(access->registry, &replicator->listener);
    rt_timer_init(&replicator->look, access->loop, scan_fire, "autorecovery.look");
    rt_timer_after(&replicator->look, 0);
}

static void repairs_stop(struct replicator *replicator) {
    for (unsigned i = 0; i < REPLICATOR_REPAIRS; i++)
        if (replicator->workers[i].job) ledger_repair_stop(&replicator->workers[i].repair);
}

// The locks have ended with their session. Without its lock, a bookie may delete copies that the
// metadata do not name yet.
void replicator_session_changed(struct replicator *replicator) {
    replicator->session++;
    repairs_stop(replicator);
}

void replicator_close(struct replicator *replicator, struct rt_task *closed) {
    assert(!replicator->closed && closed);
    replicator->closed = closed;
    repairs_stop(replicator);
    maybe_closed(replicator);
}
