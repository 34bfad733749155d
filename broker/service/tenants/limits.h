// The limits of a tenant are a member of its record, so they end with the tenant:
// {"adminRoles":[…],"gemingaLimits":{"topics":100,"connections":50,"storedBytes":1073741824}}.
// Pure.
#ifndef GEMINGA_BROKER_SERVICE_TENANTS_LIMITS_H
#define GEMINGA_BROKER_SERVICE_TENANTS_LIMITS_H

#include <jansson.h>

#include "runtime/accounts/quota.h"

struct broker_tenant_amounts {
    int64_t of[RT_QUOTA_KINDS];
};

// A limit that is absent or invalid is RT_QUOTA_NONE. `record` may be NULL.
struct broker_tenant_amounts broker_tenant_limits_read(const json_t *record);
// Applies an object with some of the three members. -1 removes a limit, and null leaves it. After a
// failure with RT_EINVAL, `record` may be changed in part.
rt_err broker_tenant_limits_change(json_t *record, json_t *changes, struct rt_why *why);
// Returns a new object with the three members.
json_t *broker_tenant_amounts_json(const struct broker_tenant_amounts *amounts);

#endif
