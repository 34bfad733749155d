// The number of loops and workers of each server. Explicit settings win; otherwise they follow the
// cores of the machine or pod.
#ifndef GEMINGA_CLI_SERVERS_LOOPS_H
#define GEMINGA_CLI_SERVERS_LOOPS_H

#include <stdint.h>

// Returns `configured`, or if that is 0 the number of loops for `cores` usable cores.
unsigned cli_loops_for(int64_t configured, unsigned cores);
unsigned cli_loops(int64_t configured);  // for this machine or pod
// Returns the most worker threads of a process with a bookie. They start when they are needed.
unsigned cli_bookie_workers(unsigned loop_count);

// A standalone has one set of loops. The broker uses all of them. Only every second one also runs a
// bookie shard, since a bookie keeps disk threads busy, too.
struct cli_standalone_loops {
    unsigned machine, broker, bookie;
};
// The arguments are --loops, numIOThreads, serverNumIOThreads and cli_loops(0), in this order.
struct cli_standalone_loops cli_standalone_loops(int64_t machine, int64_t broker, int64_t bookie,
                                                 unsigned advised);

#endif
