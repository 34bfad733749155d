// Checks the permissions of a request. A connection remembers what it may do until that is revoked,
// so repeated checks read nothing. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_ACCESS_H

#include "broker/listeners/rocketmq/core/request.h"
#include "broker/service/identity/ownership.h"

// Runs `permitted`, or ends the request with the reason. That happens before the call returns if
// the access is known and no earlier check of the connection waits, so requests keep their order.
// What `access` points to lives as long as the request.
void rocketmq_request_permit(struct rocketmq_request *request, struct broker_access access,
                             rocketmq_step_fn *permitted);
// Like rocketmq_request_permit, for a topic that the client has not named. A refusal does not name
// it either.
void rocketmq_request_permit_hiding_name(struct rocketmq_request *request,
                                         struct broker_access access, rocketmq_step_fn *permitted);

// `group` is the reader's group, or empty. Writing, reading and describing the retries or dead
// letters of a group needs the right to read as that group.
struct broker_access rocketmq_topic_access(struct rocketmq_request *request,
                                           const struct broker_name *topic, struct rt_bytes group,
                                           enum broker_operation operation);
static inline struct broker_access rocketmq_group_access(const struct rocketmq_conn *conn,
                                                         struct rt_bytes group,
                                                         enum broker_operation operation) {
    struct broker_access access =
        broker_namespace_access(conn->space, BROKER_ON_GROUP, group, operation);
    access.query.client = RT_BYTES_LITERAL(BROKER_OWNED_BY_ROCKETMQ);
    return access;
}
// As rocketmq_request_permit(), after a check of the group's name.
static inline void rocketmq_group_permit(struct rocketmq_request *request, struct rt_bytes group,
                                         enum broker_operation operation,
                                         rocketmq_step_fn *permitted) {
    if (rocketmq_need_group(request, group))
        rocketmq_request_permit(request, rocketmq_group_access(request->conn, group, operation),
                                permitted);
}
// RocketMQ's cluster is the connection's namespace.
void rocketmq_cluster_authorize(struct rocketmq_request *request, enum broker_operation operation,
                                rocketmq_step_fn *permitted);

// Writes an administrative change to the audit log. `action` is mqadmin's command, `kind` is
// "topic" or "group". `failure` is NULL if the change was made.
void rocketmq_change_audit(struct rocketmq_request *request, const char *action, const char *kind,
                           struct rt_bytes name, const char *failure);

#endif
