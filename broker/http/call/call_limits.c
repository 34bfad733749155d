#include "broker/http/call/call_limits.h"

#include <string.h>

#include "broker/http/call/http_server.h"
#include "broker/service/identity/role_account.h"
#include "runtime/json/size.h"

// These limits stay below the HTTP server's 1,024 connections.
enum { ROLE_CALLS_MAX = 256, CALLS_MAX = 896 };

static bool has_same_role(const struct admin_call *a, const struct admin_call *b) {
    return a->role && b->role ? strcmp(a->role, b->role) == 0 : a->role == b->role;
}

static bool has_too_many_calls(const struct admin_call *call) {
    size_t all = 0, own = 0;
    rt_list_each (node, &call->admin->calls) {
        const struct admin_call *other = rt_container_of(node, struct admin_call, link);
        if (other->branch_answered) continue;  // a branch is a part of another call
        all++;
        own += has_same_role(call, other);
    }
    return all > CALLS_MAX || own > ROLE_CALLS_MAX;
}

bool admin_call_is_within_limits(struct admin_call *call) {
    if (!call->site) return true;
    struct rt_account *account = broker_role_account_get(call->admin->loop, call->role);
    bool has_memory = rt_budget_admits(rt_flight_budget(call->admin->loop, account), 1);
    rt_http_set_account(call->http, account);
    rt_account_drop(account);
    if (admin_is_superuser(call)) return true;
    if (has_too_many_calls(call))
        admin_refuse(call, 429, "Too many requests are under way; retry later");
    else if (!has_memory)
        admin_refuse(call, 503, "The broker has no memory for answers now; retry later");
    else if (rt_json_is_too_large(rt_http_body(call->http)))
        admin_refuse(call, 413, "The body has more than %d JSON values", RT_JSON_VALUES_MAX);
    else
        return true;
    return false;
}
