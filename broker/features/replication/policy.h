// What the policies of a namespace and of a topic say about replication, and what a single entry
// says. Pure.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POLICY_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POLICY_H

#include "broker/types/topic_settings.h"
#include "runtime/json/json.h"

struct replication_policy {
    json_t *clusters;  // names, usually with the local cluster; NULL: none. The caller frees it.
    struct broker_rate_limit rate;
};

// Reads the records of the namespace and of the topic (TopicPolicies); either may be empty. The
// topic's cluster list replaces the namespace's. If the deciding record is damaged, there is no
// list. `local` is the name of the local cluster, under which the namespace stores its rates.
void replication_policy_read(struct rt_bytes space, struct rt_bytes topic, const char *local,
                             struct replication_policy *policy);
// Returns whether the cluster list may be followed. Otherwise replicators and their cursors stay as
// they are, because deleting a cursor loses what the other cluster has not got yet. An unknown list
// is not an empty one, and a list without the local cluster says nothing about what to send.
bool replication_policy_is_known(const struct replication_policy *policy, const char *local);
bool replication_policy_has(const struct replication_policy *policy, const char *cluster);

// Whether the record of a tenant (TenantInfo) has the cluster among its allowed ones. A damaged
// record allows none.
bool replication_tenant_allows(struct rt_bytes tenant, const char *cluster);

// Whether an entry with this metadata is to be sent to the remote cluster. An entry that came from
// another cluster is not: each cluster sends only what was published in it, so there are no loops.
// `schema_version`: that of the entry, or empty.
bool replication_entry_is_for(struct rt_bytes metadata, const char *remote,
                              struct rt_bytes *schema_version);

// Returns whether the entry came from `cluster`.
bool replication_entry_is_from(struct rt_bytes metadata, const char *cluster);
// Returns the cluster that the entry came from; empty: it was published here.
struct rt_bytes replication_entry_origin(struct rt_bytes metadata);

#endif
