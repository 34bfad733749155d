#include <stdlib.h>
#include <string.h>

#include "broker/health/findings.h"
#include "cli/status/status.h"
#include "runtime/escape.h"

static void number_with_unit_print(double value, double step, const char *const *units,
                                   struct rt_buf *out) {
    while (units[1] && value >= step) {
        value /= step;
        units++;
    }
    rt_buf_print(out, value >= 100 || value == (double)(long long)value ? "%.0f%s" : "%.1f%s",
                 value, *units);
}

void status_size_print(double bytes, struct rt_buf *out) {
    static const char *const units[] = {" B", " KiB", " MiB", " GiB", " TiB", NULL};
    number_with_unit_print(bytes, 1024, units, out);
}

void status_number_print(double number, struct rt_buf *out) {
    static const char *const units[] = {"", "k", "M", "G", NULL};
    number_with_unit_print(number, 1000, units, out);
}

struct rt_bytes status_version_of(const char *text) {
    const char *own = strstr(text, "geminga-");
    if (own) text = own + strlen("geminga-");
    return RT_BYTES(text, strcspn(text, " ,"));
}

static void version_print(const char *text, struct rt_buf *out) {
    struct rt_bytes version = status_version_of(text);
    rt_buf_print(out, "  %.*s", (int)version.size, (const char *)version.data);
}

// SERVERS

// The server gives milliseconds as "min/avg/max".
static void latency_print(const char *text, struct rt_buf *out) {
    const char *average = strchr(text, '/'), *max = strrchr(text, '/');
    if (average != max)
        rt_buf_print(out, "  latency avg %.1f ms, max %.0f ms", strtod(average + 1, NULL),
                     strtod(max + 1, NULL));
}

static void metadata_print(const struct health_facts *facts, struct rt_buf *out) {
    const json_t *server;
    size_t i = 0;
    rt_buf_print(out, "\nmetadata servers\n");
    json_array_foreach(facts->servers, i, server) {
        bool serves = health_server_serves(server);
        rt_buf_print(out, serves ? "  %-28s  %-10s" : "  %-28s  %s",
                     health_text_of(server, "server"),
                     serves                       ? health_text_of(server, "mode")
                     : health_server_runs(server) ? "runs, but has no majority"
                                                  : "DOWN");
        if (serves) {
            version_print(health_text_of(server, "version"), out);
            latency_print(health_text_of(server, "latencyMinAvgMax"), out);
            rt_buf_print(out, "  %s nodes", health_text_of(server, "nodes"));
        }
        rt_buf_print(out, "\n");
    }
    if (!facts->servers) rt_buf_print(out, "  not known: the broker gave no answer\n");
}

static void percent_used_print(const json_t *report, const char *key, struct rt_buf *out) {
    rt_buf_print(out, "  %s %.0f%%", key, health_percent_used(report, key));
}

static void brokers_print(const struct health_facts *facts, struct rt_buf *out) {
    const char *id;
    json_t *report;
    rt_buf_print(out, "\nbrokers\n");
    json_object_foreach(json_object_get(facts->load, "brokers"), id, report) {
        bool leads = strcmp(id, health_text_of(facts->leader, "brokerId")) == 0;
        rt_buf_print(out, "  %-28s  %-10s", id, leads ? "leader" : "");
        version_print(health_text_of(report, "brokerVersionString"), out);
        percent_used_print(report, "cpu", out);
        percent_used_print(report, "memory", out);
        rt_buf_print(out, "  in ");
        status_number_print(health_number_of(report, "msgRateIn"), out);
        rt_buf_print(out, "/s  out ");
        status_number_print(health_number_of(report, "msgRateOut"), out);
        rt_buf_print(out, "/s  topics ");
        status_number_print(health_number_of(report, "numTopics"), out);
        rt_buf_print(out, "\n");
    }
    for (size_t i = 0; i < json_array_size(facts->absent); i++) {
        const json_t *broker = json_array_get(facts->absent, i);
        rt_buf_print(out, "  %-28s  %s\n", health_text_of(broker, "id"),
                     json_object_get(broker, "stoppedMs") ? "stopped" : "MISSING");
    }
}

static void bookies_print(const struct health_facts *facts, struct rt_buf *out) {
    const json_t *bookie, *lacking = json_object_get(facts->bookies, "underReplicatedCount");
    size_t i = 0;
    rt_buf_print(out, "\nbookies\n");
    json_array_foreach(json_object_get(facts->bookies, "bookies"), i, bookie) {
        double total = health_number_of(bookie, "totalBytes"),
               free = health_number_of(bookie, "freeBytes");
        rt_buf_print(out, "  %-28s  %-10s", health_text_of(bookie, "bookieId"),
                     health_text_of(bookie, "state"));
        if (total > 0) {
            rt_buf_print(out, "  disk %.0f%% full, ", 100 - 100 * free / total);
            status_size_print(free, out);
            rt_buf_print(out, " free");
        }
        rt_buf_print(out, "\n");
    }
    if (lacking)
        rt_buf_print(out, "  ledgers that lack copies: %" JSON_INTEGER_FORMAT "\n",
                     json_integer_value(lacking));
    else
        rt_buf_print(out, "  ledgers that lack copies: not known\n");
}

static void mqtt_print(const json_t *mqtt, struct rt_buf *out) {
    rt_buf_print(out, "\nMQTT\n  shards %zu  sessions ",
                 json_array_size(json_object_get(mqtt, "shards")));
    status_number_print(health_number_of(mqtt, "sessions"), out);
    rt_buf_print(out, "  connected ");
    status_number_print(health_number_of(mqtt, "connected"), out);
    rt_buf_print(out, "  messages in inboxes ");
    status_number_print(health_number_of(mqtt, "inboxMessages"), out);
    rt_buf_print(out, "\n");
}

static void backups_print(const struct health_facts *facts, struct rt_buf *out) {
    const json_t *view = json_object_get(facts->views, health_text_of(facts->leader, "brokerId"));
    const json_t *backups = json_object_get(view, "backups");
    if (!backups) return;
    rt_buf_print(out, "\nbackups\n  ");
    if (health_number_of(backups, "intervalSeconds") > 0) {
        rt_buf_print(out, "every ");
        health_time_print(health_number_of(backups, "intervalSeconds"), out);
    } else {
        rt_buf_print(out, "not scheduled");
    }
    if (json_object_get(backups, "lastSeconds")) {
        rt_buf_print(out, ", the last one ");
        health_time_print(health_number_of(backups, "lastSeconds"), out);
        rt_buf_print(out, " ago\n");
    } else {
        rt_buf_print(out, ", none taken\n");
    }
    if (json_object_get(backups, "error"))
        rt_buf_print(out, "  the last attempt FAILED: %s\n", health_text_of(backups, "error"));
}

void status_servers_print(const struct health_facts *facts, struct rt_buf *out) {
    metadata_print(facts, out);
    if (health_is_metadata_lost(facts)) return;  // the rest is out of date
    brokers_print(facts, out);
    bookies_print(facts, out);
    backups_print(facts, out);
    if (facts->mqtt) mqtt_print(facts->mqtt, out);
}

// MEMORY

static const double SHOWN_BYTES_MIN = 1 << 20;

static void size_and_limit_print(const json_t *object, const char *before, const char *key,
                                 const char *limit_key, struct rt_buf *out) {
    rt_buf_print(out, "  %s ", before);
    status_size_print(health_number_of(object, key), out);
    if (!json_object_get(object, limit_key)) return;
    rt_buf_print(out, " of ");
    status_size_print(health_number_of(object, limit_key), out);
}

static void pools_print(const json_t *object, struct rt_buf *out) {
    double waiting =
        health_number_of(object, "waitingForMemory") + health_number_of(object, "waitingForTurn");
    size_and_limit_print(object, "in flight", "flightBytes", "flightLimitBytes", out);
    size_and_limit_print(object, "state", "stateBytes", "stateLimitBytes", out);
    if (waiting > 0)
        rt_buf_print(out, "  waiting: %.0f for memory, %.0f for their turn",
                     health_number_of(object, "waitingForMemory"),
                     health_number_of(object, "waitingForTurn"));
    rt_buf_print(out, "\n");
}

void status_memory_print(const struct health_facts *facts, struct rt_buf *out) {
    const char *id;
    json_t *view, *row;
    size_t shown = 0, i = 0;
    json_object_foreach(facts->views, id, view) {
        const json_t *memory = json_object_get(view, "memory");
        if (!memory) continue;
        rt_buf_print(out, "%s  %-28s", shown++ ? "" : "\nmemory\n", id);
        pools_print(memory, out);
        json_array_foreach(json_object_get(memory, "tenants"), i, row) {
            double bytes =
                health_number_of(row, "flightBytes") + health_number_of(row, "stateBytes");
            if (bytes < SHOWN_BYTES_MIN && health_number_of(row, "waitingForMemory") <= 0) continue;
            size_t start = out->size;
            rt_buf_print(out, "    ");
            rt_escape_text(out, rt_bytes_of(health_holder_of(row)), false);
            while (out->size < start + 30) rt_buf_print(out, " ");
            pools_print(row, out);
        }
    }
}

// TOPICS

static void topic_print(const json_t *topic, struct rt_buf *out) {
    struct rt_buf name = {0};
    rt_escape_text(&name, rt_bytes_of(health_text_of(topic, "topic")), false);
    rt_buf_append(&name, RT_BYTES("", 1));
    rt_buf_print(out, "  %-44s  in ", (const char *)name.data);
    rt_buf_fini(&name);
    status_number_print(health_number_of(topic, "msgRateIn"), out);
    rt_buf_print(out, "/s  out ");
    status_number_print(health_number_of(topic, "msgRateOut"), out);
    rt_buf_print(out, "/s");
    // It counts only subscriptions, so a 0 would be false of a topic whose queue or group lags.
    if (health_number_of(topic, "msgBacklog") > 0) {
        rt_buf_print(out, "  backlog ");
        status_number_print(health_number_of(topic, "msgBacklog"), out);
    }
    rt_buf_print(out, "\n");
}

static void list_print(const json_t *topics, const char *member, const char *title,
                       struct rt_buf *out) {
    const json_t *topic;
    size_t i = 0, shown = 0;
    json_array_foreach(topics, i, topic) {
        if (health_number_of(topic, member) <= 0) continue;
        if (!shown++) rt_buf_print(out, "\n%s\n", title);
        topic_print(topic, out);
    }
}

void status_topics_print(const struct health_facts *facts, struct rt_buf *out) {
    list_print(facts->busiest, "msgRateIn", "topics with the most traffic", out);
    list_print(facts->lagging, "msgBacklog", "topics with the largest backlog, in entries", out);
}

void status_groups_print(const struct health_facts *facts, struct rt_buf *out) {
    struct rt_buf line = {0};
    if (json_array_size(facts->groups)) rt_buf_print(out, "\ngroups and queues that lag\n");
    for (size_t i = 0; i < json_array_size(facts->groups) && i < HEALTH_GROUPS; i++) {
        rt_buf_clear(&line);
        health_group_print(json_array_get(facts->groups, i), &line);
        rt_buf_print(out, "  ");
        rt_escape_text(out, rt_buf_bytes(&line), false);
        rt_buf_print(out, "\n");
    }
    rt_buf_fini(&line);
}

// FINDINGS

static void findings_list_print(const json_t *list, struct rt_buf *out) {
    const json_t *finding;
    size_t i = 0;
    json_array_foreach(list, i, finding) {
        const char *command = json_string_value(json_object_get(finding, "command"));
        const char *entry = json_string_value(json_object_get(finding, "entry"));
        rt_buf_print(out, "  %zu. %s", i + 1,
                     json_is_true(json_object_get(finding, "isUnknown")) ? "Unknown: " : "");
        rt_escape_text(out, rt_bytes_of(health_text_of(finding, "text")), false);
        rt_buf_print(out, "\n");
        // A command is there to be pasted, so it has a line of its own.
        if (command) rt_buf_print(out, "       %s\n", command);
        if (entry)
            rt_buf_print(out, "     See %s in %s\n", entry, health_text_of(finding, "runbook"));
    }
}

void status_findings_print(const struct health_findings *findings, struct rt_buf *out) {
    if (json_array_size(findings->notes)) rt_buf_print(out, "\nnotes\n");
    findings_list_print(findings->notes, out);
    rt_buf_print(out, json_array_size(findings->problems) ? "\nproblems\n" : "\nno problems\n");
    findings_list_print(findings->problems, out);
}
