// Decides what a client may do. The order of checks is in docs/security.md, "How rules combine".
//
// Loop: any; it reads that loop's copy of users and rules.
#ifndef GEMINGA_BROKER_AUTH_DECISION_H
#define GEMINGA_BROKER_AUTH_DECISION_H

#include "broker/auth/rules/ruling.h"

struct broker_config;
struct broker_rule_index;
struct broker_tables;

// The data on which a broker bases its authorization decisions.
struct broker_authority {
    const struct broker_config *config;
    const struct broker_tables *tables;
    struct broker_rule_index *index;
};

// A client and its request. All of it is borrowed.
struct broker_asking {
    const char *roles[2];  // both need the permission; NULL: none. The second is a proxy's.
    struct broker_role_lists lists;  // of each list that is given, one role needs it instead
    const json_t *tenant, *space;    // the records of /admin/policies; NULL: there is none
    const struct broker_access_request *access_request;
};

enum broker_ground {
    BROKER_BY_NOTHING,  // no rule and no grant permits it, or no rule denies it
    BROKER_BY_SUPERUSER,
    BROKER_BY_PROTECTION,  // of system topics
    BROKER_BY_RULE,
    BROKER_BY_OMISSION,  // BROKER_RULES_OMIT
    BROKER_BY_CLAIM,     // another role has the group or id: by an ACL, or else as its owner
    BROKER_BY_ADMINISTRATOR,
    BROKER_BY_GRANT
};

// Borrows from the broker_asking, and from rules that are valid in this turn of the loop.
struct broker_decision {
    rt_err err;  // RT_EACCESS: it is refused. Other errors: the rules are not known.
    enum broker_ground ground;
    struct rt_bytes role;  // the role that it is about
    struct broker_ruling ruling;
};

struct broker_decision broker_decide(const struct broker_authority *by,
                                     const struct broker_asking *asking);
// The step of broker_decide that needs no metadata records. A superuser gets BROKER_RULES_ALLOW.
struct broker_ruling broker_decide_by_rules(const struct broker_authority *by,
                                            const struct broker_asking *asking);
// Returns whether a rule denies the action on `topic`, a full name. `client.access_request` need
// not be set.
bool broker_topic_is_denied(const struct broker_authority *by, struct broker_asking client,
                            enum broker_action action, struct rt_bytes topic);
// Appends the reason for the decision as one human-readable line.
void broker_decision_print(const struct broker_authority *by, const struct broker_asking *asking,
                           const struct broker_decision *decision, struct rt_buf *out);

// Finds a superuser among `role` and the roles in `list`. Checks the configuration and, with
// `counts_users`, the cluster's table of users. Fails with RT_ENOTFOUND if there is none, and with
// other errors if the users are not known.
rt_err broker_superuser_find(const struct broker_authority *by, const char *role, const char *list,
                             bool counts_users, struct rt_bytes *found);
// Finds a role's rules in the namespace `space`. After an error they are unknown.
rt_err broker_subject_find(const struct broker_authority *by, struct rt_bytes space,
                           struct rt_bytes role, struct broker_subject *subject);
// Checks whether the request reads a topic that holds dead letters from a topic denied to the role
// (origins.h). Only the host of `client` is used. The verdict is BROKER_RULES_SILENT, _DENY or
// _UNKNOWN.
struct broker_ruling broker_origins_ruling(const struct broker_authority *by, struct rt_bytes role,
                                           const struct broker_subject *client,
                                           const struct broker_access_request *access_request);
// Returns whether the request reads a topic while an ACL of any namespace may deny the client some
// topic. If so, the caller must check that the requested topic is not a shadow of a denied one.
bool broker_may_be_denied(const struct broker_authority *by, const struct broker_asking *asking);

#endif
