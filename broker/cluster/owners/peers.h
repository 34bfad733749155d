// The registered brokers of a cluster: their load reports, the leader, and the choice of the least
// loaded broker. See docs/protocols/pulsar-broker.md, 2.4, 2.5 and 16.3.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_PEERS_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_PEERS_H

#include "broker/cluster/owners/claim.h"
#include "broker/cluster/owners/liveness.h"
#include "broker/cluster/owners/registration.h"
#include "broker/cluster/owners/rule_records.h"
#include "broker/cluster/placement/placement.h"
#include "runtime/hash.h"

struct broker_peers;

struct broker_peer {
    const char *id;
    json_t *record;   // its load report; NULL: not read yet, or invalid
    int64_t session;  // that owns the record
    bool is_former;   // left by a former process of this broker
    bool has_number;  // set with `number` by broker/service/resolve/members_query.c
    int32_t number;
    UT_hash_handle hh;  // private from here
    struct broker_peers *peers;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    bool is_listed, is_busy, reads_again, is_read;
    bool is_unknown;  // the last attempt to read its registration failed
    char text[];
};

struct broker_peers {
    const struct broker_registration *registration;  // this broker
    bool is_known;                                   // the other brokers and the leader are known
    void (*changed)(struct broker_peers *peers);
    // Pulsar's extensible load manager: registrations have no load reports, which arrive by
    // another way, and the leader has another record.
    bool is_extensible;
    // Called if an older broker uses the other load manager; this broker must then stop. May be
    // NULL.
    void (*conflicts)(struct broker_peers *peers, const char *id, const char *manager);
    int64_t began_ms;  // start of this broker, as in its registration
    bool avoids_self;  // this broker stops, and is not chosen any more
    const struct broker_load_settings *settings;
    struct broker_load_cluster cluster;  // their load, and where the bundles are
    struct broker_load_rules rules;      // which brokers may have which bundles
    struct broker_rule_records records;  // `cluster` and `uses_domains` are set by the caller
    struct broker_liveness liveness;

    struct rt_loop *loop;  // private from here
    struct ledger_access *access;
    struct broker_claim seat, lead;
    char *leader;  // id of the leader; NULL or "": none is known
    struct broker_peer *items;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct rt_timer retry;
    struct rt_task task, records_closed;
    bool is_busy, lists_again, is_listed;
    unsigned closing;
    struct rt_task *closed;
};

// The caller has set `changed`, `settings`, and the options of `records`. Registers this broker
// with the load report `report` (registration.h). broker_peers_report replaces the report.
void broker_peers_open(struct broker_peers *peers, struct rt_loop *loop,
                       struct ledger_access *access, const struct broker_registration *registration,
                       struct rt_bytes report);
void broker_peers_report(struct broker_peers *peers, struct rt_bytes report);
bool broker_peers_is_self_leader(
    const struct broker_peers *peers);  // whether this broker is the leader
// Return NULL if the broker is not registered.
const struct broker_peer *broker_peers_find(const struct broker_peers *peers, const char *id);
const struct broker_peer *broker_peers_leader(const struct broker_peers *peers);
// Returns whether a broker can be chosen now: the other brokers, the leader and all rules are
// known. If not, `changed` is called once they are.
bool broker_peers_can_choose(const struct broker_peers *peers);
// Chooses the broker for a bundle without an owner; `name` is "tenant/namespace/RANGE". Returns the
// same broker until its report shows whether it has the bundle, or NULL if isolation policies leave
// no broker for it.
const struct broker_peer *broker_peers_choose(struct broker_peers *peers, const char *name);
bool broker_peer_is_self(const struct broker_peer *peer);
// Returns whether the peer can take a bundle that is offered to it by `unload?destinationBroker=`;
// false for NULL. Pulsar's brokers cannot: their leader remembers the destination until the next
// lookup.
bool broker_peer_takes_bundles(const struct broker_peer *peer);
// Returns whether the peer has the listener for the topics of broker/names/state_topics.h; false
// for NULL.
bool broker_peer_runs_own_logs(const struct broker_peer *peer);
// Reserves an unowned bundle for `peer`, so that the next lookup chooses it. Only the leader gets
// such requests.
void broker_peers_promise(struct broker_peers *peers, const char *name,
                          const struct broker_peer *peer);
// Deletes the registration, so that other brokers assign no more bundles to this one, and gives up
// the leadership.
void broker_peers_leave(struct broker_peers *peers);
void broker_peers_close(struct broker_peers *peers, struct rt_task *closed);

#endif
