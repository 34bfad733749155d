#include "broker/cluster/placement/rules.h"

#include <string.h>

// ISOLATION

static const struct broker_isolation_policy *policy_of(const struct broker_load_rules *rules,
                                                       struct broker_load_space *space) {
    if (space->policy_version != rules->version) {
        space->policy = broker_isolation_find(rules->isolation, rt_bytes_of(space->name));
        space->policy_version = rules->version;
    }
    return space->policy;
}

static bool is_reserved_by_isolation(const struct broker_load_rules *rules,
                                     struct broker_load_member *member) {
    if (member->reserved_version != rules->version) {
        member->is_reserved = broker_isolation_is_primary(rules->isolation, member->id);
        member->reserved_version = rules->version;
    }
    return member->is_reserved;
}

static bool is_available(const struct broker_load_rules *rules,
                         const struct broker_load_bundle *bundle,
                         const struct broker_load_member *member) {
    return !rules->permits || rules->permits(rules, bundle, member);
}

static unsigned primaries_count(const struct broker_load_rules *rules,
                                const struct broker_load_cluster *cluster,
                                const struct broker_load_bundle *bundle,
                                const struct broker_isolation_policy *policy) {
    unsigned count = 0;
    for (const struct broker_load_member *member = cluster->members; member;
         member = member->hh.next)
        count += is_available(rules, bundle, member) &&
                 broker_isolation_role(policy, member->id) == BROKER_ISOLATION_PRIMARY;
    return count;
}

bool broker_load_permits(const struct broker_load_rules *rules,
                         const struct broker_load_cluster *cluster,
                         const struct broker_load_bundle *bundle,
                         struct broker_load_member *member) {
    if (!is_available(rules, bundle, member)) return false;
    if (!rules->isolation) return true;
    const struct broker_isolation_policy *policy = policy_of(rules, bundle->space);
    if (!policy) return !is_reserved_by_isolation(rules, member);
    enum broker_isolation_role role = broker_isolation_role(policy, member->id);
    if (role != BROKER_ISOLATION_SECONDARY) return role == BROKER_ISOLATION_PRIMARY;
    return broker_isolation_needs_failover(policy, primaries_count(rules, cluster, bundle, policy));
}

void broker_load_rules_set_isolation(struct broker_load_rules *rules,
                                     struct broker_load_cluster *cluster,
                                     struct broker_isolation *isolation) {
    broker_isolation_free(rules->isolation);
    rules->isolation = isolation;
    rules->version++;
    for (struct broker_load_bundle *bundle = cluster->bundles; bundle; bundle = bundle->hh.next) {
        if (bundle->is_promised && !broker_load_permits(rules, cluster, bundle, bundle->at))
            bundle->is_promised = false;
    }
}

void broker_load_rules_fini(struct broker_load_rules *rules) {
    broker_isolation_free(rules->isolation);
    json_decref(rules->domains);
}

// ANTI-AFFINITY

// All brokers without a failure domain share one domain.
static const char *domain_of(const struct broker_load_rules *rules,
                             const struct broker_load_member *member) {
    return rt_json_text_of(rules->domains, member->id);
}

static void domains_count(const struct broker_load_rules *rules,
                          const struct broker_load_cluster *cluster,
                          const struct broker_load_bundle *bundle) {
    struct broker_load_member *member = cluster->members, *other;
    for (; member; member = member->hh.next) {
        for (other = cluster->members; other; other = other->hh.next) {
            if (strcmp(domain_of(rules, member), domain_of(rules, other)) == 0 &&
                broker_load_permits(rules, cluster, bundle, other))
                member->apart.domain += other->apart.own;
        }
    }
}

void broker_load_anti_affinity_count(const struct broker_load_rules *rules,
                                     const struct broker_load_cluster *cluster,
                                     const struct broker_load_bundle *bundle) {
    const char *group = bundle->space->group;
    struct broker_load_member *member = cluster->members;
    for (; member; member = member->hh.next) member->apart = (struct broker_load_apart){0};
    for (const struct broker_load_space *space = cluster->spaces; group && space;
         space = space->hh.next) {
        if (!space->group || strcasecmp(space->group, group) != 0) continue;
        rt_list_each (node, &space->bundles) {
            const struct broker_load_bundle *other =
                rt_container_of(node, struct broker_load_bundle, sibling);
            if (!other->at || other == bundle || other->at->apart.counted == space) continue;
            other->at->apart.counted = space;
            other->at->apart.own++;
        }
    }
    if (group && rules->domains) domains_count(rules, cluster, bundle);
}

int broker_load_anti_affinity_compare(const struct broker_load_member *a,
                                      const struct broker_load_member *b) {
    if (a->apart.domain != b->apart.domain) return a->apart.domain < b->apart.domain ? -1 : 1;
    return (a->apart.own > b->apart.own) - (a->apart.own < b->apart.own);
}
