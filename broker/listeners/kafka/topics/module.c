#include "broker/listeners/kafka/topics/module.h"

#include "broker/listeners/kafka/topics/config_resources.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "proto/kafka/metadata.h"

void kafka_group_configs_register(struct kafka_server *server,
                                  const struct kafka_config_kind *kind) {
    kafka_directory_of(server)->group_configs = kind;
}

static const struct kafka_handler handlers[] = {
    {&proto_kafka_metadata_api, 0, 12, .handle = kafka_metadata_handle},
    {&proto_kafka_describe_cluster_api, 0, 2, .handle = kafka_describe_cluster_handle},
    {&proto_kafka_list_partition_reassignments_api, 0, 0,
     .handle = kafka_list_reassignments_handle},
};

const struct kafka_module kafka_topics_module = {
    .handlers = handlers,
    .handler_count = sizeof(handlers) / sizeof(handlers[0]),
    .open = kafka_directory_open,
    .close = kafka_directory_close,
    .destroy = kafka_directory_destroy,
};
