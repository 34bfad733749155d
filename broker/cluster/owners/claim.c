#include "broker/cluster/owners/claim.h"

#include "meta/client/records_mount.h"
#include "runtime/backoff.h"

enum broker_claim_move broker_claim_next_action(bool is_wanted,
                                                const struct broker_claim_view *view,
                                                enum broker_claim_state *state) {
    bool is_ours = view->is_there && (view->is_own || view->is_former);
    if (!is_wanted) {
        *state = BROKER_CLAIM_GONE;
        return is_ours ? CLAIM_DELETES : CLAIM_RESTS;
    }
    if (!view->is_there) return CLAIM_CREATES;
    if (view->is_own) {
        *state = BROKER_CLAIM_HELD;
        return view->is_current ? CLAIM_RESTS : CLAIM_WRITES;
    }
    if (is_ours) return CLAIM_DELETES;
    *state = BROKER_CLAIM_TAKEN;
    return CLAIM_RESTS;
}

// A loop of reading the record and acting on it, until there is nothing to do.

static void record_read(struct broker_claim *claim);

// Returns true if the claim is being closed.
static bool step_end_and_check_closed(struct broker_claim *claim) {
    claim->is_busy = false;
    if (!claim->closed) return false;
    rt_defer(claim->loop, &claim->task);
    return true;
}

// Returns whether an error may persist. The excluded errors only mean that the record has changed
// meanwhile.
static bool is_lasting_error(rt_err err) {
    return err && err != RT_EEXIST && err != RT_ENOTFOUND && err != RT_EAGAIN;
}

static void record_read_later(struct broker_claim *claim) {
    rt_timer_retry(&claim->retry, RT_RETRY_NORMAL);
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_claim *claim = rt_container_of(timer, struct broker_claim, retry);
    if (!claim->is_busy) record_read(claim);
}

// Reads the record again, which shows whether the action has succeeded.
static void on_action_done(struct meta_record_op *op, rt_err err) {
    struct broker_claim *claim = rt_container_of(op, struct broker_claim, op);
    if (step_end_and_check_closed(claim)) return;
    if (is_lasting_error(err)) return record_read_later(claim);
    record_read(claim);
}

static void action_start(struct broker_claim *claim, enum broker_claim_move move) {
    struct meta_records *records = claim->access->records;
    struct rt_bytes path = rt_buf_bytes(&claim->path), record = rt_buf_bytes(&claim->record);
    int32_t version = claim->op.version;
    const struct meta_record_arguments write = {META_RECORD_WRITE, path, record, version,
                                                .made_zxid = claim->op.made_zxid};
    claim->is_busy = true;
    switch (move) {
    case CLAIM_CREATES:
        return meta_record_create_ephemeral(records, &claim->op, path, record, on_action_done);
    case CLAIM_WRITES: return meta_record_change(records, &claim->op, &write, on_action_done);
    case CLAIM_DELETES:
        if (claim->is_personal)
            return meta_record_delete(records, &claim->op, path, version, on_action_done);
        return meta_record_delete_read(records, &claim->op, path, on_action_done);
    case CLAIM_RESTS: break;
    }
}

static void claim_state_set(struct broker_claim *claim, enum broker_claim_state state) {
    bool is_new = claim->state != state || state == BROKER_CLAIM_TAKEN;
    claim->state = state;
    claim->found = claim->op.data;
    claim->made_zxid = claim->op.made_zxid;
    if (is_new) claim->changed(claim);  // the callback may close the claim
    if (claim->looks_again && !claim->is_busy && !claim->closed) record_read(claim);
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_claim *claim = rt_container_of(op, struct broker_claim, op);
    enum broker_claim_state state = claim->state;
    if (step_end_and_check_closed(claim)) return;
    if (is_lasting_error(err)) return record_read_later(claim);
    const struct broker_claim_view view = {
        .is_there = !err,
        .is_own = !err && op->is_own,
        .is_former = !err && !op->is_own && claim->is_former(claim, op),
        .is_current = !err && rt_bytes_equal(op->data, rt_buf_bytes(&claim->record))};
    enum broker_claim_move move = broker_claim_next_action(claim->is_wanted, &view, &state);
    if (move)
        action_start(claim, move);
    else
        claim_state_set(claim, state);
}

static void record_read(struct broker_claim *claim) {
    claim->is_busy = true;
    claim->looks_again = false;
    rt_arena_clear(&claim->arena);
    meta_record_read(claim->access->records, &claim->op, rt_buf_bytes(&claim->path), &claim->arena,
                     &claim->watch, on_record_read);
}

static void record_read_when_idle(struct broker_claim *claim) {
    if (claim->closed) return;
    if (claim->is_busy)
        claim->looks_again = true;
    else
        record_read(claim);
}

// The record has changed, or the session has ended.
static void on_watch_event(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    (void)event;
    record_read_when_idle(rt_container_of(watch, struct broker_claim, watch));
}

// OPENING AND CLOSING

void broker_claim_open(struct broker_claim *claim, struct rt_loop *loop,
                       struct ledger_access *access, struct rt_bytes path) {
    claim->loop = loop;
    claim->access = access;
    claim->watch.fired = on_watch_event;
    rt_timer_init(&claim->retry, loop, retry_fire, "broker.claim");
    rt_buf_append(&claim->path, path);
}

// If the record was never read, it most likely does not exist, so it is created without a read.
void broker_claim_make(struct broker_claim *claim, struct rt_bytes record) {
    bool is_first = !claim->is_wanted && claim->state == BROKER_CLAIM_OPEN && !claim->is_busy;
    rt_buf_clear(&claim->record);
    rt_buf_append(&claim->record, record);
    claim->is_wanted = true;
    if (is_first)
        action_start(claim, CLAIM_CREATES);
    else
        record_read_when_idle(claim);
}

void broker_claim_drop(struct broker_claim *claim) {
    claim->is_wanted = false;
    record_read_when_idle(claim);
}

void broker_claim_check(struct broker_claim *claim) {
    if (claim->is_wanted) record_read_when_idle(claim);
}

static void close_finish(struct rt_task *task) {
    struct broker_claim *claim = rt_container_of(task, struct broker_claim, task);
    if (claim->access->meta) meta_client_watch_cancel(claim->access->meta, &claim->watch);
    rt_buf_fini(&claim->path);
    rt_buf_fini(&claim->record);
    rt_arena_fini(&claim->arena);
    claim->closed(claim);
}

void broker_claim_close(struct broker_claim *claim, void (*closed)(struct broker_claim *claim)) {
    claim->closed = closed;
    rt_timer_cancel(&claim->retry);
    rt_task_init(&claim->task, close_finish, "broker.claim");
    if (claim->is_busy)
        meta_record_cancel(&claim->op);
    else
        rt_defer(claim->loop, &claim->task);
}
