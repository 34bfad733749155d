#include "broker/listeners/kafka/core/access.h"

#include "broker/listeners/kafka/core/memory.h"
#include "broker/service/tenants/connections.h"
#include "runtime/hash.h"

enum {
    KNOWN_BYTES_MAX = 4 << 20,          // for one connection; beyond it the oldest are forgotten
    SCARCE_KNOWN_BYTES_MAX = 16 << 10,  // the same while its account's memory is scarce
    CHECK_MAX_MS = 20000                // accesses that are not reached by then stay undecided
};

// WHAT A CONNECTION IS KNOWN TO BE PERMITTED

struct known_accesses {
    struct known_access *items;  // uthash, the oldest first
    struct rt_charge charge;
    struct rt_buf key;
    struct broker_tenant_uses tenants;
};

struct known_access {
    struct broker_grant grant;
    struct known_accesses *all;
    UT_hash_handle hh;
    uint8_t key[];
};

static struct known_accesses *known_accesses_of(struct kafka_conn *conn) {
    if (!conn->states[KAFKA_ACCESS]) conn->states[KAFKA_ACCESS] = RT_NEW(struct known_accesses);
    return conn->states[KAFKA_ACCESS];
}

// Leaves the key of the access in `all`.
static bool access_is_known(struct known_accesses *all, const struct broker_access *access) {
    struct rt_bytes object = access->topic ? access->topic->full : access->space;
    struct rt_writer writer = rt_writer_into(&all->key);
    const struct known_access *known = NULL;
    rt_buf_clear(&all->key);
    rt_write_u8(&writer, (uint8_t)access->action);
    rt_write_u8(&writer, access->accepts_any_topic);
    rt_write_varint(&writer, object.size);
    rt_write_bytes(&writer, object);
    rt_write_bytes(&writer, access->subscription);
    HASH_FIND(hh, all->items, all->key.data, all->key.size, known);
    return known != NULL;
}

// The watch of the grant has the names again.
static size_t known_bytes(size_t key_size) {
    return 2 * (sizeof(struct known_access) + key_size);
}

static void access_forget(struct known_accesses *all, struct known_access *known) {
    broker_grant_end(&known->grant);
    rt_charge_set(&all->charge, all->charge.budget,
                  all->charge.bytes - known_bytes(known->hh.keylen));
    HASH_DEL(all->items, known);
    rt_free(known);
}

static void on_revoked(struct broker_grant *grant) {
    struct known_access *known = rt_container_of(grant, struct known_access, grant);
    access_forget(known->all, known);
}

static void access_remember(struct kafka_conn *conn, const struct broker_access *access) {
    struct known_accesses *all = known_accesses_of(conn);
    bool can_be_watched = access->topic || memchr(access->space.data, '/', access->space.size);
    if (!can_be_watched || access_is_known(all, access)) return;
    struct rt_budget *budget =
        rt_state_budget(conn->server->loop, broker_principal_account(&conn->principal));
    size_t bytes_max = rt_budget_is_scarce(budget) ? SCARCE_KNOWN_BYTES_MAX : KNOWN_BYTES_MAX;
    rt_charge_set(&all->charge, budget, all->charge.bytes + known_bytes(all->key.size));
    while (all->items && all->charge.bytes > bytes_max) access_forget(all, all->items);
    struct known_access *known = rt_alloc_zero(1, sizeof(*known) + all->key.size);
    memcpy(known->key, all->key.data, all->key.size);
    known->all = all;
    known->grant.revoked = on_revoked;
    HASH_ADD_KEYPTR(hh, all->items, known->key, all->key.size, known);
    broker_grant_watch(&known->grant, &conn->principal, access);
}

static void conn_forget(struct kafka_conn *conn) {
    struct known_accesses *all = conn->states[KAFKA_ACCESS];
    if (!all) return;
    while (all->items) access_forget(all, all->items);
    rt_buf_fini(&all->key);
    broker_tenant_uses_end(&all->tenants);
    rt_free(all);
}

const struct kafka_module kafka_access_module = {.forget_conn = conn_forget};

// Returns false after closing the connection, as Kafka does at its limits of connections.
static bool tenant_admits(struct kafka_conn *conn, const struct broker_access *access) {
    const struct broker_tenant_client client = {.role = conn->principal.role,
                                                .role_list = conn->principal.lists.client};
    if (broker_tenant_use(&known_accesses_of(conn)->tenants, conn->server->service,
                          broker_access_space(access), &client))
        return true;
    kafka_conn_close(conn, broker_tenant_has_no_connections);
    return false;
}

// CHECKING. Neighbours in the same namespace share a read of its records.

struct access_check {
    struct broker_permission permission;
    struct kafka_request *request;
    const struct broker_access *accesses;
    enum kafka_verdict *verdicts;
    size_t at, count;
    uint64_t deadline_ns;
    bool has_failed;  // the records could not be read, and are not asked for again
    kafka_verdicts_fn *done;
};

static void check_continue(struct access_check *check);

static void check_resume(struct kafka_request *request) {
    check_continue(request->check);
}

static void check_end(struct kafka_request *request) {
    request->check->done(request, request->check->verdicts);
}

static void neighbours_decide(struct access_check *check) {
    struct kafka_conn *conn = check->request->conn;
    struct rt_bytes space = broker_access_space(&check->accesses[check->at]);
    for (size_t left = KAFKA_ITEMS_PER_STEP; left && check->at < check->count;
         left--, check->at++) {
        const struct broker_access *access = &check->accesses[check->at];
        if (!rt_bytes_equal(broker_access_space(access), space)) return;
        if (!broker_permission_also_allows(&check->permission, &conn->principal, access))
            check->verdicts[check->at] = KAFKA_DENIED;
        else if (tenant_admits(conn, access))
            access_remember(conn, access);
        else
            check->verdicts[check->at] = KAFKA_UNDECIDED;
    }
}

static void on_permission(struct broker_permission *permission, rt_err err) {
    struct access_check *check = rt_container_of(permission, struct access_check, permission);
    check->has_failed = err && err != RT_EACCESS && err != RT_ENOTFOUND;
    if (!check->has_failed) neighbours_decide(check);
    check_continue(check);
}

static void check_continue(struct access_check *check) {
    struct kafka_conn *conn = check->request->conn;
    bool may_read = !check->has_failed && !conn->server->is_stopping &&
                    rt_loop_now(conn->server->loop) < check->deadline_ns;
    for (size_t left = KAFKA_ITEMS_PER_STEP; check->at < check->count; check->at++) {
        const struct broker_access *access = &check->accesses[check->at];
        if (!left--) return kafka_request_yield(check->request, check_resume);
        if (access_is_known(known_accesses_of(conn), access)) continue;
        if (may_read)
            return broker_permission_check(&check->permission, &conn->principal, access,
                                           on_permission);
        check->verdicts[check->at] = KAFKA_UNDECIDED;
    }
    // The handler's next step is long, too.
    if (check->count > KAFKA_ITEMS_PER_STEP) return kafka_request_yield(check->request, check_end);
    check_end(check->request);
}

// A superuser's grants are not watched, which is how other principals get their tenant's account.
static void superuser_use_tenant(struct kafka_conn *conn, const struct broker_access *access) {
    if (access->topic && broker_principal_is_superuser(&conn->principal))
        broker_principal_use_tenant(&conn->principal, access->topic->tenant);
}

void kafka_request_check_access(struct kafka_request *request, const struct broker_access *accesses,
                                size_t count, kafka_verdicts_fn *done) {
    if (count) superuser_use_tenant(request->conn, accesses);
    enum kafka_verdict *verdicts = rt_arena_zero(&request->arena, count + 1, sizeof(*verdicts));
    if (broker_principal_is_superuser(&request->conn->principal)) {
        bool is_admitted = !count || tenant_admits(request->conn, accesses);
        for (size_t i = 0; !is_admitted && i < count; i++) verdicts[i] = KAFKA_UNDECIDED;
        return done(request, verdicts);
    }
    struct access_check *check = request->check = rt_arena_alloc(&request->arena, sizeof(*check));
    *check = (struct access_check){
        .request = request,
        .accesses = accesses,
        .verdicts = verdicts,
        .count = count,
        .deadline_ns = rt_loop_now(request->server->loop) + CHECK_MAX_MS * RT_NS_PER_MS,
        .done = done};
    check_continue(check);
}

struct broker_access kafka_group_access(const struct kafka_conn *conn, struct rt_bytes group) {
    return (struct broker_access){.action = BROKER_CONSUME,
                                  .space = rt_bytes_of(conn->space),
                                  .subscription = group,
                                  .accepts_any_topic = true};
}

struct broker_access kafka_producer_access(const struct kafka_conn *conn) {
    return (struct broker_access){
        .action = BROKER_PRODUCE, .space = rt_bytes_of(conn->space), .accepts_any_topic = true};
}

struct broker_access kafka_admin_access(const struct kafka_conn *conn) {
    return (struct broker_access){.action = BROKER_MANAGE, .space = rt_bytes_of(conn->space)};
}
