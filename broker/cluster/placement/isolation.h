// Namespace isolation policies: which brokers may serve which namespaces. Pulsar's record and
// rules, docs/protocols/pulsar-load-balancing.md, 6.
//
// A namespace with a policy is served by the policy's primary brokers, and by its secondary brokers
// as well while fewer than `min_limit` primary brokers are there. All other namespaces are served
// by brokers that are not primary in any policy.
//
// Loop: one, since patterns belong to a loop.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_ISOLATION_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_ISOLATION_H

#include "runtime/bytes.h"
#include "runtime/json/json.h"

struct broker_isolation;
struct broker_isolation_policy;

enum broker_isolation_role {
    BROKER_ISOLATION_NONE,
    BROKER_ISOLATION_PRIMARY,
    BROKER_ISOLATION_SECONDARY
};

// Reads the record that maps names to policies. Parts without a meaning are skipped with a warning.
// Returns NULL if there is no policy.
struct broker_isolation *broker_isolation_open(const json_t *record);
void broker_isolation_free(struct broker_isolation *isolation);  // accepts NULL

// Returns the first policy for the namespace "tenant/namespace". NULL: none.
const struct broker_isolation_policy *broker_isolation_find(
    const struct broker_isolation *isolation, struct rt_bytes space);
// `id` is host:port. Patterns of policies are for the host.
enum broker_isolation_role broker_isolation_role(const struct broker_isolation_policy *policy,
                                                 const char *id);
bool broker_isolation_is_primary(const struct broker_isolation *isolation, const char *id);
// Whether secondary brokers serve the namespaces, too.
bool broker_isolation_needs_failover(const struct broker_isolation_policy *policy,
                                     unsigned primaries);

// These take a single pattern, and are for infrequent use. An invalid pattern matches nothing;
// `why` says what is wrong.
bool broker_isolation_is_pattern(const char *pattern, struct rt_why *why);
bool broker_isolation_matches(const char *pattern, struct rt_bytes name);

#endif
