// Jobs of a managed ledger, one at a time: a new ledger, changes of the topic's record, closing.
// Appends continue meanwhile.
#include "broker/storage/log/managed_proof.h"
#include "broker/storage/log/pages/internal.h"
#include "broker/storage/log/seal.h"

static struct managed_op *op_of(struct rt_list *node) {
    return rt_container_of(node, struct managed_op, link);
}

static void op_finish(struct rt_task *task) {
    struct managed_op *op = rt_container_of(task, struct managed_op, finish);
    op->done(op, op->err);
}

void managed_op_end(struct rt_loop *loop, struct managed_op *op, rt_err err) {
    op->err = err;
    rt_task_init(&op->finish, op_finish, "managed.op");
    rt_defer(loop, &op->finish);
}

// CHANGING THE RECORD

static void change_end(struct managed_ledger *ledger, rt_err err) {
    struct managed_op *op = ledger->op;
    ledger->op = NULL;
    if (err && op->is_last) ledger->is_terminating = false;
    if (err == RT_EAGAIN || err == RT_ENOTFOUND) {
        managed_topic_lost(ledger, RT_ELOCKED);
        err = RT_ELOCKED;
    }
    managed_op_end(ledger->context->loop, op, err);
    managed_job_end(ledger);
}

static void deletion_end(struct managed_ledger *ledger) {
    change_end(ledger, RT_OK);
}

static void on_record_deleted(struct meta_record_op *record, rt_err err) {
    struct managed_ledger *ledger =
        rt_container_of(record, struct managed_job_state, record)->owner;
    const struct proto_ml_info *info = &ledger->info->info;
    for (size_t i = 0; i < info->ledger_count && !err; i++)
        managed_delete(ledger, &(struct managed_removal){.ledger = info->ledgers[i]});
    managed_intent_end(ledger);
    if (err) return change_end(ledger, err);
    ledger->lost = RT_ECLOSED;
    managed_pages_dispose(ledger, &ledger->info->directory, &(struct broker_directory){0});
    managed_disposal_drain(ledger, deletion_end);
}

static void record_delete(struct managed_ledger *ledger) {
    struct meta_record_op *record = &managed_job_state(ledger)->record;
    if (ledger->is_non_persistent) return on_record_deleted(record, RT_OK);
    const struct meta_record_arguments deletion = managed_ledger_removal(ledger);
    meta_record_change(ledger->context->records, record, &deletion, on_record_deleted);
}

static void draft_write(struct managed_ledger *ledger, rt_err err) {
    if (err) return change_end(ledger, err);
    managed_draft_write(&ledger->work->draft, change_end);
}

static void change_apply(struct managed_ledger *ledger, rt_err err);

static void on_page_fetched(struct managed_page_fetch *fetch, rt_err err) {
    change_apply(rt_container_of(fetch, struct managed_job_state, fetch)->owner, err);
}

static void change_apply(struct managed_ledger *ledger, rt_err err) {
    struct managed_op *op = ledger->op;
    if (err) return change_end(ledger, err);
    struct managed_job_state *work = managed_job_state(ledger);
    if (!op->edit) return managed_intent_store(ledger, &(struct proto_ml_info){0}, record_delete);
    if (ledger->is_partial) return change_end(ledger, RT_EUNREACHABLE);
    managed_draft_begin(ledger, &work->draft);
    bool has_changed = op->edit(op, &work->draft);
    if (work->wanted)
        return managed_page_fetch(ledger, &work->fetch, work->wanted, on_page_fetched);
    if (!has_changed && !ledger->has_closed) return change_end(ledger, RT_OK);
    managed_pages_create(ledger, draft_write);
}

static void change_start(struct managed_ledger *ledger, struct managed_op *op) {
    ledger->op = op;
    ledger->job = MANAGED_JOB_CHANGE;
    if (ledger->op->is_last)
        managed_current_close(ledger, change_apply);
    else
        change_apply(ledger, RT_OK);
}

// CHOOSING THE NEXT JOB

static void lost_ops_fail(struct managed_ledger *ledger) {
    while (!rt_list_is_empty(&ledger->ops))
        managed_op_end(ledger->context->loop, op_of(rt_list_pop_front(&ledger->ops)), ledger->lost);
    // The bookies may have refused appends after the topic was lost.
    managed_appends_fail(ledger, ledger->lost);
    if (ledger->is_closing) managed_close_lost(ledger);
}

// Whether the next change is a truncation that needs a new ledger first, because the current one is
// completely consumed.
static bool truncation_needs_new_ledger(const struct managed_ledger *ledger) {
    if (rt_list_is_empty(&ledger->ops)) return false;
    const struct managed_op *op = op_of(ledger->ops.next);
    const struct broker_ledger_span *span =
        broker_ledger_list_at(&ledger->ledger_list, ledger->ledger_list.count - 1);
    return span->entries && span->before + span->entries <= op->discarded;
}

static bool needs_new_ledger(const struct managed_ledger *ledger) {
    if (!managed_is_writable(ledger)) return !rt_list_is_empty(&ledger->queue);
    if (ledger->is_closing || ledger->is_terminating) return false;
    return managed_is_full(ledger) || truncation_needs_new_ledger(ledger);
}

static bool is_idle(const struct managed_ledger *ledger) {
    return rt_list_is_empty(&ledger->queue) && rt_list_is_empty(&ledger->sent);
}

static bool change_may_start(const struct managed_ledger *ledger) {
    if (rt_list_is_empty(&ledger->ops)) return false;
    const struct managed_op *op = op_of(ledger->ops.next);
    if (op->ignores_retention && needs_new_ledger(ledger)) return false;
    return !op->is_last || is_idle(ledger);
}

static void on_close_admitted(struct managed_close_ticket *ticket) {
    managed_run_later(rt_container_of(ticket, struct managed_ledger, close_ticket));
}

static bool close_may_start(struct managed_ledger *ledger) {
    if (!ledger->is_closing || !is_idle(ledger)) return false;
    if (!ledger->current && !ledger->has_closed) return true;  // nothing has to be written
    return managed_close_queue_enter(ledger->context->close_queue, &ledger->close_ticket,
                                     MANAGED_CLOSE_LEDGER, on_close_admitted);
}

static void next_job_start(struct managed_ledger *ledger) {
    if (ledger->job) return;
    if (ledger->lost) return lost_ops_fail(ledger);
    if (needs_new_ledger(ledger) && !rt_timer_is_armed(&ledger->retry))
        return managed_rollover(ledger);
    if (change_may_start(ledger))
        return change_start(ledger, op_of(rt_list_pop_front(&ledger->ops)));
    struct managed_op *paging = managed_paging_begin(ledger);
    if (paging) return change_start(ledger, paging);
    if (!close_may_start(ledger)) return;
    ledger->job = MANAGED_JOB_CLOSE;
    managed_current_close(ledger, managed_close_record_write);
}

static void ledger_advance(struct rt_flush *flush) {
    struct managed_ledger *ledger = rt_container_of(flush, struct managed_ledger, run);
    if (managed_shadow_has_read_mirror(ledger)) managed_topic_lost(ledger, RT_ELOCKED);
    managed_disposal_advance(ledger);
    if (managed_append_advance(ledger)) next_job_start(ledger);
}

void managed_jobs_init(struct managed_ledger *ledger) {
    rt_list_init(&ledger->ops);
    rt_flush_init(&ledger->run, ledger_advance, "managed.run");
}

static void op_queue(struct managed_ledger *ledger, struct managed_op *op,
                     managed_op_done_fn *done) {
    op->done = done;
    rt_list_push_back(&ledger->ops, &op->link);
    managed_run_later(ledger);
}

void managed_ledger_change(struct managed_ledger *ledger, struct managed_op *op,
                           managed_edit_fn *edit, managed_op_done_fn *done) {
    op->edit = edit;
    op_queue(ledger, op, done);
}

static void final_change_queue(struct managed_ledger *ledger, struct managed_op *op,
                               managed_edit_fn *edit, managed_op_done_fn *done) {
    *op = (struct managed_op){.edit = edit, .is_last = true};
    ledger->is_terminating = true;
    op_queue(ledger, op, done);
}

static bool termination_edit(struct managed_op *op, struct managed_draft *draft) {
    const struct broker_ledger_list *ledger_list = managed_ledger_spans(draft->owner);
    (void)op;
    draft->next.terminated = broker_ledger_list_end(ledger_list);
    return draft->next.has_terminated = true;
}

void managed_ledger_terminate(struct managed_ledger *ledger, struct managed_op *op,
                              managed_op_done_fn *done) {
    if (!ledger->shadow) return final_change_queue(ledger, op, termination_edit, done);
    *op = (struct managed_op){.done = done};
    managed_op_end(ledger->context->loop, op, RT_EUNSUPPORTED);
}

void managed_ledger_delete(struct managed_ledger *ledger, struct managed_op *op,
                           managed_op_done_fn *done) {
    final_change_queue(ledger, op, NULL, done);
}

// PROVING OWNERSHIP

struct managed_proof {
    struct managed_ledger *ledger;
    struct rt_list waiting;  // struct managed_op
    struct rt_timer delay;
    struct managed_op write;
};

static bool edit_nothing(struct managed_op *op, struct managed_draft *draft) {
    (void)op;
    (void)draft;
    return true;
}

void managed_ledger_rewrite(struct managed_ledger *ledger, struct managed_op *op,
                            managed_op_done_fn *done) {
    managed_ledger_change(ledger, op, edit_nothing, done);
}

void managed_ledger_seal(struct managed_ledger *ledger, struct managed_op *op,
                         managed_op_done_fn *done) {
    final_change_queue(ledger, op, edit_nothing, done);
}

struct meta_record_arguments managed_ledger_removal(const struct managed_ledger *ledger) {
    return (struct meta_record_arguments){META_RECORD_DELETE, rt_bytes_of(ledger->path),
                                          .version = ledger->version,
                                          .made_zxid = ledger->made_zxid};
}

static void on_proof_written(struct managed_op *write, rt_err err) {
    struct managed_proof *self = rt_container_of(write, struct managed_proof, write);
    while (!rt_list_is_empty(&self->waiting))
        managed_op_end(self->ledger->context->loop,
                       rt_container_of(rt_list_pop_front(&self->waiting), struct managed_op, link),
                       err);
    rt_free(self);
}

// Starts one ownership proof for all waiting calls. Later calls need a new write, since one that
// began before them proves nothing.
static void on_proof_due(struct rt_timer *timer) {
    struct managed_proof *self = rt_container_of(timer, struct managed_proof, delay);
    self->ledger->proof = NULL;
    self->ledger->proof_due_ns =
        rt_loop_now(self->ledger->context->loop) + MANAGED_PROOF_INTERVAL_MS * RT_NS_PER_MS;
    managed_ledger_rewrite(self->ledger, &self->write, on_proof_written);
}

void managed_ledger_prove_ownership(struct managed_ledger *ledger, struct managed_op *op,
                                    managed_op_done_fn *done) {
    if (!ledger->proof) {
        struct managed_proof *self = ledger->proof = RT_NEW(struct managed_proof);
        self->ledger = ledger;
        rt_list_init(&self->waiting);
        rt_timer_init(&self->delay, ledger->context->loop, on_proof_due, "managed.proof");
        rt_timer_at(&self->delay, ledger->proof_due_ns);
    }
    *op = (struct managed_op){.done = done};
    rt_list_push_back(&ledger->proof->waiting, &op->link);
}
