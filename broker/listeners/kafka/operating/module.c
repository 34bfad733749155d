// The module that answers the admin API. It has none of Kafka's APIs.
#include <string.h>

#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/operating/listing.h"
#include "broker/listeners/kafka/operating/operations.h"
#include "broker/listeners/kafka/operating/requests.h"

struct operating {
    struct broker_operator_door door;
    struct kafka_server *server;
};

// A job's name is the HTTP method and the last path segment of its route in broker/http/cluster.
static const struct {
    const char *name;
    kafka_job_step *first;
} jobs[] = {
    {"GET/group-list", kafka_job_list_groups}, {"GET/group", kafka_job_describe_group},
    {"DELETE/group", kafka_job_delete_group},  {"POST/group-offsets", kafka_job_reset_offsets},
    {"GET/offsets", kafka_job_show_offsets},   {"GET/configs", kafka_job_show_configs},
};

static void operation_dispatch(struct broker_operator_door *door,
                               struct broker_operator_call *call) {
    struct kafka_server *server = rt_container_of(door, struct operating, door)->server;
    if (strcmp(call->operation, "GET/groups") == 0) return kafka_listing_start_groups(server, call);
    if (strcmp(call->operation, "GET/transactions") == 0)
        return kafka_listing_start_transactions(server, call);
    for (size_t i = 0; i < sizeof(jobs) / sizeof(jobs[0]); i++) {
        if (strcmp(jobs[i].name, call->operation) == 0)
            return kafka_job_start(server, call, jobs[i].first);
    }
    call->done(call, BROKER_MANAGE_UNSUPPORTED, "The Kafka listener has no such operation", NULL);
}

static void module_open(struct kafka_server *server) {
    kafka_query_handlers_register(server);
    if (server->service != server->listener->service) return;
    struct operating *self = server->states[KAFKA_OPERATING] = RT_NEW(struct operating);
    *self = (struct operating){.door = {.listener = "kafka", .run = operation_dispatch},
                               .server = server};
    broker_operator_door_open(&self->door, server->service);
}

static void module_close(struct kafka_server *server) {
    struct operating *self = server->states[KAFKA_OPERATING];
    if (self) broker_operator_door_close(&self->door);
}

static void module_destroy(struct kafka_server *server) {
    rt_free(server->states[KAFKA_OPERATING]);
}

const struct kafka_module kafka_operating_module = {
    .open = module_open, .close = module_close, .destroy = module_destroy};
