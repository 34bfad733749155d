// The clusters that each tenant may use. Replicators send to no other cluster, whatever the
// namespace or topic policies say. A tenant's record is read when its first replicator needs it,
// and again when it changes.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_TENANT_CLUSTERS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_TENANT_CLUSTERS_H

#include "broker/topic/topic.h"

struct replication_tenant;

struct replication_tenants {
    struct broker_topics *topics;
    // Called when a record was read for the first time, or has changed.
    void (*changed)(struct replication_tenants *self, const struct replication_tenant *tenant);
    struct replication_tenant *items;  // private: uthash by name
};

// The result is valid until replication_tenants_close.
const struct replication_tenant *replication_tenant_get(struct replication_tenants *self,
                                                        struct rt_bytes name);
// Returns why nothing may be sent to the cluster, or NULL.
const char *replication_tenant_refusal_reason(const struct replication_tenant *tenant,
                                              const char *cluster);
void replication_tenants_close(struct replication_tenants *self);

#endif
