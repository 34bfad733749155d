// Brokers that own the bundles of a namespace, on a real metadata node. A request is followed from
// broker to broker as a client would follow it.
#ifndef GEMINGA_TESTS_SIM_OWNERS_STAGE_H
#define GEMINGA_TESTS_SIM_OWNERS_STAGE_H

#include <criterion/criterion.h>

#include "broker/cluster/owners/owners.h"
#include "tests/sim/meta/world.h"

enum { STAGE_BROKERS = 10, STAGE_BUNDLES = 64 };  // most
#define SPACE RT_BYTES_LITERAL("t/n")

struct broker_load_manager;

struct process {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct ledger_access access;
    struct broker_owners *owners;
    struct broker_owners_owner owner;
    struct rt_listener door;                              // for clients
    struct broker_eviction *evicting[2 * STAGE_BUNDLES];  // ended in the next turn
    unsigned evicting_count;
    struct broker_eviction *hanging;  // with `hangs`: the first eviction, which never ends
    bool hangs;
    struct rt_task evicted, act;
    char id[32], url[32], web[32], meta_server[16];
    unsigned evictions, gained, conflicts;
    struct broker_load_manager *manager;  // of test_load.c
};

// What a broker does in a turn of its own, for the test outside.
struct act {
    struct process *broker;
    void (*run)(struct process *broker);
    bool is_done;
    rt_err err;
    struct broker_ask ask;
    struct broker_release release;
    struct broker_range range;
    struct meta_record_op op;
    const char *path, *text;
    char url[32];  // of the broker that was named
};

extern struct world world;
extern struct process brokers[STAGE_BROKERS];
extern struct act act;
extern unsigned bundle_count;        // 8 unless a test sets it before stage_open
extern struct rt_bytes stage_space;  // that owner_of asks about; SPACE at first
extern uint64_t stage_session_ms;    // session timeout; 4000
extern int64_t stage_tick_ms;        // of the metadata servers; 0: 500
extern uint64_t stage_request_size;  // most that the metadata servers take; 0: the default
extern unsigned stage_meta_nodes;    // 1; the brokers are spread over them
extern bool stage_adopts;            // brokers take bundles without a request
extern void (*broker_made)(struct process *broker);    // before it starts; may be NULL
extern void (*broker_booted)(struct process *broker);  // may be NULL

void run(uint64_t ms);
// Starts the first `count` brokers.
void stage_open(uint64_t seed, unsigned count);
void act_do(unsigned broker, void (*run_there)(struct process *broker));
// Creates or writes a record of the metadata.
void record_put(const char *path, const char *text);
void record_write(const char *path, const char *text);
rt_err record_get(const char *path);  // whether it exists
void on_answer(struct broker_ask *ask, rt_err err);
void ask_act(struct process *broker);
unsigned broker_named(const char *url);
// The broker that owns the topic after all redirects, beginning with the answer of this one.
unsigned owner_of(uint32_t hash, unsigned asked);
uint32_t hash_in(unsigned bundle);
void release_act(struct process *broker);  // gives up act.range

#endif
