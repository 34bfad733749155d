// Lists, describes, creates, grows, configures and deletes topics for any listener.
//
//     self->request = (struct broker_manage_request){.action = BROKER_MANAGE_CREATE_PARTITIONED,
//                                                    .topic = rt_bytes_of("shop/orders/paid"),
//                                                    .partitions = 4,
//                                                    .done = on_created};
//     broker_manage_start(&self->request, &conn->principal);
//     ...
//     static void on_created(struct broker_manage_request *request) {
//         answer(request->result.error, request->result.why);
//         broker_manage_fini(request);
//     }
//
// What another broker owns is done through that broker's admin API. It gets this broker's
// credentials and the caller's role, and grants the rights of that role.
//
// Loop: that of the principal, which may be any.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_MANAGE_H
#define GEMINGA_BROKER_SERVICE_MANAGE_MANAGE_H

#include "broker/service/identity.h"
#include "broker/service/manage/errors.h"
#include "runtime/json/json.h"

struct broker_policy;

// Each comment names the members of the request that the action reads, and its result. The first
// four need the permission to produce or to consume, all others an administrator of the tenant.
enum broker_manage_action {
    // `tenant`, `space`, `lists_...` -> `names`. Each partition is a topic here. Non-persistent
    // topics have no record, so only the topics that this broker has loaded are listed.
    BROKER_MANAGE_LIST,
    BROKER_MANAGE_LIST_PARTITIONED,  // the same for partitioned topics
    // `topic` -> `partitions`, and in `value` the record of Pulsar's partitioned topic metadata.
    BROKER_MANAGE_DESCRIBE,
    BROKER_MANAGE_GET_PROPERTIES,  // `topic` -> `value`, an object of strings

    BROKER_MANAGE_CREATE,              // `topic`, `value` (properties or NULL), `is_local`
    BROKER_MANAGE_CREATE_PARTITIONED,  // the same and `partitions`
    // `topic`: creates it in this cluster with the partitions that it has in another cluster of its
    // namespace, and turns `action` into that creation. BROKER_MANAGE_NOT_FOUND: no cluster has it.
    // An error with `peer_status`: a cluster does not tell.
    BROKER_MANAGE_CREATE_AS_ELSEWHERE,
    BROKER_MANAGE_CREATE_MISSING,  // `topic`: creates those of its partitions that are missing
    // `topic`, `partitions` (the new number), `is_local`. New partitions get the subscriptions of
    // the first one. The same number completes a growth that was interrupted.
    BROKER_MANAGE_GROW,

    // `topic`, `is_forced`, `is_global`. Also deletes its schema, its policies in this cluster and
    // its grants. If `value` is a deletion (broker/records/topic_identity.h), a partitioned topic
    // that it does not cover is refused with BROKER_MANAGE_EXISTS.
    BROKER_MANAGE_DELETE,
    BROKER_MANAGE_DELETE_PLAIN,  // the same, but refuses a partitioned topic
    // Like BROKER_MANAGE_DELETE, but refuses a topic that is not partitioned. With `is_local`,
    // another cluster is deleting the record that was made at the time `key`. If this cluster
    // shares that record, it deletes only its partitions.
    BROKER_MANAGE_DELETE_PARTITIONED,
    BROKER_MANAGE_DELETE_RECORDS,  // `topic`: deletes only its schema, policies and grants

    BROKER_MANAGE_SET_PROPERTIES,   // `topic`, `value`; keeps the properties that it does not name
    BROKER_MANAGE_REMOVE_PROPERTY,  // `topic`, `key`

    // `topic`, `policy`, `subscription`, `is_global`, `is_applied` -> `value`; NULL: it is not set.
    BROKER_MANAGE_GET_POLICY,
    BROKER_MANAGE_SET_POLICY,     // `topic`, `policy`, `subscription`, `quota_kind`, `is_global`,
                                  // `value`
    BROKER_MANAGE_REMOVE_POLICY,  // the same without `value`; the policy "policies" removes all
    // `topic`, `is_global` -> `value`: all its policies as they are stored; NULL: none. The owner
    // is not asked, so a change of the last moment may be missing.
    BROKER_MANAGE_READ_POLICIES,

    // `tenant`, `space`, `namespace_policy`, `value` -> `value`, completed. Stores nothing.
    BROKER_MANAGE_CHECK_NAMESPACE_POLICY,
    // Like the previous action, for all policies in `value`, the record of a new namespace.
    BROKER_MANAGE_CHECK_NAMESPACE,

    // `tenant`, `space` -> `value`: an array of the permissions. Each has "role", and either
    // "subscription" or "action" with an optional "topic", a full name within the namespace.
    BROKER_MANAGE_LIST_GRANTS,
    BROKER_MANAGE_REVOKE,  // the same, after removing the permissions in `value`

    // `value` (an array of edits), `is_dry_run` -> `value`: their results. See table_edits.h.
    BROKER_MANAGE_EDIT_USERS,
    BROKER_MANAGE_EDIT_RULES,   // the same in `tenant`, `space`
    BROKER_MANAGE_EDIT_QUOTAS,  // the same

    // -> `value`: an array of all "tenant/namespace". It needs a superuser or `is_permitted`.
    BROKER_MANAGE_LIST_NAMESPACES,
    BROKER_MANAGE_CREATE_NAMESPACE,  // `tenant`, `space`; a superuser gets a missing tenant, too
    BROKER_MANAGE_DELETE_NAMESPACE,  // the same; BROKER_MANAGE_IN_USE: it has topics
    // `tenant`, `space`, `value` (an object of strings; null removes a property). Other properties
    // stay.
    BROKER_MANAGE_SET_NAMESPACE_PROPERTIES,
    // `tenant`, `space`, `value` (an object whose keys are decimal ids of queues). Changes nothing.
    // Fails with BROKER_MANAGE_IN_USE if a user's topic would outlast the deletion of these queues.
    BROKER_MANAGE_CHECK_QUEUE_TOPICS,

    BROKER_MANAGE_ACTIONS
};

// Everything in it lives until broker_manage_fini.
struct broker_manage_result {
    enum broker_manage_error error;
    const char *why;  // the reason of an error, for people
    int peer_status;  // the status with which another broker has refused; 0: none has

    const char *const *names;  // full names, sorted
    size_t name_count;
    uint32_t partitions;  // 0: the topic is not partitioned
    json_t *value;

    // With BROKER_MANAGE_ELSEWHERE, the HTTP addresses of the broker to ask next; "" for none.
    const char *web_url, *web_url_tls;
    bool is_authoritative;  // for the request to that broker
};

// Owned by the caller, which does not touch it between the start and `done`. Texts are copied at
// the start.
struct broker_manage_request {
    enum broker_manage_action action;
    struct rt_bytes topic;       // a full or a short name
    const char *tenant, *space;  // `space` is the name of a namespace within the tenant
    json_t *value;               // the request takes over this reference
    int64_t partitions;
    const char *key;           // of a property; for a creation with `is_local`, the original's id
    const char *policy;        // as in the path of the admin API: "retention", "messageTTL"
    const char *subscription;  // for the policy "dispatchRate" of one subscription; else NULL
    const char *quota_kind;    // for "backlogQuota": "message_age"; NULL: "destination_storage"
    const struct broker_policy *namespace_policy;
    bool lists_non_persistent, lists_system;
    bool is_local;    // the other clusters of a replicated topic are not asked to do the same
    bool is_forced;   // deletes the topic although it has clients or is replicated
    bool is_global;   // the policy, or the deletion, is that for all clusters
    bool is_applied;  // without a policy of the topic, gets that of the namespace or the broker
    bool is_dry_run;  // gives the results, and changes nothing
    bool only_if_empty;  // a deletion that is not forced refuses a topic with messages
    void (*done)(struct broker_manage_request *request);  // called once, in a later turn

    // The caller has already authorized the request by its own protocol's rules. No permission is
    // checked, and requests to other brokers carry this broker's rights instead of the caller's.
    bool is_vouched;

    // For the admin API over HTTP.
    bool is_permitted;      // the caller has checked the action's permission, and limits requests
    bool redirects;         // ends with BROKER_MANAGE_ELSEWHERE instead of asking the owner
    bool is_authoritative;  // the client was redirected here: a free bundle is taken
    // The client's headers Authorization and X-Original-Principal. Other brokers get them if this
    // broker has no credentials of its own. NULL: they get the principal's token or password.
    const char *authorization, *original_principal;

    struct broker_manage_result result;
    struct rt_arena arena;  // private
};

// A role that is no superuser may have BROKER_MANAGE_ROLE_REQUESTS_MAX requests under way at a
// broker, and all such roles together BROKER_MANAGE_REQUESTS_MAX.
enum { BROKER_MANAGE_ROLE_REQUESTS_MAX = 256, BROKER_MANAGE_REQUESTS_MAX = 1024 };

// A request cannot be cancelled, but each of its steps has a time limit. The principal's roles are
// copied, so it may end before the request does.
void broker_manage_start(struct broker_manage_request *request,
                         const struct broker_principal *principal);
// Releases the request and its result, after `done` or without a start.
void broker_manage_fini(struct broker_manage_request *request);

// Makes the checks with which each request begins: those of the names of topic, policy and quota.
// They need no metadata. Returns false with the error in the result.
bool broker_manage_check_names(struct broker_manage_request *request);

#endif
