// What the load manager knows about the cluster: the load of each broker and of each bundle, as the
// brokers report it, and where bundles are that were assigned since. Reads and writes the load
// fields of Pulsar's LocalBrokerData: docs/protocols/pulsar-load-balancing.md, 2. Pure.
//
// A bundle is counted at the broker that it was assigned to last. A report that was written before
// the assignment does not change that, so decisions can follow each other faster than reports.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_CLUSTER_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_CLUSTER_H

#include "broker/cluster/placement/settings.h"
#include "runtime/hash.h"
#include "runtime/json/json.h"
#include "runtime/list.h"

struct broker_load_traffic {  // per second
    double messages_in, messages_out, bytes_in, bytes_out;
};
void broker_load_traffic_read(const json_t *object, struct broker_load_traffic *traffic);
double broker_load_messages(const struct broker_load_traffic *traffic);
double broker_load_bytes(const struct broker_load_traffic *traffic);

// A running mean. A new value has a weight of at least 1 / samples_max.
struct broker_load_mean {
    struct broker_load_traffic traffic;
    unsigned samples;
};
enum { BROKER_LOAD_SHORT = 10, BROKER_LOAD_LONG = 1000 };  // most samples
void broker_load_mean_add(struct broker_load_mean *mean, unsigned samples_max,
                          const struct broker_load_traffic *traffic);

struct broker_load_usage {
    double used, limit;  // limit 0: unknown, and the resource does not count
};

extern const char *const broker_load_resources[BROKER_LOAD_RESOURCES];  // names in load reports
void broker_load_usage_read(const json_t *report,
                            struct broker_load_usage usage[BROKER_LOAD_RESOURCES]);

// A place between two busy topics at which a bundle can be split.
struct broker_load_cut {
    uint32_t at;  // the first hash of the upper part
    float below;  // the fraction of the bundle's work that the lower part has
};
enum { BROKER_LOAD_CUTS = 15 };

// Work is the one measure by which load is spread: a message or a request counts 1, and so does a
// KiB.
struct broker_load_stats {  // of a bundle
    struct broker_load_traffic traffic;
    uint64_t topics, producers, consumers;
    double work;                                    // per second, in the last ten seconds
    struct broker_load_cut cuts[BROKER_LOAD_CUTS];  // ascending
    unsigned cut_count;
};

// The work per second that the load manager assumes.
struct broker_load_weight {
    double now, lasting;  // the second is a mean over about a minute
    unsigned samples;     // in `lasting`
};

struct broker_load_member;
struct broker_isolation_policy;

// A namespace with bundles in this cluster.
struct broker_load_space {
    char *group;             // anti-affinity group; NULL: none
    bool is_group_read;      // `group` was read from the metadata
    struct rt_list bundles;  // struct broker_load_bundle
    // The isolation policy of the namespace, valid for this version of the rules (rules.h).
    const struct broker_isolation_policy *policy;
    unsigned policy_version;
    UT_hash_handle hh;  // by name
    char name[];        // "tenant/namespace"
};

struct broker_load_bundle {
    struct broker_load_space *space;
    struct rt_list sibling;         // link in its namespace
    struct broker_load_member *at;  // NULL: no broker is known to own it
    bool is_promised;               // assigned to `at`, which has not reported it yet
    bool is_reported;               // `at` has reported its load
    uint64_t promised_ns;
    uint64_t free_since_ns;  // if it is at no broker
    uint64_t split_ns;       // when it was to be split; 0: never
    bool was_given_up;       // by its broker, which is still there
    uint64_t moved_ns;       // when it moved from one living broker to another; 0: never
    const struct broker_load_member *holder;  // the broker that it moved to then
    uint64_t arrived_ns;  // when it came to `at` with a known weight; 0: it did not
    bool is_expected;     // a part of a bundle that is being split, and in no report yet
    struct broker_load_weight weight;
    double topics;  // as `weight`, it outlasts the first reports after a move
    struct broker_load_stats stats;
    struct broker_load_mean recent, usual;
    double share;                        // of the load of the cluster; valid within one plan
    bool is_planned;                     // in the current plan
    struct broker_load_member *seen_by;  // private: used while a report is read
    UT_hash_handle hh;                   // by name
    size_t namespace_size;  // length of "tenant/namespace" at the beginning of the name
    char name[];            // "tenant/namespace/0x00000000_0x40000000"
};

// Sums over the bundles of a broker, valid within one decision.
struct broker_load_has {
    double rate, share;
    unsigned bundles, siblings;
    bool is_settled;  // no move to this broker would help
    bool is_empty;    // before the plan it had next to no load
};

// Number of namespaces of one anti-affinity group, valid within one decision (rules.h).
struct broker_load_apart {
    unsigned domain, own;  // at the brokers of the same failure domain, and at this broker
    const struct broker_load_space *counted;  // private: the last one that was counted
};

struct broker_load_member {  // a registered broker
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    double remembered;  // usage with its history; updated by each round of shedding
    double planned;     // the same after the moves of the current plan
    bool is_remembered;
    uint64_t topics;
    struct broker_load_traffic traffic;
    uint64_t reported_ms;  // lastUpdate, by the clock of the broker
    uint64_t started_ns;   // when its first report came
    uint64_t joined_ns;    // that time, or the end of its wait; no bundle moves to it earlier
    unsigned short_lives;  // in a row, before this one (restarts.h)
    bool is_waiting;       // because of them
    uint64_t put_off_ns;   // by how much `joined_ns` was put off
    unsigned retries;      // how often `joined_ns` was put off because a move to it had failed
    struct broker_load_weight pinned;  // work that is in no bundle and cannot move
    double calm_share;                 // its mean share in the last calm rounds (levelling.h)
    struct broker_load_has has;
    struct broker_load_apart apart;
    bool is_reserved;  // primary in an isolation policy; valid for this version of the rules
    unsigned reserved_version;
    UT_hash_handle hh;  // by id
    char id[];
};

struct broker_load_cluster {
    struct broker_load_member *members;
    struct broker_load_bundle *bundles;
    struct broker_load_space *spaces;
    struct broker_load_absent *absent;  // private to restarts.c
};

void broker_load_cluster_fini(struct broker_load_cluster *cluster);
// Called when a broker has written a new load report.
void broker_load_cluster_apply_report(struct broker_load_cluster *cluster, const char *id,
                                      const json_t *report, uint64_t now_ns);
// Adds a broker that has no load report yet.
void broker_load_cluster_join(struct broker_load_cluster *cluster, const char *id);
// Called when a broker has left. Its bundles have no broker until they are assigned.
void broker_load_cluster_leave(struct broker_load_cluster *cluster, const char *id,
                               uint64_t now_ns);
// Adds the load that was reported last to the means of all bundles. Call it once a minute.
void broker_load_cluster_sample(struct broker_load_cluster *cluster);
// Drops what is known about bundles that have been at no broker since before this time.
void broker_load_cluster_forget_unowned(struct broker_load_cluster *cluster, uint64_t before_ns);
struct broker_load_member *broker_load_member_find(const struct broker_load_cluster *cluster,
                                                   const char *id);
// Sets the anti-affinity group of a namespace. NULL or "": none.
void broker_load_space_set_group(struct broker_load_space *space, const char *group);
// Adds the bundle if it is not known.
struct broker_load_bundle *broker_load_bundle_get(struct broker_load_cluster *cluster,
                                                  const char *name);
void broker_load_bundle_promise(struct broker_load_bundle *bundle, struct broker_load_member *to,
                                uint64_t now_ns);
void broker_load_bundle_unassign(struct broker_load_bundle *bundle,
                                 uint64_t now_ns);  // has no broker
// Messages per second that a bundle usually has. A bundle that was never reported counts as 100,
// as in Pulsar, so that many new bundles do not gather on one broker.
double broker_load_bundle_rate(const struct broker_load_bundle *bundle);

// Returns the highest weighted usage of any resource: the fraction in use times that resource's
// weight.
double broker_load_usage_of(const struct broker_load_usage *usage,
                            const struct broker_load_settings *settings);
double broker_load_usage(const struct broker_load_member *member,
                         const struct broker_load_settings *settings);

// The load that a broker has reported, to decide when the next report is due.
struct broker_load_totals {
    double messages, bytes, bundles, usage, topics, work;
    uint64_t at_ns;
};
void broker_load_totals_add(struct broker_load_totals *totals,
                            const struct broker_load_stats *stats);
// Whether a value has changed by more than the threshold, or the last report is too old.
bool broker_load_report_is_due(const struct broker_load_settings *settings,
                               const struct broker_load_totals *last,
                               const struct broker_load_totals *now);

// WRITING: adds the fields to a broker's own report. The order of `names` is that of `stats`.
void broker_load_report_add(json_t *report, const struct broker_load_usage *usage,
                            const char *const *names, const struct broker_load_stats *stats,
                            size_t count);

#endif
