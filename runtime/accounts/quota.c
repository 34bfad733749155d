#include "runtime/accounts/quota.h"

#include <string.h>

#include "runtime/accounts/accounts_private.h"

struct rt_quota_key {
    UT_hash_handle hh;
    unsigned holders;
    char text[];
};

// `measured_ns` is read first and written last, so the other members are at least that recent.
struct rt_quota rt_quota_get(const struct rt_account *account, enum rt_quota_kind kind) {
    if (!account) return (struct rt_quota){.limit = RT_QUOTA_NONE};
    const struct rt_account_quota *own = &account->quotas[kind];
    struct rt_quota quota = {.measured_ns = atomic_load(&own->measured_ns)};
    quota.limit = atomic_load(&own->limit);
    quota.held = atomic_load(&own->held);
    quota.measured = atomic_load(&own->measured);
    return quota;
}

bool rt_quota_is_reached(const struct rt_account *account, enum rt_quota_kind kind) {
    if (!account || atomic_load(&account->quotas[kind].limit) == RT_QUOTA_NONE) return false;
    const struct rt_quota quota = rt_quota_get(account, kind);
    return quota.limit != RT_QUOTA_NONE && quota.measured + quota.held >= quota.limit;
}

bool rt_quota_is_reached_twice(const struct rt_account *account, enum rt_quota_kind kind) {
    const struct rt_quota quota = rt_quota_get(account, kind);
    return quota.limit != RT_QUOTA_NONE && (quota.measured + quota.held) / 2 >= quota.limit;
}

void rt_quota_set(struct rt_account *account, enum rt_quota_kind kind, struct rt_quota quota) {
    struct rt_account_quota *own = &account->quotas[kind];
    atomic_store(&own->measured, quota.measured);
    atomic_store(&own->limit, quota.limit);
    atomic_store(&own->measured_ns, quota.measured_ns);
}

void rt_quota_hold(struct rt_account *account, enum rt_quota_kind kind, int64_t more) {
    atomic_fetch_add(&account->quotas[kind].held, more);
}

bool rt_quota_try_hold(struct rt_account *account, enum rt_quota_kind kind, int64_t more) {
    for (;;) {
        const struct rt_quota quota = rt_quota_get(account, kind);
        int_fast64_t held = quota.held;
        if (quota.limit != RT_QUOTA_NONE && quota.measured + held + more > quota.limit)
            return false;
        if (atomic_compare_exchange_weak(&account->quotas[kind].held, &held, held + more))
            return true;
    }
}

struct rt_quota_key *rt_quota_key_enter(struct rt_account *account, const char *key) {
    const size_t size = strlen(key);
    struct rt_quota_key *found = NULL;
    pthread_mutex_lock(&account->machine->accounts.lock);
    HASH_FIND(hh, account->keys, key, size, found);
    if (!found && rt_quota_try_hold(account, RT_QUOTA_CONNECTIONS, 1)) {
        found = rt_alloc_zero(1, sizeof(*found) + size + 1);
        memcpy(found->text, key, size + 1);
        HASH_ADD_KEYPTR(hh, account->keys, found->text, size, found);
    }
    if (found) found->holders++;
    pthread_mutex_unlock(&account->machine->accounts.lock);
    return found;
}

void rt_quota_key_leave(struct rt_account *account, struct rt_quota_key *key) {
    pthread_mutex_lock(&account->machine->accounts.lock);
    if (--key->holders == 0) {
        HASH_DEL(account->keys, key);
        rt_free(key);
        rt_quota_hold(account, RT_QUOTA_CONNECTIONS, -1);
    }
    pthread_mutex_unlock(&account->machine->accounts.lock);
}
