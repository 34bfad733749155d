// The operations of routes in the terms of Pulsar's authorization (TopicOperation,
// NamespaceOperation, ...), and the permission that each of them needs, as
// PulsarAuthorizationProvider decides it.
#ifndef GEMINGA_BROKER_HTTP_CALL_OPERATIONS_H
#define GEMINGA_BROKER_HTTP_CALL_OPERATIONS_H

#include "broker/auth/grants.h"

enum admin_need {
    ADMIN_SUPERUSER,
    ADMIN_MONITOR,    // a superuser, or a role in metricsRoles
    ADMIN_KNOWN,      // any authenticated client
    ADMIN_ANYBODY,    // any client, also while no broker is attached; call->site is NULL then
    ADMIN_OF_TENANT,  // an administrator of :tenant in the path

    ADMIN_LIST_NAMESPACES,
    ADMIN_CREATE_NAMESPACE,
    ADMIN_DELETE_NAMESPACE,

    ADMIN_GET_TOPICS,
    ADMIN_GET_BUNDLE,
    ADMIN_CLEAR_BACKLOG,
    ADMIN_UNSUBSCRIBE_NAMESPACE,
    ADMIN_CREATE_TOPIC,
    ADMIN_DELETE_TOPIC,
    ADMIN_GET_PERMISSION,
    ADMIN_GRANT_PERMISSION,
    ADMIN_REVOKE_PERMISSION,
    ADMIN_NAMESPACE_POLICY,
    ADMIN_PACKAGES,

    ADMIN_LOOKUP,
    ADMIN_GET_STATS,
    ADMIN_GET_METADATA,
    ADMIN_PRODUCE,
    ADMIN_CONSUME,
    ADMIN_SUBSCRIBE,
    ADMIN_UNSUBSCRIBE,
    ADMIN_GET_SUBSCRIPTIONS,
    ADMIN_SKIP,
    ADMIN_EXPIRE_MESSAGES,
    ADMIN_PEEK_MESSAGES,
    ADMIN_RESET_CURSOR,
    ADMIN_GET_BACKLOG_SIZE,
    ADMIN_GET_REPLICATED_SUBSCRIPTION,
    ADMIN_SET_REPLICATED_SUBSCRIPTION,
    ADMIN_TERMINATE,
    ADMIN_COMPACT,
    ADMIN_UNLOAD,
    ADMIN_TRIM_TOPIC,
    ADMIN_OFFLOAD,
    ADMIN_UPDATE_METADATA,
    ADMIN_DELETE_METADATA,
    ADMIN_TOPIC_POLICY,
    ADMIN_WEBSOCKET_PRODUCE,
    ADMIN_WEBSOCKET_CONSUME,
    ADMIN_OPERATIONS
};

// The subject of an operation decides the status and the text of a refusal.
enum admin_subject {
    ADMIN_ABOUT_CLUSTER,
    ADMIN_ABOUT_TENANT,
    ADMIN_ABOUT_NAMESPACE,
    ADMIN_ABOUT_NAMESPACE_POLICY,
    ADMIN_ABOUT_PACKAGES,
    ADMIN_ABOUT_TOPIC,
    ADMIN_ABOUT_TOPIC_POLICY,
    ADMIN_ABOUT_WEBSOCKET
};

struct admin_operation {
    const char *name;  // Pulsar's name; NULL: it has none
    enum admin_subject subject;
    enum broker_action action;  // required permission; superusers need none
};
const struct admin_operation *admin_operation(enum admin_need need);

#endif
