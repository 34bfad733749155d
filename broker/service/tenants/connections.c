#include "broker/service/tenants/connections.h"

#include <assert.h>

#include "broker/auth/auth.h"
#include "broker/names/tenant.h"
#include "runtime/accounts/quota.h"

// Without authorization a client can name any number of tenants. Beyond USES_MAX, only tenants with
// a limit are tracked.
enum { USES_MAX = 64 };

struct broker_tenant_use {
    struct broker_tenant_use *next;
    struct rt_account *account;
    struct rt_quota_key *key;
    bool is_counted;
};

const char broker_tenant_has_no_connections[] = "The tenant has reached its limit of connections";

static bool connection_quota_try_take(struct broker_tenant_use *use, const struct broker_auth *auth,
                                      const struct broker_tenant_client *client) {
    assert(!client->key || !client->is_established);
    if (broker_auth_authorizes(auth) &&
        broker_auth_is_superuser(auth, client->role, client->role_list))
        return true;
    use->is_counted = true;
    if (client->key) return (use->key = rt_quota_key_enter(use->account, client->key)) != NULL;
    if (!client->is_established) return rt_quota_try_hold(use->account, RT_QUOTA_CONNECTIONS, 1);
    rt_quota_hold(use->account, RT_QUOTA_CONNECTIONS, 1);
    return true;
}

bool broker_tenant_use(struct broker_tenant_uses *uses, const struct broker_service *service,
                       struct rt_bytes space, const struct broker_tenant_client *client) {
    const struct rt_bytes tenant = broker_tenant_of(space);
    size_t count = 0;
    for (const struct broker_tenant_use *at = uses->first; at; at = at->next, count++) {
        if (rt_bytes_equal(rt_bytes_of(rt_account_name(at->account)), tenant)) return true;
    }
    struct broker_tenant_use use = {
        .next = uses->first, .account = rt_account_get(rt_loop_machine(service->loop), tenant)};
    bool is_left_out =
        count >= USES_MAX && rt_quota_get(use.account, RT_QUOTA_CONNECTIONS).limit == RT_QUOTA_NONE;
    if (is_left_out || !connection_quota_try_take(&use, service->auth, client)) {
        rt_account_drop(use.account);
        return is_left_out;
    }
    uses->first = RT_NEW(struct broker_tenant_use);
    *uses->first = use;
    return true;
}

void broker_tenant_uses_end(struct broker_tenant_uses *uses) {
    while (uses->first) {
        struct broker_tenant_use *use = uses->first;
        uses->first = use->next;
        if (use->key)
            rt_quota_key_leave(use->account, use->key);
        else if (use->is_counted)
            rt_quota_hold(use->account, RT_QUOTA_CONNECTIONS, -1);
        rt_account_drop(use->account);
        rt_free(use);
    }
}
