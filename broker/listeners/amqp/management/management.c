#include "broker/listeners/amqp/management/management.h"

#include "broker/config/config.h"
#include "broker/listeners/amqp/management/fanout.h"
#include "broker/listeners/amqp/management/meters.h"
#include "broker/listeners/amqp/management/port.h"
#include "broker/listeners/amqp/management/routes.h"
#include "broker/service/operator_call.h"

// The state of the management API. Only the first loop has one.
struct amqp_management {
    struct amqp_calls calls;
    struct broker_operator_door door;
};

// REQUESTS OF THE ADMIN API

// Turns 401 into 403: the admin API has checked the credentials, so a denial must not ask for other
// ones.
static void operator_call_reply(struct amqp_call *call) {
    struct broker_operator_call *passed = call->caller;
    if (!call->reason)
        return passed->done(passed, BROKER_MANAGE_OK, NULL, json_incref(call->answer));
    passed->done(passed, broker_manage_error_of_status(call->status == 401 ? 403 : call->status),
                 call->reason, NULL);
}

static void on_operator_call_abandoned(struct broker_operator_call *passed) {
    struct amqp_call *call = passed->state;
    call->reply = NULL;
}

static const struct amqp_operation *operation_find(const char *name) {
    for (size_t i = 0; i < amqp_api_route_count; i++) {
        const struct amqp_api_route *route = &amqp_api_routes[i];
        if (route->admin_name && strcmp(route->admin_name, name) == 0) return route->operation;
    }
    return NULL;
}

static void on_operator_call(struct broker_operator_door *door,
                             struct broker_operator_call *passed) {
    struct amqp_management *management = rt_container_of(door, struct amqp_management, door);
    const struct amqp_operation *operation = operation_find(passed->operation);
    if (!operation)
        return passed->done(passed, BROKER_MANAGE_UNSUPPORTED, "unknown operation", NULL);
    struct amqp_call *call = amqp_call_new(&management->calls, operation);
    broker_principal_init(&call->principal, call->server->service, NULL);
    broker_principal_copy(&call->principal, passed->principal);
    json_object_update_new(call->arguments, json_deep_copy(passed->arguments));
    call->user = call->principal.role ? call->principal.role : "";
    call->authorization = rt_arena_optional_text(&call->arena, passed->authorization);
    call->space = rt_arena_optional_text(&call->arena, passed->space);
    call->text = rt_arena_copy(&call->arena, passed->text);
    call->reply = operator_call_reply;
    call->caller = passed;
    passed->abandon = on_operator_call_abandoned;
    passed->state = call;
    amqp_call_start(call);
}

// OPENING AND CLOSING

rt_err amqp_management_check(const struct broker_config *config,
                             const struct amqp_settings *settings, struct rt_why *why) {
    if (settings->management_port_tls < 0 || broker_config_has_certificate(config)) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "geminga.amqpAdminPortTls needs tlsCertificateFilePath and tlsKeyFilePath");
}

void amqp_management_open(struct amqp_server *server) {
    amqp_meters_open(server);
    amqp_fanout_serve(server);
}

rt_err amqp_management_listen(struct amqp_server *server, struct broker_address *address,
                              struct rt_why *why) {
    struct amqp_management *management = server->management = RT_NEW(struct amqp_management);
    (void)address;
    management->calls.server = server;
    rt_list_init(&management->calls.all);
    management->door =
        (struct broker_operator_door){.listener = AMQP_LISTENER, .run = on_operator_call};
    broker_operator_door_open(&management->door, server->service);
    return amqp_api_open(&management->calls, why);
}

void amqp_management_stop(struct amqp_server *server, struct rt_task *stopped) {
    struct amqp_management *management = server->management;
    amqp_meters_close(server);
    if (!management) return rt_defer(server->loop, stopped);
    broker_operator_door_close(&management->door);
    broker_http_port_close(&management->calls.port, stopped);
}

void amqp_management_close(struct amqp_server *server, struct rt_task *closed) {
    if (server->management) return amqp_calls_close(&server->management->calls, closed);
    rt_defer(server->loop, closed);
}

void amqp_management_destroy(struct amqp_server *server) {
    rt_free(server->management);
}
