#include "broker/listeners/kafka/core/access.h"

#include "runtime/hash.h"

enum { KNOWN_BYTES_MAX = 4 << 20 };  // for one connection; beyond it the oldest are forgotten

// WHAT A CONNECTION IS KNOWN TO BE PERMITTED

struct known_accesses {
    struct known_access *items;  // uthash, the oldest first
    size_t bytes;
    struct rt_buf key;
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

static void access_forget(struct known_accesses *all, struct known_access *known) {
    broker_grant_end(&known->grant);
    all->bytes -= sizeof(*known) + known->hh.keylen;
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
    while (all->items && all->bytes > KNOWN_BYTES_MAX) access_forget(all, all->items);
    struct known_access *known = rt_alloc_zero(1, sizeof(*known) + all->key.size);
    memcpy(known->key, all->key.data, all->key.size);
    known->all = all;
    known->grant.revoked = on_revoked;
    all->bytes += sizeof(*known) + all->key.size;
    HASH_ADD_KEYPTR(hh, all->items, known->key, all->key.size, known);
    broker_grant_watch(&known->grant, &conn->principal, access);
}

static void conn_forget(struct kafka_conn *conn) {
    struct known_accesses *all = conn->states[KAFKA_ACCESS];
    if (!all) return;
    while (all->items) access_forget(all, all->items);
    rt_buf_fini(&all->key);
    rt_free(all);
}

const struct kafka_module kafka_access_module = {.forget_conn = conn_forget};

// CHECKING, one access after the other

struct access_check {
    struct broker_permission permission;
    struct kafka_request *request;
    const struct broker_access *accesses;
    enum kafka_verdict *verdicts;
    size_t at, count;
    bool has_failed;  // the records could not be read, and are not asked for again
    kafka_verdicts_fn *done;
};

static void check_continue(struct access_check *check);

static void on_permission(struct broker_permission *permission, rt_err err) {
    struct access_check *check = rt_container_of(permission, struct access_check, permission);
    bool is_denied = err == RT_EACCESS || err == RT_ENOTFOUND;
    check->has_failed = err && !is_denied;
    if (err)
        check->verdicts[check->at] = is_denied ? KAFKA_DENIED : KAFKA_UNDECIDED;
    else
        access_remember(check->request->conn, &check->accesses[check->at]);
    check->at++;
    check_continue(check);
}

static void check_continue(struct access_check *check) {
    struct kafka_conn *conn = check->request->conn;
    for (; check->at < check->count; check->at++) {
        const struct broker_access *access = &check->accesses[check->at];
        if (access_is_known(known_accesses_of(conn), access)) continue;
        if (!check->has_failed && !conn->server->is_stopping)
            return broker_permission_check(&check->permission, &conn->principal, access,
                                           on_permission);
        check->verdicts[check->at] = KAFKA_UNDECIDED;
    }
    check->done(check->request, check->verdicts);
}

void kafka_request_check_access(struct kafka_request *request, const struct broker_access *accesses,
                                size_t count, kafka_verdicts_fn *done) {
    enum kafka_verdict *verdicts = rt_arena_zero(&request->arena, count + 1, sizeof(*verdicts));
    if (broker_principal_is_superuser(&request->conn->principal)) return done(request, verdicts);
    struct access_check *check = rt_arena_alloc(&request->arena, sizeof(*check));
    *check = (struct access_check){.request = request,
                                   .accesses = accesses,
                                   .verdicts = verdicts,
                                   .count = count,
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
