// Backups of a running cluster.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/scripts/script.h"

// A request is repeated for 5 s, and there are more offloaded ledgers than workers of the backup.
static void backup_without_offload_store(void) {
    enum { ROUNDS = 6, BOUND_S = 10 };
    for (unsigned i = 0; i < ROUNDS; i++) {
        producer_publish(EAST, 0, 23, false);
        time_pass(SECONDS(1));
    }
    time_pass(SECONDS(10));
    store_set(STORE_REFUSES);
    const uint64_t began_ns = now_ns();
    CHECK(!backup_take(EAST));
    CHECK(strstr(rest_text(), "cannot be read from object storage"));
    CHECK(now_ns() - began_ns < SECONDS(BOUND_S));
    store_set(STORE_WORKS);
    CHECK(backup_take(EAST));
}

Test(sim_system, backups_end_at_once_with_the_cause_if_the_offload_store_is_unavailable) {
    script_check(backup_without_offload_store, WITH(OFFLOAD) | WITH(OFFLOAD_BY_POLICY));
}
