#include "broker/http/cluster/listener_call.h"

#include <string.h>

#include "broker/http/call/redirect.h"

static void on_listener_answered(struct broker_operator_call *passed,
                                 enum broker_manage_error error, const char *why, json_t *answer) {
    struct admin_listener_call *self = rt_container_of(passed, struct admin_listener_call, passed);
    self->call.cancel = NULL;
    broker_principal_fini(&self->principal);
    json_decref(self->arguments);
    if (error) return admin_refuse(&self->call, broker_manage_status(error), "%s", why);
    if (!answer) return admin_reply_empty(&self->call);
    if (self->listener->names_brokers) admin_brokers_describe(&self->call, answer);
    admin_reply_json(&self->call, answer);
}

static void on_canceled(struct rt_task *task) {
    struct admin_listener_call *self = rt_container_of(task, struct admin_listener_call, canceled);
    on_listener_answered(&self->passed, BROKER_MANAGE_UNAVAILABLE, "The broker is stopping", NULL);
}

static void call_cancel(struct admin_call *call) {
    struct admin_listener_call *self = rt_container_of(call, struct admin_listener_call, call);
    call->cancel = NULL;
    self->passed.abandon(&self->passed);
    rt_task_init(&self->canceled, on_canceled, "admin.listener");
    rt_defer(call->site->service->loop, &self->canceled);
}

// Reads the arguments from the query or, since they may be too long for it, from the body. An empty
// one counts as absent. Returns NULL after refusing the call.
static json_t *arguments_read(struct admin_call *call, const char *const *names) {
    json_t *arguments = json_object();
    for (size_t i = 0; names[i]; i++) {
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

static void call_forward(struct admin_call *call, const char *space) {
    struct admin_listener_call *self = rt_container_of(call, struct admin_listener_call, call);
    const struct admin_route *route = call->route;
    if (admin_is_closing(call->admin)) return admin_refuse(call, 503, "The broker is stopping");
    if (!self->listener->parses_bodies && !admin_body_parse(call)) return;
    json_t *arguments = arguments_read(call, self->listener->arguments);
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
        .text = rt_http_body(call->http),
        .authorization = rt_http_header(call->http, "Authorization"),
        .principal = &self->principal,
        .done = on_listener_answered};
    call->cancel = call_cancel;
    if (!broker_operator_call_start(&self->passed, call->site->service, self->listener->name))
        on_listener_answered(&self->passed, BROKER_MANAGE_UNSUPPORTED, self->listener->if_absent,
                             NULL);
}

static void not_found_reply(struct admin_call *call) {
    if (rt_container_of(call, struct admin_listener_call, call)->is_being_deleted)
        return admin_refuse(call, 404, "The namespace is being deleted");
    admin_finish_namespace(call, RT_ENOTFOUND);
}

static void on_missing_namespace_permit(struct admin_call *call, rt_err err) {
    if (err == RT_EACCESS) return call_forward(call, admin_namespace(call));
    if (err) return admin_refuse_err(call, err, "Tenant does not exist");
    not_found_reply(call);
}

// Answers a call for a missing namespace. If only the listener checks permissions, a role without
// any is refused as if the namespace existed. So, as with Pulsar's routes, that role cannot probe
// for namespaces.
static void missing_namespace_answer(struct admin_call *call, bool is_being_deleted) {
    const struct broker_access_request any = {.action = BROKER_LOOKUP, .accepts_any_topic = true};
    rt_container_of(call, struct admin_listener_call, call)->is_being_deleted = is_being_deleted;
    if (call->route->need != ADMIN_KNOWN || admin_is_superuser(call)) return not_found_reply(call);
    admin_permit(call, rt_bytes_of(admin_param(call, "tenant")),
                 rt_bytes_of(admin_param(call, "namespace")), &any, on_missing_namespace_permit);
}

// Treats a namespace that is being deleted as missing, because a record written during the deletion
// would outlast it.
static void on_namespace_read(struct admin_call *call, rt_err err) {
    if (err == RT_ENOTFOUND) return missing_namespace_answer(call, false);
    json_t *record = admin_namespace_record(call, err);
    if (!record) return;
    bool is_deleted = json_is_true(json_object_get(record, "deleted"));
    if (is_deleted) return missing_namespace_answer(call, true);
    call_forward(call, admin_namespace(call));
}

void admin_listener_ask(struct admin_call *call, const struct admin_listener *listener) {
    rt_container_of(call, struct admin_listener_call, call)->listener = listener;
    if (!strstr(call->route->pattern, ":namespace")) return call_forward(call, NULL);
    if (!admin_name_is_valid(admin_param(call, "tenant")) ||
        !admin_name_is_valid(admin_param(call, "namespace")))
        return admin_refuse(call, 412, "Namespace name is not valid");
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}
