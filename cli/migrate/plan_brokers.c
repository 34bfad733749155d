// What the admin API of a broker tells: its version, the settings in force, and the workers that
// run functions. The settings may differ from the file by variables and dynamic configuration.
#include <string.h>

#include "broker/node/listener_table.h"
#include "cli/migrate/plan.h"
#include "runtime/text/comma_list.h"

static const char subject[] = "running broker";

// A broker without a worker answers 409, or 404.
static void function_workers_fetch(struct plan *plan, struct admin_session *session) {
    size_t i;
    const json_t *worker;
    json_t *workers = admin_get(session, "worker/cluster", false);
    json_array_foreach(workers, i, worker) {
        if (json_is_string(json_object_get(worker, "workerId")))
            json_array_append(plan->workers, json_object_get(worker, "workerId"));
    }
    if (!workers && strcmp(plan_setting(plan, "functionsWorkerEnabled"), "true") == 0)
        plan_add_finding(plan, PLAN_UNCHECKED, "functions", NULL,
                         "the list of workers cannot be read (status %d)", session->status);
    json_decref(workers);
}

bool plan_ask_broker(struct plan *plan, struct admin_session *session) {
    plan->addresses = admin_get(session, "brokers/internal-configuration", true);
    if (!plan->addresses) return false;
    if (admin_ask(session, "GET", "brokers/version", RT_BYTES("", 0)) && session->status < 300)
        plan->version = rt_arena_text(&plan->arena, RT_BYTES(session->body, session->body_size));
    plan->settings = admin_get(session, "brokers/configuration/runtime", false);
    if (!plan->settings)
        plan_add_finding(plan, PLAN_UNCHECKED, subject, "Use the credentials of a superuser.",
                         "its settings cannot be read (status %d)", session->status);
    function_workers_fetch(plan, session);
    return true;
}

// SETTINGS

static bool list_contains_all(const char *list, const char *other) {
    for (struct rt_bytes item = rt_comma_list_next(&other); item.size;
         item = rt_comma_list_next(&other)) {
        if (!rt_comma_list_has(list, item)) return false;
    }
    return true;
}

// Whether the value is the key's default, compared as a set: Java prints the items of a set in any
// order.
static bool equals_default_as_set(const char *key, const char *value) {
    for (const struct rt_option_table *table = &broker_options; table; table = table->more) {
        for (size_t i = 0; i < table->foreign_count; i++) {
            const char *silent = table->foreign[i].silent;
            if (strcmp(table->foreign[i].name, key) == 0)
                return silent && list_contains_all(silent, value) &&
                       list_contains_all(value, silent);
        }
    }
    return false;
}

// Skips supported options: the file check covers them, and Java prints many values in another form
// than it reads.
static void unsupported_key_check(struct plan *plan, const char *key) {
    if (rt_config_option(&broker_options, key) || !rt_config_knows(&broker_options, key)) return;
    const char *value = plan_setting(plan, key);
    if (!*value || equals_default_as_set(key, value) || plan_mentions(plan, key)) return;
    const char *const flags[] = {rt_arena_print(&plan->arena, "--%s=%s", key, value)};
    const struct rt_config_source source = {.argc = 1, .argv = flags};
    struct rt_config_report report = {0};
    struct broker_config *config = RT_NEW(struct broker_config);
    rt_err err = broker_node_config_load(config, &source, &report);
    plan_add_messages(plan, subject, rt_buf_bytes(&report.text), err != RT_OK);
    rt_config_report_fini(&report);
    rt_config_fini(&broker_options, config);
    rt_free(config);
}

// Geminga starts with these settings, but the cluster's users would lose something.
static const struct {
    const char *key, *harmless, *loss, *remedy;
} losses[] = {
    {"messagingProtocols", "", "the clients of these protocol handlers would lose their ports",
     "Kafka, MQTT and AMQP are built in (docs/kafka.md, mqtt.md, amqp.md), but the offsets, "
     "sessions and queues of the handlers are not taken over: let their consumers finish first. "
     "For other protocols, keep Apache's brokers."},
    {"brokerInterceptors", "", "these interceptors would no longer run",
     "Remove them, or keep Apache's brokers."},
    {"replicatorPrefix", "pulsar.repl", "replication would send all stored messages again",
     "Stop the producers, wait until replicationBacklog is 0, and move with "
     "replicationStartAt=latest. Afterwards delete the subscriptions with the old prefix."},
    {"metadataSyncEventTopic", "", "metadata would no longer be sent to other clusters",
     "Remove the key."},
    {"configurationMetadataSyncEventTopic", "",
     "policies would no longer be sent to other clusters",
     "Use a shared configuration store (docs/geo-replication.md)."},
};

static void lost_features_check(struct plan *plan) {
    for (size_t i = 0; i < sizeof(losses) / sizeof(losses[0]); i++) {
        const char *value = plan_setting(plan, losses[i].key);
        if (*value && strcmp(value, losses[i].harmless) != 0)
            plan_add_finding(plan, PLAN_OBSTACLE, subject, losses[i].remedy, "%s=%s: %s",
                             losses[i].key, value, losses[i].loss);
    }
    if (strcmp(plan_setting(plan, "enablePackagesManagement"), "true") == 0 &&
        strstr(plan_setting(plan, "packagesManagementStorageProvider"), "BookKeeper"))
        plan_add_finding(plan, PLAN_OBSTACLE, subject,
                         "Download the packages, and upload them to a folder (docs/pulsar.md).",
                         "enablePackagesManagement keeps packages in BookKeeper, where Geminga "
                         "does not read them");
    const char *state =
        json_string_value(json_object_get(plan->addresses, "stateStorageServiceUrl"));
    if (state && *state)
        plan_add_finding(
            plan, PLAN_OBSTACLE, "functions",
            "Keep Apache's bookies, or move the state of functions to another store.",
            "their state is in BookKeeper's table service at %s, which Geminga's bookies lack",
            state);
}

void plan_check_settings(struct plan *plan) {
    const char *key;
    const json_t *value;
    lost_features_check(plan);
    json_object_foreach(plan->settings, key, value) unsupported_key_check(plan, key);
}
