#include "broker/mqtt_front/config.h"

#include <assert.h>

#include "broker/config/network.h"
#include "broker/listeners/mqtt/front/front.h"
#include "broker/listeners/mqtt/listener.h"
#include "broker/node/listener_table.h"
#include "client/service_url.h"
#include "runtime/tls/tls_trust.h"

static_assert(offsetof(struct mqtt_host_config, shared) == 0, "rows keep their offsets");

static const struct rt_option service_url = {
    .name = "brokerServiceURL",
    .type = RT_OPTION_TEXT,
    .offset = offsetof(struct mqtt_host_config, service_url),
    .fallback = "",
    .help =
        "Brokers that answer lookups: pulsar://host:6650, or pulsar+ssl://host:6651 for TLS. "
        "Several hosts have commas between them."};

const struct rt_option_table mqtt_host_options = {
    .name = "broker.conf", .options = &service_url, .count = 1, .env_bare = true};

void mqtt_host_keys_open(struct rt_option_table *keys) {
    broker_node_keys_open(keys);
    struct rt_option *rows =
        rt_realloc((void *)(uintptr_t)keys->options, (keys->count + 1) * sizeof(*rows));
    rows[keys->count++] = service_url;
    keys->options = rows;
}

rt_err mqtt_host_config_load(struct mqtt_host_config *config, const struct rt_config_source *source,
                             struct rt_config_report *report) {
    struct rt_option_table keys;
    mqtt_host_keys_open(&keys);
    rt_err err = rt_config_load(&keys, config, source, report, NULL, NULL);
    broker_node_keys_close(&keys);
    return err;
}

void mqtt_host_config_fini(struct mqtt_host_config *config) {
    rt_config_fini(&mqtt_host_options, config);
    broker_node_config_fini(&config->shared);
    rt_arena_fini(&config->arena);
}

// CHECKS

static rt_err certificate_check(const struct mqtt_host_config *config, struct rt_why *why) {
    if (config->shared.tls_demands_certificates && !config->tls.verify_peer)
        return rt_why_set(why, RT_EINVAL,
                          "certificates of clients are required, but cannot be checked: set "
                          "tlsTrustCertsFilePath, and tlsAllowInsecureConnection=false");
    return rt_tls_server_check_now(&config->tls, "mqttListeners", why);
}

static rt_err ports_resolve(struct mqtt_host_config *config, struct rt_why *why) {
    size_t row = 0;
    while (broker_listener_table[row] != &broker_mqtt_listener) row++;
    config->settings = broker_listener_settings(broker_listener_table, row, &config->shared);
    if (!config->settings)
        return rt_why_set(why, RT_EINVAL,
                          "mqttListeners is missing: set it to the ports, such as mqtt://:1883");
    rt_err err = broker_trusted_proxies_check(&config->shared, why);
    if (err) return err;
    broker_config_tls(&config->shared, &config->tls);
    err = mqtt_front_check(&config->shared, config->settings, why);
    if (!err) err = mqtt_endpoints_parse(config->settings, &config->arena, &config->endpoints, why);
    for (size_t i = 0; !err && i < config->endpoints.count; i++) {
        if (config->endpoints.items[i].has_tls) return certificate_check(config, why);
    }
    return err;
}

// The gateway reaches the brokers as they reach each other.
static rt_err broker_client_settings_derive(struct mqtt_host_config *config, struct rt_why *why) {
    const char *key = config->shared.client_tls ? "brokerServiceUrlTls" : "brokerServiceUrl";
    const char *record =
        rt_arena_print(&config->arena, "{\"%s\":\"%s\"}", key, config->service_url);
    rt_err err = replication_cluster_data_read(rt_bytes_of(record), &config->shared, &config->arena,
                                               &config->access, why);
    if (err) return rt_why_prefix(why, err, "the client of the brokers");
    if (!config->shared.client_tls) return RT_OK;
    return rt_tls_client_check_now(&config->access.tls, "brokerServiceURL", why);
}

static rt_err brokers_resolve(struct mqtt_host_config *config, struct rt_why *why) {
    if (!config->service_url[0])
        return rt_why_set(
            why, RT_EINVAL,
            "brokerServiceURL is missing: set it to the brokers, such as pulsar://broker:6650");
    rt_err err = client_service_url_check(config->service_url, why);
    if (err) return rt_why_prefix(why, err, "brokerServiceURL");
    bool is_tls =
        rt_bytes_starts_with(rt_bytes_of(config->service_url), RT_BYTES_LITERAL("pulsar+ssl://"));
    if (config->shared.client_tls && !is_tls)
        return rt_why_set(why, RT_EINVAL,
                          "brokerClientTlsEnabled needs a brokerServiceURL with pulsar+ssl://");
    config->shared.client_tls = is_tls;
    return broker_client_settings_derive(config, why);
}

rt_err mqtt_host_config_resolve(struct mqtt_host_config *config, struct rt_why *why) {
    rt_err err = ports_resolve(config, why);
    return err ? err : brokers_resolve(config, why);
}
