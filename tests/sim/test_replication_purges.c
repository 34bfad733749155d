// Purges of a queue while two clusters are apart, or before one of them loses its messages.
#include <criterion/criterion.h>
#include <stdio.h>

#include "runtime/json/json.h"
#include "tests/sim/regions/pair.h"

#define QUEUE "/api/queues/%2F/q"
#define QUEUE_TOPIC "/admin/v2/persistent/public/default/amqp.q"

static void queue_publish(unsigned at, unsigned count) {
    while (count--)
        ask(at, "POST", "/api/exchanges/%2F/amq.default/publish",
            "{\"routing_key\":\"q\",\"payload\":\"m\",\"payload_encoding\":\"string\","
            "\"properties\":{}}");
    pass_s(5);
}

static size_t queue_take(unsigned at) {
    json_t *got =
        json_loads(ask(at, "POST", QUEUE "/get",
                       "{\"count\":20,\"ackmode\":\"ack_requeue_false\",\"encoding\":\"auto\"}"),
                   0, NULL);
    const size_t count = json_array_size(got);
    json_decref(got);
    pass_s(5);
    return count;
}

static void queue_build(void) {
    pair_build("--amqpListeners=amqp://0.0.0.0:5672", "--amqpAdminPort=15672");
    ask(EAST, "PUT", QUEUE, "{\"durable\":true}");
    pass_s(10);
    queue_publish(EAST, 3);
}

static void east_lists(const char *clusters) {
    ask(EAST, "POST", SPACE "/replication", clusters);
    pass_s(2);
}

// Returns how many of its three messages east has kept. Later ones are consumed in west.
static size_t queue_reunite(void) {
    rt_sim_heal_all(regions.sim);
    pass_s(30);
    for (unsigned round = 0; round < 3; round++) {
        queue_publish(EAST, 2);
        cr_expect_eq(queue_take(WEST), 2);
    }
    const size_t kept = queue_take(EAST);
    rt_sim_free(regions.sim);
    return kept;
}

Test(sim_replication, purge_of_a_region_that_did_not_know_that_it_was_off_the_list_stays_there) {
    // In the first run west has not yet noticed the cut.
    for (unsigned wait_s = 0; wait_s <= 30; wait_s += 30) {
        queue_build();
        ask(WEST, "DELETE", QUEUE "/contents", "");  // east has heard of this one
        pass_s(5);
        queue_publish(EAST, 3);
        link_cut();
        ask(EAST, "POST", SPACE "/replication", "[\"east\"]");
        pass_s(wait_s);
        ask(WEST, "DELETE", QUEUE "/contents", "");
        pass_s(30);
        east_lists("[\"east\",\"west\"]");
        cr_expect_eq(queue_reunite(), 3, "after %u s", wait_s);
    }
}

Test(sim_replication, purge_travels_that_follows_a_late_one) {
    queue_build();
    link_cut();
    ask(WEST, "DELETE", QUEUE "/contents", "");
    east_lists("[\"east\"]");
    east_lists("[\"east\",\"west\"]");
    rt_sim_heal_all(regions.sim);
    pass_s(200);
    queue_publish(EAST, 2);
    ask(WEST, "DELETE", QUEUE "/contents", "");
    cr_expect_eq(queue_reunite(), 3);
}

// East's word that the first purge was late is held up, and arrives behind the second purge.
Test(sim_replication, purge_travels_that_overtakes_the_refusal_of_a_late_one) {
    queue_build();
    link_cut();
    ask(WEST, "DELETE", QUEUE "/contents", "");
    east_lists("[\"east\"]");
    east_lists("[\"east\",\"west\"]");
    char record[400];
    snprintf(record, sizeof(record), "%s", ask(EAST, "GET", "/admin/v2/clusters/west", ""));
    ask(EAST, "POST", "/admin/v2/clusters/west", "{\"brokerServiceUrl\":\"pulsar://localhost:1\"}");
    rt_sim_heal_all(regions.sim);
    pass_s(200);
    queue_publish(WEST, 2);
    ask(WEST, "DELETE", QUEUE "/contents", "");
    pass_s(5);
    ask(EAST, "POST", "/admin/v2/clusters/west", record);
    cr_expect_eq(queue_reunite(), 3);
}

Test(sim_replication, purge_travels_after_a_cut_link_also_if_the_list_has_changed_before) {
    queue_build();
    ask(WEST, "DELETE", QUEUE "/contents", "");
    pass_s(5);
    east_lists("[\"east\"]");
    east_lists("[\"east\",\"west\"]");
    pass_s(10);
    queue_publish(EAST, 3);
    link_cut();
    pass_s(30);
    ask(WEST, "DELETE", QUEUE "/contents", "");
    cr_expect_eq(queue_reunite(), 0);
}

// East purges three messages, consumes four and keeps two. West loses its log and is adopted, and
// gets all again after `wait_s`. Returns how many it keeps.
static size_t queue_send_again(bool unloads, unsigned wait_s) {
    queue_build();
    ask(EAST, "POST", SPACE "/retention",
        "{\"retentionTimeInMinutes\":-1,\"retentionSizeInMB\":-1}");
    ask(EAST, "DELETE", QUEUE "/contents", "");
    queue_publish(EAST, 4);
    cr_assert_eq(queue_take(EAST), 4);
    queue_publish(EAST, 2);
    ask(WEST, "DELETE", QUEUE_TOPIC "?force=true", "");
    ask(WEST, "POST", "/admin/v2/restore/adopt?force=true", "");
    pass_s(wait_s);
    if (unloads) ask(EAST, "PUT", QUEUE_TOPIC "/unload", "");
    ask(EAST, "POST", QUEUE_TOPIC "/subscription/pulsar.repl.west/resetcursor/0", "");
    pass_s(60);
    const size_t kept = queue_take(WEST);
    rt_sim_free(regions.sim);
    return kept;
}

Test(sim_replication, restored_region_keeps_no_message_that_was_consumed_behind_a_late_purge) {
    // Without a wait, west calls the purge late only after the reset.
    for (unsigned wait_s = 0; wait_s <= 200; wait_s += 100) {
        for (unsigned unloads = 0; unloads <= 1; unloads++) {
            const size_t kept = queue_send_again(unloads, wait_s);
            cr_expect_eq(kept, 3 + 2, "%zu after %u s and %u unloads", kept, wait_s, unloads);
        }
    }
}
