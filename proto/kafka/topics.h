// Creating and deleting topics and partitions.
#ifndef GEMINGA_PROTO_KAFKA_TOPICS_H
#define GEMINGA_PROTO_KAFKA_TOPICS_H

#include "proto/kafka/common.h"

// clang-format off

// CREATE TOPICS

PROTO_KAFKA_STRUCT(create_topics_request_assignment,
    (int32, partition_index),
    (int32s, broker_ids));
PROTO_KAFKA_STRUCT(create_topics_request_config,
    (string, name),
    (string, value, .nullable = true));
PROTO_KAFKA_STRUCT(create_topics_request_topic,
    (string, name),
    (int32, num_partitions),
    (int16, replication_factor),
    (array(create_topics_request_assignment), assignments),
    (array(create_topics_request_config), configs));
PROTO_KAFKA_STRUCT(create_topics_request,
    (array(create_topics_request_topic), topics),
    (int32, timeout_ms, .initial = 60000),
    (boolean, validate_only));
PROTO_KAFKA_STRUCT(create_topics_response_config,
    (string, name),
    (string, value, .nullable = true),
    (boolean, read_only),
    (int8, config_source, .initial = -1),
    (boolean, is_sensitive));
PROTO_KAFKA_STRUCT(create_topics_response_topic,
    (string, name),
    (uuid, topic_id, .since = 7),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (int16, topic_config_error_code, .since = 5, .tagged = true, .tag = 0),
    (int32, num_partitions, .since = 5, .initial = -1),
    (int16, replication_factor, .since = 5, .initial = -1),
    (array(create_topics_response_config), configs, .since = 5, .nullable = true));
PROTO_KAFKA_STRUCT(create_topics_response,
    (int32, throttle_time_ms),
    (array(create_topics_response_topic), topics));
PROTO_KAFKA_API(create_topics, "CreateTopics", 19, 2, 7, 5);

// DELETE TOPICS

PROTO_KAFKA_STRUCT(delete_topics_request_topic,
    (string, name, .nullable = true),
    (uuid, topic_id));
PROTO_KAFKA_STRUCT(delete_topics_request,
    (array(delete_topics_request_topic), topics, .since = 6),
    (strings, topic_names, .before = 6),
    (int32, timeout_ms));
PROTO_KAFKA_STRUCT(delete_topics_response_topic,
    (string, name, .nullable_since = 6),
    (uuid, topic_id, .since = 6),
    (int16, error_code),
    (string, error_message, .since = 5, .nullable = true));
PROTO_KAFKA_STRUCT(delete_topics_response,
    (int32, throttle_time_ms),
    (array(delete_topics_response_topic), responses));
PROTO_KAFKA_API(delete_topics, "DeleteTopics", 20, 1, 6, 4);

// CREATE PARTITIONS

PROTO_KAFKA_STRUCT(create_partitions_request_assignment,
    (int32s, broker_ids));
PROTO_KAFKA_STRUCT(create_partitions_request_topic,
    (string, name),
    (int32, count),
    (array(create_partitions_request_assignment), assignments, .nullable = true));
PROTO_KAFKA_STRUCT(create_partitions_request,
    (array(create_partitions_request_topic), topics),
    (int32, timeout_ms),
    (boolean, validate_only));
PROTO_KAFKA_STRUCT(create_partitions_response_result,
    (string, name),
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(create_partitions_response,
    (int32, throttle_time_ms),
    (array(create_partitions_response_result), results));
PROTO_KAFKA_API(create_partitions, "CreatePartitions", 37, 0, 3, 2);
// clang-format on

#endif
