#include "broker/listeners/kafka/core/access.h"

#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/names.h"
#include "broker/names/tenant.h"
#include "broker/service/audit.h"
#include "broker/service/identity/further.h"
#include "broker/service/identity/ownership.h"
#include "broker/service/manage/manage.h"
#include "broker/service/space_end.h"
#include "broker/service/survey.h"
#include "broker/service/tenants/connections.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/offsets.h"
#include "proto/kafka/shares.h"
#include "proto/kafka/transactions.h"

enum { CHECK_MAX_MS = 20000 };  // accesses that are not reached by then stay undecided

// ACCESSES

struct broker_access kafka_group_access(const struct kafka_conn *conn, struct rt_bytes group,
                                        enum broker_operation operation) {
    return broker_namespace_access(conn->space, BROKER_ON_GROUP, group, operation);
}

struct broker_access kafka_txn_access(const struct kafka_conn *conn, struct rt_bytes id,
                                      enum broker_operation operation) {
    return broker_namespace_access(conn->space, BROKER_ON_TRANSACTIONAL_ID, id, operation);
}

struct broker_access kafka_cluster_access(const struct kafka_conn *conn,
                                          enum broker_operation operation) {
    return broker_namespace_access(conn->space, BROKER_ON_CLUSTER,
                                   RT_BYTES_LITERAL(BROKER_ACL_CLUSTER_NAME), operation);
}

// Kafka's operations for each resource. Short rows are padded with Describe.
enum { OPERATIONS = 8 };
static const uint8_t operations_of[BROKER_ON_CLUSTER + 1][OPERATIONS] = {
    [BROKER_ON_TOPIC] = {BROKER_OP_READ, BROKER_OP_WRITE, BROKER_OP_CREATE, BROKER_OP_DELETE,
                         BROKER_OP_ALTER, BROKER_OP_DESCRIBE_CONFIGS, BROKER_OP_ALTER_CONFIGS,
                         BROKER_OP_DESCRIBE},
    [BROKER_ON_GROUP] = {BROKER_OP_READ, BROKER_OP_DELETE, BROKER_OP_DESCRIBE_CONFIGS,
                         BROKER_OP_ALTER_CONFIGS, BROKER_OP_DESCRIBE, BROKER_OP_DESCRIBE,
                         BROKER_OP_DESCRIBE, BROKER_OP_DESCRIBE},
    [BROKER_ON_CLUSTER] = {BROKER_OP_CREATE, BROKER_OP_ALTER, BROKER_OP_CLUSTER_ACTION,
                           BROKER_OP_DESCRIBE_CONFIGS, BROKER_OP_ALTER_CONFIGS,
                           BROKER_OP_IDEMPOTENT_WRITE, BROKER_OP_DESCRIBE, BROKER_OP_DESCRIBE}};

int32_t kafka_authorized_operations(enum broker_resource resource,
                                    const enum kafka_verdict *verdicts, size_t index) {
    int32_t bits = 0;
    verdicts += index * OPERATIONS;
    for (size_t i = 0; i < OPERATIONS; i++) {
        if (verdicts[i] == KAFKA_UNDECIDED) return INT32_MIN;
        if (verdicts[i] == KAFKA_PERMITTED) bits |= 1 << operations_of[resource][i];
    }
    // Kafka shows the operations on the cluster only to a client that may describe it.
    return resource != BROKER_ON_CLUSTER || bits & 1 << BROKER_OP_DESCRIBE ? bits : 0;
}

// WHAT A CONNECTION IS KNOWN TO BE PERMITTED

struct known_accesses {
    struct broker_known_accesses permitted;
    struct broker_tenant_uses tenants;
    // Set once the connection's namespace was found to exist. `space_end_ms` is what
    // broker_space_deleted_ms() returned then.
    bool has_found_space;
    uint64_t space_end_ms;
    uint64_t generation;  // of the tables, when that value was last compared
};

static struct known_accesses *access_cache_of(struct kafka_conn *conn) {
    if (!conn->states[KAFKA_ACCESS]) conn->states[KAFKA_ACCESS] = RT_NEW(struct known_accesses);
    return conn->states[KAFKA_ACCESS];
}

static void access_cache_free(struct kafka_conn *conn) {
    struct known_accesses *all = conn->states[KAFKA_ACCESS];
    if (!all) return;
    broker_known_accesses_fini(&all->permitted);
    broker_tenant_uses_end(&all->tenants);
    rt_free(all);
}

const struct kafka_module kafka_access_module = {.forget_conn = access_cache_free};

// Returns false after closing the connection, as Kafka does at its limits of connections.
static bool tenant_admits_conn(struct kafka_conn *conn, const struct broker_access *access) {
    const struct broker_tenant_client client = {.role = conn->principal.role,
                                                .role_list = conn->principal.lists.client};
    if (broker_tenant_use(&access_cache_of(conn)->tenants, conn->server->service,
                          broker_access_space(access), &client))
        return true;
    kafka_conn_close(conn, broker_tenant_has_no_connections);
    return false;
}

// CHECKING. Consecutive accesses in the same namespace share one read of its records.

struct access_check {
    struct broker_permission permission;
    struct kafka_request *request;
    const struct broker_access *accesses;
    enum kafka_verdict *verdicts;
    size_t at, count;       // of the verdicts
    bool lists_operations;  // each access has OPERATIONS verdicts
    struct broker_defaults_query space;
    struct broker_manage_request tables;
    uint64_t deadline_ns;
    bool has_failed;  // the records could not be read, and are not asked for again
    kafka_verdicts_fn *done;
};

static struct broker_access next_access(const struct access_check *check) {
    if (!check->lists_operations) return check->accesses[check->at];
    struct broker_access access = check->accesses[check->at / OPERATIONS];
    struct broker_request *query = &access.query;
    query->operation = operations_of[query->resource][check->at % OPERATIONS];
    access.action = broker_action_of(query->resource, query->operation);
    access.is_quiet = true;
    return access;
}

static void access_check_continue(struct access_check *check);

static void on_check_resumed(struct kafka_request *request) {
    access_check_continue(request->check);
}

static void access_check_end(struct kafka_request *request) {
    request->check->done(request, request->check->verdicts);
}

static bool next_access_lacks_owner(const struct access_check *check) {
    return !check->lists_operations &&
           check->accesses[check->at].query.resource > BROKER_ON_TOPIC &&
           broker_access_lacks_owner(&check->request->conn->principal, &check->accesses[check->at]);
}

static void on_ownership_claimed(void *context, rt_err err) {
    struct access_check *check = context;
    if (err) check->verdicts[check->at] = err == RT_ETOOBIG ? KAFKA_DENIED : KAFKA_UNDECIDED;
    check->at++;
    access_check_continue(check);
}

// Claims ownership of a group or id that has no owner. Altering offsets does not count as joining,
// since tools do that for other roles' groups.
static bool next_access_claim_ownership(struct access_check *check) {
    const struct proto_kafka_api *api = check->request->handler->api;
    const bool joins =
        api != &proto_kafka_offset_commit_api && api != &proto_kafka_alter_share_group_offsets_api;
    return next_access_lacks_owner(check) &&
           broker_owner_claim(&check->permission, &check->request->conn->principal,
                              &check->accesses[check->at], joins, on_ownership_claimed, check);
}

// Returns false if the check waits for a claim.
static bool accesses_decide_by_permission(struct access_check *check) {
    struct kafka_conn *conn = check->request->conn;
    struct broker_access access = next_access(check);
    struct rt_bytes space = broker_access_space(&access);
    for (size_t left = KAFKA_ITEMS_PER_STEP; left && check->at < check->count;
         left--, check->at++) {
        access = next_access(check);
        if (!rt_bytes_equal(broker_access_space(&access), space)) return true;
        if (left < KAFKA_ITEMS_PER_STEP && !broker_permission_covers(&conn->principal, &access))
            return true;
        const rt_err err =
            broker_permission_decide_further(&check->permission, &conn->principal, &access);
        if (err == RT_EACCESS)
            check->verdicts[check->at] = KAFKA_DENIED;
        else if (err || !tenant_admits_conn(conn, &access))
            check->verdicts[check->at] = KAFKA_UNDECIDED;
        else if (next_access_claim_ownership(check))
            return false;
        else
            broker_access_remember(&access_cache_of(conn)->permitted, &conn->principal, &access);
    }
    return true;
}

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct access_check *check = rt_container_of(permission, struct access_check, permission);
    check->has_failed = err && err != RT_EACCESS && err != RT_ENOTFOUND;
    if (check->has_failed || accesses_decide_by_permission(check)) access_check_continue(check);
}

static void access_check_continue(struct access_check *check) {
    struct kafka_conn *conn = check->request->conn;
    bool may_read = !check->has_failed && !conn->server->is_stopping &&
                    rt_loop_now(conn->server->loop) < check->deadline_ns;
    for (size_t left = KAFKA_ITEMS_PER_STEP; check->at < check->count; check->at++) {
        if (!left--) return kafka_request_yield(check->request, on_check_resumed);
        struct broker_access access = next_access(check);
        if (broker_access_is_known(&access_cache_of(conn)->permitted, &access) &&
            !next_access_lacks_owner(check))
            continue;
        access.is_quiet = true;  // accesses_decide_by_permission() asks again
        if (may_read)
            return broker_permission_check(&check->permission, &conn->principal, &access,
                                           on_permission_checked);
        check->verdicts[check->at] = KAFKA_UNDECIDED;
    }
    // Yields first after a long check, since the handler's next step will be long, too.
    if (check->count > KAFKA_ITEMS_PER_STEP)
        return kafka_request_yield(check->request, access_check_end);
    access_check_end(check->request);
}

// Charges a superuser to the topic's tenant. For other principals that happens when their grants
// are watched, but a superuser's are not.
static void superuser_use_tenant_account(struct kafka_conn *conn,
                                         const struct broker_access *access) {
    if (access->topic && broker_principal_is_superuser(&conn->principal))
        broker_principal_use_tenant(&conn->principal, access->topic->tenant);
}

static void accesses_begin_deciding(struct access_check *check) {
    struct kafka_conn *conn = check->request->conn;
    if (check->count) superuser_use_tenant_account(conn, check->accesses);
    if (!broker_principal_is_superuser(&conn->principal) ||
        (check->count && next_access_lacks_owner(check))) {
        check->deadline_ns = rt_loop_now(conn->server->loop) + CHECK_MAX_MS * RT_NS_PER_MS;
        return access_check_continue(check);
    }
    bool is_admitted = !check->count || tenant_admits_conn(conn, check->accesses);
    for (size_t i = 0; !is_admitted && i < check->count; i++) check->verdicts[i] = KAFKA_UNDECIDED;
    access_check_end(check->request);
}

// THE NAMESPACE of groups and transactional ids. Coordinators keep serving while it cannot be read.
// A connection waits for the read only once, and again for each InitProducerId.

static void on_auth_tables_refreshed(struct broker_manage_request *tables) {
    broker_manage_fini(tables);
    accesses_begin_deciding(rt_container_of(tables, struct access_check, tables));
}

// Refreshes this broker's copy of the namespace deletion times, by an empty edit. The namespace may
// have been recreated since. With a slow clock, its first records would then seem to belong to the
// deleted one.
static void auth_tables_refresh(struct access_check *check) {
    const struct kafka_conn *conn = check->request->conn;
    const char *tenant =
        rt_arena_text(&check->request->arena, broker_tenant_of(rt_bytes_of(conn->space)));
    check->tables = (struct broker_manage_request){.action = BROKER_MANAGE_EDIT_RULES,
                                                   .tenant = tenant,
                                                   .space = conn->space + strlen(tenant) + 1,
                                                   .value = json_array(),
                                                   .is_dry_run = true,
                                                   .is_permitted = true,
                                                   .done = on_auth_tables_refreshed};
    broker_manage_start(&check->tables, &conn->principal);
}

static void on_namespace_looked_up(struct broker_defaults_query *query, rt_err err) {
    struct access_check *check = rt_container_of(query, struct access_check, space);
    struct kafka_conn *conn = check->request->conn;
    bool is_missing = err ? err == RT_ENOTFOUND : query->is_deleted;
    access_cache_of(conn)->has_found_space = !is_missing;
    if (!is_missing) return err ? accesses_begin_deciding(check) : auth_tables_refresh(check);
    if (rt_log_allows(&conn->server->log_limit, KAFKA_LISTENER))
        rt_log_warn(KAFKA_LISTENER,
                    "refused a group or a transactional id, because the namespace does not exist "
                    "namespace=%s",
                    conn->space);
    for (size_t i = 0; i < check->count; i++) check->verdicts[i] = KAFKA_DENIED;
    access_check_end(check->request);
}

static void namespace_existence_check(struct access_check *check) {
    struct kafka_conn *conn = check->request->conn;
    struct known_accesses *all = access_cache_of(conn);
    uint64_t generation = broker_rules_generation(conn->server->service);
    struct broker_name name;
    if (generation != all->generation) {
        uint64_t end_ms = broker_space_deleted_ms(conn->server->service, conn->space);
        all->has_found_space &= end_ms == all->space_end_ms;
        all->space_end_ms = end_ms;
        all->generation = generation;
    }
    // InitProducerId always checks again: the connection may be older than a deletion that this
    // broker has not learnt of.
    const bool makes_id = check->request->handler->api == &proto_kafka_init_producer_id_api;
    if ((all->has_found_space && !makes_id) || conn->server->is_stopping ||
        broker_service_lacks_metadata(conn->server->service) ||
        !kafka_topic_name_resolve(conn->space, RT_BYTES_LITERAL("any"), &check->request->arena,
                                  &name))
        return accesses_begin_deciding(check);
    check->space.done = on_namespace_looked_up;
    broker_survey_defaults(conn->server->service, &name, &check->space);
}

// STARTING

// The first access gives the kind of all, since a request checks groups and transactional ids
// separately from topics.
static void access_check_start(struct kafka_request *request, const struct broker_access *accesses,
                               size_t count, bool lists_operations, kafka_verdicts_fn *done) {
    struct access_check *check = request->check = rt_arena_alloc(&request->arena, sizeof(*check));
    enum broker_resource resource = count ? accesses->query.resource : BROKER_ON_DEFAULT;
    if (lists_operations) count *= OPERATIONS;
    *check = (struct access_check){
        .request = request,
        .accesses = accesses,
        .verdicts = rt_arena_zero(&request->arena, count + 1, sizeof(*check->verdicts)),
        .count = count,
        .lists_operations = lists_operations,
        .done = done};
    if (resource == BROKER_ON_GROUP || resource == BROKER_ON_TRANSACTIONAL_ID)
        return namespace_existence_check(check);
    accesses_begin_deciding(check);
}

void kafka_request_check_access(struct kafka_request *request, const struct broker_access *accesses,
                                size_t count, kafka_verdicts_fn *done) {
    access_check_start(request, accesses, count, false, done);
}

void kafka_request_check_one(struct kafka_request *request, struct broker_access access,
                             kafka_verdicts_fn *done) {
    struct broker_access *kept = rt_arena_alloc(&request->arena, sizeof(*kept));
    *kept = access;
    access_check_start(request, kept, 1, false, done);
}

void kafka_request_check_operations(struct kafka_request *request,
                                    const struct broker_access *accesses, size_t count,
                                    kafka_verdicts_fn *done) {
    access_check_start(request, accesses, count, true, done);
}

// THE AUDIT LOG

void kafka_change_audit(struct kafka_request *request, const char *kind, struct rt_bytes name,
                        const char *detail, int16_t error) {
    const struct kafka_conn *conn = request->conn;
    struct rt_buf resource = {0};
    rt_buf_print(&resource, "%s ", kind);
    rt_buf_append(&resource, name);
    rt_buf_print(&resource, " in %s", conn->space);
    broker_service_audit(
        request->server->service,
        &(struct broker_audit_event){.kind = BROKER_AUDIT_CHANGED,
                                     .user = conn->principal.role,
                                     .peer = rt_conn_peer(&conn->net.stream),
                                     .protocol = KAFKA_LISTENER,
                                     .action = request->handler->api->name,
                                     .tenant = broker_tenant_of(rt_bytes_of(conn->space)),
                                     .resource = rt_buf_bytes(&resource),
                                     .detail = detail,
                                     .failure = error ? proto_kafka_error_name(error) : NULL});
    rt_buf_fini(&resource);
}

int16_t kafka_cluster_verdict_error(enum kafka_verdict verdict) {
    return kafka_verdict_error(verdict, PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                               PROTO_KAFKA_REQUEST_TIMED_OUT);
}
