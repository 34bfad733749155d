// Which brokers may have which bundles: isolation policies (isolation.h), and anti-affinity groups,
// whose namespaces are kept on different brokers, and in different failure domains if these are
// enabled (docs/protocols/pulsar-load-balancing.md, 6 and 7). Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_RULES_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_RULES_H

#include "broker/cluster/placement/cluster.h"
#include "broker/cluster/placement/isolation.h"

struct broker_load_rules {
    // Whether a broker may have a bundle, before policies are considered. NULL: all may.
    bool (*permits)(const struct broker_load_rules *rules, const struct broker_load_bundle *bundle,
                    const struct broker_load_member *member);
    // Whether a broker can serve all topics of the bundle. If not, it gets the bundle only if no
    // other broker may. NULL: all can.
    bool (*suits)(const struct broker_load_rules *rules, const struct broker_load_bundle *bundle,
                  const struct broker_load_member *member);
    struct broker_isolation *isolation;  // NULL: no policies
    json_t *domains;                     // maps ids of brokers to failure domains; NULL: disabled
    unsigned version;                    // of `isolation`
};

// Replaces the isolation policies and takes ownership of the new ones. Promises of bundles to
// brokers that may not have them any more are forgotten.
void broker_load_rules_set_isolation(struct broker_load_rules *rules,
                                     struct broker_load_cluster *cluster,
                                     struct broker_isolation *isolation);
void broker_load_rules_fini(struct broker_load_rules *rules);

bool broker_load_permits(const struct broker_load_rules *rules,
                         const struct broker_load_cluster *cluster,
                         const struct broker_load_bundle *bundle,
                         struct broker_load_member *member);

static inline bool broker_load_suits(const struct broker_load_rules *rules,
                                     const struct broker_load_bundle *bundle,
                                     const struct broker_load_member *member) {
    return !rules->suits || rules->suits(rules, bundle, member);
}

// Sets `apart` of each broker: how many namespaces of the bundle's anti-affinity group it has
// without this bundle. All are 0 if the namespace is in no group.
void broker_load_anti_affinity_count(const struct broker_load_rules *rules,
                                     const struct broker_load_cluster *cluster,
                                     const struct broker_load_bundle *bundle);
// Returns a negative number if the bundle is better kept apart from its group at `a` than at `b`.
int broker_load_anti_affinity_compare(const struct broker_load_member *a,
                                      const struct broker_load_member *b);

#endif
