#include "broker/node/start_checks.h"

#include <inttypes.h>

#include "broker/backup/service.h"
#include "broker/config/functions.h"
#include "broker/config/log_configs.h"
#include "broker/config/network.h"
#include "broker/config/offload.h"
#include "broker/node/extensible.h"
#include "broker/node/listener_table.h"
#include "broker/standby/pair.h"
#include "client/auth_params.h"
#include "client/credentials.h"
#include "runtime/log.h"
#include "runtime/tls.h"

static rt_err quorums_check(const struct broker_config *config, struct rt_why *why) {
    if (config->ensemble >= config->write_quorum && config->write_quorum >= config->ack_quorum)
        return RT_OK;
    return rt_why_set(
        why, RT_EINVAL,
        "managedLedgerDefaultEnsembleSize=%" PRId64 ", managedLedgerDefaultWriteQuorum=%" PRId64
        ", managedLedgerDefaultAckQuorum=%" PRId64 ": none may be larger than the one before it",
        config->ensemble, config->write_quorum, config->ack_quorum);
}

static void retention_check(const struct broker_config *config) {
    const bool has_time = config->retention_min && config->retention_min != BROKER_LOG_UNSET;
    const bool has_size = config->retention_mb && config->retention_mb != BROKER_LOG_UNSET;
    if (has_time != has_size)
        rt_log_warn("broker",
                    "the default retention keeps no acknowledged messages: also set %s, where -1 "
                    "is no limit",
                    has_time ? "defaultRetentionSizeInMB" : "defaultRetentionTimeInMinutes");
}

// A broker that cannot connect to itself cannot read topic-level policies, and would delete
// messages that a topic's retention should keep.
static rt_err client_plugin_check(const struct broker_config *config, struct rt_why *why) {
    const char *plugin = config->client_auth_plugin;
    rt_err err = client_credentials_check(plugin, config->client_auth_params, why);
    if (!err) return RT_OK;
    bool is_unknown = client_auth_kind_of(plugin) == CLIENT_AUTH_UNKNOWN;
    return rt_why_prefix(why, err, "brokerClientAuthentication%s",
                         is_unknown ? "Plugin" : "Parameters");
}

static rt_err certificates_check(const struct broker_config *config, struct rt_why *why) {
    struct rt_tls tls, web_tls;
    rt_err err = broker_config_clients_check_now(config, why);
    broker_config_tls(config, &tls);
    broker_config_web_tls(config, &web_tls);
    if (!err && config->port_tls >= 0)
        err = rt_tls_server_check_now(&tls, "brokerServicePortTls", why);
    if (!err && config->web_port_tls >= 0)
        err = rt_tls_server_check_now(&web_tls, "webServicePortTls", why);
    return err;
}

rt_err broker_start_check_now(struct rt_machine *machine, const struct broker_config *config,
                              struct broker_auth **auth, struct rt_why *why) {
    const struct broker_listeners listeners = broker_config_listeners(config);
    retention_check(config);
    rt_err err = broker_listeners_check(&listeners, why);
    if (!err) err = broker_network_check_now(config, why);
    if (!err) err = broker_functions_check(config, why);
    if (!err) err = quorums_check(config, why);
    if (!err) err = client_plugin_check(config, why);
    if (!err) err = broker_extensible_check(config, why);
    if (!err) err = broker_config_offload_check(config, machine, why);
    if (!err) err = backup_config_read_now(machine, config, &(struct backup_key){0}, why);
    if (!err) err = standby_config_check_now(machine, config, why);
    if (!err) err = broker_listener_table_check(config, why);
    if (!err) err = broker_auth_open(machine, config, auth, why);
    if (err) return err;
    err = certificates_check(config, why);
    if (err) broker_auth_close(*auth);
    return err;
}
