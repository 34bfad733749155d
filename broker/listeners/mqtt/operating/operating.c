#include "broker/listeners/mqtt/operating/operating.h"

#include "broker/listeners/mqtt/log/shard.h"
#include "broker/listeners/mqtt/operating/job.h"

struct mqtt_operating {
    struct broker_operator_door door;
    struct mqtt_server *server;
};

// A job's name is the HTTP method and the last path segment of its route in broker/http/cluster.
static const struct {
    const char *name;
    mqtt_job_fn *run;
} operations[] = {
    {"GET/shards", mqtt_job_list_shards},
    {"GET/stats", mqtt_job_get_stats},
    {"GET/why", mqtt_job_explain},
    {"GET/can", mqtt_job_decide},
    {"GET/rules", mqtt_job_get_rules},
    {"PUT/rules", mqtt_job_set_rules},
    {"DELETE/rules", mqtt_job_remove_rules},
    {"GET/permissions", mqtt_job_get_permissions},
    {"PUT/permissions", mqtt_job_set_permissions},
    {"DELETE/permissions", mqtt_job_remove_permissions},
    {"GET/sessions", mqtt_job_list_sessions},
    {"GET/session", mqtt_job_get_session},
    {"DELETE/session", mqtt_job_end_session},
    {"GET/retained", mqtt_job_list_retained},
    {"GET/retained-message", mqtt_job_get_retained},
    {"DELETE/retained", mqtt_job_delete_retained},
};

static void operation_dispatch(struct broker_operator_door *door,
                               struct broker_operator_call *call) {
    struct mqtt_server *server = rt_container_of(door, struct mqtt_operating, door)->server;
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (strcmp(operations[i].name, call->operation) == 0)
            return operations[i].run(mqtt_job_new(server, call));
    }
    call->done(call, BROKER_MANAGE_UNSUPPORTED, "The MQTT listener has no such operation", NULL);
}

void mqtt_operating_open(struct mqtt_server *server) {
    const struct broker_remote_handler handler = {.name = MQTT_REQUESTS_HANDLER,
                                                  .machines = server->shards->machines,
                                                  .run = mqtt_query_answer};
    struct mqtt_operating *self = server->operating = RT_NEW(struct mqtt_operating);
    *self = (struct mqtt_operating){{.listener = MQTT_LISTENER, .run = operation_dispatch}, server};
    broker_remote_handler_add(server->service, &handler);
    mqtt_replicated_kinds_register(server);
    broker_operator_door_open(&self->door, server->service);
}

// No call is running: the admin API ends its calls before the listeners close.
void mqtt_operating_close(struct mqtt_server *server) {
    broker_operator_door_close(&server->operating->door);
    rt_free(server->operating);
    server->operating = NULL;
}
