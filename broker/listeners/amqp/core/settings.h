// The values of the AMQP listener's keys in broker.conf. listener.c has their names.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_SETTINGS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

struct amqp_settings {
    // CONNECTIONS
    char *listeners;
    char *product, *version;
    int64_t channels_max, frame_bytes_max, heartbeat_s;
    int64_t body_bytes_max;
    int64_t consumers_max;  // of one connection
    int64_t handshake_ms, deadlock_ms;
    int64_t consumer_timeout_ms;    // 0: no limit
    int64_t buffer_bytes;           // of all loops together
    int64_t publish_bytes_max;      // of one connection
    int64_t transaction_bytes_max;  // of one connection

    // VHOSTS AND THEIR RECORDS
    char *tenant;
    char *vhosts;

    // LINKS

    // BACKLOGS

    // QUEUES
    int64_t grace_ms, ttl_allowance_ms;
    int64_t memory_queue_bytes_max;
    int64_t memory_queues_bytes;  // of all loops together

    // MANAGEMENT
    int64_t management_port, management_port_tls;  // -1: none
    int64_t sample_ms, metered_max;
};

#endif
