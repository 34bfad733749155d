// The records and offsets of share groups (KIP-932). Their members are in assigned.h.
#ifndef GEMINGA_PROTO_KAFKA_SHARES_H
#define GEMINGA_PROTO_KAFKA_SHARES_H

#include "proto/kafka/common.h"

// clang-format off
PROTO_KAFKA_STRUCT(acknowledgement_batch,
    (int64, first_offset),
    (int64, last_offset),
    (int8s, acknowledge_types));
PROTO_KAFKA_STRUCT(share_partition,
    (int32, partition_index),
    (array(acknowledgement_batch), acknowledgement_batches));
PROTO_KAFKA_STRUCT(share_topic,
    (uuid, topic_id),
    (array(share_partition), partitions));

// SHARE FETCH

PROTO_KAFKA_STRUCT(share_fetch_request,
    (string, group_id, .nullable = true),
    (string, member_id, .nullable = true),
    (int32, share_session_epoch),
    (int32, max_wait_ms),
    (int32, min_bytes),
    (int32, max_bytes, .initial = INT32_MAX),
    (int32, max_records),
    (int32, batch_size),
    (int8, share_acquire_mode, .since = 2),
    (boolean, is_renew_ack, .since = 2),
    (array(share_topic), topics),
    (array(topic_id_partitions), forgotten_topics_data));
PROTO_KAFKA_STRUCT(share_fetch_response_acquired,
    (int64, first_offset),
    (int64, last_offset),
    (int16, delivery_count));
PROTO_KAFKA_STRUCT(share_fetch_response_partition,
    (int32, partition_index),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (int16, acknowledge_error_code),
    (string, acknowledge_error_message, .nullable = true),
    (one(leader), current_leader),
    (records, records),
    (array(share_fetch_response_acquired), acquired_records));
PROTO_KAFKA_STRUCT(share_fetch_response_topic,
    (uuid, topic_id),
    (array(share_fetch_response_partition), partitions));
PROTO_KAFKA_STRUCT(share_fetch_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (int32, acquisition_lock_timeout_ms),
    (array(share_fetch_response_topic), responses),
    (array(node_endpoint), node_endpoints));
PROTO_KAFKA_API(share_fetch, "ShareFetch", 78, 1, 2, 0);

// SHARE ACKNOWLEDGE

PROTO_KAFKA_STRUCT(share_acknowledge_request,
    (string, group_id, .nullable = true),
    (string, member_id, .nullable = true),
    (int32, share_session_epoch),
    (boolean, is_renew_ack, .since = 2),
    (array(share_topic), topics));
PROTO_KAFKA_STRUCT(share_acknowledge_response_partition,
    (int32, partition_index),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (one(leader), current_leader));
PROTO_KAFKA_STRUCT(share_acknowledge_response_topic,
    (uuid, topic_id),
    (array(share_acknowledge_response_partition), partitions));
PROTO_KAFKA_STRUCT(share_acknowledge_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (int32, acquisition_lock_timeout_ms, .since = 2),
    (array(share_acknowledge_response_topic), responses),
    (array(node_endpoint), node_endpoints));
PROTO_KAFKA_API(share_acknowledge, "ShareAcknowledge", 79, 1, 2, 0);

// DESCRIBE SHARE GROUP OFFSETS

PROTO_KAFKA_STRUCT(describe_share_group_offsets_request_topic,
    (string, topic_name),
    (int32s, partitions));
PROTO_KAFKA_STRUCT(describe_share_group_offsets_request_group,
    (string, group_id),
    (array(describe_share_group_offsets_request_topic), topics, .nullable = true));
PROTO_KAFKA_STRUCT(describe_share_group_offsets_request,
    (array(describe_share_group_offsets_request_group), groups));
PROTO_KAFKA_STRUCT(describe_share_group_offsets_response_partition,
    (int32, partition_index),
    (int64, start_offset),
    (int32, leader_epoch),
    (int64, lag, .since = 1, .initial = -1),
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(describe_share_group_offsets_response_topic,
    (string, topic_name),
    (uuid, topic_id),
    (array(describe_share_group_offsets_response_partition), partitions));
PROTO_KAFKA_STRUCT(describe_share_group_offsets_response_group,
    (string, group_id),
    (array(describe_share_group_offsets_response_topic), topics),
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(describe_share_group_offsets_response,
    (int32, throttle_time_ms),
    (array(describe_share_group_offsets_response_group), groups));
PROTO_KAFKA_API(describe_share_group_offsets, "DescribeShareGroupOffsets", 90, 0, 1, 0);

// ALTER SHARE GROUP OFFSETS

PROTO_KAFKA_STRUCT(alter_share_group_offsets_request_partition,
    (int32, partition_index),
    (int64, start_offset));
PROTO_KAFKA_STRUCT(alter_share_group_offsets_request_topic,
    (string, topic_name),
    (array(alter_share_group_offsets_request_partition), partitions));
PROTO_KAFKA_STRUCT(alter_share_group_offsets_request,
    (string, group_id),
    (array(alter_share_group_offsets_request_topic), topics));
PROTO_KAFKA_STRUCT(alter_share_group_offsets_response_partition,
    (int32, partition_index),
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(alter_share_group_offsets_response_topic,
    (string, topic_name),
    (uuid, topic_id),
    (array(alter_share_group_offsets_response_partition), partitions));
PROTO_KAFKA_STRUCT(alter_share_group_offsets_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(alter_share_group_offsets_response_topic), responses));
PROTO_KAFKA_API(alter_share_group_offsets, "AlterShareGroupOffsets", 91, 0, 0, 0);

// DELETE SHARE GROUP OFFSETS

PROTO_KAFKA_STRUCT(delete_share_group_offsets_request_topic,
    (string, topic_name));
PROTO_KAFKA_STRUCT(delete_share_group_offsets_request,
    (string, group_id),
    (array(delete_share_group_offsets_request_topic), topics));
PROTO_KAFKA_STRUCT(delete_share_group_offsets_response_topic,
    (string, topic_name),
    (uuid, topic_id),
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(delete_share_group_offsets_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (array(delete_share_group_offsets_response_topic), responses));
PROTO_KAFKA_API(delete_share_group_offsets, "DeleteShareGroupOffsets", 92, 0, 0, 0);
// clang-format on

#endif
