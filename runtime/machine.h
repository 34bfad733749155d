// A machine: the interfaces through which one node uses clock, network, disks and threads. All
// state of a node is reachable from one struct that was created with a machine, and there are no
// globals, so one process can run any number of nodes.
//
// The same headers have two backends: the real one (runtime/real/real.h) and the simulator
// (runtime/sim/sim.h). Tier code (metadata servers, bookies, brokers, clients) uses this header and
// the port headers (loop, stream, file, kv, work, http, log, metrics) and cannot tell which backend
// it runs on.
#ifndef GEMINGA_RUNTIME_MACHINE_H
#define GEMINGA_RUNTIME_MACHINE_H

#include <stdatomic.h>

#include "runtime/loop.h"

struct rt_backend;  // runtime/backend.h, for backends only
struct rt_log;
struct rt_metrics;

// The in-process addresses of a machine (stream_inproc.c). Zero-initialised is empty.
struct rt_inproc {
    atomic_flag locked;
    struct inproc_listener *listeners;
};

// The accounts of a machine (account.h). Private to account*.c.
struct rt_accounts {
    pthread_mutex_t lock;
    struct rt_account *table;  // uthash by name
    struct rt_accounts_use {   // of each resource: its last user, and until when uses count
        const struct rt_account *last;
        uint64_t last_until_ns, other_until_ns;
    } uses[2];
};

struct rt_machine {
    const struct rt_backend *backend;
    const char *name;  // in every log line; "" on the real machine unless it hosts several nodes
    struct rt_loop **loops;
    unsigned loop_count;
    struct rt_log *log;
    struct rt_metrics *metrics;
    struct rt_budget budget;  // memory limit that slabs of this node are charged to by default
    struct rt_budget state_budget;  // for what clients keep in memory (account.h)
    struct rt_budget login_budget;  // for the input of connections that have not logged in
    struct rt_accounts accounts;
    struct rt_inproc inproc;
    _Atomic(void *) files;    // state of the file backend, made when the first file is opened
    _Atomic(void *) fetches;  // state of the HTTP client, made with the first request
};

// For backends.
void rt_machine_budgets_init(struct rt_machine *machine, size_t flight_bytes, size_t state_bytes);

static inline struct rt_loop *rt_machine_loop(const struct rt_machine *machine, unsigned index) {
    return machine->loops[index % machine->loop_count];
}

// Wall clock in nanoseconds since 1970; may jump in both directions. For display and for stored
// records only: measure durations with rt_loop_now.
uint64_t rt_machine_wall_ns(const struct rt_machine *machine);

// Unpredictable random bytes (a seeded sequence in the simulator). For ids, salts and seeds.
void rt_machine_entropy(struct rt_machine *machine, void *memory, size_t size);

// Returns a variable of the process's environment, or NULL. The simulator has none.
const char *rt_machine_environment(const struct rt_machine *machine, const char *name);

// Returns true at random in the simulator and always false on the real machine. Used to take rare
// branches on purpose (a tiny buffer, a delayed step). `point` names the place in traces.
bool rt_machine_chance(struct rt_machine *machine, const char *point, uint32_t per_million);

#endif
