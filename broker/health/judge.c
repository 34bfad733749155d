// What is wrong with a cluster, and what an operator does about it.
#include <stdlib.h>
#include <string.h>

#include "broker/health/findings.h"
#include "runtime/escape.h"

enum {
    DISK_FULL = 85,  // percent
    LOAD_FULL = 90,
    // A load report covers the whole machine. A broker below these rates of messages and bytes per
    // second is not the cause of that load.
    BUSY_MESSAGES = 1000,
    BUSY_BYTES = 10 << 20,
    REPORT_INTERVAL_MIN = 15  // the default of loadBalancerReportUpdateMaxIntervalMinutes
};

// Brokers give the values of their configuration as texts.
static long long setting_of(const struct health_facts *facts, const char *key, long long fallback) {
    const json_t *value = json_object_get(facts->config, key);
    if (json_is_string(value)) return strtoll(json_string_value(value), NULL, 10);
    return json_is_integer(value) ? json_integer_value(value) : fallback;
}

double health_percent_used(const json_t *report, const char *resource) {
    const json_t *part = json_object_get(report, resource);
    double limit = health_number_of(part, "limit");
    return limit > 0 ? 100 * health_number_of(part, "usage") / limit : 0;
}

// METADATA SERVERS

bool health_server_serves(const json_t *server) {
    const char *mode = json_string_value(json_object_get(server, "mode"));
    return mode && strcmp(mode, "read-only") != 0;
}

static size_t serving_count(const json_t *servers) {
    const json_t *server;
    size_t count = 0, i = 0;
    json_array_foreach(servers, i, server) count += health_server_serves(server);
    return count;
}

bool health_is_metadata_lost(const struct health_facts *facts) {
    size_t count = json_array_size(facts->servers), serving = serving_count(facts->servers);
    bool cannot_read = facts->has_asked_for_bookies && !facts->bookies;
    return count > 0 && (serving == 0 || (serving <= count / 2 && cannot_read));
}

bool health_server_runs(const json_t *server) {
    return json_is_true(json_object_get(server, "isServing")) ||
           json_is_true(json_object_get(server, "isRunning"));
}

static void metadata_loss_report(struct health_findings *findings, const json_t *servers) {
    size_t count = json_array_size(servers), i = 0;
    struct rt_buf down = {0};
    const json_t *server;
    json_array_foreach(servers, i, server) {
        if (health_server_runs(server)) continue;
        rt_buf_print(&down, "%s%s", down.size ? ", " : "Start ", health_text_of(server, "server"));
    }
    if (!down.size) rt_buf_print(&down, "All of them run: check the network between them");
    if (count == 1)
        health_finding_add(findings->problems, "metadataMajorityLost",
                           "The metadata service at %s does not serve. Clients find no topics, and "
                           "nothing can be created. Start it, or look at its log.",
                           health_text_of(json_array_get(servers, 0), "server"));
    else
        health_finding_add(
            findings->problems, "metadataMajorityLost",
            "The metadata service has lost its majority: it needs %zu of %zu servers. "
            "Clients find no topics, and nothing can be created. %.*s.",
            count / 2 + 1, count, (int)down.size, (const char *)down.data);
    rt_buf_fini(&down);
}

// Reports a lost majority while the broker can still read metadata. Either a leader has not yet
// noticed that it is alone, or the broker's metadataStoreUrl names only some of the members.
static void majority_check(struct health_findings *findings, const json_t *servers) {
    size_t count = json_array_size(servers), serving = serving_count(servers);
    if (count && serving <= count / 2)
        health_finding_add(
            findings->problems, "metadataMajorityLost",
            "Only %zu of %zu metadata servers serve. Unless the service has members that "
            "the broker does not know, it has lost its majority. Start the others.",
            serving, count);
}

// Checks one metadata server. Its unreachable peers are reported only if all servers run, since a
// stopped server has its own finding.
static void server_health_check(json_t *problems, const json_t *server, bool do_all_run) {
    const char *name = health_text_of(server, "server");
    double total = health_number_of(server, "totalBytes"),
           free = health_number_of(server, "freeBytes");
    if (json_object_get(server, "problem"))
        health_finding_add(problems, "metadataServerProblem", "Metadata server %s reports: %s",
                           name, health_text_of(server, "problem"));
    if (total > 0 && 100 - 100 * free / total > DISK_FULL)
        health_finding_add(problems, "diskFull",
                           "The disk of metadata server %s is %.0f%% full. Make room on it.", name,
                           100 - 100 * free / total);
    if (do_all_run && json_object_get(server, "unreachablePeers"))
        health_finding_add(
            problems, "cannotReach",
            "Metadata server %s cannot reach these members: %s. Check the network between them.",
            name, health_text_of(server, "unreachablePeers"));
}

static void servers_health_check(json_t *problems, const json_t *servers) {
    const json_t *server;
    size_t i = 0;
    bool do_all_run = true;
    json_array_foreach(servers, i, server) do_all_run &= health_server_runs(server);
    json_array_foreach(servers, i, server) server_health_check(problems, server, do_all_run);
}

static void servers_check(struct health_findings *findings, const json_t *servers) {
    size_t count = json_array_size(servers), down = 0, i = 0;
    const json_t *server;
    json_array_foreach(servers, i, server) {
        if (health_server_serves(server)) continue;
        down++;
        health_finding_add(
            findings->problems, "metadataServerDown",
            "Metadata server %s %s: the cluster stops when fewer than %zu of %zu serve.",
            health_text_of(server, "server"),
            health_server_runs(server) ? "runs, but has not joined the others. Look at its log"
                                       : "does not answer. Start it, or look at its log",
            count / 2 + 1, count);
    }
    if (count == 2 && !down)
        health_finding_add(findings->notes, "twoMetadataServers",
                           "Two metadata servers are no safer than one. Add a third.");
}

// BROKERS

// Reports missing brokers. One that has stepped aside is unregistered, too, but has its own
// finding.
static void missing_brokers_check(json_t *problems, const struct health_facts *facts) {
    const json_t *broker;
    size_t i = 0;
    json_array_foreach(facts->absent, i, broker) {
        const char *id = health_text_of(broker, "id");
        struct rt_buf command = {0};
        if (json_object_get(broker, "stoppedMs")) continue;
        rt_buf_print(&command, "geminga status --forget-broker ");
        rt_escape_shell_word(&command, rt_bytes_of(id));
        json_t *finding = health_finding_add(
            problems, "brokerMissing",
            "Broker %s has ended without a shutdown, or is cut off. Start it, or look at its log. "
            "If it is gone for good:",
            id);
        json_object_set_new(finding, "command", rt_json_text(rt_buf_bytes(&command)));
        rt_buf_fini(&command);
    }
}

static void failed_queries_check(json_t *problems, const struct health_facts *facts) {
    const char *name;
    json_t *reason;
    json_object_foreach(facts->unasked, name, reason)
        health_finding_add(problems, "notAsked",
                           "Nothing is known about %s: %s. Ask again; if it lasts, look at the "
                           "brokers' logs.",
                           name, json_string_value(reason));
}

static void cpu_usage_check(struct health_findings *findings, const char *id,
                            const json_t *report) {
    double messages =
        health_number_of(report, "msgRateIn") + health_number_of(report, "msgRateOut");
    double bytes =
        health_number_of(report, "msgThroughputIn") + health_number_of(report, "msgThroughputOut");
    double used = health_percent_used(report, "cpu");
    if (used <= LOAD_FULL || (messages < BUSY_MESSAGES && bytes < BUSY_BYTES)) return;
    health_finding_add(findings->notes, "brokerBusy",
                       "The processors of the machine of broker %s are busy (%.0f%%). Unless other "
                       "programs use them, add a broker.",
                       id, used);
}

// A broker whose load does not change reports once in an interval, so only a report that is two
// intervals old is late. Reports matter only where load can move to another broker.
static void report_age_check(struct health_findings *findings, const struct health_facts *facts,
                             const char *id, const json_t *report) {
    double age_min = ((double)facts->now_ms - health_number_of(report, "lastUpdate")) / 60000;
    long long interval_min =
        setting_of(facts, "loadBalancerReportUpdateMaxIntervalMinutes", REPORT_INTERVAL_MIN);
    if (json_object_size(json_object_get(facts->load, "brokers")) < 2 ||
        strcmp(health_text_of(facts->config, "loadBalancerEnabled"), "false") == 0 ||
        !json_object_get(report, "lastUpdate") || age_min <= 2 * (double)interval_min + 1)
        return;
    health_finding_add(
        findings->problems, "loadReportOld",
        "Broker %s last reported its load %.0f minutes ago. Look at its log and its clock.", id,
        age_min);
}

static void brokers_check(struct health_findings *findings, const struct health_facts *facts) {
    const char *id, *first = NULL;
    json_t *report;
    json_object_foreach(json_object_get(facts->load, "brokers"), id, report) {
        const char *version = health_text_of(report, "brokerVersionString");
        if (first && strcmp(first, version) != 0)
            health_finding_add(
                findings->problems, "versionsDiffer",
                "Broker %s has another version than the others (%s). Finish the upgrade.", id,
                version);
        if (!first) first = version;
        cpu_usage_check(findings, id, report);
        report_age_check(findings, facts, id, report);
    }
    if (!first)
        health_finding_add(findings->problems, "brokersUnknown",
                           "The broker lists no brokers, so no topic was checked. If it has just "
                           "started, ask again. Otherwise look at its log.");
    if (!facts->leader)
        health_finding_add(
            findings->problems, "noLeaderBroker",
            "The brokers have no leader, so nothing moves their load. Look at their logs.");
}

// BOOKIES

static void bookie_check(json_t *problems, const json_t *bookie) {
    const char *id = health_text_of(bookie, "bookieId"), *state = health_text_of(bookie, "state");
    double total = health_number_of(bookie, "totalBytes"),
           free = health_number_of(bookie, "freeBytes");
    if (strcmp(state, "absent") == 0)
        health_finding_add(
            problems, "bookieDown",
            "Bookie %s is down. Start it, or remove it for good with 'geminga bookie "
            "decommission'.",
            id);
    else if (json_object_get(bookie, "fault"))
        health_finding_add(
            problems, "bookieDown",
            "Bookie %s is registered, but does not answer the broker (%s). Look at its log.", id,
            health_text_of(bookie, "fault"));
    if (json_is_true(json_object_get(bookie, "inDoubt")))
        health_finding_add(problems, "bookieInDoubt",
                           "Bookie %s may have lost entries, and copies them from other replicas. "
                           "Take no other bookie away until it has them. If this lasts, start the "
                           "other bookies and look at its log.",
                           id);
    if (strcmp(state, "readOnly") == 0)
        health_finding_add(
            problems, "bookieReadOnly",
            "Bookie %s accepts no writes. Its disk is full, or an operator has set this.", id);
    if (total > 0 && 100 - 100 * free / total > DISK_FULL)
        health_finding_add(
            problems, "diskFull",
            "The disk of bookie %s is %.0f%% full. Add a bookie, or keep messages for a "
            "shorter time.",
            id, 100 - 100 * free / total);
}

static void bookies_check(json_t *problems, const struct health_facts *facts) {
    const json_t *bookie, *all = json_object_get(facts->bookies, "bookies");
    long long writable = 0, wanted = setting_of(facts, "managedLedgerDefaultEnsembleSize", 0);
    double lacking = health_number_of(facts->bookies, "underReplicatedCount");
    size_t i = 0;
    json_array_foreach(all, i, bookie) writable +=
        strcmp(health_text_of(bookie, "state"), "writable") == 0;
    if (!facts->bookies)
        health_finding_add(problems, "bookiesUnknown",
                           "The broker cannot list the bookies. Look at its log.");
    else if (writable < wanted)
        health_finding_add(problems, "tooFewBookies",
                           "Topics cannot be written: %lld bookies accept writes, and "
                           "managedLedgerDefaultEnsembleSize needs %lld.",
                           writable, wanted);
    json_array_foreach(all, i, bookie) bookie_check(problems, bookie);
    if (lacking > 0)
        health_finding_add(problems, "ledgersLackCopies",
                           "%.0f %s copies. Auto-recovery makes them; if the number does not "
                           "fall, check that 'geminga autorecovery' runs.",
                           lacking, lacking == 1 ? "ledger lacks" : "ledgers lack");
    if (json_object_get(facts->bookies, "ledgersInTooFewRacks"))
        health_finding_add(problems, "ledgersInTooFewRacks",
                           "Ledgers with replicas in too few racks, as of the auditor's last "
                           "check: %.0f. Auto-recovery moves them if "
                           "repairedPlacementPolicyNotAdheringBookieEnabled is true.",
                           health_number_of(facts->bookies, "ledgersInTooFewRacks"));
    if (facts->bookies && (!json_object_get(facts->bookies, "underReplicatedCount") ||
                           json_object_get(facts->bookies, "isRackCheckUnknown")))
        health_finding_add(problems, "notAsked",
                           "Whether ledgers lack copies or racks is not known: the metadata "
                           "service has not answered in time. Ask again.");
}

// TOPICS

static void why_blocked_command_add(json_t *finding, const json_t *topic) {
    health_why_command_add(finding, health_text_of(topic, "topic"),
                           health_text_of(json_object_get(topic, "blocked"), "subscription"));
}

// Returns the blocked topic with the largest backlog, or NULL, and counts the candidates.
// `lack_consumers` selects those without consumers; false selects the rest.
static const json_t *worst_blocked_topic_find(const json_t *topics, bool lack_consumers,
                                              size_t *count) {
    const json_t *topic, *worst = NULL;
    size_t i = 0;
    *count = 0;
    json_array_foreach(topics, i, topic) {
        const char *reason = health_text_of(json_object_get(topic, "blocked"), "reason");
        if ((strcmp(reason, "noConsumers") == 0) != lack_consumers) continue;
        ++*count;
        if (!worst || health_number_of(topic, "msgBacklog") > health_number_of(worst, "msgBacklog"))
            worst = topic;
    }
    return worst;
}

// Reports blocked subscriptions. A lack of consumers is not a problem, since a subscription exists
// to keep messages for them.
static void topics_check(struct health_findings *findings, const struct health_facts *facts) {
    size_t count = 0;
    const json_t *topic = worst_blocked_topic_find(facts->blocked, false, &count);
    if (topic)
        why_blocked_command_add(
            health_finding_add(findings->problems, "subscriptionBlocked",
                               "Topics with a subscription that does not advance: %zu. This "
                               "command says why:",
                               count),
            topic);
    topic = worst_blocked_topic_find(facts->blocked, true, &count);
    if (topic)
        why_blocked_command_add(
            health_finding_add(findings->notes, "noConsumers",
                               "Topics with a backlog for a subscription without a consumer: "
                               "%zu. This command shows one:",
                               count),
            topic);
}

// MQTT

// Classifies MQTT's findings. Shards serve all tenants, so their findings are problems. Findings
// about data topics are notes, since a tenant can cause them itself. So is a full offline session,
// since a device may stay away for long.
static void mqtt_check(struct health_findings *findings, const json_t *list) {
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *finding = json_array_get(list, i);
        const struct rt_bytes kind = rt_bytes_of(health_text_of(finding, "kind"));
        bool is_note = rt_bytes_starts_with(kind, RT_BYTES_LITERAL("topic")) ||
                       rt_bytes_equal(kind, RT_BYTES_LITERAL("offlineSessionFull"));
        json_array_append(is_note ? findings->notes : findings->problems, finding);
    }
}

// ALL FINDINGS

static void cluster_check(const struct health_facts *facts, struct health_findings *findings) {
    majority_check(findings, facts->servers);
    health_damage_check(facts, findings->problems);
    health_custody_check(facts, findings->problems);
    bookies_check(findings->problems, facts);
    health_views_check(facts, findings->problems);
    missing_brokers_check(findings->problems, facts);
    servers_check(findings, facts->servers);
    servers_health_check(findings->problems, facts->servers);
    health_protection_check(facts, findings->problems);
    brokers_check(findings, facts);
    health_access_check(facts, findings);
    health_records_check(facts, findings);
    health_strain_check(facts, findings);
    health_deletion_check(facts, findings->notes);
    health_memory_check(facts, findings->notes);
    topics_check(findings, facts);
    health_groups_check(facts, findings);
    mqtt_check(findings, json_object_get(facts->mqtt, "findings"));
    failed_queries_check(findings->problems, facts);
}

void health_findings_make(const struct health_facts *facts, struct health_findings *findings) {
    *findings = (struct health_findings){.problems = json_array(), .notes = json_array()};
    // Without the metadata service, what brokers know of bookies and of each other is out of date.
    if (health_is_metadata_lost(facts)) {
        metadata_loss_report(findings, facts->servers);
        servers_health_check(findings->problems, facts->servers);
        health_views_check(facts, findings->problems);
    } else if (facts->load) {
        cluster_check(facts, findings);
    } else if (json_object_size(facts->unasked)) {
        failed_queries_check(findings->problems, facts);
    } else {
        health_finding_add(findings->problems, "brokersUnknown",
                           "The broker has no list of brokers, so nothing was checked.");
    }
    health_findings_describe(findings);
}

void health_findings_fini(struct health_findings *findings) {
    json_decref(findings->problems);
    json_decref(findings->notes);
}
