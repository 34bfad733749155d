// The account (runtime/account.h) to which the stored state of a namespace is charged.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_SPACE_ACCOUNT_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_SPACE_ACCOUNT_H

#include <string.h>

#include "broker/names/tenant.h"
#include "runtime/account.h"

// `space` is "tenant/namespace". The caller drops the result.
static inline struct rt_account *broker_space_account(struct rt_loop *loop, struct rt_bytes space) {
    return rt_account_get(rt_loop_machine(loop), broker_tenant_of(space));
}

#endif
