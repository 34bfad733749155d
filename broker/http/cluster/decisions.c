// Tells whether a role may do something in a namespace, and which rule or grant decides.
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/cluster/listener_call.h"
#include "broker/names/internal_clients.h"

struct decision_call {
    union {
        struct admin_call call;
        struct admin_listener_call of_listener;
    };
    struct broker_name topic;
    struct rt_buf reason;
};

static struct rt_bytes query_bytes(struct admin_call *call, const char *name) {
    const char *text = admin_query(call, name);
    return rt_bytes_of(text ? text : "");
}

// PARSING THE REQUEST. Each function returns false after refusing the call.

// Returns the action that a grant must allow if no rule decides. It is the one that the listeners
// ask for.
static enum broker_action grant_action_of(const struct broker_request *query) {
    const enum broker_operation operation = query->operation;
    if (query->resource == BROKER_ON_GROUP) return BROKER_CONSUME;
    if (query->resource == BROKER_ON_TRANSACTIONAL_ID) return BROKER_PRODUCE;
    if (query->resource == BROKER_ON_QUEUE && operation == BROKER_OP_WRITE)
        return BROKER_CONSUME;  // a binding
    switch ((int)operation) {
    case BROKER_OP_WRITE:
    case BROKER_OP_IDEMPOTENT_WRITE: return BROKER_PRODUCE;
    case BROKER_OP_READ:
    case BROKER_OP_SUBSCRIBE: return BROKER_CONSUME;
    case BROKER_OP_CONNECT:
    case BROKER_OP_CONFIGURE:
    case BROKER_OP_DESCRIBE:
    case BROKER_OP_DESCRIBE_CONFIGS: return BROKER_LOOKUP;
    default: return BROKER_MANAGE;
    }
}

static bool operation_fits_resource(const struct broker_request *query) {
    const enum broker_operation operation = query->operation;
    if (query->resource <= BROKER_ON_USER)
        return operation > BROKER_OP_ALL && operation < BROKER_OP_CONNECT;
    if (query->resource == BROKER_ON_VHOST) return operation == BROKER_OP_CONNECT;
    if (operation == BROKER_OP_READ || operation == BROKER_OP_WRITE) return true;
    if (query->resource == BROKER_ON_MQTT)
        return operation == BROKER_OP_CONNECT || operation == BROKER_OP_SUBSCRIBE;
    return operation == BROKER_OP_CONFIGURE && query->resource != BROKER_ON_ROUTING_KEY;
}

static bool action_read(struct admin_call *call, struct broker_access_request *access_request) {
    static const char *const synonyms[][2] = {
        {"produce", "write"}, {"publish", "write"}, {"consume", "read"}, {"lookup", "describe"}};
    struct rt_bytes word = query_bytes(call, "action");
    for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
        if (rt_bytes_equal(word, rt_bytes_of(synonyms[i][0]))) word = rt_bytes_of(synonyms[i][1]);
    }
    access_request->query.operation = broker_operation_named(word);
    access_request->action = grant_action_of(&access_request->query);
    if (operation_fits_resource(&access_request->query) ||
        (!access_request->query.resource && rt_bytes_equal(word, RT_BYTES_LITERAL("manage"))))
        return true;
    admin_refuse(call, 400,
                 "The action does not fit the resource. A topic or namespace takes produce, "
                 "consume, lookup and manage; Kafka's resources take its operations, such as read "
                 "or describe-configs; a vhost takes connect; a queue or exchange configure, write "
                 "and read; mqtt connect, publish, subscribe and read");
    return false;
}

static bool topic_read(struct decision_call *self, struct broker_access_request *access_request) {
    struct admin_call *call = &self->call;
    const char *domain = admin_query(call, "domain");
    const char *full = rt_arena_print(call->arena, "%s://%s/%s/%s", domain ? domain : "persistent",
                                      admin_param(call, "tenant"), admin_param(call, "namespace"),
                                      (const char *)access_request->query.name.data);
    access_request->topic = &self->topic;
    access_request->subscription = query_bytes(call, "subscription");
    if (!broker_name_parse(rt_bytes_of(full), &self->topic) &&
        rt_bytes_equal(self->topic.local, access_request->query.name))
        return true;
    admin_refuse(call, 400, "The name is not that of a topic within the namespace");
    return false;
}

// Completes an AMQP query. Sets the queue's topic, so that a Deny on that topic counts, but only if
// the queue's name needs no escapes. Unless `client` is given, {vhost} stands for the namespace's
// usual vhost name.
static void amqp_request_complete(struct decision_call *self,
                                  struct broker_access_request *access_request) {
    struct admin_call *call = &self->call;
    struct broker_request *query = &access_request->query;
    const char *tenant = admin_param(call, "tenant"), *space = admin_param(call, "namespace");
    if (query->resource == BROKER_ON_ROUTING_KEY && !query->client.size)
        query->client = rt_bytes_of(strcmp(tenant, "public") != 0
                                        ? rt_arena_print(call->arena, "%s/%s", tenant, space)
                                    : strcmp(space, "default") != 0 ? space
                                                                    : "/");
    if (query->resource != BROKER_ON_QUEUE || query->operation != BROKER_OP_READ) return;
    const char *full =
        rt_arena_print(call->arena, "persistent://%s/%s/" BROKER_QUEUE_NAME_PREFIX "%s", tenant,
                       space, (const char *)query->name.data);
    if (!broker_name_parse(rt_bytes_of(full), &self->topic) && self->topic.partition < 0 &&
        !memchr(query->name.data, '/', query->name.size))
        access_request->topic = &self->topic;
}

static bool query_read(struct decision_call *self, struct broker_access_request *access_request) {
    struct admin_call *call = &self->call;
    const struct rt_bytes word = query_bytes(call, "resource");
    const enum broker_resource resource = broker_resource_named(word);
    if (!resource && !rt_bytes_equal(word, RT_BYTES_LITERAL("namespace"))) {
        admin_refuse(call, 400,
                     "The resource is one of topic, namespace, group, transactional-id, cluster, "
                     "vhost, queue, exchange, routing-key and mqtt");
        return false;
    }
    access_request->query = (struct broker_request){
        .resource = resource == BROKER_ON_TOPIC ? BROKER_ON_DEFAULT : resource,
        .name = query_bytes(call, "name"),
        .key = query_bytes(call, "key"),
        .client = query_bytes(call, "client")};
    access_request->accepts_any_topic = resource > BROKER_ON_TOPIC && resource <= BROKER_ON_USER;
    if (resource == BROKER_ON_GROUP) access_request->subscription = access_request->query.name;
    if (!action_read(call, access_request)) return false;
    amqp_request_complete(self, access_request);
    return resource != BROKER_ON_TOPIC || topic_read(self, access_request);
}

// THE ANSWER

static void on_decided(struct admin_call *call, rt_err err) {
    struct decision_call *self = rt_container_of(call, struct decision_call, call);
    const struct broker_ruling *ruling = &call->steps.decision.ruling;
    const struct rt_bytes reason = rt_arena_copy(call->arena, rt_buf_bytes(&self->reason));
    rt_buf_fini(&self->reason);
    if (err && err != RT_EACCESS) return admin_refuse_err(call, err, "Tenant does not exist");
    json_t *answer = json_object();
    field_bool(answer, "allowed", !err);
    field_text(answer, "reason", reason);
    if (ruling->rule) {
        field_text(answer, "principal", rt_bytes_of(ruling->of->principal));
        field_text(answer, "kind", rt_bytes_of(broker_rule_kind_name(ruling->rule->kind)));
        json_object_set_new(answer, "rule", broker_rule_json(ruling->rule));
    }
    admin_reply_json(call, answer);
}

// MQTT requests go to the listener, because only it knows the namespace's patterns, and the topic
// that stores an MQTT message.
static const char *const mqtt_arguments[] = {"role", "action", "name", "client", "host", NULL};
static const struct admin_listener mqtt = {
    .name = "mqtt", .arguments = mqtt_arguments, .if_absent = "The broker is stopping"};

static void on_namespace_read(struct admin_call *call, rt_err err) {
    struct decision_call *self = rt_container_of(call, struct decision_call, call);
    const char *role = admin_query(call, "role"), *host = admin_query(call, "host");
    if (admin_namespace_err(call, err)) return admin_finish_namespace(call, err);
    struct broker_permit permit = {
        .auth = call->site->auth,
        .roles = {role && *role ? role : call->site->config->anonymous_role},
        .lists.host = broker_host_of(host),
        .tenant = rt_bytes_of(admin_param(call, "tenant")),
        .space = rt_bytes_of(admin_param(call, "namespace")),
        .reason = &self->reason};
    // Without anonymousUserRole, a client without a role cannot log in.
    if (!*permit.roles[0] && call->site->config->authorizes) permit.roles[0] = NULL;
    if (host && *host && !broker_host_is_known(&permit.lists.host))
        return admin_refuse(call, 400, "The host is an IP address");
    if (!query_read(self, &permit.access_request)) return;
    if (permit.access_request.query.resource == BROKER_ON_MQTT &&
        broker_operator_door_find(call->site->service, mqtt.name))
        return admin_listener_ask(call, &mqtt);
    admin_permit_ask(call, &permit, on_decided);
}

static void get_decision(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/namespaces/:tenant/:namespace/can", ADMIN_GET_PERMISSION, get_decision,
     sizeof(struct decision_call),
     "Tell whether ?role= may do ?action= on the ?resource= with ?name=, and which rule decides"},
};
const struct admin_table admin_decisions = ADMIN_TABLE(routes);
