// A whole bookie in the simulator: production code from the configuration to the disk, a metadata
// server, clients that speak BookKeeper's protocol, and the promises of the bookie to them.
//
// THE PROMISES (promises.c), checked at every response:
//   - An acknowledged entry is read back byte for byte. It is never reported as missing, also with
//     disk errors, and is in the list of the ledger's entries.
//   - After a fence was answered, no add without RECOVERY is accepted, also after crashes. If a
//     fencing reader got "no entry", the old writer never gets that entry acknowledged.
//   - Explicit LACs never go back. A wrong master key is refused.
//   - Reads return only entries that were sent.
#ifndef GEMINGA_TESTS_SIM_BOOKIE_WORLD_H
#define GEMINGA_TESTS_SIM_BOOKIE_WORLD_H

#include "bookie/server/node/layout.h"
#include "bookie/server/node/node.h"
#include "bookie/server/node/shard_visit.h"
#include "meta/server/node/node.h"
#include "proto/bookkeeper/bookkeeper.h"
#include "runtime/sim/sim.h"
#include "runtime/stream.h"

enum {
    WORLD_LEDGERS = 16,
    WORLD_LEDGERS_KEPT = 8,  // these are never deleted
    WORLD_ENTRIES = 256,
    WORLD_SHARDS_MAX = 5,
    WORLD_CLIENTS = 2,
    WORLD_SLOTS = 24,
    WORLD_BODY_MAX = 24000
};

struct world;

// PROMISES. Times are a counter of requests and responses. A response must respect all promises
// that were made before its request was sent.
struct world_ledger {
    uint64_t added[WORLD_ENTRIES];  // time of the acknowledgement; 0: none
    bool sent[WORLD_ENTRIES];
    // Time of the acknowledgement of an add with deferred sync. It becomes a promise when the same
    // client has forced the ledger over the same connection.
    uint64_t deferred[WORLD_ENTRIES];
    uint8_t deferred_to[WORLD_ENTRIES];
    bool denied[WORLD_ENTRIES];  // read behind the fence as "no entry"
    uint64_t fenced;             // time at which a fence was answered
    uint64_t lac_since;
    int64_t lac, next;
    bool is_deleted;  // no promise holds any more
};

// A request in progress.
struct world_slot {
    bool used, is_probe, has_wrong_key;
    struct proto_bk_request request;
    unsigned client;
    uint64_t opened, since;  // times at which its connection was opened and it was sent
};

struct world_client {
    struct rt_sim_program program;
    struct world *world;
    unsigned index;
    struct rt_loop *loop;
    struct rt_conn conn;
    bool is_up, is_dialing;
    uint64_t opened;
    uint64_t heard_ns;  // last packet; a host without power never closes the connection
    struct rt_timer tick;
    struct world_slot slots[WORLD_SLOTS];
    uint64_t next_id;
};

struct world_options {
    uint64_t seed;
    unsigned planted_bugs;  // BOOKIE_BUG_...
    bool disk_errors, bit_rot, bad_links;
    bool deletes;  // ledgers are deleted, and the bookie collects garbage and compacts
    // The bookie has three loops and at first this many shards. Each start adds one, and the
    // clients begin to use more ledgers. 0: one loop and one shard.
    unsigned shards;
    uint64_t failing_call;  // number of the bookie's disk call that fails, once; 0: none
    rt_err failing_err;     // RT_EIO or RT_ENOSPACE (rt_sim_disk_fail_call)
    uint64_t timeout_s;     // limit of world_await(), in simulated time; 0: two minutes
    const char *replay;
};

// A store as last seen.
struct world_store {
    const struct bookie_direct_batch *batch;  // being written
    bool is_creating;                         // a direct file
    struct bookie_store_stats stats;
};

// What happened to direct writes, over all runs of the bookie.
struct world_direct {
    uint64_t entries, replayed;
    uint64_t torn;      // power losses during a write
    bool has_stranded;  // after an error, entries have waited for a flush
};

struct world {
    struct world_options options;
    struct rt_sim *sim;
    struct rt_random random;
    struct rt_sim_node *meta_node, *bookie_node, *maker_node;

    struct rt_sim_program meta_program;
    struct meta_node *meta;
    struct meta_zoo_config meta_config;
    struct rt_http_owner meta_owner;

    struct rt_sim_program maker_program;  // of the cluster's layout
    struct meta_client *maker;
    struct meta_client_owner maker_owner;
    struct meta_client_op maker_op;
    struct bookie_layout layout;
    unsigned made;  // ledgers
    int64_t deleted;
    struct rt_timer deletion;

    struct rt_sim_program bookie_program;
    struct bookie_node *bookie;
    struct bookie_config config;
    struct rt_http_owner owner;
    struct rt_timer care;
    struct bookie_visit care_visit;
    struct rt_sim_event restart;
    bool has_failed;
    bool is_serving;
    struct rt_sim_check check;
    struct rt_sim_event strike, revival;  // crash and restart of world_ambush()
    bool is_ambushed;
    int flush_steps[WORLD_SHARDS_MAX];  // as last seen
    struct world_store stores[WORLD_SHARDS_MAX];

    struct world_client clients[WORLD_CLIENTS];
    struct world_ledger ledgers[WORLD_LEDGERS];
    uint64_t now;      // counter, see PROMISES
    bool is_checking;  // clients only check promises
    unsigned check_at, checks_open;
    uint64_t adds, reads, fences, starts, refusals;
    struct world_direct direct;
    uint64_t rotten_files;
    uint64_t collected, freed_bytes;                       // total over all runs of the bookie
    struct bookie_upkeep_status upkeep[WORLD_SHARDS_MAX];  // as last seen
    uint64_t failing_start;  // number of the start after which the chosen call failed; 0: not yet
    char reason[256];        // of the last bookie that ended by itself
    bool is_stopping, is_stopped;
    struct rt_task stopped;
};

void world_open(struct world *world, const struct world_options *options);
void world_close(struct world *world);
// Runs until `done` returns true. After timeout_s the run fails with this message.
void world_await(struct world *world, bool (*done)(const struct world *world), const char *what);

// maker.c: creates the layout and the ledgers of the cluster, and deletes some ledgers later
void world_maker_init(struct world *world);
bool world_is_made(const struct world *world);

// nodes.c
void world_nodes_init(struct world *world);
// Closes the bookie as SIGTERM does, and ends its process.
void world_bookie_stop(struct world *world);
// Crashes the bookie with probability 1 / one_in, within within_us. Called at critical moments: a
// request, a response, a step of a flush. Random crashes of rt_sim_chaos mostly hit an idle bookie.
void world_ambush(struct world *world, unsigned one_in, uint64_t within_us);

// Flips a bit in a ledger file. Direct files are spared: damage to their tail stops the next start.
void world_rot(struct world *world);

// clients.c
void world_client_init(struct world *world, unsigned index);
void world_check_begin(struct world *world);
bool world_check_is_over(const struct world *world);

// promises.c
struct rt_bytes world_key(int64_t ledger, uint8_t key[PROTO_BK_KEY_SIZE]);
struct rt_bytes world_body(int64_t ledger, int64_t entry, uint8_t *body);
void world_sent(struct world *world, struct world_slot *slot);
void world_answered(struct world *world, const struct world_slot *slot,
                    const struct proto_bk_response *response);

#endif
