// The configuration of a gateway that runs alone: a broker.conf with one more key. So the gateway
// can read the brokers' own file, and lets in the same devices.
#ifndef GEMINGA_BROKER_MQTT_FRONT_CONFIG_H
#define GEMINGA_BROKER_MQTT_FRONT_CONFIG_H

#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/features/replication/cluster_data.h"

struct mqtt_host_config {
    struct broker_config shared;  // the first member, so that its rows keep their offsets
    char *service_url;

    // The rest is derived from the keys.
    struct rt_arena arena;
    const struct mqtt_settings *settings;
    struct mqtt_endpoints endpoints;
    struct replication_cluster_data access;  // to the brokers
    struct rt_tls tls;                       // for devices
};

// The gateway's own keys. mqtt_host_keys_open() adds those of the broker, and its result is closed
// with broker_node_keys_close().
extern const struct rt_option_table mqtt_host_options;
void mqtt_host_keys_open(struct rt_option_table *keys);

// `config` is zeroed before, and needs mqtt_host_config_fini() also after an error.
rt_err mqtt_host_config_load(struct mqtt_host_config *config, const struct rt_config_source *source,
                             struct rt_config_report *report);
// Checks that the keys fit together, and fills in the derived members. It reads certificates.
rt_err mqtt_host_config_resolve(struct mqtt_host_config *config, struct rt_why *why);
void mqtt_host_config_fini(struct mqtt_host_config *config);

#endif
