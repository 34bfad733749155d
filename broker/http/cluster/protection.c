#include "broker/http/cluster/protection.h"

#include <string.h>

#include "broker/backup/service.h"
#include "broker/features/offload/offload.h"
#include "broker/features/replication/replication.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/http/call/fields.h"
#include "runtime/config/config_shown.h"
#include "runtime/json/members.h"
#include "runtime/machine.h"

// Settings that should be equal on all brokers. Otherwise retention, replication and protection of
// messages depend on which broker owns a topic or is the leader.
static const char *const shared_keys[] = {"geminga.backupUrl",
                                          "geminga.backupIntervalSeconds",
                                          "managedLedgerOffloadDriver",
                                          "managedLedgerOffloadBucket",
                                          "s3ManagedLedgerOffloadBucket",
                                          "gcsManagedLedgerOffloadBucket",
                                          "fileSystemURI",
                                          "defaultRetentionTimeInMinutes",
                                          "defaultRetentionSizeInMB",
                                          "ttlDurationDefaultInSeconds",
                                          "brokerDeduplicationEnabled",
                                          "managedLedgerDefaultWriteQuorum",
                                          "managedLedgerDefaultAckQuorum",
                                          "authenticationEnabled",
                                          "authorizationEnabled"};

static bool is_cluster_wide_key(const char *key) {
    for (size_t i = 0; i < sizeof(shared_keys) / sizeof(shared_keys[0]); i++) {
        if (strcmp(shared_keys[i], key) == 0) return true;
    }
    return false;
}

static json_t *settings_of(const struct broker_config *config) {
    json_t *settings = json_object();
    struct rt_buf text = {0};
    for (size_t i = 0; i < broker_options.count; i++) {
        const struct rt_option *option = &broker_options.options[i];
        if (!is_cluster_wide_key(option->name)) continue;
        rt_buf_clear(&text);
        rt_config_get_shown(option, config, &text);
        field_text(settings, option->name, text.size ? rt_buf_bytes(&text) : RT_BYTES("", 0));
    }
    rt_buf_fini(&text);
    return settings;
}

static void age_field_set(json_t *object, const char *key, uint64_t then_ms, uint64_t now_ms) {
    if (then_ms) field_int(object, key, now_ms > then_ms ? (now_ms - then_ms) / 1000 : 0);
}

void admin_protection_describe(struct admin_call *call, json_t *view) {
    const struct backup_state state = backup_service_state(call->site->backups);
    const uint64_t now_ms =
        rt_machine_wall_ns(rt_loop_machine(call->site->topics->loop)) / RT_NS_PER_MS;
    json_t *backups = json_object();
    field_int(backups, "intervalSeconds", state.interval_s);
    field_int(backups, "failures", state.failures);
    age_field_set(backups, "ageSeconds", state.since_ms, now_ms);
    age_field_set(backups, "lastSeconds", state.last_ms, now_ms);
    if (state.error && state.error[0]) field_text(backups, "error", rt_bytes_of(state.error));
    json_object_set_new(view, "backups", backups);
    json_object_set_new(view, "isStandalone", json_boolean(state.is_alone));
    json_object_set_new(view, "settings", settings_of(call->site->config));
    field_int(view, "uptimeSeconds", admin_uptime_ms(call->admin) / 1000);
}

// TOPICS

// Counts the topic, and keeps as the example the one whose condition has lasted longest.
static void topic_count_with_example(json_t *sum, const struct broker_topic *topic,
                                     const char *reason, uint64_t seconds) {
    const uint64_t count = (uint64_t)json_integer_value(json_object_get(sum, "count"));
    field_int(sum, "count", count + 1);
    if (count && seconds <= (uint64_t)json_integer_value(json_object_get(sum, "seconds"))) return;
    field_text(sum, "topic", topic->name.full);
    if (reason) field_text(sum, "reason", rt_bytes_of(reason));
    if (seconds) field_int(sum, "seconds", seconds);
}

void admin_view_count_topic(json_t *view, const char *member, const struct broker_topic *topic) {
    topic_count_with_example(rt_json_object_ensure(view, member), topic, NULL, 0);
}

static void replicator_check(json_t *view, const struct broker_subscription *cursor) {
    const char *cluster = broker_replication_cluster(cursor);
    struct broker_replication_view state;
    if (!cluster || !broker_replication_view(cursor, &state)) return;
    if (state.held_up_ns)
        topic_count_with_example(
            rt_json_object_ensure(rt_json_object_ensure(view, "heldUpReplication"), cluster),
            cursor->topic, state.trouble, state.held_up_ns / RT_NS_PER_S);
    else if (state.delay_s)
        topic_count_with_example(
            rt_json_object_ensure(rt_json_object_ensure(view, "lateReplication"), cluster),
            cursor->topic, NULL, state.delay_s);
}

void admin_protection_add_topic(json_t *view, const struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return;
    const char *limit = broker_backlog_limit_reached(topic);
    const char *failure = broker_offload_failure(topic);
    if (limit)
        topic_count_with_example(rt_json_object_ensure(view, "refusingTopics"), topic, limit, 0);
    if (failure)
        topic_count_with_example(rt_json_object_ensure(view, "failingOffloads"), topic, failure, 0);
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next)
        replicator_check(view, at);
}
