// Kafka's entry in the table of listeners: its keys of broker.conf, metrics, modules and ports, and
// its start and stop.
#include "broker/listeners/kafka/listener.h"

#include <assert.h>

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/endpoints.h"
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/core/server.h"
#include "broker/listeners/kafka/core/serving.h"
#include "broker/listeners/kafka/settings_check.h"
#include "broker/service/listener_keys.h"
#include "runtime/text/comma_list.h"

#define SETTINGS struct kafka_settings

static const char *const entry_formats[] = {"kafka", "mixed_kafka", "pulsar", NULL};

static const char *const protecting_keys[] = {"saslAllowedMechanisms", "kafkaProtocolMap", NULL};

static const struct rt_option keys[] = {
    // CONNECTIONS
    {TEXT(
        "kafkaListeners", listeners, "",
        "Ports for Kafka's clients, with commas: PLAINTEXT://HOST:PORT, SSL://, SASL_PLAINTEXT://, "
        "SASL_SSL://, or a name of kafkaProtocolMap. An empty host is bindAddress.")},
    {TEXT("kafkaAdvertisedListeners", advertised_listeners, "",
          "The addresses that clients of these listeners are sent to. Without an entry: the "
          "listener's host, or else advertisedAddress.")},
    {TEXT("kafkaProtocolMap", protocol_map, "",
          "The security protocols of listeners with other names: "
          "INSIDE:PLAINTEXT,OUTSIDE:SASL_SSL.")},
    {TEXT("kafkaTenant", tenant, "public", "The tenant of Kafka clients that name none.")},
    {TEXT("kafkaNamespace", space, "default", "The namespace of Kafka clients that name none.")},
    {TEXT("saslAllowedMechanisms", sasl_mechanisms, "",
          "The SASL mechanisms for Kafka clients, with commas. Empty: PLAIN, SCRAM-SHA-256, "
          "SCRAM-SHA-512 and OAUTHBEARER.")},
    {BYTES("geminga.kafkaMaxRequestBytes", request_bytes_max, "100M", 1024, INT32_MAX,
           "Largest request of a Kafka client.")},
    {NUMBER("maxQueuedRequests", queued_requests_max, "500", 1, 10000,
            "A Kafka connection with this many unanswered requests is not read.")},
    {MILLISECONDS("connectionMaxIdleMs", idle_ms, "600000", 1,
                  "A Kafka connection without a request for this time is closed.")},
    {MILLISECONDS("geminga.kafkaMaxLoginMs", login_max_ms, "0", 0,
                  "A Kafka client has to repeat its SASL login within this time. 0: only before "
                  "its token expires.")},

    // TOPICS
    {NUMBER("geminga.kafkaDefaultPartitions", default_partitions, "1", 1, INT32_MAX,
            "Partitions of a topic that a Kafka client creates without a number.")},

    // PRODUCERS
    {BYTES(
        "geminga.kafkaMaxMessageBytes", message_bytes_max, "1048588", 1, INT32_MAX,
        "Largest batch for a topic without max.message.bytes. geminga.maxEntrySize limits both.")},
    {KEY("entryFormat", entry_format, RT_OPTION_CHOICE, "kafka",
         "How batches of Kafka's producers are stored: as they were sent, or converted for "
         "Apache's brokers (pulsar)."),
     .choices = entry_formats},

    // FETCHES
    {NUMBER("geminga.kafkaMaxFetchSessions", fetch_sessions_max, "1000", 0, INT32_MAX,
            "Maximum number of fetch sessions of Kafka's consumers.")},

    // GROUPS
    {NUMBER("offsetsTopicNumPartitions", group_partitions, "16", 1, 1024,
            "Number of coordinators of Kafka's groups. Counts only when their topic is created.")},
    {MILLISECONDS("groupMinSessionTimeoutMs", session_min_ms, "6000", 1,
                  "Shortest session.timeout.ms of a Kafka consumer.")},
    {MILLISECONDS("groupMaxSessionTimeoutMs", session_max_ms, "1800000", 1,
                  "Longest session.timeout.ms of a Kafka consumer.")},
    {MILLISECONDS("groupInitialRebalanceDelayMs", initial_rebalance_delay_ms, "3000", 0,
                  "How long an empty Kafka group waits for further members.")},
    {NUMBER("offsetMetadataMaxSize", offset_metadata_max, "4096", 0, INT16_MAX,
            "Longest text of a committed offset, in characters.")},
    {NUMBER("offsetsRetentionMinutes", offsets_retention_minutes, "10080", 1, INT32_MAX,
            "How long an empty Kafka group keeps its offsets.")},
    {KEY("geminga.kafkaGroupSubscriptions", mirrors_groups, RT_OPTION_BOOL, "true",
         "Show the offsets of each Kafka group as the subscription kafka.GROUP.")},
    {BYTES(
        "geminga.kafkaGroupBytesPerNamespace", group_bytes_max, "32M", 1024, INT64_MAX,
        "Memory for the members and offsets of a namespace's Kafka groups, at each coordinator.")},

    // GROUPS THAT THE BROKER ASSIGNS
    {MILLISECONDS("geminga.kafkaHeartbeatIntervalMs", assigned_heartbeat_ms, "5000", 1,
                  "Interval of heartbeats with group.protocol=consumer and in share groups.")},
    {MILLISECONDS("geminga.kafkaSessionTimeoutMs", assigned_session_ms, "45000", 1,
                  "A member of such a group is removed after this time without a heartbeat.")},
    {NUMBER("geminga.kafkaShareLockMs", share_lock_ms, "30000", 1000, 3600000,
            "Default of a share group's share.record.lock.duration.ms.")},
    {NUMBER("geminga.kafkaShareMaxDeliveries", share_deliveries_max, "5", 2, 25,
            "Default of a share group's share.delivery.count.limit.")},
    {NUMBER("geminga.kafkaShareMaxLocks", share_locks_max, "2000", 100, 10000,
            "Default of a share group's share.partition.max.record.locks.")},

    // TRANSACTIONS
    {KEY("kafkaTransactionCoordinatorEnabled", has_transactions, RT_OPTION_BOOL, "true",
         "Serve Kafka's transactions. A broker with kafkaListeners then serves Pulsar's, too, "
         "whatever transactionCoordinatorEnabled says.")},
    {NUMBER("kafkaTxnLogTopicNumPartitions", transaction_partitions, "16", 1, 1024,
            "Number of coordinators of Kafka's transactional ids. Counts only when their topic is "
            "created.")},
    {MILLISECONDS("geminga.kafkaMaxTransactionTimeoutMs", transaction_timeout_max_ms, "3600000", 1,
                  "Longest transaction.timeout.ms of a Kafka producer.")},
    {MILLISECONDS("kafkaTransactionalIdExpirationMs", transactional_id_expiry_ms, "604800000", 1,
                  "An unused transactional id is forgotten after this time.")},
};

static const struct broker_statistic statistics[KAFKA_STATISTICS] = {
    [KAFKA_STATISTIC_REQUESTS] = {.name = "geminga_kafka_requests_total",
                                  .help = "Requests of Kafka's clients."},
    [KAFKA_STATISTIC_INVALID_REQUESTS] =
        {.name = "geminga_kafka_invalid_requests_total",
         .help = "Requests that were malformed, too large or not supported."},
    [KAFKA_STATISTIC_FAILED_LOGINS] = {.name = "geminga_kafka_failed_logins_total",
                                       .help = "Logins of Kafka's clients that were refused."},
};

static bool settings_are_enabled(const void *values) {
    const char *list = ((const struct kafka_settings *)values)->listeners;
    return list && rt_comma_list_next(&list).size;
}

static bool settings_need_transactions(const void *values) {
    return ((const struct kafka_settings *)values)->has_transactions;
}

// MODULES

// clang-format off
static const struct kafka_module *const modules[KAFKA_MODULES] = {
    [KAFKA_ACCESS] = &kafka_access_module,
    [KAFKA_VERSIONS] = &kafka_versions_module,
    [KAFKA_TOPICS] = &kafka_topics_module,
    [KAFKA_FETCH] = &kafka_fetch_module,
    [KAFKA_SECURITY] = &kafka_security_module,
    [KAFKA_QUOTAS] = &kafka_quotas_module,
    [KAFKA_GROUPS] = &kafka_groups_module,
    [KAFKA_ASSIGNED] = &kafka_assigned_module,
    [KAFKA_SHARES] = &kafka_shares_module,
    [KAFKA_TRANSACTIONS] = &kafka_transactions_module,
    [KAFKA_PRODUCE] = &kafka_produce_module,
    [KAFKA_OPERATING] = &kafka_operating_module,
};
// clang-format on

static void handlers_register(struct kafka_server *server, const struct kafka_module *module) {
    for (size_t i = 0; i < module->handler_count; i++) {
        const struct kafka_handler *handler = &module->handlers[i];
        const struct proto_kafka_api *api = handler->api;
        assert(api->key < KAFKA_API_KEYS && !server->handlers[api->key]);
        assert(handler->version_min >= api->version_min &&
               handler->version_max <= api->version_max);
        if (!handler->is_offered || handler->is_offered(server))
            server->handlers[api->key] = handler;
    }
}

// STARTING AND STOPPING

enum { LOG_LINES_A_SECOND = 5 };

struct ports {
    struct broker_net *net;
    struct kafka_endpoints endpoints;
    struct kafka_server servers[];
};

static rt_err listener_open(struct broker_listener *listener, struct rt_why *why) {
    const struct broker_service *first = listener->service;
    struct ports *ports = listener->state =
        rt_alloc_zero(1, sizeof(*ports) + first->count * sizeof(ports->servers[0]));
    (void)why;
    ports->net = kafka_net_new(listener);
    for (unsigned i = 0; i < first->count; i++) {
        ports->servers[i] = (struct kafka_server){.loop = first->all[i]->loop,
                                                  .service = first->all[i],
                                                  .listener = listener,
                                                  .settings = listener->settings,
                                                  .all = ports->servers,
                                                  .log_limit.burst = LOG_LINES_A_SECOND};
        rt_list_init(&ports->servers[i].conns);
        rt_list_init(&ports->servers[i].reservations);
        rt_list_init(&ports->servers[i].overdrafts);
        rt_list_init(&ports->servers[i].batch_checks);
        broker_net_loop(ports->net, i)->owner = &ports->servers[i];
    }
    return RT_OK;
}

static rt_err listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                                 struct rt_why *why) {
    struct kafka_server *server = &((struct ports *)listener->state)->servers[service->index];
    (void)why;
    server->modules = modules;
    for (size_t i = 0; i < KAFKA_MODULES; i++) {
        if (modules[i]->open) modules[i]->open(server);
    }
    for (size_t i = 0; i < KAFKA_MODULES; i++) handlers_register(server, modules[i]);
    return RT_OK;
}

// Without an entry in kafkaAdvertisedListeners, the port's own listening address is advertised.
static void endpoint_advertise(struct broker_endpoint *endpoint, const char *advertised) {
    struct broker_endpoint shown;
    if (!kafka_endpoint_find(advertised, endpoint->scheme, &shown)) shown = *endpoint;
    endpoint->advertised_host = shown.host.size ? shown.host : RT_BYTES_LITERAL("*");
    endpoint->advertised_port = shown.port;
}

static rt_err listener_listen(struct broker_listener *listener, struct broker_address *address,
                              struct rt_why *why) {
    const struct kafka_settings *settings = listener->settings;
    struct ports *ports = listener->state;
    struct kafka_endpoints *all = &ports->endpoints;
    rt_err err = kafka_endpoints_parse(settings->listeners, all, why);
    for (size_t i = 0; !err && i < all->count; i++) {
        endpoint_advertise(&all->items[i], settings->advertised_listeners);
        err = kafka_endpoint_set_security(&all->items[i], settings->protocol_map, why);
    }
    if (err) return rt_why_prefix(why, err, "kafkaListeners");
    return broker_net_listen(ports->net, all->items, all->count, listener->service->host, address,
                             why);
}

static void listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    const struct ports *ports = listener->state;
    broker_net_drain(ports->net, drained);
}

static void listener_close(struct broker_listener *listener, struct rt_task *closed) {
    const struct ports *ports = listener->state;
    broker_net_close(ports->net, closed);
}

static void listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                                struct rt_task *closed) {
    struct kafka_server *server = &((struct ports *)listener->state)->servers[service->index];
    for (size_t i = KAFKA_MODULES; server->modules && i-- > 0;) {
        if (modules[i]->close) modules[i]->close(server);
    }
    rt_defer(service->loop, closed);
}

static void listener_destroy(struct broker_listener *listener) {
    struct ports *ports = listener->state;
    for (unsigned loop = 0; loop < listener->service->count; loop++) {
        struct kafka_server *server = &ports->servers[loop];
        for (size_t i = KAFKA_MODULES; server->modules && i-- > 0;) {
            if (modules[i]->destroy) modules[i]->destroy(server);
        }
        rt_buf_fini(&server->encoded);
        rt_buf_fini(&server->gaps);
    }
    broker_net_free(ports->net);
    rt_free(ports);
}

const struct broker_listener_kind broker_kafka_listener = {
    .name = KAFKA_LISTENER,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .settings_size = sizeof(struct kafka_settings),
    .protecting_keys = protecting_keys,
    .statistics = statistics,
    .statistic_count = KAFKA_STATISTICS,
    .is_enabled = settings_are_enabled,
    .needs_transactions = settings_need_transactions,
    .check = kafka_settings_check,
    .open = listener_open,
    .open_loop = listener_open_loop,
    .listen = listener_listen,
    .drain = listener_drain,
    .close = listener_close,
    .close_loop = listener_close_loop,
    .destroy = listener_destroy};
