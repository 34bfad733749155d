// Declares queues, and creates and deletes exchanges, bindings and policies.
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/management/objects.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "runtime/text/form.h"

// The vhost is NULL, and has no rules, if an import has yet to create it.
bool amqp_change_is_permitted(struct amqp_guard *guard, const struct amqp_change_request *request) {
    if (!request->is_of_operator || broker_principal_is_superuser(guard->principal))
        return !guard->vhost || amqp_guard_change(guard, request);
    proto_amqp_error_set(&guard->error, PROTO_AMQP_ACCESS_REFUSED,
                         "only a superuser may change operator policies");
    return false;
}

struct changing {
    struct amqp_change change;
    struct amqp_call *call;
    enum amqp_action action;
};

static void on_topology_change_done(struct amqp_change *change) {
    const struct changing *changing = rt_container_of(change, struct changing, change);
    struct amqp_call *call = changing->call;
    bool declares =
        changing->action == AMQP_DECLARE_QUEUE || changing->action == AMQP_DECLARE_EXCHANGE;
    if (declares && change->has_changed) call->status = 201;
    if (change->error.code)
        amqp_call_refuse_error(call, &change->error);
    else if (changing->action == AMQP_DECLARE_QUEUE)
        amqp_call_ask_queue(call, change->queue,
                            (struct amqp_queue_request){.kind = AMQP_REQUEST_DECLARE,
                                                        .declare.needs_no_count = true});
    amqp_call_arrive(call);
}

void amqp_call_change(struct amqp_call *call, const struct amqp_change_request *request) {
    if (call->reason) return;
    struct amqp_guard guard = amqp_scope_guard(call->scopes);
    if (!amqp_change_is_permitted(&guard, request))
        return amqp_call_refuse_error(call, &guard.error);
    struct changing *changing = rt_arena_alloc(&call->arena, sizeof(*changing));
    *changing = (struct changing){
        .change.done = on_topology_change_done, .call = call, .action = request->action};
    amqp_call_await(call);
    if (amqp_change_start(&changing->change, call->scopes->vhost, request))
        on_topology_change_done(&changing->change);
}

static struct amqp_change_request body_read(struct amqp_call *call, enum amqp_action action) {
    struct amqp_members members = {.object = call->body, .arena = &call->arena};
    json_object_set_new(call->body, "name", rt_json_text(amqp_call_name(call)));
    struct amqp_change_request request = amqp_object_read(&members, action);
    if (members.fault) amqp_call_refuse(call, 400, "%s", members.fault);
    return request;
}

// QUEUES AND EXCHANGES

static void queue_put(struct amqp_call *call) {
    if (amqp_member_bytes(call->body, "type").size)
        amqp_queue_type_add(call->body, json_string_value(json_object_get(call->body, "type")));
    const struct amqp_change_request request = body_read(call, AMQP_DECLARE_QUEUE);
    amqp_call_change(call, &request);
}

static void exchange_put(struct amqp_call *call) {
    const struct amqp_change_request request = body_read(call, AMQP_DECLARE_EXCHANGE);
    amqp_call_change(call, &request);
}

static void exchange_delete(struct amqp_call *call) {
    const struct amqp_change_request request = {.action = AMQP_DELETE_EXCHANGE,
                                                .name = amqp_call_exchange(call, "name"),
                                                .if_unused = amqp_call_flag(call, "if-unused")};
    if (!amqp_exchange_find(call->scopes->vhost, request.name))
        return amqp_call_refuse_missing(call, "exchange");
    amqp_call_change(call, &request);
}

const struct amqp_operation amqp_put_queue = {
    .steps = {amqp_step_open_vhosts, amqp_step_parse_body, queue_put}};
const struct amqp_operation amqp_put_exchange = {
    .steps = {amqp_step_open_vhosts, amqp_step_parse_body, exchange_put}};
const struct amqp_operation amqp_delete_exchange = {AMQP_RIGHT_READ,
                                                    {amqp_step_open_vhosts, exchange_delete}};

// BINDINGS

static struct amqp_change_request binding_read(struct amqp_call *call) {
    const char *kind = amqp_call_argument(call, "exchange") ? "exchange" : "queue";
    json_object_set_new(call->body, "source", rt_json_text(amqp_call_exchange(call, "source")));
    json_object_set_new(call->body, "destination", rt_json_text(amqp_call_exchange(call, kind)));
    json_object_set_new(call->body, "destination_type", json_string(kind));
    return body_read(call, AMQP_BIND);
}

static void binding_post(struct amqp_call *call) {
    const struct amqp_change_request request = binding_read(call);
    struct rt_buf location = {0};
    if (call->reason) return;
    const json_t *key =
        amqp_call_keep(call, amqp_binding_properties_key(request.key, request.arguments));
    rt_form_encode(request.name, &location);
    rt_buf_print(&location, "/");
    rt_form_encode(rt_bytes_of(json_string_value(key)), &location);
    call->location = rt_arena_text(&call->arena, rt_buf_bytes(&location));
    rt_buf_fini(&location);
    call->status = 201;
    amqp_call_change(call, &request);
}

// Without a properties key, the body has the routing key and the arguments.
static void binding_delete(struct amqp_call *call) {
    struct amqp_change_request request = binding_read(call);
    if (!amqp_call_argument(call, "properties_key"))
        json_object_set_new(call->arguments, "properties_key",
                            amqp_binding_properties_key(request.key, request.arguments));
    const struct amqp_binding *binding = amqp_call_binding(call);
    if (!binding) return amqp_call_refuse(call, 404, "no such binding");
    request.action = AMQP_UNBIND;
    request.key = binding->key;
    request.arguments = binding->arguments;
    amqp_call_change(call, &request);
}

const struct amqp_operation amqp_post_binding = {
    AMQP_RIGHT_READ, {amqp_step_open_vhosts, amqp_step_parse_body, binding_post}};
const struct amqp_operation amqp_delete_binding = {
    AMQP_RIGHT_READ, {amqp_step_open_vhosts, amqp_step_parse_body, binding_delete}};

// POLICIES

static bool policy_exists(const struct amqp_call *call, const struct amqp_change_request *request) {
    for (const struct amqp_policy *at = NULL; (at = amqp_policy_next(call->scopes->vhost, at));) {
        if (at->is_of_operator == request->is_of_operator &&
            rt_bytes_equal(at->name, request->name))
            return true;
    }
    return false;
}

static void policy_put(struct amqp_call *call) {
    struct amqp_change_request request = body_read(call, AMQP_PUT_POLICY);
    request.is_of_operator = amqp_call_flag(call, "operator");
    if (!call->reason && !policy_exists(call, &request)) call->status = 201;
    amqp_call_change(call, &request);
}

static void policy_delete(struct amqp_call *call) {
    const struct amqp_change_request request = {.action = AMQP_DELETE_POLICY,
                                                .name = amqp_call_name(call),
                                                .is_of_operator = amqp_call_flag(call, "operator")};
    if (!policy_exists(call, &request)) return amqp_call_refuse_missing(call, "policy");
    amqp_call_change(call, &request);
}

const struct amqp_operation amqp_put_policy = {
    AMQP_RIGHT_POLICIES, {amqp_step_open_vhosts, amqp_step_parse_body, policy_put}};
const struct amqp_operation amqp_delete_policy = {AMQP_RIGHT_POLICIES,
                                                  {amqp_step_open_vhosts, policy_delete}};
