// Quotas: limits of an account that apply to several processes together. One loop periodically
// measures the use of all processes. Use that this process knows without measuring is counted in
// `held`.
//
// All functions may be called on any loop. They take no lock unless they say so.
#ifndef GEMINGA_RUNTIME_ACCOUNTS_QUOTA_H
#define GEMINGA_RUNTIME_ACCOUNTS_QUOTA_H

#include "runtime/account.h"

enum rt_quota_kind { RT_QUOTA_TOPICS, RT_QUOTA_CONNECTIONS, RT_QUOTA_STORED_BYTES, RT_QUOTA_KINDS };
enum { RT_QUOTA_NONE = -1 };

// The use is `measured` + `held`.
struct rt_quota {
    int64_t limit;  // RT_QUOTA_NONE at first, and for the account NULL
    int64_t measured, held;
    uint64_t measured_ns;  // when that measurement began
};
struct rt_quota rt_quota_get(const struct rt_account *account, enum rt_quota_kind kind);
// Cheap enough for each message.
bool rt_quota_is_reached(const struct rt_account *account, enum rt_quota_kind kind);
// Whether the use has reached twice the limit. Writes that free capacity elsewhere may go on until
// then.
bool rt_quota_is_reached_twice(const struct rt_account *account, enum rt_quota_kind kind);
// Leaves `held` as it is.
void rt_quota_set(struct rt_account *account, enum rt_quota_kind kind, struct rt_quota quota);

// Adds `more` to `held`. The caller keeps a reference to the account while it holds any.
void rt_quota_hold(struct rt_account *account, enum rt_quota_kind kind, int64_t more);
// Returns false, and holds nothing, if the use would exceed the limit.
bool rt_quota_try_hold(struct rt_account *account, enum rt_quota_kind kind, int64_t more);

// A connection that several loops serve counts once, by its key. Both functions take a lock.
// Returns NULL if the key is new and the quota of connections is used up.
struct rt_quota_key *rt_quota_key_enter(struct rt_account *account, const char *key);
void rt_quota_key_leave(struct rt_account *account, struct rt_quota_key *key);

#endif
