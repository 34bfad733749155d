// The configs of this broker, under Kafka's names, as they hold for the connection's namespace.
// The defaults of topics can be altered for all brokers, and are properties of that namespace.
#include <inttypes.h>

#include "broker/config/config.h"
#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "proto/kafka/errors.h"

enum { SECOND_MS = 1000, MINUTE_MS = 60000, HOUR_MS = 3600000 };

struct broker_call {
    struct kafka_config_call *call;
    const struct kafka_node *node;  // NULL: the call is about all brokers
    struct broker_name any_topic;   // of the namespace
    struct broker_manage_request storing;
    struct broker_defaults_query defaults;
    struct rt_buf configs;  // struct kafka_config
};

static const struct kafka_config *topic_defaults_of(const struct broker_call *self) {
    struct kafka_request *request = self->call->request;
    const struct kafka_config_layers layers = {
        kafka_default_message_bytes(request->server), &self->defaults, NULL,
        broker_survey_namespace_properties(request->server->service, &self->any_topic)};
    return kafka_topic_configs(&layers, &request->arena);
}

// DESCRIBING

static void text_config_add(struct broker_call *self, const char *name, enum kafka_config_type type,
                            const char *value) {
    const struct kafka_config config = {name, rt_bytes_of(value), KAFKA_CONFIG_OF_BROKER, type,
                                        .is_read_only = true};
    rt_buf_append(&self->configs, RT_BYTES(&config, sizeof(config)));
}

static void number_config_add(struct broker_call *self, const char *name, int64_t value) {
    text_config_add(self, name, value > INT32_MAX ? KAFKA_CONFIG_LONG : KAFKA_CONFIG_INT,
                    rt_arena_print(&self->call->request->arena, "%" PRId64, value));
}

static void listener_configs_add(struct broker_call *self) {
    const struct kafka_settings *settings = self->call->request->server->settings;
    text_config_add(self, "listeners", KAFKA_CONFIG_LIST, settings->listeners);
    text_config_add(self, "advertised.listeners", KAFKA_CONFIG_LIST, self->node->url);
    text_config_add(
        self, "listener.security.protocol.map", KAFKA_CONFIG_STRING,
        *settings->protocol_map
            ? settings->protocol_map
            : "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL");
    text_config_add(self, "sasl.enabled.mechanisms", KAFKA_CONFIG_LIST,
                    *settings->sasl_mechanisms ? settings->sasl_mechanisms
                                               : "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER");
    number_config_add(self, "connections.max.reauth.ms", settings->login_max_ms);
    number_config_add(self, "max.incremental.fetch.session.cache.slots",
                      settings->fetch_sessions_max);
}

static void assigned_group_configs_add(struct broker_call *self) {
    const struct kafka_settings *settings = self->call->request->server->settings;
    number_config_add(self, "group.consumer.heartbeat.interval.ms",
                      settings->assigned_heartbeat_ms);
    number_config_add(self, "group.consumer.session.timeout.ms", settings->assigned_session_ms);
    number_config_add(self, "group.share.heartbeat.interval.ms", settings->assigned_heartbeat_ms);
    number_config_add(self, "group.share.session.timeout.ms", settings->assigned_session_ms);
    number_config_add(self, "group.share.record.lock.duration.ms", settings->share_lock_ms);
    number_config_add(self, "group.share.delivery.count.limit", settings->share_deliveries_max);
    number_config_add(self, "group.share.partition.max.record.locks", settings->share_locks_max);
}

static void log_configs_add(struct broker_call *self) {
    const struct broker_config *config = self->call->request->server->service->config;
    text_config_add(self, "log.dir", KAFKA_CONFIG_STRING, KAFKA_LOG_DIR);
    text_config_add(self, "log.dirs", KAFKA_CONFIG_LIST, KAFKA_LOG_DIR);
    text_config_add(self, "log.cleaner.enable", KAFKA_CONFIG_BOOLEAN, "true");
    number_config_add(self, "log.retention.check.interval.ms",
                      (int64_t)config->retention_check_s * SECOND_MS);
}

static void settings_add(struct broker_call *self) {
    const struct kafka_server *server = self->call->request->server;
    const struct kafka_settings *settings = server->settings;
    number_config_add(self, "broker.id", self->node->id);
    number_config_add(self, "node.id", self->node->id);
    text_config_add(self, "process.roles", KAFKA_CONFIG_LIST, "broker");
    text_config_add(self, "auto.create.topics.enable", KAFKA_CONFIG_BOOLEAN,
                    self->defaults.creates_topics ? "true" : "false");
    text_config_add(self, "delete.topic.enable", KAFKA_CONFIG_BOOLEAN, "true");
    text_config_add(self, "remote.log.storage.system.enable", KAFKA_CONFIG_BOOLEAN,
                    self->defaults.has_store ? "true" : "false");
    number_config_add(self, "default.replication.factor", 1);
    number_config_add(self, "num.partitions", kafka_default_partitions(server, &self->defaults));
    number_config_add(self, "socket.request.max.bytes", settings->request_bytes_max);
    number_config_add(self, "connections.max.idle.ms", settings->idle_ms);
    number_config_add(self, "group.min.session.timeout.ms", settings->session_min_ms);
    number_config_add(self, "group.max.session.timeout.ms", settings->session_max_ms);
    number_config_add(self, "group.initial.rebalance.delay.ms",
                      settings->initial_rebalance_delay_ms);
    number_config_add(self, "offset.metadata.max.bytes", settings->offset_metadata_max);
    number_config_add(self, "offsets.retention.minutes", settings->offsets_retention_minutes);
    number_config_add(self, "transaction.max.timeout.ms", settings->transaction_timeout_max_ms);
    number_config_add(self, "transactional.id.expiration.ms", settings->transactional_id_expiry_ms);
}

// Adds the variants in minutes and hours, rounded down. Tools read them, although the config in
// milliseconds takes precedence.
static void minute_and_hour_configs_add(struct broker_call *self,
                                        const struct kafka_config *config) {
    int64_t ms = -1;
    (void)broker_log_integer_parse(config->value, &ms);  // an invalid one counts as no limit
    if (strcmp(config->name, "log.roll.ms") == 0)
        number_config_add(self, "log.roll.hours", ms / HOUR_MS);
    if (strcmp(config->name, "log.retention.ms") != 0) return;
    number_config_add(self, "log.retention.minutes", ms < 0 ? -1 : ms / MINUTE_MS);
    number_config_add(self, "log.retention.hours", ms < 0 ? -1 : ms / HOUR_MS);
}

// The defaults for all brokers list only the configs that were altered.
static void configs_describe(struct broker_call *self) {
    struct kafka_config_call *call = self->call;
    const struct kafka_config *defaults = topic_defaults_of(self);
    if (self->node) {
        settings_add(self);
        listener_configs_add(self);
        assigned_group_configs_add(self);
        log_configs_add(self);
    }
    for (size_t i = 0; i < KAFKA_TOPIC_CONFIGS; i++) {
        struct kafka_config config = defaults[i];
        config.name = kafka_config_broker_name(i);
        if (!config.name || (!self->node && config.source != KAFKA_CONFIG_OF_ALL_BROKERS)) continue;
        rt_buf_append(&self->configs, RT_BYTES(&config, sizeof(config)));
        if (self->node) minute_and_hour_configs_add(self, &config);
    }
    call->config_count = self->configs.size / sizeof(*call->configs);
    if (call->config_count)
        call->configs = memcpy(rt_arena_alloc(&call->request->arena, self->configs.size),
                               self->configs.data, self->configs.size);
    rt_buf_fini(&self->configs);
    call->done(call, PROTO_KAFKA_NONE, NULL);
}

// ALTERING. The changes are validated as if the defaults were the configs of a topic.

static size_t config_index_by_broker_name(struct rt_bytes broker_name) {
    size_t i = 0;
    while (i < KAFKA_TOPIC_CONFIGS &&
           !(kafka_config_broker_name(i) &&
             rt_bytes_equal(broker_name, rt_bytes_of(kafka_config_broker_name(i)))))
        i++;
    return i;
}

// Deleting a config that cannot be set succeeds and does nothing. A reassignment deletes its
// throttles this way.
static rt_err changes_convert(const struct broker_call *self, struct kafka_config_change *changes,
                              size_t *count, struct rt_why *why) {
    for (size_t i = 0; i < self->call->change_count; i++) {
        struct kafka_config_change change = self->call->changes[i];
        const size_t index = config_index_by_broker_name(change.name);
        if ((self->node || index == KAFKA_TOPIC_CONFIGS) && change.operation == KAFKA_CONFIG_DELETE)
            continue;
        if (index == KAFKA_TOPIC_CONFIGS)
            return rt_why_set(why, RT_EINVAL,
                              "Cannot update %s dynamically: only the defaults of topics can be "
                              "altered, such as log.retention.ms. The rest is in broker.conf",
                              kafka_config_name_quote(change.name, &self->call->request->arena));
        if (self->node)
            return rt_why_set(why, RT_EINVAL,
                              "Topics move between brokers, so %s can only be set for all of "
                              "them, with --entity-default",
                              kafka_config_broker_name(index));
        change.name = rt_bytes_of(kafka_config_name(index));
        changes[(*count)++] = change;
    }
    return RT_OK;
}

static void on_configs_stored(struct broker_manage_request *storing) {
    struct kafka_config_call *call = rt_container_of(storing, struct broker_call, storing)->call;
    int16_t error = kafka_error_of_manage(storing->result.error);
    call->done(call, error, error ? storing->result.why : NULL);
    broker_manage_fini(storing);
}

static void patch_store(struct broker_call *self, json_t *patch) {
    struct kafka_request *request = self->call->request;
    json_t *value;
    const char *key;
    self->storing = (struct broker_manage_request){
        .action = BROKER_MANAGE_SET_NAMESPACE_PROPERTIES,
        .tenant = rt_arena_text(&request->arena, self->any_topic.tenant),
        .space = rt_arena_text(&request->arena, self->any_topic.space),
        .value = json_object(),
        .is_vouched = true,
        .done = on_configs_stored};
    json_object_foreach(patch, key, value) {
        const char *name = key + strlen(BROKER_LOG_CONFIG_PREFIX);
        json_object_set_new(self->storing.value,
                            rt_arena_print(&request->arena, BROKER_LOG_DEFAULT_PREFIX "%s", name),
                            json_copy(value));
    }
    self->call->was_tried = true;
    broker_manage_start(&self->storing, &request->conn->principal);
}

static void configs_alter(struct broker_call *self) {
    struct kafka_config_call *call = self->call;
    struct rt_arena *arena = &call->request->arena;
    struct kafka_config_change changes[KAFKA_TOPIC_CONFIGS];  // their names differ
    struct rt_why why = {{0}};
    size_t count = 0;
    if (changes_convert(self, changes, &count, &why))
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST, why.text);
    const struct kafka_config *defaults = topic_defaults_of(self);
    json_t *present = json_object(), *patch = json_object();
    for (size_t i = 0; i < KAFKA_TOPIC_CONFIGS && !self->node; i++) {
        if (!kafka_config_broker_name(i)) continue;
        const char *key = rt_arena_print(arena, BROKER_LOG_CONFIG_PREFIX "%s", defaults[i].name);
        if (defaults[i].source == KAFKA_CONFIG_OF_ALL_BROKERS)
            json_object_set_new(present, key, rt_json_text(defaults[i].value));
        if (call->replaces) json_object_set_new(patch, key, json_null());
    }
    if (kafka_configs_patch(NULL, present, changes, count, patch, &why) ||
        kafka_message_bytes_check(call->request->server, patch, present, &why))
        call->done(call, PROTO_KAFKA_INVALID_CONFIG, why.text);
    else if (call->only_validates || !json_object_size(patch))
        call->done(call, PROTO_KAFKA_NONE, NULL);
    else
        patch_store(self, patch);
    json_decref(present);
    json_decref(patch);
}

// BOTH

static void on_namespace_defaults_read(struct broker_defaults_query *defaults, rt_err err) {
    struct broker_call *self = rt_container_of(defaults, struct broker_call, defaults);
    struct kafka_config_call *call = self->call;
    if (err == RT_ENOTFOUND)
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST, "The namespace does not exist");
    if (err)
        return call->done(call, PROTO_KAFKA_REQUEST_TIMED_OUT, "The namespace cannot be read now");
    (call->operation == BROKER_OP_ALTER_CONFIGS ? configs_alter : configs_describe)(self);
}

static void namespace_read(struct kafka_config_call *call, const struct kafka_node *node) {
    struct kafka_request *request = call->request;
    struct broker_call *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct broker_call){.call = call,
                                 .node = node,
                                 .defaults.done = on_namespace_defaults_read,
                                 .defaults.asks_for_store = true};
    if (!kafka_topic_name_resolve(request->conn->space, RT_BYTES_LITERAL("any"), &request->arena,
                                  &self->any_topic))
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST,
                          "The name of the namespace is invalid");
    broker_survey_defaults(request->server->service, &self->any_topic, &self->defaults);
}

static void on_brokers_listed(struct kafka_request *request, const struct kafka_nodes *nodes) {
    struct kafka_config_call *call = kafka_config_call_of(request);
    int64_t id = -1;
    if (!nodes->self)
        return call->done(call, PROTO_KAFKA_REQUEST_TIMED_OUT, "The broker is not registered now");
    if (!broker_log_integer_parse(call->name, &id) || id != nodes->self->id)
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST,
                          "The name of the resource is not the id of this broker");
    namespace_read(call, nodes->self);
}

// The empty name stands for all brokers.
static void on_cluster_access_checked(struct kafka_request *request,
                                      const enum kafka_verdict *verdict) {
    struct kafka_config_call *call = kafka_config_call_of(request);
    if (*verdict == KAFKA_DENIED)
        return call->done(call, PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED, NULL);
    if (*verdict == KAFKA_UNDECIDED)
        return call->done(call, PROTO_KAFKA_REQUEST_TIMED_OUT, broker_no_metadata);
    if (!call->name.size) return namespace_read(call, NULL);
    kafka_request_find_nodes(request, on_brokers_listed);
}

static void config_call_start(struct kafka_config_call *call) {
    kafka_request_check_one(call->request,
                            kafka_cluster_access(call->request->conn, call->operation),
                            on_cluster_access_checked);
}

const struct kafka_config_kind kafka_broker_config_kind = {.describe = config_call_start,
                                                           .alter = config_call_start};
