// MQTT's entry in the table of listeners: its keys of broker.conf, and its start and stop.
#include "broker/listeners/mqtt/listener.h"

#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/front/front.h"
#include "broker/listeners/mqtt/front/in_broker.h"
#include "broker/listeners/mqtt/link/rules_source.h"
#include "broker/listeners/mqtt/operating/operating.h"
#include "broker/listeners/mqtt/shard/module.h"
#include "broker/service/listener_keys.h"
#include "runtime/text/comma_list.h"

#define SETTINGS struct mqtt_settings

static const struct rt_option keys[] = {
    // CONNECTIONS
    {TEXT("mqttListeners", listeners, "",
          "Ports for MQTT clients, with commas: mqtt://HOST:PORT, mqtt+ssl://, ws:// or ws+ssl://. "
          "An empty host is bindAddress. /TENANT/NAMESPACE may follow the port.")},
    {TEXT("defaultTenant", tenant, "public", "The tenant of MQTT ports that name none.")},
    {TEXT("defaultNamespace", space, "default", "The namespace of MQTT ports that name none.")},
    {BYTES("mqttMessageMaxLength", packet_bytes_max, "4M", 128, 256 << 20,
           "Largest packet of an MQTT client. It has to be below maxMessageSize.")},
    {NUMBER("geminga.mqttMaxTopicLevels", levels_max, "128", 1, 65536,
            "Most levels of an MQTT topic or filter.")},
    {NUMBER("geminga.mqttMaxTopicAliases", aliases_max, "32", 0, 1024,
            "Topic aliases that an MQTT client may define.")},
    {NUMBER("geminga.mqttReceiveMaximum", receive_max, "100", 1, UINT16_MAX,
            "Unacknowledged publishes that an MQTT client may have.")},
    {BYTES(
        "geminga.mqttBufferBytes", buffer_bytes, "256M", 1 << 20, INT64_MAX,
        "Memory for the incomplete packets of all MQTT clients. The oldest are disconnected beyond "
        "it. A tenant with more data in flight gets no messages of QoS 0 for its slow clients.")},
    {BYTES("geminga.mqttMaxOutputBytes", output_bytes_max, "1M", 1024, 1 << 30,
           "While an MQTT client has not read this much output, its messages of QoS 0 are dropped "
           "and the others wait in its session.")},
    {MILLISECONDS("geminga.mqttConnectTimeoutMs", connect_timeout_ms, "10000", 1,
                  "An MQTT client has to send CONNECT within this time.")},
    {MILLISECONDS("geminga.mqttStopMs", stop_ms, "5000", 0,
                  "A server that stops spreads the closing of its MQTT connections over at most "
                  "this time.")},
    {NUMBER("geminga.mqttMaxKeepAliveSeconds", keep_alive_max_s, "0", 0, UINT16_MAX,
            "Clients of MQTT 5 with a longer keep-alive, or none, get this one. 0: no limit.")},
    {NUMBER("geminga.mqttMaxConnectsPerSecond", connections_per_s, "0", 0, 1000000,
            "A server refuses MQTT clients that connect beyond this rate. 0: no limit.")},
    {KEY("geminga.mqttCloseOnDeniedPublish", closes_on_denial, RT_OPTION_BOOL, "false",
         "A publish of MQTT 3 with QoS 1 or 2 that is not permitted closes the connection. "
         "Otherwise it is acknowledged and dropped.")},
    {KEY("geminga.mqttAmqTopic", forwards_by_default, RT_OPTION_BOOL, "true",
         "Without authorizationEnabled, messages of MQTT also go to AMQP's amq.topic, unless their "
         "rule says otherwise. With false, only those of a rule with amqTopic do.")},
    {KEY("mqttAuthenticationEnabled", needs_authentication, RT_OPTION_BOOL, "false",
         "Refuse to start without authenticationEnabled, which decides for MQTT too.")},
    {KEY("mqttAuthorizationEnabled", needs_authorization, RT_OPTION_BOOL, "false",
         "Refuse to start without authorizationEnabled, which decides for MQTT too.")},

    // LINKS
    {MILLISECONDS("geminga.mqttClaimTimeoutMs", claim_ms, "10000", 1,
                  "An MQTT connection counts as lost if its server has not reached the shard of "
                  "its session for this time.")},

    // SHARDS AND THEIR LOGS
    {NUMBER("geminga.mqttShards", shard_count, "16", 1, 1024,
            "Number of logs of MQTT sessions. Counts only when their topic is created.")},
    {BYTES("geminga.mqttCacheBytes", cache_bytes, "64M", 1024, INT64_MAX,
           "Memory for waiting and retained MQTT messages. Others are read from the bookies.")},
    {BYTES("geminga.mqttCheckpointBytes", checkpoint_bytes, "1M", 1024, 64 << 20,
           "A log of MQTT sessions that has grown by less gets no checkpoint.")},

    // SESSIONS
    {NUMBER("geminga.mqttMaxSubscriptions", filters_max, "20000", 1, UINT16_MAX,
            "Most filters of an MQTT session.")},
    {NUMBER("geminga.mqttMaxInflight", window_max, "1000", 1, 16384,
            "Most unacknowledged deliveries to a client of MQTT 5.")},
    {NUMBER("geminga.mqttMaxInflightV3", window_v3, "1000", 1, 16384,
            "Most unacknowledged deliveries to a client of MQTT 3. It gets more than 32 only while "
            "it works through a backlog.")},
    {NUMBER("geminga.mqttMaxInflightQos2V3", qos2_window_v3, "20", 1, 16384,
            "Most deliveries of QoS 2 to a client of MQTT 3 that lack their PUBCOMP. A Mosquitto "
            "bridge drops those beyond its max_inflight_messages.")},
    {NUMBER("geminga.mqttMaxInboxMessages", inbox_messages_max, "1000000", 1, INT32_MAX,
            "An MQTT session with more waiting messages is full. It keeps them, but is ended when "
            "its tenant's memory is used up or it reaches geminga.mqttInboxQuotaBytes.")},
    {BYTES("geminga.mqttMaxInboxBytes", inbox_bytes_max, "1G", 1024, INT64_MAX,
           "An MQTT session with more waiting bytes is full.")},
    {BYTES("geminga.mqttInboxQuotaBytes", inbox_quota_bytes, "10G", 1024, INT64_MAX,
           "A full MQTT session with more waiting bytes is ended, which its device is told. Each "
           "message counts as at least 1 KiB on average.")},
    {KEY("geminga.mqttDropWhenFull", drops_when_full, RT_OPTION_BOOL, "false",
         "A full MQTT session drops its oldest messages, which its device is not told, and is "
         "never ended for its size.")},
    {BYTES("geminga.mqttMaxShardSessionBytes", shard_bytes_max, "256M", 1024, INT64_MAX,
           "A shard whose MQTT sessions, filters and wills of one namespace take this much memory "
           "refuses new ones.")},
    {BYTES("geminga.mqttMaxShardRetainedBytes", retained_bytes_max, "64M", 1024, INT64_MAX,
           "A shard whose retained MQTT messages of one namespace take this much memory refuses "
           "those for new topics. Payloads do not count.")},
    {NUMBER("geminga.mqttMaxShardMessages", shard_messages_max, "2000000", 1, INT64_MAX,
            "When the MQTT sessions of one namespace in a shard have more waiting messages, each "
            "session with more than an equal share is full.")},
    {NUMBER("geminga.mqttMaxTakeoversPerSecond", takeovers_per_s, "20", 0, 1000000,
            "How often connections with one client id may replace each other, on average over 10 "
            "seconds. 0: no limit.")},
    {NUMBER("geminga.mqttMaxSessionExpirySeconds", session_expiry_max_s, "4294967295", 0,
            UINT32_MAX,
            "How long an MQTT session may outlive its connection. The default is for ever.")},

    // SHARED SUBSCRIPTIONS
    {NUMBER("geminga.mqttMaxSharedGroups", groups_max, "1000", 0, INT32_MAX,
            "Most groups of MQTT's shared subscriptions.")},
    {BYTES(
        "geminga.mqttSharedGroupBytes", group_bytes, "256M", 1 << 20, INT64_MAX,
        "Memory for messages that members of one namespace's shared groups of MQTT read ahead.")},
};

static bool settings_are_enabled(const void *values) {
    const char *list = ((const struct mqtt_settings *)values)->listeners;
    return list && rt_comma_list_next(&list).size;
}

static rt_err settings_check(const struct broker_config *config, const void *values,
                             struct rt_why *why) {
    return mqtt_front_check(config, values, why);
}

// Warns if only the limits of a session were lowered, since the operator may expect it to stay
// within them.
static void session_limits_warn(const struct mqtt_settings *settings) {
    const bool is_lowered =
        settings->inbox_messages_max < 1000000 || settings->inbox_bytes_max < 1 << 30;
    if (is_lowered && !settings->drops_when_full && settings->inbox_quota_bytes == 10LL << 30)
        rt_log_warn(MQTT_LISTENER,
                    "a session beyond geminga.mqttMaxInboxMessages or geminga.mqttMaxInboxBytes "
                    "keeps its messages, up to 10 GiB or until its tenant's memory is used up, and "
                    "is then ended: lower geminga.mqttInboxQuotaBytes to end it sooner, or set "
                    "geminga.mqttDropWhenFull=true to drop its oldest messages");
}

// STARTING AND STOPPING

struct loop_state {
    struct mqtt_server *server;  // NULL: the loop was never opened
    struct rt_task shards_closed, *closed;
};

struct state {
    struct rt_arena arena;
    struct mqtt_endpoints endpoints;
    struct mqtt_server *servers;
    struct loop_state *loops;
    struct broker_net *net;
};

static void state_free(struct state *state) {
    rt_arena_fini(&state->arena);
    rt_free(state);
}

static rt_err listener_open(struct broker_listener *listener, struct rt_why *why) {
    const struct broker_service *first = listener->service;
    struct state *state = RT_NEW(struct state);
    rt_err err = mqtt_endpoints_parse(listener->settings, &state->arena, &state->endpoints, why);
    if (err) {
        state_free(state);
        return err;
    }
    state->servers = rt_arena_zero(&state->arena, first->count, sizeof(*state->servers));
    state->loops = rt_arena_zero(&state->arena, first->count, sizeof(*state->loops));
    for (unsigned i = 0; i < first->count; i++) {
        struct broker_service *service = first->all[i];
        state->servers[i] = (struct mqtt_server){.loop = service->loop,
                                                 .service = service,
                                                 .listener = listener,
                                                 .settings = listener->settings,
                                                 .config = service->config,
                                                 .auth = service->auth,
                                                 .logins = service->logins,
                                                 .endpoints = &state->endpoints,
                                                 .all = state->servers,
                                                 .index = i,
                                                 .count = first->count,
                                                 .opened_ns = rt_loop_now(first->loop)};
    }
    state->net = mqtt_front_net_new(state->servers);
    listener->state = state;
    return RT_OK;
}

static rt_err listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                                 struct rt_why *why) {
    const struct state *state = listener->state;
    struct mqtt_server *server = &state->servers[service->index];
    (void)why;
    mqtt_rules_source_open(server);
    mqtt_feeds_open_loop(server);
    mqtt_shard_module_open(server);
    mqtt_operating_open(server);
    mqtt_front_open_in_broker(server);
    state->loops[service->index].server = server;
    return RT_OK;
}

static rt_err listener_listen(struct broker_listener *listener, struct broker_address *address,
                              struct rt_why *why) {
    const struct state *state = listener->state;
    session_limits_warn(listener->settings);
    return broker_net_listen(state->net, state->endpoints.items, state->endpoints.count,
                             listener->service->host, address, why);
}

static void listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    const struct state *state = listener->state;
    broker_net_drain(state->net, drained);
}

static void listener_close(struct broker_listener *listener, struct rt_task *closed) {
    const struct state *state = listener->state;
    broker_net_close(state->net, closed);
}

static void on_shards_closed(struct rt_task *task) {
    const struct loop_state *loop = rt_container_of(task, struct loop_state, shards_closed);
    mqtt_rules_source_close(loop->server);
    rt_defer(loop->server->loop, loop->closed);
}

// Closes in the opposite order of listener_open_loop.
static void listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                                struct rt_task *closed) {
    const struct state *state = listener->state;
    struct loop_state *loop = &state->loops[service->index];
    if (!loop->server) return rt_defer(service->loop, closed);
    loop->closed = closed;
    mqtt_front_close_in_broker(loop->server);
    mqtt_operating_close(loop->server);
    rt_task_init(&loop->shards_closed, on_shards_closed, "mqtt.close");
    mqtt_shard_module_close(loop->server, &loop->shards_closed);
}

static void listener_destroy(struct broker_listener *listener) {
    struct state *state = listener->state;
    for (unsigned i = 0; i < state->servers->count; i++)
        mqtt_shard_module_destroy(&state->servers[i]);
    broker_net_free(state->net);
    state_free(state);
}

const struct broker_listener_kind broker_mqtt_listener = {
    .name = MQTT_LISTENER,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .settings_size = sizeof(struct mqtt_settings),
    .statistics = mqtt_statistics,
    .statistic_count = MQTT_STATISTICS,
    .is_enabled = settings_are_enabled,
    .check = settings_check,
    .open = listener_open,
    .open_loop = listener_open_loop,
    .listen = listener_listen,
    .drain = listener_drain,
    .close = listener_close,
    .close_loop = listener_close_loop,
    .destroy = listener_destroy};
