// The configs of this broker, under Kafka's names, as they hold for the connection's namespace.
#include <inttypes.h>

#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "proto/kafka/errors.h"

struct broker_call {
    struct kafka_config_call *call;
    const struct kafka_node *node;
    struct broker_defaults_query defaults;
    struct rt_buf configs;  // struct kafka_config
};

static void text_add(struct broker_call *self, const char *name, enum kafka_config_type type,
                     const char *value) {
    const struct kafka_config config = {name, rt_bytes_of(value), KAFKA_CONFIG_OF_BROKER, type,
                                        true};
    rt_buf_append(&self->configs, RT_BYTES(&config, sizeof(config)));
}

static void number_add(struct broker_call *self, const char *name, int64_t value) {
    text_add(self, name, value > INT32_MAX ? KAFKA_CONFIG_LONG : KAFKA_CONFIG_INT,
             rt_arena_print(&self->call->request->arena, "%" PRId64, value));
}

static void settings_add(struct broker_call *self) {
    const struct kafka_server *server = self->call->request->server;
    const struct kafka_settings *settings = server->settings;
    number_add(self, "broker.id", self->node->id);
    number_add(self, "node.id", self->node->id);
    text_add(self, "advertised.listeners", KAFKA_CONFIG_LIST, self->node->url);
    text_add(self, "auto.create.topics.enable", KAFKA_CONFIG_BOOLEAN,
             self->defaults.creates_topics ? "true" : "false");
    text_add(self, "delete.topic.enable", KAFKA_CONFIG_BOOLEAN, "true");
    text_add(self, "remote.log.storage.system.enable", KAFKA_CONFIG_BOOLEAN,
             self->defaults.has_store ? "true" : "false");
    number_add(self, "default.replication.factor", 1);
    number_add(self, "num.partitions", kafka_default_partitions(server, &self->defaults));
    number_add(self, "socket.request.max.bytes", settings->request_bytes_max);
    number_add(self, "connections.max.idle.ms", settings->idle_ms);
    number_add(self, "group.min.session.timeout.ms", settings->session_min_ms);
    number_add(self, "group.max.session.timeout.ms", settings->session_max_ms);
    number_add(self, "group.initial.rebalance.delay.ms", settings->initial_rebalance_delay_ms);
    number_add(self, "offset.metadata.max.bytes", settings->offset_metadata_max);
    number_add(self, "offsets.retention.minutes", settings->offsets_retention_minutes);
    number_add(self, "transaction.max.timeout.ms", settings->transaction_timeout_max_ms);
    number_add(self, "transactional.id.expiration.ms", settings->transactional_id_expiry_ms);
}

static void topic_defaults_add(struct broker_call *self) {
    struct kafka_request *request = self->call->request;
    const struct kafka_config_layers layers = {kafka_default_message_bytes(request->server),
                                               &self->defaults, NULL};
    struct kafka_config *configs = kafka_topic_configs(&layers, &request->arena);
    for (size_t i = 0; i < KAFKA_TOPIC_CONFIGS; i++) {
        configs[i].name = kafka_config_broker_name(i);
        configs[i].is_read_only = true;
        if (configs[i].name)
            rt_buf_append(&self->configs, RT_BYTES(&configs[i], sizeof(configs[i])));
    }
}

static void on_defaults(struct broker_defaults_query *defaults, rt_err err) {
    struct broker_call *self = rt_container_of(defaults, struct broker_call, defaults);
    struct kafka_config_call *call = self->call;
    if (err)
        return call->done(call, PROTO_KAFKA_REQUEST_TIMED_OUT, "The namespace cannot be read now");
    settings_add(self);
    topic_defaults_add(self);
    call->configs = memcpy(rt_arena_alloc(&call->request->arena, self->configs.size),
                           self->configs.data, self->configs.size);
    call->config_count = self->configs.size / sizeof(*call->configs);
    rt_buf_fini(&self->configs);
    call->done(call, PROTO_KAFKA_NONE, NULL);
}

static void on_nodes(struct kafka_request *request, const struct kafka_nodes *nodes) {
    struct kafka_config_call *call = kafka_config_call_of(request);
    struct broker_name any_topic;
    int64_t id = -1;
    if (!nodes->self)
        return call->done(call, PROTO_KAFKA_REQUEST_TIMED_OUT, "The broker is not registered now");
    if (!broker_log_integer_parse(call->name, &id) || id != nodes->self->id)
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST,
                          "The name of the resource is not the id of this broker");
    if (!kafka_topic_name_resolve(request->conn->space, RT_BYTES_LITERAL("any"), &request->arena,
                                  &any_topic))
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST,
                          "The name of the namespace is invalid");
    struct broker_call *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct broker_call){.call = call,
                                 .node = nodes->self,
                                 .defaults.done = on_defaults,
                                 .defaults.asks_for_store = true};
    broker_survey_defaults(request->server->service, &any_topic, &self->defaults);
}

// The empty name asks for what was altered for all brokers, which is nothing.
static void on_verdict(struct kafka_request *request, const enum kafka_verdict *verdict) {
    struct kafka_config_call *call = kafka_config_call_of(request);
    if (*verdict == KAFKA_DENIED)
        return call->done(call, PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED, NULL);
    if (*verdict == KAFKA_UNDECIDED)
        return call->done(call, PROTO_KAFKA_REQUEST_TIMED_OUT, broker_no_metadata);
    if (call->operation == BROKER_OP_ALTER_CONFIGS)
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST,
                          "The configs of brokers are read-only: change broker.conf, or the "
                          "policies of the namespace");
    if (!call->name.size) return call->done(call, PROTO_KAFKA_NONE, NULL);
    kafka_request_find_nodes(request, on_nodes);
}

static void call_start(struct kafka_config_call *call) {
    kafka_request_check_one(call->request,
                            kafka_cluster_access(call->request->conn, call->operation), on_verdict);
}

const struct kafka_config_kind kafka_broker_config_kind = {call_start, call_start};
