#include "broker/listeners/registry/operating.h"

#include "broker/listeners/registry/decoding.h"
#include "broker/listeners/registry/operations.h"

// An operation's name is the HTTP method and the last path segment of its route in
// broker/http/cluster.
static const struct operation {
    const char *name;
    registry_step *run;
} operations[] = {{"GET/subjects", registry_get_subjects},
                  {"GET/versions", registry_get_versions},
                  {"GET/version", registry_get_version},
                  {"GET/config", registry_get_config}};

struct asking {
    struct broker_permission permission;
    struct registry_server *server;
    struct broker_operator_call *passed;
    const struct operation *operation;
};

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct asking *freed = rt_container_of(permission, struct asking, permission);
    const struct asking asking = *freed;
    struct broker_operator_call *passed = asking.passed;
    rt_free(freed);
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        return passed->done(passed, BROKER_MANAGE_FORBIDDEN,
                            "Reading schemas needs a permission on a topic of the namespace", NULL);
    if (err || asking.server->idle)
        return passed->done(passed, BROKER_MANAGE_UNAVAILABLE, "Permissions cannot be checked now",
                            NULL);
    struct registry_call *call = registry_call_for_operator(asking.server, passed);
    const char *version = rt_json_text_of(passed->arguments, "version");
    call->subject =
        rt_arena_text(&call->arena, rt_bytes_of(rt_json_text_of(passed->arguments, "subject")));
    call->item = rt_arena_text(&call->arena, rt_bytes_of(*version ? version : "latest"));
    call->query = "defaultToGlobal=true";
    registry_call_start(call, REGISTRY_SYNCED, asking.operation->run);
}

static void permission_check_abandon(struct broker_operator_call *passed) {
    struct asking *asking = passed->state;
    broker_permission_abandon(&asking->permission);
    rt_free(asking);
}

// Requires the same permission as a read through the registry's own port.
static void permission_check_start(struct registry_server *server,
                                   struct broker_operator_call *passed,
                                   const struct operation *operation) {
    const struct broker_access access = {
        .action = BROKER_LOOKUP,
        .space = rt_bytes_of(passed->space),
        .accepts_any_topic = true,
        .query = {.resource = BROKER_ON_TOPIC, .operation = BROKER_OP_DESCRIBE}};
    struct asking *asking = passed->state = RT_NEW(struct asking);
    *asking = (struct asking){.server = server, .passed = passed, .operation = operation};
    passed->abandon = permission_check_abandon;
    broker_permission_check(&asking->permission, passed->principal, &access, on_permission_checked);
}

void registry_operating_dispatch(struct broker_operator_door *door,
                                 struct broker_operator_call *passed) {
    for (size_t i = 0; passed->operation && i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (strcmp(operations[i].name, passed->operation) == 0)
            return permission_check_start(rt_container_of(door, struct registry_server, door),
                                          passed, &operations[i]);
    }
    registry_decoding_start(door, passed);
}
