// The account of a role, for a client that has no principal (broker/service/identity.h, ACCOUNTS).
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_ACCOUNT_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_ACCOUNT_H

#include "runtime/account.h"

// Returns the role's account with a new reference. `role` may be NULL.
struct rt_account *broker_role_account_get(const struct rt_loop *loop, const char *role);

#endif
