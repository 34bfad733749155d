// A cache of the accesses that a connection has been permitted, for protocols that name their topic
// in each request. An access stays cached until it is revoked, or evicted by newer ones.
//
// Loop: that of the principal.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_KNOWN_ACCESSES_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_KNOWN_ACCESSES_H

#include "broker/service/identity.h"

struct broker_known_accesses {   // private; zeroed at first
    struct known_access *items;  // uthash, the oldest first
    struct rt_charge charge;
    struct rt_buf key;
};

bool broker_access_is_known(struct broker_known_accesses *all, const struct broker_access *access);
// Called after a check has permitted the access. An access to a whole tenant is not remembered.
void broker_access_remember(struct broker_known_accesses *all, struct broker_principal *principal,
                            const struct broker_access *access);
void broker_known_accesses_fini(struct broker_known_accesses *all);  // before that of the principal

// REQUESTS of these protocols. Each access names an operation for the ACLs, and a grant that also
// permits it.

// The grant is `consume` for Read and for a group, `produce` for Write and for a transactional id,
// and either for describing. The other operations are for administrators of the tenant.
enum broker_action broker_action_of(enum broker_resource resource, enum broker_operation operation);
struct broker_access broker_topic_access(const struct broker_name *topic,
                                         enum broker_operation operation);
// For a topic of a group. The grant is `consume`, with the group as the name of the subscription.
struct broker_access broker_consumed_topic_access(const struct broker_name *topic,
                                                  struct rt_bytes group,
                                                  enum broker_operation operation);
// For a group, a transactional id or the cluster. A grant on any topic of `space` is enough.
struct broker_access broker_namespace_access(const char *space, enum broker_resource resource,
                                             struct rt_bytes name, enum broker_operation operation);

#endif
