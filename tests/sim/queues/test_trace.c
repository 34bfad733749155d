// The key index and the history of a topic, as the admin API shows them, while the topic moves and
// its broker is killed. The clients run in the first broker, which is never killed.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/service/service.h"
#include "broker/topic/events.h"
#include "runtime/json/json.h"
#include "tests/lib/seeds.h"
#include "tests/sim/handles/places.h"

enum { MESSAGES = 300, FAULTS = 10 };

#define SMALL_LEDGERS \
    "--managedLedgerMaxEntriesPerLedger=5", "--managedLedgerMinLedgerRolloverTimeMinutes=0"
#define KEEPS_ALL "--defaultRetentionTimeInMinutes=-1", "--defaultRetentionSizeInMB=-1"
#define BOTH "{\"queue.index\":\"true\",\"queue.trace\":\"true\"}"
#define CHECK(condition) \
    cr_assert(condition, "seed %llu: %s: %s", stage_seed, #condition, stage_response())

static struct test_writer *const writer = &writers[0];
static struct test_subscriber *const subscriber = &subscribers[0];
static json_t *answer;  // the latest one

static unsigned draw(unsigned below) {
    return (unsigned)rt_random_below(rt_sim_random(world.sim), below);
}

// ASKING

// Returns false if the broker has refused the request.
static bool get(const char *path) {
    json_decref(answer);
    answer = NULL;
    if (stage_request("GET", path, "") != 200) return false;
    const char *body = strstr(stage_response(), "\r\n\r\n");
    CHECK(body && !rt_json_parse(rt_bytes_of(body + 4), &answer, NULL));
    return true;
}

static json_int_t number_of(const char *member) {
    return json_integer_value(json_object_get(answer, member));
}

static bool is_complete(const json_t *object) {
    return json_is_true(json_object_get(object, "complete"));
}

static bool key_ask(unsigned number) {
    char path[128];
    snprintf(path, sizeof(path), TOPIC_PATH "/trace?key=%u", number);
    return get(path);
}

// Returns the message of the answer that has the position of the writer's result, or NULL.
static const json_t *message_of(unsigned number) {
    const struct broker_message_id *id = &writer->writes[number].result.id;
    const json_t *message;
    char text[64];
    size_t i;
    int size = snprintf(text, sizeof(text), "%" PRId64 ":%" PRId64, id->ledger, id->entry);
    json_array_foreach(json_object_get(answer, "messages"), i, message) {
        const char *own = rt_json_text_of(message, "id");
        if (strncmp(own, text, (size_t)size) == 0 && (!own[size] || own[size] == ':'))
            return message;
    }
    return NULL;
}

static const json_t *history_ask(unsigned number) {
    CHECK(key_ask(number) && message_of(number));
    return json_object_get(message_of(number), "history");
}

static bool has_event(const json_t *history, const char *name) {
    const json_t *event;
    size_t i;
    json_array_foreach(json_object_get(history, "events"), i, event) {
        if (strcmp(rt_json_text_of(event, "event"), name) == 0) return true;
    }
    return false;
}

static void index_await(void) {
    for (unsigned i = 0; !get(TOPIC_PATH "/stats") || number_of("keyIndexBacklog"); i++) {
        CHECK(i < 600);
        stage_run(200);
    }
}

// STEPS

static void topic_open(uint64_t seed, const char *const *flags, const char *properties) {
    memset(writers, 0, sizeof(writers));
    memset(subscribers, 0, sizeof(subscribers));
    stage_open(seed, false, flags);
    admin_expect("PUT", TOPIC_PATH, properties);
    subscriber_open(0, &(struct test_subscriber){.acks = true});
    AWAIT(subscriber->state.has_opened);
}

static void publishing_start(unsigned count, unsigned pace_ms, bool batches) {
    writer_open(0, &(struct test_writer){.wanted = count,
                                         .pace_ms = pace_ms,
                                         .options = {.batches = batches,
                                                     .batch_delay_us = 100000,
                                                     .timeout_ms = RT_NO_TIMEOUT}});
}

static void consuming_await(void) {
    AWAIT(writer->stored == writer->wanted && subscriber->distinct == writer->wanted);
    for (unsigned i = 0;; i++) {
        const json_t *all =
            get(TOPIC_PATH "/stats") ? json_object_get(answer, "subscriptions") : NULL;
        if (all && !json_integer_value(json_object_get(json_object_get(all, "a"), "msgBacklog")))
            return;
        CHECK(i < 600);
        stage_run(200);
    }
}

static void owner_kill(void) {
    rt_sim_crash(stage_node(1), RT_SIM_KILL);
    stage_run(draw(500));
    rt_sim_start(stage_node(1));
    stage_run(60000);
}

static void topic_close(void) {
    json_decref(answer);
    answer = NULL;
    all_close();
}

// THE DRILL

static void fault_inject(bool may_fail) {
    struct rt_sim_node *bookie = world.sim_nodes[draw(BOOKIES)];
    switch (draw(may_fail ? 4 : 2)) {
    case 0: (void)stage_request("PUT", TOPIC_PATH "/unload", ""); break;
    case 1: stage_move(draw(BROKERS)); break;
    case 2:
        stage_move(1);
        stage_run(2000 + draw(1000));
        owner_kill();
        break;
    default:
        rt_sim_crash(bookie, RT_SIM_POWER_LOSS);
        stage_run(draw(500));
        rt_sim_start(bookie);
        stage_run(1000);
    }
}

static void message_check(unsigned number) {
    const json_t *history = history_ask(number);
    CHECK(is_complete(answer) && !number_of("scannedEntries"));
    const json_t *state = json_array_get(json_object_get(message_of(number), "subscriptions"), 0);
    CHECK(strcmp(rt_json_text_of(state, "state"), "acknowledged") == 0);
    bool is_whole = has_event(history, "stored") && has_event(history, "sent") &&
                    has_event(history, "acknowledged");
    CHECK(is_whole || json_array_size(json_object_get(history, "gaps")));
}

static void drill_run(uint64_t seed) {
    topic_open(seed, FLAGS(SMALL_LEDGERS, KEEPS_ALL), BOTH);
    publishing_start(0, 40, seed % 3 == 0);
    AWAIT(writer->state.has_opened);
    for (unsigned i = 0; i < FAULTS; i++) {
        test_writer_add(writer, MESSAGES / FAULTS);
        stage_run(draw(1000));
        fault_inject(seed % 2);
        if (!writer->stored) continue;
        unsigned number = draw(writer->stored);
        if (key_ask(number)) CHECK(message_of(number) || !is_complete(answer));
    }
    consuming_await();
    admin_expect("PUT", TOPIC_PATH "/unload", "");
    index_await();
    for (unsigned number = draw(7); number < MESSAGES; number += 7) message_check(number);
    CHECK(key_ask(MESSAGES) && is_complete(answer));
    CHECK(!json_array_size(json_object_get(answer, "messages")));
    topic_close();
}

Test(sim_trace, each_key_is_found_and_each_event_is_there_or_in_a_gap, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(4, NULL, 0);
    uint64_t seed;
    while (test_seeds_next(&seeds, &seed)) drill_run(seed);
}

// SINGLE CASES

Test(sim_trace, a_kill_leaves_a_gap_for_open_messages_and_an_unload_leaves_none) {
    topic_open(test_seed(), FLAGS(KEEPS_ALL), BOTH);
    stage_move(1);
    publishing_start(10, 0, false);
    consuming_await();
    stage_run(3000);
    admin_expect("PUT", TOPIC_PATH "/unload", "");
    CHECK(is_complete(history_ask(9)));
    stage_move(1);
    test_writer_add(writer, 1);
    consuming_await();
    stage_run(3000);
    test_writer_add(writer, 1);
    AWAIT(writer->stored == 12);
    owner_kill();
    consuming_await();
    CHECK(is_complete(history_ask(10)));
    CHECK(json_array_size(json_object_get(history_ask(11), "gaps")) == 1);
    topic_close();
}

Test(sim_trace, entries_that_are_stored_while_the_topic_closes_have_their_event) {
    topic_open(test_seed(), FLAGS(SMALL_LEDGERS, KEEPS_ALL), BOTH);
    publishing_start(1, 0, false);
    for (unsigned i = 0; i < 3; i++) {
        consuming_await();
        test_writer_add(writer, 30);
        admin_expect("PUT", TOPIC_PATH "/unload", "");
    }
    consuming_await();
    for (unsigned number = 0; number < writer->stored; number++) {
        const json_t *message;
        size_t i;
        CHECK(key_ask(number) && message_of(number));
        json_array_foreach(json_object_get(answer, "messages"), i, message) {
            CHECK(has_event(json_object_get(message, "history"), "stored"));
        }
    }
    topic_close();
}

Test(sim_trace, a_late_index_covers_older_entries_and_is_trimmed_with_the_topic) {
    topic_open(test_seed(), FLAGS(SMALL_LEDGERS, KEEPS_ALL), "{}");
    publishing_start(200, 20, false);
    consuming_await();
    CHECK(key_ask(3) && message_of(3) && number_of("scannedEntries") == 200);
    admin_expect("PUT", TOPIC_PATH "/properties", "{\"queue.index\":\"true\"}");
    index_await();
    CHECK(number_of("keyIndexRuns") > 32);  // more than one end record lists
    admin_expect("PUT", TOPIC_PATH "/unload", "");
    CHECK(key_ask(3) && message_of(3) && number_of("indexedEntries") >= 190);
    admin_expect("DELETE", TOPIC_PATH "/truncate", "");
    stage_run(130000);
    CHECK(get(TOPIC_PATH "/stats") && number_of("keyIndexRuns") == 0);
    CHECK(key_ask(3) && !message_of(3) && is_complete(answer));
    topic_close();
}

Test(sim_trace, keys_and_events_outlive_their_entries_until_the_retention_ends) {
    topic_open(
        test_seed(), FLAGS(SMALL_LEDGERS),
        "{\"queue.index\":\"true\",\"queue.trace\":\"true\",\"queue.trace.retention\":\"8m\"}");
    publishing_start(30, 20, false);
    consuming_await();
    stage_run(250000);
    admin_expect("PUT", TOPIC_PATH "/unload", "");
    const json_t *history = history_ask(3);
    CHECK(json_is_true(json_object_get(message_of(3), "isTrimmed")));
    CHECK(is_complete(history) && has_event(history, "acknowledged"));
    stage_run(600000);
    CHECK(key_ask(3) && !message_of(3));
    char path[128];
    snprintf(path, sizeof(path), TOPIC_PATH "/trace?id=%" PRId64 ":%" PRId64,
             writer->writes[3].result.id.ledger, writer->writes[3].result.id.entry);
    CHECK(get(path) && message_of(3));
    CHECK(!has_event(json_object_get(message_of(3), "history"), "stored"));
    topic_close();
}

// Of 30 messages only the first stays unacknowledged. THINNED lies in the third of their ledgers.
enum { THINNED = 12 };

static void thinned_topic_open(const char *properties) {
    topic_open(test_seed(), FLAGS(SMALL_LEDGERS), properties);
    subscriber->acks = false;
    publishing_start(30, 20, false);
    AWAIT(writer->stored == 30 && subscriber->distinct == 30);
    for (unsigned i = 1; i < 30; i++) CHECK(!test_subscriber_act(subscriber, TEST_ACK_STORED, i));
    stage_run(250000);
}

static void thinned_message_check(void) {
    const json_t *message = message_of(THINNED);
    CHECK(is_complete(answer) && json_is_true(json_object_get(message, "isTrimmed")));
    CHECK(has_event(json_object_get(message, "history"), "acknowledged"));
}

// The owner that has thinned a topic still has the ordinals of the entries, and the next has not.
static void thinned_key_check(const char *properties, bool is_found) {
    thinned_topic_open(properties);
    for (unsigned owner = 0; owner < 2; owner++) {
        CHECK(key_ask(0) && message_of(0) && is_complete(answer));
        CHECK(key_ask(29) && message_of(29) && is_complete(answer));
        CHECK(key_ask(THINNED) && is_complete(answer) && !message_of(THINNED) == !is_found);
        if (is_found) thinned_message_check();
        admin_expect("PUT", TOPIC_PATH "/unload", "");
    }
    topic_close();
}

Test(sim_trace, thinned_entries_are_not_lost_for_a_scan) {
    thinned_key_check("{}", false);
}

Test(sim_trace, thinned_entries_are_not_lost_for_the_index) {
    thinned_key_check("{\"queue.index\":\"true\"}", false);
}

Test(sim_trace, thinned_entries_keep_their_history_by_key) {
    thinned_key_check(BOTH, true);
}

Test(sim_trace, thinned_entries_keep_their_history_by_id) {
    const struct broker_message_id *id = &writer->writes[THINNED].result.id;
    char path[128];
    thinned_topic_open(BOTH);
    snprintf(path, sizeof(path), TOPIC_PATH "/trace?id=%" PRId64 ":%" PRId64, id->ledger,
             id->entry);
    for (unsigned owner = 0; owner < 2; owner++) {
        CHECK(get(path));
        thinned_message_check();
        admin_expect("PUT", TOPIC_PATH "/unload", "");
    }
    topic_close();
}

Test(sim_trace, a_search_without_storage_is_not_complete) {
    topic_open(test_seed(), FLAGS(SMALL_LEDGERS, KEEPS_ALL), BOTH);
    publishing_start(30, 20, false);
    consuming_await();
    admin_expect("PUT", TOPIC_PATH "/unload", "");
    index_await();
    stage_run(5000);
    for (unsigned i = 0; i < BOOKIES; i++) rt_sim_crash(world.sim_nodes[i], RT_SIM_KILL);
    CHECK(key_ask(MESSAGES) && !is_complete(answer) && *rt_json_text_of(answer, "next"));
    for (unsigned i = 0; i < BOOKIES; i++) rt_sim_start(world.sim_nodes[i]);
    stage_run(30000);
    CHECK(is_complete(history_ask(3)) && is_complete(answer));
    topic_close();
}

Test(sim_trace, events_that_cannot_be_stored_become_a_gap) {
    topic_open(test_seed(), FLAGS(KEEPS_ALL), BOTH);
    subscriber->acks = false;
    publishing_start(2, 0, false);
    AWAIT(subscriber->distinct == 2);
    CHECK(!test_subscriber_act(subscriber, TEST_ACK_STORED, 0));
    stage_run(3000);
    for (unsigned i = 0; i < BOOKIES; i++) rt_sim_crash(world.sim_nodes[i], RT_SIM_KILL);
    (void)test_subscriber_act(subscriber, TEST_GIVE_BACK, 1);
    stage_run(120000);
    for (unsigned i = 0; i < BOOKIES; i++) rt_sim_start(world.sim_nodes[i]);
    stage_run(60000);
    CHECK(is_complete(history_ask(0)));
    CHECK(json_array_size(json_object_get(history_ask(1), "gaps")));
    topic_close();
}

static void events_flood(struct broker_service *service, void *argument) {
    struct broker_topic *topic = broker_topic_find(service->topics, rt_bytes_of(TOPIC));
    (void)argument;
    for (uint32_t i = 0; topic && i < 120000; i++)
        BROKER_HAPPENED(topic, BROKER_EVENT_CHECKED, 2, 2, .count = i);
}

Test(sim_trace, events_beyond_the_budget_are_counted_and_become_a_gap) {
    topic_open(test_seed(), FLAGS(KEEPS_ALL), BOTH);
    publishing_start(2, 0, false);
    consuming_await();
    EACH_PLACE (i) stage_call(i, events_flood, NULL);
    CHECK(get(TOPIC_PATH "/stats") && number_of("traceDroppedEvents") > 0);
    stage_run(3000);
    admin_expect("PUT", TOPIC_PATH "/unload", "");
    CHECK(is_complete(history_ask(0)));
    const json_t *gap = json_array_get(json_object_get(history_ask(1), "gaps"), 0);
    CHECK(strcmp(rt_json_text_of(gap, "reason"), "gapUnderLoad") == 0);
    topic_close();
}

Test(sim_trace, a_search_goes_on_through_the_partitions_of_another_broker) {
    enum { PARTITIONS = 3, ROUNDS = 6 };
    char path[128] = TOPIC_PATH "/trace?key=0&limit=2";
    size_t found = 0;
    stage_open(test_seed(), false, FLAGS(KEEPS_ALL));
    admin_expect("PUT", TOPIC_PATH "/partitions", "3");
    for (unsigned i = 0; i < ROUNDS; i++) {
        char name[64];
        snprintf(name, sizeof(name), TOPIC "-partition-%u", i % PARTITIONS);
        writer_open(0, &(struct test_writer){.wanted = 2, .options.topic = name});
        AWAIT(writer->stored == 2);
        writer_close(0);
    }
    stage_move(1);
    for (unsigned answers = 1; get(path); answers++) {
        found += json_array_size(json_object_get(answer, "messages"));
        if (is_complete(answer)) break;
        CHECK(answers <= PARTITIONS && found == 2 * (size_t)answers);
        snprintf(path, sizeof(path), TOPIC_PATH "/trace?key=0&limit=2&from=%s",
                 rt_json_text_of(answer, "next"));
    }
    CHECK(found == ROUNDS && is_complete(answer));
    topic_close();
}

Test(sim_trace, a_kill_after_the_end_of_a_chapter_leaves_no_gap_for_finished_messages) {
    topic_open(test_seed(), FLAGS(KEEPS_ALL),
               "{\"queue.trace\":\"true\",\"queue.trace.retention\":\"20m\"}");
    stage_move(1);
    publishing_start(3, 0, false);
    consuming_await();
    stage_run(500000);
    owner_kill();
    CHECK(is_complete(history_ask(1)));
    topic_close();
}
