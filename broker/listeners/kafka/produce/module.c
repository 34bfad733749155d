// Produce and DescribeProducers. The module's state on a loop is a struct broker_form_scratch.
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/produce/handlers.h"
#include "broker/listeners/kafka/produce/routes.h"

// Produce is offered from version 0, because older librdkafka otherwise disables compression.
static const struct kafka_handler handlers[] = {
    {&proto_kafka_produce_api, 0, 12, .handle = kafka_produce_handle, .overlaps = true},
    {&proto_kafka_describe_producers_api, 0, 0, .handle = kafka_describe_producers_handle},
};

static void module_open(struct kafka_server *server) {
    server->states[KAFKA_PRODUCE] = RT_NEW(struct broker_form_scratch);
    server->service->stores_kafka_form = server->settings->entry_format != KAFKA_FORMAT_PULSAR;
}

static void module_destroy(struct kafka_server *server) {
    broker_form_scratch_fini(server->states[KAFKA_PRODUCE]);
    rt_free(server->states[KAFKA_PRODUCE]);
}

const struct kafka_module kafka_produce_module = {.handlers = handlers,
                                                  .handler_count =
                                                      sizeof(handlers) / sizeof(*handlers),
                                                  .open = module_open,
                                                  .forget_conn = kafka_routes_forget,
                                                  .destroy = module_destroy};
