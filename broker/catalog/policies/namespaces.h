// Policies of the namespaces whose topics are loaded. They are read on first use, and again when
// the namespace's record or local policies change; then `changed` is called.
//
// Loop: the broker's.
#ifndef GEMINGA_BROKER_CATALOG_POLICIES_NAMESPACES_H
#define GEMINGA_BROKER_CATALOG_POLICIES_NAMESPACES_H

#include "bookie/client/access.h"
#include "broker/catalog/policies/policies.h"
#include "broker/records/namespace_sharing.h"
#include "runtime/hash.h"

// Why clients are refused if broker_namespace_is_of_other_clusters.
#define BROKER_NAMESPACE_ELSEWHERE "Namespace missing local cluster name in clusters list"

struct broker_name;
struct broker_namespaces;

struct broker_namespace {
    const char *name;  // "tenant/namespace"
    struct broker_settings settings;
    struct broker_creation creation;
    bool is_deleted;    // being deleted: topics are loaded only for that, and none is created
    bool is_elsewhere;  // see broker_namespace_is_of_other_clusters
    struct broker_sharing sharing;

    struct broker_namespaces *namespaces;  // private from here
    UT_hash_handle hh;
    struct rt_list waiting;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct rt_buf record;         // the record as it was read last
    json_t *properties;           // of that record; NULL: none
    json_t *fresh;                // the record while the local policies are read; NULL: it is empty
    const char *isolation;        // see broker_namespace_isolation
    struct rt_task answer;
    struct rt_timer retry;  // after a known record could not be read again
    bool is_reading, reads_again, is_answering;
    bool is_known;  // the record has not changed since it was read
    char text[];
};

// Embedded in its owner, which adds `link` to `watches`.
struct broker_namespace_watch {
    // The policies of a namespace have changed.
    // The callback must not add or remove a watch.
    void (*changed)(struct broker_namespace_watch *watch, const struct broker_namespace *namespace);
    struct rt_list link;
};

struct broker_namespaces {
    struct rt_loop *loop;
    struct ledger_access *access;
    const char *cluster;
    bool are_shared;  // the records are in a store of several clusters
    // Defaults for what a namespace does not set. Call broker_namespaces_recompute_settings after
    // changing them.
    struct broker_settings settings;
    struct broker_creation creation;
    // Called when the policies of a namespace have changed. Set by the caller.
    void (*changed)(struct broker_namespaces *namespaces, const struct broker_namespace *namespace);
    struct rt_list watches;          // struct broker_namespace_watch
    struct broker_namespace *items;  // private from here
    json_t *isolations;              // each text that a namespace has had, since logs borrow them
    unsigned reading;
    struct rt_task *closed;
};

void broker_namespaces_init(struct broker_namespaces *namespaces, struct rt_loop *loop,
                            struct ledger_access *access);
void broker_namespaces_recompute_settings(struct broker_namespaces *namespaces);
// Returns the namespace's record as it was read last, without `auth_policies`, or an empty one if
// it is not known. It serves policies that have no setting, and is valid during this turn. `full`
// is "tenant/namespace".
struct rt_bytes broker_namespace_record(const struct broker_namespaces *namespaces,
                                        struct rt_bytes full);
// All zero if the namespace was not read.
struct broker_sharing broker_namespace_sharing(const struct broker_namespaces *namespaces,
                                               const struct broker_name *topic);
// Returns the properties of a topic's namespace, valid during this turn. NULL: none, or not known.
const json_t *broker_namespace_properties(const struct broker_namespaces *namespaces,
                                          const struct broker_name *topic);
// Returns the bookie affinity group of a topic's namespace, for `isolation` of a ledger's recipe.
// Valid until the namespaces are closed. NULL: none, or not known.
const char *broker_namespace_isolation(const struct broker_namespaces *namespaces,
                                       const struct broker_name *topic);
// Returns whether the namespace of a user's topic is in a shared store and names only other
// clusters. The topic then gets no clients here, and keeps its data. Returns false if the namespace
// was not read.
bool broker_namespace_is_of_other_clusters(const struct broker_namespaces *namespaces,
                                           const struct broker_name *topic);
// Runs `closed` when all waiting requests have been answered.
void broker_namespaces_close(struct broker_namespaces *namespaces, struct rt_task *closed);

// `done` is called once, later. `namespace` is valid during this call. Fails with RT_ENOTFOUND if
// the namespace does not exist, and with RT_ECANCELED if the broker is closing.
struct broker_namespace_wait {
    void (*done)(struct broker_namespace_wait *wait, const struct broker_namespace *namespace,
                 rt_err err);
    struct rt_list link;  // private, as is the task
    struct rt_task task;
};
void broker_namespace_get(struct broker_namespaces *namespaces, struct rt_bytes tenant,
                          struct rt_bytes name, struct broker_namespace_wait *wait);

#endif
