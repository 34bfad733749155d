// What a role may do in a namespace: docs/protocols/pulsar-broker.md, 17.2. Pure.
#ifndef GEMINGA_BROKER_AUTH_GRANTS_H
#define GEMINGA_BROKER_AUTH_GRANTS_H

#include "broker/auth/rules/request.h"
#include "broker/names/topic.h"
#include "runtime/json/json.h"

enum broker_action {
    BROKER_LOOKUP,    // permitted if the role may produce or consume
    BROKER_PRODUCE,   // on a topic
    BROKER_CONSUME,   // on a topic, by a subscription
    BROKER_PACKAGES,  // of a namespace
    BROKER_MANAGE     // namespaces and topics: administrators of the tenant only
};

const char *broker_action_name(enum broker_action action);  // "produce"

struct broker_access_request {
    enum broker_action action;
    const struct broker_name *topic;  // NULL: the namespace as a whole
    struct rt_bytes space;            // without `topic`: "tenant/namespace", whose rules count
    // BROKER_CONSUME: the subscription; "": any. BROKER_PRODUCE: the subscription that the producer
    // wants created, for which the role also needs the permission to consume; "": none.
    struct rt_bytes subscription;
    // authorizationAllowWildcardsMatching: grants to "abc*" and "*abc" apply to all roles with this
    // prefix or suffix.
    bool uses_wildcards;
    // BROKER_CONSUME: the call changes all subscriptions, so none may be closed to the role.
    bool changes_all;
    // Without `topic`: the permission on any one topic of the namespace is enough.
    bool accepts_any_topic;
    // What rules are asked. The members above say what a grant has to give.
    struct broker_request query;
    bool asks_only_denials;  // it is permitted unless a rule denies it
};

// Cursors of the broker. To move or delete one drops messages for other roles or clusters.
bool broker_cursor_is_internal(struct rt_bytes subscription);
// Turns the lists of roles in a record into objects, in which a role is found without a walk. The
// record then serves only for broker_grants_allow.
void broker_grants_index(json_t *record);
// `tenant`, `space`: the records of /admin/policies; NULL: the record does not exist.
bool broker_grants_allow(const json_t *tenant, const json_t *space, const char *role,
                         const struct broker_access_request *request);

bool broker_grants_name_administrator(const json_t *tenant, const char *role);
// Whether the namespace's limits on subscriptions let a rule permit the request. They do not bind a
// request that names its resource, since Kafka's groups have ACLs of their own.
bool broker_grants_admit(const json_t *space, const char *role,
                         const struct broker_access_request *request);

#endif
