// Ownership of bundles. The records are those of Pulsar's modular load manager, so that Pulsar's
// brokers and these work in one cluster: docs/protocols/pulsar-broker.md, 16.2.
//
// The owner broker of a bundle has an ephemeral record of it (claim.h), which disappears with its
// session. A lookup in a bundle without an owner is redirected to the leader, and from there to the
// broker that the leader has chosen. That broker then takes ownership.
//
// States of a bundle on this broker:
//
//   LOOKING   reads the record of the owner. If another broker owns the bundle, this is the answer.
//   CLAIMING  the bundle is free and assigned to this broker, which creates the record.
//   HELD      this broker owns the bundle.
//   LEAVING   ownership was given up or lost. Topics are closed, then the record is deleted.
//             If the bundle moves to a given broker, the state lasts until the move ends.
//
// Requests that arrive in the state LEAVING are asked again when it ends.
//
// Loop: the one given. Requests may come from any loop of the machine and are answered there.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_OWNERS_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_OWNERS_H

#include "broker/cluster/owners/bundle_ranges.h"
#include "broker/cluster/owners/peers.h"
#include "broker/cluster/unit_table/units.h"
#include "broker/names/topic.h"

struct broker_owners;

// A request to close the topics of a bundle on all loops.
struct broker_eviction {
    struct rt_bytes space;  // "tenant/namespace"
    struct broker_range range;
    bool
        moves;  // to a given broker, whose address the clients will get (broker/topic/departures.h)
    void (*done)(struct broker_eviction *eviction);
};

struct broker_owners_options {
    struct ledger_access *access;
    int64_t bundles_default;
    const char *version, *cluster;                // borrowed
    bool uses_domains;                            // failureDomainsEnabled
    const struct broker_load_settings *settings;  // borrowed, may change; NULL: Pulsar's defaults
    void (*evict)(struct broker_owners *owners, struct broker_eviction *eviction);
    // Called when this broker has become the owner of a bundle. `space` is "tenant/namespace". May
    // be NULL.
    void (*gained)(struct broker_owners *owners, struct rt_bytes space,
                   const struct broker_range *range);
    // Called once if another broker uses the other load manager (`manager`); this broker must then
    // stop. May be NULL.
    void (*conflicts)(struct broker_owners *owners, const char *id, const char *manager);
    // Called when either of these changes: whether a broker of another release or of Apache Pulsar
    // is registered, and whether one of them is Apache's (`has_apache`). May be NULL.
    void (*mixed)(struct broker_owners *owners, bool is_mixed, bool has_apache);
    struct broker_owners_owner *owner;
};
struct broker_owners_owner {
    const char *name;
};

// Pulsar's extensible load manager instead of the modular one: an ownership table says which broker
// has which bundle (units.c, unit_bundle.c).
struct broker_owners_table {
    struct broker_units *units;  // its owner is set here
    // Called when another broker has taken a bundle whose clients are waiting. If `urls` is NULL,
    // the clients look its topics up.
    void (*departed)(struct broker_owners *owners, const struct broker_eviction *eviction,
                     const struct broker_urls *urls);
    // A load report is due (LocalBrokerData).
    void (*reported)(struct broker_owners *owners, struct rt_bytes report);
};

struct broker_owners *broker_owners_new(struct rt_loop *loop,
                                        const struct broker_owners_options *options);
const char *broker_owners_id(const struct broker_owners *owners);  // of this broker, once started
struct broker_owners_owner *broker_owners_owner(const struct broker_owners *owners);
void broker_owners_use_table(struct broker_owners *owners,
                             const struct broker_owners_table *table);  // before the start
// Called when clients can reach the broker: registers it and answers the earlier requests. Borrows
// the texts of `registration`.
void broker_owners_start(struct broker_owners *owners,
                         const struct broker_registration *registration);
// Called when the broker is shutting down: it is assigned no more bundles, and requests fail with
// RT_ECANCELED. Gives up each bundle as soon as its topics are closed.
void broker_owners_stop(struct broker_owners *owners);
// Call it before broker_owners_stop. With Pulsar's extensible load manager, moves all bundles to
// other brokers while this broker still serves, then runs `left`. With other load managers, runs
// `left` at once.
void broker_owners_leave(struct broker_owners *owners, struct rt_task *left);
// Call it after all topics were closed. Bundles that this broker still has become free when its
// session ends. Until broker_owners_free only lookup requests are allowed; they fail with
// RT_ECANCELED.
void broker_owners_close(struct broker_owners *owners, struct rt_task *closed);
void broker_owners_free(struct broker_owners *owners);  // NULL is fine

// Returns the names of the bundles that this broker owns, in an array in the arena. Only on the
// owners' loop.
const char **broker_owners_list_held_bundles(const struct broker_owners *owners,
                                             struct rt_arena *arena, size_t *count);

// The load of this broker was measured: `usage` has BROKER_LOAD_RESOURCES items, and `stats` are
// those of the bundles `names`. `pinned` is the work per second that is in no bundle. A load report
// is written if the load has changed enough. Only on the owners' loop.
void broker_owners_record_load(struct broker_owners *owners, const struct broker_load_usage *usage,
                               const char *const *names, const struct broker_load_stats *stats,
                               size_t count, double pinned);

// With an ownership table: another broker, or this one, has reported its load (LocalBrokerData
// without `bundles`).
void broker_owners_apply_report(struct broker_owners *owners, const char *id, json_t *report);

// Returns what was measured last, BROKER_LOAD_RESOURCES items. Only on the owners' loop.
const struct broker_load_usage *broker_owners_usage(const struct broker_owners *owners);

// ASKING which broker owns a topic

enum broker_owner {
    BROKER_OWNER_SELF,
    BROKER_OWNER_OTHER,  // another broker owns the bundle and serves the topic
    // Ask the returned broker next: it is the leader, or the leader has assigned the bundle to it.
    BROKER_OWNER_CHOSEN,
    BROKER_OWNER_NOBODY,  // no broker owns the bundle; only with only_looks
};

struct broker_ask {
    struct rt_bytes space;  // "tenant/namespace"; borrowed, as is the listener
    uint32_t hash;          // of the topic (bundles.h)
    // The client was redirected by the leader: take the bundle if it is free.
    bool is_authoritative;
    bool only_looks;
    // Set if the owner has just given the bundle up, which this broker's metadata server may not
    // know yet.
    bool needs_sync;
    bool only_finds_bundle;  // `range` is the only result
    bool is_of_leader;       // the topic is one that the leader serves (broker/names/topic.h)
    const char *listener;    // name of the advertised listener; NULL: none
    // The protocol whose addresses are wanted as the client addresses of `urls`; NULL for Pulsar's.
    // The request fails with RT_EAGAIN while the other broker's registration is not known.
    const char *protocol;
    // Fails with RT_ENOTFOUND if the namespace does not exist or is being deleted. No broker owns
    // its topics then, so any broker may handle them.
    void (*done)(struct broker_ask *ask, rt_err err);

    enum broker_owner owner;    // results
    struct broker_range range;  // of the bundle
    struct broker_urls urls;    // of the other broker; in the arena
    bool has_listener;          // the other broker has the requested listener
    bool is_assigned;           // this broker is the leader and has chosen the other one
    struct rt_arena arena;      // to be released by the caller
    // The zxid that created the owner's record, so each later owner of a topic has a higher one.
    // 0: not known, as with an ownership table.
    int64_t epoch;

    struct broker_owners *owners;  // private from here
    struct rt_loop *loop;
    struct broker_bundle_ranges_wait wait;
    struct rt_list link, open;  // link in its bundle's list; link in the list of open requests
    struct rt_task task;
    rt_err err;
};

// Sets `space` and `hash`.
void broker_ask_set_topic(struct broker_ask *ask, const struct broker_name *name);
// Topics of health checks. Each broker serves its own one, whichever broker owns their bundle.
#define BROKER_HEALTH_TOPIC "persistent://pulsar/system/__healthcheck-"
bool broker_topic_needs_bundle_owner(const struct broker_name *name);
void broker_owners_ask(struct broker_owners *owners, struct rt_loop *loop, struct broker_ask *ask);
// Returns true if this broker is known to own the topic. Otherwise use broker_owners_ask.
bool broker_owners_own_topic(const struct broker_owners *owners, const struct rt_loop *loop,
                             const struct broker_ask *ask);
// Returns the `epoch` of this broker for the topic; 0: it has none. Only on the owners' loop.
int64_t broker_owners_own_epoch(const struct broker_owners *owners, const struct broker_ask *ask);

// GIVING UP all bundles of a namespace that overlap a range. Their topics are closed, then any
// broker may take ownership, also this one. `done` is called when this is complete. Only on the
// owners' loop.
struct broker_release {
    void (*done)(struct broker_release *release);
    bool moves;      // as in broker_eviction
    const char
        *to;  // only if broker_owners_can_transfer: id of the broker that takes it; NULL: any
    unsigned left;   // private
    struct rt_task task;
};
void broker_owners_release(struct broker_owners *owners, struct rt_bytes space,
                           const struct broker_range *range, struct broker_release *release);
// After a release with `moves`, lookups of the bundle wait for this call, or at most 2 s. Otherwise
// reconnecting consumers would bring the bundle back before the other broker can take it.
void broker_owners_move_end(struct broker_owners *owners, struct rt_bytes space,
                            const struct broker_range *range);

// Whether a release can name the broker that takes the bundles. Otherwise that broker has to be
// asked to take them.
bool broker_owners_can_transfer(const struct broker_owners *owners);

// SPLITTING a bundle of this broker, with an ownership table and on the owners' loop. Returns false
// if the broker does not have the bundle; its namespace can then get new boundaries directly.
struct broker_split {
    // Fails with RT_EBUSY if the bundle is being moved or split, and with RT_ENOTFOUND if it is no
    // longer a bundle. After RT_ETIMEDOUT it will be split when the metadata service replies; after
    // other errors it was not split.
    void (*done)(struct broker_split *split, rt_err err);
    const uint32_t *boundaries;  // ascending, within the bundle; borrowed for the call
    size_t count;
    struct rt_task task;  // private from here
    rt_err err;
};
bool broker_owners_split(struct broker_owners *owners, struct rt_bytes space,
                         const struct broker_range *range, struct broker_split *split);

// BROKERS OF THE CLUSTER, on the owners' loop
struct broker_peers *broker_owners_peers(struct broker_owners *owners);
// Whether the anti-affinity groups of all namespaces with bundles are known. If not, they are read:
// ask again later.
bool broker_owners_know_groups(struct broker_owners *owners);

#endif
