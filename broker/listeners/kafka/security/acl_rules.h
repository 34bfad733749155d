// ACLs as Kafka's protocol has them, and the rules and grants that they stand for. A grant is a
// JSON object of BROKER_MANAGE_LIST_GRANTS. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACL_RULES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACL_RULES_H

#include "broker/service/identity.h"

enum { KAFKA_ACL_DENY = 2, KAFKA_ACL_ALLOW = 3 };  // permission types
enum { KAFKA_ACL_ANY = 1 };                        // in each number of a filter

// An ACL or a filter, with the numbers of Kafka's protocol. A null text of a filter matches all.
struct kafka_acl {
    int8_t resource_type, pattern_type, operation, permission_type;
    struct rt_bytes name, principal, host;
};

// These two conversions borrow the strings of their input. The first fails with RT_EINVAL if the
// ACL cannot be stored.
rt_err kafka_acl_to_rule(const struct kafka_acl *acl, struct broker_rule *rule, struct rt_why *why);
struct kafka_acl kafka_acl_of_rule(struct rt_bytes principal, const struct broker_acl *rule);
// Returns an edit of BROKER_MANAGE_EDIT_RULES. `verb` is "add" or "remove".
json_t *kafka_acl_edit(const char *verb, struct rt_bytes principal, const struct broker_rule *rule);
// Returns false for a grant that means nothing to Kafka's clients. The ACL borrows from the grant
// and the arena.
bool kafka_acl_of_grant(const json_t *grant, struct rt_arena *arena, struct kafka_acl *acl);

bool kafka_acl_matches(const struct kafka_acl *acl, const struct kafka_acl *filter);
// A sort order in which the ACLs of one resource are adjacent.
int kafka_acls_compare(const struct kafka_acl *a, const struct kafka_acl *b);

#endif
