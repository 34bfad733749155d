// Shared by accounts.c (the table, memory) and turns.c (time, waiting).
#ifndef GEMINGA_RUNTIME_ACCOUNTS_ACCOUNTS_PRIVATE_H
#define GEMINGA_RUNTIME_ACCOUNTS_ACCOUNTS_PRIVATE_H

#include "runtime/account.h"
#include "runtime/accounts/quota.h"
#include "runtime/hash.h"

// An account on one loop. Only that loop writes it; statistics read the atomic members.
struct rt_account_loop {
    struct rt_account *account;
    struct rt_timer timer;  // armed while a queue has waits
    uint64_t timer_ns;
    struct rt_list queues[RT_WAITS_TURN + 1];
    uint64_t turn_ns, spent_ns;          // the turn in which it last worked, and for how long
    uint64_t began_ns;                   // of the work under way
    uint64_t period_ns, period_busy_ns;  // a recent time, and `busy_ns` then
    unsigned depth;                      // of nested work
    uint64_t paid_ns;                    // its long pieces of work are paid for at this time
    uint64_t report_ns;                  // when a wait for memory is logged next
    struct {
        uint64_t next_check_ns;
        bool is_contended;
    } uses[RT_RESOURCE_COUNT];
    atomic_uint_fast64_t busy_ns, waiting[RT_WAIT_REASON_COUNT];
};

struct rt_account {
    UT_hash_handle hh;
    struct rt_machine *machine;
    char *name;
    // A budget share (`flight`, `state`) holds one reference while it has charged bytes. The count
    // falls to 0 only under the table's lock.
    atomic_size_t refs;
    struct rt_budget flight, state;
    struct rt_account_quota {
        atomic_int_fast64_t limit, measured, held;
        atomic_uint_fast64_t measured_ns;
    } quotas[RT_QUOTA_KINDS];
    struct rt_quota_key *keys;  // uthash, under the table's lock
    struct rt_account_loop loops[];
};

void rt_account_loop_init(struct rt_account_loop *place, struct rt_account *account,
                          struct rt_loop *loop);

#endif
