// The module of topics: Metadata, and the administration of topics and their configs.
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/metadata.h"
#include "proto/kafka/topics.h"

static const struct kafka_handler handlers[] = {
    {&proto_kafka_metadata_api, 0, 12, .handle = kafka_metadata_handle},
    {&proto_kafka_describe_cluster_api, 0, 2, .handle = kafka_describe_cluster_handle},
    {&proto_kafka_alter_partition_reassignments_api, 0, 1,
     .handle = kafka_alter_reassignments_handle},
    {&proto_kafka_list_partition_reassignments_api, 0, 0,
     .handle = kafka_list_reassignments_handle},
    {&proto_kafka_create_topics_api, 2, 7, .handle = kafka_create_topics_handle},
    {&proto_kafka_delete_topics_api, 1, 6, .handle = kafka_delete_topics_handle},
    {&proto_kafka_create_partitions_api, 0, 3, .handle = kafka_create_partitions_handle},
    {&proto_kafka_describe_configs_api, 1, 4, .handle = kafka_describe_configs_handle},
    {&proto_kafka_alter_configs_api, 0, 2, .handle = kafka_alter_configs_handle},
    {&proto_kafka_incremental_alter_configs_api, 0, 1,
     .handle = kafka_incremental_alter_configs_handle},
    {&proto_kafka_describe_log_dirs_api, 1, 4, .handle = kafka_describe_log_dirs_handle},
    {&proto_kafka_alter_replica_log_dirs_api, 1, 2, .handle = kafka_alter_replica_log_dirs_handle},
    {&proto_kafka_elect_leaders_api, 0, 2, .handle = kafka_elect_leaders_handle},
    {&proto_kafka_describe_quorum_api, 0, 1, .handle = kafka_describe_quorum_handle},
    {&proto_kafka_describe_topic_partitions_api, 0, 0,
     .handle = kafka_describe_topic_partitions_handle},
    {&proto_kafka_list_config_resources_api, 0, 1, .handle = kafka_list_config_resources_handle},
};

const struct kafka_module kafka_topics_module = {
    .handlers = handlers,
    .handler_count = sizeof(handlers) / sizeof(handlers[0]),
    .open = kafka_directory_open,
    .close = kafka_directory_close,
    .destroy = kafka_directory_destroy,
};
