#include "broker/listeners/rocketmq/core/access.h"

#include "broker/listeners/rocketmq/core/names.h"
#include "broker/names/kafka.h"
#include "broker/names/staging_topics.h"
#include "broker/names/tenant.h"
#include "broker/service/audit.h"
#include "broker/service/manage/table_edits.h"

struct broker_access rocketmq_topic_access(struct rocketmq_request *request,
                                           const struct broker_name *topic, struct rt_bytes group,
                                           enum broker_operation operation) {
    const struct rt_bytes owner = rocketmq_group_of_topic(topic->local);
    if (owner.size && broker_action_of(BROKER_ON_TOPIC, operation) != BROKER_MANAGE)
        return rocketmq_group_access(request->conn, broker_kafka_name_of(owner, &request->arena),
                                     BROKER_OP_READ);
    return group.size ? broker_consumed_topic_access(topic, group, operation)
                      : broker_topic_access(topic, operation);
}

void rocketmq_cluster_authorize(struct rocketmq_request *request, enum broker_operation operation,
                                rocketmq_step_fn *permitted) {
    const struct rt_bytes name = RT_BYTES_LITERAL(BROKER_ACL_CLUSTER_NAME);
    rocketmq_request_permit(
        request, broker_namespace_access(request->conn->space, BROKER_ON_CLUSTER, name, operation),
        permitted);
}

// CHECKING

static struct rocketmq_request *first_request_awaiting_check(const struct rocketmq_conn *conn) {
    return rt_container_of(conn->checks.next, struct rocketmq_request, check_link);
}

// Whether the request joins a group: as a member, or as the sender of a half message.
static bool request_joins_group(const struct rocketmq_request *request,
                                const struct broker_access *access) {
    return request->header.code == PROTO_ROCKETMQ_HEARTBEAT ||
           (access->topic && request->header.code != PROTO_ROCKETMQ_END_TRANSACTION);
}

// A role that only views a group's retries or dead letters does not claim the group's name.
static bool needs_ownership_claim(const struct rocketmq_request *request,
                                  const struct broker_access *access) {
    return broker_access_lacks_owner(&request->conn->principal, access) &&
           (request_joins_group(request, access) ||
            rt_bytes_equal(rocketmq_field(request, "consumerGroup"), access->query.name));
}

static bool needs_no_check(const struct rocketmq_request *request,
                           const struct broker_access *access) {
    struct rocketmq_conn *conn = request->conn;
    return (broker_principal_is_superuser(&conn->principal) ||
            broker_access_is_known(&conn->permitted, access)) &&
           !needs_ownership_claim(request, access);
}

// Admits the request, or closes the connection if its tenant has no connections left. Also sets the
// tenant's account, which a superuser would not get otherwise, since its grants are not watched.
static void request_admit(struct rocketmq_request *request, rocketmq_step_fn *permitted) {
    struct rocketmq_conn *conn = request->conn;
    const struct rt_bytes space = rt_bytes_of(conn->space);
    const struct broker_tenant_client client = {.role = conn->principal.role,
                                                .role_list = conn->principal.lists.client};
    if (!broker_tenant_use(&conn->tenants, conn->server->service, space, &client)) {
        rocketmq_fail_for_now(request, broker_tenant_has_no_connections);
        return rocketmq_conn_close(conn, broker_tenant_has_no_connections);
    }
    broker_principal_use_tenant(&conn->principal, broker_tenant_of(space));
    conn->was_permitted = true;
    permitted(request);
}

// The request stays in the queue while its callback runs, so a further check from that callback
// keeps its place.
static void first_request_check_end(struct rocketmq_conn *conn, rt_err err) {
    struct rocketmq_request *request = first_request_awaiting_check(conn);
    const struct broker_access *access = request->access;
    const struct rt_bytes name = request->hides_name ? RT_BYTES_LITERAL("the message's topic")
                                 : access->topic     ? access->topic->local
                                                     : access->query.name;
    const bool is_denied = err == RT_EACCESS || err == RT_ENOTFOUND;
    const bool is_of_group = access->query.resource == BROKER_ON_GROUP ||
                             (access->topic && broker_name_is_staging(access->topic));
    request->access = NULL;
    if (err && !is_denied && err != RT_ETOOBIG) conn->doubted_ns = rt_loop_now(conn->server->loop);
    if (!err)
        request_admit(request, request->permitted);
    else if (is_denied)
        rocketmq_refuse(request, PROTO_ROCKETMQ_NOT_PERMITTED,
                        "The permission %s is missing for %.*s in %s%s",
                        broker_action_name(access->action), (int)name.size,
                        name.size ? (const char *)name.data : "", conn->space,
                        is_of_group ? ". " BROKER_OWNERSHIP_RULE : "");
    else if (err == RT_ETOOBIG)
        rocketmq_refuse(request, PROTO_ROCKETMQ_NOT_PERMITTED,
                        "The role owns too many groups in %s. Give it an ACL for their prefix",
                        conn->space);
    else
        rocketmq_fail_for_now(request, "Permissions cannot be checked now");
    if (!request->access) rt_list_remove(&request->check_link);
}

static void on_permission_checked(struct broker_permission *permission, rt_err err);

// After a failure, the waiting checks fail without reading the records again. Otherwise each would
// wait for its own timeout.
static void checks_continue(struct rocketmq_conn *conn, rt_err failure) {
    while (!rt_list_is_empty(&conn->checks)) {
        const struct broker_access *access = first_request_awaiting_check(conn)->access;
        if (needs_no_check(first_request_awaiting_check(conn), access))
            first_request_check_end(conn, RT_OK);
        else if (failure || conn->server->is_stopping)
            first_request_check_end(conn, RT_EUNREACHABLE);
        else
            return broker_permission_check(&conn->permission, &conn->principal, access,
                                           on_permission_checked);
    }
}

static void on_access_decided(void *context, rt_err err) {
    struct rocketmq_conn *conn = context;
    if (!err)
        broker_access_remember(&conn->permitted, &conn->principal,
                               first_request_awaiting_check(conn)->access);
    first_request_check_end(conn, err);
    const bool is_refused = err == RT_EACCESS || err == RT_ENOTFOUND || err == RT_ETOOBIG;
    checks_continue(conn, is_refused ? RT_OK : err);
    rocketmq_conn_advance_later(conn);  // a step may have begun a wait that has to be hurried
}

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct rocketmq_conn *conn = rt_container_of(permission, struct rocketmq_conn, permission);
    const struct rocketmq_request *request = first_request_awaiting_check(conn);
    if (err || !needs_ownership_claim(request, request->access) ||
        !broker_owner_claim(permission, &conn->principal, request->access,
                            request_joins_group(request, request->access), on_access_decided, conn))
        on_access_decided(conn, err);
}

static void check_start(struct rocketmq_request *request, struct broker_access access,
                        bool hides_name, rocketmq_step_fn *permitted) {
    struct rocketmq_conn *conn = request->conn;
    const bool is_first = rt_list_is_empty(&conn->checks);
    if (is_first && needs_no_check(request, &access)) return request_admit(request, permitted);
    request->access =
        memcpy(rt_arena_alloc(&request->arena, sizeof(access)), &access, sizeof(access));
    request->permitted = permitted;
    request->hides_name = hides_name;
    if (!rt_list_is_linked(&request->check_link))
        rt_list_push_back(&conn->checks, &request->check_link);
    if (is_first)
        broker_permission_check(&conn->permission, &conn->principal, request->access,
                                on_permission_checked);
}

void rocketmq_request_permit(struct rocketmq_request *request, struct broker_access access,
                             rocketmq_step_fn *permitted) {
    check_start(request, access, false, permitted);
}

void rocketmq_request_permit_hiding_name(struct rocketmq_request *request,
                                         struct broker_access access, rocketmq_step_fn *permitted) {
    check_start(request, access, true, permitted);
}

// THE AUDIT LOG

void rocketmq_change_audit(struct rocketmq_request *request, const char *action, const char *kind,
                           struct rt_bytes name, const char *failure) {
    const struct rocketmq_conn *conn = request->conn;
    const char *resource = rt_arena_print(&request->arena, "%s %.*s in %s", kind, (int)name.size,
                                          (const char *)name.data, conn->space);
    broker_service_audit(
        request->server->service,
        &(struct broker_audit_event){.kind = BROKER_AUDIT_CHANGED,
                                     .user = conn->principal.role,
                                     .peer = rt_conn_peer(&conn->net.stream),
                                     .protocol = ROCKETMQ_LISTENER,
                                     .action = action,
                                     .tenant = broker_tenant_of(rt_bytes_of(conn->space)),
                                     .resource = rt_bytes_of(resource),
                                     .failure = failure});
}
