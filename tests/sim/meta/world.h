// A metadata cluster in the simulator: production servers, clients that use the production client,
// and invariants that are checked after every event.
#ifndef GEMINGA_TESTS_SIM_META_WORLD_H
#define GEMINGA_TESTS_SIM_META_WORLD_H

#include "meta/client/client.h"
#include "meta/server/node/node.h"
#include "runtime/sim/sim.h"
#include "tests/sim/meta/history.h"

enum { WORLD_NODES_MAX = 5, WORLD_CLIENTS_MAX = 6, WORLD_KEYS = 6, WORLD_WORKERS = 3 };

struct world;

// A server process. The struct survives its crashes, `node` does not.
struct world_node {
    struct rt_sim_program program;
    struct world *world;
    unsigned id;  // from 1
    struct rt_sim_node *sim_node;
    struct rt_loop *loop;
    struct meta_node *node;
    struct meta_zoo_config config;
    struct rt_http_owner owner;
    struct rt_sim_event restart;
    uint64_t term, applied;  // values at the last check; 0 after a start
    // Highest term in which the server led or applied entries. It must never forget this term.
    uint64_t durable_term;
    bool failed;
    unsigned failures;  // how often the server ended itself or did not start
    rt_err err;         // error of the last failure; `reason` is its text
    char reason[sizeof(struct rt_why)];
    bool retired;   // the server refused to start because of bit rot
    bool wipes;     // the next start finds an empty disk
    bool saves;     // the next start copies the data first
    bool restores;  // the next start finds that copy
};

struct world_worker {
    struct meta_client_op op;
    struct rt_timer pace;
    struct world_client *client;
    struct history_op doing;
    bool busy;
    bool arms;  // the current read registers the key's watch
};

struct world_key {
    struct meta_client_watch watch;
    struct world_client *client;
    bool arming, armed;
    int64_t mzxid;  // mzxid of the znode when the watch was set
};

struct world_client {
    struct rt_sim_program program;
    struct world *world;
    unsigned index;
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct meta_client *client;
    struct meta_client_owner owner;
    struct world_worker workers[WORLD_WORKERS];
    struct world_key keys[WORLD_KEYS];
    struct rt_task closed;
    struct rt_timer reopen;
    uint64_t sessions, answers, next_value, acked;
    bool stopping, over;
    struct meta_client_op parent_op;
    bool creates_parent;
};

struct world_options {
    uint64_t seed;
    unsigned nodes, clients;
    unsigned planted_bugs;  // bug flags of meta/raft/bugs.h
    bool no_sync;           // planted bug: acknowledges writes before they are durable
    uint64_t snapshot_entries;
    uint64_t request_size;  // jute.maxbuffer; 0: the default
    int64_t tick_ms;        // tickTime; 0: 500. Sessions last 20 times as long at most.
    bool bit_rot, disk_errors;
    unsigned founders;         // the other servers wait to be added; 0: all are founders
    bool starts_alone;         // m1 begins as a cluster of one, see world_grow()
    bool restarts_always;      // also restarts a server that could not be opened
    uint64_t pace_us;          // longest pause between the operations of a worker; 0: 40000
    size_t log_segment_bytes;  // 0: 1 MiB
    uint64_t log_entries_kept;
    const char *super_digest;  // NULL: none
    const char *replay;
};

struct world {
    struct world_options options;
    struct rt_sim *sim;
    struct world_node nodes[WORLD_NODES_MAX];
    struct world_client clients[WORLD_CLIENTS_MAX];
    struct rt_sim_node *sim_nodes[WORLD_NODES_MAX];
    struct rt_random random;
    struct rt_sim_check check;
    struct history history;
    uint64_t *leaders;  // indexed by term
    size_t leader_count;
    struct world_digest {
        uint64_t digest;
        unsigned node;
        bool known;
    } * digests;  // indexed by applied index
    size_t digest_count;
};

void world_open(struct world *world, const struct world_options *options);
void world_close(struct world *world);
// Restarts m1 with the server lines of all servers, and starts the others for the first time.
void world_grow(struct world *world);

// settle.c: waits until writes are acknowledged again, closes the clients' sessions, and waits
// until all servers have the same tree. Fails the simulation after two minutes.
void world_settle(struct world *world);

// nodes.c
void world_node_init(struct world *world, unsigned id);
void world_check_nodes(struct rt_sim_check *check, struct rt_sim *sim);
// clients.c
void world_client_init(struct world *world, unsigned index);
uint64_t world_acked(const struct world *world);  // number of acknowledged writes
void world_stop_clients(struct world *world);     // makes the clients close their sessions
bool world_clients_are_over(
    const struct world *world);  // whether all clients have closed their sessions

#endif
