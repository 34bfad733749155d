// Consumer groups, AMQP's queues and consumers, and MQTT's shared subscriptions that lag.
#include <stdlib.h>
#include <string.h>

#include "broker/health/findings.h"
#include "broker/names/kafka.h"
#include "runtime/mem.h"

// A stalled consumer gets a note after NOTE_S, and is a problem only after PROBLEM_S, because it
// may take minutes to process one message or to commit.
static const double NOTE_S = 30, PROBLEM_S = 300;

static bool has_text(const json_t *object, const char *key, const char *text) {
    return strcmp(health_text_of(object, key), text) == 0;
}

// Returns whether the group has no consumers. Also uses the reply to the why-blocked query, which
// is exact where a broker's list of groups is not.
static bool lacks_consumers(const json_t *group) {
    const json_t *why = json_array_get(json_object_get(group, "why"), 0);
    return has_text(group, "reason", "noConsumers") || has_text(why, "reason", "noConsumers");
}

// Returns the severity of a group's state, which is 0 for one that merely lags.
static int severity_of(const json_t *group) {
    if (json_object_get(group, "reason")) return lacks_consumers(group) ? 1 : 3;
    return health_number_of(group, "stalledSeconds") >= NOTE_S ? 2 : 0;
}

bool health_group_has_finding(const json_t *group) {
    return severity_of(group) > 0;
}

// MERGING

static void partition_add(json_t *group, json_t *row) {
    json_int_t messages = json_integer_value(json_object_get(group, "messages")) +
                          json_integer_value(json_object_get(row, "messages"));
    const json_t *older =
        health_number_of(row, "oldestSeconds") > health_number_of(group, "oldestSeconds") ? row
                                                                                          : group;
    json_t *oldest = json_incref(json_object_get(older, "oldestSeconds"));
    int graver = severity_of(row) - severity_of(group);
    if (graver > 0 || (!graver && health_number_of(row, "stalledSeconds") >
                                      health_number_of(group, "stalledSeconds"))) {
        json_object_del(group, "reason");
        json_object_update(group, row);
    }
    json_object_set_new(group, "messages", json_integer(messages));
    if (oldest) json_object_set_new(group, "oldestSeconds", oldest);
}

static int group_compare(const void *left, const void *right) {
    const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;
    double more = health_number_of(b, "messages") - health_number_of(a, "messages");
    if (severity_of(a) != severity_of(b)) return severity_of(b) - severity_of(a);
    if (more != 0) return more > 0 ? 1 : -1;
    return strcmp(health_text_of(a, "name"), health_text_of(b, "name"));
}

json_t *health_groups_merge(json_t *partitions) {
    json_t *by_key = json_object(), *groups = json_array(), *row;
    json_t **sorted = (json_t **)rt_alloc_zero(json_array_size(partitions) + 1, sizeof(json_t *));
    struct rt_buf key = {0};
    size_t i = 0, count = 0;
    json_array_foreach(partitions, i, row) {
        const char *topic = health_text_of(row, "topic");
        rt_buf_clear(&key);
        rt_buf_print(&key, "%zu %s%s", strlen(topic), topic, health_text_of(row, "subscription"));
        json_t *group = json_object_getn(by_key, (const char *)key.data, key.size);
        if (group)
            partition_add(group, row);
        else if (!json_object_setn(by_key, (const char *)key.data, key.size, row))
            sorted[count++] = row;
    }
    qsort((void *)sorted, count, sizeof(json_t *), group_compare);
    for (i = 0; i < count; i++) json_array_append(groups, sorted[i]);
    rt_free((void *)sorted);
    rt_buf_fini(&key);
    json_decref(by_key);
    json_decref(partitions);
    return groups;
}

// TEXT

void health_time_print(double seconds, struct rt_buf *out) {
    if (seconds < 120)
        rt_buf_print(out, "%.0f s", seconds);
    else if (seconds < 7200)
        rt_buf_print(out, "%.0f min", seconds / 60);
    else
        rt_buf_print(out, "%.0f h", seconds / 3600);
}

static bool is_of_kafka(const json_t *group) {
    return strncmp(health_text_of(group, "kind"), "kafka", strlen("kafka")) == 0;
}

static bool commits_offsets(const json_t *group) {
    return has_text(group, "kind", "kafkaGroup") || has_text(group, "kind", "rocketmqGroup");
}

static void name_print(const json_t *group, struct rt_buf *out) {
    const char *topic = health_text_of(group, "topic"), *scheme = strstr(topic, "://");
    if (scheme) topic = scheme + strlen("://");
    const char *local = strrchr(topic, '/');
    struct rt_arena arena = {0};
    if (is_of_kafka(group) || commits_offsets(group))
        topic = rt_arena_text(&arena, broker_kafka_name_of(rt_bytes_of(topic), &arena));
    rt_buf_print(out, "%s '%s'", health_text_of(group, "title"), health_text_of(group, "name"));
    if (has_text(group, "kind", "amqpQueue") && local)
        rt_buf_print(out, " in %.*s", (int)(local - topic), topic);
    else
        rt_buf_print(out, " on %s", topic);
    rt_arena_fini(&arena);
}

static void lag_print(const json_t *group, struct rt_buf *out) {
    double count = health_number_of(group, "messages");
    rt_buf_print(out, "%s%.0f %s%s",
                 has_text(group, "kind", "mqttSharedSubscription") ? "about " : "", count,
                 is_of_kafka(group) ? "record" : "message", count == 1 ? " waits" : "s wait");
    if (health_number_of(group, "oldestSeconds") <= 0) return;
    rt_buf_print(out, ", the oldest for ");
    health_time_print(health_number_of(group, "oldestSeconds"), out);
}

void health_group_print(const json_t *group, struct rt_buf *out) {
    name_print(group, out);
    rt_buf_print(out, ": ");
    lag_print(group, out);
}

// FINDINGS

// Appends a finding with `text`, and frees that buffer.
static json_t *finding_add(json_t *list, const char *kind, struct rt_buf *text) {
    json_t *finding =
        json_pack("{s:s, s:o}", "kind", kind, "text", rt_json_text(rt_buf_bytes(text)));
    json_array_append_new(list, finding);
    rt_buf_fini(text);
    return finding;
}

static void group_check(const json_t *group, struct health_findings *findings) {
    const json_t *why = json_array_get(json_object_get(group, "why"), 0);
    struct rt_buf text = {0};
    const char *suffix = strrchr(health_text_of(group, "partition"), '-');
    json_t *finding;
    name_print(group, &text);
    if (lacks_consumers(group)) {
        rt_buf_print(&text, " has no %s",
                     has_text(group, "kind", "amqpQueue") ? "consumer" : "member");
    } else if (health_number_of(group, "stalledSeconds") >= NOTE_S) {
        rt_buf_print(&text, " has %s nothing for ",
                     commits_offsets(group) ? "committed" : "acknowledged");
        health_time_print(health_number_of(group, "stalledSeconds"), &text);
        if (suffix && !has_text(group, "partition", health_text_of(group, "topic")))
            rt_buf_print(&text, " on partition %s", suffix + 1);
    } else {
        rt_buf_print(&text, " does not advance");
    }
    rt_buf_print(&text, ": ");
    lag_print(group, &text);
    rt_buf_print(&text, ".");
    if (json_object_get(why, "consumerName"))
        rt_buf_print(&text, " %s.", health_text_of(why, "text"));
    if (lacks_consumers(group))
        finding = finding_add(findings->notes, "noConsumers", &text);
    else if (json_object_get(group, "reason"))
        finding = finding_add(findings->problems, "subscriptionBlocked", &text);
    else
        finding = finding_add(findings->notes, "groupSilent", &text);
    health_why_command_add(finding, health_text_of(group, "topic"), health_text_of(group, "name"));
}

static void worker_check(const json_t *worker, struct health_findings *findings) {
    const json_t *queue = json_object_get(worker, "queue");
    const json_t *channel = json_object_get(worker, "channel_details");
    double silent_s = health_number_of(worker, "unacknowledged_seconds");
    struct rt_buf text = {0};
    if (silent_s < NOTE_S) return;
    rt_buf_print(
        &text,
        "AMQP consumer '%s' at %s:%.0f has settled no message of queue '%s' in vhost %s for ",
        health_text_of(worker, "consumer_tag"), health_text_of(channel, "peer_host"),
        health_number_of(channel, "peer_port"), health_text_of(queue, "name"),
        health_text_of(queue, "vhost"));
    health_time_print(silent_s, &text);
    rt_buf_print(&text, ", and holds %.0f. If it hangs, restart it or close its connection.",
                 health_number_of(worker, "messages_unacknowledged"));
    if (silent_s < PROBLEM_S)
        (void)finding_add(findings->notes, "consumerSilent", &text);
    else
        (void)finding_add(findings->problems, "consumerStuck", &text);
}

void health_groups_check(const struct health_facts *facts, struct health_findings *findings) {
    const json_t *item;
    size_t i = 0, unnamed = 0;
    json_array_foreach(facts->groups, i, item) {
        if (!health_group_has_finding(item)) break;
        if (i < HEALTH_GROUPS)
            group_check(item, findings);
        else
            unnamed++;
    }
    if (unnamed)
        health_finding_add(findings->notes, "groupsOmitted",
                           "Further groups and queues that do not advance: %zu. --json lists them.",
                           unnamed);
    json_array_foreach(json_object_get(facts->workers, "items"), i, item)
        worker_check(item, findings);
}
