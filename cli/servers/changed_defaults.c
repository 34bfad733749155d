#include "cli/servers/changed_defaults.h"

#include <string.h>

#include "broker/node/listener_table.h"
#include "runtime/config/config_stated.h"
#include "runtime/log.h"

#define PREFIX "since 0.5, "

// A changed default affects a server that sets none of `keys` and has all options of `needs` turned
// on.
struct change {
    enum cli_default_scope scope;
    const char *keys[2];
    const char *needs[2];
    const char *text;
};

static const char host_names[] =
    "certificates of other servers must name their host; "
    "tlsHostnameVerificationEnabled=false turns the check off";
static const char owners[] =
    "a consumer group or transactional id belongs to the role that first uses it; "
    "give an ACL to each role that shares one, and Describe on the Group * to monitors";
static const char parking[] =
    "messages at a delivery limit are kept in TOPIC-SUBSCRIPTION-DLQ; "
    "the namespace property queue.undeliverable=drop drops them";

// clang-format off
static const struct change changes[] = {
    {CLI_DEFAULTS_OF_BROKER, {"authorizationEnabled"}, {"authenticationEnabled"},
     "logins turn authorization on, so roles may do only what they were granted; "
     "authorizationEnabled=false lets every login do everything"},
    {CLI_DEFAULTS_OF_BROKER, {"authorizationEnabled"}, {"authenticationEnabled", "mqttListeners"},
     "authorization also decides for MQTT: a session misses the messages that its role may not "
     "read, and messages reach amq.topic only by a mapping rule with amqTopic"},
    {CLI_DEFAULTS_OF_BROKER, {"metricsRoles", "authenticateMetricsEndpoint"},
     {"authenticationEnabled"},
     "/metrics names tenants and topics only to superusers and metricsRoles; "
     "list the role of Prometheus there"},
    {CLI_DEFAULTS_OF_BROKER, {"geminga.replicatorRoles"}, {"authorizationEnabled"},
     "only superusers and geminga.replicatorRoles may replicate to this cluster"},
    {CLI_DEFAULTS_OF_BROKER, {}, {"authorizationEnabled", "kafkaListeners"}, owners},
    {CLI_DEFAULTS_OF_BROKER, {}, {"authorizationEnabled", "rocketmqListeners"}, owners},
    {CLI_DEFAULTS_OF_BROKER, {"tlsHostnameVerificationEnabled"}, {}, host_names},
    {CLI_DEFAULTS_OF_BROKER, {"bookkeeper_tlsHostnameVerificationEnabled"},
     {"bookkeeperTLSClientAuthentication"},
     "certificates of bookies must name their host; "
     "bookkeeper_tlsHostnameVerificationEnabled=false turns the check off"},
    {CLI_DEFAULTS_OF_BROKER, {"defaultRetentionTimeInMinutes", "defaultRetentionSizeInMB"}, {},
     "a message that no subscription has had is kept for 7 days unless a retention is set; "
     "defaultRetentionTimeInMinutes=0 keeps none"},
    {CLI_DEFAULTS_OF_BROKER,
     {"brokerDeleteInactiveTopicsEnabled", "brokerDeleteInactiveTopicsMode"},
     {},
     "an idle topic is deleted only if it is empty, was created automatically and has no "
     "settings; brokerDeleteInactiveTopicsEnabled=true deletes all"},
    {CLI_DEFAULTS_OF_BROKER, {"replicationStartAt"}, {},
     "a cluster that is added to a topic's replication gets all stored messages; "
     "replicationStartAt=latest sends only new ones"},
    {CLI_DEFAULTS_OF_BROKER, {}, {"kafkaListeners"},
     "Kafka's default retention counts from a record's arrival; "
     "a retention.ms that is set counts from its timestamp"},
    {CLI_DEFAULTS_OF_BROKER, {}, {"kafkaListeners"}, parking},
    {CLI_DEFAULTS_OF_BROKER, {}, {"amqpListeners"}, parking},
    {CLI_DEFAULTS_OF_BROKER, {"geminga.mqttDropWhenFull"}, {"mqttListeners"},
     "a full MQTT session keeps its messages until it is ended at its quota; "
     "geminga.mqttDropWhenFull=true drops the oldest"},
    {CLI_DEFAULTS_OF_BROKER, {}, {"rocketmqListeners"},
     "RocketMQ's dead letters are kept until their topic is deleted or gets a retention"},
    {CLI_DEFAULTS_OF_STANDALONE, {"metaPort"}, {},
     "the port for ZooKeeper clients opens only if metaPort or clientPortAddress is set"},
    {CLI_DEFAULTS_OF_STANDALONE, {"bookiePort"}, {},
     "the port for BookKeeper clients opens only if bookiePort or listeningInterface is set"},
    {CLI_DEFAULTS_OF_BOOKIE, {"autoRecoveryDaemonEnabled"}, {},
     "auto-recovery runs in every bookie; autoRecoveryDaemonEnabled=false turns it off"},
    {CLI_DEFAULTS_OF_BOOKIE, {"tlsHostnameVerificationEnabled"}, {"tlsProviderFactoryClass"},
     host_names},
    {CLI_DEFAULTS_OF_STATELESS, {"tlsHostnameVerificationEnabled"},
     {"brokerClientTrustCertsFilePath"},
     host_names},
};
// clang-format on

static bool is_option_enabled(const struct rt_option_table *table, const void *config,
                              const char *name) {
    struct rt_buf value = {0};
    if (!name) return true;
    rt_config_get(rt_config_option(table, name), config, &value);
    const bool has_value =
        value.size && !rt_bytes_equal(rt_buf_bytes(&value), RT_BYTES_LITERAL("false"));
    rt_buf_fini(&value);
    return has_value;
}

static bool is_option_set_explicitly(const struct rt_option_table *table,
                                     const struct rt_config_source *source, const char *name) {
    return name && rt_config_is_stated(table, source, name);
}

void cli_changed_defaults_list(enum cli_default_scope scope, const struct rt_option_table *table,
                               const void *config, const struct rt_config_source *source,
                               struct rt_buf *lines) {
    const char *last = NULL;
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        const struct change *change = &changes[i];
        if (change->scope != scope || change->text == last ||
            !is_option_enabled(table, config, change->needs[0]) ||
            !is_option_enabled(table, config, change->needs[1]) ||
            is_option_set_explicitly(table, source, change->keys[0]) ||
            is_option_set_explicitly(table, source, change->keys[1]))
            continue;
        rt_buf_print(lines, PREFIX "%s\n", change->text);
        last = change->text;
    }
}

void cli_changed_defaults_attach(struct broker_config *config,
                                 const struct rt_config_source *source, struct rt_buf *lines) {
    struct rt_option_table table;
    broker_node_keys_open(&table);
    cli_changed_defaults_list(CLI_DEFAULTS_OF_BROKER, &table, config, source, lines);
    broker_node_keys_close(&table);
    config->process.changed_defaults = lines;
}

void cli_changed_defaults_log(enum cli_default_scope scope, const struct rt_option_table *table,
                              const void *config, const struct rt_config_source *source) {
    struct rt_buf lines = {0};
    cli_changed_defaults_list(scope, table, config, source, &lines);
    for (const char *line = (const char *)lines.data; line && *line; line = strchr(line, '\n') + 1)
        rt_log_info("config", "%.*s", (int)strcspn(line, "\n"), line);
    rt_buf_fini(&lines);
}
