// Faults of the product that are known and not mended. Each row switches one check off for the runs
// that can show the fault; all other rules hold in these runs, too. Mending a fault deletes its
// row. GEMINGA_EXCLUSIONS=0 switches the checks on.
#include <stdlib.h>
#include <string.h>

#include "tests/sim/system/system.h"

static bool has_chunks(void) {
    return uses(CHUNKS);
}

static bool has_lost_a_server(void) {
    return run.has_lost_server;
}

static bool has_two_brokers(void) {
    return uses(TWO_BROKERS);
}

static bool (*const rows[EXCLUSIONS])(void) = {
    [CHUNKS_WITHOUT_THEIR_MESSAGE] = has_chunks,
    [LEFTOVERS_OF_A_CRASH] = has_lost_a_server,
    [LEFTOVERS_OF_TWO_OWNERS] = has_two_brokers,
};

bool is_excluded(enum exclusion exclusion) {
    const char *wanted = getenv("GEMINGA_EXCLUSIONS");
    return !(wanted && strcmp(wanted, "0") == 0) && rows[exclusion]();
}
