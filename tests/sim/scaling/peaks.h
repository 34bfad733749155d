// An autoscaler for the brokers of tests/sim/service/cluster.h, which have the load manager's
// default settings. The first two brokers always run, so clients connect to them.
#ifndef GEMINGA_TESTS_SIM_SCALING_PEAKS_H
#define GEMINGA_TESTS_SIM_SCALING_PEAKS_H

#include "tests/sim/service/cluster.h"

#define PEAKS_FLAGS "--managedLedgerMaxEntriesPerLedger=50000"

struct peaks_load {
    void (*second)(void);                   // causes the load of one second
    unsigned (*units_at)(unsigned broker);  // equally busy topics or coordinators that it has
    unsigned spared;  // brokers that may have no unit, because the load has another part
};

// Leaves three brokers running. `flags` end with NULL, and are borrowed for the whole test.
void peaks_open(const char *const *flags);
void peaks_live(const struct peaks_load *load, unsigned seconds);
// From 3 brokers to 5, 2 and 6, which arrive one after another. A minute after each growth every
// broker has its share, and after the last one nothing moves any more.
void peaks_run(const struct peaks_load *load);
void peaks_expect_spread(const struct peaks_load *load);  // over the brokers that run

// Counts the topics that the broker has of those named by `prefix` and a number below `count`.
unsigned peaks_topics_at(unsigned broker, const char *prefix, unsigned count);

#endif
