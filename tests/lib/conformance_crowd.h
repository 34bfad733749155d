// Many clients announce large frames to one server with little memory. Memory use never exceeds the
// budget by more than a known amount, and all frames arrive in the end.
#ifndef GEMINGA_TESTS_LIB_CONFORMANCE_CROWD_H
#define GEMINGA_TESTS_LIB_CONFORMANCE_CROWD_H

#include "runtime/stream.h"
#include "tests/lib/harness.h"

enum { CROWD_SIZE = 100, CROWD_FRAME = 1 << 20, CROWD_BUDGET = 8 << 20 };

struct crowd_member {
    struct crowd_run *run;
    struct rt_conn conn;
    struct rt_timer timer;
    struct rt_slice kept;
    bool closed;
};

struct crowd_run {
    struct harness harness;
    size_t first_part;  // each client sends this much of its frame before any client sends the rest
    uint64_t keep_ms;   // the server keeps each frame for this long
    uint64_t abort_ms;  // the server closes all connections after this; 0: never
    // The server's connections move between two accounts and the machine's budget at this interval;
    // 0: they use `budget`.
    uint64_t move_ms;
    struct rt_budget budget;
    // Server side
    struct rt_listener listener;
    struct crowd_member served[CROWD_SIZE];
    unsigned accepted, frames, served_closed;
    struct rt_timer abort, move;
    // Client side
    struct crowd_member clients[CROWD_SIZE];
    struct rt_timer rest;
    struct rt_slab *slab;
    unsigned opened, clients_closed;
};

// Zero-initialise; set place, transport and seed of the harness and the fields above `budget`.
void crowd_run_set(struct crowd_run *run);

#endif
