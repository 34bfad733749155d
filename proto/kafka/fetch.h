// Reading records, and the ends of a log. Tagged fields that only replicas use are left out.
#ifndef GEMINGA_PROTO_KAFKA_FETCH_H
#define GEMINGA_PROTO_KAFKA_FETCH_H

#include "proto/kafka/common.h"

// clang-format off

// FETCH

PROTO_KAFKA_STRUCT(fetch_request_partition,
    (int32, partition),
    (int32, current_leader_epoch, .since = 9, .initial = -1),
    (int64, fetch_offset),
    (int32, last_fetched_epoch, .since = 12, .initial = -1),
    (int64, log_start_offset, .since = 5, .initial = -1),
    (int32, partition_max_bytes));
PROTO_KAFKA_STRUCT(fetch_request_topic,
    (string, topic, .before = 13),
    (uuid, topic_id, .since = 13),
    (array(fetch_request_partition), partitions));
PROTO_KAFKA_STRUCT(fetch_request_forgotten_topic,
    (string, topic, .before = 13),
    (uuid, topic_id, .since = 13),
    (int32s, partitions));
PROTO_KAFKA_STRUCT(fetch_request,
    (int32, replica_id, .before = 15, .initial = -1),
    (int32, max_wait_ms),
    (int32, min_bytes),
    (int32, max_bytes, .initial = INT32_MAX),
    (int8, isolation_level),
    (int32, session_id, .since = 7),
    (int32, session_epoch, .since = 7, .initial = -1),
    (array(fetch_request_topic), topics),
    (array(fetch_request_forgotten_topic), forgotten_topics_data, .since = 7),
    (string, rack_id, .since = 11));
PROTO_KAFKA_STRUCT(fetch_response_aborted_transaction,
    (int64, producer_id),
    (int64, first_offset));
PROTO_KAFKA_STRUCT(fetch_response_partition,
    (int32, partition_index),
    (int16, error_code),
    (int64, high_watermark),
    (int64, last_stable_offset, .initial = -1),
    (int64, log_start_offset, .since = 5, .initial = -1),
    (one(leader), current_leader, .since = 12, .tagged = true, .tag = 1),
    (array(fetch_response_aborted_transaction), aborted_transactions, .nullable = true),
    (int32, preferred_read_replica, .since = 11, .initial = -1),
    (records, records, .nullable = true));
PROTO_KAFKA_STRUCT(fetch_response_topic,
    (string, topic, .before = 13),
    (uuid, topic_id, .since = 13),
    (array(fetch_response_partition), partitions));
PROTO_KAFKA_STRUCT(fetch_response,
    (int32, throttle_time_ms),
    (int16, error_code, .since = 7),
    (int32, session_id, .since = 7),
    (array(fetch_response_topic), responses),
    (array(node_endpoint), node_endpoints, .since = 16, .tagged = true, .tag = 0));
PROTO_KAFKA_API(fetch, "Fetch", 1, 4, 18, 12);

// LIST OFFSETS

PROTO_KAFKA_STRUCT(list_offsets_request_partition,
    (int32, partition_index),
    (int32, current_leader_epoch, .since = 4, .initial = -1),
    (int64, timestamp));
PROTO_KAFKA_STRUCT(list_offsets_request_topic,
    (string, name),
    (array(list_offsets_request_partition), partitions));
PROTO_KAFKA_STRUCT(list_offsets_request,
    (int32, replica_id),
    (int8, isolation_level, .since = 2),
    (array(list_offsets_request_topic), topics),
    (int32, timeout_ms, .since = 10));
PROTO_KAFKA_STRUCT(list_offsets_response_partition,
    (int32, partition_index),
    (int16, error_code),
    (int64, timestamp, .initial = -1),
    (int64, offset, .initial = -1),
    (int32, leader_epoch, .since = 4, .initial = -1));
PROTO_KAFKA_STRUCT(list_offsets_response_topic,
    (string, name),
    (array(list_offsets_response_partition), partitions));
PROTO_KAFKA_STRUCT(list_offsets_response,
    (int32, throttle_time_ms, .since = 2),
    (array(list_offsets_response_topic), topics));
PROTO_KAFKA_API(list_offsets, "ListOffsets", 2, 1, 11, 6);

// DELETE RECORDS

PROTO_KAFKA_STRUCT(delete_records_request_partition,
    (int32, partition_index),
    (int64, offset));
PROTO_KAFKA_STRUCT(delete_records_request_topic,
    (string, name),
    (array(delete_records_request_partition), partitions));
PROTO_KAFKA_STRUCT(delete_records_request,
    (array(delete_records_request_topic), topics),
    (int32, timeout_ms));
PROTO_KAFKA_STRUCT(delete_records_response_partition,
    (int32, partition_index),
    (int64, low_watermark),
    (int16, error_code));
PROTO_KAFKA_STRUCT(delete_records_response_topic,
    (string, name),
    (array(delete_records_response_partition), partitions));
PROTO_KAFKA_STRUCT(delete_records_response,
    (int32, throttle_time_ms),
    (array(delete_records_response_topic), topics));
PROTO_KAFKA_API(delete_records, "DeleteRecords", 21, 0, 2, 2);

// OFFSET FOR LEADER EPOCH

PROTO_KAFKA_STRUCT(offset_for_leader_epoch_request_partition,
    (int32, partition),
    (int32, current_leader_epoch, .initial = -1),
    (int32, leader_epoch));
PROTO_KAFKA_STRUCT(offset_for_leader_epoch_request_topic,
    (string, topic),
    (array(offset_for_leader_epoch_request_partition), partitions));
PROTO_KAFKA_STRUCT(offset_for_leader_epoch_request,
    (int32, replica_id, .since = 3, .initial = -2),
    (array(offset_for_leader_epoch_request_topic), topics));
PROTO_KAFKA_STRUCT(offset_for_leader_epoch_response_partition,
    (int16, error_code),
    (int32, partition),
    (int32, leader_epoch, .initial = -1),
    (int64, end_offset, .initial = -1));
PROTO_KAFKA_STRUCT(offset_for_leader_epoch_response_topic,
    (string, topic),
    (array(offset_for_leader_epoch_response_partition), partitions));
PROTO_KAFKA_STRUCT(offset_for_leader_epoch_response,
    (int32, throttle_time_ms),
    (array(offset_for_leader_epoch_response_topic), topics));
PROTO_KAFKA_API(offset_for_leader_epoch, "OffsetForLeaderEpoch", 23, 2, 4, 4);
// clang-format on

#endif
