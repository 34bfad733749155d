// Writing records, and the producers of a partition. Produce 0 to 2 are here to be refused.
#ifndef GEMINGA_PROTO_KAFKA_PRODUCE_H
#define GEMINGA_PROTO_KAFKA_PRODUCE_H

#include "proto/kafka/common.h"

// clang-format off

// PRODUCE

PROTO_KAFKA_STRUCT(produce_request_partition,
    (int32, index),
    (records, records, .nullable = true));
PROTO_KAFKA_STRUCT(produce_request_topic,
    (string, name, .before = 13),
    (uuid, topic_id, .since = 13),
    (array(produce_request_partition), partition_data));
PROTO_KAFKA_STRUCT(produce_request,
    (string, transactional_id, .since = 3, .nullable = true),
    (int16, acks),
    (int32, timeout_ms),
    (array(produce_request_topic), topic_data));
PROTO_KAFKA_STRUCT(produce_response_record_error,
    (int32, batch_index),
    (string, batch_index_error_message, .nullable = true));
PROTO_KAFKA_STRUCT(produce_response_partition,
    (int32, index),
    (int16, error_code),
    (int64, base_offset),
    (int64, log_append_time_ms, .since = 2, .initial = -1),
    (int64, log_start_offset, .since = 5, .initial = -1),
    (array(produce_response_record_error), record_errors, .since = 8),
    (string, error_message, .since = 8, .nullable = true),
    (one(leader), current_leader, .since = 10, .tagged = true, .tag = 0));
PROTO_KAFKA_STRUCT(produce_response_topic,
    (string, name, .before = 13),
    (uuid, topic_id, .since = 13),
    (array(produce_response_partition), partition_responses));
PROTO_KAFKA_STRUCT(produce_response,
    (array(produce_response_topic), responses),
    (int32, throttle_time_ms, .since = 1),
    (array(node_endpoint), node_endpoints, .since = 10, .tagged = true, .tag = 0));
PROTO_KAFKA_API(produce, "Produce", 0, 0, 13, 9);

// DESCRIBE PRODUCERS

PROTO_KAFKA_STRUCT(describe_producers_request,
    (array(topic_indexes), topics));
PROTO_KAFKA_STRUCT(describe_producers_response_producer,
    (int64, producer_id),
    (int32, producer_epoch),
    (int32, last_sequence, .initial = -1),
    (int64, last_timestamp, .initial = -1),
    (int32, coordinator_epoch),
    (int64, current_txn_start_offset, .initial = -1));
PROTO_KAFKA_STRUCT(describe_producers_response_partition,
    (int32, partition_index),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(describe_producers_response_producer), active_producers));
PROTO_KAFKA_STRUCT(describe_producers_response_topic,
    (string, name),
    (array(describe_producers_response_partition), partitions));
PROTO_KAFKA_STRUCT(describe_producers_response,
    (int32, throttle_time_ms),
    (array(describe_producers_response_topic), topics));
PROTO_KAFKA_API(describe_producers, "DescribeProducers", 61, 0, 0, 0);
// clang-format on

#endif
