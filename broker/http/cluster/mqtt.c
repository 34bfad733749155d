// The routes about MQTT, which its listener answers (broker/service/operator_call.h). Client ids
// and MQTT topics are in the query, since they may contain slashes and dots.
#include <string.h>

#include "broker/http/call/call.h"
#include "broker/service/operator_call.h"

struct listener_call {
    struct admin_call call;
    struct broker_operator_call passed;
    struct broker_principal principal;
    json_t *arguments;
    struct rt_task canceled;
};

static void on_answer(struct broker_operator_call *passed, enum broker_manage_error error,
                      const char *why, json_t *answer) {
    struct listener_call *self = rt_container_of(passed, struct listener_call, passed);
    self->call.cancel = NULL;
    broker_principal_fini(&self->principal);
    json_decref(self->arguments);
    if (error) return admin_refuse(&self->call, broker_manage_status(error), "%s", why);
    if (!answer) return admin_reply_empty(&self->call);
    admin_reply_json(&self->call, answer);
}

static void on_canceled(struct rt_task *task) {
    struct listener_call *self = rt_container_of(task, struct listener_call, canceled);
    on_answer(&self->passed, BROKER_MANAGE_UNAVAILABLE, "The broker is stopping", NULL);
}

static void call_cancel(struct admin_call *call) {
    struct listener_call *self = rt_container_of(call, struct listener_call, call);
    call->cancel = NULL;
    self->passed.abandon(&self->passed);
    rt_task_init(&self->canceled, on_canceled, "admin.mqtt");
    rt_defer(call->site->service->loop, &self->canceled);
}

// A parameter that is too long for a request line may be a member of the body. An empty one counts
// as absent. Returns NULL after refusing the call.
static json_t *arguments_read(struct admin_call *call) {
    static const char *const names[] = {"clientId",  "topic",  "role",  "prefix",
                                        "connected", "filter", "limit", "after"};
    json_t *arguments = json_object();
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *value = admin_query(call, names[i]);
        if (!value) value = json_string_value(json_object_get(call->body, names[i]));
        if (!value || !*value || !json_object_set_new(arguments, names[i], json_string(value)))
            continue;
        json_decref(arguments);
        admin_refuse(call, 400, "%s must be UTF-8", names[i]);
        return NULL;
    }
    return arguments;
}

static void call_pass(struct admin_call *call, const char *space) {
    struct listener_call *self = rt_container_of(call, struct listener_call, call);
    const struct admin_route *route = call->route;
    if (admin_is_closing(call->admin)) return admin_refuse(call, 503, "The broker is stopping");
    json_t *arguments = admin_body(call) ? arguments_read(call) : NULL;
    if (!arguments) return;
    self->arguments = arguments;
    broker_principal_init(&self->principal, call->site->service, NULL);
    broker_principal_assume(&self->principal, call->role, call->proxy);
    broker_principal_set_role_lists(&self->principal, call->lists);
    self->passed = (struct broker_operator_call){
        .operation =
            rt_arena_print(call->arena, "%s%s", route->method, strrchr(route->pattern, '/')),
        .space = space,
        .arguments = arguments,
        .body = call->body,
        .principal = &self->principal,
        .done = on_answer};
    call->cancel = call_cancel;
    if (!broker_operator_call_start(&self->passed, call->site->service, "mqtt"))
        on_answer(&self->passed, BROKER_MANAGE_UNSUPPORTED,
                  "This broker has no MQTT listener. It needs mqttListeners in broker.conf, or "
                  "--mqtt-port",
                  NULL);
}

static void ask_about_cluster(struct admin_call *call) {
    call_pass(call, NULL);
}

// A record that is written during the namespace's deletion would outlast it.
static void space_read(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_space(call, err);
    json_t *record = admin_record(call);
    if (!record) return;
    bool is_deleted = json_is_true(json_object_get(record, "deleted"));
    json_decref(record);
    if (is_deleted) return admin_refuse(call, 404, "The namespace is being deleted");
    call_pass(call, rt_arena_print(call->arena, "%s/%s", admin_param(call, "tenant"),
                                   admin_param(call, "namespace")));
}

static void ask_about_space(struct admin_call *call) {
    if (!admin_name_is_valid(admin_param(call, "tenant")) ||
        !admin_name_is_valid(admin_param(call, "namespace")))
        return admin_refuse(call, 412, "Namespace name is not valid");
    if (admin_space_path(call)) admin_read(call, space_read);
}

#define OF_SPACE(method, last, help)                                                         \
    {                                                                                        \
        method, "/admin/v3/mqtt/:tenant/:namespace/" last, ADMIN_OF_TENANT, ask_about_space, \
            sizeof(struct listener_call), help                                               \
    }

static const struct admin_route routes[] = {
    {"GET", "/admin/v3/mqtt/shards", ADMIN_SUPERUSER, ask_about_cluster,
     sizeof(struct listener_call),
     "Get the shards of MQTT's sessions, with their brokers and problems"},
    OF_SPACE("GET", "stats", "Get the MQTT totals, data topics and problems of a namespace"),
    OF_SPACE("GET", "why", "Get why a device receives nothing: ?clientId, topic, role"),
    OF_SPACE("GET", "rules", "Get the rules that map MQTT topics to topics"),
    OF_SPACE("PUT", "rules", "Replace the rules that map MQTT topics to topics"),
    OF_SPACE("DELETE", "rules", "Remove the rules that map MQTT topics to topics"),
    OF_SPACE("GET", "permissions", "Get the permission patterns of devices"),
    OF_SPACE("PUT", "permissions", "Replace the permission patterns of devices"),
    OF_SPACE("DELETE", "permissions", "Remove the permission patterns of devices"),
    OF_SPACE("GET", "sessions", "Get a page of MQTT sessions: ?prefix, connected, limit, after"),
    OF_SPACE("GET", "session", "Get an MQTT session with its subscriptions: ?clientId"),
    OF_SPACE("DELETE", "session", "Disconnect a device and discard its session: ?clientId"),
    OF_SPACE("GET", "retained", "Get a page of retained messages: ?filter, limit, after"),
    OF_SPACE("DELETE", "retained", "Delete a retained message: ?topic"),
};
const struct admin_table admin_mqtt = ADMIN_TABLE(routes);
