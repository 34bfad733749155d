// Indexes what a lookup by a client's role cannot find: the principals to which an ACL assigns a
// group, and those with a Deny in any namespace. Each index is built on first use, and then updated
// when a principal's rules change. Private to broker/auth.
//
// Loop: each has its own index.
#ifndef GEMINGA_BROKER_AUTH_RULE_INDEX_H
#define GEMINGA_BROKER_AUTH_RULE_INDEX_H

#include "broker/auth/rules/ruling.h"
#include "broker/auth/tables/tables.h"
#include "runtime/log.h"

struct broker_rule_index {  // zeroed except for `tables`
    struct broker_tables *tables;
    struct rt_log_limit log_limit;     // of this loop's refusals
    struct broker_tables_watch watch;  // private from here
    // These sets may also hold principals whose rules are gone. Each is NULL until it is built.
    json_t *deniers;   // a tenant's name stands for "User:*" and "User:ANONYMOUS" in its namespaces
    json_t *damaged;   // the namespaces that `deniers` does not cover
    json_t *claimers;  // for each namespace that was asked for, sets by the hash of a claimed name
    size_t change_count;
    bool is_watching;
};
void broker_rule_index_fini(struct broker_rule_index *index);  // before the tables end

// Finds the ACL that gives the group or transactional id in `query` to any principal. The
// verdict is BROKER_RULES_ALLOW, _SILENT or _UNKNOWN.
struct broker_ruling broker_rule_index_find_claim(struct broker_rule_index *index,
                                                  struct rt_bytes space,
                                                  const struct broker_request *query);
// Returns whether an ACL may deny a topic to `name`: a principal, or a tenant, which stands for
// "User:*" and "User:ANONYMOUS" in its namespaces.
bool broker_rule_index_may_deny(struct broker_rule_index *index, struct rt_bytes name);
// Returns the set `deniers`, which is valid in this turn, or NULL if rules of this namespace are
// damaged.
json_t *broker_rule_index_deniers(struct broker_rule_index *index, struct rt_bytes space);

#endif
