// Backups of a running cluster, and the orphans of a restored one.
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

// Deleting only the record leaves what a broker leaves if it dies while it deletes the topic.
static void restored_topic_loses_its_record(void) {
    const char *topic = topic_names[0];
    char record[96];
    rest_insist(EAST, "POST", "[\"east\"]", SPACE_PATH "/replication");
    for (unsigned i = 0; i < 4; i++) {
        producer_publish(EAST, 0, 23, false);
        time_pass(SECONDS(1));
    }
    time_pass(SECONDS(10));
    CHECK(backup_take(EAST));
    backup_start(EAST);
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", topic);
    snprintf(record, sizeof(record), "/managed-ledgers/" SPACE "/persistent/%s", topic);
    tool_delete_record(EAST, record);
    adopt(EAST);
    backup_await_copies();
    everything_delete();
}

Test(sim_system, the_sweep_deletes_restored_orphans_that_were_only_in_tiered_storage) {
    script_check(restored_topic_loses_its_record, WITH(OFFLOAD) | WITH(OFFLOAD_BY_POLICY));
}
