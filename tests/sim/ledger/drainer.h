// An operator who drains a bookie of the simulated cluster, and a witness that checks after each
// step that no ledger has fewer copies than its write quorum: it asks every bookie that the
// metadata name for its entries. Entries of a bookie that is down are on its disks; they are
// checked when it runs again.
#ifndef GEMINGA_TESTS_SIM_LEDGER_DRAINER_H
#define GEMINGA_TESTS_SIM_LEDGER_DRAINER_H

#include "bookie/client/autorecovery/drain.h"
#include "tests/sim/ledger/recoverer.h"

enum { DRAINERS = 2 };

// The process of 'geminga bookie drain'. It can be killed and started again.
struct drainer {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct ledger_access access;
    struct drain drain;
    const char *bookie;
    enum drain_action action;
    bool waits, has_ended;
    rt_err err;
};

extern struct drainer drainers[DRAINERS];

void drainers_init(void);
// Starts the command and does not wait for it.
void drainer_start(unsigned index, const char *bookie, enum drain_action action, bool waits);
bool drainer_has_ended(unsigned index, unsigned timeout_s);
// The same, and waits for its end. Returns the state that the command prints.
enum drain_state drainer_run(const char *bookie, enum drain_action action, bool waits);

// Fails the test if a copy of the first `entries` entries is on no bookie that should have it.
void copies_expect(int64_t ledger, int64_t entries, uint64_t seed);
bool ledger_names(int64_t ledger, const char *bookie);

#endif
