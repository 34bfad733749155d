// The table of a machine's accounts, and their memory.
#include <assert.h>
#include <string.h>

#include "runtime/accounts/accounts_private.h"
#include "runtime/budget_reserve.h"

static void budget_share_init(struct rt_budget *share, struct rt_budget *whole,
                              struct rt_account *account) {
    rt_budget_init(share, whole->name, whole->limit_bytes);
    share->whole = whole;
    share->account = account;
}

static struct rt_account *account_new(struct rt_machine *machine, struct rt_bytes name) {
    struct rt_account *account =
        rt_alloc_zero(1, sizeof(*account) + machine->loop_count * sizeof(account->loops[0]));
    account->machine = machine;
    account->name = rt_alloc_zero(1, name.size + 1);
    if (name.size) memcpy(account->name, name.data, name.size);
    for (size_t i = 0; i < RT_QUOTA_KINDS; i++)
        atomic_init(&account->quotas[i].limit, RT_QUOTA_NONE);
    budget_share_init(&account->flight, &machine->budget, account);
    budget_share_init(&account->state, &machine->state_budget, account);
    for (unsigned i = 0; i < machine->loop_count; i++)
        rt_account_loop_init(&account->loops[i], account, machine->loops[i]);
    HASH_ADD_KEYPTR(hh, machine->accounts.table, account->name, name.size, account);
    return account;
}

struct rt_account *rt_account_get(struct rt_machine *machine, struct rt_bytes name) {
    struct rt_accounts *accounts = &machine->accounts;
    struct rt_account *account = NULL;
    pthread_mutex_lock(&accounts->lock);
    HASH_FIND(hh, accounts->table, name.size ? (const char *)name.data : "", name.size, account);
    if (!account) account = account_new(machine, name);
    rt_account_hold(account);
    pthread_mutex_unlock(&accounts->lock);
    return account;
}

struct rt_account *rt_account_hold(struct rt_account *account) {
    if (account) atomic_fetch_add_explicit(&account->refs, 1, memory_order_relaxed);
    return account;
}

void rt_account_drop(struct rt_account *account) {
    if (!account) return;
    size_t refs = atomic_load(&account->refs);
    while (refs > 1) {
        if (atomic_compare_exchange_weak(&account->refs, &refs, refs - 1)) return;
    }
    struct rt_accounts *accounts = &account->machine->accounts;
    pthread_mutex_lock(&accounts->lock);
    bool is_last = atomic_fetch_sub(&account->refs, 1) == 1;
    if (is_last) HASH_DEL(accounts->table, account);
    for (unsigned i = 0; is_last && i < RT_RESOURCE_COUNT; i++) {
        if (accounts->uses[i].last == account) accounts->uses[i].last = NULL;
    }
    pthread_mutex_unlock(&accounts->lock);
    if (!is_last) return;
    assert(!rt_budget_used(&account->flight) && !rt_budget_used(&account->state));
    rt_free(account->name);
    rt_free(account);
}

const char *rt_account_name(const struct rt_account *account) {
    return account ? account->name : "";
}

// MEMORY

struct rt_budget *rt_flight_budget(const struct rt_loop *loop, struct rt_account *account) {
    return account ? &account->flight : &rt_loop_machine(loop)->budget;
}

struct rt_budget *rt_state_budget(const struct rt_loop *loop, struct rt_account *account) {
    return account ? &account->state : &rt_loop_machine(loop)->state_budget;
}

bool rt_share_is_state(const struct rt_budget *share) {
    return share == &share->account->state;
}

// Adds the new charge before it releases the old one, which may be all that keeps the account
// alive.
static bool charge_change(struct rt_charge *charge, struct rt_budget *budget, size_t bytes,
                          bool may_refuse) {
    size_t kept = charge->budget != budget ? 0 : charge->bytes < bytes ? charge->bytes : bytes;
    if (may_refuse && bytes > charge->bytes) {
        if (!rt_budget_try_charge(budget, bytes - kept)) return false;
    } else if (bytes > kept) {
        rt_budget_charge(budget, bytes - kept);
    }
    if (charge->bytes > kept) rt_budget_release(charge->budget, charge->bytes - kept);
    *charge = (struct rt_charge){bytes ? budget : NULL, bytes};
    return true;
}

void rt_charge_set(struct rt_charge *charge, struct rt_budget *budget, size_t bytes) {
    (void)charge_change(charge, budget, bytes, false);
}

bool rt_charge_try_set(struct rt_charge *charge, struct rt_budget *budget, size_t bytes) {
    return charge_change(charge, budget, bytes, true);
}

void rt_charge_end(struct rt_charge *charge) {
    rt_charge_set(charge, NULL, 0);
}

// STATISTICS

static struct rt_account_stats stats_of(const struct rt_account *account) {
    struct rt_account_stats stats = {.name = account->name,
                                     .flight_bytes = rt_budget_used(&account->flight),
                                     .state_bytes = rt_budget_used(&account->state),
                                     .refusals = atomic_load(&account->state.refusals)};
    for (unsigned i = 0; i < account->machine->loop_count; i++) {
        stats.busy_ns += atomic_load(&account->loops[i].busy_ns);
        for (unsigned reason = 0; reason < RT_WAIT_REASON_COUNT; reason++)
            stats.waiting[reason] += atomic_load(&account->loops[i].waiting[reason]);
    }
    return stats;
}

void rt_accounts_visit(struct rt_machine *machine,
                       void (*visit)(const struct rt_account_stats *stats, void *context),
                       void *context) {
    pthread_mutex_lock(&machine->accounts.lock);
    for (const struct rt_account *account = machine->accounts.table; account;
         account = account->hh.next) {
        const struct rt_account_stats stats = stats_of(account);
        visit(&stats, context);
    }
    pthread_mutex_unlock(&machine->accounts.lock);
}
