// The values of the MQTT listener's keys in broker.conf. listener.c has their names.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_SETTINGS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

struct mqtt_settings {
    // CONNECTIONS
    char *listeners;
    char *tenant, *space;  // for entries of `listeners` that name no namespace
    int64_t packet_bytes_max, levels_max, aliases_max;
    int64_t receive_max;
    int64_t buffer_bytes;      // for all devices
    int64_t output_bytes_max;  // queued for one device
    int64_t connect_timeout_ms, stop_ms;
    int64_t keep_alive_max_s, connections_per_s;  // 0: no limit
    bool closes_on_denial;
    bool forwards_by_default;                        // to amq.topic
    bool needs_authentication, needs_authorization;  // keys of MoP, which are only checked

    // LINKS
    int64_t claim_ms;

    // SHARDS AND THEIR LOGS
    int64_t shard_count;  // counts only when the topic of the shards is created
    int64_t cache_bytes;  // of all loops together
    int64_t checkpoint_bytes;
    int64_t retained_bytes_max;  // of one namespace in one shard

    // SESSIONS
    int64_t filters_max;
    int64_t window_max, window_v3, qos2_window_v3;  // unacknowledged deliveries
    int64_t inbox_messages_max, inbox_bytes_max, inbox_quota_bytes;
    bool drops_when_full;
    int64_t shard_bytes_max, shard_messages_max;
    int64_t takeovers_per_s;       // of one client id; 0: no limit
    int64_t session_expiry_max_s;  // UINT32_MAX: no limit

    // SHARED SUBSCRIPTIONS
    int64_t groups_max;
    int64_t group_bytes;  // of all loops together
};

#endif
