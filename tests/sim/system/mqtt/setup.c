// The features, configuration and data topic of a run with MQTT.
#include "tests/sim/system/mqtt/acts.h"
#include "tests/sim/system/mqtt/fleet.h"
#include "tests/sim/system/mqtt/pulsar_clients.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/together/together.h"

enum { REPLICATION_ONE_IN = 5, GROWTH_ONE_IN = 3, GROWTH_MS = 300 };

// Half of the seeds get a second broker, so that shards move. Few get a second region, which has no
// devices and doubles the cost of a run.
void mqtt_plan_draw(struct plan *plan, uint64_t seed) {
    static const enum feature of_other_clients[] = {
        DELAYS,          SCHEMAS,    REPLICATED_SUBSCRIPTIONS,
        GLOBAL_POLICIES, SHADOWS,    TIME_TO_LIVE,
        QUOTAS,          KEY_SHARED, NNG,
        FETCHES,         MACHINES};
    plan_draw_features(plan, seed, WITH(MQTT) | WITH(LINKS) | (seed % 2 ? WITH(TWO_BROKERS) : 0));
    for (unsigned i = 0; i < COUNT_OF(of_other_clients); i++)
        plan_remove_feature(plan, of_other_clients[i]);
    if (seed % REPLICATION_ONE_IN) plan_remove_feature(plan, REPLICATION);
    plan_draw_steps(plan, mqtt_act_rows, mqtt_act_row_count - (seed % GROWTH_ONE_IN != 0));
}

int mqtt_flags_add(unsigned region, const char **flags) {
    int count = 0;
    if (!uses(MQTT) || region != EAST) return 0;
    flags[count++] = "--mqttListeners=mqtt://0.0.0.0:1883/" SPACE;
    flags[count++] = "--geminga.mqttStopMs=100";
    flags[count++] = uses(MQTT_SHARDS) ? "--geminga.mqttShards=3" : "--geminga.mqttShards=1";
    return count;
}

const char *mqtt_rules_body(bool has_mapped_topic) {
#define MAPPED_RULE "{\"filter\":\"" MAPPED_NAME "\",\"topic\":\"" MAPPED_TOPIC "\"}"
#define GUEST_RULE "{\"filter\":\"+\",\"topic\":\"orders\",\"amqTopic\":true}"
    if (has_guests())
        return has_mapped_topic ? "[" MAPPED_RULE "," GUEST_RULE "]" : "[" GUEST_RULE "]";
    return has_mapped_topic ? "[" MAPPED_RULE "]" : "[]";
}

void mqtt_data_topic_create(unsigned region) {
    const char *count = history.has_grown ? "3" : uses(PARTITIONS) ? "2" : "1";
    rest_insist(region, "PUT", count, TOPIC_PATH "/partitions", DATA_TOPIC);
}

// The listener may have been first, and created one partition. Keys move when the second is added.
static void partitions_complete(void) {
    rest_insist(EAST, "GET", NULL, TOPIC_PATH "/partitions", DATA_TOPIC);
    if (json_integer_value(rest_json("partitions", NULL)) == 1)
        rest_insist(EAST, "POST", "2", TOPIC_PATH "/partitions", DATA_TOPIC);
    time_pass(MILLISECONDS(GROWTH_MS));
}

// If retention keeps the messages for the auditor, the first client may create the topic.
void mqtt_prepare(void) {
    static const char earliest[] = "{\"ledgerId\":-1,\"entryId\":-1}";
    fleet_open();
    if (uses(MQTT_RULES)) {
        rest_insist(EAST, "PUT", NULL, TOPIC_PATH, MAPPED_TOPIC);
        rest_insist(EAST, "PUT", earliest, TOPIC_PATH "/subscription/" AUDITOR, MAPPED_TOPIC);
    }
    if (uses(RETENTION) && !uses(PARTITIONS) && !uses(REPLICATION)) return;
    for (unsigned r = 0; r < run.regions; r++) mqtt_data_topic_create(r);
    if (uses(PARTITIONS)) partitions_complete();
    rest_insist(EAST, "PUT", earliest, TOPIC_PATH "/subscription/" AUDITOR, DATA_TOPIC);
}
