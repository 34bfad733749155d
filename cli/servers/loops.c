#include "cli/servers/loops.h"

#include "runtime/host.h"

enum {
    // With fewer cores, disk threads and the kernel's networking use the second core, and a second
    // loop only adds thread switches (docs/performance.md, "Bottlenecks").
    CORES_FOR_SEVERAL = 3,
    // Each loop of a broker has its own sessions, and a metadata server allows 60 connections from
    // one address.
    ADVISED_MAX = 16
};

static unsigned at_most(unsigned value, unsigned max) {
    return value < max ? value : max;
}

static unsigned at_least(unsigned value, int64_t min) {
    return value > min ? value : (unsigned)min;
}

unsigned cli_loops_for(int64_t configured, unsigned cores) {
    if (configured) return (unsigned)configured;
    return cores < CORES_FOR_SEVERAL ? 1 : at_most(cores, ADVISED_MAX);
}

unsigned cli_loops(int64_t configured) {
    struct rt_host host;
    rt_host_look(&host);
    return cli_loops_for(configured, host.loops_advised);
}

unsigned cli_bookie_workers(unsigned loop_count) {
    return 2 + 2 * loop_count;
}

struct cli_standalone_loops cli_standalone_loops(int64_t machine, int64_t broker, int64_t bookie,
                                                 unsigned advised) {
    unsigned count = machine ? (unsigned)machine : at_least(at_least(advised, broker), bookie);
    return (struct cli_standalone_loops){
        .machine = count,
        .broker = broker ? at_most((unsigned)broker, count) : count,
        .bookie = bookie ? at_most((unsigned)bookie, count) : at_least(count / 2, 1)};
}
