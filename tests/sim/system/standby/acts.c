// What operators do to a standby namespace, and the acts of ../acts.c that make sense in one.
#include <string.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/standby.h"

#define STANDBY_PATH SPACE_PATH "/standby"
enum { SWITCH_S = 8, PAUSE_MAX_MS = 5000, ACK_TRAVEL_MS = 300 };

static unsigned active = EAST;

unsigned standby_active(void) {
    return active;
}

static json_int_t number_of(const char *member) {
    return json_integer_value(rest_json(member, NULL));
}

static bool answer_names(unsigned region) {
    const char *name = json_string_value(rest_json("active", NULL));
    return name && strcmp(name, region_names[region]) == 0;
}

bool standby_was_calm(uint64_t since_ns) {
    for (unsigned r = 0; r < 2; r++) {
        if (!region_was_calm(r, since_ns, now_ns()) || region_moved_bundle(r, since_ns, now_ns()))
            return false;
    }
    return !regions_outage_end();
}

// SWITCHING

// Returns whether this request has handed the namespace over.
static bool switch_request(unsigned asked, unsigned to) {
    standby_note_attempt(to);
    int status = rest(asked, "POST", NULL, STANDBY_PATH "/switch?to=%s&timeout=%d",
                      region_names[to], SWITCH_S);
    if (status == 200) active = to;
    if (status != 200 || !rest_json("pauseMs", NULL)) return false;
    standby_note_switch(to);
    run.verdict->standby_reached[STANDBY_SWITCH]++;
    run.verdict->standby_reached[STANDBY_ABORTED_TXN] += (unsigned)number_of("abortedTransactions");
    return true;
}

// The consumer of the replicated subscription stops before the switch, and goes on in the other
// region. It gets nothing that it had acknowledged.
static void switch_with_consumer(const struct step *step) {
    unsigned from = active, to = !active, topic = step->topic;
    bool was_done[MESSAGES_MAX] = {false};
    uint64_t began_ns = now_ns();
    if (roamer_place(topic).region != from) roamer_move(topic);
    consumer_grant(roamer_place(topic), step->number % 20);
    time_pass(MILLISECONDS(ACK_TRAVEL_MS));
    consumer_stop(roamer_place(topic));
    for (unsigned i = 0; i < message_count; i++) {
        const struct fate *fate = &messages[i].in[from].fates[ROAMING];
        was_done[i] = messages[i].topic == topic && fate->is_done && fate->stored.is_known &&
                      oracle_is_stored_once(&messages[i], from) &&
                      !messages[i].in[to].fates[ROAMING].has_come;
    }
    devices_act(step);
    if (!switch_request(step->region, to)) return;
    if (number_of("pauseMs") > PAUSE_MAX_MS && standby_was_calm(began_ns))
        rule_broken("a switch pauses briefly", "%.200s", rest_text());
    roamer_move(topic);
    consumer_grant(roamer_place(topic), 30);
    time_pass(SECONDS(1));
    for (unsigned i = 0; i < message_count && standby_was_calm(began_ns); i++) {
        run.verdict->standby_reached[STANDBY_POSITION] += was_done[i];
        if (was_done[i] && messages[i].in[to].fates[ROAMING].has_come)
            rule_broken("a switch repeats nothing", "%s comes again", message_text(&messages[i]));
    }
}

// A fault begins within the first 20 ms of the request, or the brokers are killed up to 200 ms
// later. The operator then repeats the request, aborts it, or does nothing.
static void switch_interrupt(const struct step *step) {
    struct rt_random random;
    struct step fault = *step;
    unsigned from = active, to = !active;
    rt_random_seed(&random, run.plan->seed + step->number);
    fault.act =
        rt_random_below(&random, 2) ? fault_draw_local(&random, 0) : act_find("kill a broker");
    fault.number = 3 * (unsigned)rt_random_below(&random, rt_random_below(&random, 2) ? 333 : 3333);
    fault_begin(&fault);
    if (switch_request(from, to)) return;
    run.verdict->standby_reached[STANDBY_INTERRUPTED]++;
    if (step->number % 3 == 0) return;
    faults_await_repair(fault.region);
    if (step->number % 3 == 1)
        (void)switch_request(from, to);
    else
        rest(from, "POST", NULL, STANDBY_PATH "/abort");
}

// PROMOTING

static void promote_in(unsigned region) {
    uint64_t began_ns = now_ns();
    standby_note_promotion(region);
    devices_note_promotion();
    if (rest(region, "POST", NULL, STANDBY_PATH "/promote?force=true") != 200) return;
    active = region;
    run.verdict->standby_reached[STANDBY_PROMOTION]++;
    bool has_all_ends = rest_json("ends", NULL) && !rest_json("objection", NULL);
    json_int_t epoch = number_of("epoch");
    if (!has_all_ends || !region_was_calm(region, began_ns, now_ns())) return;
    if (rest(!region, "GET", NULL, STANDBY_PATH) == 200 && number_of("epoch") < epoch)
        standby_note_promoted(region);
}

static void promote(const struct step *step) {
    promote_in(step->region);
}

static void in_active(const struct step *step, const char *name) {
    struct step moved = *step;
    if (step->number % 5) moved.region = active;
    devices_act(step);
    act_find(name)->run(&moved);
    standby_note_messages();
}

// The former region goes on writing while the two are apart.
static void promote_in_outage(const struct step *step) {
    struct step outage = *step, writing = *step;
    outage.act = act_find("cut the regions apart");
    outage.number = 1;
    outage.duration_ms = 8000;
    writing.region = active;
    fault_begin(&outage);
    in_active(step, uses(HALVES) && step->number % 2 ? "prepare half messages" : "publish");
    time_pass(MILLISECONDS(step->number % 50));
    promote_in(!active);
    act_find("publish")->run(&writing);
    standby_note_messages();
}

// APPLICATIONS

#define IN_ACTIVE(function, name)                   \
    static void function(const struct step *step) { \
        in_active(step, name);                      \
    }
#define ANYWHERE(function, name)                    \
    static void function(const struct step *step) { \
        act_find(name)->run(step);                  \
    }
IN_ACTIVE(publish, "publish")
IN_ACTIVE(transact, "work in a transaction")
IN_ACTIVE(prepare, "prepare half messages")
IN_ACTIVE(checks_answer, "answer checks")
IN_ACTIVE(schema_change, "publish with another schema")
IN_ACTIVE(kafka_publish, "publish by Kafka")
IN_ACTIVE(kafka_transact, "work in a transaction of Kafka")
ANYWHERE(kafka_consume, "consume by Kafka")
ANYWHERE(consume, "consume")
ANYWHERE(consumer_kill, "kill a consumer")
ANYWHERE(producer_kill, "kill a producer")
ANYWHERE(fetch, "fetch")
ANYWHERE(unload, "unload")
ANYWHERE(companion_unload, "unload the half messages")
ANYWHERE(compact, "compact")
ANYWHERE(offload, "offload")

static const struct act rows[] = {
    {"switch the namespace", switch_with_consumer, .traits = STANDBY, .weight = 4,
     .is_usual = true},
    {"interrupt a switch by a fault", switch_interrupt, .traits = STANDBY, .weight = 3},
    {"promote the region", promote, .traits = STANDBY, .weight = 2},
    {"promote the standby during an outage", promote_in_outage, .traits = STANDBY, .weight = 2},
    {"publish, mostly in the active region", publish, .weight = 12, .is_usual = true},
    {"transact, mostly in the active region", transact, WITH(TRANSACTIONS), .weight = 6,
     .is_usual = true},
    {"prepare, mostly in the active region", prepare, WITH(HALVES), .weight = 6, .is_usual = true},
    {"answer checks, mostly in the active region", checks_answer, WITH(HALVES), .weight = 3},
    {"change the schema, mostly in the active region", schema_change, WITH(SCHEMAS), .weight = 2},
    {"publish by Kafka, mostly in the active region", kafka_publish, WITH(KAFKA), .weight = 10,
     .is_usual = true},
    {"transact by Kafka, mostly in the active region", kafka_transact, WITH(KAFKA_TRANSACTIONS),
     .weight = 6, .is_usual = true},
    {"consume by Kafka", kafka_consume, WITH(KAFKA), .weight = 5, .is_usual = true},
    {"consume", consume, .weight = 6, .is_usual = true},
    {"kill a consumer", consumer_kill, .weight = 1},
    {"kill a producer", producer_kill, .weight = 1},
    {"fetch", fetch, WITH(FETCHES), .weight = 3},
    {"unload", unload, .weight = 3},
    {"unload the half messages", companion_unload, WITH(HALVES), .weight = 2},
    {"compact", compact, WITH(COMPACTION), .weight = 3, .is_usual = true},
    {"offload", offload, WITH(OFFLOAD), .weight = 2},
};

const struct act *standby_act_find(const char *name) {
    for (unsigned i = 0; i < COUNT_OF(rows); i++) {
        if (strcmp(rows[i].name, name) == 0) return &rows[i];
    }
    return act_find(name);
}

// The rules of the features that are left out expect each region to act by itself.
void standby_plan_draw(struct plan *plan, uint64_t seed) {
    static const enum feature left_out[] = {SHADOWS,  TIME_TO_LIVE, QUOTAS,      NNG,
                                            MACHINES, EXPIRY,       RETRIES,     TRACE,
                                            CHANGES,  KAFKA_LATER,  KAFKA_SHARES};
    const uint64_t third[] = {0, WITH(QUEUES) | WITH(HALVES), WITH(KAFKA)};
    plan_draw_features(plan, seed,
                       WITH(REPLICATION) | WITH(REPLICATED_SUBSCRIPTIONS) | WITH(RETENTION) |
                           third[seed % 3]);
    plan->traits = (plan->traits & ~(unsigned)THIRD_REGION) | STANDBY;
    for (unsigned i = 0; i < COUNT_OF(left_out); i++) plan_remove_feature(plan, left_out[i]);
    plan_draw_steps(plan, rows, COUNT_OF(rows));
}

// THE BEGINNING AND THE END

// The model cannot know at each moment which region takes producers, so it excuses all refusals.
// standby_settle shows that one does.
void standby_prepare(void) {
    for (unsigned r = 0; r < 2; r++) oracle_limit(r, (struct limits){.refuses = true});
    rest_insist((unsigned)(run.plan->seed / 2 % 2), "POST", NULL, STANDBY_PATH "/enable?to=east");
    standby_note_switch(EAST);
    // Each region counts by itself the messages from before their topic has offsets.
    for (unsigned i = 0; uses(KAFKA) && i < 2 * TOPICS; i++)
        rest_insist(i / TOPICS, "PUT", "{\"kafka.retention.ms\":\"-1\"}", TOPIC_PATH "/properties",
                    topic_names[i % TOPICS]);
    if (uses(KAFKA)) time_pass(SECONDS(1));
    devices_prepare();
}

static void disagreement_find(struct lack *lack) {
    json_int_t epochs[2] = {0};
    bool names_west[2] = {false};
    for (unsigned r = 0; r < 2; r++) {
        rest(r, "POST", NULL, STANDBY_PATH "/abort");
        rest_insist(r, "GET", NULL, STANDBY_PATH);
        epochs[r] = json_is_true(rest_json("isDraining", NULL)) ? -1 - (int)r : number_of("epoch");
        names_west[r] = answer_names(WEST);
    }
    active = names_west[EAST] ? WEST : EAST;
    if (epochs[EAST] != epochs[WEST] || names_west[EAST] != names_west[WEST])
        lack_note(lack, "the regions agree on the active one", "west has %.200s", rest_text());
}

static void switch_lack_find(struct lack *lack) {
    static unsigned to = REGIONS;
    if (to == REGIONS) to = !active;
    (void)switch_request(!to, to);
    if (active != to) lack_note(lack, "a switch succeeds without faults", "%.300s", rest_text());
}

static void receipt_lack_find(struct lack *lack) {
    static unsigned last = MESSAGES_MAX;
    if (message_count == MESSAGES_MAX) return;
    if (last == MESSAGES_MAX || messages[last].state == UNKNOWN) {
        producer_publish(active, 0, 1, false);
        standby_note_messages();
        last = message_count - 1;
    }
    if (messages[last].state != CONFIRMED)
        lack_note(lack, "the active region takes messages", "%s has no receipt",
                  message_text(&messages[last]));
}

void standby_settle(void) {
    for (unsigned r = 0; r < 2; r++) time_pass_until(oracle_calm_ns(r));
    lack_await(disagreement_find);
    lack_await(switch_lack_find);
    for (unsigned i = 0; i < 2 * TOPICS; i++) producer_stop(i / TOPICS, i % TOPICS);
    lack_await(receipt_lack_find);
    devices_settle();
}

static void mode_lack_find(struct lack *lack) {
    rest(active, "POST", NULL, STANDBY_PATH "/disable?force=true");
    rest_insist(!active, "GET", NULL, STANDBY_PATH);
    if (answer_names(active)) lack_note(lack, "standby mode ends", "%.200s", rest_text());
}

void standby_end(void) {
    standby_rules_check();
    regions_separate(false);
    lack_await(mode_lack_find);
}
