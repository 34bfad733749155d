// Accounts share a machine's memory and the time of its loops fairly. An account belongs to one
// party, such as a tenant.
//
// Memory. An account has a share (slab.h) of each of the machine's two budgets:
//
//   in flight  comes back by itself: input, output, entries that are being stored or were read
//              ahead. Without room a party waits.
//   state      stays until a client gives it up: topics, sessions, filters, queues in memory.
//              Without room a party is refused.
//
// Time. An account gets a short time slice in each turn of a loop. The rest of its work waits for
// later turns, first in, first out, so a party gains nothing by opening many connections.
//
// All functions may be called on any loop of the machine. An account of NULL is the process itself:
// it has the machine's budgets, and its time is not limited.
#ifndef GEMINGA_RUNTIME_ACCOUNT_H
#define GEMINGA_RUNTIME_ACCOUNT_H

#include "runtime/machine.h"

struct rt_account;

// Finds or creates the account, and adds a reference. It takes a lock, so do not call it for each
// message. An account exists while it has references or charged bytes, so releasing bytes needs no
// reference.
struct rt_account *rt_account_get(struct rt_machine *machine, struct rt_bytes name);
struct rt_account *rt_account_hold(struct rt_account *account);
void rt_account_drop(struct rt_account *account);
const char *rt_account_name(const struct rt_account *account);

// MEMORY

struct rt_budget *rt_flight_budget(const struct rt_loop *loop, struct rt_account *account);
struct rt_budget *rt_state_budget(const struct rt_loop *loop, struct rt_account *account);

// The bytes that one object has charged, and to which budget. Zeroed: none.
struct rt_charge {
    struct rt_budget *budget;
    size_t bytes;
};
// Sets the charge to `bytes` of `budget`, which may be another one than before. Never refuses.
void rt_charge_set(struct rt_charge *charge, struct rt_budget *budget, size_t bytes);
// As rt_charge_set, but returns false and changes nothing if the budget has no room for an
// increase.
bool rt_charge_try_set(struct rt_charge *charge, struct rt_budget *budget, size_t bytes);
void rt_charge_end(struct rt_charge *charge);

// TIME. A stream with an account (rt_conn_set_account) makes these calls around its on_frame.

// Starts to charge the loop's time to the account. Returns false, and charges nothing, if the
// account has to wait for its next time slice. Calls may nest. Begin and end read the clock once
// each.
bool rt_account_work_begin(struct rt_account *account, struct rt_loop *loop);
void rt_account_work_end(struct rt_account *account, struct rt_loop *loop);
// Whether the account's time slice is used up, so that the caller should stop and continue through
// rt_account_await_turn. Reads the clock. In the simulator, whose clock stands still during a turn,
// it is true at random.
bool rt_account_should_yield(struct rt_account *account, struct rt_loop *loop);

enum rt_resource { RT_RESOURCE_LOOPS, RT_RESOURCE_STORAGE, RT_RESOURCE_COUNT };
// Notes that the account uses the resource, and returns whether another account has used it in the
// last seconds. Cheap enough for each message.
bool rt_account_contends(struct rt_account *account, struct rt_loop *loop,
                         enum rt_resource resource);

// WAITING. `run` is called once, in a later turn. Its time is charged to the account, and it may
// call rt_account_should_yield or free the wait. A wait holds a reference to its account.

struct rt_account_wait {  // private; zeroed at first
    struct rt_list link;
    struct rt_list *queue;
    struct rt_account_loop *place;
    void (*run)(struct rt_account_wait *wait);
};
// Waits for the account's next time slice. A second call with the same `wait` replaces the first,
// and keeps its place in the queue if it waits for the same thing.
void rt_account_await_turn(struct rt_account *account, struct rt_loop *loop,
                           struct rt_account_wait *wait, void (*run)(struct rt_account_wait *));
// Waits until the account's memory in flight is not tight (rt_budget_is_tight).
void rt_account_await_memory(struct rt_account *account, struct rt_loop *loop,
                             struct rt_account_wait *wait, void (*run)(struct rt_account_wait *));
void rt_account_wait_cancel(struct rt_account_wait *wait);  // harmless if it does not wait
static inline bool rt_account_is_waiting(const struct rt_account_wait *wait) {
    return wait->queue != NULL;
}

// STATISTICS. The counters restart at 0 when an account is freed and created again.

enum rt_wait_reason { RT_WAITS_MEMORY, RT_WAITS_TURN, RT_WAITS_STORAGE, RT_WAIT_REASON_COUNT };
// Adds `more` to the count of waiting work, for a caller that keeps its own queue.
void rt_account_count_waiting(struct rt_account *account, const struct rt_loop *loop,
                              enum rt_wait_reason reason, int more);

struct rt_account_stats {
    const char *name;
    size_t flight_bytes, state_bytes;
    uint64_t refusals;  // of state
    uint64_t busy_ns;
    uint64_t waiting[RT_WAIT_REASON_COUNT];
};
// `visit` runs under the lock of the accounts, so it must not get or drop one.
void rt_accounts_visit(struct rt_machine *machine,
                       void (*visit)(const struct rt_account_stats *stats, void *context),
                       void *context);

#endif
