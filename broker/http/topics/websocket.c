// Paths of Pulsar's WebSocket API. Checks that the user may use the topic, then hands the request
// to broker/listeners/websocket.
#include "broker/http/topics/websocket.h"

#include <string.h>

#include "broker/http/call/http_server.h"
#include "broker/listeners/websocket/websocket.h"
#include "broker/service/listener.h"

// Returns why the user's credentials cannot be used for connections to brokers, or NULL.
static const char *credentials_problem(const struct admin_call *call) {
    if (call->proxy) return "WebSocket requests cannot be forwarded on behalf of another role";
    if (call->role && !call->identity.data.size && rt_http_certified_name(call->http))
        return "A certificate is not enough here: send a token or a password";
    return broker_auth_original_fault(call->site->auth, call->identity.role, RT_BYTES(NULL, 0),
                                      false);
}

static void websocket_hand_over(struct admin_call *call, struct broker_websocket_target *target) {
    struct broker_websockets *sockets = call->admin->websockets;
    if (admin_is_closing(call->admin)) return admin_refuse(call, 503, "The broker is stopping");
    if (!sockets) return admin_refuse(call, 404, "The WebSocket service is not enabled");
    const char *problem = credentials_problem(call);
    if (problem) return admin_refuse(call, 401, "%s", problem);
    const struct broker_identity *identity = &call->identity;
    target->user = (struct broker_handle_user){.role = identity->role,
                                               .lists.client = identity->role_list,
                                               .expires_s = identity->expires_s,
                                               .client = "WebSocket"};
    if (identity->expires_s) target->user.expires_s += broker_auth_leeway_s(call->site->auth);
    target->password_id = identity->password_id;
    if (identity->data.size) {
        target->user.auth_method = rt_arena_text(call->arena, identity->method);
        target->user.auth_data = rt_arena_text(call->arena, identity->data);
    }
    broker_websocket_serve(sockets, admin_take_request(call), target);
}

static void serve_topic(struct admin_call *call, enum broker_websocket_kind kind) {
    struct broker_name topic;
    struct broker_websocket_target target = {.kind = kind};
    if (!admin_topic_require(call, &topic)) return;
    target.topic = rt_arena_text(call->arena, topic.full);
    if (kind == BROKER_WEBSOCKET_CONSUMER)
        target.subscription = rt_arena_text(call->arena, admin_subscription(call));
    websocket_hand_over(call, &target);
}

static void serve_producer(struct admin_call *call) {
    serve_topic(call, BROKER_WEBSOCKET_PRODUCER);
}

static void serve_consumer(struct admin_call *call) {
    serve_topic(call, BROKER_WEBSOCKET_CONSUMER);
}

static void serve_reader(struct admin_call *call) {
    serve_topic(call, BROKER_WEBSOCKET_READER);
}

// The query names the topics, and the brokers check the permission for each of them.
static void serve_topics(struct admin_call *call) {
    struct broker_websocket_target target = {
        .kind = BROKER_WEBSOCKET_CONSUMER,
        .subscription = rt_arena_text(call->arena, admin_param_text(call, "subscription"))};
    websocket_hand_over(call, &target);
}

static const struct admin_route routes[] = {
    {"GET", "/ws/v2/producer/:domain/:tenant/:namespace/:topic", ADMIN_WEBSOCKET_PRODUCE,
     serve_producer, .help = "WebSocket: publish messages"},
    {"GET", "/ws/v2/consumer/:domain/:tenant/:namespace/:topic/:subscription",
     ADMIN_WEBSOCKET_CONSUME, serve_consumer, .help = "WebSocket: consume messages"},
    {"GET", "/ws/v2/reader/:domain/:tenant/:namespace/:topic", ADMIN_WEBSOCKET_CONSUME,
     serve_reader, .help = "WebSocket: read messages"},
    {"GET", "/ws/v3/consumer/:subscription", ADMIN_KNOWN, serve_topics,
     .help = "WebSocket: consume messages of several topics"},
    {"GET", "/ws/producer/:domain/:tenant/:cluster/:namespace/:topic", ADMIN_WEBSOCKET_PRODUCE,
     serve_producer, .help = "WebSocket: publish messages (old path)"},
    {"GET", "/ws/consumer/:domain/:tenant/:cluster/:namespace/:topic/:subscription",
     ADMIN_WEBSOCKET_CONSUME, serve_consumer, .help = "WebSocket: consume messages (old path)"},
    {"GET", "/ws/reader/:domain/:tenant/:cluster/:namespace/:topic", ADMIN_WEBSOCKET_CONSUME,
     serve_reader, .help = "WebSocket: read messages (old path)"},
};
const struct admin_table admin_websocket = ADMIN_TABLE(routes);

// OPENING AND CLOSING

void admin_websockets_open(struct broker_admin *admin) {
    const struct broker_admin_site *site = admin->site;
    const struct broker_config *config = site->config;
    int64_t ping_s = config->websocket_ping_s;
    const struct broker_websockets_options options = {
        .sockets_max = (size_t)config->websockets_max,
        .expanded_max = (size_t)config->expanded_max,
        .limits = {.message_size_max = (size_t)config->websocket_message_max,
                   .ping_ns = ping_s > 0 ? (uint64_t)ping_s * RT_NS_PER_S : 0,
                   .idle_ns = config->websocket_idle_ms * RT_NS_PER_MS}};
    if (config->serves_websockets)
        admin->websockets = broker_websockets_open(site->service, &options);
}

void broker_admin_dismiss_websockets(struct broker_admin *admin) {
    if (admin->websockets) broker_websockets_dismiss(admin->websockets, broker_stepped_aside);
}

static void websockets_closed(struct rt_task *task) {
    struct broker_admin *admin = rt_container_of(task, struct broker_admin, websockets_closed);
    admin->websockets = NULL;
    admin_call_ended(admin);
}

void admin_websockets_close(struct broker_admin *admin) {
    if (!admin->websockets) return;
    rt_task_init(&admin->websockets_closed, websockets_closed, "admin.websockets");
    broker_websockets_close(admin->websockets, &admin->websockets_closed);
}
