// Receive memory and its budget.
//
// A connection takes its receive buffers from its budget and is parked (not read) when the budget
// is exhausted. Parking must never lead to a deadlock, so these may exceed the limit:
//
//   1. A connection without any receive buffer gets its first kilobyte. With it, the connection can
//      read frames of up to that size, as long as the previous frame has been released.
//   2. A dialed connection: its input was requested by us, and often is what frees memory that
//      other connections wait for (an acknowledgement, a response).
//   3. A connection that asks while at most three quarters of the limit are used, so that a frame
//      larger than the remaining memory can be read.
//   4. One accepted connection at a time that has received part of a frame, until that frame has
//      been released. So if unfinished frames occupy the whole budget, they are completed one by
//      one, in the order in which their connections were parked.
//
// A connection that awaits a login is never parked: login/login_budget.c makes room for it.
//
// Rules 3 and 4 exceed the limit by at most one frame for each loop and one more; rule 1 by a
// kilobyte for each connection; rule 2 is bounded by our own requests. The rules hold for each
// share of a budget by itself, so a tenant never queues behind the frames of another one.
#include <assert.h>

#include "runtime/backend.h"
#include "runtime/stream_private.h"

static const uint64_t settle_ms = 10;

// Rule 4. The holder keeps the permission until its frame is complete and released; other
// connections queue for it. One that has queued gets it only by its `grant` task, also if it is
// woken earlier: it would otherwise pass the permission on twice.
static bool overdraft_take(struct rt_conn *conn) {
    struct rt_budget *budget = conn->options.budget;
    struct rt_overdraft *overdraft = &budget->overdraft;
    pthread_mutex_lock(&budget->waiters_lock);
    if (!overdraft->holder) overdraft->holder = conn;
    bool taken = overdraft->holder == conn && !conn->grant_posted;
    if (overdraft->holder != conn && !conn->in_overdraft_queue) {
        conn->in_overdraft_queue = true;
        conn->next_overdraft = NULL;
        if (overdraft->last) overdraft->last->next_overdraft = conn;
        if (!overdraft->last) overdraft->first = conn;
        overdraft->last = conn;
    }
    pthread_mutex_unlock(&budget->waiters_lock);
    return taken;
}

// Called under the lock. The next connection is notified by its `grant` task; it is not freed
// before that task has run.
static void overdraft_pass_on(struct rt_overdraft *overdraft) {
    struct rt_conn *next = overdraft->first;
    overdraft->holder = next;
    if (!next) return;
    overdraft->first = next->next_overdraft;
    if (!overdraft->first) overdraft->last = NULL;
    next->in_overdraft_queue = false;
    next->grant_posted = true;
    rt_post(next->loop, &next->grant);
}

static void overdraft_unqueue(struct rt_overdraft *overdraft, struct rt_conn *conn) {
    if (!conn->in_overdraft_queue) return;
    struct rt_conn **at = &overdraft->first;
    struct rt_conn *before = NULL;
    for (; *at != conn; at = &(*at)->next_overdraft) before = *at;
    *at = conn->next_overdraft;
    if (overdraft->last == conn) overdraft->last = before;
    conn->in_overdraft_queue = false;
}

static void unpark(struct rt_conn *conn) {
    if (!conn->parked) return;
    conn->parked = false;
    rt_input_restart_clocks(conn);
    rt_input_continue(conn);
}

static void overdraft_end(struct rt_conn *conn) {
    if (!conn->overdraws) return;
    conn->overdraws = false;
    conn->overdraft_spent = false;
    struct rt_budget *budget = conn->options.budget;
    pthread_mutex_lock(&budget->waiters_lock);
    assert(budget->overdraft.holder == conn);
    overdraft_pass_on(&budget->overdraft);
    pthread_mutex_unlock(&budget->waiters_lock);
}

// Releasing the last slice of a slab notifies nobody, so the holder checks every few milliseconds.
void rt_input_overdraft_settle(struct rt_conn *conn) {
    if (!conn->overdraws) return;
    const struct rt_slab *slab = conn->in.slab;
    if (slab && atomic_load_explicit(&slab->refs, memory_order_acquire) > 1) {
        conn->overdraft_spent = true;
        rt_limits_watch(conn, rt_loop_now(conn->loop), settle_ms);
        return;
    }
    overdraft_end(conn);
    unpark(conn);
}

// Rule 3. Each share could else exceed a full budget by another frame.
static bool takes_any_frame(const struct rt_budget *budget) {
    return !rt_budget_is_tight(budget) && (!budget->whole || rt_budget_admits(budget->whole, 0));
}

static bool may_go_over(struct rt_conn *conn) {
    bool mid_frame = conn->in.end > conn->in.start;
    if (!conn->in.slab || conn->dialed || takes_any_frame(conn->options.budget)) return true;
    if (!mid_frame || conn->grant_is_void) return false;
    if (!conn->overdraws) conn->overdraws = overdraft_take(conn);
    return conn->overdraws && !conn->overdraft_spent;
}

static struct rt_slab *slab_of_charged(struct rt_conn *conn, size_t size) {
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(conn->loop), size, NULL);
    // The caller has charged it.
    atomic_store_explicit(&slab->budget, conn->options.budget, memory_order_relaxed);
    return slab;
}

static void share_has_room(struct rt_account_wait *wait) {
    struct rt_conn *conn = rt_container_of(wait, struct rt_conn, wait);
    if (conn->state == CONN_OPEN) unpark(conn);
}

static void park(struct rt_conn *conn) {
    conn->parked = true;
    if (conn->options.budget->whole)
        return rt_account_await_memory(conn->account, conn->loop, &conn->wait, share_has_room);
    if (conn->wake_waits) return;
    conn->wake_waits = true;
    rt_budget_wait(conn->options.budget, conn->loop, &conn->wake);
}

struct rt_slab *rt_input_slab(struct rt_conn *conn, size_t size, size_t least) {
    struct rt_budget *budget = conn->options.budget;
    size_t charge = rt_slab_charge_size(size);
    if (conn->login) return rt_slab_get(rt_loop_slabs(conn->loop), size, budget);
    if (rt_budget_try_charge(budget, charge)) return slab_of_charged(conn, size);
    charge = rt_slab_charge_size(least);
    if (!rt_budget_try_charge(budget, charge)) {
        if (!may_go_over(conn)) {
            park(conn);
            return NULL;
        }
        rt_budget_charge(budget, charge);
    }
    return slab_of_charged(conn, least);
}

static void wake_run(struct rt_task *task) {
    struct rt_conn *conn = rt_container_of(task, struct rt_conn, wake);
    conn->wake_waits = false;
    if (conn->state == CONN_OPEN) unpark(conn);
    rt_conn_task_ran(conn);
}

static void grant_run(struct rt_task *task) {
    struct rt_conn *conn = rt_container_of(task, struct rt_conn, grant);
    struct rt_budget *budget = conn->options.budget;
    pthread_mutex_lock(&budget->waiters_lock);
    conn->grant_posted = false;
    pthread_mutex_unlock(&budget->waiters_lock);
    conn->overdraws = !conn->grant_is_void;
    conn->grant_is_void = false;
    // Without a frame under way, or in a pause, no timeout would end the others' wait.
    const bool reads_frame = conn->parked && !conn->paused && conn->in.end > conn->in.start;
    if (conn->state != CONN_OPEN || !reads_frame) overdraft_end(conn);
    if (conn->state == CONN_OPEN) unpark(conn);
    rt_conn_task_ran(conn);
}

void rt_input_budget_init(struct rt_conn *conn) {
    rt_task_init(&conn->wake, wake_run, conn->events->name);
    rt_task_init(&conn->grant, grant_run, conn->events->name);
}

// Leaves all queues of the budget. Tasks that are already posted still run.
static void budget_leave(struct rt_conn *conn) {
    struct rt_budget *budget = conn->options.budget;
    overdraft_end(conn);
    if (conn->wake_waits && rt_budget_forget(budget, conn->loop, &conn->wake))
        conn->wake_waits = false;
    pthread_mutex_lock(&budget->waiters_lock);
    overdraft_unqueue(&budget->overdraft, conn);
    if (conn->grant_posted && !conn->grant_is_void) {
        conn->grant_is_void = true;
        overdraft_pass_on(&budget->overdraft);
    }
    pthread_mutex_unlock(&budget->waiters_lock);
}

bool rt_input_budget_fini(struct rt_conn *conn) {
    conn->parked = false;
    rt_account_wait_cancel(&conn->wait);
    budget_leave(conn);
    return !conn->wake_waits && !conn->grant_is_void;
}

// ACCOUNTS

static struct rt_conn *under_of(struct rt_conn *conn) {
    bool has_one = conn->state < CONN_CLOSING && conn->transport && conn->transport->under;
    return has_one ? conn->transport->under(conn) : NULL;
}

static void budget_change(struct rt_conn *conn, struct rt_budget *budget) {
    struct rt_budget *before = conn->options.budget;
    if (budget == before) return;
    assert(!budget->whole || budget->account == conn->account);
    budget_leave(conn);
    conn->options.budget = budget;
    if (conn->in.slab) rt_slab_recharge(conn->in.slab, before, budget);
    if (conn->out.staging) rt_slab_recharge(conn->out.staging, before, budget);
    if (!conn->parked) return;
    conn->parked = false;
    rt_account_wait_cancel(&conn->wait);
    if (conn->state == CONN_OPEN) rt_conn_continue_later(conn);
}

void rt_conn_set_budget(struct rt_conn *conn, struct rt_budget *budget) {
    for (; conn && conn->state != CONN_CLOSED; conn = under_of(conn)) budget_change(conn, budget);
}

static void account_change(struct rt_conn *conn, struct rt_account *account) {
    struct rt_account *before = conn->account;
    if (account != before && conn->is_working) {
        conn->is_working = false;
        rt_account_work_end(before, conn->loop);
    }
    conn->account = rt_account_hold(account);
    budget_change(conn, rt_flight_budget(conn->loop, account));
    if (account != before && rt_account_is_waiting(&conn->wait)) {
        rt_account_wait_cancel(&conn->wait);
        if (conn->state == CONN_OPEN) rt_conn_continue_later(conn);
    }
    rt_account_drop(before);
}

void rt_conn_set_account(struct rt_conn *conn, struct rt_account *account) {
    if (conn->login) conn->login->leave(conn);
    for (; conn && conn->state != CONN_CLOSED; conn = under_of(conn)) account_change(conn, account);
}
