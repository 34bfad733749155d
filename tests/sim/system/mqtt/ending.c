// The end of a run with MQTT: faults are repaired, all devices return, and all that is owed
// arrives.
#include "tests/sim/system/mqtt/acts.h"
#include "tests/sim/system/mqtt/fleet.h"
#include "tests/sim/system/mqtt/pulsar_clients.h"
#include "tests/sim/system/mqtt/rules.h"

enum { POLL_MS = 20, QUIET_MS = 200, CROWD = 12, CROWD_ONE_IN = 7 };

static void settle(void) {
    for (uint64_t began_ns = now_ns();;) {
        struct lack lack = {.rule = NULL};
        time_pass(MILLISECONDS(POLL_MS) + (now_ns() - began_ns) / 4);
        fleet_find_lack(&lack);
        pulsar_clients_find_lack(&lack);
        stored_find_lack(&lack);
        if (!lack.rule) deliveries_find_lack(&lack);
        if (!lack.rule) return;
        if (recovery_is_overdue(OF_DELIVERIES, began_ns)) rule_overdue(lack.rule, "%s", lack.text);
    }
}

// Each device shows that its connection works, and a new one gets the retained messages.
static void last_round_run(void) {
    for (enum role role = 0; role < LATECOMER; role++) {
        struct device_message message = {.qos = 1};
        snprintf(message.topic, sizeof(message.topic), "data/%c", 'a' + role);
        if (fleet_device(role)->connections) fleet_publish(role, message, false);
    }
    settle();
    fleet_subscribe(LATECOMER, STATE_PREFIX "+", 2);
    time_pass(MILLISECONDS(QUIET_MS));
    settle();
}

// Adds sessions, each with a filter and a retained topic of its own, and counts the records.
static unsigned crowd_add(unsigned first) {
    for (unsigned i = first; i < first + CROWD; i++) {
        struct device_message message = {.qos = 2};
        snprintf(message.topic, sizeof(message.topic), STATE_PREFIX "crowd/%u", i);
        fleet_replace(LATECOMER);
        fleet_subscribe(LATECOMER, message.topic, 1);
        fleet_publish(LATECOMER, message, false);
        settle();
    }
    return tool_count_records(EAST, "/");
}

// The first crowd makes each shard use each partition.
static void metadata_check(void) {
    unsigned before = crowd_add(0), after = crowd_add(CROWD);
    mqtt_reach(MQTT_RECORDS_COUNTED);
    if (after > before)
        rule_broken("devices need no metadata", "%u records have become %u", before, after);
}

void mqtt_clients_end(void) {
    rt_sim_crash(run.mqtt_node, RT_SIM_KILL);
    backends_stop();
    auditor_stop();
}

void mqtt_ending_run(void) {
    trace("ENDING");
    faults_repair_all();
    fleet_return_all();
    auditor_start();
    settle();
    last_round_run();
    if (run.plan->seed % CROWD_ONE_IN == 0 && !run.has_lost_server && !uses(TOGETHER))
        metadata_check();
    stored_check();
    deliveries_check();
}
