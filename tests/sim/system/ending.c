// The end of a run: faults are repaired, the system is left alone, and then it must have and
// deliver all that is owed. At last everything is deleted, and nothing may be left.
#include <string.h>

#include "broker/storage/log/intent.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/elasticity.h"
#include "tests/sim/system/halves.h"
#include "tests/sim/system/kafka/acts.h"
#include "tests/sim/system/last_values.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/together/together.h"

enum { ALONE_S = 60 };  // for the regions to catch up

// Waits longer and longer. Returns false when the time is over.
static bool wait_more(uint64_t began_ns, enum recovery kind) {
    if (recovery_is_overdue(kind, began_ns)) return false;
    time_pass(MILLISECONDS(20) + (now_ns() - began_ns) / 3);
    return true;
}

// LEFT ALONE

static void broadcast_await(struct audience_place place) {
    const struct message *missing = NULL;
    for (uint64_t began_ns = now_ns(); (missing = oracle_find_owed(place));) {
        if (!wait_more(began_ns, OF_DELIVERIES))
            rule_overdue("broadcasts lack nothing without a fault", "%s lacks %s",
                         audience_text(place), message_text(missing));
    }
}

static void clients_end(void) {
    for (uint64_t began_ns = now_ns(); oracle_has_unanswered() && wait_more(began_ns, OF_RECEIPTS);)
        oracle_check_producers();
    for (unsigned i = 0; i < run.regions * TOPICS; i++)
        broadcast_await((struct audience_place){i / TOPICS, i % TOPICS, LISTENING});
    for (unsigned r = 0; r < run.regions; r++) {
        for (unsigned t = 0; t < TOPICS; t++) clients_stop(r, t);
    }
}

// No client touches a topic while the regions catch up. Then they are separated, so that consumers
// cannot help either.
static void regions_leave_alone(void) {
    if (!uses(REPLICATION)) return;
    uint64_t calm_ns = 0;
    for (unsigned r = 0; r < run.regions; r++) {
        if (oracle_calm_ns(r) > calm_ns) calm_ns = oracle_calm_ns(r);
    }
    bool has_transactions = uses(TRANSACTIONS) || uses(KAFKA_TRANSACTIONS);
    time_pass(wait_timeout_ns(ALONE_S, calm_ns > now_ns() ? 10 : has_transactions ? 6 : 2));
    regions_separate(true);
}

// DELIVERY

static bool is_consumed_here(struct audience_place place) {
    if (place.audience == LISTENING) return false;
    return place.audience != ROAMING || place.region == roamer_place(place.topic).region;
}

static const char *stream_name(struct audience_place place, unsigned partition) {
    static char name[64];
    if (place.audience != SHADOWING) return partition_name(place.topic, partition);
    if (!run.partitions[place.topic]) return shadow_name;
    snprintf(name, sizeof(name), "%s-partition-%u", shadow_name, partition);
    return name;
}

static _Noreturn void missing_report(struct audience_place place, const struct message *message) {
    unsigned partition = message->partition < 0 ? 0 : (unsigned)message->partition;
    bool is_remote = message->region != place.region;
    bool has_arrived = message->in[place.region].position.is_known;
    char reason[400] = "";
    if (is_remote && !has_arrived) {
        rest(message->region, "GET", NULL, TOPIC_PATH "/stats",
             partition_name(place.topic, partition));
        json_t *view = rest_json("replication", region_names[place.region], NULL);
        snprintf(reason, sizeof(reason), "replicationBacklog %lld",
                 (long long)json_integer_value(json_object_get(view, "replicationBacklog")));
    } else if (!audience_rows[place.audience].is_reader) {
        rest(place.region, "GET", NULL, TOPIC_PATH "/subscription/%s/why-blocked",
             stream_name(place, partition), audience_rows[place.audience].name);
        snprintf(reason, sizeof(reason), "why-blocked %.300s", rest_text());
    }
    rule_overdue(is_remote && !has_arrived                 ? "messages reach the other region"
                 : audience_rows[place.audience].is_reader ? "retained messages can be read"
                                                           : "messages reach each subscription",
                 "%s lacks %s; %s; %s", audience_text(place), message_text(message),
                 consumer_trouble(place), reason);
}

static void deliveries_await(bool of_readers) {
    for (uint64_t began_ns = now_ns();;) {
        struct audience_place place, lacking = {0};
        const struct message *missing = NULL;
        for (unsigned i = 0; audience_next(&place, &i);) {
            if (audience_rows[place.audience].is_reader != of_readers || !is_consumed_here(place))
                continue;
            consumer_grant(place, ALL_MESSAGES);
            if (!missing && (missing = oracle_find_owed(place))) lacking = place;
        }
        if (!missing) return;
        if (!wait_more(began_ns, OF_DELIVERIES)) missing_report(lacking, missing);
    }
}

// The first chunks of a message wait for an hour, since its producer may still send the others.
// Only a message that a region need not have can lack its end there, or one whose end was thinned
// before a seek or a crash undid its acknowledgement. In Pulsar, too, such chunks stay in the
// backlog until a consumer gives them up.
static json_int_t waiting_chunks_max(unsigned region, unsigned topic, enum audience audience) {
    json_int_t count = 0;
    uint64_t first_ns = UINT64_MAX;
    for (const struct message *m = messages; m < messages + message_count; m++) {
        const struct fate *fate = &m->in[region].fates[audience];
        bool may_be_thinned =
            !uses(RETENTION) && (fate->is_excused || (fate->is_done && !fate->stored.is_known));
        if (m->topic == topic && m->sent_ns && (!oracle_must_have(m, region) || may_be_thinned))
            count += (m->size - 1) / CHUNK_SIZE * uses(CHUNKS);
        if (count && first_ns == UINT64_MAX) first_ns = m->queued_ns;
    }
    // What a compaction has removed behind such chunks counts as acknowledged only with them.
    for (const struct message *m = messages; audience == TABLE && m < messages + message_count;
         m++) {
        if (m->topic == topic && m->is_replaced && m->sent_ns >= first_ns &&
            !m->in[region].fates[TABLE].has_come)
            count += 1 + (m->size - 1) / CHUNK_SIZE;
    }
    return count;
}

// A subscription that acknowledges all that it gets has no backlog, which would hold ledgers.
static void backlogs_await(unsigned region, unsigned topic, unsigned partition) {
    const char *name = partition_name(topic, partition);
    uint64_t began_ns = now_ns();
    rest_insist(region, "GET", NULL, TOPIC_PATH "/stats?getPreciseBacklog=true", name);
    for (enum audience a = ORDERED; a <= TABLE;) {
        json_int_t backlog = json_integer_value(
            rest_json("subscriptions", audience_rows[a].name, "msgBacklog", NULL));
        if (backlog <= waiting_chunks_max(region, topic, a)) {
            a++;
            continue;
        }
        if (!wait_more(began_ns, OF_BACKLOGS))
            rule_overdue("backlogs end", "%s of %s in %s keeps %lld entries", audience_rows[a].name,
                         name, region_names[region], (long long)backlog);
        consumer_grant((struct audience_place){region, topic, a}, ALL_MESSAGES);
        rest_insist(region, "GET", NULL, TOPIC_PATH "/stats?getPreciseBacklog=true", name);
    }
}

// Retention, offsets and replicators would keep the topic.
static void inactive_topic_await(unsigned region) {
    static const char policy[] =
        "{\"inactiveTopicDeleteMode\":\"delete_when_no_subscriptions\","
        "\"maxInactiveDurationSeconds\":1,\"deleteWhileInactive\":true}";
    if (!has_trait(PRODUCTION) || uses(RETENTION) || uses(KAFKA) || uses(REPLICATION)) return;
    rest_insist(region, "PUT", NULL, TOPIC_PATH, "unused");
    rest_insist(region, "POST", policy, TOPIC_PATH "/inactiveTopicPolicies", "unused");
    for (uint64_t began_ns = now_ns();
         rest(region, "GET", NULL, TOPIC_PATH "/stats", "unused") != 404;) {
        if (!wait_more(began_ns, OF_DELETIONS))
            rule_overdue("inactive topics are deleted", "%.300s", rest_text());
    }
}

static void all_backlogs_await(unsigned region) {
    for (unsigned t = 0; t < TOPICS; t++) {
        for (unsigned p = 0; p < partition_count(t); p++) backlogs_await(region, t, p);
    }
}

static void features_check(unsigned region) {
    all_backlogs_await(region);
    for (unsigned f = 0; f < FEATURES; f++) {
        if (uses((enum feature)f) && feature_rows[f].check_end) feature_rows[f].check_end(region);
    }
    elasticity_count(region);
    inactive_topic_await(region);
}

// DELETION

static void replication_end(unsigned region) {
    char body[16];
    snprintf(body, sizeof(body), "[\"%s\"]", region_names[region]);
    rest_insist(region, "POST", body, SPACE_PATH "/replication");
}

static const char *leftover_find(void) {
    const char *found = store_find_leftover();
    for (unsigned r = 0; !found && r < run.regions; r++) found = tool_find_leftover(r);
    return found;
}

// A dropped page is the intent to delete its ledgers.
static bool has_intents(unsigned region) {
    return tool_count_records(region, MANAGED_INTENTS_PATH) ||
           (uses(OFFLOAD_BY_POLICY) && has_trait(SMALL_PAGES) && tool_count_dropped_pages(region));
}

// The credentials for the object store may be in the namespace's policy, and end with it.
static void intents_await(unsigned region) {
    for (uint64_t began_ns = now_ns(); has_intents(region);) {
        time_pass(SECONDS(1));
        if (recovery_is_overdue(OF_DELETIONS, began_ns))
            rule_overdue("no object is left", "%s has intents to delete some",
                         region_names[region]);
    }
}

void everything_delete(void) {
    for (unsigned r = 0; r < run.regions; r++) {
        for (unsigned t = 0; t < TOPICS; t++) clients_stop(r, t);
        if (uses(REPLICATION)) replication_end(r);
        rest_insist(r, "POST", NULL,
                    "/admin/v2/brokers/configuration/geminga.deletedTopicRetentionSeconds/%d",
                    run.plan->seed % 4 == 0);
        if (uses(OFFLOAD)) intents_await(r);
    }
    for (unsigned r = 0; r < run.regions; r++)
        rest_insist(r, "DELETE", NULL, SPACE_PATH "?force=true");
    uint64_t began_ns = now_ns();
    time_pass(MILLISECONDS(100));
    for (const char *found = NULL; (found = leftover_find());) {
        if (wait_more(began_ns, OF_DELETIONS)) continue;
        rule_overdue(strstr(found, "://")                   ? "no object is left"
                     : strstr(found, "/ledgers/0") == found ? "no ledger is left"
                                                            : "no record is left",
                     "%s", found);
    }
}

void ending_deliver(void) {
    trace("ENDING");
    faults_repair_all();
    kafka_switch_on();
    for (unsigned r = 0; r < run.regions; r++) limits_lift(r);
    halves_settle();
    if (uses(TOGETHER)) together_settle();
    clients_end();
    last_values_settle();
    regions_leave_alone();
    deliveries_await(false);
    backup_await_copies();
    deliveries_await(true);
}

void ending_run(void) {
    ending_deliver();
    for (unsigned r = 0; r < run.regions; r++) features_check(r);
    (uses(TOGETHER) ? together_finish : everything_delete)();
}
