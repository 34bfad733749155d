// The network locations of bookies, from the record at /bookies. Pulsar's admin API writes it
// ('pulsar-admin bookies set-bookie-rack') and its BookieRackAffinityMapping reads it:
//   {"<group>": {"<bookie>": {"rack": "/region/rack", "hostname": "..."}}}
//
// The rack of a bookie is looked up by its id, then by its registered address, then by its host
// name: bookies on one host share a rack if the record names only one of them. Isolation groups
// name bookies by id only.
//
// Loop: that of the records.
#ifndef GEMINGA_BOOKIE_CLIENT_RACKS_H
#define GEMINGA_BOOKIE_CLIENT_RACKS_H

#include "bookie/client/ledger.h"
#include "meta/client/records.h"

struct bookie_rack {
    struct rt_bytes group, bookie;
    struct rt_bytes rack;  // "/rack" or "/region/rack"; empty: the default rack
};
// List and texts are allocated in the arena.
rt_err bookie_racks_decode(struct rt_bytes json, struct rt_arena *arena, struct bookie_rack **racks,
                           size_t *count);

// Decodes the isolation groups that Pulsar's brokers store with the ledgers of a namespace, in the
// custom metadata BOOKIE_ISOLATION_KEY. A result is NULL if there are none. The texts are allocated
// in the arena.
#define BOOKIE_ISOLATION_KEY "EnsemblePlacementPolicyConfig"
rt_err bookie_isolation_decode(struct rt_bytes json, struct rt_arena *arena, const char **groups,
                               const char **secondary);

struct bookie_racks {
    struct ledger_topology topology;  // for ledger_client_options
    void (*changed)(struct bookie_racks *racks);

    struct rt_loop *loop;  // private, as are all below
    struct meta_records *records;
    const struct bookie_registry *registry;
    char *path;
    struct rt_arena arenas[2];  // of the record in use and of the one being read
    unsigned arena;
    struct bookie_rack *racks;
    size_t count;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_timer again;
    bool is_ready, is_reading, reads_again, is_stopped;
};

// `path` is copied. The other arguments are borrowed; close them before bookie_racks_fini.
void bookie_racks_open(struct bookie_racks *racks, struct rt_loop *loop,
                       struct meta_records *records, const struct bookie_registry *registry,
                       const char *path);
// To be called before the old client is closed, because the watch belongs to its session. Reads the
// record again if is_new says that there is a new session.
void bookie_racks_session_changed(struct bookie_racks *racks, struct meta_client *old, bool is_new);
// Call this before the records are closed, and bookie_racks_fini once they are. `client` may be
// NULL.
void bookie_racks_stop(struct bookie_racks *racks, struct meta_client *client);
void bookie_racks_fini(struct bookie_racks *racks);

#endif
