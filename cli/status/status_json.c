// The output of `geminga status --json`. Programs rely on its members, so they are chosen here
// and not passed on as brokers give them. A member is null if its value is not known.
#include <string.h>

#include "cli/status/status.h"

// Copies the members with the given names, which end with NULL.
static json_t *members_copy(const json_t *from, const char *const *names, json_t *to) {
    for (; *names; names++) {
        json_t *value = json_object_get(from, *names);
        json_object_set(to, *names, value ? value : json_null());
    }
    return to;
}

static json_t *rows_copy(const json_t *rows, const char *const *names) {
    json_t *list = rows ? json_array() : json_null();
    const json_t *row;
    size_t i = 0;
    json_array_foreach(rows, i, row)
        json_array_append_new(list, members_copy(row, names, json_object()));
    return list;
}

static json_t *servers_json(const json_t *servers) {
    static const char *const names[] = {"server", "mode", "version", NULL};
    json_t *list = rows_copy(servers, names), *row;
    size_t i = 0;
    json_array_foreach(list, i, row) {
        const json_t *server = json_array_get(servers, i);
        json_object_set_new(row, "isRunning", json_boolean(health_server_runs(server)));
        json_object_set_new(row, "isServing", json_boolean(health_server_serves(server)));
    }
    return list;
}

static json_t *memory_json(const json_t *view) {
    static const char *const pools[] = {"flightBytes", "flightLimitBytes", "stateBytes",
                                        "stateLimitBytes", NULL};
    static const char *const tenant[] = {"tenant",   "flightBytes",      "stateBytes",
                                         "refusals", "waitingForMemory", "waitingForTurn",
                                         NULL};
    const json_t *memory = json_object_get(view, "memory");
    if (!memory) return json_null();
    return members_copy(
        memory, pools,
        json_pack("{s:o}", "tenants", rows_copy(json_object_get(memory, "tenants"), tenant)));
}

static json_t *brokers_json(const struct health_facts *facts) {
    static const char *const names[] = {"msgRateIn", "msgRateOut", "numTopics", NULL};
    const char *id, *leader = json_string_value(json_object_get(facts->leader, "brokerId"));
    json_t *list = facts->load ? json_array() : json_null(), *report;
    json_object_foreach(json_object_get(facts->load, "brokers"), id, report) {
        json_t *row = json_pack("{s:s, s:b, s:O?, s:f, s:f}", "brokerId", id, "isLeader",
                                leader && strcmp(leader, id) == 0, "version",
                                json_object_get(report, "brokerVersionString"), "cpuPercent",
                                health_percent_used(report, "cpu"), "memoryPercent",
                                health_percent_used(report, "memory"));
        json_object_set_new(row, "memory", memory_json(json_object_get(facts->views, id)));
        json_array_append_new(list, members_copy(report, names, row));
    }
    return list;
}

json_t *status_json(const struct health_facts *facts, const struct health_findings *findings) {
    static const char *const bookie[] = {"bookieId", "state", "totalBytes", "freeBytes", NULL};
    static const char *const topic[] = {"topic", "msgRateIn", "msgRateOut", "msgBacklog", NULL};
    static const char *const report[] = {"id",    "kind",   "time",       "server",    "text",
                                         "topic", "ledger", "firstEntry", "lastEntry", NULL};
    static const char *const absent[] = {"id", "stoppedMs", NULL};
    static const char *const mqtt[] = {"sessions", "connected", "inboxMessages", NULL};
    static const char *const group[] = {"kind",          "name",           "topic",  "messages",
                                        "oldestSeconds", "stalledSeconds", "reason", NULL};
    json_t *all = json_pack(
        "{s:b, s:O, s:O, s:O?, s:o, s:o, s:o, s:O?, s:o, s:o, s:o}", "healthy",
        json_array_size(findings->problems) == 0, "problems", findings->problems, "notes",
        findings->notes, "cluster", json_object_get(facts->config, "clusterName"),
        "metadataServers", servers_json(facts->servers), "brokers", brokers_json(facts), "bookies",
        rows_copy(json_object_get(facts->bookies, "bookies"), bookie), "underReplicatedCount",
        json_object_get(facts->bookies, "underReplicatedCount"), "topicCount",
        facts->busiest ? json_integer(facts->topics) : json_null(), "busiestTopics",
        rows_copy(facts->busiest, topic), "largestBacklogs", rows_copy(facts->lagging, topic));
    json_object_set_new(all, "damageReports",
                        rows_copy(json_object_get(facts->damage, "reports"), report));
    json_object_set_new(all, "state", json_string(health_state_of(findings)));
    json_object_set_new(all, "absentBrokers", rows_copy(facts->absent, absent));
    json_object_set_new(all, "laggingGroups", rows_copy(facts->groups, group));
    if (facts->mqtt)
        json_object_set_new(all, "mqtt", members_copy(facts->mqtt, mqtt, json_object()));
    return all;
}
