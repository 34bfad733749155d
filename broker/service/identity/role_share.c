// What a principal is charged to: the account of its tenant or role, and its role's share of a
// loop.
#include "broker/service/identity/role_share.h"

#include <assert.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/service/identity/role_account.h"
#include "broker/topic/allowance.h"
#include "runtime/accounts/roles.h"
#include "runtime/hash.h"
#include "runtime/stream.h"

struct broker_role_share {
    UT_hash_handle hh;
    struct broker_allowance allowance;
    uint64_t busy_until_ns;  // its slow requests are paid for at this time
    unsigned principals;
    char role[];
};

// A principal's share is chosen only once, so its charges are released correctly even if
// superUserRoles changes.
static struct broker_role_share *share_get_or_add(struct broker_principal *principal) {
    struct broker_service *service = principal->service;
    const char *role = principal->role ? principal->role : "";
    if (principal->knows_share || !principal->is_known) return principal->share;
    principal->knows_share = true;
    if (broker_principal_is_superuser(principal)) return NULL;
    struct broker_role_share *share = NULL;
    size_t size = strlen(role);
    HASH_FIND(hh, service->role_shares, role, size, share);
    if (!share) {
        int64_t max = service->config->role_memory_bytes;
        share = rt_alloc_zero(1, sizeof(*share) + size + 1);
        share->allowance.max_bytes = max ? (size_t)max : SIZE_MAX;
        memcpy(share->role, role, size + 1);
        HASH_ADD_KEYPTR(hh, service->role_shares, share->role, size, share);
    }
    share->principals++;
    return principal->share = share;
}

void role_share_leave(struct broker_principal *principal) {
    struct broker_role_share *share = principal->share;
    rt_charge_end(&principal->state);
    rt_account_drop(principal->account);
    rt_account_drop(principal->tenant);
    principal->account = principal->tenant = NULL;
    principal->share = NULL;
    if (!share || --share->principals) return;
    assert(!share->allowance.used_bytes);
    HASH_DEL(principal->service->role_shares, share);
    rt_free(share);
}

// ACCOUNTS

struct rt_account *broker_role_account_get(const struct rt_loop *loop, const char *role) {
    struct rt_buf name = {0};
    rt_buf_print(&name, RT_ACCOUNT_ROLE_PREFIX "%s", role ? role : "");
    struct rt_account *account = rt_account_get(rt_loop_machine(loop), rt_buf_bytes(&name));
    rt_buf_fini(&name);
    return account;
}

struct rt_account *broker_principal_account(struct broker_principal *principal) {
    if (principal->account || principal->is_broker) return principal->account;
    if (!principal->is_known && broker_service_authenticates(principal->service)) return NULL;
    principal->account = broker_role_account_get(principal->service->loop, principal->role);
    return principal->account;
}

static struct rt_budget *state_budget_of(struct broker_principal *principal) {
    return rt_state_budget(principal->service->loop, broker_principal_account(principal));
}

void broker_principal_use_tenant(struct broker_principal *principal, struct rt_bytes tenant) {
    struct rt_account *before = principal->account;
    if (principal->is_broker || principal->has_more_tenants || !tenant.size ||
        rt_bytes_equal(tenant, rt_bytes_of(rt_account_name(principal->tenant))) ||
        rt_bytes_equal(tenant, RT_BYTES_LITERAL("pulsar")))
        return;
    principal->has_more_tenants = principal->tenant != NULL;
    if (!principal->tenant)
        principal->tenant = rt_account_get(rt_loop_machine(principal->service->loop), tenant);
    principal->account = principal->has_more_tenants ? NULL : rt_account_hold(principal->tenant);
    rt_charge_set(&principal->state, state_budget_of(principal), principal->state.bytes);
    if (principal->stream) rt_conn_set_account(principal->stream, principal->account);
    rt_account_drop(before);
    if (principal->account_changed) principal->account_changed(principal);
}

void broker_principal_charge_stream(struct broker_principal *principal, struct rt_conn *stream) {
    principal->stream = stream;
    rt_conn_set_account(stream, broker_principal_account(principal));
}

// MEMORY

const char broker_role_memory_used_up[] =
    "The producers, consumers and requests of this role have used up its memory "
    "(geminga.roleMemoryBytes), or its tenant's share of the broker's memory";

struct broker_allowance *broker_principal_allowance(struct broker_principal *principal) {
    return share_get_or_add(principal) ? &principal->share->allowance : NULL;
}

bool broker_principal_admits(struct broker_principal *principal, size_t bytes, const char *peer) {
    const struct broker_allowance *allowance = broker_principal_allowance(principal);
    if (!allowance) return true;
    bool role_has_room = allowance->used_bytes + bytes <= allowance->max_bytes;
    struct rt_budget *state = state_budget_of(principal);
    if (role_has_room && rt_budget_admits(state, bytes)) return true;
    rt_budget_count_refusal(state);
    if (!rt_log_allows(&principal->service->log_limit, "broker")) return false;
    if (role_has_room)
        rt_log_warn("broker", "a tenant has used up its share of memory peer=%s role=%s tenant=%s",
                    peer, principal->share->role, rt_account_name(principal->account));
    else
        rt_log_warn("broker", "a role has used up geminga.roleMemoryBytes peer=%s role=%s", peer,
                    principal->share->role);
    return false;
}

void broker_principal_add_flight_bytes(struct broker_principal *principal, ptrdiff_t more) {
    if (share_get_or_add(principal)) principal->share->allowance.used_bytes += (size_t)more;
}

bool broker_principal_role_is_full(struct broker_principal *principal) {
    const struct broker_allowance *allowance = broker_principal_allowance(principal);
    return allowance && allowance->used_bytes > allowance->max_bytes;
}

void broker_principal_charge(struct broker_principal *principal, size_t bytes) {
    rt_charge_set(&principal->state, state_budget_of(principal), principal->state.bytes + bytes);
    if (share_get_or_add(principal)) principal->share->allowance.used_bytes += bytes;
}

void broker_principal_release(struct broker_principal *principal, size_t bytes) {
    assert(principal->state.bytes >= bytes);
    rt_charge_set(&principal->state, principal->state.budget, principal->state.bytes - bytes);
    if (!principal->share) return;
    assert(principal->share->allowance.used_bytes >= bytes);
    principal->share->allowance.used_bytes -= bytes;
}

bool broker_principal_was_blocked(struct broker_principal *principal) {
    const struct broker_role_share *share = principal->share;
    if (!share || principal->blocks_seen == share->allowance.blocks) return false;
    principal->blocks_seen = share->allowance.blocks;
    return true;
}

// TIME

uint64_t broker_principal_charge_time(struct broker_principal *principal, uint64_t began_ns,
                                      uint64_t spent_ns) {
    struct broker_role_share *share = share_get_or_add(principal);
    uint64_t now_ns = rt_loop_now(principal->service->loop);
    if (!share) return 0;
    if (share->busy_until_ns < began_ns) share->busy_until_ns = began_ns;
    share->busy_until_ns += 2 * spent_ns;
    return share->busy_until_ns > now_ns ? share->busy_until_ns - now_ns : 0;
}
