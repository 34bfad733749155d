// What devices, Pulsar's clients of the data topic and operators do.
#include "tests/sim/system/mqtt/acts.h"

#include <assert.h>

#include "tests/sim/system/mqtt/fleet.h"
#include "tests/sim/system/mqtt/pulsar_clients.h"

#define SHARDS_PATH "/admin/v2/persistent/pulsar/system/__mqtt_sessions"

enum {
    BURST_MAX = 12,
    LARGE_BYTES = 700,   // several chunks of a Pulsar producer
    HUGE_BYTES = 17000,  // several entries of a shard's log

    SHORT_EXPIRY_S = 2,
    LONG_EXPIRY_S = 7200,
    EXCHANGE_MS = 12
};

static const char *const filters[] = {"#", "data/#", "+/a", STATE_PREFIX "+"};
static const char shared_filter[] = "$share/crew/data/#";

static enum role role_choose(const struct step *step) {
    return step->number % (uses(MQTT_GROUPS) ? LATECOMER : FIRST_MEMBER);
}

// PUBLISHING

// Pulsar's producers may choose other partitions for a key, so they retain topics of their own.
// Retained messages have QoS 1 or 2, since the rule of the last value holds only for these.
static struct device_message message_draw(struct rt_random *random, bool is_of_pulsar) {
    static const char *const topics[] = {"data/a",    "data/a",         "data/b",
                                         MAPPED_NAME, STATE_PREFIX "a", STATE_PREFIX "b"};
    static const uint32_t expiries_s[] = {0, 0, 0, 0, SHORT_EXPIRY_S, LONG_EXPIRY_S};
    static const uint8_t levels[] = {0, 1, 1, 2, 2};
    struct device_message message = {.qos = levels[rt_random_below(random, COUNT_OF(levels))]};
    const char *topic = topics[rt_random_below(random, COUNT_OF(topics))];
    if (is_state_topic(topic) && !message.qos) message.qos = 1;
    snprintf(message.topic, sizeof(message.topic), "%s%s", topic,
             is_of_pulsar && is_state_topic(topic) ? "-pulsar" : "");
    message.expiry_s = expiries_s[rt_random_below(random, COUNT_OF(expiries_s))];
    message.padding = rt_random_below(random, 6) ? 0 : LARGE_BYTES;
    if (!is_of_pulsar && !rt_random_below(random, 40)) message.padding = HUGE_BYTES;
    return message;
}

static void publish(const struct step *step) {
    struct rt_random random;
    rt_random_seed(&random, step->number);
    for (uint64_t left = rt_random_between(&random, 1, BURST_MAX); left; left--) {
        struct device_message message = message_draw(&random, false);
        fleet_publish(role_choose(step), message,
                      is_state_topic(message.topic) && !rt_random_below(&random, 5));
    }
}

static void publish_by_pulsar(const struct step *step) {
    struct rt_random random;
    rt_random_seed(&random, step->number);
    for (uint64_t left = rt_random_between(&random, 1, BURST_MAX); left; left--) {
        struct device_message message = message_draw(&random, true);
        if (uses(MQTT_RULES) && strcmp(message.topic, MAPPED_NAME) == 0) continue;
        backend_publish(step->region, message);
    }
}

static void audit(const struct step *step) {
    (step->number % 4 ? auditor_start : auditor_stop)();
}

// SUBSCRIBING

static const char *filter_choose(const struct step *step) {
    return role_choose(step) >= FIRST_MEMBER ? shared_filter
                                             : filters[step->number / ROLES % COUNT_OF(filters)];
}

// Within a run, a device always has the same options for a filter.
static void subscribe(const struct step *step) {
    static const uint8_t levels[] = {0, 1, 1, 2, 2, 2};
    enum role role = role_choose(step);
    struct rt_random random;
    rt_random_split(&random, run.plan->seed * ROLES + role, filter_choose(step));
    uint8_t options = role >= FIRST_MEMBER ? 1 : levels[rt_random_below(&random, COUNT_OF(levels))];
    if (role == LASTING_V5 && !rt_random_below(&random, 4)) options |= PROTO_MQTT_OPTION_NO_LOCAL;
    fleet_subscribe(role, filter_choose(step), options);
}

static void unsubscribe(const struct step *step) {
    device_unsubscribe(fleet_device(role_choose(step)), filter_choose(step));
}

static void acks_switch(const struct step *step) {
    device_hold_acks(fleet_device(role_choose(step)), step->number / ROLES % 3 != 0);
}

// CONNECTIONS

static void leave(const struct step *step) {
    static const enum device_ending endings[] = {DEVICE_DISCONNECTS, DEVICE_CLOSES,
                                                 DEVICE_ABANDONS};
    device_leave(fleet_device(role_choose(step)),
                 endings[step->number / ROLES % COUNT_OF(endings)]);
}

// The times lie before and behind those of wills, messages and sessions.
static void sleep_and_return(const struct step *step) {
    static const unsigned sleeps_ms[] = {600, 600, 2700, 4700};
    struct device *device = fleet_device(role_choose(step));
    struct step other = *step;
    other.number++;
    device_connect(device);
    flag_await(&device->is_connected, SECONDS(1));
    leave(step);
    publish(&other);
    time_pass(MILLISECONDS(sleeps_ms[step->number / ROLES % COUNT_OF(sleeps_ms)]));
    device_connect(device);
}

static void return_all(const struct step *step) {
    (void)step;
    fleet_return_all();
}

static void take_over(const struct step *step) {
    fleet_take_over(role_choose(step), false);
}

static void start_clean(const struct step *step) {
    fleet_take_over(role_choose(step), true);
}

// OPERATORS

static void data_unload(const struct step *step) {
    clients_disturb(EAST);
    if (step->number % 2)
        rest(EAST, "PUT", NULL, SPACE_PATH "/unload");
    else
        rest(EAST, "PUT", NULL, TOPIC_PATH "/unload", DATA_TOPIC);
}

static void shards_unload(const struct step *step) {
    clients_disturb(EAST);
    if (step->number % 2)
        rest(EAST, "PUT", NULL, "/admin/v2/namespaces/pulsar/system/unload");
    else
        rest(EAST, "PUT", NULL, SHARDS_PATH "/unload");
}

static void compact(const struct step *step) {
    if (step->number % 2)
        rest(EAST, "PUT", NULL, SHARDS_PATH "/compaction");
    else
        rest(EAST, "PUT", NULL, TOPIC_PATH "/compaction", DATA_TOPIC);
}

// Messages are under way on both sides of the change.
static void rules_change(const struct step *step) {
    static bool is_set;
    is_set = !is_set;
    publish(step);
    int status = rest(EAST, "PUT", mqtt_rules_body(is_set), MQTT_RULES_PATH);
    if (status / 100 == 4) rule_broken("operators get answers", "%d %s", status, rest_text());
    publish(step);
}

// Keys move while messages are under way. The auditor sees the new partition when it starts again,
// and has the last number for the mapped topic.
static void partition_add(const struct step *step) {
    static_assert(PARTITIONS_AT_FIRST < 3 && 3 < PARTITIONS_MAX,
                  "three partitions are more, and fit");
    if (history.has_grown || regions_outage_end()) return;
    if (uses(OTHER_STORES) && run.regions > 1) faults_await_repair(WEST);  // east has to ask it
    history.has_grown = true;
    publish(step);
    rest_insist(EAST, "POST", "3", TOPIC_PATH "/partitions", DATA_TOPIC);
    publish(step);
    auditor_stop();
}

// INTERRUPTIONS. An exchange takes a few milliseconds, so another step seldom hits one.

static void exchange_begin(const struct step *step, struct rt_random *random) {
    static void (*const openings[])(const struct step *) = {publish,   publish,   publish_by_pulsar,
                                                            subscribe, take_over, return_all};
    rt_random_seed(random, run.plan->seed + step->number);
    openings[rt_random_below(random, COUNT_OF(openings))](step);
    publish(step);
    time_pass(rt_random_below(random, MILLISECONDS(EXCHANGE_MS)));
}

static void interrupt_by_act(const struct step *step) {
    static void (*const acts[])(const struct step *) = {shards_unload, shards_unload, data_unload,
                                                        take_over,     leave,         subscribe};
    struct rt_random random;
    exchange_begin(step, &random);
    acts[rt_random_below(&random, COUNT_OF(acts))](step);
}

static void interrupt_by_fault(const struct step *step) {
    struct rt_random random;
    struct step fault = *step;
    exchange_begin(step, &random);
    fault.region = EAST;
    fault.act = fault_draw_local(&random, run.plan->features);
    fault_begin(&fault);
    if (step->number % 4) faults_await_repair(EAST);
}

const struct act mqtt_act_rows[] = {
    {"publish by MQTT", publish, .weight = 12, .is_usual = true},
    {"subscribe by MQTT", subscribe, .weight = 9, .is_usual = true},
    {"a device leaves", leave, .weight = 4, .is_usual = true},
    {"a device sleeps and returns", sleep_and_return, .weight = 4},
    {"all devices return", return_all, .weight = 2},
    {"unsubscribe by MQTT", unsubscribe, .weight = 3},
    {"withhold or send acknowledgements", acks_switch, .weight = 4},
    {"take a session over", take_over, .weight = 5},
    {"connect with Clean Start", start_clean, .weight = 1},
    {"publish to the data topic", publish_by_pulsar, .weight = 5},
    {"start or kill the consumer of the data topic", audit, .weight = 2, .is_usual = true},
    {"unload the data topic", data_unload, .weight = 2},
    {"set or remove a rule", rules_change, WITH(MQTT_RULES), .weight = 4, .is_usual = true},
    {"unload the shards", shards_unload, .weight = 3},
    {"compact the data topic or the shards", compact, WITH(COMPACTION), .weight = 2},
    {"interrupt devices by an act", interrupt_by_act, .weight = 3, .is_usual = true},
    {"interrupt devices by a fault", interrupt_by_fault, .weight = 3},
    // mqtt_plan_draw() leaves the last row out of most plans.
    {"add a partition to the data topic", partition_add, WITH(PARTITIONS), .weight = 4,
     .is_usual = true},
};
const unsigned mqtt_act_row_count = COUNT_OF(mqtt_act_rows);
