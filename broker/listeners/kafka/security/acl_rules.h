// Kafka's ACLs, and the permissions of a namespace that they stand for. A permission is a JSON
// object of BROKER_MANAGE_LIST_GRANTS. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACL_RULES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACL_RULES_H

#include <jansson.h>

#include "runtime/arena.h"

// An ACL or a filter, with the numbers of Kafka's protocol. A null text of a filter matches all.
struct kafka_acl {
    int8_t resource_type, pattern_type, operation, permission_type;
    struct rt_bytes name, principal, host;
};

// Returns why no permission can stand for the ACL; NULL: it is accepted. Then `grants` has one more
// permission, unless the ACL's right comes with that to produce or to consume.
const char *kafka_acl_to_grant(const struct kafka_acl *acl, const char *space,
                               struct rt_arena *arena, json_t *grants);
// Whether an accepted ACL on a topic has its effect with these permissions.
bool kafka_acl_is_effective(const struct kafka_acl *acl, const struct kafka_acl *existing,
                            size_t count);
// Returns the ACLs that stand for these permissions, in the arena.
struct kafka_acl *kafka_acls_of_grants(const json_t *grants, struct rt_arena *arena, size_t *count);
bool kafka_acl_matches(const struct kafka_acl *acl, const struct kafka_acl *filter);

#endif
