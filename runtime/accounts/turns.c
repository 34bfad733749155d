// The time of accounts, and their queues of waiting work.
//
// Answering a request takes several turns of a loop, so one party delays another by a multiple of
// its time slice. Short slices make batches smaller, so a party that is alone gets long ones.
#include "runtime/accounts/turns.h"

#include <assert.h>

#include "runtime/accounts/accounts_private.h"
#include "runtime/accounts/roles.h"
#include "runtime/log.h"

static const uint64_t slice_ns = 250 * RT_NS_PER_US, lone_slice_ns = 10 * RT_NS_PER_MS;
// Long work that could not yield first uses up the account's credit. After that it is followed by
// an equally long pause. The credit spares a party that the kernel merely descheduled.
static const uint64_t long_work_ns = 2 * RT_NS_PER_MS, credit_ns = 8 * RT_NS_PER_MS;
static const uint64_t use_check_ns = 20 * RT_NS_PER_MS, use_lasts_ns = 3 * RT_NS_PER_S;
// Polled because room in a share depends on all other shares, so no release can announce it.
static const uint64_t memory_poll_ns = 5 * RT_NS_PER_MS;
// The log names an account whose queue for memory has not been empty for a while.
static const uint64_t report_after_ns = 2 * RT_NS_PER_S, report_every_ns = 60 * RT_NS_PER_S;
enum { YIELDS_PER_MILLION = 20000 };

static_assert(RT_RESOURCE_COUNT == sizeof(((struct rt_accounts *)0)->uses) /
                                       sizeof(((struct rt_accounts *)0)->uses[0]),
              "the machine has a record for each resource");

static struct rt_account_loop *account_loop_of(struct rt_account *account,
                                               const struct rt_loop *loop) {
    return &account->loops[rt_loop_index(loop)];
}

static void counter_add(atomic_uint_fast64_t *counter, uint64_t more) {
    uint64_t value = atomic_load_explicit(counter, memory_order_relaxed);
    atomic_store_explicit(counter, value + more, memory_order_relaxed);
}

// Whether a role's account has done too little work to count as a competitor. Connections use such
// accounts for their first commands, and monitors for their polls. That must not shorten the time
// slices of a lone tenant.
static bool is_negligible_role_account(struct rt_account_loop *place, uint64_t now_ns) {
    if (!rt_account_name_is_role(place->account->name)) return false;
    uint64_t busy_ns = atomic_load_explicit(&place->busy_ns, memory_order_relaxed);
    bool is_little = busy_ns - place->period_busy_ns < long_work_ns;
    if (now_ns - place->period_ns >= use_lasts_ns) {
        place->period_ns = now_ns;
        place->period_busy_ns = busy_ns;
    }
    return is_little;
}

bool rt_account_contends(struct rt_account *account, struct rt_loop *loop,
                         enum rt_resource resource) {
    if (!account) return false;
    struct rt_account_loop *place = account_loop_of(account, loop);
    uint64_t now_ns = rt_loop_now(loop);
    if (now_ns < place->uses[resource].next_check_ns) return place->uses[resource].is_contended;
    struct rt_accounts *accounts = &account->machine->accounts;
    struct rt_accounts_use *use = &accounts->uses[resource];
    bool counts = !is_negligible_role_account(place, now_ns);
    pthread_mutex_lock(&accounts->lock);
    uint64_t until_ns =
        use->last && use->last != account ? use->last_until_ns : use->other_until_ns;
    if (counts) *use = (struct rt_accounts_use){account, now_ns + use_lasts_ns, until_ns};
    bool is_contended = now_ns < until_ns;
    pthread_mutex_unlock(&accounts->lock);
    place->uses[resource].next_check_ns = now_ns + use_check_ns;
    return place->uses[resource].is_contended = is_contended;
}

// WORK

static bool is_contended(struct rt_account_loop *place) {
    return rt_account_contends(place->account, place->timer.loop, RT_RESOURCE_LOOPS);
}

static bool has_time_slice(struct rt_account_loop *place, uint64_t running_ns) {
    uint64_t now_ns = rt_loop_now(place->timer.loop);
    if (place->turn_ns != now_ns) place->spent_ns = 0;
    place->turn_ns = now_ns;
    if (!is_contended(place)) return place->spent_ns + running_ns < lone_slice_ns;
    return place->spent_ns + running_ns < slice_ns && place->paid_ns <= now_ns + credit_ns;
}

static void work_begin(struct rt_account_loop *place) {
    if (!place->depth++) place->began_ns = rt_loop_clock(place->timer.loop);
}

static void work_end(struct rt_account_loop *place) {
    assert(place->depth);
    if (--place->depth) return;
    uint64_t took_ns = rt_loop_clock(place->timer.loop) - place->began_ns;
    place->spent_ns += took_ns;
    counter_add(&place->busy_ns, took_ns);
    if (took_ns < long_work_ns || !is_contended(place)) return;
    if (place->paid_ns < place->began_ns) place->paid_ns = place->began_ns;
    place->paid_ns += 2 * took_ns;
}

bool rt_account_work_begin(struct rt_account *account, struct rt_loop *loop) {
    if (!account) return true;
    struct rt_account_loop *place = account_loop_of(account, loop);
    if (!place->depth &&
        (!rt_list_is_empty(&place->queues[RT_WAITS_TURN]) || !has_time_slice(place, 0)))
        return false;
    work_begin(place);
    return true;
}

void rt_account_work_end(struct rt_account *account, struct rt_loop *loop) {
    if (account) work_end(account_loop_of(account, loop));
}

bool rt_account_should_yield(struct rt_account *account, struct rt_loop *loop) {
    if (!account) return false;
    struct rt_account_loop *place = account_loop_of(account, loop);
    return !has_time_slice(place, place->depth ? rt_loop_clock(loop) - place->began_ns : 0) ||
           rt_machine_chance(account->machine, "account.yield", YIELDS_PER_MILLION);
}

// WAITING

static void timer_arm_no_later_than(struct rt_account_loop *place, uint64_t due_ns) {
    if (rt_timer_is_armed(&place->timer) && place->timer_ns <= due_ns) return;
    place->timer_ns = due_ns;
    rt_timer_at(&place->timer, due_ns);
}

static void timer_update(struct rt_account_loop *place) {
    if (!rt_list_is_empty(&place->queues[RT_WAITS_TURN]))
        timer_arm_no_later_than(place, place->paid_ns > credit_ns ? place->paid_ns - credit_ns : 0);
    else if (!rt_list_is_empty(&place->queues[RT_WAITS_MEMORY]))
        timer_arm_no_later_than(place, rt_loop_now(place->timer.loop) + memory_poll_ns);
    else
        rt_timer_cancel(&place->timer);
}

void rt_account_wait_cancel(struct rt_account_wait *wait) {
    struct rt_account_loop *place = wait->place;
    if (!wait->queue) return;
    counter_add(&place->waiting[wait->queue - place->queues], (uint64_t)-1);
    rt_list_remove(&wait->link);
    wait->queue = NULL;
    timer_update(place);
    rt_account_drop(place->account);
}

// Work that waits again goes behind the others, and is left for the next turn.
static void waiting_work_run(struct rt_account_loop *place, enum rt_wait_reason reason) {
    struct rt_account *account = place->account;
    struct rt_list *queue = &place->queues[reason];
    const struct rt_budget *budget = account->name[0] ? &account->flight : account->flight.whole;
    for (uint64_t left = atomic_load(&place->waiting[reason]); left; left--) {
        if (rt_list_is_empty(queue) || !has_time_slice(place, 0)) return;
        if (reason == RT_WAITS_MEMORY && rt_budget_is_tight(budget)) return;
        struct rt_account_wait *wait = rt_container_of(queue->next, struct rt_account_wait, link);
        rt_account_wait_cancel(wait);
        work_begin(place);
        wait->run(wait);
        work_end(place);
    }
}

static void memory_wait_report(struct rt_account_loop *place) {
    const struct rt_account *account = place->account;
    uint64_t now_ns = rt_loop_now(place->timer.loop);
    if (rt_list_is_empty(&place->queues[RT_WAITS_MEMORY]) || now_ns < place->report_ns) return;
    place->report_ns = now_ns + report_every_ns;
    rt_log_warn("memory",
                "a tenant has waited for memory tenant=%s waiting=%llu bytes=%zu room_bytes=%zu "
                "all_bytes=%zu",
                account->name, (unsigned long long)atomic_load(&place->waiting[RT_WAITS_MEMORY]),
                rt_budget_used(&account->flight), rt_budget_room(&account->flight),
                rt_budget_used(account->flight.whole));
}

static void on_wait_queues_timer(struct rt_timer *timer) {
    struct rt_account_loop *place = rt_container_of(timer, struct rt_account_loop, timer);
    struct rt_account *account = rt_account_hold(place->account);
    waiting_work_run(place, RT_WAITS_MEMORY);
    memory_wait_report(place);
    waiting_work_run(place, RT_WAITS_TURN);
    timer_update(place);
    rt_account_drop(account);
}

// The process's own waits (account NULL) go to the account with the empty name.
static void wait_enqueue(struct rt_account *account, struct rt_loop *loop,
                         struct rt_account_wait *wait, enum rt_wait_reason reason) {
    if (account && wait->queue == &account_loop_of(account, loop)->queues[reason]) return;
    account = account ? rt_account_hold(account)
                      : rt_account_get(rt_loop_machine(loop), (struct rt_bytes){0});
    rt_account_wait_cancel(wait);
    struct rt_account_loop *place = wait->place = account_loop_of(account, loop);
    wait->queue = &place->queues[reason];
    uint64_t report_ns = rt_loop_now(loop) + report_after_ns;
    if (reason == RT_WAITS_MEMORY && rt_list_is_empty(wait->queue) && place->report_ns < report_ns)
        place->report_ns = report_ns;
    rt_list_push_back(wait->queue, &wait->link);
    counter_add(&place->waiting[reason], 1);
    timer_update(place);
}

void rt_account_await_turn(struct rt_account *account, struct rt_loop *loop,
                           struct rt_account_wait *wait, void (*run)(struct rt_account_wait *)) {
    wait->run = run;
    wait_enqueue(account, loop, wait, RT_WAITS_TURN);
}

void rt_account_await_memory(struct rt_account *account, struct rt_loop *loop,
                             struct rt_account_wait *wait, void (*run)(struct rt_account_wait *)) {
    wait->run = run;
    wait_enqueue(account, loop, wait, RT_WAITS_MEMORY);
}

bool rt_account_has_waiting(struct rt_account *account, const struct rt_loop *loop,
                            enum rt_wait_reason reason) {
    return account && atomic_load(&account_loop_of(account, loop)->waiting[reason]);
}

void rt_account_count_waiting(struct rt_account *account, const struct rt_loop *loop,
                              enum rt_wait_reason reason, int more) {
    assert(reason == RT_WAITS_STORAGE);
    if (account) counter_add(&account_loop_of(account, loop)->waiting[reason], (uint64_t)more);
}

void rt_account_loop_init(struct rt_account_loop *place, struct rt_account *account,
                          struct rt_loop *loop) {
    place->account = account;
    rt_timer_init(&place->timer, loop, on_wait_queues_timer, "account.turn");
    rt_list_init(&place->queues[RT_WAITS_MEMORY]);
    rt_list_init(&place->queues[RT_WAITS_TURN]);
}
