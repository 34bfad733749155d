// A release that frees memory and a wait that begins at the same moment must not miss each other.
// The waiter sets `starved` before it reads the use; the releaser lowers the use before it reads
// `starved`. All these accesses are sequentially consistent, so at least one of the two sees the
// other and wakes the waiters.
#include <assert.h>

#include "runtime/account.h"
#include "runtime/backend.h"
#include "runtime/budget_reserve.h"
#include "runtime/mem.h"

struct rt_budget_waiter {
    struct rt_list link;
    struct rt_loop *loop;
    struct rt_task *wake;
};

// Thousands of connections may wait and close at once, so a waiter must be found from its task
// without a search. While a task waits, no queue uses its `next` field: it holds the address of the
// waiter, marked by the lowest bit. A task that was posted or has run never has that bit: its
// `next` is NULL or another task.
enum { WAITING = 1 };

static void task_link(struct rt_task *wake, struct rt_budget_waiter *waiter) {
    wake->next = (struct rt_task *)((uintptr_t)waiter | WAITING);
}

static struct rt_budget_waiter *waiter_of(const struct rt_task *wake) {
    uintptr_t link = (uintptr_t)wake->next;
    return link & WAITING ? (struct rt_budget_waiter *)(link - WAITING) : NULL;
}

void rt_budget_init(struct rt_budget *budget, const char *name, size_t limit_bytes) {
    budget->name = name;
    budget->limit_bytes = limit_bytes;
    atomic_init(&budget->used_bytes, 0);
    atomic_init(&budget->peak_bytes, 0);
    atomic_init(&budget->refusals, 0);
    budget->whole = NULL;
    budget->account = NULL;
    atomic_init(&budget->starved, false);
    pthread_mutex_init(&budget->waiters_lock, NULL);
    rt_list_init(&budget->waiters);
    budget->overdraft = (struct rt_overdraft){0};
}

static void note_peak(struct rt_budget *budget, size_t used) {
    size_t peak = atomic_load_explicit(&budget->peak_bytes, memory_order_relaxed);
    while (used > peak &&
           !atomic_compare_exchange_weak_explicit(&budget->peak_bytes, &peak, used,
                                                  memory_order_relaxed, memory_order_relaxed)) {
    }
}

// ROOM

static size_t left_by_others(size_t limit, size_t used, size_t own) {
    size_t others = used > own ? used - own : 0;
    return limit > others ? limit - others : 0;
}

enum { RESERVE_STEPS = 3 };

struct reserve_step {
    size_t ceiling;  // of the whole budget's use
    size_t assured;  // room of one share below the ceiling
};

// The reserve has to fit beside the limit, the memory in flight with its own reserve, the memory
// before logins and the caches of a standalone (rt_memory_for_state). Its steps end at a half,
// three quarters and all of it.
static struct reserve_step state_step(size_t limit, unsigned index) {
    const size_t least = 2 << 20, most = (64 << 20) + limit / 32;
    size_t reserve = limit / 4 < most ? limit / 4 : most;
    size_t assured = reserve / 4 >> 4 * index;
    if (reserve < least) reserve = least;
    size_t beyond = reserve / 4 * (2 + index);
    return (struct reserve_step){limit > SIZE_MAX - beyond ? SIZE_MAX : limit + beyond, assured};
}

static size_t state_room(size_t limit, size_t used, size_t own) {
    size_t room = left_by_others(limit, used, own);
    for (unsigned i = 0; i < RESERVE_STEPS; i++) {
        const struct reserve_step step = state_step(limit, i);
        if (room >= step.assured) break;
        size_t left = left_by_others(step.ceiling, used, own);
        room = left < step.assured ? left : step.assured;
    }
    return room;
}

size_t rt_budget_assured(const struct rt_budget *share) {
    size_t limit = share->whole->limit_bytes;
    if (!rt_share_is_state(share)) return limit / 16;
    size_t used = rt_budget_used(share->whole);
    for (unsigned i = 0; i < RESERVE_STEPS; i++) {
        const struct reserve_step step = state_step(limit, i);
        if (used < step.ceiling) return step.assured;
    }
    return 0;
}

size_t rt_budget_room(const struct rt_budget *budget) {
    if (!budget->whole) return budget->limit_bytes;
    size_t limit = budget->whole->limit_bytes, used = rt_budget_used(budget->whole);
    if (rt_share_is_state(budget)) return state_room(limit, used, rt_budget_used(budget));
    size_t room = left_by_others(limit, used, rt_budget_used(budget));
    bool is_far_over = used > limit && used - limit > limit / 2;
    return room > limit / 16 || is_far_over ? room : limit / 16;
}

static bool fits(size_t limit, size_t used, size_t more) {
    return used <= limit && more <= limit - used;
}

bool rt_share_admits(size_t limit, size_t used, size_t own, size_t more) {
    size_t room = left_by_others(limit, used, own);
    return fits(room - room / 8, own, more);
}

bool rt_budget_admits(const struct rt_budget *budget, size_t size) {
    size_t room = rt_budget_room(budget);
    return fits(budget->whole ? room - room / 8 : room, rt_budget_used(budget), size);
}

bool rt_budget_is_scarce(const struct rt_budget *budget) {
    return rt_budget_used(budget) > rt_budget_room(budget) / 2;
}

bool rt_budget_is_tight_without(const struct rt_budget *budget, size_t own) {
    return rt_budget_is_tight(budget) &&
           rt_budget_used(budget) > rt_budget_room(budget) / 4 * 3 + own + own / 4;
}

bool rt_budget_is_tight(const struct rt_budget *budget) {
    size_t room = rt_budget_room(budget);
    return rt_budget_used(budget) > room - room / 4 || !room;
}

// CHARGES

void rt_budget_count_refusal(struct rt_budget *budget) {
    atomic_fetch_add_explicit(&budget->refusals, 1, memory_order_relaxed);
}

static bool refuse(struct rt_budget *budget) {
    rt_budget_count_refusal(budget);
    return false;
}

// Loops that charge one share at the same moment may each exceed its room by their size.
bool rt_budget_try_charge(struct rt_budget *budget, size_t size) {
    if (budget->whole) {
        if (!rt_budget_admits(budget, size)) return refuse(budget);
        rt_budget_charge(budget, size);
        return true;
    }
    size_t used = atomic_load_explicit(&budget->used_bytes, memory_order_relaxed);
    do {
        if (!fits(budget->limit_bytes, used, size)) return refuse(budget);
    } while (!atomic_compare_exchange_weak_explicit(&budget->used_bytes, &used, used + size,
                                                    memory_order_relaxed, memory_order_relaxed));
    note_peak(budget, used + size);
    return true;
}

void rt_budget_charge(struct rt_budget *budget, size_t size) {
    size_t used = atomic_fetch_add_explicit(&budget->used_bytes, size, memory_order_relaxed);
    if (budget->whole) {
        if (!used && size) rt_account_hold(budget->account);
        budget = budget->whole;
        used = atomic_fetch_add_explicit(&budget->used_bytes, size, memory_order_relaxed);
    }
    note_peak(budget, used + size);
}

static bool has_room(const struct rt_budget *budget, size_t used) {
    return used <= budget->limit_bytes - budget->limit_bytes / 4;
}

// The tasks are posted under the lock, so that rt_budget_forget reliably learns whether its task
// was already posted.
static void wake_waiters(struct rt_budget *budget) {
    pthread_mutex_lock(&budget->waiters_lock);
    atomic_store(&budget->starved, false);
    for (struct rt_list *node; (node = rt_list_pop_front(&budget->waiters));) {
        struct rt_budget_waiter *waiter = rt_container_of(node, struct rt_budget_waiter, link);
        rt_post(waiter->loop, waiter->wake);
        rt_free(waiter);
    }
    pthread_mutex_unlock(&budget->waiters_lock);
}

// Returns the whole budget. After the subtraction another thread may free the share.
static struct rt_budget *share_release(struct rt_budget *share, size_t size) {
    struct rt_budget *whole = share->whole;
    struct rt_account *account = share->account;
    size_t used = atomic_fetch_sub(&share->used_bytes, size);
    assert(used >= size);
    if (size && used == size) rt_account_drop(account);
    return whole;
}

void rt_budget_release(struct rt_budget *budget, size_t size) {
    if (budget->whole) budget = share_release(budget, size);
    size_t used = atomic_fetch_sub(&budget->used_bytes, size);
    assert(used >= size);
    if (atomic_load(&budget->starved) && has_room(budget, used - size)) wake_waiters(budget);
}

size_t rt_budget_used(const struct rt_budget *budget) {
    return atomic_load_explicit(&budget->used_bytes, memory_order_relaxed);
}

void rt_budget_wait(struct rt_budget *budget, struct rt_loop *loop, struct rt_task *wake) {
    assert(!budget->whole);
    struct rt_budget_waiter *waiter = RT_NEW(struct rt_budget_waiter);
    waiter->loop = loop;
    waiter->wake = wake;
    pthread_mutex_lock(&budget->waiters_lock);
    task_link(wake, waiter);
    rt_list_push_back(&budget->waiters, &waiter->link);
    atomic_store(&budget->starved, true);
    pthread_mutex_unlock(&budget->waiters_lock);
    if (has_room(budget, atomic_load(&budget->used_bytes))) wake_waiters(budget);
}

bool rt_budget_forget(struct rt_budget *budget, struct rt_loop *loop, struct rt_task *wake) {
    pthread_mutex_lock(&budget->waiters_lock);
    struct rt_budget_waiter *waiter = waiter_of(wake);
    if (waiter) {
        assert(waiter->loop == loop && waiter->wake == wake);
        (void)loop;
        wake->next = NULL;
        rt_list_remove(&waiter->link);
    }
    if (rt_list_is_empty(&budget->waiters)) atomic_store(&budget->starved, false);
    pthread_mutex_unlock(&budget->waiters_lock);
    rt_free(waiter);
    return waiter != NULL;
}
