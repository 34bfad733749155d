// Backups of a running cluster.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/script.h"

// A request is repeated for 5 s, and there are more offloaded ledgers than lanes of the backup.
static void backup_without_offload_store(void) {
    enum { ROUNDS = 6, BOUND_S = 10 };
    for (unsigned i = 0; i < ROUNDS; i++) {
        producer_publish(EAST, 0, 23, false);
        standby_note_messages();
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
    script_check(backup_without_offload_store, WITHOUT_DEVICES,
                 WITH(OFFLOAD) | WITH(OFFLOAD_BY_POLICY));
}

// eu-billing acknowledges message 2 while the backup runs. Both restores use that backup.
Test(sim_system, backups_bring_back_acknowledgements_that_a_later_reset_has_undone) {
    static char text[] =
        "seed 9500023:\n"
        "  features: a standby, retention, replication, replicated subscriptions, queues, split, "
        "expiry, expired messages as dead letters, retries\n"
        "   1. east: consume (orders, number 937), wait 3500 ms\n"
        "   2. east: kill a broker (for 3000 ms, number 867)\n"
        "   3. west: publish, mostly in the active region (orders, number 758)\n"
        "   4. west: consume all on every subscription (orders, number 325)\n"
        "   5. east: lose the active region, and restore it (orders-eu, number 25), faults for 1 "
        "ms\n"
        "   6. east: reset a subscription (orders, number 25)\n"
        "   7. east: lose the active region, and restore it (orders-eu, number 661), faults for "
        "1000 ms\n";
    text_check(text);
}
