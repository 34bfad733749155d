// What each role has open at a coordinator, so that limits apply to one role and not to all. Pure.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_ROLES_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_ROLES_H

#include <stdint.h>

#include "runtime/hash.h"

// Limits for roles that are not superusers. 0 means no limit.
struct txn_limits {
    uint64_t timeout_ms;
    int64_t participants;  // of a transaction
    int64_t role_open, role_bytes;
};

struct txn_role {
    UT_hash_handle hh;
    uint64_t open;   // transactions, also those whose first record is being stored
    uint64_t bytes;  // memory of their participants
    char name[];
};

// `roles`: uthash by name. Returns NULL if the role has no transaction.
struct txn_role *txn_role_find(struct txn_role *roles, const char *name);
// Counts one more transaction of the role.
struct txn_role *txn_role_add_txn(struct txn_role **roles, const char *name);
// Called when a transaction whose participants took `bytes` has ended. The role is freed with its
// last transaction.
void txn_role_remove_txn(struct txn_role **roles, struct txn_role *role, uint64_t bytes);
void txn_roles_free(struct txn_role **roles);

#endif
