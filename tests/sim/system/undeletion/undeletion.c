// The oracle is told nothing, so all that was owed stays owed, at the same positions and offsets.
#include "tests/sim/system/undeletion/undeletion.h"

#include <string.h>

#include "runtime/random.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/fetchers.h"
#include "tests/sim/system/kafka/offsets.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/together/together.h"

#define DELETED_PATH "/admin/v2/deletedTopics/" SPACE
#define RULE "a deleted topic can be brought back"

enum { ID_SIZE = 24, SWEEPS_MS = 5000, RETURN_MS = 40, TRIES_MAX = 60 };

// These topics are not kept, do not return into their namespace, or return without some state.
static bool is_exempt(const struct step *step) {
    const uint64_t features =
        WITH(REPLICATION) | WITH(SHADOWS) | WITH(HALVES) | WITH(RETRIES) | WITH(TRACE);
    return (run.plan->features & features) || run.has_offload_policy || has_trait(FULL_BOOKIES) ||
           (has_guests() && step->topic == 0);
}

static bool id_find(unsigned region, unsigned topic, char id[ID_SIZE]) {
    rest_insist(region, "GET", NULL, DELETED_PATH);
    const json_t *rows = rest_json(NULL);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *local = strrchr(json_string_value(json_object_get(row, "topic")), '/') + 1;
        if (strcmp(local, topic_names[topic]) != 0) continue;
        snprintf(id, ID_SIZE, "%s", json_string_value(json_object_get(row, "id")));
        return true;
    }
    return false;
}

// Only a topic without messages is not kept.
static void empty_replace(unsigned region, unsigned topic) {
    struct audience_place place;
    for (unsigned i = 0; audience_next(&place, &i);) {
        const struct message *owed = oracle_find_owed(place);
        if (owed && place.topic == topic && place.audience == ORDERED)
            rule_broken(RULE, "it is not listed, but had %s", message_text(owed));
    }
    topic_prepare(region, topic);
    oracle_log_replaced(region, topic, true);
    fetchers_rewind(region, topic);
    offsets_forget(region, topic);
}

static void fault_aim(const struct step *step) {
    struct rt_random random;
    struct step fault = *step;
    rt_random_seed(&random, run.plan->seed + step->number);
    fault.act = fault_draw_local(&random, 0);
    fault_begin_after(&fault, rt_random_below(&random, MILLISECONDS(RETURN_MS)));
}

// 404: an attempt without an answer has completed it.
static void topic_return(unsigned region, const char *id) {
    for (unsigned tries = 0;; tries++) {
        const int status = rest(region, "POST", NULL, DELETED_PATH "/%s", id);
        if (status == 200 || (status == 404 && tries)) return;
        if (tries == TRIES_MAX || status == 410 || status == 412)
            rule_broken(RULE, "%d %.400s", status, rest_text());
        faults_await_repair(region);
        time_pass(SECONDS(1));
    }
}

void topic_undelete(const struct step *step) {
    const unsigned region = step->region, topic = step->topic;
    char id[ID_SIZE];
    if (is_exempt(step)) return;
    faults_await_repair(region);
    clients_stop(region, topic);
    // A transaction that ends while its topic is deleted is aborted there.
    const bool transacts = uses(TRANSACTIONS) || uses(KAFKA_TRANSACTIONS);
    time_pass(MILLISECONDS(transacts ? 2 * txn_timeout_ms() : 10));
    while (id_find(region, topic, id)) rest_insist(region, "DELETE", NULL, DELETED_PATH "/%s", id);
    clients_disturb(region);
    rest_insist(region, "DELETE", NULL, TOPIC_PATH "%s?force=true", topic_names[topic],
                run.partitions[topic] ? "/partitions" : "");
    backup_forget(region);
    if (!id_find(region, topic, id)) return empty_replace(region, topic);
    if (step->number % 2) time_pass(MILLISECONDS(SWEEPS_MS));
    if (step->number / 2 % 2) fault_aim(step);
    topic_return(region, id);
    faults_await_begin();
}
