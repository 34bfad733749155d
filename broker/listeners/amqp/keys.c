// The listener's row, with its keys of broker.conf.
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/core/queue_events.h"
#include "broker/listeners/amqp/core/server.h"
#include "broker/listeners/amqp/listener.h"
#include "broker/listeners/amqp/management/management.h"
#include "broker/listeners/amqp/session/ports.h"
#include "broker/service/listener_keys.h"
#include "runtime/text/comma_list.h"

#define SETTINGS struct amqp_settings

static const struct rt_option keys[] = {
    // CONNECTIONS
    {TEXT("amqpListeners", listeners, "",
          "Ports for AMQP 0-9-1 clients, with commas: amqp://HOST:PORT or amqps://HOST:PORT. An "
          "empty host is bindAddress.")},
    {NUMBER("amqpMaxNoOfChannels", channels_max, "2047", 1, UINT16_MAX,
            "Most channels of an AMQP connection.")},
    {BYTES("amqpMaxFrameSize", frame_bytes_max, "128K", 4096, 16 << 20,
           "Largest AMQP frame. A larger message takes several frames.")},
    {BYTES("geminga.amqpMaxMessageBytes", body_bytes_max, "16M", 1, 64 << 20,
           "Largest body of an AMQP message. geminga.maxEntrySize limits it, too.")},
    {NUMBER("amqpHeartBeat", heartbeat_s, "60", 0, UINT16_MAX,
            "The heartbeat in seconds that AMQP clients are offered. The client decides.")},
    {TEXT("geminga.amqpProduct", product, "RabbitMQ",
          "The product that AMQP clients are told. Celery chooses its kind of prefetch by it.")},
    {TEXT("geminga.amqpVersion", version, "4.2.0",
          "The version that AMQP clients are told. Some choose RabbitMQ's features by it.")},
    {NUMBER("geminga.amqpMaxConsumersPerConnection", consumers_max, "65536", 1, INT32_MAX,
            "Most consumers of an AMQP connection.")},
    {MILLISECONDS("geminga.amqpHandshakeTimeoutMs", handshake_ms, "10000", 1,
                  "An AMQP client has to log in and open a vhost within this time.")},
    {MILLISECONDS("geminga.amqpConsumerTimeoutMs", consumer_timeout_ms, "1800000", 0,
                  "An AMQP channel is closed if a delivery stays unacknowledged for this time, "
                  "unless x-consumer-timeout gives another. 0: no limit.")},
    {MILLISECONDS(
        "geminga.amqpDeadlockTimeoutMs", deadlock_ms, "10000", 0,
        "If an AMQP connection holds messages of a queue in memory and is blocked for this time, "
        "its publishes are refused so that its acknowledgements can be read.")},
    {BYTES(
        "geminga.amqpBufferBytes", buffer_bytes, "256M", 1 << 20, INT64_MAX,
        "Memory for the messages that all AMQP clients are publishing. Publishers are slowed when "
        "it runs short.")},
    {BYTES("geminga.amqpMaxPendingPublishBytes", publish_bytes_max, "8M", 1024, 1 << 30,
           "Publishes of an AMQP connection wait while this much is not stored yet.")},
    {BYTES("geminga.amqpMaxTransactionBytes", transaction_bytes_max, "64M", 1024, INT64_MAX,
           "Most uncommitted bytes in the transactions of an AMQP connection.")},

    // VHOSTS AND THEIR RECORDS
    {TEXT("amqpTenant", tenant, "public", "The tenant of AMQP vhosts that name none.")},
    {TEXT("geminga.amqpVhosts", vhosts, "",
          "Namespaces of AMQP vhosts with other names, with commas: VHOST=TENANT/NAMESPACE.")},

    // QUEUES
    // The grace time has to end before links give up their requests.
    {NUMBER("geminga.amqpGraceMs", grace_ms, "2000", AMQP_GRACE_MS_MIN, 20000,
            "How long an AMQP queue keeps the messages and places of its consumers after a move or "
            "a broken link. After a crash it delivers nothing for this time."),
     .unit_ns = RT_NS_PER_MS},
    {MILLISECONDS("geminga.amqpTtlAllowanceMs", ttl_allowance_ms, "2000", 1,
                  "Storing and reading an AMQP message may take this long without making it expire "
                  "for a consumer that was waiting for it.")},
    {BYTES("geminga.amqpMaxMemoryQueueBytes", memory_queue_bytes_max, "16G", 1024, INT64_MAX,
           "Size of an exclusive or temporary AMQP queue, in memory and in storage, at which its "
           "publishers have to wait.")},
    {BYTES("geminga.amqpMemoryQueuesBytes", memory_queues_bytes, "256M", 1024, INT64_MAX,
           "Memory for the messages of all exclusive and temporary AMQP queues of a broker. What "
           "does not fit goes to storage.")},

    // MANAGEMENT
    {NUMBER("amqpAdminPort", management_port, "-1", -1, UINT16_MAX,
            "Port of RabbitMQ's management API, such as 15672. It needs amqpListeners. 0 takes a "
            "free port, -1 none.")},
    {NUMBER("geminga.amqpAdminPortTls", management_port_tls, "-1", -1, UINT16_MAX,
            "Port of RabbitMQ's management API with TLS, such as 15671.")},
    {MILLISECONDS("geminga.amqpStatisticsIntervalMs", sample_ms, "5000", 100,
                  "Interval of the rates and metrics of AMQP queues and exchanges.")},
    {NUMBER("geminga.amqpMaxMeteredObjects", metered_max, "10000", 0, INT32_MAX,
            "Most AMQP queues and exchanges of a broker that have metrics of their own.")},
};

static bool settings_have_ports(const struct amqp_settings *settings) {
    const char *list = settings->listeners;
    return list && rt_comma_list_next(&list).size;
}

static bool settings_are_enabled(const void *values) {
    const struct amqp_settings *settings = values;
    return settings_have_ports(settings) || settings->management_port >= 0;
}

static rt_err settings_check(const struct broker_config *config, const void *values,
                             struct rt_why *why) {
    const struct amqp_settings *settings = values;
    if (!settings_have_ports(settings))
        return rt_why_set(
            why, RT_EINVAL,
            "amqpAdminPort needs amqpListeners, and --amqp-management-port needs --amqp-port");
    if (strlen(settings->product) > AMQP_NAME_MAX || strlen(settings->version) > AMQP_NAME_MAX)
        return rt_why_set(why, RT_EINVAL,
                          "geminga.amqpProduct and geminga.amqpVersion may have %d bytes",
                          AMQP_NAME_MAX);
    rt_err err = amqp_ports_check(config, settings, why);
    if (!err) err = amqp_management_check(config, settings, why);
    return err ? err : amqp_vhost_settings_check(settings, why);
}

const struct broker_listener_kind broker_amqp_listener = {
    .name = AMQP_LISTENER,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .settings_size = sizeof(struct amqp_settings),
    .statistics = amqp_statistics,
    .statistic_count = AMQP_STATISTICS,
    .is_enabled = settings_are_enabled,
    .check = settings_check,
    .open = amqp_listener_open,
    .open_loop = amqp_listener_open_loop,
    .listen = amqp_listener_listen,
    .drain = amqp_listener_drain,
    .close = amqp_listener_close,
    .close_loop = amqp_listener_close_loop,
    .destroy = amqp_listener_destroy};
