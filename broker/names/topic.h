// Names of topics and subscriptions: docs/protocols/pulsar-broker.md, 1.1. Pure.
#ifndef GEMINGA_BROKER_NAMES_TOPIC_H
#define GEMINGA_BROKER_NAMES_TOPIC_H

#include "runtime/bytes.h"
#include "runtime/err.h"

enum { BROKER_NAME_MAX = 4096 };

// A full name and its parts, which borrow from it: persistent://tenant/namespace/local. Names of
// Pulsar's first version have a cluster, too: persistent://tenant/cluster/namespace/local. Their
// `space` is "cluster/namespace", which is also their path in the metadata, so no other code needs
// to distinguish them.
struct broker_name {
    struct rt_bytes full, tenant, space, local;
    int32_t partition;  // -1: the topic is not a partition
    bool is_persistent;
};

// Appends the full name of a topic. `given` may be a short name: "local" or
// "tenant/namespace/local".
void broker_name_complete(struct rt_bytes given, struct rt_buf *full);
// Splits a full name into its parts. Fails with RT_EINVAL if it is not a valid topic name.
rt_err broker_name_parse(struct rt_bytes full, struct broker_name *name);

// Returns "tenant/namespace" of a parsed name.
static inline struct rt_bytes broker_name_namespace(const struct broker_name *name) {
    return RT_BYTES(name->tenant.data, name->tenant.size + 1 + name->space.size);
}

// These split a v1 namespace, "cluster/namespace". For other namespaces the cluster is "".
struct rt_bytes broker_namespace_local(struct rt_bytes space);
struct rt_bytes broker_namespace_cluster(struct rt_bytes space);
// Whether a namespace exists without a record. As in Pulsar, this is true for namespaces with a
// cluster in their name, unless the cluster is "global".
bool broker_namespace_needs_no_record(struct rt_bytes space);

// Whether only brokers use the topic, by the list in Pulsar's SystemTopicNames. Other names that
// begin with "__" are ordinary topics.
bool broker_name_is_system(const struct broker_name *topic);
// Like broker_name_is_system, for the persistent topic `local` of a namespace.
bool broker_local_name_is_system(const char *tenant, const char *space, struct rt_bytes local);

// Topics through which brokers with Pulsar's extensible load manager talk to each other: changes of
// the ownership of bundles, the load of brokers, and their busiest bundles. The leader of the
// brokers serves them, whichever broker has their bundle.
#define BROKER_LEADER_SPACE "pulsar/system"
#define BROKER_CHANGES_TOPIC "persistent://pulsar/system/loadbalancer-service-unit-state"
#define BROKER_LOADS_TOPIC "non-persistent://pulsar/system/loadbalancer-broker-load-data"
#define BROKER_BUSIEST_TOPIC "non-persistent://pulsar/system/loadbalancer-top-bundles-load-data"
enum { BROKER_LEADER_TOPICS = 3 };
extern const char *const broker_leader_topics[BROKER_LEADER_TOPICS];
bool broker_name_is_leader_topic(const struct broker_name *topic);
// Logs and assignments that transactions create themselves.
bool broker_name_is_of_transactions(const struct broker_name *topic);

// The property of a shadow topic, or of its partitioned topic, that names its source.
#define BROKER_SHADOW_SOURCE "PULSAR.SHADOW_SOURCE"

// Whether this is a valid name of a producer or consumer: UTF-8 without NUL, at most
// BROKER_NAME_MAX bytes.
bool broker_label_is_valid(struct rt_bytes label);
// Subscription names are also parts of paths in the metadata, so "." and ".." are refused, too.
bool broker_subscription_is_valid(struct rt_bytes name);

// Encode and decode names as in paths and URLs, like Java's URLEncoder.
void broker_name_encode(struct rt_bytes text, struct rt_buf *out);
rt_err broker_name_decode(struct rt_bytes text, struct rt_buf *out);
// Appends the name of the topic's managed ledger: tenant/namespace/persistent/encoded.
void broker_name_to_managed_ledger(const struct broker_name *name, struct rt_buf *out);
// The reverse: appends a full name, which is not checked. On RT_EINVAL nothing was appended.
rt_err broker_name_from_managed_ledger(struct rt_bytes managed, struct rt_buf *full);

// Returns the local name without the suffix -partition-N, if it has one.
struct rt_bytes broker_name_base_local(const struct broker_name *name);

#endif
